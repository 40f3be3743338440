//! The input from which a plan is written in another tool's format. The core fills it in without knowing any plugin.
//!
//! Values have the placeholders of a [report](formwork_core_model::report) for their secret and unknown parts.

use formwork_core_model::{Json, Leaf, Path, Secret, Tree};
use std::collections::BTreeMap;

/// Writes a plan as one document without secrets. It may block. The error is a message for the user.
pub type PlanExporter = fn(&PlanSnapshot) -> Result<Json, String>;

/// A plan with the reports of its plugins.
#[derive(Clone, Debug, Default)]
pub struct PlanSnapshot {
    /// Its resources, changed or not.
    pub resources: Vec<PlannedResource>,
    /// The configurations of the declared targets, by label.
    pub targets: BTreeMap<String, Expression>,
    /// The version of each provider that it uses, by the name of its plugin.
    pub provider_versions: BTreeMap<String, String>,
    /// Whether it covers only some resources of its stacks.
    pub is_partial: bool,
    /// Whether it has changes, and is not rejected.
    pub is_applyable: bool,
}

/// One resource of a plan.
#[derive(Clone, Debug, Default)]
pub struct PlannedResource {
    /// The label of its stack.
    pub stack: String,
    /// Its label.
    pub label: String,
    /// The label that it had, if the plan moves it.
    pub former_label: Option<String>,
    /// Its type.
    pub type_name: String,
    /// Whether it is a root module.
    pub is_root: bool,
    /// The label of its target.
    pub target: String,
    /// The actions on its object, in their order. It has none if the object stays as it is.
    pub actions: Vec<PlannedAction>,
    /// Whether the plan imports its object.
    pub is_imported: bool,
    /// The last known properties of its object; null if it has none.
    pub stored: Json,
    /// The properties that would be sent; null if the plan has none.
    pub sent: Json,
    /// Its properties in the source; `None` if the source does not declare it.
    pub declaration: Option<Expression>,
    /// The positions of the resources that it refers to or depends on.
    pub references: Vec<usize>,
    /// The reports that the plan relies on. A replacement may have one for the old object, and then one for the new.
    pub reports: Vec<Secret<Json>>,
    /// For a group, its existing objects by address.
    pub members: BTreeMap<String, ExistingObject>,
    /// The objects that an earlier operation has replaced, and that the plan cleans up.
    pub deposed: Vec<ExistingObject>,
}

/// An object that a report need not list.
#[derive(Clone, Debug, Default)]
pub struct ExistingObject {
    /// Its last known properties.
    pub stored: Json,
    /// The action that removes it, whatever a report says.
    pub removal: Option<PlannedAction>,
}

/// An action on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlannedAction {
    /// It is created.
    Create,
    /// It is changed in place.
    Update,
    /// It is deleted.
    Delete,
    /// It leaves the state, and stays at its provider.
    Forget,
    /// It is a data source, which is read during the apply.
    Read,
}

/// A value as the source has it.
pub type Expression = Tree<Operands>;

/// The resources from which a part of an [`Expression`] is computed, each by its position and with the path of its
/// property. The root stands for the native id. A secret has no operands.
#[derive(Clone, Debug, Default)]
pub struct Operands(pub Vec<(usize, Path)>);

impl Leaf for Operands {}
