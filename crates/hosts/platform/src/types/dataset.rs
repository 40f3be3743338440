//! `dataset`: the cases that evals put to an agent.

use crate::definition::{Definition, Dependents, PlatformType};
use crate::route::{RestRoute, UpdateMode};
use crate::types::text;
use formwork_core_model::Json;
use formwork_store_core::UniqueKey;

pub(crate) struct Dataset;

static ROUTE: RestRoute = RestRoute {
    type_name: "dataset",
    path: "/datasets",
    id_param: "dataset_id",
    module: "evaluations",
    create: Some("CreateDataset"),
    list: "ListDatasets",
    get: "GetDataset",
    update: Some("UpdateDataset"),
    delete: Some("DeleteDataset"),
    gated_as: &[("UpdateDataset", "evaluations:CreateDataset")],
    update_modes: &[UpdateMode::Put],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 2] =
    [Dependents::cascading("dataset_item", &["dataset_id"]), Dependents::cascading("eval", &["dataset_id"])];

impl PlatformType for Dataset {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "dataset",
            noun: "Dataset",
            id_prefix: "dset",
            doc: "The cases that evals put to an agent.",
            properties: vec![
                ("name", text("Its name, which must be unique.").required()),
                ("description", text("Its purpose.").nullable()),
            ],
            srn_type: "dataset",
            dependents: &DEPENDENTS,
            // The name is a unique key, so it cannot be secret.
            non_secret_properties: &["name"],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Makes the name unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        super::name_key(properties)
    }
}
