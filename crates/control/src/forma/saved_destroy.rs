//! A destroy that is kept for later, in a plan file or a review.
//!
//! It is planned again when it runs, and fails unless it comes to the saved hash. So it notices a new dependent.

use super::origin::Origin;
use crate::DestroySelector;
use formwork_core_model::{Json, ProjectId};
use formwork_forma_model::wire::{self, Places};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The request of a saved destroy.
#[derive(Serialize, Deserialize)]
pub(super) struct SavedDestroy {
    pub(super) what: Doomed,
    pub(super) cascade: bool,
    pub(super) origin: Origin,
}

/// A [`DestroySelector`] in its stored form. A forma may hold secrets, so it must be encrypted.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Doomed {
    Declared { forma: Json, places: Json },
    Found(String),
    Stack(String),
}

impl Doomed {
    pub(crate) fn of(selector: DestroySelector) -> Self {
        match selector {
            DestroySelector::Declared(forma) => {
                Self::Declared { forma: wire::write(&forma), places: Places::of(&forma.source_map).to_json() }
            }
            DestroySelector::Found(query) => Self::Found(query),
            DestroySelector::Stack(label) => Self::Stack(label),
        }
    }

    /// `None` if this release cannot read the forma.
    pub(crate) fn into_selector(self, project: &ProjectId) -> Option<DestroySelector> {
        Some(match self {
            Self::Declared { forma, places } => {
                let mut forma = wire::from_json(forma, project).ok()?;
                let map = serde_json::from_value::<Places>(places).ok().and_then(|it| it.into_map().ok());
                forma.source_map = Arc::new(map.unwrap_or_default());
                DestroySelector::Declared(Arc::new(forma))
            }
            Self::Found(query) => DestroySelector::Found(query),
            Self::Stack(label) => DestroySelector::Stack(label),
        })
    }
}
