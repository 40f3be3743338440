//! Finds the rows of resources whose renames a rollback has undone.
//!
//! The source still has the later label. If the rollback restored the object's name too, or the provider chose its id,
//! nothing else pairs the two, and the next apply would delete the object.

use super::former_rows::FormerRowFinder;
use crate::planning::FormaPlanInput;
use formwork_core_model::{Action, Label, ProjectId, Row, RowId, StackDesired, TypeName, is_target_stack};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_forma_model::Forma;
use formwork_planner::matched_rows;
use formwork_services::error::ControlError;
use formwork_store_core::HistoryKey;
use std::collections::{HashMap, HashSet};

/// The number of a stack's latest operations that are searched for rollbacks.
const MAX_OPERATIONS: usize = 100;

impl FormerRowFinder {
    /// Gives each resource without a row the undeclared row that had its label before a rollback, as an alias. Returns
    /// whether there was any. `forma` is the whole one.
    pub(crate) async fn add_rolled_back_labels(
        &self,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> Result<bool, ControlError> {
        let mut former = HashMap::new();
        for stack in input.desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            if may_be_relabelled(stack, &input.rows) {
                let labels = self.rolled_back_labels(&input.desired.project, stack, &input.rows).await?;
                former.insert(stack.id.clone(), labels);
            }
        }
        if former.values().all(HashMap::is_empty) {
            return Ok(false);
        }
        let matched = matched_rows(&input.request(&self.planner));
        // The live rows that no declaration is paired with.
        let mut free: HashMap<&RowId, &Row> =
            input.rows.iter().filter(|row| row.is_live()).map(|row| (&row.id, row)).collect();
        for row in matched.iter().flatten() {
            free.remove(&input.rows[*row].id);
        }
        let mut matched = matched.into_iter();
        let mut has_added = false;
        for stack in &mut input.desired.stacks {
            for (resource, own) in stack.resources.iter_mut().zip(matched.by_ref()) {
                if own.is_some_and(|row| input.rows[row].is_live()) || resource.import.is_some() {
                    continue;
                }
                let key = (resource.type_name.clone(), resource.label.clone());
                let id = former.get(&stack.id).and_then(|labels| labels.get(&key));
                let Some(row) = id.and_then(|id| free.remove(id)) else { continue };
                // With `--only`, the plan lacks some of the forma's declarations.
                let is_declared = forma.resources.iter().any(|other| {
                    other.label == row.label
                        && other.type_name == row.type_name
                        && other.stack == stack.key.name
                });
                if row.stack == stack.id && !is_declared {
                    resource.alias = Some(row.label.clone());
                    has_added = true;
                }
            }
        }
        Ok(has_added)
    }

    /// The row that had each label before a rollback changed it, unless an apply has relabelled that row since.
    async fn rolled_back_labels(
        &self,
        project: &ProjectId,
        stack: &StackDesired,
        rows: &[Row],
    ) -> Result<HashMap<(TypeName, Label), RowId>, ControlError> {
        let mut labels = HashMap::new();
        // The label of each row, followed back through consecutive rollbacks.
        let mut traced: HashMap<&RowId, Label> =
            rows.iter().map(|row| (&row.id, row.label.clone())).collect();
        let key = HistoryKey::of_stack(project, &stack.key.name);
        for entry in self.services.reader.history(&key, None, MAX_OPERATIONS).await? {
            // A damaged record of the history must not stop an apply.
            let Ok(record) = entry.operation else { continue };
            let about =
                self.services.reader.history_of(&record.id, &HistorySubject::About(project).key()).await?;
            let about = about.and_then(|body| read_entry::<Provenance>(body).ok());
            if about.is_none_or(|about| about.rollback_to.is_none()) {
                continue;
            }
            let Some(plan) = self.services.reader.plan_outline(&record.id).await? else { continue };
            for step in plan.steps.iter().filter(|step| step.stack == stack.id) {
                let Action::Rename { from } = &step.action else { continue };
                let Some(id) = step.row.existing() else { continue };
                if let Some(label) = traced.get_mut(id)
                    && *label == step.label
                    && *from != step.label
                {
                    label.clone_from(from);
                    labels.entry((step.type_name.clone(), from.clone())).or_insert_with(|| id.clone());
                }
            }
        }
        Ok(labels)
    }
}

/// Whether a stack has a new label and an undeclared row of one type.
fn may_be_relabelled(stack: &StackDesired, rows: &[Row]) -> bool {
    let own = rows.iter().filter(|row| row.stack == stack.id && row.is_live());
    let mut undeclared: HashSet<(&TypeName, &Label)> = own.map(|row| (&row.type_name, &row.label)).collect();
    let mut new_types = HashSet::new();
    for resource in &stack.resources {
        if !undeclared.remove(&(&resource.type_name, &resource.label)) {
            new_types.insert(&resource.type_name);
        }
    }
    undeclared.iter().any(|(type_name, _)| new_types.contains(type_name))
}
