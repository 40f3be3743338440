//! Finds the generated fields of a chart, such as random passwords, by comparing two renderings. In each, the random
//! and time-dependent functions are replaced by different placeholders, which return fixed values.

use super::copies::{Copies, Source};
use super::groups::groups;
use super::pattern::Pattern;
use super::{Entry, Nature, recorded_request, request_names, stored_text};
use crate::helm::render_context::Address;
use crate::object::{group_of, text};
use formwork_core_model::{Json, Path, Segment, canonical_bytes, sha256_hex};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// A field that is generated, in whole or in part.
pub(crate) struct Field {
    /// The position of its object.
    pub(crate) object: usize,
    pub(crate) path: Path,
    pub(crate) pattern: Pattern,
    /// Whether it is not a string.
    pub(crate) is_json: bool,
}

impl Field {
    /// The fields that differ between the renderings with the first and with the second placeholders.
    pub(crate) fn all(first: &[Json], second: &[Json]) -> Vec<Self> {
        let field = |(object, path): (usize, Path)| {
            let values = [first, second].map(|objects| path.get(&objects[object]));
            let (pattern, is_json) = match values {
                [Some(Json::String(own)), Some(Json::String(other))] => {
                    (Pattern::from_renderings(own, other), false)
                }
                _ => (Pattern::opaque(sha256_hex(&canonical_bytes(&json!(values)))), true),
            };
            tracing::debug!(
                target: "formwork::inference",
                kind = first[object]["kind"].as_str(),
                position = object,
                path = path.to_string(),
                "a chart's field differs between two renderings"
            );
            Self { object, path, pattern, is_json }
        };
        differences(first, second).into_iter().map(field).collect()
    }

    /// Its value in a rendering, as it is stored.
    pub(crate) fn value(&self, objects: &[Json]) -> Option<String> {
        Some(stored_text(self.path.get(objects.get(self.object)?)?, self.is_json))
    }
}

/// The places in which two renderings differ, each with the position of its object. A list or an object whose shape differs is
/// one place.
pub(crate) fn differences(own: &[Json], other: &[Json]) -> Vec<(usize, Path)> {
    let mut found = Vec::new();
    for (object, (own, other)) in own.iter().zip(other).enumerate() {
        found.extend(differing_paths(own, other).into_iter().map(|path| (object, path)));
    }
    found
}

/// [`differences`], without those in generated fields.
pub(crate) fn other_differences(own: &[Json], other: &[Json], fields: &[Field]) -> Vec<(usize, Path)> {
    let mut found = differences(own, other);
    found.retain(|(object, path)| !is_generated(fields, *object, path));
    found
}

/// Whether a place is in a generated field.
pub(crate) fn is_generated(fields: &[Field], object: usize, path: &Path) -> bool {
    fields.iter().any(|field| field.object == object && field.path.contains(path))
}

/// The places in which two values differ.
fn differing_paths(own: &Json, other: &Json) -> Vec<Path> {
    let below = |step: Path, own: &Json, other: &Json| -> Vec<Path> {
        differing_paths(own, other).iter().map(|rest| step.join(rest)).collect()
    };
    match (own, other) {
        _ if own == other => Vec::new(),
        (Json::Object(own), Json::Object(other)) if has_same_keys(own, other) => own
            .iter()
            .flat_map(|(key, member)| below(Path::of([key.as_str()]), member, &other[key]))
            .collect(),
        (Json::Array(own), Json::Array(other)) if is_aligned(own, other) => {
            (0..own.len()).flat_map(|at| below(Path::root().index(at), &own[at], &other[at])).collect()
        }
        _ => vec![Path::root()],
    }
}

/// The objects with `null` in place of the generated fields.
pub(crate) fn blanked(objects: &[Json], fields: &[Field]) -> Vec<Json> {
    let mut objects = objects.to_vec();
    for field in fields {
        if let Some(value) = objects.get_mut(field.object).and_then(|object| field.path.get_mut(object)) {
            *value = Json::Null;
        }
    }
    objects
}

fn has_same_keys(own: &serde_json::Map<String, Json>, other: &serde_json::Map<String, Json>) -> bool {
    own.len() == other.len() && own.keys().all(|key| other.contains_key(key))
}

/// Whether two lists have the same length, and no item has changed its place.
fn is_aligned(own: &[Json], other: &[Json]) -> bool {
    let has_moved = |(item, partner): (&Json, &Json)| item != partner && other.contains(item);
    own.len() == other.len() && !own.iter().zip(other).any(has_moved)
}

/// The release that the fields are in.
pub(crate) struct ReleaseContext<'a> {
    /// The objects, [blanked].
    pub(crate) objects: &'a [Json],
    /// Their addresses, each with a namespace.
    pub(crate) addresses: &'a [Address],
    /// The template of each object.
    pub(crate) templates: &'a [&'a str],
    pub(crate) namespace: &'a str,
    /// The requests to regenerate, by the names of objects.
    pub(crate) regenerate: &'a BTreeMap<String, String>,
    /// See [`Entry::revision`].
    pub(crate) revision: Option<&'a str>,
    /// The looked-up values, by their placeholders.
    pub(crate) sources: BTreeMap<String, &'a Source>,
    /// See [`Copies::rendering`].
    pub(crate) fingerprint: &'a str,
}

impl ReleaseContext<'_> {
    /// The looked-up values that a field is made from, if there are any.
    fn copies(&self, field: &Field) -> Option<Copies> {
        let used = BTreeSet::from_iter(field.pattern.placeholders());
        let sources: Vec<Source> =
            used.iter().filter_map(|word| self.sources.get(word).copied()).cloned().collect();
        (!sources.is_empty()).then(|| Copies::new(self.fingerprint, sources, self.addresses))
    }
}

/// The entry of each field. `values` are those of one rendering.
pub(crate) fn entries(fields: &[Field], values: &[String], context: &ReleaseContext<'_>) -> Vec<Entry> {
    let paths: Vec<Vec<String>> =
        fields.iter().map(|field| steps(&context.objects[field.object], &field.path)).collect();
    let is_of_pods =
        |path: &Vec<String>| path.windows(3).any(|keys| keys == ["template", "metadata", "annotations"]);
    let are_of_pods: Vec<bool> = paths.iter().map(is_of_pods).collect();
    let groups = groups(fields, values, &are_of_pods);
    let name_of = |field: &Field| text(&context.objects[field.object]["metadata"]["name"]);
    let configuration: Vec<Json> = context
        .objects
        .iter()
        .filter(|object| object["kind"] == "ConfigMap" || object["kind"] == "Secret")
        .map(|object| json!([object["data"], object["stringData"], object["binaryData"]]))
        .collect();
    let configuration = sha256_hex(&canonical_bytes(&json!([configuration, context.regenerate])));
    let entry = |(at, field): (usize, &Field)| {
        let object = &context.objects[field.object];
        let members = || (0..fields.len()).filter(|other| groups[*other] == groups[at]);
        let copies = context.copies(field);
        // A value only serves to restart pods if its whole group consists of pod template annotations.
        let restarts = members().all(|other| are_of_pods[other])
            && !field.is_json
            && !field.pattern.has_credentials()
            && copies.is_none();
        let requests: BTreeSet<String> = members()
            .flat_map(|other| request_names(name_of(&fields[other]), &paths[other]))
            .filter_map(|name| context.regenerate.get_key_value(&name))
            .map(|(name, request)| recorded_request(name, request))
            .collect();
        let api_version = text(&object["apiVersion"]);
        let kind = text(&object["kind"]);
        let name = name_of(field);
        let namespace = object["metadata"]["namespace"].as_str().filter(|name| !name.is_empty());
        let namespace = namespace.unwrap_or(context.namespace);
        // An object without a name is identified by its template and its position among that template's objects.
        let unnamed = name.is_empty().then(|| {
            let template = context.templates[field.object];
            (template, context.templates[..field.object].iter().filter(|other| **other == template).count())
        });
        let identity = json!([group_of(api_version), kind, namespace, name, unnamed, paths[at]]);
        Entry {
            key: sha256_hex(identity.to_string().as_bytes())[..16].to_owned(),
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            path: paths[at].clone(),
            nature: if restarts { Nature::Restart } else { Nature::Text },
            inputs: if restarts { configuration.clone() } else { field.pattern.digest() },
            twins: members().find(|other| values[*other] == values[at]).unwrap_or(at),
            group: groups[at],
            requests: requests.into_iter().collect(),
            pattern: Some(field.pattern.clone()),
            is_json: field.is_json,
            is_irregular: !field.pattern.matches(&values[at]),
            revision: context.revision.map(str::to_owned),
            copies,
        }
    };
    fields.iter().enumerate().map(entry).collect()
}

/// Converts a path to the form of [`Entry::path`]. A list item with a unique `name` is identified by that name, so
/// adding another item does not change its path.
fn steps(mut value: &Json, path: &Path) -> Vec<String> {
    let mut steps = Vec::new();
    for segment in path.segments() {
        match segment {
            Segment::Key(key) => {
                steps.push(key.to_string());
                value = &value[&**key];
            }
            Segment::Index(at) => {
                let name = value[*at]["name"].as_str().filter(|name| {
                    crate::object::items(value).iter().filter(|item| item["name"] == *name).count() == 1
                });
                steps.push(name.map_or_else(|| at.to_string(), str::to_owned));
                value = &value[*at];
            }
        }
    }
    steps
}
