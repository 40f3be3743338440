//! The steps of a move whose destination is in a group.
//!
//! `taken` is the plugin's answer that holds the moving objects.

use super::ObjectMove;
use crate::records::stacks::stack_rows;
use crate::state::objects::destination::InGroup;
use crate::state::objects::settled_object;
use crate::state::objects::steps::{EditedRow, edited_group};
use formwork_core_model::group::{Edit, InnerAction, ObjectChange, RESOURCES, module_call_type};
use formwork_core_model::{
    EditRole, ErrorCode, Label, Object, Patch, PatchOp, Path, Row, RowId, RowRef, TARGET_STACK,
};
use formwork_deploy::authorise::HIDDEN_RESOURCE;
use formwork_deploy::describe::details::provider::planned;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_engine::EditAnswer;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

impl ObjectMove<'_> {
    /// Adds the step of the group that receives the objects, and returns its row.
    pub(super) async fn add_to_group(
        &self,
        to: &InGroup<'_>,
        taken: &EditAnswer,
        prepared: &mut PreparedPlan,
    ) -> Result<RowRef, ControlError> {
        let row = to.row.map(|(_, row)| row);
        let existing = to.row.map(settled_object).transpose()?;
        // The targets to try. An existing group keeps its own; the empty name means none.
        let candidates = if let Some((row, group)) = row.zip(existing) {
            self.check_named_target(row)?;
            self.check_safeguard_kept(row, group)?;
            vec![group.target.name.clone()]
        } else if let Some(named) = &self.named_target {
            vec![named.clone()]
        } else if taken.edited.needs_no_target {
            // The next plan then accepts whichever target the call is declared with.
            vec!["".into(), self.object.target.name.clone()]
        } else {
            vec![self.object.target.name.clone()]
        };
        let (target, answer) =
            self.deliver(&Edit::Put(to.address.to_string()), row, &candidates, taken).await?;

        let label = Label::from(to.label.as_str());
        // A new group has no stored object yet, so start from a placeholder.
        let new =
            provisional_row("".into(), &"".into(), &module_call_type(), &label, &target, self.seed()).current;
        let new = new.map(|group| Object { deletion_policy: self.policy_of_new_call(taken), ..group });
        let group = existing.or(new.as_ref()).unwrap_or(self.object);
        let outcome = edited_group(group, &answer, self.address.is_some().then_some(&self.object.echo))?;
        let patch = self.arrivals(&to.stack, &answer, &outcome.0);
        let cause = format!("`{label}` receives `{}`; nothing changes at the provider", self.source_name());
        let role = self.receives(&to.stack);
        let edited = EditedRow { stack: &to.stack, label: &label, row, outcome: Some(outcome), role, cause };
        let step = edited.add_to(prepared, &self.state.services.catalog);
        step.patch = Patch::Final(patch);
        if row.is_none() {
            step.references = self.target_references(&target);
        } else if self.address.is_none() {
            step.references.retain(|other| other.existing() != Some(&self.source.1.id));
        }
        Ok(step.row.clone())
    }

    /// The patch that lists the objects which a group receives. `group` has them already.
    fn arrivals(&self, stack: &str, answer: &EditAnswer, group: &Object) -> Vec<PatchOp> {
        let (own_stack, own) = self.source;
        let owner =
            if stack == own_stack { own.label.to_string() } else { format!("{own_stack}/{}", own.label) };
        let arrival = |(new, old): (&String, &String)| {
            let origin = if self.address.is_some() { format!("{owner}/{old}") } else { owner.clone() };
            let existing = group.echo.at(&Path::of([RESOURCES, new.as_str()])).as_ref().and_then(planned);
            let change = ObjectChange::new(new, InnerAction::Move);
            ObjectChange { moved_from: Some(&origin), existing: existing.as_ref(), ..change }.to_patch()
        };
        answer.edited.moved.iter().flat_map(arrival).collect()
    }

    /// Adds a step for each resource that refers to the plain source, so that it is still deleted before the object.
    pub(super) async fn add_followers(
        &self,
        receiver: &RowRef,
        label: &str,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let gone = &self.source.1.id;
        let all = stack_rows(&self.state.services, self.context.project).await?;
        let by_id: BTreeMap<&RowId, &Row> =
            all.iter().flat_map(|(_, rows)| rows).map(|row| (&row.id, row)).collect();
        // Collect the rows that the receiver depends on. A reference from one of them to it would close a cycle.
        let mut awaited = BTreeSet::new();
        let mut open = Vec::from_iter(receiver.existing());
        while let Some(id) = open.pop() {
            if awaited.insert(id) {
                open.extend(by_id.get(id).copied().into_iter().flat_map(|row| &row.references));
            }
        }
        for (stack, rows) in &all {
            let refers = |row: &&Row| row.is_live() && row.references.contains(gone);
            for row in rows.iter().filter(refers).filter(|row| receiver.existing() != Some(&row.id)) {
                if stack == TARGET_STACK || !self.context.caller.sees_stack(stack) {
                    let name = if stack == TARGET_STACK {
                        format!("the target `{}`", row.label)
                    } else {
                        HIDDEN_RESOURCE.to_owned()
                    };
                    let message = format!(
                        "{}: {name} refers to it. Apply that without the reference first.",
                        self.subject
                    );
                    return Err(ControlError::new(ErrorCode::StillReferenced, message));
                }
                let cause = format!(
                    "`{}` refers to `{}`; in the source, take that value from an output of `{label}`",
                    row.label, self.source.1.label
                );
                let step = EditedRow::new(stack, row, EditRole::Follows, cause)
                    .add_to(prepared, &self.state.services.catalog);
                step.references.retain(|other| other.existing() != Some(gone));
                if !awaited.contains(&row.id) && !step.references.contains(receiver) {
                    step.references.push(receiver.clone());
                }
            }
        }
        Ok(())
    }
}
