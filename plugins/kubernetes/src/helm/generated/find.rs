//! Finds the generated fields of a chart by comparing its renderings.

use super::skeleton::{decoded, skeleton, tokens};
use super::{Entry, Nature};
use crate::helm::clock::without_the_time;
use crate::object::{group_of, text};
use formwork_core_model::{Json, Path, Segment, canonical_bytes, sha256_hex};
use std::collections::{BTreeMap, BTreeSet};

/// The length from which two fields that share a random token are taken to share a value.
const SHORTEST_SHARED: usize = 5;

/// A string that differs between renderings.
pub(crate) struct Field {
    /// The position of its object.
    pub(crate) object: usize,
    pub(crate) path: Path,
    /// Its value in each rendering.
    pub(crate) samples: Vec<String>,
}

/// The differences between the renderings of a chart.
#[derive(Default)]
pub(crate) struct Differences {
    pub(crate) fields: Vec<Field>,
    /// The numbers that differ, and the lists and objects whose shapes do, each with the position of its object.
    pub(crate) others: Vec<(usize, Path)>,
}

impl Differences {
    /// Compares renderings that have the same number of objects.
    pub(crate) fn of(renderings: &[&[Json]]) -> Self {
        let mut found = Self::default();
        for object in 0..renderings[0].len() {
            found.add(object, &Path::root(), &renderings.iter().map(|it| &it[object]).collect::<Vec<_>>());
        }
        found
    }

    fn add(&mut self, object: usize, path: &Path, values: &[&Json]) {
        let all = |test: &dyn Fn(&Json) -> bool| values.iter().copied().all(test);
        match values[0] {
            first if all(&|it| it == first) => {}
            Json::String(_) if all(&Json::is_string) => {
                let samples = values.iter().map(|it| text(it).to_owned()).collect();
                self.fields.push(Field { object, path: path.clone(), samples });
            }
            Json::Object(first) if all(&|it| it.as_object().is_some_and(|it| has_same_keys(first, it))) => {
                for key in first.keys() {
                    let members: Vec<&Json> = values.iter().map(|it| &it[key]).collect();
                    self.add(object, &path.key(key.as_str()), &members);
                }
            }
            Json::Array(first) if all(&|it| it.as_array().is_some_and(|it| is_aligned(first, it))) => {
                for at in 0..first.len() {
                    self.add(object, &path.index(at), &values.iter().map(|it| &it[at]).collect::<Vec<_>>());
                }
            }
            _ => self.others.push((object, path.clone())),
        }
    }

    /// Every place that differs.
    pub(crate) fn places(&self) -> impl Iterator<Item = (usize, &Path)> {
        let fields = self.fields.iter().map(|field| (field.object, &field.path));
        fields.chain(self.others.iter().map(|(object, path)| (*object, path)))
    }

    /// The objects with `null` in every place that differs.
    pub(crate) fn blanked(&self, objects: &[Json]) -> Vec<Json> {
        let mut objects = objects.to_vec();
        for (object, path) in self.places() {
            if let Some(value) = path.get_mut(&mut objects[object]) {
                *value = Json::Null;
            }
        }
        objects
    }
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
pub(crate) struct Surroundings<'a> {
    /// The objects, [blanked](Differences::blanked).
    pub(crate) objects: &'a [Json],
    /// The template of each object.
    pub(crate) templates: &'a [&'a str],
    pub(crate) namespace: &'a str,
    /// A digest of the chart's values.
    pub(crate) values: &'a str,
    /// The requests to regenerate, by the names of objects.
    pub(crate) regenerate: &'a BTreeMap<String, String>,
}

/// The entry of each field.
pub(crate) fn entries(fields: &[Field], around: &Surroundings<'_>) -> Vec<Entry> {
    let texts: Vec<Vec<String>> =
        fields.iter().map(|field| field.samples.iter().map(|it| decoded(it)).collect()).collect();
    let groups = groups(fields, &texts);
    let name_of = |field: &Field| text(&around.objects[field.object]["metadata"]["name"]);
    let configuration: Vec<Json> = (around.objects.iter())
        .filter(|object| object["kind"] == "ConfigMap" || object["kind"] == "Secret")
        .map(|it| serde_json::json!([it["data"], it["stringData"], it["binaryData"]]))
        .collect();
    let configuration = sha256_hex(&canonical_bytes(&serde_json::json!([configuration, around.regenerate])));
    let entry = |(at, field): (usize, &Field)| {
        let (object, own) = (&around.objects[field.object], &texts[at]);
        let path = steps(object, &field.path);
        let members = || fields.iter().zip(&groups).filter(|(_, group)| **group == groups[at]);
        let is_of_pods = path.windows(3).any(|it| it == ["template", "metadata", "annotations"]);
        let (nature, inputs) = if is_of_pods && members().all(|(it, _)| it.path == field.path) {
            (Nature::Restart, configuration.clone())
        } else if own[0].contains("$2a$") {
            (Nature::Hash, format!("{} {}", surrounding_text(own), around.values))
        } else {
            (Nature::Text, surrounding_text(own))
        };
        let requests: BTreeSet<String> = members()
            .filter_map(|(it, _)| around.regenerate.get_key_value(name_of(it)))
            .map(|(name, request)| format!("{name}={request}"))
            .collect();
        let (api_version, kind, name) = (text(&object["apiVersion"]), text(&object["kind"]), name_of(field));
        let namespace = object["metadata"]["namespace"].as_str().filter(|it| !it.is_empty());
        let namespace = namespace.unwrap_or(around.namespace);
        let unnamed = name.is_empty().then(|| {
            let template = around.templates[field.object];
            (template, around.templates[..field.object].iter().filter(|it| **it == template).count())
        });
        let identity = serde_json::json!([group_of(api_version), kind, namespace, name, unnamed, path]);
        Entry {
            key: sha256_hex(identity.to_string().as_bytes())[..16].to_owned(),
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            path,
            nature,
            inputs,
            twins: fields.iter().position(|it| it.samples == field.samples).unwrap_or(at),
            group: groups[at],
            requests: requests.into_iter().collect(),
        }
    };
    fields.iter().enumerate().map(entry).collect()
}

/// A digest of the text around the random parts of a field. The present time counts as such a part, since the next plan
/// has another.
fn surrounding_text(samples: &[String]) -> String {
    let now = jiff::Timestamp::now();
    let samples: Vec<String> = samples.iter().map(|it| without_the_time(it, now)).collect();
    sha256_hex(skeleton(&samples).as_bytes())
}

/// A path in the form of [`Entry::path`], which an added item does not change.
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
                    crate::object::items(value).iter().filter(|it| it["name"] == *name).count() == 1
                });
                steps.push(name.map_or_else(|| at.to_string(), str::to_owned));
                value = &value[*at];
            }
        }
    }
    steps
}

/// For each field, the first one of those that it only works with: they share a random part in several renderings, or are
/// certificates, of which any may have signed another, and the keys beside them.
fn groups(fields: &[Field], texts: &[Vec<String>]) -> Vec<usize> {
    let has_certificate = |at: usize| texts[at][0].contains("BEGIN CERTIFICATE");
    let is_of_tls = |at: usize| {
        let is_beside = |other: usize| fields[other].object == fields[at].object && has_certificate(other);
        texts[at][0].contains("-----BEGIN") && (0..fields.len()).any(is_beside)
    };
    let tls: Vec<bool> = (0..fields.len()).map(is_of_tls).collect();
    let contains = |outer: usize, inner: usize| {
        let (own, count) = (&texts[inner], texts[inner].len());
        let shares = |sample: usize| {
            let is_random =
                |it: &&str| it.len() >= SHORTEST_SHARED && !own[(sample + 1) % count].contains(it);
            let mut parts = tokens(&own[sample]).chain([own[sample].as_str()]).filter(is_random);
            parts.any(|part| texts[outer][sample].contains(part))
        };
        // A short password can happen to be base64 of other text.
        (0..count).filter(|sample| shares(*sample)).count() > 1
    };
    let mut groups: Vec<usize> = (0..fields.len()).collect();
    for later in 0..fields.len() {
        for earlier in 0..later {
            if tls[earlier] && tls[later] || contains(earlier, later) || contains(later, earlier) {
                let (low, high) = (groups[earlier].min(groups[later]), groups[earlier].max(groups[later]));
                groups.iter_mut().filter(|it| **it == high).for_each(|it| *it = low);
            }
        }
    }
    groups
}
