//! Compares a package's resource types in two versions of its API.

use crate::extract::ResourceDescriptor;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The differences between an earlier and a later version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SchemaDiff {
    /// The types that only the later one has, sorted.
    pub added: Vec<String>,
    /// The types that only the earlier one has, sorted.
    pub removed: Vec<String>,
    /// The types that both have and that differ, sorted.
    pub changed: Vec<TypeDiff>,
}

/// The differences in one type. The fields inside an added or removed object are not listed separately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TypeDiff {
    /// The type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The fields that only the later version has, sorted.
    pub added: Vec<String>,
    /// The fields that only the earlier version has, sorted.
    pub removed: Vec<String>,
    /// The renamed fields.
    pub renamed: Vec<Renamed>,
    /// The fields whose hints changed, sorted.
    pub changed: Vec<ChangedField>,
}

/// A renamed field: a removed and an added field of the same object that have the same description and hints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Renamed {
    /// Its earlier name.
    pub from: String,
    /// Its later name.
    pub to: String,
}

/// A field whose hints changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChangedField {
    /// The field.
    pub field: String,
    /// The changed hints.
    pub hints: Vec<ChangedHint>,
}

/// A changed hint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChangedHint {
    /// The name of the `FieldHint` field.
    pub hint: String,
    /// Its value in the earlier version.
    pub before: Value,
    /// Its value in the later version.
    pub after: Value,
}

impl SchemaDiff {
    /// Compares the types of an earlier and a later version.
    pub fn between(before: &[ResourceDescriptor], after: &[ResourceDescriptor]) -> Self {
        let before = by_name(before);
        let after = by_name(after);
        let only = |left: &BTreeMap<&str, &ResourceDescriptor>, right: &BTreeMap<&str, _>| {
            left.keys().filter(|name| !right.contains_key(*name)).map(|name| (*name).to_owned()).collect()
        };
        let both = before.iter().filter_map(|(name, before)| Some((before, after.get(name)?)));
        Self {
            added: only(&after, &before),
            removed: only(&before, &after),
            changed: both.filter_map(|(before, after)| TypeDiff::between(before, after)).collect(),
        }
    }

    /// Whether there are no differences.
    pub fn is_empty(&self) -> bool {
        self.added.is_empty() && self.removed.is_empty() && self.changed.is_empty()
    }
}

fn by_name(types: &[ResourceDescriptor]) -> BTreeMap<&str, &ResourceDescriptor> {
    types.iter().map(|descriptor| (descriptor.type_name.as_str(), descriptor)).collect()
}

impl TypeDiff {
    /// Compares two versions of a type; `None` if they do not differ.
    fn between(before: &ResourceDescriptor, after: &ResourceDescriptor) -> Option<Self> {
        let fields = |descriptor: &ResourceDescriptor| -> BTreeSet<String> {
            descriptor.schema.fields.iter().cloned().collect()
        };
        let was = fields(before);
        let is = fields(after);
        let gone = topmost(was.difference(&is));
        let new = topmost(is.difference(&was));
        let renamed = renamed(before, after, &gone, &new);
        let stays =
            |name: &&String| !renamed.iter().any(|rename| rename.from == **name || rename.to == **name);
        let changed = was.intersection(&is).filter_map(|field| ChangedField::between(field, before, after));
        let diff = Self {
            type_name: after.type_name.clone(),
            added: new.iter().filter(stays).cloned().collect(),
            removed: gone.iter().filter(stays).cloned().collect(),
            changed: changed.collect(),
            renamed,
        };
        (diff != Self { type_name: diff.type_name.clone(), ..Self::default() }).then_some(diff)
    }
}

/// The fields that are within none of the others.
fn topmost<'a>(fields: impl Iterator<Item = &'a String>) -> BTreeSet<String> {
    let fields: BTreeSet<&String> = fields.collect();
    let is_within = |field: &str| {
        field.match_indices('.').any(|(at, _)| fields.iter().any(|outer| **outer == field[..at]))
    };
    fields.iter().filter(|field| !is_within(field)).map(|field| (*field).clone()).collect()
}

/// Pairs each removed field with an added one that differs only in name, if the match is unambiguous.
fn renamed(
    before: &ResourceDescriptor,
    after: &ResourceDescriptor,
    gone: &BTreeSet<String>,
    new: &BTreeSet<String>,
) -> Vec<Renamed> {
    let is_same = |from: &str, to: &str| {
        let said = before.descriptions.get(from).filter(|text| !text.is_empty());
        let outer = |field: &str| field.rsplit_once('.').map(|(outer, _)| outer.to_owned());
        outer(from) == outer(to)
            && said.is_some()
            && said == after.descriptions.get(to)
            && before.schema.hints.get(from) == after.schema.hints.get(to)
    };
    let only = |mut found: Box<dyn Iterator<Item = String> + '_>| match (found.next(), found.next()) {
        (Some(found), None) => Some(found),
        _ => None,
    };
    let pair = |from: &String| {
        let to = only(Box::new(new.iter().filter(|to| is_same(from, to)).cloned()))?;
        let back = only(Box::new(gone.iter().filter(|from| is_same(from, &to)).cloned()))?;
        (back == *from).then(|| Renamed { from: from.clone(), to })
    };
    gone.iter().filter_map(pair).collect()
}

impl ChangedField {
    /// Compares the hints of a field in two versions of its type; `None` if they do not differ.
    fn between(field: &str, before: &ResourceDescriptor, after: &ResourceDescriptor) -> Option<Self> {
        let hints = |descriptor: &ResourceDescriptor| {
            let hint =
                descriptor.schema.hints.get(field).map(|hint| serde_json::to_value(hint).unwrap_or_default());
            hint.unwrap_or_default()
        };
        let was = hints(before);
        let is = hints(after);
        let names: BTreeSet<&String> =
            [&was, &is].into_iter().filter_map(Value::as_object).flat_map(serde_json::Map::keys).collect();
        let changed = names.into_iter().filter(|name| was[name.as_str()] != is[name.as_str()]);
        let hints: Vec<ChangedHint> = changed
            .map(|name| ChangedHint {
                hint: name.clone(),
                before: was[name.as_str()].clone(),
                after: is[name.as_str()].clone(),
            })
            .collect();
        (!hints.is_empty()).then(|| Self { field: field.to_owned(), hints })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A type whose fields have what is said of each, and whether another value needs another resource.
    fn described(name: &str, fields: &[(&str, &str, bool)]) -> ResourceDescriptor {
        let hint = |create_only: bool| {
            json!({
                "CreateOnly": create_only, "WriteOnly": false, "Required": false, "RequiredOnCreate": false,
                "RequiredOnUpdate": false, "HasProviderDefault": false, "Opaque": false, "AttachesTo": false,
                "EdgeKind": "default", "IndexField": "", "UpdateMethod": "", "Format": "",
            })
        };
        let of = |value: &dyn Fn(&(&str, &str, bool)) -> Value| -> Value {
            fields
                .iter()
                .map(|field| (field.0.to_owned(), value(field)))
                .collect::<serde_json::Map<_, _>>()
                .into()
        };
        let descriptor = json!({
            "Type": name, "Module": "m.pkl", "Class": "C",
            "Schema": {
                "Identifier": "id", "Fields": fields.iter().map(|field| field.0).collect::<Vec<_>>(),
                "Hints": of(&|field| hint(field.2)), "Discoverable": true, "Extractable": true,
                "Portable": false, "Parent": "", "ParentMappings": [],
            },
            "MemberHints": {}, "Names": {}, "Defaults": [],
            "Descriptions": of(&|field| json!(field.1)),
        });
        serde_json::from_value(descriptor).expect("a descriptor")
    }

    #[test]
    fn fields_come_go_change_and_get_other_names() {
        let before = [
            described("A::B::Gone", &[]),
            described("A::B::Same", &[("name", "Its name.", true)]),
            described(
                "A::B::Pod",
                &[
                    ("name", "Its name.", true),
                    ("cpu", "How much of a processor.", false),
                    ("old", "Obsolete.", false),
                    ("spec", "All of it.", false),
                    ("spec.size", "Its size.", false),
                    ("spec.mode", "How.", false),
                ],
            ),
        ];
        let after = [
            described("A::B::New", &[]),
            described("A::B::Same", &[("name", "Its name.", true)]),
            described(
                "A::B::Pod",
                &[
                    ("name", "Its name.", false),
                    ("processor", "How much of a processor.", false),
                    ("spec", "All of it.", false),
                    ("spec.extent", "Its size.", false),
                    ("spec.mode", "How.", false),
                    ("policy", "What may be done.", false),
                    ("policy.rules", "Each by itself.", false),
                ],
            ),
        ];
        let diff = SchemaDiff::between(&before, &after);
        assert_eq!(
            (&diff.added[..], &diff.removed[..]),
            (&["A::B::New".to_owned()][..], &["A::B::Gone".to_owned()][..])
        );
        let [pod] = diff.changed.as_slice() else { panic!("{diff:?}") };
        assert_eq!((pod.added.join(" "), pod.removed.join(" ")), ("policy".to_owned(), "old".to_owned()));
        let renamed: Vec<_> =
            pod.renamed.iter().map(|rename| (rename.from.as_str(), rename.to.as_str())).collect();
        assert_eq!(renamed, [("cpu", "processor"), ("spec.size", "spec.extent")]);
        let changed = json!(pod.changed);
        let hint = json!({ "hint": "CreateOnly", "before": true, "after": false });
        assert_eq!(changed, json!([{ "field": "name", "hints": [hint] }]));
        assert!(SchemaDiff::between(&before, &before).is_empty());
    }

    #[test]
    fn a_name_that_may_be_of_several_is_no_other_name() {
        let before = [described("A::B::C", &[("a", "The same.", false), ("b", "", false)])];
        let after =
            [described("A::B::C", &[("c", "The same.", false), ("d", "The same.", false), ("e", "", false)])];
        let diff = SchemaDiff::between(&before, &after);
        assert_eq!(diff.changed[0].renamed, []);
        assert_eq!(diff.changed[0].added, ["c", "d", "e"]);
    }
}
