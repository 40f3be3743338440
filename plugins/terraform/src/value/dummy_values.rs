//! Write-only values that a declaration lacks. No state has them, so the code of an imported object has only their versions.

use super::ignore::map_objects;
use super::{Value, nested};
use crate::schema::Block;

/// Whether an object leaves out the write-only attribute `name`, but sets its version, such as `password_wo_version`.
fn is_missing(block: &Block, object: &Value, name: &str) -> bool {
    let is_version = |(key, value): (&String, &Value)| {
        key.strip_prefix(name).is_some_and(|rest| rest.starts_with('_')) && !value.is_null()
    };
    block.attributes.get(name).is_some_and(|attribute| attribute.write_only)
        && object.get(name).is_null()
        && object.members().any(is_version)
}

/// A configuration with an unknown value for each missing write-only one, whose names are added to `missing`.
pub(crate) fn with_dummy_values(block: &Block, config: &Value, missing: &mut Vec<String>) -> Value {
    config.map_members(|name, member| {
        if is_missing(block, config, name) {
            missing.push(name.clone());
            Value::Unknown
        } else if let Some(inner) = nested(block, name) {
            map_objects(inner, member, &mut |object| with_dummy_values(&inner.block, object, missing))
        } else {
            member.clone()
        }
    })
}
