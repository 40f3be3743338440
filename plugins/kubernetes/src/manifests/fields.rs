//! Checks the fields of a manifest against a minor version, and spells their values as a forma sends them.

use crate::sources::leaves::is_marker;
use crate::table::{Shape, TABLE};
use formwork_core_model::{Json, Path, Suggest};
use serde_json::Map;

/// The fields of `metadata` that the server sets.
const SERVER_METADATA: [&str; 9] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "generateName",
    "generation",
    "managedFields",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Walks the values of one object.
pub(super) struct Checker {
    minor: u32,
    accepts_unknown: bool,
    /// Each mistake, as a sentence.
    pub(super) mistakes: Vec<String>,
}

impl Checker {
    pub(super) fn new(minor: u32, accepts_unknown: bool) -> Self {
        Self { minor, accepts_unknown, mistakes: Vec::new() }
    }

    /// Checks an object of a class. Nulls, `status` and the server's metadata are removed.
    pub(super) fn object(&mut self, members: &mut Map<String, Json>, class_name: &str, path: &str) {
        let class = &TABLE.classes[class_name];
        members.retain(|name, value| !value.is_null() && !is_set_by_server(class_name, name));
        for (name, value) in members {
            let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
            if let Some(field) = class.fields_in(self.minor).find(|field| field.name == name) {
                self.value(value, &field.shape, &path);
            } else if self.accepts_unknown {
                // The field is left for the cluster to accept or reject.
            } else if let Some(other) = class.fields.iter().find(|field| field.name == name) {
                self.mistakes.push(format!("`{path}` {}", lacking(&other.minors, self.minor)));
            } else {
                let hint = Suggest::default().hint(name, class.fields_in(self.minor).map(|field| field.name));
                let hint = hint.map_or_default(|hint| format!(": {hint}"));
                self.mistakes.push(format!("unknown field `{path}`{hint}"));
            }
        }
    }

    /// Checks a value against its type, and normalises its spelling.
    fn value(&mut self, value: &mut Json, shape: &Shape, path: &str) {
        // A marker stands for a secret or a reference, whose type cannot be checked here.
        if value.as_str().is_some_and(is_marker) {
            return;
        }
        if matches!(shape, Shape::Integer | Shape::IntOrString | Shape::Any) {
            respell_whole_numbers(value);
        }
        match (shape, &mut *value) {
            (Shape::Object(class), Json::Object(members)) => self.object(members, class, path),
            (Shape::Map(inner), Json::Object(members)) => {
                // `kubectl` leaves out a quantity without a value.
                members.retain(|_, member| !member.is_null() || **inner != Shape::Quantity);
                for (key, member) in members {
                    self.value(member, inner, &format!("{path}.{key}"));
                }
            }
            (Shape::List(_, item), Json::Array(items)) => {
                for (index, member) in items.iter_mut().enumerate() {
                    self.value(member, item, &format!("{path}[{index}]"));
                }
            }
            (Shape::Quantity, Json::Number(number)) => *value = number.to_string().into(),
            // In a map or a list, as in `key:` without a value.
            (Shape::String | Shape::Bytes, Json::Null) => *value = "".into(),
            (Shape::Object(_), Json::Null) => *value = Map::new().into(),
            (Shape::Integer | Shape::IntOrString, Json::Number(number)) if number.is_i64() => {}
            (Shape::String | Shape::Bytes | Shape::Quantity | Shape::IntOrString, Json::String(_))
            | (Shape::Number, Json::Number(_))
            | (Shape::Boolean, Json::Bool(_))
            | (Shape::Any, _) => {}
            _ => self.mistakes.push(format!("`{path}` must be {}", expected(shape))),
        }
    }
}

/// Removes the fields that a minor version lacks, or else those that every version lacks, and returns their paths.
pub(crate) fn remove_unknown(value: &mut Json, shape: &Shape, minor: Option<u32>, path: &Path) -> Vec<Path> {
    let mut removed = Vec::new();
    match (shape, value) {
        (Shape::Object(class_name), Json::Object(members)) => members.retain(|name, member| {
            if member.is_null() || is_set_by_server(class_name, name) {
                return true;
            }
            let path = path.key(name.as_str());
            let mut named = TABLE.classes[*class_name].fields.iter().filter(|field| field.name == name);
            let Some(field) = named.find(|field| minor.is_none_or(|minor| field.minors.contains(&minor)))
            else {
                removed.push(path);
                return false;
            };
            removed.extend(remove_unknown(member, &field.shape, minor, &path));
            true
        }),
        (Shape::List(_, inner), Json::Array(items)) => {
            for (index, item) in items.iter_mut().enumerate() {
                removed.extend(remove_unknown(item, inner, minor, &path.index(index)));
            }
        }
        _ => {}
    }
    removed
}

/// Whether a field is the status of a kind, or a part of the metadata that the server sets.
fn is_set_by_server(class_name: &str, name: &str) -> bool {
    if class_name == "meta.ObjectMeta" {
        return SERVER_METADATA.contains(&name);
    }
    name == "status"
        && ["kind", "metadata"].iter().all(|field| TABLE.classes[class_name].field(field).is_some())
}

/// Sets each quantity without a value in a map to zero, as the server does with the objects that Helm sends.
pub(crate) fn zero_null_quantities(value: &mut Json, shape: &Shape) {
    match (shape, &mut *value) {
        (Shape::Object(class), Json::Object(members)) => {
            for (name, member) in members.iter_mut().filter(|(_, member)| !member.is_null()) {
                if let Some(field) = TABLE.classes[*class].field(name) {
                    zero_null_quantities(member, &field.shape);
                }
            }
        }
        (Shape::Map(inner), Json::Object(members)) => {
            members.values_mut().for_each(|member| zero_null_quantities(member, inner));
        }
        (Shape::List(_, inner), Json::Array(items)) => {
            for item in items {
                zero_null_quantities(item, inner);
            }
        }
        (Shape::Quantity, Json::Null) => *value = "0".into(),
        _ => {}
    }
}

/// Turns each number such as `1e+06` into an integer, as its way through Go's JSON does.
pub(crate) fn respell_whole_numbers(value: &mut Json) {
    match value {
        Json::Number(number) if number.is_f64() => {
            if let Some(whole) = number.as_f64().and_then(|float| float.to_string().parse::<i64>().ok()) {
                *number = whole.into();
            }
        }
        Json::Array(items) => items.iter_mut().for_each(respell_whole_numbers),
        Json::Object(members) => members.values_mut().for_each(respell_whole_numbers),
        _ => {}
    }
}

/// Says that a minor version lacks a kind or a field, and which ones have it.
pub(super) fn lacking(minors: &std::ops::RangeInclusive<u32>, minor: u32) -> String {
    let has = if minor < *minors.start() {
        format!("needs 1.{} or later", minors.start())
    } else {
        format!("is only available up to 1.{}", minors.end())
    };
    format!("is not in Kubernetes 1.{minor}: it {has}")
}

/// Describes a type, to complete the sentence "the field must be …".
fn expected(shape: &Shape) -> &'static str {
    match shape {
        Shape::String | Shape::Bytes => "a string: put the value in quotes",
        Shape::Integer => "an integer",
        Shape::Number => "a number",
        Shape::Boolean => "`true` or `false`",
        Shape::IntOrString => "an integer or a string",
        Shape::Quantity => "a quantity, such as `500m`",
        Shape::List(..) => "a list",
        Shape::Object(_) | Shape::Map(_) | Shape::Any => "an object",
    }
}
