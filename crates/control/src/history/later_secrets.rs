//! Masks the values in an operation's history that have become secret since.

use super::History;
use crate::deploy::history::{Subject, read_entry};
use crate::{ControlError, Provenance};
use formwork_core_model::{
    OperationId, OperationRecord, Plan, RowRef, is_target_stack, mask, secret_paths_of,
};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// The number of operations that one query reads.
const BATCH: usize = 32;

impl History {
    /// An operation's plan without the values at the paths that are secret in its resources now.
    pub(super) async fn without_later_secrets(
        &self,
        operation: &OperationId,
        mut plan: Arc<Plan>,
    ) -> Result<Arc<Plan>, ControlError> {
        let mut rows = HashMap::new();
        for stack in &plan.stacks {
            rows.extend(self.reader.rows(&stack.id).await?.into_iter().map(|row| (row.id.clone(), row)));
        }
        // A plan does not have the ids of the rows that it creates, and their labels may have changed since.
        let mut created = HashMap::new();
        if plan.steps.iter().any(|step| matches!(step.row, RowRef::New(_))) {
            let events = self.reader.events(operation, 0, usize::MAX).await?;
            created.extend(
                events
                    .into_iter()
                    .filter_map(|event| event.subject)
                    .map(|subject| (subject.step, subject.row)),
            );
        }
        let mut secret = Vec::new();
        for (at, step) in plan.steps.iter().enumerate() {
            let Some(id) = step.row.existing().or_else(|| created.get(&step.id)) else { continue };
            if !rows.contains_key(id) {
                rows.extend(self.reader.row(id).await?.map(|moved| (id.clone(), moved)));
            }
            let Some(object) = rows.get(id).and_then(|row| row.current.as_ref()) else { continue };
            let paths: Vec<_> = [&object.sent, &object.echo].into_iter().flat_map(secret_paths_of).collect();
            if !paths.is_empty() {
                secret.push((at, paths));
            }
        }
        for (at, paths) in secret {
            formwork_planner::conceal_in_step(&mut Arc::make_mut(&mut plan).steps[at], paths, &self.key);
        }
        Ok(plan)
    }

    /// Masks each variable of some operations that the latest operation on one of their stacks masks. The history of each
    /// project is read once, from its end until every variable is decided.
    pub(super) async fn mask_later_secrets(
        &self,
        shown: &mut [(&OperationRecord, &mut Provenance)],
    ) -> Result<(), ControlError> {
        let projects: BTreeSet<_> = shown.iter().map(|(record, _)| record.project.clone()).collect();
        for project in projects {
            let mut open = Vec::new();
            for (record, about) in shown.iter_mut().filter(|(record, _)| record.project == project) {
                let public = about.variables.iter().filter(|(_, value)| **value != mask());
                let undecided = public.map(|(name, _)| name.clone()).collect();
                open.push(Shown { record, about, undecided });
            }
            let key = Subject::About(&project).key();
            let mut before = None;
            while open.iter().any(|operation| !operation.undecided.is_empty()) {
                let batch = self.reader.history(&key, before, BATCH).await?;
                let Some(last) = batch.last() else { break };
                before = Some(last.number);
                for entry in batch {
                    // A damaged record of another operation must not hide these.
                    if let (Ok(record), Ok(about)) = (entry.operation, read_entry::<Provenance>(entry.body)) {
                        for operation in &mut open {
                            operation.follow(&record, &about);
                        }
                    }
                }
            }
        }
        Ok(())
    }
}

/// An operation whose variables are about to be shown.
struct Shown<'a> {
    record: &'a OperationRecord,
    about: &'a mut Provenance,
    /// The public variables that no later operation has had so far.
    undecided: BTreeSet<String>,
}

impl Shown<'_> {
    /// Takes the next older operation of the history into account.
    fn follow(&mut self, record: &OperationRecord, about: &Provenance) {
        if record.id == self.record.id {
            self.undecided.clear();
        }
        if !record.stacks.iter().any(|stack| self.record.stacks.contains(stack) && !is_target_stack(stack)) {
            return;
        }
        for (name, value) in &about.variables {
            if self.undecided.remove(name) && *value == mask() {
                self.about.variables.insert(name.clone(), mask());
            }
        }
    }
}
