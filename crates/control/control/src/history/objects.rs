//! The history of the objects in a group. They have no entries of their own, so the group's plans are read.

use super::History;
use formwork_commands::operations::ResourceUpdate;
use formwork_core_model::group::RESOURCES;
use formwork_core_model::{Action, ObjectAction, OperationId, Path, Plan, Row, RowRef, Step};
use formwork_deploy::shared::history::{Creation, HistorySubject, read_entry};
use formwork_rules::ObjectAddress;
use formwork_services::error::ControlError;

/// Follows some objects back through their group's steps, from the newest to the oldest.
pub(super) struct ObjectTrail {
    /// The address that was asked for, and those that its objects had before they moved.
    selectors: Vec<ObjectAddress>,
    /// Whether the oldest step so far brought them into the group.
    has_begun: bool,
}

impl ObjectTrail {
    pub(super) fn new(selector: ObjectAddress) -> Self {
        Self { selectors: vec![selector], has_begun: false }
    }

    fn selects(&self, address: &str) -> bool {
        ObjectAddress::parse(address)
            .is_some_and(|own| self.selectors.iter().any(|selector| selector.selects(&own)))
    }

    /// Takes the next older step, and returns whether it changes one of the objects.
    fn follow(&mut self, plan: &Plan, step: &Step, updates: &[ResourceUpdate]) -> bool {
        let mut objects = plan.object_changes(step, None);
        objects.retain(|object| {
            self.selects(object.address) || object.moved_from.is_some_and(|old| self.selects(old))
        });
        if objects.is_empty() {
            return self.is_affected_with_group(step);
        }
        // A run that has ended early may not have reached them.
        let is_own = |update: &&ResourceUpdate| {
            update.step == Some(step.id)
                && update.address.as_deref().is_some_and(|address| self.selects(address))
        };
        let own: Vec<_> = updates.iter().filter(is_own).collect();
        if !own.is_empty() && !own.iter().any(|update| update.state.has_begun()) {
            return false;
        }
        self.has_begun =
            objects.iter().all(|object| matches!(object.action, ObjectAction::Create | ObjectAction::Adopt));
        self.selectors.extend(objects.iter().filter_map(|object| ObjectAddress::parse(object.moved_from?)));
        true
    }

    /// Whether a step acts on the whole group while it may have had the objects. Such a step does not list them.
    fn is_affected_with_group(&self, step: &Step) -> bool {
        if !matches!(step.action, Action::Delete { .. } | Action::Forget | Action::Replace)
            && !step.brings_unlisted_objects()
        {
            return false;
        }
        match step.before.as_ref().and_then(|before| before.at(&Path::of([RESOURCES]))?.members()) {
            Some(objects) => objects.iter().any(|(address, _)| self.selects(address)),
            None => !self.has_begun,
        }
    }
}

impl History {
    /// The steps of an operation's plan that change a row, the last one first.
    pub(super) async fn steps_of<'p>(
        &self,
        operation: &OperationId,
        plan: &'p Plan,
        row: &Row,
    ) -> Result<Vec<&'p Step>, ControlError> {
        // A plan does not have the id of a row that it creates, and the row may have been renamed since.
        let entry =
            self.services.reader.history_of(operation, &HistorySubject::Created(&row.id).key()).await?;
        let creation: Option<Creation> = entry.map(read_entry).transpose()?;
        let created = creation.and_then(|creation| plan.step(creation.step));
        let is_own = |step: &Step| match (&step.row, created) {
            (RowRef::Existing(id), _) => *id == row.id,
            (new, Some(created)) => *new == created.row,
            (_, None) => {
                (&step.stack, &step.type_name, &step.label) == (&row.stack, &row.type_name, &row.label)
            }
        };
        Ok(plan.steps.iter().rev().filter(|step| is_own(step) && step.changes_state()).collect())
    }

    /// Whether the next older operation on a group's rows changes one of the trail's objects.
    pub(super) async fn changes_objects(
        &self,
        operation: &OperationId,
        rows: &[Row],
        updates: &[ResourceUpdate],
        trail: &mut ObjectTrail,
    ) -> Result<bool, ControlError> {
        let Some(plan) = self.services.reader.plan(operation).await? else { return Ok(false) };
        let mut is_changed = false;
        for row in rows {
            for step in self.steps_of(operation, &plan, row).await? {
                is_changed |= trail.follow(&plan, step, updates);
            }
        }
        Ok(is_changed)
    }
}
