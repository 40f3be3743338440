//! The Terraform states that root modules have taken the place of, and the question that finds the root of one.

use formwork_core_model::Json;
use serde::{Deserialize, Serialize};

/// The state that Terraform would keep for a root module. A `terraform_remote_state` that reads it gets the stack's outputs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct RootState {
    /// The root's stack.
    pub stack: String,
    /// The root's label.
    pub label: String,
    /// The type of its backend.
    pub backend: String,
    /// A digest of the backend, the key and the workspace; `None` if the code does not have them all.
    pub address: Option<String>,
    /// Whether `-backend-config` has led to another address than the code.
    pub is_overridden: bool,
    /// Whether the user says that this state has no objects, so that the root may be created.
    pub is_new: bool,
}

/// The question which roots have taken the place of a state. It is the `arguments` of a lookup of [`Self::KIND`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StateQuestion {
    /// The type of its backend, if that is known.
    pub backend: Option<String>,
    /// Its [address](RootState::address), if that is known.
    pub address: Option<String>,
    /// For a file, the ids of the repository's projects. Another repository may have a state at the same path.
    pub projects: Option<Vec<String>>,
    /// The roots in the caller's checkout whose code leads to this state.
    pub candidates: Vec<RootCandidate>,
    /// In place of all that: a declared root, which matches if it is [absent](ImportedRoot::is_absent).
    pub declared: Option<RootState>,
}

impl StateQuestion {
    /// The kind of the lookup.
    pub const KIND: &'static str = "terraform-state";
}

/// A root that a stack may have without a record of its state, because an earlier release has imported it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RootCandidate {
    /// The stack that its project names.
    pub stack: String,
    /// The id of that project.
    pub project: String,
    /// Its path from there.
    pub source: String,
    /// Its workspace.
    pub workspace: String,
}

/// One answer to a [`StateQuestion`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ImportedRoot {
    /// Its stack; `None` if the caller may not refer to that, and then learns nothing more.
    pub stack: Option<String>,
    /// Its label.
    pub label: String,
    /// Whether it has this very state. Otherwise it only has the same type of backend, and one of the keys is not known.
    pub is_match: bool,
    /// Whether it was destroyed, or is new and has not been applied.
    pub is_absent: bool,
    /// The Terraform types of its outputs, by name, where JSON does not show them.
    pub output_types: Json,
}
