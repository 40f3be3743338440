//! Prepares a live object for a chart's `lookup`: the values that may be secret become placeholders. No I/O.

use super::annotations::events;
use super::generated_values::copies::{Source, placeholder_for, unescaped_key};
use super::render_context::{Address, Found};
use crate::kinds;
use crate::object::{is_applied_by_us, is_our_data, is_our_field, items, text};
use formwork_core_model::{Json, Path, Segment};

/// Set by users on a live object: `*`, or the names of the fields that are not secret, with commas between them.
const SHOWS_ANNOTATION: &str = "formwork/lookup-shows";
/// Set by users on a live object: `true` hides it from `lookup`.
const HIDES_ANNOTATION: &str = "formwork/lookup-hides";
/// The fields of built-in kinds that identify, select or size something. Any other string may be secret.
const OPEN_FIELDS: &str = "accessModes addresses allocatable apiGroup apiVersion capacity claimName clusterIP clusterIPs \
    controller creationTimestamp deletionTimestamp finalizers group ingressClassName ip ipFamilies ipFamilyPolicy kind limits \
    loadBalancer matchLabels name names namespace nodeInfo nodeName phase podCIDR podManagementPolicy protocol provisioner \
    reclaimPolicy requests scope secretName selector serviceAccountName serviceName storageClassName storedVersions taints \
    targetPort type uid volumeBindingMode volumeMode volumeName";
/// The maps whose keys an application chooses.
const FREE_MAPS: [&str; 5] = ["binaryData", "data", "options", "parameters", "volumeAttributes"];
/// The parts of the names of the annotations by which charts decide, and which hold no data.
const OPEN_ANNOTATIONS: [&str; 2] = ["helm.sh/", "kubernetes.io/is-default-class"];
/// The same for labels.
const OPEN_LABELS: [&str; 2] = ["helm.sh/", "kubernetes.io/"];

pub(crate) fn is_hidden(live: &Json) -> bool {
    live["metadata"]["annotations"][HIDES_ANNOTATION] == "true"
}

/// The command that hides an object from `lookup`.
pub(crate) fn hiding_command(object: &Address) -> String {
    annotating_command(object, &format!("{HIDES_ANNOTATION}=true"))
}

/// The command that lets `lookup` show one more field of an object.
pub(crate) fn showing_command(found: &Found, source: &Source) -> String {
    let name = source.pointer.rsplit('/').find(|step| step.parse::<usize>().is_err());
    let name = unescaped_key(source.key().or(name).unwrap_or_default());
    let names = format!("{},{name}", text(&found.object["metadata"]["annotations"][SHOWS_ANNOTATION]));
    annotating_command(
        &source.object,
        &format!("{SHOWS_ANNOTATION}={} --overwrite", names.trim_start_matches(',')),
    )
}

fn annotating_command(object: &Address, arguments: &str) -> String {
    let Address { kind, namespace, name, .. } = object;
    let place = if namespace.is_empty() { String::new() } else { format!(" -n {namespace}") };
    format!("kubectl annotate {} {name}{place} {arguments}", kind.to_lowercase())
}

/// Conceals an object. With `shows_contents`, one that is not a Secret stays whole, unless Formwork may have written a
/// secret into it or into its owner.
pub(crate) fn conceal(live: &Json, shows_contents: bool) -> Found {
    let address = Address::from_object(live);
    let is_applied = is_applied_by_us(live);
    let may_be_ours =
        is_applied || !items(&live["metadata"]["ownerReferences"]).is_empty() || events(live).is_some();
    let may_have_secrets = address.is_of_secret() || may_be_ours;
    let mut object = without_bookkeeping(live);
    let openness = Openness {
        shown: text(&live["metadata"]["annotations"][SHOWS_ANNOTATION]),
        is_custom: kinds::by_manifest(&address.api_version, &address.kind).is_none()
            && address.kind != "CustomResourceDefinition",
        may_be_ours,
    };
    let mut paths = Vec::new();
    add_strings(&object, &Path::root(), &mut paths);
    paths.retain(|path| !openness.allows(path));
    let is_private = shows_contents && !may_have_secrets && !paths.is_empty();
    if is_private {
        paths.clear();
    }
    let mut sources: Vec<Source> = Vec::new();
    for path in &paths {
        if let Some(Json::String(value)) = path.get_mut(&mut object) {
            *value = placeholder_for(&address, &path.pointer(), value, &mut sources);
        }
    }
    let keys = live["data"].as_object().into_iter().flat_map(serde_json::Map::keys);
    Found {
        object,
        has_more: !may_have_secrets && !sources.is_empty(),
        is_private,
        sources,
        unchanged: paths.iter().filter(|path| is_our_field(live, path)).map(Path::pointer).collect(),
        edited: keys.filter(|key| !is_our_data(live, key)).cloned().collect(),
        is_applied,
    }
}

/// The facts about an object that decide which of its strings everyone may read.
struct Openness<'a> {
    /// Its [`SHOWS_ANNOTATION`].
    shown: &'a str,
    is_custom: bool,
    /// Whether Formwork may have written it or its owner.
    may_be_ours: bool,
}

impl Openness<'_> {
    fn allows(&self, path: &Path) -> bool {
        let mut keys: Vec<&str> = Vec::new();
        for segment in path.segments() {
            if let Segment::Key(key) = segment {
                keys.push(key);
            }
        }
        let is_open = |key: &&str| OPEN_FIELDS.split(' ').any(|open| open == *key);
        match keys[..] {
            [.., last] if self.shown.split(',').any(|name| name == "*" || name == last) => true,
            ["apiVersion" | "kind"]
            | ["status", "conditions", "type" | "status"]
            | [.., SHOWS_ANNOTATION] => true,
            [first, ..] if self.is_custom && first != "metadata" => false,
            [.., "annotations", key] => OPEN_ANNOTATIONS.iter().any(|part| key.contains(part)),
            [.., "labels", key] => !self.may_be_ours || OPEN_LABELS.iter().any(|part| key.contains(part)),
            _ => keys.iter().any(is_open) && !keys.iter().any(|key| FREE_MAPS.contains(key)),
        }
    }
}

/// An object without the parts that are large, or change at each write, or repeat its contents.
fn without_bookkeeping(live: &Json) -> Json {
    let mut object = live.clone();
    if let Some(Json::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|key, _| key != "managedFields" && key != "resourceVersion");
    }
    if let Some(Json::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.retain(|key, _| {
            key == SHOWS_ANNOTATION
                || !key.starts_with("formwork/") && !key.ends_with("/last-applied-configuration")
        });
    }
    if live["kind"] == "CustomResourceDefinition"
        && let Some(Json::Array(versions)) = object.pointer_mut("/spec/versions")
    {
        for version in versions.iter_mut().filter_map(Json::as_object_mut) {
            version.shift_remove("schema");
        }
    }
    object
}

/// Adds the paths of the strings within a value.
fn add_strings(value: &Json, path: &Path, paths: &mut Vec<Path>) {
    match value {
        Json::String(_) => paths.push(path.clone()),
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                add_strings(item, &path.index(at), paths);
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                add_strings(member, &path.key(key.as_str()), paths);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn shows_canary(live: &Json) -> [bool; 2] {
        [false, true].map(|shows_contents| {
            let answer = json!(conceal(live, shows_contents)).to_string();
            answer.contains("canary") || answer.contains("Y2FuYXJ5")
        })
    }

    #[test]
    fn a_field_is_named_without_the_escapes_of_its_pointer() {
        let mut live = json!({
            "apiVersion": "shop.test/v1", "kind": "Login", "metadata": {"name": "a"}, "spec": {"a~b/c~1": "canary"},
        });
        let found = conceal(&live, false);
        let source = &found.sources[0];
        assert_eq!(source.names().1, "spec.a~b/c~1");
        assert_eq!(
            showing_command(&found, source),
            "kubectl annotate login a formwork/lookup-shows=a~b/c~1 --overwrite"
        );
        live["metadata"]["annotations"][SHOWS_ANNOTATION] = "a~b/c~1".into();
        assert_eq!(shows_canary(&live), [true, true]);
    }

    #[test]
    fn nobody_sees_the_values_of_a_secret() {
        let annotations =
            json!({"kubectl.kubernetes.io/last-applied-configuration": "canary", "copy": "canary"});
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"annotations": annotations}, "data": {"a": "Y2FuYXJ5"},
        });
        assert_eq!(shows_canary(&secret), [false, false]);
    }

    #[test]
    fn other_contents_are_shown_only_on_request_and_only_if_they_are_not_formworks() {
        let probe = json!({"httpGet": {"path": "/?token=canary"}});
        let pod =
            json!({"containers": [{"env": [{"name": "A", "value": "canary"}], "livenessProbe": probe}]});
        for mut live in [
            json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "canary"}}),
            json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "parameters": {"name": "canary"}}),
            json!({"apiVersion": "v1", "kind": "Pod", "spec": pod}),
            json!({"apiVersion": "shop.test/v1", "kind": "Login", "spec": {"word": "canary"}}),
        ] {
            assert_eq!(shows_canary(&live), [false, true]);
            live["metadata"]["managedFields"] =
                json!([{"manager": crate::object::MANAGER, "operation": "Apply"}]);
            assert_eq!(shows_canary(&live), [false, false]);
        }
    }
}
