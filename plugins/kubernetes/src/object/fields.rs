//! `metadata.managedFields`: which manager set which fields.
//!
//! A field set is a JSON tree. Its keys are `f:NAME` for a member, `k:{KEYS}` for an item of a keyed list, `v:VALUE`
//! for an item of a set, and `.` for the node itself. An atomic list or map has no children.

use super::{items, text};
use formwork_core_model::{Json, Path, Segment, same};

/// The field manager of every write.
pub(crate) const MANAGER: &str = "formwork";

/// The managers that belong to the control plane, by the start of their names.
const SYSTEM_MANAGERS: [&str; 7] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubelet",
    "kubeadm",
    "api-priority-and-fairness-",
    "clusterrole-aggregation-controller",
];

/// The entries of an object's `managedFields`.
pub(crate) fn managers_of(live: &Json) -> &[Json] {
    items(&live["metadata"]["managedFields"])
}

/// Whether an entry is that of Formwork's server-side apply.
pub(super) fn is_ours(entry: &Json) -> bool {
    entry["manager"] == MANAGER && entry["operation"] == "Apply"
}

/// Whether Formwork has written the present value of a key in an object's `data`. Without any managers, as after some
/// restores, that is assumed.
pub(crate) fn is_our_data(live: &Json, key: &str) -> bool {
    let has = |entry: &Json| !entry["fieldsV1"]["f:data"][format!("f:{key}")].is_null();
    managers_of(live).is_empty()
        || managers_of(live).iter().any(|entry| entry["manager"] == MANAGER && has(entry))
}

/// Whether a field has the value and the position that Formwork has applied.
pub(crate) fn is_our_field(live: &Json, path: &Path) -> bool {
    managers_of(live).iter().any(|entry| is_ours(entry) && covers(&entry["fieldsV1"], live, path.segments()))
}

/// Whether a field set has a path of a value, and the items that precede it in each list.
fn covers(fields: &Json, value: &Json, path: &[Segment]) -> bool {
    let Some(children) = fields.as_object() else { return false };
    let item = |at: usize| {
        let selects = |key: &str| Selector::parse(key).is_some_and(|selector| selector.selects(&value[at]));
        children.iter().find(|(key, _)| selects(key)).map(|(_, node)| node)
    };
    match path {
        _ if children.is_empty() => true,
        [] => true,
        [Segment::Key(key), rest @ ..] => covers(&fields[format!("f:{key}")], &value[&**key], rest),
        [Segment::Index(at), rest @ ..] => {
            (0..*at).all(|earlier| item(earlier).is_some())
                && item(*at).is_some_and(|node| covers(node, &value[*at], rest))
        }
    }
}

/// Whether Formwork has applied an annotation of an object.
pub(crate) fn is_our_annotation(live: &Json, key: &str) -> bool {
    let has = |entry: &Json| !entry["fieldsV1"]["f:metadata"]["f:annotations"][format!("f:{key}")].is_null();
    managers_of(live).iter().any(|entry| is_ours(entry) && has(entry))
}

/// Whether an entry is of a person or a tool, and about more than the status.
pub(super) fn is_users(entry: &Json) -> bool {
    let manager = text(&entry["manager"]);
    entry["subresource"] != "status" && !SYSTEM_MANAGERS.iter().any(|start| manager.starts_with(start))
}

/// Whether an entry holds what `kubectl apply` sent, on the client's side or the server's: the fields of a manifest.
pub(super) fn is_of_manifest(entry: &Json) -> bool {
    entry["subresource"].is_null()
        && (entry["manager"] == "kubectl-client-side-apply"
            || entry["manager"] == "kubectl" && entry["operation"] == "Apply")
}

/// Whether a manager is an object's controller, because it writes the status. `kubectl` stands for many people.
fn is_controller(live: &Json, manager: &Json) -> bool {
    let writes_status =
        |entry: &Json| entry["manager"] == *manager && !entry["fieldsV1"]["f:status"].is_null();
    !text(manager).starts_with("kubectl") && managers_of(live).iter().any(writes_status)
}

/// The fields that other people and tools have set. Scaling, finalizers and owners are the work of controllers.
pub(super) fn additions(live: &Json) -> Json {
    let is_others = |entry: &&Json| {
        is_users(entry)
            && entry["manager"] != MANAGER
            && !is_controller(live, &entry["manager"])
            && entry["subresource"].is_null()
            && entry["apiVersion"] == live["apiVersion"]
    };
    let mut added = union(managers_of(live).iter().filter(is_others));
    if let Some(metadata) = added.get_mut("f:metadata").and_then(Json::as_object_mut) {
        metadata.retain(|key, _| key == "f:labels" || key == "f:annotations");
    }
    added
}

/// The union of the field sets of some entries.
pub(super) fn union<'a>(entries: impl IntoIterator<Item = &'a Json>) -> Json {
    let mut all = Json::Object(serde_json::Map::new());
    entries.into_iter().for_each(|entry| merge(&mut all, &entry["fieldsV1"]));
    all
}

/// Adds the field set `other` to the field set `into`.
pub(super) fn merge(into: &mut Json, other: &Json) {
    let (Some(into), Some(other)) = (into.as_object_mut(), other.as_object()) else { return };
    for (key, child) in other {
        match into.get_mut(key) {
            Some(known) => merge(known, child),
            None => _ = into.insert(key.clone(), child.clone()),
        }
    }
}

/// The part of a field set that a value has.
pub(super) fn within(fields: &Json, value: &Json) -> Json {
    let kept = |(key, node): (&String, &Json)| match child(value, key) {
        Some(part) => Some((key.clone(), within(node, part))),
        None => (key == ".").then(|| (key.clone(), node.clone())),
    };
    Json::Object(fields.as_object().into_iter().flatten().filter_map(kept).collect())
}

/// The part of a value that a key of a field set names.
pub(super) fn child<'a>(value: &'a Json, key: &str) -> Option<&'a Json> {
    match key.strip_prefix("f:") {
        Some(name) => value.get(name).filter(|member| !member.is_null()),
        None => value.get(Selector::parse(key)?.position(items(value))?),
    }
}

/// Whether a node has no children.
pub(super) fn is_leaf(node: &Json) -> bool {
    node.as_object().is_none_or(|children| children.keys().all(|key| key == "."))
}

/// The keys or the value that identify an item of a list.
pub(super) enum Selector {
    Keys(serde_json::Map<String, Json>),
    Value(Json),
}

impl Selector {
    /// Parses a `k:` or `v:` key of a field set; `None` for any other key.
    pub(super) fn parse(key: &str) -> Option<Self> {
        match key.split_once(':')? {
            ("k", keys) => serde_json::from_str(keys).ok().map(Self::Keys),
            ("v", value) => serde_json::from_str(value).ok().map(Self::Value),
            _ => None,
        }
    }

    /// The position of the item in a list. A declared item may leave out a key that has a default.
    pub(super) fn position(&self, list: &[Json]) -> Option<usize> {
        let exact = list.iter().position(|item| self.selects(item));
        exact.or_else(|| list.iter().position(|item| self.may_select(item)))
    }

    /// Whether an item is selected once its keys have their defaults.
    pub(super) fn may_select(&self, item: &Json) -> bool {
        let Self::Keys(keys) = self else { return self.selects(item) };
        let fits = |(key, value): (&String, &Json)| match item.get(key) {
            Some(own) => same(own, value),
            None => key != "protocol" || value == "TCP",
        };
        keys.iter().all(fits) && keys.keys().any(|key| item.get(key).is_some())
    }

    /// Whether an item has exactly these keys, or this value.
    pub(super) fn selects(&self, item: &Json) -> bool {
        match self {
            Self::Keys(keys) => keys.iter().all(|(key, value)| same(&item[key], value)),
            Self::Value(value) => same(item, value),
        }
    }
}
