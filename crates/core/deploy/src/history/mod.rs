//! The history entries of an operation, which are stored when it begins.
//!
//! An entry says what an operation set out to do, and what the state was before. A reader learns the outcome by
//! comparing that with a later state, so nothing is written when a step or an operation ends.

mod about;
mod earlier;
mod new_secrets;
mod notes;
mod properties;
pub mod state_edit;
mod variables;

pub use about::{Provenance, StartedIn, person_of};
pub use earlier::EarlierRows;
pub(crate) use new_secrets::NewSecrets;
pub use notes::{Line, Notes, TemplateOrigin};
pub use properties::{Creation, PropertyEntry, leaves, member};
pub use variables::{Literals, shown_variables};

use crate::assess::prepared::PreparedPlan;
use crate::describe::changes::StoredSettings;
use crate::stages::Starter;
use formwork_core_model::{Json, Path, ProjectId, Row, RowId, StackId, Step, WireCode};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryEntry, HistoryKey};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, HashMap};

/// The kinds of entries, with their subjects. Pruning knows their names: see
/// `crates/core/store/src/sql/admin/prune.rs`.
#[derive(Clone, Copy)]
pub enum HistorySubject<'a> {
    /// A [`Provenance`].
    About(&'a ProjectId),
    /// The [`StoredSettings`] of the plan, if it changes any.
    Settings(&'a ProjectId),
    /// The [`EarlierRows`] of a stack.
    Earlier(&'a StackId),
    /// The [`NewSecrets`] of a stack, if there are any.
    Secrets(&'a StackId),
    /// A [`Creation`] of a row's object.
    Created(&'a RowId),
    /// An empty mark for any other change of a row.
    Changed(&'a RowId),
    /// A [`PropertyEntry`].
    Property(&'a RowId, &'a Path),
}

impl HistorySubject<'_> {
    /// The key under which entries of this kind and subject are stored.
    pub fn key(self) -> HistoryKey {
        match self {
            Self::About(project) => HistoryKey::new("about", project.as_str(), ""),
            Self::Settings(project) => HistoryKey::new("settings", project.as_str(), ""),
            Self::Earlier(stack) => HistoryKey::new("earlier", stack.as_str(), ""),
            Self::Secrets(stack) => HistoryKey::new("secrets", stack.as_str(), ""),
            Self::Created(row) => HistoryKey::new("created", row.as_str(), ""),
            Self::Changed(row) => HistoryKey::new("changed", row.as_str(), ""),
            Self::Property(row, path) => HistoryKey::new("property", row.as_str(), &path.pointer()),
        }
    }

    /// An entry with this key and a JSON body.
    fn entry(self, body: &impl Serialize) -> HistoryEntry {
        HistoryEntry::new(self.key(), serde_json::json!(body))
    }
}

/// Reads the body of an entry.
pub fn read_entry<T: DeserializeOwned>(body: Json) -> Result<T, ControlError> {
    let damaged = |_| ControlError::new(WireCode::InternalError, "A record of the history cannot be read.");
    serde_json::from_value(body).map_err(damaged)
}

/// A row that a plan changes.
struct ChangedRow<'a> {
    id: &'a RowId,
    /// As it is before the operation; `None` if it is new.
    row: Option<&'a Row>,
    steps: Vec<&'a Step>,
}

/// Groups the steps that change the state by their row. `minted` has the ids of the plan's new rows.
fn touched<'a>(prepared: &'a PreparedPlan, minted: &'a [RowId]) -> Vec<ChangedRow<'a>> {
    let rows: HashMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    let mut all: BTreeMap<&RowId, ChangedRow<'a>> = BTreeMap::new();
    for step in prepared.plan.steps.iter().filter(|step| crate::approval::changes_state(step)) {
        let Some(id) = step.row.id(minted) else { continue };
        let new = || ChangedRow { id, row: rows.get(id).copied(), steps: Vec::new() };
        all.entry(id).or_insert_with(new).steps.push(step);
    }
    all.into_values().collect()
}

impl Starter {
    /// The entries of an operation that is about to begin. `minted` has the ids of its new rows.
    pub(crate) async fn history_entries(
        &self,
        principal: &Principal,
        prepared: &PreparedPlan,
        minted: &[RowId],
        review: Option<&crate::approval::ReviewRecord>,
        emergency: Option<&crate::approval::EmergencyReason>,
    ) -> Result<Vec<HistoryEntry>, ControlError> {
        let plan = &*prepared.plan;
        let mut about =
            Provenance::of(person_of(&*self.reader, principal).await?, principal, prepared, review);
        about.emergency = emergency.map(|reason| reason.as_str().to_owned());
        let mut entries = vec![HistorySubject::About(&plan.project).entry(&about)];
        let settings = StoredSettings::of(self.conventions, prepared);
        if !settings.is_empty() {
            entries.push(HistorySubject::Settings(&plan.project).entry(&settings));
        }
        let touched = touched(prepared, minted);
        for stack in &plan.stacks {
            entries
                .push(HistorySubject::Earlier(&stack.id).entry(&EarlierRows::of(plan, &stack.id, &touched)));
            let mut secrets = NewSecrets::of(&stack.id, &touched);
            secrets.pasted = prepared.stack_secrets.concealed_digests(plan, &stack.id, &self.locator.key);
            if !secrets.digests.is_empty() || !secrets.pasted.is_empty() {
                entries.push(HistorySubject::Secrets(&stack.id).entry(&secrets));
            }
        }
        let recreated = crate::assess::relabelled::recreated(prepared);
        for row in &touched {
            let is_recreated = row.steps.iter().any(|step| recreated.contains(&step.id));
            properties::add_entries(row, is_recreated, prepared, &self.locator.key, &mut entries);
        }
        Ok(entries)
    }
}
