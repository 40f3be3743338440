//! Masks the variables and settings of past operations that have become secret since.

use super::History;
use formwork_commands::records::stacks::secret_outputs::secret_output_names;
use formwork_commands::start::PlannedForma;
use formwork_core_model::{OperationRecord, Path, StackId, is_target_stack, mask};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::secrets::later_secrets::{LaterSecrets, Moment, secrets_since};
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// The number of operations that one query reads.
const BATCH: usize = 32;

impl History {
    /// Conceals the later secrets in the settings that an operation changed.
    pub(super) async fn conceal_settings(
        &self,
        record: &OperationRecord,
        planned: &mut PlannedForma,
        secrets: &LaterSecrets,
    ) -> Result<(), ControlError> {
        for change in planned.changes.iter_mut().filter(|change| !change.details.settings.is_empty()) {
            // The declared form of a text is listed under its path.
            let places = secrets.of_label(Some(&change.stack), &change.logical_id);
            let places: Vec<Path> = places.iter().map(|place| Path::root().key(place.to_string())).collect();
            for setting in &mut change.details.settings {
                secrets.index.mask_change(
                    setting.before.as_mut(),
                    setting.after.as_mut(),
                    &Path::root(),
                    &places,
                );
            }
        }
        let outputs = secret_output_names(&*self.services.reader, &record.stacks).await?;
        for setting in planned.settings.iter_mut().filter(|setting| setting.kind == "output") {
            for value in [&mut setting.before, &mut setting.after].into_iter().flatten() {
                if outputs.contains(&setting.name)
                    || !secrets.index.find(value, &Path::root(), &[]).is_empty()
                {
                    *value = mask();
                }
            }
        }
        Ok(())
    }

    /// Masks each variable of some operations that a later operation on one of their stacks masks, unless a still later one
    /// shows the same value. The history of each project is read once, from its end until every variable is decided.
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
                open.push(ShownOperation { record, about, undecided, dropped: BTreeSet::new() });
            }
            let key = HistorySubject::About(&project).key();
            let mut before = None;
            while open.iter().any(|operation| !operation.undecided.is_empty()) {
                let batch = self.services.reader.history(&key, before, BATCH).await?;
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
            open.retain(|operation| !operation.dropped.is_empty());
            self.mask_dropped_variables(&mut open).await?;
        }
        Ok(())
    }

    /// Masks the dropped variables whose values have been secret since. They may have been renamed when they were marked.
    async fn mask_dropped_variables(
        &self,
        operations: &mut [ShownOperation<'_>],
    ) -> Result<(), ControlError> {
        let records = || operations.iter().map(|operation| operation.record);
        let Some(oldest) = records().min_by_key(|record| record.started_at) else { return Ok(()) };
        let stacks: Vec<StackId> = records().flat_map(|record| record.stacks.clone()).collect();
        let secrets = secrets_since(&self.services, &stacks, Moment::from_record(oldest)).await?;
        for ShownOperation { about, dropped, .. } in operations {
            for (_, value) in about.variables.iter_mut().filter(|(name, _)| dropped.contains(*name)) {
                if !secrets.index.find(value, &Path::root(), &[]).is_empty() {
                    *value = mask();
                }
            }
        }
        Ok(())
    }
}

/// An operation whose variables are about to be shown.
struct ShownOperation<'a> {
    record: &'a OperationRecord,
    about: &'a mut Provenance,
    /// The public variables that no later operation has masked or repeated so far.
    undecided: BTreeSet<String>,
    /// Those that a later operation does not have.
    dropped: BTreeSet<String>,
}

impl ShownOperation<'_> {
    /// Updates the undecided variables from the next operation of the history, which is read newest first. A variable
    /// that it masks is masked here too; one that it shows with the same value stays public.
    fn follow(&mut self, record: &OperationRecord, about: &Provenance) {
        // All later operations have been seen.
        if record.id == self.record.id {
            self.undecided.clear();
        }
        if !record.stacks.iter().any(|stack| self.record.stacks.contains(stack) && !is_target_stack(stack)) {
            return;
        }
        self.undecided.retain(|name| match about.variables.get(name) {
            Some(later) if *later == mask() => {
                self.about.variables.insert(name.clone(), mask());
                false
            }
            Some(later) => self.about.variables.get(name) != Some(later),
            None => {
                self.dropped.insert(name.clone());
                true
            }
        });
    }
}
