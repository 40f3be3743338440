//! Compares declared properties with a plugin's response, as a plan does.

use formwork_model::comparison::compare_hinted::{is_private, is_property_seen_as};
use formwork_model::{Json, Kind, PropertySchema, Schema, TypeName, UpdateMethod, mask, same};
use std::sync::Arc;

/// Takes a schema, the declared properties and a response, and returns the part of the response that the declaration owns.
pub type OwnPart = fn(&Schema, &Json, &Json) -> Json;

/// The hints by which the properties of a type are compared.
#[derive(Clone, Debug)]
pub struct TypeHints {
    schema: Arc<Schema>,
    own_part: Option<OwnPart>,
}

impl TypeHints {
    /// The hints of a schema.
    pub fn new(schema: Arc<Schema>) -> Self {
        Self { schema, own_part: None }
    }

    /// Compares only a part of each response, such as the own members of co-owned collections.
    #[must_use]
    pub fn with_own_part(self, own_part: OwnPart) -> Self {
        Self { own_part: Some(own_part), ..self }
    }

    /// The hints of a type of which only the unordered properties are known.
    pub(crate) fn of_sets(type_name: &TypeName, sets: &[String]) -> Self {
        let mut set = PropertySchema::new(Kind::Any, "");
        set.hint.update_method = UpdateMethod::Set;
        let properties = sets.iter().map(|name| (name.as_str().into(), set.clone())).collect();
        Self::new(Arc::new(Schema { type_name: type_name.clone(), doc: "".into(), properties }))
    }

    /// Describes the first declared property that a response lacks or has with another value. Those that are `hidden`,
    /// never returned or masked are skipped.
    pub(crate) fn difference(
        &self,
        declared: &Json,
        shown: &Json,
        hidden: &dyn Fn(&str) -> bool,
    ) -> Option<String> {
        let own = self.own_part.map(|own_part| own_part(&self.schema, declared, shown));
        let shown = own.as_ref().unwrap_or(shown);
        for (name, value) in declared.as_object().into_iter().flatten() {
            let property = self.schema.property(name);
            if hidden(name) || *value == mask() || property.is_some_and(|property| is_private(&property.hint))
            {
                continue;
            }
            let matches = |seen: &Json| match property {
                Some(property) => is_property_seen_as(property, value, seen),
                None => same(value, seen),
            };
            // A service may leave out a value that is empty, or that has only keys which it never returns.
            let empty = [Json::Null, Json::Array(Vec::new()), Json::Object(serde_json::Map::new())];
            match shown.get(name) {
                Some(seen) if !matches(seen) => return Some(format!("`{name}` is {seen}, not {value}")),
                None if !empty.iter().any(matches) => return Some(format!("`{name}` is missing")),
                _ => {}
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// The difference in a property `p` that has this hint, and these hints of its keys.
    fn difference(hint: &Json, keys: &Json, declared: &Json, shown: &Json) -> Option<String> {
        let property = PropertySchema {
            hint: serde_json::from_value(hint.clone()).expect("a hint"),
            within: Some(serde_json::from_value(json!({ "named": keys })).expect("hints")),
            ..PropertySchema::new(Kind::Any, "")
        };
        let properties = [("p".into(), property)].into_iter().collect();
        let schema = Schema { type_name: "A::B::C".into(), doc: "".into(), properties };
        TypeHints::new(Arc::new(schema)).difference(
            &json!({ "p": declared }),
            &json!({ "p": shown }),
            &|_| false,
        )
    }

    #[test]
    fn each_hint_accepts_another_spelling_but_not_another_value() {
        let by_key = UpdateMethod::EntitySet(formwork_model::IndexBy(formwork_model::Path::of(["k"])));
        let [one, two, other] = [json!({ "k": 1 }), json!({ "k": 2 }), json!({ "k": 2, "v": 0 })];
        let none = json!({});
        for (hint, keys, [declared, right, wrong]) in [
            (json!({ "format": "json" }), &none, [json!("[1, 2]"), json!("[1,2]"), json!("[2,1]")]),
            (
                json!({ "update_method": UpdateMethod::Set }),
                &none,
                [json!([1, 2]), json!([2, 1]), json!([1, 1])],
            ),
            (
                json!({ "update_method": UpdateMethod::Array }),
                &none,
                [json!([1, 2]), json!([1.0, 2]), json!([2, 1])],
            ),
            (
                json!({ "update_method": by_key }),
                &none,
                [json!([one, two]), json!([two, one]), json!([other, one])],
            ),
            (
                json!({}),
                &json!({ "v": { "hint": { "write_only": true } } }),
                [other.clone(), two.clone(), one.clone()],
            ),
            (
                json!({}),
                &json!({ "v": { "hint": { "has_provider_default": true } } }),
                [two.clone(), other.clone(), one.clone()],
            ),
        ] {
            assert_eq!(difference(&hint, keys, &declared, &right), None, "{hint} {keys}");
            let expected = format!("`p` is {wrong}, not {declared}");
            assert_eq!(difference(&hint, keys, &declared, &wrong), Some(expected), "{hint} {keys}");
        }
    }

    #[test]
    fn only_empty_and_hidden_properties_may_be_missing() {
        let hints = TypeHints::of_sets(&"A::B::C".into(), &["set".to_owned()]);
        let declared = json!({ "none": null, "tags": [], "secret": "s", "set": [1, 2], "name": "a" });
        let difference = |shown: Json| hints.difference(&declared, &shown, &|name| name == "secret");
        assert_eq!(difference(json!({ "set": [2, 1], "name": "a", "extra": true })), None);
        assert_eq!(difference(json!({ "set": [1, 2] })).as_deref(), Some("`name` is missing"));
    }
}
