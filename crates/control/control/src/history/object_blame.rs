//! Finds the operations that last changed the objects of a group, or the attributes of one of them.

use super::blame::{BlameSearch, Cause};
use formwork_core_model::{
    Json, ObjectAction, ObjectChange, OperationRecord, Path, Planned, ProjectId, Segment, Stored, mask, same,
};
use formwork_deploy::shared::history::{HistorySubject, Line, member};
use formwork_deploy::shared::secrets::later_secrets::{Scan, conceal_plan};
use formwork_services::error::ControlError;
use std::collections::HashMap;

/// An object or an attribute whose last change is searched for.
pub(super) struct Sought {
    /// The object's address at the time that the search has reached.
    address: String,
    /// The attribute's path and its masked value; `None` for the whole object.
    attribute: Option<(Path, Json)>,
    cause: Option<Cause>,
}

/// The effect of a step on a [`Sought`].
enum StepEffect {
    Unchanged,
    /// It was set, and had this value before, if that may be shown.
    Set(Option<Stored>),
}

impl Sought {
    pub(super) fn new(address: &str, attribute: Option<(Path, Json)>) -> Self {
        Self { address: address.to_owned(), attribute, cause: None }
    }

    /// The effect of a planned change of its object, given that no later change had any. A run that failed may still have made
    /// some changes, so values decide where they are known.
    fn effect_of(&self, object: &ObjectChange<'_>, has_succeeded: bool) -> StepEffect {
        let comes_from_outside = object.existing.is_some();
        if comes_from_outside || matches!(object.action, ObjectAction::Create | ObjectAction::Adopt) {
            return StepEffect::Set(None);
        }
        let without_values = if has_succeeded { StepEffect::Set(None) } else { StepEffect::Unchanged };
        let Some((path, value)) = &self.attribute else { return without_values };
        for change in &object.attributes {
            let (before, now) = if let Some(within) = path.segments().strip_prefix(change.path) {
                (change.before.and_then(|before| member(before, &path_of(within))), Some(value))
            } else if let Some(within) = change.path.strip_prefix(path.segments()) {
                (change.before.cloned(), path_of(within).get(value))
            } else {
                continue;
            };
            let was = before.as_ref().map_or_default(Stored::masked);
            if *value == mask() || was == mask() {
                return without_values;
            }
            if !same(&was, now.unwrap_or(&Json::Null)) {
                // The old value of a computed attribute may be the checksum of a former secret.
                let is_shown =
                    change.after.is_none_or(Planned::is_known) && change.path.len() <= path.segments().len();
                return StepEffect::Set(before.filter(|_| is_shown));
            }
        }
        StepEffect::Unchanged
    }

    /// The line that declared it in a change of its object.
    fn line_in(&self, object: &ObjectChange<'_>) -> Option<Line> {
        let name = match self.attribute.as_ref().and_then(|(path, _)| path.segments().first()) {
            Some(Segment::Key(name)) => Some(&**name),
            _ => None,
        };
        Some(Line::from(&object.declaration.as_ref()?.place(name)))
    }
}

fn path_of(segments: &[Segment]) -> Path {
    segments.iter().cloned().collect()
}

impl BlameSearch<'_> {
    /// The cause of each, from the plans of the row's operations. They are read from the newest until all are found.
    pub(super) async fn inner_causes(
        mut self,
        project: &ProjectId,
        mut all: Vec<Sought>,
    ) -> Result<Vec<Option<Cause>>, ControlError> {
        let Self { history, row, .. } = self;
        let keys = [HistorySubject::Created(&row.id).key(), HistorySubject::Changed(&row.id).key()];
        let mut scan = Scan::default();
        let mut batch = Vec::new();
        let mut oldest = None;
        while all.iter().any(|sought| sought.cause.is_none()) {
            if batch.is_empty() {
                batch = history.batch(project, &keys, std::slice::from_ref(row), oldest).await?;
                batch.reverse();
            }
            let Some((number, record)) = batch.pop() else { break };
            let record = record?;
            oldest = Some(number);
            if self.precedes_gap(&record).await? {
                break;
            }
            let Some(mut plan) = history.services.reader.plan(&record.id).await? else { break };
            conceal_plan(&history.services, &mut scan, &record, &mut plan).await?;
            for step in history.steps_of(&record.id, &plan, row).await? {
                let has_succeeded = self.took_effect(&record, step.id).await?;
                let is_origin = step.brings_unlisted_objects();
                let changes = plan.object_changes(step, None);
                let objects: HashMap<_, _> = changes.iter().map(|object| (object.address, object)).collect();
                let cause =
                    |before, line| Cause { number, record: record.clone(), before, reverts: false, line };
                for sought in all.iter_mut().filter(|sought| sought.cause.is_none()) {
                    let Some(object) = objects.get(sought.address.as_str()) else {
                        sought.cause = is_origin.then(|| cause(None, None));
                        continue;
                    };
                    if let StepEffect::Set(before) = sought.effect_of(object, has_succeeded) {
                        sought.cause = Some(cause(before, sought.line_in(object)));
                    } else if let Some(old) = object.moved_from {
                        old.clone_into(&mut sought.address);
                    }
                }
            }
        }
        Ok(all.into_iter().map(|sought| sought.cause).collect())
    }

    /// Whether a later operation on its stacks was pruned, which may have superseded its changes. Pruning removes the
    /// `Earlier` entries of older operations. Those of old releases never had any entry.
    async fn precedes_gap(&self, record: &OperationRecord) -> Result<bool, ControlError> {
        let reader = &self.history.services.reader;
        let stack = &self.row.stack;
        if !record.stacks.contains(stack) {
            return Ok(false);
        }
        let is_indexed =
            reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?.is_some();
        Ok(is_indexed
            && reader.history_of(&record.id, &HistorySubject::Earlier(stack).key()).await?.is_none())
    }
}
