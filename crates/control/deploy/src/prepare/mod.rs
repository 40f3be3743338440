//! Turns the output of the planner into a [`PreparedPlan`], which has all that checking and starting it needs.
//!
//! A plan refers to each secret by a slot, and has no plaintext itself.

pub mod consent;
mod hooks;
pub mod kept_parts;
pub(crate) mod relabelled;
pub mod unread;

use crate::consult::limits::Unapplied;
use crate::locate::displacement::TargetConsent;
use crate::locate::places::Places;
use crate::observe::Observer;
use crate::observe::pasted::StackSecrets;
use crate::observe::remains::Remains;
use crate::prepare::consent::{OverwriteConsent, RequestScope};
use crate::prepare::unread::RefreshReport;
use crate::shared::history::Notes;
use crate::shared::history::confirmations::PartsByStack;
use crate::shared::history::state_edit::StateEdit;
use crate::shared::request::AskedQuestions;
use crate::shared::steps::ResourceKey;
use formwork_core_model::{
    Action, Diagnostic, ErrorCode, InputLeaf, Inputs, InstanceKey, Json, Label, Observation, Plan,
    PlanAttachments, PlanHash, Row, RowId, RowRef, Secret, SecretSlots, SlotId, StackId, Step, Stored,
};
use formwork_planner::{PartialText, PlanOutput, PluginFindings, ProviderValue, Report};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::services::conventions::StackConventions;
use formwork_store_core::{ObjectChange, ObjectWrite};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A front end's result. It can be neither shown nor started until it is assessed, and cannot change afterwards.
#[derive(Debug)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct PreparedPlan {
    pub plan: Arc<Plan>,
    /// The hash that users approve. For a new formation, it is that of the plan with the placeholder id and name.
    pub hash: PlanHash,
    pub secrets: SecretSlots,
    /// The other facts that its operation needs.
    pub attachments: PlanAttachments,
    /// The rows that the plan was made from.
    pub rows: Vec<Row>,
    pub observed: BTreeMap<RowId, Observation>,
    pub remains: Remains,
    /// The secrets that its drift may contain. The assessment loads them.
    pub stack_secrets: StackSecrets,
    /// The rows whose reads were skipped. A saved plan has passed the check that needs them, and does not keep them.
    pub unread: BTreeSet<RowId>,
    /// The account of those rows, unless the plan was to read all.
    pub refresh: Option<RefreshReport>,
    /// Whether its author is known to have been allowed to ask providers with a target's new settings.
    pub may_connect: bool,
    /// The resources whose providers its author was not allowed to ask, by the reason.
    pub unasked: BTreeMap<Unapplied, BTreeSet<Label>>,
    /// The questions to providers that not everybody could have asked in its author's place.
    pub asked: AskedQuestions,
    /// For a saved plan, the versions of all providers when it was made.
    pub saved_provider_versions: Option<String>,
    /// Whether it leaves out the properties whose parameters have no value yet.
    pub is_incomplete: bool,
    /// The warnings of planning.
    pub warnings: Vec<Diagnostic>,
    /// The facts that plugins have reported about its resources.
    pub findings: PluginFindings,
    /// The strings that can be shown in part, in the order of their rows.
    pub partial_texts: Vec<PartialText>,
    /// The values that providers plan beyond the declarations, for steps without a patch, in the order of their rows.
    pub provider_values: Vec<ProviderValue>,
    /// The reports of plugins, by row, if its request has asked for them.
    pub reports: Vec<(RowRef, Report)>,
    /// The writes to the front end's own records, which begin with the operation.
    pub records: Vec<ObjectWrite>,
    /// The stacks that its forma declares, which so get the new values of each other.
    pub declared_stacks: BTreeSet<StackId>,
    /// The changes that record its file and its lookups on the stacks whose records it does not write otherwise. They need no
    /// operation.
    pub file_changes: Vec<ObjectChange>,
    /// The parts of stacks that it confirms, if it needs no operation.
    pub confirms: PartsByStack,
    /// For a merged forma: the whole plan, with only the stacks that this one leaves out as unchanged. Their reads and the
    /// versions of their providers are recorded as by an apply without changes.
    pub unchanged: Option<Box<Self>>,
    /// The facts about its source that the history keeps.
    pub notes: Notes,
    /// The places that planning has checked, or that a saved plan was made for.
    pub known_places: Places,
    /// The resources that may adopt an object only as it is: discovery found it, and the source does not import it.
    pub adopt_unchanged: BTreeSet<ResourceKey>,
    /// The command, if it only edits the state.
    pub state_edit: Option<StateEdit>,
    /// Whether it restores a stack or reaps a target, with no user to read it.
    pub is_unattended: bool,
    /// Whether it is only shown, so that a failed read is listed with it and does not take its place.
    pub lists_failed_reads: bool,
    /// Whether the decisions about unknown outcomes are given only when it is applied, as for a plan file.
    pub takes_decisions_later: bool,
    /// The places that its request accepts for resources which a target has left behind.
    pub target_consent: TargetConsent,
    /// The stacks and targets that its request names. Without a scope, no change counts as a cascade.
    pub scope: Option<RequestScope>,
    /// The drift that its request may overwrite. Without one, no drift stops it.
    pub overwrite_consent: Option<OverwriteConsent>,
    /// For an apply with a restore: the encrypted facts that its note keeps.
    pub restore_inputs: Option<formwork_core_model::Sealed>,
}

impl PreparedPlan {
    /// Whether `--force=LABEL` lets an undo delete the data in a step's object.
    pub(crate) fn may_lose_data(&self, step: &Step) -> bool {
        self.is_forced(step) || self.notes.forced.iter().any(|label| label == step.label.as_str())
    }

    /// Whether `--force` names the step's resource.
    pub(crate) fn is_forced(&self, step: &Step) -> bool {
        self.overwrite_consent.as_ref().is_some_and(|consent| consent.forced.contains(&step.key()))
    }

    /// The properties that were read for a row, if its object is there.
    pub(crate) fn live(&self, row: &RowId) -> Option<&Stored> {
        self.observed.get(row)?.properties()
    }

    /// A plan with the rows that it was made from, and nothing else.
    pub fn new(plan: Arc<Plan>, hash: PlanHash, rows: Vec<Row>) -> Self {
        Self {
            plan,
            hash,
            secrets: SecretSlots::new(),
            attachments: PlanAttachments::default(),
            rows,
            observed: BTreeMap::new(),
            remains: Remains::new(),
            stack_secrets: StackSecrets::default(),
            unread: BTreeSet::new(),
            refresh: None,
            may_connect: false,
            unasked: BTreeMap::new(),
            asked: AskedQuestions::new(),
            saved_provider_versions: None,
            is_incomplete: false,
            warnings: Vec::new(),
            findings: PluginFindings::default(),
            partial_texts: Vec::new(),
            provider_values: Vec::new(),
            reports: Vec::new(),
            records: Vec::new(),
            declared_stacks: BTreeSet::new(),
            file_changes: Vec::new(),
            confirms: PartsByStack::new(),
            unchanged: None,
            notes: Notes::default(),
            known_places: Places::default(),
            adopt_unchanged: BTreeSet::new(),
            state_edit: None,
            is_unattended: false,
            lists_failed_reads: false,
            takes_decisions_later: false,
            target_consent: TargetConsent::default(),
            scope: None,
            overwrite_consent: None,
            restore_inputs: None,
        }
    }

    /// Whether the plan is for a formation: a stack that is deployed from a template, and has its own targets.
    pub(crate) fn is_of_formation(&self, conventions: &dyn StackConventions) -> bool {
        self.plan.stacks.iter().any(|stack| !conventions.shares_targets(&stack.id))
    }

    /// Whether running it starts an operation. A deploy always does, since it stores its template.
    pub(crate) fn needs_operation(&self, conventions: &dyn StackConventions) -> bool {
        let has_work = self.plan.steps.iter().any(|step| step.action != Action::NoOp);
        let has_settings = self.plan.stacks.iter().any(|stack| stack.metadata.is_some());
        has_work || has_settings || !self.records.is_empty() || self.is_of_formation(conventions)
    }
}

/// Completes the input and the output of the planner with stored secrets, hooks and skipped reads.
pub struct Preparer {
    pub(crate) services: Arc<Services>,
    pub(crate) observer: Arc<Observer>,
}

impl Preparer {
    /// Completes the output of the planner with the stored secrets that the plan sends again.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE`.
    pub async fn prepare(&self, output: PlanOutput, rows: Vec<Row>) -> Result<PreparedPlan, ControlError> {
        let PlanOutput {
            plan,
            mut secrets,
            attachments,
            warnings,
            findings,
            partial_texts,
            provider_values,
            reports,
            ..
        } = output;
        self.add_row_secrets(&plan, &rows, &mut secrets).await?;
        let hash = plan.hash();
        let warnings = warnings.iter().cloned().collect();
        Ok(PreparedPlan {
            secrets,
            attachments,
            warnings,
            findings,
            partial_texts,
            provider_values,
            reports,
            ..PreparedPlan::new(Arc::new(plan), hash, rows)
        })
    }

    /// Adds the plaintexts of the secrets that rows store and that the plan sends again.
    async fn add_row_secrets(
        &self,
        plan: &Plan,
        rows: &[Row],
        secrets: &mut SecretSlots,
    ) -> Result<(), ControlError> {
        let leaves = plan.steps.iter().flat_map(|step| &step.inputs).flat_map(Inputs::leaves);
        let mut wanted: BTreeSet<&SlotId> = leaves.flat_map(InputLeaf::slots).collect();
        wanted.retain(|slot| !secrets.contains_key(*slot));
        if wanted.is_empty() {
            return Ok(());
        }
        for row in rows {
            for (slot, sealed) in self.services.reader.row_slots(&row.id).await? {
                if wanted.remove(&slot) {
                    let secret = open_row_slot(&self.services.key, &row.id, &slot, &sealed)?;
                    secrets.insert(slot, secret);
                }
            }
        }
        Ok(())
    }
}

/// Decrypts a secret that a row stores, and parses it as JSON.
pub(crate) fn open_row_slot(
    key: &InstanceKey,
    row: &RowId,
    slot: &SlotId,
    sealed: &formwork_core_model::Sealed,
) -> Result<Secret<Json>, ControlError> {
    let refused = || {
        ControlError::new(
            ErrorCode::SecretNotDecryptable,
            "A stored secret cannot be decrypted with this instance key.",
        )
    };
    let opened = key.open(format!("row:{row}:{slot}").as_bytes(), sealed).map_err(|_| refused())?;
    serde_json::from_slice(opened.expose()).map(Secret::new).map_err(|_| refused())
}
