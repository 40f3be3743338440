//! Turns a live object into the properties that the plugin returns for it: the declared fields, and the
//! outputs. Every call uses the same projection, so that answers can be compared to find drift.

use super::added::ADOPTED;
use super::declared::{TOKEN_ANNOTATION, WAIT_ANNOTATION, manifest_of};
use super::fields::{
    additions, is_leaf, is_of_manifest, is_ours, is_users, managers_of, merge, union, within,
};
use super::namespace_use::is_about_users;
use super::projection::{Guide, Projection};
use super::replicas::{COUNT_ANNOTATION, has_foreign_count, replicas};
use super::secret_keys::{self, KEYS_ANNOTATION};
use super::{Type, is_secret, text};
use crate::kinds::{self, EXTRA_FIELDS};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{CHANGED_SECRETS, Json};
use serde_json::{Map, json};

/// The manifest that `kubectl apply` last sent. For a Secret it has the values.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// An output that is set when a read shows fields only because Helm's stored manifest has them. It makes later reads
/// show them too, up to the first write. Prior properties lack the secret ones among them, whose absence would
/// otherwise look like a change since the plan.
const HELMS_FIELDS: &str = "$helmsFields";

/// The parts of the metadata that can be declared.
const METADATA: [&str; 6] = ["name", "namespace", "labels", "annotations", "finalizers", "ownerReferences"];

/// Whether an answer has a Secret's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Secrets {
    Omit,
    Show,
}

/// Set by users: `all` makes the fields that others add part of the resource, so that plans remove them.
pub(super) const DRIFT_ANNOTATION: &str = "formwork/drift";

/// [`properties`] for a read. If the object asks for it, they include the fields that other people and tools have
/// added. The answer to a write never does, so those are drift until they are removed or declared.
pub(crate) fn observed(of: Type, live: &Json, prior: Option<&Json>, secrets: Secrets) -> Json {
    let owns_all =
        live["metadata"]["annotations"][DRIFT_ANNOTATION] == "all" && managers_of(live).iter().any(is_ours);
    let added = if owns_all { additions(live) } else { Json::Null };
    answer(of, live, prior, secrets, &Extra { additions: added, helms: Json::Null })
}

/// An answer with the fields that other people and tools have added.
pub(super) fn with_additions(of: Type, live: &Json, shown: &Json) -> Json {
    answer(of, live, Some(shown), Secrets::Omit, &Extra { additions: additions(live), helms: Json::Null })
}

/// [`properties`] for the adoption of an object of which Helm has stored these manifests. They include the fields of
/// those, so that the plan removes the ones that are not declared, as an upgrade by Helm would.
pub(crate) fn adopted_from_helm(
    of: Type,
    live: &Json,
    declared: &Json,
    secrets: Secrets,
    stored: &[Json],
) -> Json {
    // Take the fields that are both managed and in a stored manifest. Helm's field manager also owns the server's
    // defaults and Helm's ownership metadata. A replica count that was set through `/scale` is not Helm's.
    let is_comparable =
        |entry: &&Json| entry["subresource"].is_null() && entry["apiVersion"] == live["apiVersion"];
    let managed = union(managers_of(live).iter().filter(is_comparable));
    let mut helms = json!({});
    for manifest in stored {
        merge(&mut helms, &within(&managed, manifest));
    }
    let mut shown = answer(of, live, Some(declared), secrets, &Extra { additions: Json::Null, helms });
    if declared[HELMS_FIELDS] == true || shown != observed(of, live, Some(declared), secrets) {
        shown[HELMS_FIELDS] = true.into();
    }
    shown
}

/// Whether a read is that of an adoption, or must agree with one that has shown Helm's fields.
pub(crate) fn shows_helms_fields(prior: &Json) -> bool {
    prior["metadata"].is_object() && (prior["uid"].is_null() || prior[HELMS_FIELDS] == true)
}

/// The field sets that an answer shows beside the resource's own.
#[derive(Default)]
struct Extra {
    /// The fields that others have added.
    additions: Json,
    /// The fields of Helm's stored manifests.
    helms: Json,
}

/// The properties of a live object, followed by its outputs.
///
/// Without prior properties, an object that Formwork has not applied shows what people and their tools have set. For
/// an adoption it shows the declared fields and those of the manifest that `kubectl` applied. The rest stays with its
/// managers, as on an object that Formwork created.
pub(crate) fn properties(of: Type, live: &Json, prior: Option<&Json>, secrets: Secrets) -> Json {
    let mut shown = answer(of, live, prior, secrets, &Extra::default());
    // The write has left the count to an autoscaler. Whether another one is drift is for a read to decide.
    if let Some(declared) = prior.and_then(replicas)
        && has_foreign_count(live)
    {
        shown["spec"]["replicas"] = declared.into();
    }
    shown
}

/// Builds the answer: the object's identity, its projected fields, and its outputs.
fn answer(of: Type, live: &Json, prior: Option<&Json>, secrets: Secrets, extra: &Extra) -> Json {
    let changed_secrets = secret_keys::changed(of, live, prior);
    let adopted = prior.and_then(|prior| prior.get(ADOPTED)).cloned();
    let prior = prior.filter(|prior| prior["metadata"].is_object()).map(|prior| manifest_of(of, prior));
    // An adoption passes the declaration, which unlike an earlier answer has no outputs.
    let is_adoption =
        prior.as_ref().is_some_and(|prior| prior["uid"].is_null()) && !managers_of(live).iter().any(is_ours);
    let mut shown = Map::new();
    for field in ["apiVersion", "kind"] {
        shown.insert(field.to_owned(), live[field].clone());
    }
    let mut metadata = json!({"name": live["metadata"]["name"]});
    let has_namespace = |object: &Json| object["metadata"]["namespace"].is_string();
    if has_namespace(live) && (is_adoption || prior.as_ref().is_none_or(has_namespace)) {
        metadata["namespace"] = live["metadata"]["namespace"].clone();
    }
    // The server ignores the namespace of a kind that has none, so the declared one is no difference.
    if let Some(prior) = prior.as_ref().filter(|prior| !has_namespace(live) && has_namespace(prior))
        && matches!(of, Type::Custom)
    {
        metadata["namespace"] = prior["metadata"]["namespace"].clone();
    }
    let mut fields = project(live, prior, is_adoption, extra);
    if let Some(Json::Object(more)) = fields.shift_remove("metadata") {
        more.into_iter().for_each(|(name, value)| metadata[name] = value);
    }
    shown.insert("metadata".to_owned(), metadata);
    // A Secret's values are returned only as outputs, and only on request.
    if is_secret(live) {
        fields.retain(|name, _| name != "data" && name != "stringData");
    }
    // A custom resource has its top-level fields other than `spec` under `extraFields`.
    for (name, value) in fields {
        if matches!(of, Type::BuiltIn(_)) || name == "spec" || shown.contains_key(&name) {
            shown.insert(name, value);
        } else {
            shown.entry(EXTRA_FIELDS).or_insert(Json::Null)[name] = value;
        }
    }
    shown.extend(outputs(live, secrets).into_iter().map(|(name, value)| (name.to_owned(), value)));
    shown.extend(changed_secrets.map(|changed| (CHANGED_SECRETS.to_owned(), changed)));
    shown.extend(adopted.map(|adopted| (ADOPTED.to_owned(), adopted)));
    Json::Object(shown)
}

/// Selects the fields of a live object that belong to the resource, by their field managers and the prior properties.
fn project(live: &Json, prior: Option<Json>, is_adoption: bool, extra: &Extra) -> Map<String, Json> {
    let entries = managers_of(live);
    // A foreign object, as discovery finds it, has no prior properties, and Formwork has never applied it.
    let is_foreign = prior.is_none() && !entries.iter().any(is_ours);
    // Whose fields count: those of people and tools, those that `kubectl apply` sent, or Formwork's own.
    let counts = |entry: &&Json| match (is_foreign, is_adoption) {
        (true, _) => is_users(entry),
        (_, true) => is_of_manifest(entry) && entry["apiVersion"] == live["apiVersion"],
        _ => is_ours(entry),
    };
    let owners: Vec<&Json> = entries.iter().filter(counts).collect();
    // Field sets of another API version have other paths.
    let is_untracked =
        entries.is_empty() || owners.iter().any(|owner| owner["apiVersion"] != live["apiVersion"]);
    let projection = Projection {
        has_additions: !is_leaf(&extra.additions),
        kind: kinds::by_manifest(text(&live["apiVersion"]), text(&live["kind"])),
        owns_defaults: owners.iter().any(|entry| entry["operation"] != "Apply"),
        only_known: is_foreign,
    };
    let prior = if is_foreign { last_applied(live) } else { prior };
    let mut owned = union(owners);
    let all = union(entries);
    // A client-side apply also owns the defaults that the server added to its manifest.
    if is_adoption && projection.owns_defaults {
        owned = within(&owned, &last_applied(live).unwrap_or_default());
    }
    merge(&mut owned, &extra.additions);
    merge(&mut owned, &extra.helms);
    let guide = Guide {
        owned: Some(&owned),
        all: Some(&all),
        prior: prior.as_ref(),
        is_atomic: is_foreign && is_untracked,
    };
    projection.object(&declarable(live), guide, &mut Vec::new())
}

/// The manifest that `kubectl apply` last sent. It distinguishes the user's values and spellings from the server's.
fn last_applied(live: &Json) -> Option<Json> {
    let manifest = serde_json::from_str(live["metadata"]["annotations"][LAST_APPLIED].as_str()?).ok()?;
    Some(Json::Object(declarable(&manifest)))
}

/// An object without its status, the server's metadata, and the annotations of tools.
pub(crate) fn declarable(object: &Json) -> Map<String, Json> {
    let part = |value: &Json, keep: &dyn Fn(&str) -> bool| -> Map<String, Json> {
        let members = value.as_object().into_iter().flatten();
        members.filter(|(name, _)| keep(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
    };
    let mut metadata = part(&object["metadata"], &|name| name != "annotations" && METADATA.contains(&name));
    let is_users = |key: &str| {
        ![LAST_APPLIED, COUNT_ANNOTATION, KEYS_ANNOTATION, TOKEN_ANNOTATION, WAIT_ANNOTATION].contains(&key)
            && !is_about_users(key)
    };
    let annotations = part(&object["metadata"]["annotations"], &is_users);
    if !annotations.is_empty() {
        metadata.insert("annotations".to_owned(), annotations.into());
    }
    let mut members = part(object, &|name| name != "status" && name != "metadata");
    members.insert("metadata".to_owned(), metadata.into());
    members
}

/// The values that only the server sets and that references can use.
fn outputs(live: &Json, secrets: Secrets) -> Vec<(&'static str, Json)> {
    let mut outputs = vec![("uid", live["metadata"]["uid"].clone())];
    if live["apiVersion"] == "v1" && live["kind"] == "Service" {
        let ingress = &live["status"]["loadBalancer"]["ingress"][0];
        outputs.extend([
            ("clusterIP", live["spec"]["clusterIP"].clone()),
            ("lbIngressIp", ingress["ip"].clone()),
            ("lbIngressHostname", ingress["hostname"].clone()),
            ("lbIngressUrl", url(ingress, &live["spec"]["ports"][0]).into()),
        ]);
    }
    if is_secret(live) && secrets == Secrets::Show {
        let decode = |(key, value): (&String, &Json)| {
            Some((key.clone(), String::from_utf8(STANDARD.decode(text(value)).ok()?).ok()?.into()))
        };
        let decoded: Map<_, _> = live["data"].as_object().into_iter().flatten().filter_map(decode).collect();
        outputs.extend([("data", live["data"].clone()), ("decodedData", decoded.into())]);
    }
    outputs.retain(|(_, value)| !value.is_null());
    outputs
}

/// The URL of a load balancer's first port.
fn url(ingress: &Json, port: &Json) -> Option<String> {
    let host = ingress["hostname"].as_str().or(ingress["ip"].as_str())?;
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    Some(match port["port"].as_u64()? {
        80 => format!("http://{host}"),
        443 => format!("https://{host}"),
        number => format!("http://{host}:{number}"),
    })
}
