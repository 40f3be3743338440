//! Lookups: the data sources and outputs that a forma reads while it is evaluated.

use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use utoipa::ToSchema;

/// A request for one lookup. Nothing is stored.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LookupRequest {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// `data` for a data source; `stack` or `formation` for outputs; `terraform-state` for the roots that have taken the
    /// place of the state that `arguments` describes.
    #[schema(pattern = "^(data|stack|formation|terraform-state)$")]
    pub kind: String,
    /// The type of the data source, or the name of the stack or formation.
    pub name: String,
    /// For a data source: the label of a stored target, or a target as a forma in JSON declares it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Value>)]
    pub target: Option<Json>,
    /// The properties of the data source, as in a forma in JSON; or the names of the wanted outputs, by default all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Value>)]
    pub arguments: Option<Json>,
    /// Whether to read nothing, and return the answers that stacks were last applied with.
    #[serde(default)]
    pub recorded: bool,
    /// Whether the target may lead to another place than the one that has its resources.
    #[serde(default)]
    pub take_over: bool,
}

/// The target and the arguments may hold secrets.
impl fmt::Debug for LookupRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("LookupRequest").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The result of a lookup.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LookupAnswer {
    /// The lookup with its values; absent if `recorded` was set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<Lookup>,
    /// With `recorded`: the same lookup in the stacks that the caller may destroy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recorded: Vec<RecordedLookup>,
    /// For `terraform-state`: the roots that have, or may have, that state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub roots: Vec<Json>,
}

/// The member that the result of a command has, in place of all others, if `planned_outputs` was asked for.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedOutputsAnswer {
    /// The outputs that the plan gives its stacks. The result then has no other member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_outputs: Option<PlannedOutputs>,
}

/// The outputs that the stacks of a merged forma will have once it is applied, and the objects that change for that.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedOutputs {
    /// By the labels of the stacks, as the values of a lookup. `{"$unknown": 0}` is known only after the apply.
    #[schema(value_type = Object)]
    pub outputs: BTreeMap<String, Json>,
    /// The labels of the resources whose objects change, by their stacks.
    pub changed_resources: BTreeMap<String, Vec<String>>,
    /// The targets that are created or changed.
    pub changed_targets: Vec<String>,
    /// The names of the forma's `RootInputs` that are known only after the apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_inputs: Vec<String>,
}

/// A lookup as a stack was last applied with it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordedLookup {
    /// The stack's label.
    pub stack: String,
    /// The lookup with its values of that time.
    pub lookup: Lookup,
}

/// A lookup with its values. In `arguments` and `values`, `{"$secret": 0}` is a secret, and every other key that begins
/// with `$` has had one more `$` put in front.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Lookup {
    /// `data`, `stack` or `formation`.
    pub kind: String,
    /// The type of the data source, or the name of the stack or formation.
    pub name: String,
    /// The label of a data source's target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The properties of the data source, or the names of the wanted outputs.
    #[serde(default, skip_serializing_if = "Json::is_null")]
    #[schema(value_type = Value)]
    pub arguments: Json,
    /// The attributes or outputs, by name.
    #[schema(value_type = Object)]
    pub values: Json,
    /// The references whose stored values the answer depends on, as in a forma in JSON.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Object>)]
    pub references: Vec<Json>,
}
