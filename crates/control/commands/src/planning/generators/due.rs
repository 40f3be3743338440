//! Finds the rotations that are due or unfinished, and adds them to the input of a plan.

use super::secret_only_stores::publishes;
use crate::planning::{FormaPlanInput, FormaPlanner};
use crate::records::stacks::name_of_stack;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{ProjectId, Row, RowId};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_planner::matched_rows;
use formwork_services::error::ControlError;
use formwork_services::types::generator_type::{due_at, in_words};
use std::collections::BTreeSet;

impl FormaPlanner {
    /// Finishes the earlier rotations of the desired generators, and begins those that are due.
    pub(crate) async fn add_due_rotations(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        for rotation in self.pending_rotations(caller, input).await? {
            input.rotations.add(rotation);
        }
        Ok(())
    }

    /// Like [`add_due_rotations`](Self::add_due_rotations), for the accepted generators only. Notes the others in `choice`.
    pub(crate) async fn add_chosen_rotations(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        choice: &mut RotationChoice,
    ) -> Result<(), ControlError> {
        for rotation in self.pending_rotations(caller, input).await? {
            if choice.accepted.contains(&rotation.generator)
                || self.is_planned_anyway(input, &rotation).await?
            {
                input.rotations.add(rotation);
            } else {
                choice.left_out.push(rotation);
            }
        }
        Ok(())
    }

    /// Whether a rotation only updates resources that are declared.
    async fn is_planned_anyway(
        &self,
        input: &FormaPlanInput,
        rotation: &PendingRotation,
    ) -> Result<bool, ControlError> {
        let PendingWork::Finish(behind) = &rotation.work else { return Ok(false) };
        let mut updated = with_users(&self.services, &input.desired.project, behind.clone()).await?;
        for position in matched_rows(&input.request(self)).into_iter().flatten() {
            updated.remove(&input.rows[position].id);
        }
        Ok(updated.is_empty())
    }

    /// The unfinished and the due rotations of the desired generators. Never both for one generator: a resource that keeps
    /// failing would cause endless draws.
    async fn pending_rotations(
        &self,
        caller: &AuthorisedCaller,
        input: &FormaPlanInput,
    ) -> Result<Vec<PendingRotation>, ControlError> {
        let now = self.services.clock.now();
        let mut pending = self.unfinished_elsewhere(caller, input).await?;
        if !input.desired.resources().any(|resource| is_generator(&resource.type_name)) {
            return Ok(pending);
        }
        let mut matched = matched_rows(&input.request(self)).into_iter();
        for stack in &input.desired.stacks {
            for (resource, position) in stack.resources.iter().zip(matched.by_ref()) {
                let Some(row) = position.map(|position| &input.rows[position]) else { continue };
                let Some(object) = row.current.as_ref().filter(|_| is_generator(&resource.type_name)) else {
                    continue;
                };
                // Its users have left the state, and still have the present value.
                if row.is_retained_generator() && self.has_no_users(&input.desired.project, row).await? {
                    continue;
                }
                let behind = Box::pin(self.rows_behind(caller, &input.desired.project, row)).await?;
                let work = match due_at(&resource.properties, object) {
                    _ if !behind.is_empty() => PendingWork::Finish(behind),
                    Some(due) if due <= now => PendingWork::Draw(in_words(due)),
                    _ => continue,
                };
                let address = format!("{}/{}", stack.key.name, resource.label);
                pending.push(PendingRotation { generator: row.id.clone(), address, work });
            }
        }
        Ok(pending)
    }

    async fn has_no_users(&self, project: &ProjectId, generator: &Row) -> Result<bool, ControlError> {
        let own = BTreeSet::from([generator.id.clone()]);
        Ok(with_users(&self.services, project, own).await?.len() == 1)
    }

    /// The unfinished rotations of undeclared generators whose values a desired resource would publish. Without them, an apply of
    /// a secret's stack would hand out a password that the database in another stack has refused.
    async fn unfinished_elsewhere(
        &self,
        caller: &AuthorisedCaller,
        input: &FormaPlanInput,
    ) -> Result<Vec<PendingRotation>, ControlError> {
        let mut pending = Vec::new();
        if !input.rows.iter().any(|row| is_generator(&row.type_name)) {
            return Ok(pending);
        }
        let matched = matched_rows(&input.request(self)).into_iter().flatten();
        let declared: Vec<&Row> = matched.map(|position| &input.rows[position]).collect();
        let ids: BTreeSet<&RowId> = declared.iter().map(|row| &row.id).collect();
        for generator in
            input.rows.iter().filter(|row| is_generator(&row.type_name) && !ids.contains(&row.id))
        {
            let is_store = |row: &&&Row| {
                row.takes_secret_of(&generator.id)
                    && publishes(&row.type_name, row.declared_metadata(), &self.services.catalog)
            };
            let stores: Vec<&RowId> = declared.iter().filter(is_store).map(|row| &row.id).collect();
            if stores.is_empty() {
                continue;
            }
            let behind = Box::pin(self.rows_behind(caller, &input.desired.project, generator)).await?;
            if stores.iter().any(|store| behind.contains(*store)) {
                let stack = name_of_stack(&self.services, &generator.stack).await?;
                let address = format!("{stack}/{}", generator.label);
                pending.push(PendingRotation {
                    generator: generator.id.clone(),
                    address,
                    work: PendingWork::Finish(behind),
                });
            }
        }
        Ok(pending)
    }
}

/// The work of one generator's schedule.
#[derive(Clone, Debug)]
pub(crate) struct PendingRotation {
    pub(crate) generator: RowId,
    /// `STACK/LABEL`, as the generator is declared.
    pub(crate) address: String,
    pub(crate) work: PendingWork,
}

#[derive(Clone, Debug)]
pub(crate) enum PendingWork {
    /// A draw, which is due since this time.
    Draw(String),
    /// The updates of these rows, which have an older value.
    Finish(BTreeSet<RowId>),
}

/// The pending rotations in one planning of a forma.
#[derive(Default)]
pub(crate) struct RotationChoice {
    /// The generators whose rotations are planned.
    pub(crate) accepted: BTreeSet<RowId>,
    /// The others that planning has found.
    pub(crate) left_out: Vec<PendingRotation>,
}

impl RotationChoice {
    pub(crate) fn from_accepted(accepted: BTreeSet<RowId>) -> Self {
        Self { accepted, left_out: Vec::new() }
    }
}
