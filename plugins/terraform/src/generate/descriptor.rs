//! Generates descriptors: the fields and hints of a type as JSON, which Formwork reads without evaluating any Pkl.
//!
//! They equal those that `@formae/extractor.pkl` would find in the generated modules.

use super::config::is_place;
use super::model::{Classes, Member, Presence, Secrecy, Shape};
use crate::naming::TypeNames;
use serde_json::{Map, Value as Json, json};

/// The descriptor of a type. Only top-level keys have descriptions.
pub(super) fn of_type(names: &TypeNames, classes: &Classes, discoverable: bool) -> Json {
    let mut hints =
        Hints { classes, is_full: classes.lists_nested_fields(), of_fields: Map::new(), in_maps: Map::new() };
    hints.add(&classes.members, "", false);
    let members = || classes.members.iter();
    let outputs = classes
        .outputs
        .iter()
        .map(|output| &output.key)
        .filter(|key| members().all(|member| member.key != **key));
    let documented = members().filter(|member| !member.doc.is_empty());
    json!({
        "Type": names.type_name,
        "Module": names.module,
        "Class": names.class(),
        "Description": (!classes.doc.is_empty()).then_some(&classes.doc),
        "Schema": {
            "Identifier": "$.id",
            "Fields": hints.of_fields.keys().collect::<Vec<_>>(),
            "Hints": hints.of_fields,
            "Discoverable": discoverable,
            "Extractable": true,
            "Portable": false,
            "Parent": "",
            "ParentMappings": [],
        },
        "MemberHints": hints.in_maps,
        "Names": members().map(|member| (member.key.clone(), json!(member.name))).collect::<Map<_, _>>(),
        "Defaults": [],
        "Outputs": outputs.collect::<Vec<_>>(),
        "Descriptions": documented.map(|member| (member.key.clone(), json!(member.doc))).collect::<Map<_, _>>(),
    })
}

/// The hints of a type by their dotted paths.
struct Hints<'a> {
    classes: &'a Classes,
    is_full: bool,
    of_fields: Map<String, Json>,
    in_maps: Map<String, Json>,
}

impl Hints<'_> {
    /// Adds the hints of some members and of those nested in them. Unless `is_full`, the only nested members that get
    /// one are secrets and those that lead to secrets.
    fn add(&mut self, members: &[Member], prefix: &str, is_in_map: bool) {
        let classes = self.classes;
        for member in members {
            let path = format!("{prefix}{}", member.key);
            let nested =
                member.shape.class().filter(|(index, _)| self.is_full || classes.nested[*index].holds_secret);
            if self.is_full || prefix.is_empty() || member.secrecy != Secrecy::Plain || nested.is_some() {
                let hints = if is_in_map { &mut self.in_maps } else { &mut self.of_fields };
                hints.insert(path.clone(), hint(member));
            }
            if let Some((index, is_map)) = nested {
                let prefix = if is_map { format!("{path}.*.") } else { format!("{path}.") };
                self.add(&classes.nested[index].members, &prefix, is_in_map || is_map);
            }
        }
    }
}

/// The hint of a member, with only the keys that differ from the defaults.
fn hint(member: &Member) -> Json {
    let flags = [
        ("Required", member.presence == Presence::Required),
        ("HasProviderDefault", member.presence == Presence::Defaulted),
        ("Opaque", member.secrecy != Secrecy::Plain),
        ("WriteOnly", member.secrecy == Secrecy::WriteOnly),
    ];
    let set = flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| (flag, json!(true)));
    set.chain(member.shape.update_method().map(|method| ("UpdateMethod", json!(method)))).collect()
}

/// The descriptor of a target's configuration.
pub(super) fn of_config(module: &str, classes: &Classes) -> Json {
    let by_key = |value: fn(&Member) -> Json| -> Map<String, Json> {
        classes.members.iter().map(|member| (member.key.clone(), value(member))).collect()
    };
    json!({
        "Module": module,
        "Class": "Config",
        "Schema": { "Hints": by_key(|member| json!({ "CreateOnly": is_place(member) })) },
        "Fields": by_key(config_field),
    })
}

/// Describes one setting of a provider: its name in Pkl, whether it is required, and its scalar type if it has one.
fn config_field(member: &Member) -> Json {
    let kind = match member.shape {
        Shape::String => Some("String"),
        Shape::Number => Some("Number"),
        Shape::Bool => Some("Boolean"),
        _ => None,
    };
    // A provider asks for a required block only when it is configured, and may find its values elsewhere.
    let required = member.presence == Presence::Required && kind.is_some();
    json!({ "Name": member.name, "Required": required, "Kinds": kind.as_slice() })
}
