//! Shows a reference to a new object as the value that the same plan declares for it, such as the name of a role.
//!
//! The steps treat that value as unknown, since that is how a resource follows a replaced object of the same name. So does
//! machine output.

use super::partial_text::{self, PARTS};
use super::{literal, output_references};
use formwork_api::view::{Change, Plan};
use formwork_api::{PropertyChange, ShownAction};
use formwork_model::MODULE_TYPE;
use serde_json::{Value, json};
use std::collections::HashMap;

/// Replaces the unknown values that the plan declares.
///
/// It is not for the plan of a past operation. That lacks the text around its references, so a string that only contains
/// one would pass for the reference itself.
pub(crate) fn fill_in(planned: &mut Plan) {
    let positions = positions(&planned.changes);
    // A change comes after those that it refers to, so a value is passed along a chain of references.
    for at in 0..planned.changes.len() {
        let Some(mut properties) = planned.changes[at].details.properties.take() else { continue };
        let sources = Sources { changes: &planned.changes, positions: &positions };
        let desired = planned.changes[at].diff.as_ref().map_or(&Value::Null, |diff| &diff.desired);
        for property in &mut properties {
            if !property.partial_texts.is_empty() {
                *property = partial_text::merged(property);
            }
            if let Some(after) = &mut property.after {
                sources.fill(after, Some(&desired[&property.name]));
            }
        }
        planned.changes[at].details.properties = Some(properties);
    }
    let sources = Sources { changes: &planned.changes, positions: &positions };
    for setting in planned.settings.iter_mut().filter(|setting| setting.kind == "output") {
        setting.change = output_references::marked(setting);
        if let Some(after) = &mut setting.change.after {
            sources.fill(after, None);
        }
    }
}

/// The position of each change, by the names that references have for it; `None` if several have that name.
fn positions(changes: &[Change]) -> HashMap<String, Option<usize>> {
    let mut positions = HashMap::new();
    for (at, change) in changes.iter().enumerate() {
        let in_stack = change.stack.iter().map(|stack| format!("{stack}/{}", change.logical_id));
        for name in in_stack.chain([change.logical_id.clone()]) {
            positions.entry(name).and_modify(|position| *position = None).or_insert(Some(at));
        }
    }
    positions
}

/// The changes that references can name.
struct Sources<'a> {
    changes: &'a [Change],
    positions: &'a HashMap<String, Option<usize>>,
}

impl Sources<'_> {
    /// Fills in a value at any depth. `declared` is the same part of the declaration, if the value may differ from that, as
    /// one that a provider has reordered does.
    fn fill(&self, value: &mut Value, declared: Option<&Value>) {
        if let Some(parts) = value.get(PARTS).and_then(Value::as_array) {
            *value = self.filled_text(parts);
        } else if let Some(name) = only_reference(value) {
            if declared.is_none_or(|declared| declared["ref"] == name)
                && let Some(known) = self.value_of(name)
            {
                *value = known.clone();
            }
        } else if let Value::Array(items) = value {
            for (at, item) in items.iter_mut().enumerate() {
                self.fill(item, declared.map(|declared| &declared[at]));
            }
        } else if let Value::Object(members) = value {
            for (key, member) in members {
                self.fill(member, declared.map(|declared| &declared[key]));
            }
        }
    }

    /// A partly known string with the declared values in it. It may be JSON or YAML, so only those are put in that no
    /// format escapes.
    fn filled_text(&self, parts: &[Value]) -> Value {
        // This stands for the encoded text. Without an unknown part in it, it would pass for the value itself.
        if parts.iter().filter_map(|part| part["text"].as_str()).any(|text| text.contains("base64(")) {
            return json!({ PARTS: parts });
        }
        let is_plain = |text: &&str| {
            text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:@".contains(letter))
        };
        let filled = |part: &Value| {
            let known = part["unknown"].as_str().and_then(|name| self.value_of(name)?.as_str());
            known.filter(is_plain).map_or_else(|| part.clone(), |text| json!({ "text": text }))
        };
        let parts: Vec<Value> = parts.iter().map(filled).collect();
        let whole: Option<String> = parts.iter().map(|part| part["text"].as_str()).collect();
        whole.map_or_else(|| json!({ PARTS: parts }), Value::from)
    }

    /// The declared value that a reference such as `site/role.name` names, if it is a scalar of a plugin's new object.
    fn value_of(&self, reference: &str) -> Option<&Value> {
        // A label can have dots too, and alone it names the object's id.
        if self.positions.contains_key(reference) {
            return None;
        }
        let (position, path) = reference
            .match_indices('.')
            .rev()
            .find_map(|(at, _)| Some((*self.positions.get(&reference[..at])?, &reference[at + 1..])))?;
        let source = &self.changes[position?];
        let is_new = matches!(source.effect.shown_action, ShownAction::Create | ShownAction::Replace);
        // The outputs of a module and of a type without a plugin are unrelated to their inputs.
        if !is_new || source.resource_type == MODULE_TYPE || !source.resource_type.contains("::") {
            return None;
        }
        let mut keys = path.split('.');
        let name = keys.next()?;
        let property = match source.details.properties.iter().flatten().find(|property| property.name == name)
        {
            Some(property) => property.after.as_ref()?,
            None => source.diff.as_ref()?.desired.get(name)?,
        };
        let value = keys.try_fold(property, |value, key| literal::members(value)?.get(key))?;
        match value {
            // A reference may select a part of a string of JSON, which its name does not tell.
            Value::String(text) if text.trim_start().starts_with(['{', '[']) => None,
            Value::String(_) | Value::Number(_) | Value::Bool(_) => Some(value),
            _ => None,
        }
    }
}

/// The name of the reference, if a value is the placeholder of just one, and will not be secret.
fn only_reference(value: &Value) -> Option<&str> {
    let members = value.as_object().filter(|members| members.len() == 1)?;
    match members.get(PropertyChange::UNKNOWN)?.as_array()?.as_slice() {
        [only] => only.as_str(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The value that is shown for a property which refers to `s/app`.
    fn shown(mut property: Value, declared: &Value) -> String {
        property["name"] = "to".into();
        let role =
            json!({ "name": "app", "limit": 5, "password": { "no_echo": true }, "rules": r#"{"a":1}"# });
        let create = |label: &str, desired: &Value| json!({"stack": "s", "logical_id": label, "resource_type": "PG::Server::Role", "action": "create", "diff": {"desired": desired}});
        let mut user = create("user", &json!({ "to": declared }));
        user["properties"] = json!([property]);
        let mut planned: Plan = crate::ui::sample_plan(&json!({ "changes": [create("app", &role), user] }));
        fill_in(&mut planned);
        let properties = planned.changes[1].details.properties.as_ref().expect("properties");
        literal::inline(properties[0].after.as_ref().expect("it is set"))
    }

    fn shown_reference(name: &str) -> String {
        shown(json!({ "after": [{ "$unknown": [name] }] }), &json!([{ "ref": name }]))
    }

    #[test]
    fn a_reference_to_a_declared_value_shows_it() {
        assert_eq!(shown_reference("s/app.name"), r#"["app"]"#);
        assert_eq!(shown_reference("s/app.limit"), "[5]");
    }

    #[test]
    fn ids_outputs_secrets_and_parts_of_json_stay_unknown() {
        for name in ["s/app", "s/app.oid", "s/app.password", "s/app.rules", "other/app.name"] {
            assert_eq!(shown_reference(name), format!("[(known after apply: {name})]"));
        }
    }

    #[test]
    fn a_value_that_is_declared_otherwise_stays_unknown() {
        let secret = shown(json!({ "after": { "$unknown": ["s/app.name"] } }), &json!({ "no_echo": true }));
        assert_eq!(secret, "(known after apply: s/app.name)");
    }

    #[test]
    fn a_text_that_will_be_encoded_stays_unknown() {
        let parts = json!([{ "text": "base64(" }, { "unknown": "s/app.name" }, { "text": ")" }]);
        let encoded = json!({ "after": { "$unknown": ["s/app.name"] }, "partial_texts": { "": parts } });
        assert_eq!(shown(encoded, &Value::Null), r#""base64((known after apply: s/app.name))""#);
    }

    #[test]
    fn a_string_keeps_its_text_and_its_other_unknown_parts() {
        let parts = json!([{ "text": "pg://" }, { "unknown": "s/app.name" }, { "text": "@" }, { "unknown": "s/app.oid" }]);
        let url =
            json!({ "after": { "$unknown": ["s/app.name", "s/app.oid"] }, "partial_texts": { "": parts } });
        assert_eq!(shown(url, &Value::Null), r#""pg://app@(known after apply: s/app.oid)""#);
    }
}
