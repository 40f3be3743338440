//! The parts of a [`PlanResult`](crate::PlanResult) and of its changes.

use crate::{SourcePlace, Time};
use formwork_core_model::escaping::{encoded, escaped, escaped_key};
use formwork_model::{Digest, Json, Path, Planned, PlannedLeaf, Segment, Stored, StoredLeaf};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::json;
use utoipa::ToSchema;

/// One of the formae that are planned together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PlanPart {
    /// Its file.
    pub source: String,
    /// The labels of its stacks.
    pub stacks: Vec<String>,
}

/// A forma that cannot be evaluated until an output exists, or a chart that looks up an object which the plan writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitingForma {
    /// Its file; `STACK/LABEL` for a chart.
    pub source: String,
    /// Its stacks, as far as they are known.
    pub stacks: Vec<String>,
    /// The outputs that it needs.
    pub waits_for: Vec<AwaitedOutput>,
    /// The chart's label, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chart: Option<String>,
}

/// An output that a forma waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AwaitedOutput {
    /// The stack, or the file of a waiting forma whose stacks are not known.
    pub stack: String,
    /// The output's name. Absent if it waits for the whole stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
    /// The label of the resource or the target that a chart waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
}

/// A job that a change runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlannedHook {
    /// The occasion, such as `pre-upgrade`.
    pub event: String,
    /// The kind of its object, such as `Job`.
    pub kind: String,
    /// The name of its object.
    pub name: String,
    /// The stack of the resource that runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// The label of that resource.
    pub logical_id: String,
    /// Whether it runs only in the rollback or the restore of a failed apply.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_failure: bool,
}

/// The targets, changed properties and inner changes of a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[expect(clippy::struct_excessive_bools, reason = "independent members on the wire")]
pub struct ChangeDetails {
    /// The target of the object; of the old one, if it is replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Of a `replace`: the target of the new object, if that is another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_target: Option<String>,
    /// Of a `create` or an `update`: whether its stack has a resource at another target.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_other_targets: bool,
    /// The top-level properties that differ. A create has this only if `diff.desired` holds a secret or an unknown value.
    /// A `read` has all its arguments, each with its value at the last read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub properties: Option<Vec<PropertyChange>>,
    /// Changes to what only the state records of the resource: `deletion policy`, `metadata`, `declaration`,
    /// `dependencies`. A `no-op` can have these, and then counts as a change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<PropertyChange>,
    /// Of a `create`: the names of the values that the provider will set, which are known after the apply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<String>,
    /// Of a `create`: the properties that are not declared, with the defaults that the provider plans for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub defaults: Vec<PropertyChange>,
    /// Whether a `delete` only removes the resource from the state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_object: bool,
    /// Of an `update` that only moves or renames the resource in the state: its old `stack`, `label` and `target`,
    /// where they change.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub moved_from: std::collections::BTreeMap<String, String>,
    /// The plugin's warnings about the change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Of the call of a Terraform module: the changes of its objects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inner_changes: Vec<InnerChange>,
    /// In the plan of a forma: whether an entry of the answer's `drift` is about this change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overwrites_drift: bool,
    /// Whether the change is made only if a value that is known after the apply turns out to differ.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub conditional: bool,
    /// The resources whose ids the property `depends_on` has. That property only orders the steps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<String>,
    /// The first of the unmanaged objects that are deleted with its object, each as its kind and name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_deletes: Vec<String>,
    /// The number of further such objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub also_deletes_more: Option<usize>,
}

/// The change of one object of a Terraform module.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct InnerChange {
    /// Its address in the module, such as `aws_subnet.private[0]`.
    pub address: String,
    /// `create`, `update`, `replace`, `delete`, `forget`, `move` or `adopt`; `invoke` for one of the module's actions, and
    /// `read` for a data source that is read during the apply.
    pub action: String,
    /// The address that it had, if the module moves it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_from: Option<String>,
    /// Of a `delete`: the provider's id of the object, if it has one that is not a generated value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The attributes that differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub properties: Vec<PropertyChange>,
    /// Whether the object is deleted, replaced or dropped from the state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub destroys: bool,
    /// Where the module declares it, if it still does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourcePlace>,
}

/// The old and the new value of a property. In both, `{"$secret": N}` is a secret (equal numbers within one property
/// are equal secrets), `{"$unknown": [references]}` is known only during the apply, and every other key that begins
/// with `$` has had one more `$` put in front.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PropertyChange {
    /// The property's name.
    pub name: String,
    /// The old value; absent if the property is not set.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Value>)]
    pub before: Option<Json>,
    /// The new value; absent if the property is removed.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Value>)]
    pub after: Option<Json>,
    /// The unknown or secret strings in `after` that can be shown in part, by their JSON Pointers. Each is a list of
    /// `{"text": TEXT}`, `{"unknown": REFERENCE}` and `{"secret": REFERENCE}`. The reference of a secret may be empty.
    #[serde(default, skip_serializing_if = "serde_json::Map::is_empty")]
    #[schema(value_type = Object)]
    pub partial_texts: serde_json::Map<String, Json>,
    /// The paths whose change forces a replacement: the property itself, or keys inside it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forces_replacement: Vec<String>,
    /// Whether it is a collection whose order has no meaning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unordered: bool,
    /// Where it is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<SourcePlace>,
}

/// A setting that a plan adds, changes or removes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SettingChange {
    /// `policy`, `description`, `safeguard`, `output` or `place`.
    pub kind: String,
    /// Its stack; absent for a shared policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// A description of the effect of the policy change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
    /// Its name, and its old and new value.
    #[serde(flatten)]
    pub change: PropertyChange,
}

/// Deserialises a member as `Some` even if it is `null`, so that `None` means that it is absent.
pub(crate) fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(deserializer).map(Some)
}

impl PropertyChange {
    /// The key of the object that stands for a secret.
    pub const SECRET: &'static str = "$secret";
    /// The key of the object that stands for an unknown value.
    pub const UNKNOWN: &'static str = "$unknown";

    /// The change from a stored value to a planned one.
    pub fn new(name: &str, before: Option<&Stored>, after: Option<&Planned>) -> Self {
        // A secret is shown as a number. Equal digests get equal numbers, which shows whether the secret changes.
        let mut digests: Vec<Digest> = Vec::new();
        let mut secret = |digest: Digest| {
            let number = digests.iter().position(|known| *known == digest).unwrap_or_else(|| {
                digests.push(digest);
                digests.len() - 1
            });
            json!({ Self::SECRET: number })
        };
        let before = before.map(|value| {
            encoded(value, &mut |leaf| match leaf {
                StoredLeaf::Resolved { sent, .. } => escaped(sent),
                StoredLeaf::Sealed { digest, .. }
                | StoredLeaf::Digest(digest)
                | StoredLeaf::Held { digest, .. } => secret(*digest),
            })
        });
        let after = after.map(|value| {
            encoded(value, &mut |leaf| match leaf {
                PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => secret(*digest),
                PlannedLeaf::Unknown { from, .. } => {
                    json!({ Self::UNKNOWN: from.iter().map(ToString::to_string).collect::<Vec<_>>() })
                }
            })
        });
        Self { name: name.to_owned(), before, after, ..Self::default() }
    }

    /// Adds the parts of the string at a path of the new value to [`partial_texts`](Self::partial_texts).
    pub fn add_partial_text(&mut self, path: &Path, parts: Json) {
        let encoded = |segment: &Segment| match segment {
            Segment::Key(name) => Segment::Key(escaped_key(name).into()),
            Segment::Index(_) => segment.clone(),
        };
        self.partial_texts.insert(path.segments().iter().map(encoded).collect::<Path>().pointer(), parts);
    }

    /// The change from one plain value to another.
    pub fn plain(name: &str, before: Option<&Json>, after: Option<&Json>) -> Self {
        Self {
            name: name.to_owned(),
            before: before.map(escaped),
            after: after.map(escaped),
            ..Self::default()
        }
    }
}

/// The resources that a plan has not read. It takes their stored state for the live one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PlanRefresh {
    /// `changed` or `none`.
    pub mode: String,
    /// The number of resources that were not read.
    pub unread: usize,
    /// The earliest of the times at which an apply or a sync last read each of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_read_at: Option<Time>,
    /// The latest of those times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_read_at: Option<Time>,
    /// The number of those for which no such time is recorded.
    #[serde(default)]
    pub last_read_unknown: usize,
    /// Those in which the last sync found drift.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known_drift: Vec<KnownDrift>,
}

/// The drift that the last sync found in a resource.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct KnownDrift {
    /// The name of its stack or formation.
    pub stack: String,
    /// The resource's label.
    pub logical_id: String,
    /// The resource's type.
    pub resource_type: String,
    /// `changed` or `gone`.
    pub status: String,
    /// The declared properties that were changed, as JSON Pointers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paths: Vec<String>,
    /// When a sync first saw the drift.
    pub first_seen_at: Time,
}
