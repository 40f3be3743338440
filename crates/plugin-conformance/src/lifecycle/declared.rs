//! Reads the resources of a template, and compares their literal properties with live objects.

use formwork_model::{Json, TARGET_TYPE, same};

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
    // Any string that equals the label, or contains `${label`, counts. This may find too many.
    fn names(value: &Json, label: &str) -> bool {
        match value {
            Json::String(text) => text == label || text.contains(&format!("${{{label}")),
            Json::Array(items) => items.iter().any(|item| names(item, label)),
            Json::Object(members) => members.values().any(|member| names(member, label)),
            _ => false,
        }
    }
    let rest = without(template, label);
    ["resources", "outputs"].iter().any(|part| rest.get(part).is_some_and(|part| names(part, label)))
}

/// Describes the first declared property that differs at the object. Expressions and hidden properties are skipped.
pub(super) fn difference(declaration: &Json, shown: &Json, hidden: &dyn Fn(&str) -> bool) -> Option<String> {
    let properties = declaration.get("properties").and_then(Json::as_object).into_iter().flatten();
    properties.filter(|(name, value)| !hidden(name) && is_plain(value)).find_map(|(name, value)| match shown
        .get(name)
    {
        None if value.is_null() || is_empty(value) => None,
        None => Some(format!("`{name}` is missing")),
        Some(other) if same(value, other) => None,
        Some(other) => Some(format!("`{name}` is {other}, not {value}")),
    })
}

/// Whether a value holds no expression.
fn is_plain(value: &Json) -> bool {
    match value {
        Json::Array(items) => items.iter().all(is_plain),
        Json::Object(members) => {
            let expression = |name: &String| matches!(name.as_str(), "ref" | "sub" | "param" | "literal");
            let is_expression = members.len() == 1 && members.keys().all(expression);
            !is_expression && members.values().all(is_plain)
        }
        _ => true,
    }
}

fn is_empty(value: &Json) -> bool {
    match value {
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_is_declared_outright_is_compared_and_nothing_else() {
        let declaration = json!({ "properties": {
            "name": "a", "size": 1, "of": { "ref": "Other" }, "secret": "s", "none": null, "tags": [],
        } });
        let hidden = |name: &str| name == "secret";
        let shown = |size: Json| json!({ "name": "a", "size": size, "of": "x", "extra": true });
        assert_eq!(difference(&declaration, &shown(json!(1.0)), &hidden), None);
        assert_eq!(
            difference(&declaration, &shown(json!(2)), &hidden).as_deref(),
            Some("`size` is 2, not 1")
        );
        assert_eq!(
            difference(&declaration, &json!({ "size": 1 }), &hidden).as_deref(),
            Some("`name` is missing")
        );
    }

    #[test]
    fn who_is_mentioned_is_needed() {
        let template = json!({ "resources": {
            "A": {}, "B": { "properties": { "of": { "ref": "A" } } },
            "C": { "properties": { "text": { "sub": "see ${B.name}" } } },
        } });
        assert_eq!(["A", "B", "C"].map(|label| is_mentioned(&template, label)), [true, true, false]);
        assert_eq!(without(&template, "C")["resources"].as_object().map(serde_json::Map::len), Some(2));
    }

    #[test]
    fn targets_are_no_resources_of_a_plugin() {
        let template = json!({ "resources": { "T": { "type": "target" }, "A": { "type": "P::Q::R" } } });
        assert_eq!(resources(&template).map(|(label, _)| label).collect::<Vec<_>>(), ["A"]);
    }
}
