//! Responses as a client reads them, from an *agent* of its own release or a newer one. An agent is a Formwork server.
//!
//! Most responses are read as the wire type that the server writes. The views here are for those
//! whose wire type would lose something or fail: it has a closed enum that a newer agent may extend,
//! or it is free-form JSON. A view ignores members that it does not
//! know, and has a default for each that an agent may leave out.
//!
//! A view cannot be serialized. To pass a response on, pass on the JSON that it was decoded from.

use crate::plan_details::present;
use crate::{
    CauseLink, ChangeDetails, ChangeEffect, Detail, ErrorDetail, PlanDiff, SettingChange, SourcePlace, Time,
    TransportError, UnauthorizedAction, Unseen,
};
use formwork_model::Json;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};

/// Reads the body of a successful response as a wire type or a view.
///
/// # Errors
/// [`TransportError::Unexpected`] if it has another shape.
pub fn decode<T: DeserializeOwned>(body: &Json) -> Result<T, TransportError> {
    T::deserialize(body).map_err(|source| TransportError::Unexpected { status: 200, source: Some(source) })
}

/// A [`PlanResult`](crate::PlanResult).
#[derive(Clone, Debug, Deserialize)]
pub struct Plan {
    /// One change for each resource.
    pub changes: Vec<Change>,
    /// The policies, descriptions and outputs that change.
    #[serde(default)]
    pub settings: Vec<SettingChange>,
    /// The errors that applying it would end with.
    #[serde(default)]
    pub refusals: Vec<ErrorDetail>,
    /// The lookups that the forma was evaluated with.
    #[serde(default)]
    pub lookups: Vec<crate::Lookup>,
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<crate::PlanRefresh>,
    /// Whether a failure of its apply is restored.
    #[serde(default)]
    pub restores: bool,
    /// Whether a failure of its apply deletes the objects that it has created.
    #[serde(default)]
    pub rolls_back: bool,
    /// The hooks that applying it runs.
    #[serde(default)]
    pub hooks: Vec<crate::PlannedHook>,
    /// How many rules have checked how many changes, if there are rules.
    pub rule_checks: Option<crate::RuleChecks>,
    /// Of a plan of several formae: their files, upstream first, whether they change or not.
    #[serde(default)]
    pub parts: Vec<crate::PlanPart>,
    /// The formae that it leaves out. They need another plan once it is applied.
    #[serde(default)]
    pub waiting: Vec<crate::WaitingForma>,
    /// The hash that approves this plan.
    pub plan_hash: Option<String>,
    /// The changes that the caller may not make.
    #[serde(default)]
    pub unauthorized_actions: Vec<UnauthorizedAction>,
    /// The warnings.
    #[serde(default)]
    pub warnings: Vec<Detail>,
}

/// A [`PlanChange`](crate::PlanChange).
#[derive(Clone, Debug, Deserialize)]
pub struct Change {
    /// The stack, if the plan may have several.
    pub stack: Option<String>,
    /// The resource's label.
    pub logical_id: String,
    /// The resource's type.
    pub resource_type: String,
    /// `create`, `update`, `replace`, `delete`, `no-op`, …
    pub action: String,
    /// The provider's id.
    pub physical_resource_id: Option<String>,
    /// The declared and the current properties.
    pub diff: Option<PlanDiff>,
    /// The reasons for the change.
    #[serde(default)]
    pub cause: Vec<CauseLink>,
    /// The location of the declaration.
    pub place: Option<SourcePlace>,
    /// Its targets, changed properties and inner changes.
    #[serde(flatten)]
    pub details: ChangeDetails,
    /// The action to show, and whether it destroys data.
    #[serde(flatten)]
    pub effect: ChangeEffect,
}

impl Change {
    /// Whether the change may concern a drifted resource: it has the same type and label, and the same object id or
    /// none.
    pub fn may_be_about(&self, drifted: &DriftedResource) -> bool {
        self.logical_id == drifted.logical_id
            && self.resource_type == drifted.resource_type
            && self.physical_resource_id.as_ref().is_none_or(|id| *id == drifted.physical_resource_id)
    }
}

/// A [`FormaAnswer`](crate::FormaAnswer).
#[derive(Clone, Debug, Deserialize)]
pub struct FormaResult {
    /// The operation to follow, if one was started.
    pub command_id: Option<String>,
    /// Whether the plan changes anything.
    pub changes_required: bool,
    /// The plan.
    pub plan: Plan,
    /// The drift that the plan would overwrite.
    #[serde(default)]
    pub drift: Vec<DriftedResource>,
    /// The text of a plan file, if one was requested and the plan is not rejected.
    pub plan_file: Option<String>,
}

/// A [`ProjectDrift`](crate::ProjectDrift), [`StackDrift`](crate::StackDrift) or
/// [`FormationDrift`](crate::FormationDrift).
#[derive(Clone, Debug, Deserialize)]
pub struct DriftReport {
    /// Whether drift was found, or cannot be ruled out.
    pub drifted: bool,
    /// Of a project: the report of each stack and formation.
    pub stacks: Option<Vec<DriftReport>>,
    /// Of a project: the stacks that were skipped because an operation is running.
    #[serde(default)]
    pub busy: Vec<String>,
    /// The stack's name.
    pub stack: Option<String>,
    /// The formation's id.
    pub formation_id: Option<String>,
    /// How many resources of the stack or formation were read.
    #[serde(default)]
    pub checked: u64,
    /// Those that drifted or could not be read.
    #[serde(default)]
    pub resources: Vec<DriftedResource>,
    /// The changes of computed attributes that are not drift.
    #[serde(default)]
    pub computed: Vec<DriftedResource>,
    /// The upstreams that the stack is behind.
    #[serde(default)]
    pub behind: Vec<crate::ChangedUpstream>,
    /// Whether the source declares the stack and the state lacks it. A client that has the source adds such a report.
    #[serde(default)]
    pub unapplied: bool,
    /// With `behind`: the forma that the stack was last applied from.
    pub source_file: Option<String>,
}

/// A [`ResourceDrift`](crate::ResourceDrift).
#[derive(Clone, Debug, Deserialize)]
pub struct DriftedResource {
    /// The resource's label.
    pub logical_id: String,
    /// The resource's type.
    pub resource_type: String,
    /// The provider's id.
    pub physical_resource_id: String,
    /// `changed`, `gone`, `unreadable`, or a status of a newer agent.
    pub status: String,
    /// The properties that drifted.
    #[serde(default)]
    pub changes: Vec<DriftedProperty>,
    /// Why it could not be read.
    pub reason: Option<String>,
    /// The patches that the stack's source lacks.
    pub patch: Option<crate::PatchOrigin>,
    /// When it was last seen unchanged.
    pub changed_after: Option<Time>,
    /// When it was first seen changed.
    pub first_seen_at: Option<Time>,
    /// The location of the declaration.
    pub place: Option<SourcePlace>,
}

/// A [`DriftChange`](crate::DriftChange) that distinguishes `null` from a property that is not set.
#[derive(Clone, Debug, Deserialize)]
pub struct DriftedProperty {
    /// The property, as a JSON Pointer.
    pub path: String,
    /// The value that was applied.
    #[serde(default, deserialize_with = "present")]
    pub was: Option<Json>,
    /// The live value.
    #[serde(default, deserialize_with = "present")]
    pub is: Option<Json>,
    /// The location of the declaration. A client that has the source adds it.
    pub place: Option<SourcePlace>,
}

/// A [`Synchronized`](crate::Synchronized).
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct SyncReport {
    /// Whether drift was found, or cannot be ruled out.
    pub drifted: bool,
    /// How many resources are unchanged.
    pub as_left: u64,
    /// How many changed.
    pub changed: u64,
    /// How many were deleted.
    pub gone: u64,
    /// How many could not be read.
    pub failed: u64,
    /// How many were skipped.
    pub skipped: u64,
    /// The resources that drifted, ordered by stack.
    pub resources: Vec<SyncedResource>,
    /// How many more drifted.
    pub resources_not_listed: u64,
    /// Why resources were not read.
    pub unseen: Vec<Unseen>,
}

/// A [`StackResourceDrift`](crate::StackResourceDrift).
#[derive(Clone, Debug, Deserialize)]
pub struct SyncedResource {
    /// The name of the stack or formation.
    pub stack: String,
    /// The drift.
    pub drift: DriftedResource,
}

/// The status of a [`Formation`](crate::Formation) or an [`Operation`](crate::Operation).
#[derive(Clone, Debug, Deserialize)]
pub struct Outcome {
    /// The status, which may be one of a newer agent.
    pub status: String,
    /// Why it failed.
    pub error: Option<ErrorDetail>,
}

impl Outcome {
    /// Whether the deploy or operation failed.
    pub fn failed(&self) -> bool {
        self.status == "failed"
    }
}

/// The outputs of a [`Formation`](crate::Formation).
#[derive(Clone, Debug, Deserialize)]
pub struct FormationOutputs {
    /// The formation's name.
    pub name: String,
    /// The values, by name.
    pub outputs: Option<serde_json::Map<String, Json>>,
}

/// The response of `GET /files/{id}/download/base64`.
#[derive(Clone, Debug, Deserialize)]
pub struct FileDownload {
    /// The bytes, in base64.
    pub content: String,
    /// The number of bytes.
    pub size: u64,
    /// The file's name.
    pub filename: Option<String>,
    /// The media type.
    pub content_type: Option<String>,
}

/// The members of an error's `meta` that clients act on. Plugins write to `meta` too, so a member of
/// another shape counts as absent.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ErrorMeta {
    /// The problems in a template, a forma or a request.
    #[serde(deserialize_with = "or_default")]
    pub details: Vec<Detail>,
    /// The resources that depend on one that would be replaced or deleted.
    #[serde(deserialize_with = "or_default")]
    pub dependents: Vec<Dependent>,
    /// The required fields that the request lacks.
    #[serde(rename = "missingFields", deserialize_with = "or_default")]
    pub missing_fields: Vec<String>,
    /// The kind of a refusal that has no code of its own.
    #[serde(deserialize_with = "or_default")]
    pub refusal: Option<Refusal>,
    /// The operation that is in the way.
    #[serde(deserialize_with = "or_default")]
    pub operation_id: Option<String>,
    /// The resource that failed.
    #[serde(deserialize_with = "or_default")]
    pub logical_id: Option<String>,
    /// The create whose outcome is unknown, by the name that `--adopt` and `--discard` take.
    #[serde(deserialize_with = "or_default")]
    pub unknown_outcome: Option<String>,
    /// The native id of the object that a create found in its way.
    #[serde(deserialize_with = "or_default")]
    pub existing_id: Option<String>,
}

/// A kind of `VALIDATION_FAILED` that clients act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Refusal {
    /// A template or a forma has errors, which are in `meta.details`.
    InvalidSource,
    /// No resource has the address.
    UnknownAddress,
    /// The query of an extract matches a formation, which needs another output schema.
    ExtractOfFormation,
}

/// A resource that depends on one that would be replaced or deleted.
#[derive(Clone, Debug, Deserialize)]
pub struct Dependent {
    /// Its stack.
    pub stack: String,
    /// Its type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// Its label.
    pub label: String,
}

impl ErrorDetail {
    /// The known members of `meta`.
    pub fn known_meta(&self) -> ErrorMeta {
        let members = self.meta.as_ref().filter(|meta| meta.is_object());
        members.and_then(|meta| decode(meta).ok()).unwrap_or_default()
    }
}

/// Deserialises a member, and falls back to the default if it has another shape.
fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(member: D) -> Result<T, D::Error> {
    Ok(serde_json::from_value(Json::deserialize(member)?).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn members_and_values_of_a_newer_agent_are_tolerated() {
        let result: FormaResult = decode(&json!({
            "changes_required": true, "cost": 3,
            "plan": { "changes": [{ "logical_id": "a", "resource_type": "t", "action": "teleport",
                                    "shown_action": "teleport", "destroys": true,
                                    "drift": { "status": "moved" }, "risk": "low", "target": "eu" }] },
            "drift": [{ "logical_id": "a", "resource_type": "t", "physical_resource_id": "1", "status": "moved" }],
        }))
        .expect("it is read");
        let change = &result.plan.changes[0];
        assert_eq!((change.action.as_str(), change.details.target.as_deref()), ("teleport", Some("eu")));
        assert_eq!(result.drift[0].status, "moved");
    }

    #[test]
    fn a_document_without_changes_is_not_an_empty_plan() {
        assert!(matches!(decode::<Plan>(&json!({})), Err(TransportError::Unexpected { .. })));
    }

    #[test]
    fn a_null_property_differs_from_one_that_is_not_set() {
        let property: DriftedProperty = decode(&json!({ "path": "/a", "is": null })).expect("it is read");
        assert_eq!((property.was, property.is), (None, Some(Json::Null)));
    }

    #[test]
    fn a_member_of_meta_with_another_shape_does_not_hide_the_others() {
        let meta =
            |meta| ErrorDetail { code: String::new(), message: String::new(), meta: Some(meta) }.known_meta();
        let known = meta(json!({ "details": "from a plugin", "unknown_outcome": "db" }));
        assert_eq!((known.details.len(), known.unknown_outcome.as_deref()), (0, Some("db")));
        assert_eq!(meta(json!("text")).logical_id, None);
    }
}
