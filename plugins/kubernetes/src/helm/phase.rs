//! The two resources that stand for a release: one is applied before its objects, and one after them.
//!
//! They are declared as custom resources, so that the schema of any version has their class, but no server has their
//! kind. The plugin runs their hooks, and keeps their progress in a Secret.

use super::annotations::runs_at;
use crate::kinds::CUSTOM_RESOURCE;
use crate::object::text;
use formwork_core_model::{Json, NativeId, TypeName};
use serde::{Deserialize, Serialize};

pub(crate) const API_VERSION: &str = "helm.formwork/v1";
pub(crate) const KIND: &str = "Phase";

/// The `spec` of a phase.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Spec {
    pub(crate) release: String,
    pub(crate) stage: Stage,
    /// The chart's name and version.
    pub(crate) chart: String,
    /// How long each hook may take.
    pub(crate) timeout_seconds: u64,
    /// Set if a release that Helm installed may be taken over: the declared objects, as [`described`] names them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) take_over: Option<Vec<String>>,
    /// Whether the chart has no objects but those in `crds/`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) only_definitions: bool,
    /// A digest of everything that the chart rendered. The upgrade hooks run when it changes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) revision: String,
    /// In the first phase, the [render context](super::render_context::Recorded) that the chart was rendered in.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) rendering: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) hooks: Vec<Json>,
}

/// A phase's place among the release's objects. Deletes go in the reverse order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Stage {
    Before,
    After,
}

impl Stage {
    /// The events of its first apply, of a later one, and of its delete.
    pub(crate) fn events(self) -> [&'static str; 3] {
        match self {
            Self::Before => ["pre-install", "pre-upgrade", "post-delete"],
            Self::After => ["post-install", "post-upgrade", "pre-delete"],
        }
    }

    /// The event of its restore.
    pub(crate) fn rollback_event(self) -> &'static str {
        match self {
            Self::Before => "pre-rollback",
            Self::After => "post-rollback",
        }
    }

    /// Whether the phase holds a hook.
    pub(crate) fn holds(self, hook: &Json) -> bool {
        runs_at(hook, &self.events()) || runs_at(hook, &[self.rollback_event()])
    }

    /// The name of a release's phase.
    pub(crate) fn name(self, release: &str) -> String {
        format!("{release}.{}", if self == Self::Before { "before" } else { "after" })
    }
}

/// An object's kind and name.
pub(crate) fn described(object: &Json) -> String {
    format!("{} `{}`", text(&object["kind"]), text(&object["metadata"]["name"]))
}

/// Whether a declaration is that of a phase.
pub(crate) fn is_declared(properties: &Json) -> bool {
    properties["apiVersion"] == API_VERSION && properties["kind"] == KIND
}

/// Whether an id is that of a phase.
pub(crate) fn has_id(type_name: &TypeName, id: &NativeId) -> bool {
    type_name.as_str() == CUSTOM_RESOURCE && id.as_str().starts_with(&format!("{API_VERSION}/{KIND}/"))
}
