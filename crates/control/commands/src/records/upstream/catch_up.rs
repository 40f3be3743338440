//! Records which values of other stacks an apply has given to a stack.
//!
//! A stack's lookups are stored when its operation begins, before any resource has the new answers. So the earlier ones
//! stay beside them until a reconcile of the whole stack has succeeded. A reconcile without changes is no operation, and
//! stores its lookups with its side records.

use super::behind::Upstreams;
use crate::records::stacks::{StackDoc, StackRecord, known_stack, policies, stack_labels, upstreams};
use formwork_core_model::{Action, Mode, Plan, RowId, StackId};
use formwork_deploy::prepare::PreparedPlan;
use formwork_engine::Ending;
use formwork_forma_model::{Forma, Lookup, LookupKind, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{ObjectWrite, Record as _, encode_over};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most former answers that a stack keeps. The oldest are enough to tell that it is behind.
const MAX_FORMER: usize = 16;

/// The facts that decide, beside its lookups and rows, whether a stack is behind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct TakenValues {
    /// Whether the running operation reconciles the whole stack, so that its success ends the unconfirmed lookups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_reconciling: bool,
    /// The marks of the referenced values that differ from the sent ones, but that a reconcile has found to need no change.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) accepted: BTreeSet<String>,
}

impl TakenValues {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl StackDoc {
    /// The lookups of outputs whose answers its resources may have.
    pub(crate) fn held_lookups(&self) -> impl Iterator<Item = &Lookup> {
        self.unconfirmed_lookups.iter().chain(&self.lookups).filter(|lookup| is_of_outputs(lookup))
    }
}

fn is_of_outputs(lookup: &Lookup) -> bool {
    lookup.kind != LookupKind::Data
}

/// The stacks that a forma declares, also those that its plan leaves out because they do not change or have to wait.
pub(crate) fn declared_stacks(forma: &Forma, plan: &Plan) -> BTreeSet<StackId> {
    let mut labels = stack_labels(forma);
    labels.extend(forma.parts.iter().flat_map(|part| &part.stacks).map(ToString::to_string));
    labels.extend(forma.waiting.iter().flat_map(|waiting| &waiting.stacks).map(ToString::to_string));
    labels.iter().map(|label| stack_id(&plan.project, label)).collect()
}

/// Adds to the plan of an apply the writes that record the values which its stacks take from others.
pub(crate) async fn catch_up(
    services: &Services,
    forma: &Forma,
    mode: Mode,
    prepared: &mut PreparedPlan,
) -> Result<(), ControlError> {
    let reader = &*services.reader;
    let project = &prepared.plan.project;
    for label in stack_labels(forma) {
        let Some(stored) = known_stack(services, project, &label).await?.record else { continue };
        let writes = prepared.records.iter_mut().filter_map(|write| match write {
            ObjectWrite::Update(change) => Some(change),
            _ => None,
        });
        let pending = writes.chain(&mut prepared.file_changes).find(|change| change.id == stored.id.as_str());
        let planned = match &pending {
            Some(change) => StackDoc::from_document(&change.id, &change.doc)?,
            None => stored.doc.clone(),
        };
        let doc = caught_up(services, forma, mode, &prepared.plan, &stored, planned.clone()).await?;
        if doc == planned {
            continue;
        }
        if let Some(change) = pending {
            change.doc = encode_over(&doc, &change.doc);
        } else {
            let change = policies::rewrite(reader, project, &StackRecord { doc, ..stored }).await?;
            prepared.file_changes.push(change);
        }
    }
    Ok(())
}

/// Completes the record that a plan would leave a stack with.
async fn caught_up(
    services: &Services,
    forma: &Forma,
    mode: Mode,
    plan: &Plan,
    stored: &StackRecord,
    mut doc: StackDoc,
) -> Result<StackDoc, ControlError> {
    // A file with only a stack's policies says nothing about its resources.
    let is_whole = mode == Mode::Reconcile
        && forma.selection.only.is_empty()
        && !forma.leaves_out()
        && forma.resources.iter().any(|resource| *resource.stack == *doc.label);
    let changes: Vec<_> =
        plan.steps.iter().filter(|step| step.stack == stored.id && step.action != Action::NoOp).collect();
    if is_whole {
        upstreams::record(forma, &mut doc);
        let answers: Vec<Lookup> =
            crate::records::lookups::kept(forma, &doc.label).into_iter().filter(is_of_outputs).collect();
        if !doc.lookups.iter().filter(|lookup| is_of_outputs(lookup)).eq(&answers) {
            doc.lookups.retain(|lookup| !is_of_outputs(lookup));
            doc.lookups.extend(answers);
        }
        let written: BTreeSet<&RowId> = changes
            .iter()
            .filter(|step| step.action != Action::Record)
            .filter_map(|step| step.row.existing())
            .collect();
        let rows = services.reader.rows(&stored.id).await?;
        let stale = Upstreams::new(services, &plan.project).stale_values(&rows).await?;
        doc.taken.accepted =
            stale.into_iter().filter(|value| !written.contains(&value.row)).map(|value| value.mark).collect();
    }
    let mut former = Vec::new();
    if !is_whole || !changes.is_empty() {
        former.extend(stored.doc.held_lookups().filter(|held| !doc.lookups.contains(held)).cloned());
        former.truncate(MAX_FORMER);
    }
    doc.taken.is_reconciling = is_whole && !former.is_empty();
    doc.unconfirmed_lookups = former;
    Ok(doc)
}

/// Drops a stack's former answers if the ending operation has reconciled it. Returns whether `doc` has changed.
pub(crate) fn confirm(id: &StackId, doc: &mut StackDoc, ending: &Ending<'_>) -> bool {
    let was_reconciling = std::mem::take(&mut doc.taken.is_reconciling);
    if was_reconciling && ending.has_finished(id) {
        doc.unconfirmed_lookups.clear();
    }
    was_reconciling
}
