//! Converts values with the placeholders of a [report](formwork_core_model::report) to Terraform's form, which has the
//! unknown and the sensitive parts in trees of their own.

use crate::schema::{Block, Nesting};
use crate::value::properties::Shape;
use formwork_core_model::is_masked;
use formwork_core_model::report::{is_unknown, unknown};
use formwork_model::{Json, mask};
use serde_json::json;

/// Stands for a secret of any type. A null would tell a policy that the value is not set.
pub(super) const WITHHELD: &str = "(sensitive value)";

pub(super) fn is_placeholder(value: &Json) -> bool {
    is_masked(value) || is_unknown(value)
}

/// The known parts of a value. An unknown member is left out, and an unknown element is null.
pub(super) fn known(value: &Json) -> Json {
    match value {
        _ if is_masked(value) => WITHHELD.into(),
        _ if is_unknown(value) => Json::Null,
        Json::Array(items) => items.iter().map(known).collect(),
        Json::Object(members) => {
            let members = members.iter().filter(|(_, member)| !is_unknown(member));
            members.map(|(key, member)| (key.as_str(), known(member))).collect()
        }
        _ => value.clone(),
    }
}

/// The form of `after_unknown`.
pub(super) fn unknown_marks(value: &Json) -> Json {
    marks(value, is_unknown)
}

/// The form of `after_sensitive`.
pub(super) fn sensitive_marks(value: &Json) -> Json {
    marks(value, |part| is_masked(part) || is_unknown(part) && *part == unknown(true))
}

/// A tree like a value, with `true` for its marked parts. An object leaves out the members that would be `false`.
fn marks(value: &Json, is_marked: fn(&Json) -> bool) -> Json {
    match value {
        _ if is_placeholder(value) => is_marked(value).into(),
        Json::Array(items) => items.iter().map(|item| marks(item, is_marked)).collect(),
        Json::Object(members) => {
            let all = members.iter().map(|(key, member)| (key.as_str(), marks(member, is_marked)));
            all.filter(|(_, marked)| *marked != false).collect()
        }
        _ => false.into(),
    }
}

/// Gives Formwork's properties of an object the provider's shape: every member is there, and a single block is in a list.
pub(super) fn shaped(block: &Block, properties: &Json) -> Json {
    if properties.is_null() || is_placeholder(properties) {
        return properties.clone();
    }
    let member = |name: &str| {
        let value = &properties[name];
        match (Shape::Object(block).member(name), value) {
            (Shape::Objects(nested), Json::Null) if block.blocks.contains_key(name) => {
                if nested.nesting == Nesting::Map { json!({}) } else { json!([]) }
            }
            _ if value.is_null() || is_placeholder(value) => value.clone(),
            (Shape::Secret, _) => mask(),
            (Shape::Plain, _) => value.clone(),
            (Shape::Object(inner), _) => shaped(inner, value),
            (Shape::Objects(nested), Json::Array(items)) => {
                items.iter().map(|item| shaped(&nested.block, item)).collect()
            }
            (Shape::Objects(nested), Json::Object(members)) if nested.nesting == Nesting::Map => {
                members.iter().map(|(key, item)| (key.as_str(), shaped(&nested.block, item))).collect()
            }
            (Shape::Objects(nested), _) => json!([shaped(&nested.block, value)]),
        }
    };
    block.names().map(|name| (name.as_str(), member(name))).collect()
}

/// The object that a declaration stands for when its provider was not asked. Its computed attributes are unknown.
pub(super) fn declared(block: &Block, properties: &Json) -> Json {
    let none = json!({});
    let mut object = shaped(block, if properties.is_null() { &none } else { properties });
    if is_placeholder(&object) {
        return object;
    }
    for (name, attribute) in block.attributes.iter().filter(|(_, attribute)| attribute.computed) {
        if object[name].is_null() {
            object[name] = unknown(attribute.is_secret());
        }
    }
    object
}
