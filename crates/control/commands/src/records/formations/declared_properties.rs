//! The properties that a formation's resources were declared with, apart from those in its stored template.
//!
//! A template is stored only when its deploy has succeeded, but the updates and renames of a failed one stay.

use formwork_core_model::{Action, Json, Label, Row, RowId};
use formwork_engine::Ending;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The differences between each row's declarations and the stored template.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DeclaredProperties(BTreeMap<RowId, RowDeclarations>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RowDeclarations {
    /// Its logical id in the stored template, if a failed deploy may have renamed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stored_id: Option<Label>,
    /// The properties that failed deploys have declared, or that an earlier template has kept.
    #[serde(default)]
    names: BTreeSet<String>,
}

impl DeclaredProperties {
    /// The record after a successful deploy that has kept these properties, although its template lacks them.
    pub fn of_kept(kept: BTreeMap<RowId, BTreeSet<String>>) -> Self {
        Self(kept.into_iter().map(|(row, names)| (row, RowDeclarations { stored_id: None, names })).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the declarations of a deploy that has not succeeded.
    pub fn add_failed(&mut self, ending: &Ending<'_>) {
        for step in &ending.plan.steps {
            let Some(row) = (ending.rows)(&step.row) else { continue };
            if !row.is_live() {
                self.0.remove(&row.id);
                continue;
            }
            match (&step.action, &step.after) {
                (Action::Rename { from }, _) => {
                    self.0.entry(row.id.clone()).or_default().stored_id.get_or_insert_with(|| from.clone());
                }
                (Action::Create | Action::Update | Action::Replace | Action::Record, Some(after)) => {
                    let names = after.members().into_iter().flatten().map(|(name, _)| name.to_string());
                    self.0.entry(row.id.clone()).or_default().names.extend(names);
                }
                _ => {}
            }
        }
    }

    /// Adds the names that it has for each row.
    pub(crate) fn add_names_to(&self, names: &mut BTreeMap<RowId, BTreeSet<String>>) {
        for (row, own) in &self.0 {
            names.entry(row.clone()).or_default().extend(own.names.iter().cloned());
        }
    }

    /// Whether the `stored` template or a later deploy has declared a property of a row.
    pub(crate) fn has(&self, stored: &Json, row: &Row, name: &str) -> bool {
        let own = self.0.get(&row.id);
        let id = own.and_then(|own| own.stored_id.as_ref()).unwrap_or(&row.label);
        own.is_some_and(|own| own.names.contains(name))
            || stored["resources"][id.as_str()]["properties"].get(name).is_some()
    }
}
