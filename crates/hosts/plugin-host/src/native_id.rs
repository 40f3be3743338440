//! Derives the native id (the provider's own id) of a created object from the schema's `identifier`, if the plugin
//! returns none.

use formwork_core_model::{Json, NativeId, TypeName};
use formwork_forma::extract::ResourceDescriptor;
use formwork_plugin::{OperationStatus, ProgressResult};
use serde_json_path::JsonPath;
use std::sync::Arc;

/// The identifiers of a plugin's types.
pub(crate) struct Identifiers(pub(crate) Vec<Arc<ResourceDescriptor>>);

impl Identifiers {
    /// Fills in the missing native id of a successful result from its properties.
    pub(crate) fn complete(&self, type_name: &TypeName, mut result: ProgressResult) -> ProgressResult {
        if result.operation_status == OperationStatus::Success && result.native_id.is_none() {
            let descriptor = self.0.iter().find(|descriptor| descriptor.type_name == type_name.as_str());
            let known = descriptor.zip(result.resource_properties.as_ref());
            result.native_id = known.and_then(|(descriptor, properties)| {
                let identifier = &descriptor.schema.identifier;
                // The identifier may use the property's Pkl name in place of its JSON key.
                let by_key =
                    || crate::identity::path(descriptor, identifier)?.get(properties).and_then(as_id);
                select(identifier, properties).or_else(by_key)
            });
        }
        result
    }
}

/// The id that a JSONPath, with or without its leading `$.`, selects. Several matches identify nothing.
fn select(identifier: &str, properties: &Json) -> Option<NativeId> {
    let query = if identifier.starts_with('$') { identifier.to_owned() } else { format!("$.{identifier}") };
    as_id(JsonPath::parse(&query).ok()?.query(properties).exactly_one().ok()?)
}

/// Converts a non-empty string or a number to an id.
fn as_id(value: &Json) -> Option<NativeId> {
    match value {
        Json::String(text) if !text.is_empty() => Some(text.as_str().into()),
        Json::Number(number) => Some(NativeId::new(number.to_string())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_identifier_selects_exactly_one_string_or_number() {
        let properties = json!({"Id": "a", "Deep": {"Id": 7}, "Empty": "", "Ids": ["x", "y"]});
        for (identifier, id) in [
            ("Id", Some("a")),
            ("$.Id", Some("a")),
            ("$.Deep.Id", Some("7")),
            ("Deep.Id", Some("7")),
            ("$.Ids[1]", Some("y")),
            ("$.Ids[*]", None),
            ("$.Deep", None),
            ("Empty", None),
            ("Ref", None),
            ("$[", None),
        ] {
            assert_eq!(select(identifier, &properties), id.map(NativeId::from), "{identifier}");
        }
    }
}
