//! A destroy that is kept for later, in a plan file or a review.
//!
//! It is planned again when it runs, and fails unless it comes to the saved hash. So it notices a new dependent.

use super::{DestroyForma, DestroySelector};
use crate::records::stacks::origin::Origin;
use formwork_core_model::group::{CallView, is_root};
use formwork_core_model::{Action, Json, Plan, ProjectId, Step};
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_engine::versions::SavedVersions;
use formwork_forma_model::stack_id;
use formwork_forma_model::wire::{self, Places};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The request of a saved destroy.
#[derive(Serialize, Deserialize)]
pub struct SavedDestroy {
    what: SavedSelector,
    cascade: bool,
    origin: Origin,
    /// The versions of providers that it was planned with, and must be planned with again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<SavedVersions>,
}

impl SavedDestroy {
    pub fn from_request(request: DestroyForma, versions: Option<SavedVersions>) -> Self {
        Self {
            versions,
            what: SavedSelector::from_selector(request.what),
            cascade: request.options.cascade,
            origin: Origin::from_options(&request.options),
        }
    }

    /// The request that runs it, with the `options` of the one who does. `None` if this release cannot read its forma.
    pub fn into_request(self, project: &ProjectId, options: RequestOptions) -> Option<DestroyForma> {
        Some(DestroyForma {
            project_id: Some(project.clone()),
            what: self.what.into_selector(project)?,
            simulate: false,
            options: RequestOptions { cascade: self.cascade, ..self.origin.restored(options) },
        })
    }
}

/// The `source` and the `checksum` of each root module that a destroy deletes with the code of its forma. Its plan has neither,
/// and the client that applies it compares them with its checkout.
pub fn declared_roots(request: &DestroyForma, plan: &Plan) -> Vec<Json> {
    let Some(forma) = request.what.forma() else { return Vec::new() };
    let mut roots = Vec::new();
    for resource in
        forma.resources.iter().filter(|resource| is_root(&resource.type_name, &resource.properties))
    {
        let call = CallView::new(&resource.properties);
        let stack = stack_id(&plan.project, &resource.stack);
        let deletes_it = |step: &Step| {
            matches!(step.action, Action::Delete { .. })
                && step.stack == stack
                && step.type_name == resource.type_name
                && step.label == resource.label
        };
        if plan.steps.iter().any(deletes_it) {
            roots.push(serde_json::json!({ "source": call.source(), "checksum": call.checksum() }));
        }
    }
    roots
}

/// A [`DestroySelector`] in its stored form. A forma may hold secrets, so it must be encrypted.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum SavedSelector {
    Declared { forma: Json, places: Json },
    Found(String),
    Stack(String),
}

impl SavedSelector {
    fn from_selector(selector: DestroySelector) -> Self {
        match selector {
            DestroySelector::Declared(forma) => Self::Declared {
                forma: wire::write(&forma),
                places: Places::from_source_map(&forma.source_map).to_json(),
            },
            DestroySelector::Found(query) => Self::Found(query),
            DestroySelector::Stack(label) => Self::Stack(label),
        }
    }

    /// `None` if this release cannot read the forma.
    fn into_selector(self, project: &ProjectId) -> Option<DestroySelector> {
        Some(match self {
            Self::Declared { forma, places } => {
                let mut forma = wire::from_json(forma, project).ok()?;
                let map =
                    serde_json::from_value::<Places>(places).ok().and_then(|places| places.into_map().ok());
                forma.source_map = Arc::new(map.unwrap_or_default());
                DestroySelector::Declared(Arc::new(forma))
            }
            Self::Found(query) => DestroySelector::Found(query),
            Self::Stack(label) => DestroySelector::Stack(label),
        })
    }
}
