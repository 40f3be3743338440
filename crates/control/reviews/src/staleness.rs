//! Finds out whether the operations since a review's submission have changed the objects that it changes.

use formwork_core_model::group::is_module_call;
use formwork_core_model::{Action, OperationId, ProjectId, Row, RowId};
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::assess::comparison::updated_addresses;
use formwork_services::error::ControlError;
use formwork_services::services::notifier::some_names;
use formwork_store_core::{HistoryKey, Reader};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The operations of a stack are read in pages of this size, since most reviews have few later ones.
const PAGE: usize = 10;
/// The most pages. A review of a root that is older is outdated.
const MAX_PAGES: usize = 30;
/// The most operations whose changes are remembered.
const MAX_REMEMBERED: usize = 1000;

/// The rows of the module calls that an operation has changed, each with the addresses of its changed objects, or `None`
/// if those may be any.
type ChangedCalls = Vec<(RowId, Option<BTreeSet<String>>)>;

/// The changes of later operations among the objects that a review changes.
pub(crate) enum Overlap {
    /// It is known that they have changed none.
    Absent,
    /// The addresses of the objects in a root that one of them has changed too.
    Objects(Vec<String>),
    /// They have changed a resource, or may have.
    Possible,
}

impl Overlap {
    /// Why a review is outdated, if it is. `cause` is the sentence that names the changed stack.
    pub(crate) fn reason(&self, cause: &str) -> Option<String> {
        match self {
            Self::Absent => None,
            Self::Objects(addresses) => {
                let quoted: Vec<String> = addresses.iter().map(|address| format!("`{address}`")).collect();
                let names = some_names(&quoted);
                Some(format!("{cause} Another apply has changed {names} too. Submit the plan again."))
            }
            Self::Possible => Some(format!("{cause} Submit the plan again.")),
        }
    }
}

/// The changes of recent operations. Each open review asks for the same ones, and the plan of an operation never changes.
#[derive(Default)]
struct KnownChanges(Mutex<BTreeMap<OperationId, Arc<ChangedCalls>>>);

impl KnownChanges {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<OperationId, Arc<ChangedCalls>>> {
        self.0.lock()
    }

    fn get(&self, operation: &OperationId) -> Option<Arc<ChangedCalls>> {
        self.lock().get(operation).cloned()
    }

    fn remember(&self, operation: OperationId, calls: Arc<ChangedCalls>) {
        let mut known = self.lock();
        if known.len() >= MAX_REMEMBERED {
            known.clear();
        }
        known.insert(operation, calls);
    }
}

/// Compares reviews with the operations that followed them.
pub(crate) struct Staleness {
    reader: Arc<dyn Reader>,
    known_changes: KnownChanges,
}

impl Staleness {
    pub(crate) fn new(reader: Arc<dyn Reader>) -> Self {
        Self { reader, known_changes: KnownChanges::default() }
    }

    /// Whether later operations have changed the objects that a review changes.
    pub(crate) async fn overlap(&self, record: &ReviewRecord) -> Result<Overlap, ControlError> {
        let doc = &record.doc;
        let Some(generations) = &doc.generations else { return Ok(Overlap::Possible) };
        for (stack, new) in &doc.new_resources {
            let rows = self.reader.rows(stack).await?;
            if rows
                .iter()
                .any(|row| row.is_live() && new.contains(&(row.type_name.to_string(), row.label.to_string())))
            {
                return Ok(Overlap::Possible);
            }
        }
        // The generation of a root counts the changes of all its objects, so the later plans must say which those were.
        let is_live_root = |row: &Row| row.is_live() && doc.root_objects.contains_key(&row.id);
        for (stack, expected) in generations {
            let rows = self.reader.rows(stack).await?;
            let untouched = rows.iter().filter(|row| {
                expected.get(&row.id).is_some_and(|known| *known == row.generation.0 || is_live_root(row))
            });
            if untouched.count() != expected.len() {
                return Ok(Overlap::Possible);
            }
        }
        if doc.root_objects.is_empty() {
            return Ok(Overlap::Absent);
        }
        for (stack, last) in &doc.after {
            let Some(later) = self.operations_after(&record.project, stack, last.as_ref()).await? else {
                return Ok(Overlap::Possible);
            };
            for operation in later {
                let Some(calls) = self.calls_changed_by(operation).await? else {
                    return Ok(Overlap::Possible);
                };
                for (row, changed) in calls.iter() {
                    let Some(own) = doc.root_objects.get(row) else { continue };
                    let Some(changed) = changed else { return Ok(Overlap::Possible) };
                    if !changed.is_disjoint(own) {
                        return Ok(Overlap::Objects(changed.intersection(own).cloned().collect()));
                    }
                }
            }
        }
        Ok(Overlap::Absent)
    }

    /// The module calls that an operation has changed; `None` if its plan is not stored.
    async fn calls_changed_by(
        &self,
        operation: OperationId,
    ) -> Result<Option<Arc<ChangedCalls>>, ControlError> {
        if let Some(calls) = self.known_changes.get(&operation) {
            return Ok(Some(calls));
        }
        let Some(plan) = self.reader.plan_outline(&operation).await? else { return Ok(None) };
        let mut calls = ChangedCalls::new();
        for step in &plan.steps {
            if is_module_call(&step.type_name)
                && !matches!(step.action, Action::NoOp | Action::Record)
                && let Some(row) = step.row.existing()
            {
                calls.push((row.clone(), updated_addresses(step)));
            }
        }
        let calls = Arc::new(calls);
        self.known_changes.remember(operation, Arc::clone(&calls));
        Ok(Some(calls))
    }

    /// The operations on a stack after the one that was its `last`; `None` if they are too many, or some may be pruned.
    async fn operations_after(
        &self,
        project: &ProjectId,
        stack: &str,
        last: Option<&OperationId>,
    ) -> Result<Option<Vec<OperationId>>, ControlError> {
        let key = HistoryKey::of_stack(project, stack);
        let mut later = Vec::new();
        let mut before = None;
        for _ in 0..MAX_PAGES {
            let entries = self.reader.history(&key, before, PAGE).await?;
            if entries.is_empty() {
                return Ok(last.is_none().then_some(later));
            }
            for entry in entries {
                let Ok(operation) = entry.operation else { return Ok(None) };
                if Some(&operation.id) == last {
                    return Ok(Some(later));
                }
                later.push(operation.id);
                before = Some(entry.number);
            }
        }
        Ok(None)
    }
}
