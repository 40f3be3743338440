//! Compares the objects of two clusters, apart from their owners' marks and the values that a server chooses. No I/O.

use crate::Error;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The most differences that are named.
const MAX_NAMED: usize = 40;
/// The annotations and labels of tools and controllers, by the start of their keys.
const MARKS: [&str; 6] = [
    "formwork/",
    "meta.helm.sh/",
    "app.kubernetes.io/managed-by",
    "kubectl.kubernetes.io/last-applied-configuration",
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
];

/// The identity of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The kind, without its group.
    pub kind: String,
    /// Empty if the kind has none.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.namespace.is_empty() { "" } else { "/" };
        write!(formatter, "{} {}{slash}{}", self.kind, self.namespace, self.name)
    }
}

/// The objects of a cluster.
pub type Objects = BTreeMap<Key, Value>;

/// The objects of a list, by their identities.
pub fn keyed(objects: Vec<Value>) -> Objects {
    let entry = |object: Value| {
        let [kind, namespace, name] =
            [&object["kind"], &object["metadata"]["namespace"], &object["metadata"]["name"]]
                .map(|value| value.as_str().unwrap_or_default().to_owned());
        (Key { kind, namespace, name }, object)
    };
    objects.into_iter().map(entry).collect()
}

/// Whether an object comes from a source: it is neither the control plane's work, nor a tool's record of a release.
pub fn is_installed(object: &Value) -> bool {
    let metadata = &object["metadata"];
    let is_system = |entry: &Value| entry["manager"].as_str().is_some_and(|name| name.starts_with("kube-"));
    let is_generated = metadata["ownerReferences"].is_array()
        || metadata["managedFields"].as_array().is_some_and(|entries| entries.iter().all(is_system))
        || object["kind"] == "ServiceAccount" && metadata["name"] == "default";
    let is_record = object["type"]
        .as_str()
        .is_some_and(|kind| kind.starts_with("helm.sh/") || kind.starts_with("formwork"));
    // A namespace with only a name has no other manager than the server, which gives it a label.
    !is_record && (!is_generated || object["kind"] == "Namespace")
}

/// Fails unless the objects are the expected ones.
pub fn expect_equal(expected: &Objects, found: &Objects) -> Result<(), Error> {
    let mut lines = Vec::new();
    for key in expected.keys().chain(found.keys()).collect::<BTreeSet<_>>() {
        match (expected.get(key), found.get(key)) {
            (Some(wanted), Some(live)) => {
                compare(&format!("{key}: "), &comparable(wanted), &comparable(live), &mut lines);
            }
            (Some(_), None) => lines.push(format!("{key} is missing")),
            (None, _) => lines.push(format!("{key} should not exist")),
        }
    }
    let count = lines.len();
    lines.truncate(MAX_NAMED);
    if count == 0 { Ok(()) } else { Err(format!("{count} difference(s):\n{}", lines.join("\n")).into()) }
}

/// Fails if an object was created again although the plan, which is in `said`, did not replace it.
pub fn expect_kept(before: &Objects, after: &Objects, said: &str) -> Result<(), Error> {
    let is_lost = |(key, old): &(&Key, &Value)| {
        let is_planned = |line: &str| line.starts_with("  ± ") && line.contains(&key.name);
        after.get(*key).is_some_and(|new| new["metadata"]["uid"] != old["metadata"]["uid"])
            && !said.lines().any(is_planned)
    };
    match before.iter().find(is_lost) {
        Some((key, _)) => Err(format!("{said}\n{key} was replaced, and the plan did not say so").into()),
        None => Ok(()),
    }
}

/// An object without its status, its owners' marks and the values that a server chooses.
pub(crate) fn comparable(object: &Value) -> Value {
    let mut object = object.clone();
    remove(&mut object, &["status"]);
    let metadata = &mut object["metadata"];
    remove(metadata, &["uid", "resourceVersion", "creationTimestamp", "generation", "managedFields"]);
    for name in ["annotations", "labels"] {
        let mut kept = metadata[name].as_object().cloned().unwrap_or_default();
        kept.retain(|key, _| !MARKS.iter().any(|mark| key.starts_with(mark)));
        metadata[name] = kept.into();
    }
    if object["kind"] == "Service" && object["spec"]["clusterIP"] != "None" {
        remove(&mut object["spec"], &["clusterIP", "clusterIPs", "healthCheckNodePort"]);
        for port in object["spec"]["ports"].as_array_mut().into_iter().flatten() {
            remove(port, &["nodePort"]);
        }
    }
    // Each cluster has a server of its own for them.
    for webhook in object.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten() {
        remove(&mut webhook["clientConfig"], &["url", "caBundle"]);
    }
    object
}

pub(crate) fn remove(object: &mut Value, names: &[&str]) {
    if let Some(members) = object.as_object_mut() {
        members.retain(|name, _| !names.contains(&name.as_str()));
    }
}

fn compare(path: &str, wanted: &Value, live: &Value, lines: &mut Vec<String>) {
    match (wanted, live) {
        _ if wanted == live => {}
        (Value::Object(ours), Value::Object(theirs)) => {
            for name in ours.keys().chain(theirs.keys()).collect::<BTreeSet<_>>() {
                match (ours.get(name), theirs.get(name)) {
                    (Some(wanted), Some(live)) => compare(&format!("{path}/{name}"), wanted, live, lines),
                    (Some(_), None) => lines.push(format!("{path}/{name} is missing")),
                    (None, _) => lines.push(format!("{path}/{name} should not be set")),
                }
            }
        }
        (Value::Array(ours), Value::Array(theirs)) if ours.len() == theirs.len() => {
            for (at, (wanted, live)) in ours.iter().zip(theirs).enumerate() {
                compare(&format!("{path}/{at}"), wanted, live, lines);
            }
        }
        _ => lines.push(format!("{path} is {:.200}, not {:.200}", live.to_string(), wanted.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn service(uid: &str, annotations: &Value, port: u16) -> Objects {
        let metadata = json!({"name": "a", "namespace": "n", "uid": uid, "annotations": annotations});
        keyed(vec![
            json!({"kind": "Service", "metadata": metadata, "spec": {"clusterIP": uid, "ports": [{"port": port}]}}),
        ])
    }

    #[test]
    fn only_marks_and_chosen_values_may_differ() {
        let helms = service("1", &json!({"meta.helm.sh/release-name": "a"}), 80);
        assert!(expect_equal(&helms, &service("2", &json!({"formwork/create-token": "t"}), 80)).is_ok());
        let found = expect_equal(&helms, &service("2", &json!({"note": "x"}), 81)).unwrap_err().to_string();
        assert_eq!(
            found,
            "2 difference(s):\nService n/a: /metadata/annotations/note should not be set\n\
             Service n/a: /spec/ports/0/port is 81, not 80"
        );
        assert!(
            expect_equal(&Objects::new(), &helms).is_err() && expect_equal(&helms, &Objects::new()).is_err()
        );
    }

    #[test]
    fn only_a_planned_replacement_may_change_a_uid() {
        let [old, new] = ["1", "2"].map(|uid| service(uid, &Value::Null, 80));
        assert!(expect_kept(&old, &new, "  ~ K8S::Core::Service  n/a").is_err());
        assert!(expect_kept(&old, &new, "  ± K8S::Core::Service  n/a").is_ok());
    }
}
