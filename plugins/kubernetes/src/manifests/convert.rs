//! Converts manifests into resources, from which Formwork then generates Pkl declarations.

use super::fields::{Checker, lacking, respell_whole_numbers};
use super::repeats::merge_repeats;
use super::{FileLine, Manifest, Problem};
use crate::helm::annotations;
use crate::kinds::{self, CUSTOM_RESOURCE, EXTRA_FIELDS, Kind};
use crate::marks::{Mark, Unfollowed, is_hook_outside_sync};
use crate::object::group_of;
use crate::schema;
use crate::sources::leaves::Leaves;
use formwork_core_model::{DeletionPolicy, Json, Path, Secret, Suggest, TargetName};
use formwork_forma_model::extract::{FoundResource, Observed, ObservedLeaf};
use serde_json::Map;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

/// Annotations that tools keep their own records in. The first repeats the whole object, a secret's values included.
const RECORDS: [&str; 2] =
    ["kubectl.kubernetes.io/last-applied-configuration", "deployment.kubernetes.io/revision"];

/// The group that once had deployments, ingresses and other kinds.
const FORMER_GROUP: &str = "extensions";

pub(crate) const DEFAULT_NAMESPACE: &str = "default";

/// How manifests are converted.
#[derive(Clone, Debug)]
pub struct Options {
    /// The minor version whose schema they must fit.
    pub minor: u32,
    /// The namespace of namespaced objects that name none.
    pub namespace: String,
    /// The target of all resources.
    pub target: TargetName,
}

/// The result of a conversion.
#[derive(Debug, Default)]
pub struct Converted {
    /// The resources. A Secret has a placeholder for each of its values.
    pub resources: Vec<FoundResource>,
    /// Those values, by the resource's label and the dotted path.
    pub secrets: HashMap<(String, String), Secret<Json>>,
    /// Warnings about objects that are left out or should be reviewed.
    pub warnings: Vec<Problem>,
}

/// Converts manifests.
///
/// # Errors
/// Every mistake in them.
pub fn convert(manifests: Vec<Manifest>, options: &Options) -> Result<Converted, Vec<Problem>> {
    let scopes: HashMap<(String, String), bool> =
        manifests.iter().filter_map(|manifest| defined_scope(&manifest.object)).collect();
    let mut converted = Converted::default();
    let mut mistakes = Vec::new();
    let mut places: HashMap<(String, String), FileLine> = HashMap::new();
    let mut unfollowed = Unfollowed::new();
    for manifest in manifests {
        let place = manifest.place.clone();
        let metadata = &manifest.object["metadata"];
        let Some(name) = metadata["name"].as_str().filter(|name| !name.is_empty()) else {
            mistakes.push(place.problem(format!("the {} has no `metadata.name`", manifest.kind)));
            continue;
        };
        let subject = format!("{} `{name}`", manifest.kind);
        let problem = |message: &str| place.problem(format!("{subject}: {message}"));
        // Leave out the objects that should not be applied: those of a controller, and hooks that are not due.
        let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
        if owners.any(|owner| owner["controller"] == true) {
            converted.warnings.push(problem("left out, since a controller owns it"));
            continue;
        }
        if let Some(events) = annotations::events(&manifest.object) {
            let is_imported = annotations::runs_at(&manifest.object, &["-install", "-upgrade"]);
            let fate = if is_imported { "becomes an ordinary resource" } else { "is left out" };
            converted.warnings.push(problem(&format!(
                "this Helm hook ({}) {fate}; to run hooks, include the chart with `@k8s/helm.pkl` instead",
                events.join(", ")
            )));
            if !is_imported {
                continue;
            }
        }
        if is_hook_outside_sync(&manifest.object) {
            unfollowed.add_left_out(&manifest.object, &subject, &place);
            continue;
        }
        unfollowed.add(&manifest.object, &subject, &place);
        let policy = marked_policy(&manifest.object);
        let kind = kinds::by_manifest(&manifest.api_version, &manifest.kind);
        let key = (group_of(&manifest.api_version).to_owned(), manifest.kind.clone());
        let other_version = || in_any_version(&key.0, &key.1);
        // The scope comes from the built-in kinds, or from a CRD among the manifests. Otherwise it is unknown.
        let namespaced =
            kind.or_else(other_version).map(|known| known.namespaced).or(scopes.get(&key).copied());
        let siblings = kinds::all()
            .iter()
            .filter(|known| known.api_version == manifest.api_version)
            .map(|known| known.kind);
        // An unknown kind may be a misspelling of a built-in one.
        let meant = if kind.is_none() { Suggest::default().nearest(&manifest.kind, siblings) } else { None };
        let is_secret = meant.unwrap_or(&manifest.kind) == "Secret";
        if let Some(meant) = meant {
            converted.warnings.push(problem(&format!("its kind has no class: did you mean `{meant}`?")));
        } else if let (None, Some(known)) = (kind, other_version()) {
            let used = &manifest.api_version;
            let newer = known.api_version;
            converted.warnings.push(problem(&format!(
                "it is untyped, and the cluster may not serve `{used}`: convert it to `{newer}`"
            )));
        } else if namespaced.is_none() && metadata["namespace"].is_null() {
            converted.warnings.push(problem(&if options.namespace == DEFAULT_NAMESPACE {
                "it has no namespace: add one if its kind is namespaced".to_owned()
            } else {
                format!(
                    "it gets the namespace `{}`, which has no effect unless its kind is namespaced",
                    options.namespace
                )
            }));
        }
        // `false`: an unknown field is a mistake. Imported manifests have no secrets or references, so no leaves.
        match resource(manifest, kind, namespaced, options, false)
            .and_then(|found| without_repeats(found, &Leaves::default()))
        {
            Err(found) => mistakes.extend(found.iter().map(|message| problem(message))),
            Ok(mut resource) => {
                match places.entry((resource.type_name.to_string(), resource.label.to_string())) {
                    Entry::Occupied(first) => {
                        mistakes.push(problem(&format!("it is also declared at {}", first.get())));
                    }
                    Entry::Vacant(entry) => {
                        entry.insert(place.clone());
                        resource.deletion_policy = policy;
                        if is_secret {
                            take_values(&mut resource, &mut converted.secrets);
                        }
                        converted.resources.push(resource);
                    }
                }
            }
        }
    }
    converted
        .warnings
        .extend(unfollowed.warnings().into_iter().map(|(message, place)| place.problem(message)));
    if mistakes.is_empty() { Ok(converted) } else { Err(mistakes) }
}

/// The policy that the marks of Helm, Argo CD and Flux ask for.
fn marked_policy(object: &Json) -> DeletionPolicy {
    match Mark::against_delete(object) {
        Some(mark) if mark.asks_for_confirmation() => DeletionPolicy::Protect,
        Some(_) => DeletionPolicy::Retain,
        None => DeletionPolicy::default(),
    }
}

/// The built-in kind of this name in a group, whichever version a manifest uses.
pub(crate) fn in_any_version(group: &str, kind: &str) -> Option<&'static Kind> {
    kinds::all().iter().find(|known| known.kind == kind && [known.group, FORMER_GROUP].contains(&group))
}

/// The group and the kind that a CRD defines, and whether that kind is namespaced.
pub(crate) fn defined_scope(object: &Json) -> Option<((String, String), bool)> {
    if object["kind"] != "CustomResourceDefinition" {
        return None;
    }
    let spec = object.get("spec")?;
    let key = (spec["group"].as_str()?.to_owned(), spec["names"]["kind"].as_str()?.to_owned());
    Some((key, spec["scope"] == "Namespaced"))
}

/// The mistake in an `apiVersion` or a `kind` with a character that no cluster accepts there. Such a name may look like
/// a built-in one, and would otherwise pass for that of a custom resource.
fn impossible_name(field: &str, name: &str) -> Option<String> {
    let odd =
        name.chars().find(|letter| !letter.is_ascii_alphanumeric() && !matches!(letter, '-' | '.' | '/'))?;
    Some(format!(
        "`{field}` has the character U+{:04X}, which Kubernetes does not allow there: type it again in ASCII letters \
         and digits",
        u32::from(odd)
    ))
}

/// The resource of one manifest. With `accepts_unknown`, fields that the minor version lacks are left to the cluster.
pub(crate) fn resource(
    manifest: Manifest,
    kind: Option<&Kind>,
    namespaced: Option<bool>,
    options: &Options,
    accepts_unknown: bool,
) -> Result<FoundResource, Vec<String>> {
    if let Some(kind) = kind.filter(|kind| !kind.minors.contains(&options.minor)) {
        return Err(vec![format!("its kind {}", lacking(&kind.minors, options.minor))]);
    }
    let Manifest { api_version, kind: kind_name, object, .. } = manifest;
    if let Some(mistake) =
        impossible_name("apiVersion", &api_version).or_else(|| impossible_name("kind", &kind_name))
    {
        return Err(vec![mistake]);
    }
    let mut members = if let Json::Object(members) = object { members } else { Map::new() };
    let mut checker = Checker::new(options.minor, accepts_unknown);
    if let Some(metadata) = members.get_mut("metadata").and_then(Json::as_object_mut) {
        tidy(metadata, namespaced, &options.namespace);
        if kind.is_none() {
            checker.object(metadata, "meta.ObjectMeta", "metadata");
        }
    }
    // A built-in kind is checked against its schema. Of a custom one, only the metadata is.
    if let Some(kind) = kind {
        checker.object(&mut members, kind.class, "");
    } else {
        members.values_mut().for_each(respell_whole_numbers);
        members = with_extra_fields(members);
    }
    if !checker.mistakes.is_empty() {
        return Err(checker.mistakes);
    }
    let properties = Json::Object(members);
    // A built-in object's label is its native id, so that a plan adopts the object once it has been discovered.
    let group = group_of(&api_version);
    let custom = kind.is_none().then(|| format!("{kind_name}.{group}").trim_end_matches('.').to_owned());
    let names = ["namespace", "name"].into_iter().filter_map(|key| properties["metadata"][key].as_str());
    let label = custom.as_deref().into_iter().chain(names).collect::<Vec<_>>().join("/");
    let part = |key: &str| properties["metadata"][key].as_str().unwrap_or_default();
    let native_id = match kind {
        Some(_) => label.clone(),
        None => format!("{api_version}/{kind_name}/{}/{}", part("namespace"), part("name")),
    };
    Ok(FoundResource {
        label: label.as_str().into(),
        type_name: kind.map_or(CUSTOM_RESOURCE, |kind| &kind.type_name).into(),
        stack: None,
        target: options.target.clone(),
        version: Some(schema::version(options.minor)),
        native_id: Some(native_id.into()),
        group: None,
        alias: None,
        replace_order: None,
        is_distinct: false,
        notes: Vec::new(),
        public_texts: Vec::new(),
        holds_only_secret: None,
        lifecycle: formwork_core_model::Lifecycle::default(),
        deletion_policy: DeletionPolicy::default(),
        properties: Observed::Plain(properties),
    })
}

/// Merges the repeated entries of a resource's keyed lists, which server-side apply would reject. `leaves` has the
/// secrets and references that marker strings in the resource stand for.
pub(crate) fn without_repeats(
    mut resource: FoundResource,
    leaves: &Leaves,
) -> Result<FoundResource, Vec<String>> {
    let mistakes = match (kinds::by_type(resource.type_name.as_str()), &mut resource.properties) {
        (Some(kind), Observed::Plain(object)) => merge_repeats(object, kind, leaves),
        _ => Vec::new(),
    };
    if mistakes.is_empty() { Ok(resource) } else { Err(mistakes) }
}

/// Sets or removes the namespace, and removes the records of other tools.
pub(crate) fn tidy(metadata: &mut Map<String, Json>, namespaced: Option<bool>, default: &str) {
    let is_unset = metadata.get("namespace").is_none_or(|value| value.is_null() || value == "");
    match namespaced {
        // As with `kubectl apply --namespace`. The server ignores the namespace of a kind that has none.
        None if is_unset && default != DEFAULT_NAMESPACE => {
            _ = metadata.insert("namespace".to_owned(), default.into());
        }
        Some(true) if is_unset => _ = metadata.insert("namespace".to_owned(), default.into()),
        _ if is_unset || namespaced == Some(false) => metadata.retain(|key, _| key != "namespace"),
        _ => {}
    }
    if let Some(annotations) = metadata.get_mut("annotations").and_then(Json::as_object_mut) {
        annotations.retain(|key, _| !RECORDS.contains(&key.as_str()));
        if annotations.is_empty() {
            metadata.retain(|key, _| key != "annotations");
        }
    }
}

/// Turns a manifest into the properties of a custom resource: drops `status`, and moves the top-level fields that are
/// not standard into `extraFields`.
fn with_extra_fields(members: Map<String, Json>) -> Map<String, Json> {
    let declared = members.into_iter().filter(|(name, value)| name != "status" && !value.is_null());
    let (mut own, extra): (Map<_, _>, Map<_, _>) =
        declared.partition(|(name, _)| matches!(name.as_str(), "apiVersion" | "kind" | "metadata" | "spec"));
    if !extra.is_empty() {
        own.insert(EXTRA_FIELDS.to_owned(), extra.into());
    }
    own
}

/// Moves each value of a Secret into `taken`, and leaves a placeholder. A Secret with a mistyped version or kind is a
/// custom resource, whose values are under `extraFields` and are just as secret.
fn take_values(secret: &mut FoundResource, taken: &mut HashMap<(String, String), Secret<Json>>) {
    let outer = (secret.type_name.as_str() == CUSTOM_RESOURCE).then_some(EXTRA_FIELDS);
    for field in ["data", "stringData"] {
        let names: Vec<&str> = outer.into_iter().chain([field]).collect();
        let path = names.iter().fold(Path::root(), |path, name| path.key(*name));
        for (key, _) in secret.properties.at(&path).and_then(|values| values.members()).unwrap_or_default() {
            let place = (secret.label.to_string(), format!("{}.{key}", names.join(".")));
            secret.properties.replace_plain(&path.key(key), |value| {
                taken.insert(place, Secret::new(value));
                ObservedLeaf::Secret
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn converted(text: &str, minor: u32) -> Result<Converted, Vec<String>> {
        let options = Options { minor, namespace: "shop".to_owned(), target: "t".into() };
        let manifests = super::super::read("f", text).expect("it is YAML");
        convert(manifests, &options).map_err(|found| found.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn an_exported_object_loses_the_servers_fields_and_gets_a_namespace() {
        let text = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: q, uid: u, creationTimestamp: null}\n\
            spec: {hard: {pods: 3}}\nstatus: {}\n";
        let resource = converted(text, 34).expect("valid").resources.remove(0);
        let expected = json!({
            "apiVersion": "v1", "kind": "ResourceQuota", "metadata": { "name": "q", "namespace": "shop" },
            "spec": { "hard": { "pods": "3" } },
        });
        assert_eq!((resource.label.as_str(), resource.properties.as_plain()), ("shop/q", Some(&expected)));
    }

    #[test]
    fn no_value_of_a_secret_is_kept() {
        for (version, kind) in [("v1", "Secret"), ("v1beta1", "Secret"), ("v1", "secrets")] {
            let text = format!(
                "apiVersion: {version}\nkind: {kind}\ndata: {{a: canary}}\nstringData: {{b.c: canary}}\nmetadata:\n  \
                 name: s\n  annotations: {{kubectl.kubernetes.io/last-applied-configuration: canary}}\n"
            );
            let shown = format!("{:?}", converted(&text, 34).expect("valid"));
            assert!(!shown.contains("canary") && shown.contains("b.c"), "{shown}");
        }
    }

    #[test]
    fn a_custom_resource_gets_its_scope_from_its_definition() {
        let text = "apiVersion: a.io/v1\nkind: W\nmetadata: {name: w}\ndriver: d\n---\n\
            apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: ws.a.io, namespace: x}\n\
            spec: {group: a.io, scope: Namespaced, names: {kind: W}}\n";
        let Converted { resources, warnings, .. } = converted(text, 30).expect("valid");
        assert_eq!(
            resources.iter().map(|resource| resource.label.as_str()).collect::<Vec<_>>(),
            ["W.a.io/shop/w", "ws.a.io"]
        );
        assert_eq!(
            resources[0].properties.as_plain().map(|properties| &properties[EXTRA_FIELDS]),
            Some(&json!({ "driver": "d" }))
        );
        assert!(warnings.is_empty(), "{warnings:?}");
    }

    #[test]
    fn a_custom_resource_of_unknown_scope_gets_the_namespace_that_was_asked_for() {
        let text = "apiVersion: a.io/v1\nkind: W\nmetadata: {name: w}\n";
        let resource = converted(text, 30).expect("valid").resources.remove(0);
        assert_eq!(resource.properties.as_plain().expect("plain")["metadata"]["namespace"], "shop");
    }

    #[test]
    fn helms_delete_and_test_hooks_are_left_out_and_kept_objects_are_retained() {
        let object = |name: &str, annotation: &str| {
            format!(
                "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, annotations: {{helm.sh/{annotation}}}}}}}\n"
            )
        };
        let text = [
            ("a", "hook: pre-delete"),
            ("b", "hook: test"),
            ("c", "hook: pre-install"),
            ("d", "resource-policy: keep"),
        ];
        let Converted { resources, warnings, .. } =
            converted(&text.map(|(name, annotation)| object(name, annotation)).concat(), 34).expect("valid");
        let found: Vec<_> =
            resources.iter().map(|resource| (resource.label.as_str(), resource.deletion_policy)).collect();
        assert_eq!(found, [("shop/c", DeletionPolicy::Delete), ("shop/d", DeletionPolicy::Retain)]);
        assert_eq!(warnings.len(), 3);
    }

    #[test]
    fn the_marks_of_argo_cd_and_flux_are_followed_or_named_once() {
        let object = |(name, mark): (&str, &str)| {
            format!(
                "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: {name}, annotations: {{{mark}}}}}}}\n"
            )
        };
        let marks = [
            ("a", "argocd.argoproj.io/hook: PostDelete"),
            ("b", "argocd.argoproj.io/sync-options: Prune=confirm, argocd.argoproj.io/sync-wave: '1'"),
            ("c", "kustomize.toolkit.fluxcd.io/prune: disabled, argocd.argoproj.io/sync-wave: '2'"),
        ];
        let Converted { resources, warnings, .. } =
            converted(&marks.map(object).concat(), 34).expect("valid");
        let found: Vec<_> =
            resources.iter().map(|found| (found.label.as_str(), found.deletion_policy)).collect();
        assert_eq!(found, [("shop/b", DeletionPolicy::Protect), ("shop/c", DeletionPolicy::Retain)]);
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].message.contains("PostDelete` of Pod `a`"), "{warnings:?}");
        assert!(warnings[1].message.contains("sync-wave` of Pod `b` and 1 more"), "{warnings:?}");
    }

    #[test]
    fn every_mistake_is_reported() {
        let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\n";
        let text = format!(
            "{pod}spec: {{hostnameOverride: h, containers: [{{name: c, imagee: i, env: [{{name: A, value: 1}}]}}]}}\n\
             ---\n{pod}---\n{pod}---\napiVersion: v1\nkind: Pod\n"
        );
        assert_eq!(
            converted(&text, 30).expect_err("invalid"),
            [
                "f:1: Pod `p`: `spec.hostnameOverride` is not in Kubernetes 1.30: it needs 1.34 or later",
                "f:1: Pod `p`: unknown field `spec.containers[0].imagee`: did you mean `image`?",
                "f:1: Pod `p`: `spec.containers[0].env[0].value` must be a string: put the value in quotes",
                "f:10: Pod `p`: it is also declared at f:6",
                "f:14: the Pod has no `metadata.name`",
            ]
        );
    }
}
