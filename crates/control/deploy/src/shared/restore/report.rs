//! The report of a restore. It is stored with the intended outcomes when the restore begins, and corrected from the
//! restore's journal. Reads of the objects then complete it.

use super::RestoreNote;
use formwork_core_model::restore::restore_id;
use formwork_core_model::{
    Action, Diagnostic, Entry, JournalEntry, Json, OperationId, OperationRecord, OperationStatus, Outcome,
    Plan, Row, Sealed, StepId, Subject,
};
use formwork_services::error::ControlError;
use formwork_store_core::{DomainTx, ObjectWrite, Reader, Record, Store};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The account of a failed apply's restore. Its JSON is that of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RestoreReport {
    /// How far it has got.
    pub status: RestoreStatus,
    /// Its operation, if it needs one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation_id: Option<OperationId>,
    /// Why it was skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The resources that the apply has changed, once the restore has ended.
    pub resources: Vec<RestoredResource>,
    /// The encrypted earlier objects, if the restore has ended and the report is not yet complete.
    #[serde(skip)]
    pub baseline: Option<Sealed>,
}

/// The state of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreStatus {
    /// It has yet to be planned.
    Pending,
    /// Its operation has not ended.
    Running,
    /// Every resource is as it was.
    Restored,
    /// Some resources are not.
    Incomplete,
    /// Nothing was undone.
    Skipped,
}

/// The fate of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredResource {
    /// The name of its stack.
    pub stack: String,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Its label.
    pub label: String,
    /// The result.
    pub outcome: RestoreOutcome,
    /// Why it is not as it was, or an effect of the apply that lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The properties that the apply has changed, and that no read shows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
    /// Whether the apply had an effect that no restore undoes, such as that of a migration.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lasting_effect: bool,
    /// Whether it is `kept` only because it has gained data, or for the sake of an object that has. The restore is still complete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_data: bool,
}

impl RestoredResource {
    /// A resource that a plan cannot bring to the requested state.
    pub fn left(stack: &str, row: &Row, reason: &str) -> Self {
        Self {
            stack: stack.to_owned(),
            type_name: row.type_name.to_string(),
            label: row.label.to_string(),
            outcome: RestoreOutcome::NotRestored,
            reason: Some(reason.to_owned()),
            not_checked: Vec::new(),
            lasting_effect: false,
            keeps_data: false,
        }
    }

    /// Whether its outcome leaves the restore complete.
    pub fn is_settled(&self) -> bool {
        self.outcome.is_undone() || self.outcome == RestoreOutcome::Kept && self.keeps_data
    }

    /// Adds a clause to its reason.
    pub fn add_reason(&mut self, clause: &str) {
        let earlier = self.reason.take().map(|reason| format!("{}; ", reason.trim_end_matches('.')));
        self.reason = Some(earlier.unwrap_or_default() + clause);
    }

    /// Adds a finding, whose outcome replaces only one that counts as complete.
    pub fn demote(&mut self, outcome: RestoreOutcome, clause: &str) {
        if self.outcome == RestoreOutcome::Restored || self.keeps_data {
            self.keeps_data = false;
            self.outcome = outcome;
        }
        self.add_reason(clause);
    }
}

/// The result of a restore for one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreOutcome {
    /// Its object is as it was before the apply.
    Restored,
    /// The apply had created it, and it is gone.
    Deleted,
    /// The apply had adopted it, and it has left the state.
    Released,
    /// It has its earlier properties again, but not all of its data.
    Recreated,
    /// An object that the apply has created or adopted is still in the state.
    Kept,
    /// It differs from the object that the apply has found.
    NotRestored,
    /// Its steps have succeeded, but it could not be read afterwards.
    NotChecked,
}

impl RestoreOutcome {
    /// Whether nothing remains of the apply's change.
    pub fn is_undone(self) -> bool {
        matches!(self, Self::Restored | Self::Deleted | Self::Released)
    }
}

/// The stored form of a report.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ReportDoc {
    /// Why nothing is undone.
    pub skipped: Option<String>,
    pub entries: Vec<ReportEntry>,
    /// The encrypted objects from before the apply, until they are compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<Sealed>,
    /// The outcomes after that comparison.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completed: Option<Vec<RestoredResource>>,
}

/// A resource as it will be if its steps of the restore succeed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReportEntry {
    pub resource: RestoredResource,
    pub steps: Vec<StepId>,
}

impl Record for ReportDoc {
    const TYPE: &'static str = "restore_report";
}

impl ReportDoc {
    /// The report of a restore that undoes nothing, for this reason.
    pub fn skipped(reason: impl Into<String>) -> Self {
        Self { skipped: Some(reason.into()), ..Self::default() }
    }

    /// Stores the outcomes that reads have shown, with these further writes, unless another process was first.
    pub async fn complete(
        store: &dyn Store,
        apply: &OperationId,
        resources: Vec<RestoredResource>,
        writes: Vec<ObjectWrite>,
    ) -> Result<(), ControlError> {
        let id = Self::id_of(apply);
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            if let Some(mut stored) = tx.get(&id)?.map(Self::decode).transpose()?
                && stored.doc.baseline.take().is_some()
            {
                stored.doc.completed = Some(resources);
                ObjectWrite::Update(stored.doc.change(&stored.original)).apply(tx)?;
                for write in writes {
                    write.apply(tx)?;
                }
            }
            Ok(Json::Null)
        });
        store.domain(None, None, job).await?;
        Ok(())
    }

    /// Adds a warning to the resource that it is about, if the restore's plan deletes that.
    pub(crate) fn note_on_delete(&mut self, plan: &Plan, warning: &Diagnostic) {
        let Some(subject) = warning.subject.as_deref() else { return };
        for ReportEntry { resource, steps } in &mut self.entries {
            let is_subject =
                steps.iter().filter_map(|id| plan.step(*id)).any(|step| Subject::from_step(step) == *subject);
            if is_subject && resource.outcome == RestoreOutcome::Deleted {
                resource.add_reason(&warning.message);
            }
        }
    }

    /// The write that stores the report for an apply.
    pub(crate) fn insertion(&self, apply: &OperationId) -> ObjectWrite {
        ObjectWrite::Insert(self.new_object(&Self::id_of(apply), None))
    }

    /// The id of an apply's report. Pruning knows it: see `crates/engine/store/src/sql/admin/prune.rs`.
    pub(super) fn id_of(apply: &OperationId) -> String {
        format!("rsr_{apply}")
    }
}

/// The report on an apply's restore; `None` unless the apply has failed with `--on-failure restore`.
pub async fn report_of(
    reader: &dyn Reader,
    apply: &OperationRecord,
) -> Result<Option<RestoreReport>, ControlError> {
    let bare = |status| RestoreReport {
        status,
        operation_id: None,
        reason: None,
        resources: Vec::new(),
        baseline: None,
    };
    if apply.status != OperationStatus::Failed {
        return Ok(None);
    }
    // The note is read first, since the report takes its place.
    if RestoreNote::for_apply(reader, &apply.id).await?.is_some() {
        return Ok(Some(bare(RestoreStatus::Pending)));
    }
    let Some(stored) = ReportDoc::load(reader, &ReportDoc::id_of(&apply.id)).await? else { return Ok(None) };
    let ReportDoc { skipped, mut entries, baseline, completed } = stored.doc;
    if skipped.is_some() {
        return Ok(Some(RestoreReport { reason: skipped, ..bare(RestoreStatus::Skipped) }));
    }
    let restore = reader.operation(&restore_id(&apply.id)).await?;
    let operation_id = restore.as_ref().map(|record| record.id.clone());
    if let Some(restore) = restore {
        if !restore.status.is_final() {
            return Ok(Some(RestoreReport { operation_id, ..bare(RestoreStatus::Running) }));
        }
        if let Some(plan) = reader.plan_outline(&restore.id).await? {
            correct_outcomes(&mut entries, &plan, &reader.journal(&restore.id).await?);
        }
    }
    let resources: Vec<RestoredResource> =
        completed.unwrap_or_else(|| entries.into_iter().map(|entry| entry.resource).collect());
    let is_complete = resources.iter().all(RestoredResource::is_settled);
    let status = if is_complete { RestoreStatus::Restored } else { RestoreStatus::Incomplete };
    Ok(Some(RestoreReport { status, operation_id, reason: None, resources, baseline }))
}

/// The steps that have succeeded.
pub fn succeeded_steps(journal: &[JournalEntry]) -> BTreeSet<StepId> {
    let succeeded = |entry: &JournalEntry| match &entry.entry {
        Entry::Settled { step, outcome, .. } if outcome.is_success() => Some(*step),
        _ => None,
    };
    journal.iter().filter_map(succeeded).collect()
}

/// Changes the outcomes of the resources whose steps have not succeeded. A failure's message may quote values, so only
/// its code is given.
fn correct_outcomes(entries: &mut [ReportEntry], plan: &Plan, journal: &[JournalEntry]) {
    let succeeded = succeeded_steps(journal);
    let mut failure_codes: BTreeMap<StepId, &str> = BTreeMap::new();
    for entry in journal {
        if let Entry::Settled { step, outcome, .. } = &entry.entry
            && !matches!(outcome, Outcome::Skipped { .. })
        {
            failure_codes.extend(outcome.failure().map(|failure| (*step, failure.code.as_str())));
        }
    }
    for ReportEntry { resource, steps } in entries {
        let unfinished = steps.iter().find(|step| !succeeded.contains(*step));
        let Some(step) = unfinished.and_then(|step| plan.step(*step)) else { continue };
        let code = failure_codes.get(&step.id);
        let has_failed = code.is_some();
        let (outcome, reason) = match &step.action {
            Action::Cleanup { .. } => (
                RestoreOutcome::Kept,
                "it has its earlier object again, but the replacement is not deleted. Apply the earlier forma to delete it",
            ),
            _ if matches!(resource.outcome, RestoreOutcome::Deleted | RestoreOutcome::Released) => (
                RestoreOutcome::Kept,
                if has_failed {
                    "its delete failed"
                } else {
                    "the restore did not complete, so it may be in use"
                },
            ),
            _ if has_failed => (RestoreOutcome::NotRestored, "its return failed"),
            _ => (RestoreOutcome::NotRestored, "the restore ended before its turn"),
        };
        resource.outcome = outcome;
        resource.reason = Some(code.map_or_else(|| reason.to_owned(), |code| format!("{reason} ({code})")));
    }
}
