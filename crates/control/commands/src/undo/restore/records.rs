//! Restores the records of stacks and named policies, which an apply writes when it begins.

use crate::records::stacks::policies::{POLICY_ID_PREFIX, PolicyDoc, link_to_policies, named_policies};
use crate::records::stacks::{StackDoc, all_stacks};
use formwork_core_model::{Json, ProjectId, Row, StackId, is_target_stack};
use formwork_deploy::prepare::PreparedPlan;
use formwork_forma_model::is_forma_stack;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite, Reader, Record as _};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The records that an apply may change, as they were before it. `None` stands for one that did not exist.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct EarlierRecords {
    stacks: BTreeMap<StackId, Option<StackDoc>>,
    policies: BTreeMap<String, EarlierPolicy>,
}

#[derive(Serialize, Deserialize)]
struct EarlierPolicy {
    doc: Option<PolicyDoc>,
    /// The policy that the apply has stored. No lock covers a named one, so another apply may have changed it since.
    applied: Json,
}

impl EarlierRecords {
    /// Reads the present records of the stacks and named policies that a plan may change.
    pub(super) async fn before(reader: &dyn Reader, prepared: &PreparedPlan) -> Result<Self, ControlError> {
        let mut records = Self::default();
        let mut stacks: BTreeSet<StackId> =
            prepared.plan.stacks.iter().map(|stack| stack.id.clone()).collect();
        for write in &prepared.records {
            let (ObjectWrite::Insert(NewObject { id, doc, .. })
            | ObjectWrite::Update(ObjectChange { id, doc, .. })) = write
            else {
                continue;
            };
            if id.starts_with(POLICY_ID_PREFIX) {
                let applied = PolicyDoc::from_document(id, doc)?.policy;
                let doc = PolicyDoc::load(reader, id).await?.map(|record| record.doc);
                records.policies.insert(id.clone(), EarlierPolicy { doc, applied });
            } else {
                stacks.insert(id.as_str().into());
            }
        }
        stacks.retain(|stack| is_forma_stack(stack) && !is_target_stack(stack));
        for stack in stacks {
            let doc = StackDoc::load(reader, stack.as_str()).await?.map(|record| record.doc);
            records.stacks.insert(stack, doc);
        }
        Ok(records)
    }

    /// The writes that restore the records. `refilled` has the stacks that get a resource back, and `marked` the rows to
    /// [mark](crate::planning::takeovers).
    pub(super) async fn writes(
        &self,
        services: &Services,
        project: &ProjectId,
        refilled: &BTreeSet<StackId>,
        marked: &[&Row],
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let reader = &*services.reader;
        let named = named_policies(services, project).await?;
        let mut docs: BTreeMap<StackId, StackDoc> =
            all_stacks(reader, project).await?.into_iter().map(|record| (record.id, record.doc)).collect();
        let mut writes = Vec::new();
        for (id, earlier) in &self.stacks {
            let present = StackDoc::load(reader, id.as_str()).await?;
            let mut doc = match (&present, earlier) {
                (Some(present), earlier) => returned(&present.doc, earlier.as_ref()),
                (None, Some(earlier)) if refilled.contains(id) => earlier.clone(),
                (None, _) => continue,
            };
            let own = marked.iter().filter(|row| row.stack == *id);
            doc.undo_marks.extend(own.map(|row| (row.id.clone(), row.generation)));
            if present.as_ref().is_none_or(|present| present.doc != doc) {
                let mut write =
                    doc.write(id.as_str(), Some(project), present.as_ref().map(|present| &present.original));
                link_to_policies(&mut write, project, &named);
                writes.push(write);
            }
            docs.insert(id.clone(), doc);
        }
        for (id, earlier) in &self.policies {
            // Leave a policy that another apply has changed since. A new one is deleted unless a stack uses it.
            let present = PolicyDoc::load(reader, id).await?;
            let Some(present) = present.filter(|present| present.doc.policy == earlier.applied) else {
                continue;
            };
            let is_used =
                docs.values().any(|doc| doc.shared_policies().any(|label| label == present.doc.label));
            match &earlier.doc {
                Some(doc) => writes.push(ObjectWrite::Update(doc.change(&present.original))),
                None if is_used => {}
                None => writes.push(ObjectWrite::Delete { id: id.clone() }),
            }
        }
        Ok(writes)
    }
}

/// A stack's record with its earlier settings. New safeguards stay, since only an edit of the source lifts one.
fn returned(present: &StackDoc, earlier: Option<&StackDoc>) -> StackDoc {
    let mut doc = present.clone();
    match earlier {
        Some(earlier) => {
            doc = StackDoc {
                safeguards: doc.safeguards.added_to(earlier.safeguards).or(earlier.safeguards),
                unconfirmed_safeguards: doc.unconfirmed_safeguards,
                interrupted_renames: doc.interrupted_renames,
                ..earlier.clone()
            };
        }
        // Its settings are those of the stack that it was.
        None if doc.renamed_from.is_some() => {}
        None => {
            doc.policies.clear();
            doc.outputs.clear();
            doc.unconfirmed_outputs.clear();
        }
    }
    doc
}
