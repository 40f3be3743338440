//! Confirmations: applies that found a stack as their source declares it.
//!
//! Such an apply starts no operation, and so has no history entry. It still supersedes older plans: a plan that was
//! saved earlier must not change what the apply declared. Each stack has one record, which numbers its confirmations.

use formwork_core_model::{ProjectId, RowId, StackId, TARGET_STACK, Timestamp};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::to_replace;
use formwork_services::services::Services;
use formwork_services::services::conventions::StackConventions;
use formwork_store_core::{DomainError, DomainTx, ObjectWrite, Record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The parts of a stack that an apply confirms, or that a saved plan changes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StackParts {
    /// All that is not one of its rows: its settings, and the targets and policies that are declared with it.
    pub settings: bool,
    pub all_rows: bool,
    pub rows: BTreeSet<RowId>,
}

/// Parts by the names of their stacks. A plan without a stack of its own has [`TARGET_STACK`].
pub type PartsByStack = BTreeMap<String, StackParts>;

/// The number of each stack's latest confirmation, by the stack's name. A stack without one is left out.
pub type LatestConfirmations = BTreeMap<String, u64>;

/// For each part of a stack, the number of its latest confirmation, or 0.
#[derive(Default, Serialize, Deserialize)]
struct ConfirmationDoc {
    settings: u64,
    all_rows: u64,
    /// The rows that were confirmed singly since `all_rows`.
    rows: BTreeMap<RowId, u64>,
}

impl Record for ConfirmationDoc {
    const TYPE: &'static str = "stack_confirmation";
    const REMEDY: &'static str = "replace it by applying the stack's unchanged forma";
}

impl ConfirmationDoc {
    /// The number of the latest confirmation of any part.
    fn latest(&self) -> u64 {
        self.rows.values().copied().fold(self.settings.max(self.all_rows), u64::max)
    }

    /// Records that the confirmation with this number covers these parts.
    fn add(&mut self, parts: StackParts, number: u64) {
        if parts.settings {
            self.settings = number;
        }
        if parts.all_rows {
            self.all_rows = number;
            self.rows.clear();
        }
        self.rows.extend(parts.rows.into_iter().map(|row| (row, number)));
    }

    /// Whether one of the parts was confirmed after the confirmation with this number.
    fn has_later(&self, parts: &StackParts, number: u64) -> bool {
        let has_rows = parts.all_rows || !parts.rows.is_empty();
        let is_changed = |row: &RowId| parts.all_rows || parts.rows.contains(row);
        let has_later_settings = parts.settings && self.settings > number;
        let has_later_stack = has_rows && self.all_rows > number;
        let has_later_row = self.rows.iter().any(|(row, confirmed)| *confirmed > number && is_changed(row));
        has_later_settings || has_later_stack || has_later_row
    }
}

fn record_id(stack: &StackId) -> String {
    format!("confirmed_{stack}")
}

/// The write that deletes a stack's record, with the stack.
pub fn deletion(stack: &StackId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(stack) }
}

/// Deletes the records of a project.
pub fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for record in tx.list(&ConfirmationDoc::query().in_project(project))?.items {
        tx.delete(&record.id)?;
    }
    Ok(())
}

/// Records the confirmation of an apply that has changed nothing.
pub(crate) fn confirm(
    tx: &mut dyn DomainTx,
    conventions: &dyn StackConventions,
    project: &ProjectId,
    parts: PartsByStack,
) -> Result<(), DomainError> {
    for (name, parts) in parts {
        let stack = conventions.stack_id(project, &name);
        // A forma may declare a stack that has never had a resource.
        if name != TARGET_STACK && tx.get(stack.as_str())?.is_none() {
            continue;
        }
        let id = record_id(&stack);
        let (doc, original) = to_replace::<ConfirmationDoc>(tx.get(&id)?);
        let mut doc = doc.unwrap_or_default();
        // Starting from the time keeps the numbers rising, even where a damaged record is replaced.
        let number = u64::try_from(tx.now()?.0).unwrap_or(0).max(doc.latest() + 1);
        doc.add(parts, number);
        doc.write(&id, Some(project), original.as_ref()).apply(tx)?;
    }
    Ok(())
}

/// The latest confirmations of the stacks that a plan changes, to be saved with it.
///
/// # Errors
/// The store fails.
pub async fn latest_confirmations(
    services: &Services,
    project: &ProjectId,
    changed: &PartsByStack,
) -> Result<LatestConfirmations, ControlError> {
    let mut latest = LatestConfirmations::new();
    for name in changed.keys() {
        if let Some(doc) = confirmations_of(services, project, name).await? {
            latest.insert(name.clone(), doc.latest());
        }
    }
    Ok(latest)
}

/// The reason why a saved plan is outdated, if a part that it changes has been confirmed since it was saved.
///
/// # Errors
/// The store fails.
pub async fn later_confirmation(
    services: &Services,
    project: &ProjectId,
    changed: &PartsByStack,
    saved: &LatestConfirmations,
) -> Result<Option<String>, ControlError> {
    for (name, parts) in changed {
        let number = saved.get(name).copied().unwrap_or(0);
        if confirmations_of(services, project, name).await?.is_some_and(|doc| doc.has_later(parts, number)) {
            let subject =
                if name == TARGET_STACK { "targets or policies".to_owned() } else { format!("`{name}`") };
            return Ok(Some(format!(
                "A later apply of {subject} had no changes, so its source keeps what this plan would change."
            )));
        }
    }
    Ok(None)
}

/// Whether an apply has found all resources of a stack as declared since some time.
///
/// # Errors
/// The store fails.
pub async fn is_confirmed_since(
    services: &Services,
    project: &ProjectId,
    name: &str,
    since: Timestamp,
) -> Result<bool, ControlError> {
    let doc = confirmations_of(services, project, name).await?;
    Ok(doc.is_some_and(|doc| doc.all_rows > u64::try_from(since.0).unwrap_or(0)))
}

async fn confirmations_of(
    services: &Services,
    project: &ProjectId,
    name: &str,
) -> Result<Option<ConfirmationDoc>, ControlError> {
    let id = record_id(&services.conventions.stack_id(project, name));
    Ok(ConfirmationDoc::load(&*services.reader, &id).await?.map(|record| record.doc))
}
