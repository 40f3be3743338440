//! Reads the resources of a template.

use formwork_model::{Json, TARGET_TYPE};

/// The label and declaration of each resource of a template, except its targets.
pub fn resources(template: &Json) -> impl Iterator<Item = (&str, &Json)> {
    let members = template.get("resources").and_then(Json::as_object).into_iter().flatten();
    let is_target = |declaration: &Json| declaration.get("type").and_then(Json::as_str) == Some(TARGET_TYPE);
    members
        .filter(move |(_, declaration)| !is_target(declaration))
        .map(|(label, declaration)| (label.as_str(), declaration))
}

/// A copy of a template without the resource `label`.
pub(super) fn without(template: &Json, label: &str) -> Json {
    let mut template = template.clone();
    if let Some(resources) = template.get_mut("resources").and_then(Json::as_object_mut) {
        resources.remove(label);
    }
    template
}

/// Whether another resource, or an output, of a template may refer to a resource.
pub(super) fn is_mentioned(template: &Json, label: &str) -> bool {
    // Any string that is the label or one of its attributes, or contains `${label`, counts. This may find too many.
    fn names(value: &Json, label: &str) -> bool {
        match value {
            Json::String(text) => {
                text == label
                    || text.starts_with(&format!("{label}."))
                    || text.contains(&format!("${{{label}"))
            }
            Json::Array(items) => items.iter().any(|item| names(item, label)),
            Json::Object(members) => members.values().any(|member| names(member, label)),
            _ => false,
        }
    }
    let rest = without(template, label);
    ["resources", "outputs"].iter().any(|part| rest.get(part).is_some_and(|part| names(part, label)))
}

/// The properties of a declaration that hold no expression.
pub(super) fn literal_properties(declaration: &Json) -> Json {
    let properties = declaration.get("properties").and_then(Json::as_object).into_iter().flatten();
    let literal = properties.filter(|(_, value)| is_plain(value));
    Json::Object(literal.map(|(name, value)| (name.clone(), value.clone())).collect())
}

/// Whether a value holds no expression.
fn is_plain(value: &Json) -> bool {
    match value {
        Json::Array(items) => items.iter().all(is_plain),
        Json::Object(members) => {
            let expression =
                |name: &String| matches!(name.as_str(), "ref" | "ref_attr" | "sub" | "param" | "literal");
            let is_expression = members.len() == 1 && members.keys().all(expression);
            !is_expression && members.values().all(is_plain)
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn expressions_are_not_literal() {
        let declaration = json!({ "properties": {
            "name": "a", "of": { "ref": "Other" }, "names": [{ "ref_attr": "Other.name" }],
        } });
        assert_eq!(literal_properties(&declaration), json!({ "name": "a" }));
    }

    #[test]
    fn who_is_mentioned_is_needed() {
        let template = json!({ "resources": {
            "A": {}, "B": { "properties": { "of": { "ref": "A" } } },
            "C": { "properties": { "text": { "sub": "see ${B}" }, "of": { "ref_attr": "D.name" } } }, "D": {},
        } });
        assert_eq!(
            ["A", "B", "C", "D"].map(|label| is_mentioned(&template, label)),
            [true, true, false, true]
        );
        assert_eq!(without(&template, "C")["resources"].as_object().map(serde_json::Map::len), Some(3));
    }

    #[test]
    fn targets_are_no_resources_of_a_plugin() {
        let template = json!({ "resources": { "T": { "type": "target" }, "A": { "type": "P::Q::R" } } });
        assert_eq!(resources(&template).map(|(label, _)| label).collect::<Vec<_>>(), ["A"]);
    }
}
