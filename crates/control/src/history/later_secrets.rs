//! Masks the values in an operation's history that have become secret since.

use super::History;
use crate::deploy::history::{Subject, read_entry};
use crate::{ControlError, Provenance};
use formwork_core_model::{Json, OperationRecord, Plan, Row, is_target_stack, mask, secret_paths_of};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The number of later operations that one query reads, and the most queries for one operation.
const BATCH: usize = 16;
const MAX_BATCHES: usize = 16;

impl History {
    /// A past plan without the values at the paths that are secret in its resources now.
    pub(super) async fn without_later_secrets(&self, mut plan: Arc<Plan>) -> Result<Arc<Plan>, ControlError> {
        let mut rows = Vec::new();
        for stack in &plan.stacks {
            rows.extend(self.reader.rows(&stack.id).await?);
        }
        rows.retain(|row| row.current.as_ref().is_some_and(|object| object.sent.as_plain().is_none()));
        if rows.is_empty() {
            return Ok(plan);
        }
        let by_id: HashMap<_, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
        // The plan that created a row does not have its id.
        let by_label: HashMap<_, &Row> = rows
            .iter()
            .map(|row| ((row.stack.clone(), row.type_name.clone(), row.label.clone()), row))
            .collect();
        for step in &mut Arc::make_mut(&mut plan).steps {
            let row = step.row.existing().and_then(|id| by_id.get(id));
            let row = row.or_else(|| by_label.get(&crate::deploy::key_of(step)));
            let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
            let paths = [&object.sent, &object.echo].into_iter().flat_map(secret_paths_of).collect();
            formwork_planner::conceal_in_step(step, paths, &self.key);
        }
        Ok(plan)
    }

    /// Masks each of an operation's variables that the latest operation on one of its stacks masks.
    pub(super) async fn mask_later_secrets(
        &self,
        record: &OperationRecord,
        variables: &mut BTreeMap<String, Json>,
    ) -> Result<(), ControlError> {
        let shown = variables.iter().filter(|(_, value)| **value != mask());
        let mut open: BTreeSet<String> = shown.map(|(name, _)| name.clone()).collect();
        let key = Subject::About(&record.project).key();
        let mut before = None;
        for _ in 0..MAX_BATCHES {
            if open.is_empty() {
                break;
            }
            let batch = self.reader.history(&key, before, BATCH).await?;
            let Some(last) = batch.last() else { break };
            before = Some(last.number);
            for entry in batch {
                // A damaged record of another operation must not hide this one.
                let (Ok(later), Ok(about)) = (entry.operation, read_entry::<Provenance>(entry.body)) else {
                    continue;
                };
                if later.id == record.id {
                    return Ok(());
                }
                if !later.stacks.iter().any(|stack| record.stacks.contains(stack) && !is_target_stack(stack))
                {
                    continue;
                }
                for (name, value) in about.variables {
                    if open.remove(&name) && value == mask() {
                        variables.insert(name, value);
                    }
                }
            }
        }
        Ok(())
    }
}
