//! The history entries of an operation, which are stored when it begins.
//!
//! An entry says what an operation set out to do, and what the state was before. A reader learns the outcome by
//! comparing that with a later state, so nothing is written when a step or an operation ends.

mod about;
pub mod confirmations;
mod earlier;
pub mod interrupted;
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

use formwork_core_model::{ErrorCode, Json, Path, ProjectId, Row, RowId, StackId, Step};
use formwork_services::error::ControlError;
use formwork_store_core::{HistoryEntry, HistoryKey};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The kinds of entries, with their subjects. Pruning knows their names: see
/// `crates/engine/store/src/sql/admin/prune.rs`.
#[derive(Clone, Copy)]
pub enum HistorySubject<'a> {
    /// A [`Provenance`].
    About(&'a ProjectId),
    /// The `StoredSettings` of the plan, if it changes any.
    Settings(&'a ProjectId),
    /// The [`EarlierRows`] of a stack.
    Earlier(&'a StackId),
    /// The [`NewSecrets`] of a stack, if there are any.
    Secrets(&'a StackId),
    /// A [`Creation`] of a row's object.
    Created(&'a RowId),
    /// An empty mark for any other change of a row.
    Changed(&'a RowId),
    /// An empty mark for the patch that has this number in a row's `PatchMark`.
    Patched(&'a RowId, u32),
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
            Self::Patched(row, number) => HistoryKey::new("patched", row.as_str(), &number.to_string()),
            Self::Property(row, path) => HistoryKey::new("property", row.as_str(), &path.pointer()),
        }
    }

    /// An entry with this key and a JSON body.
    pub(crate) fn entry(self, body: &impl Serialize) -> HistoryEntry {
        HistoryEntry::new(self.key(), serde_json::json!(body))
    }
}

/// Reads the body of an entry.
pub fn read_entry<T: DeserializeOwned>(body: Json) -> Result<T, ControlError> {
    let damaged = |_| ControlError::new(ErrorCode::InternalError, "A record of the history cannot be read.");
    serde_json::from_value(body).map_err(damaged)
}

/// A row that a plan changes.
pub(crate) struct ChangedRow<'a> {
    pub(crate) id: &'a RowId,
    /// As it is before the operation; `None` if it is new.
    pub(crate) row: Option<&'a Row>,
    pub(crate) steps: Vec<&'a Step>,
}
