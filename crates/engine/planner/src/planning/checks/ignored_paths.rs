//! Checks the paths of `ignoreChanges` against the declared values. A front end checks them against types, and knows none
//! for a free-form value, a module's input or a nested property in a template.

use super::Checks;
use crate::planning::case::DeclaredResource;
use formwork_core_model::{ErrorCode, Expr, Ownership, Segment, Selector, Subject};

impl Checks<'_, '_> {
    /// Rejects each path that splits a declared key at its dots, or leads into a declared value without parts.
    pub(crate) fn reject_unmatchable_paths(&mut self, case: &DeclaredResource<'_, '_>) {
        let resource = case.resource();
        // A patch and a rollback repeat stored paths, which they cannot correct.
        let is_patch = self.index.stack(case.node.stack).ownership == Ownership::Additive;
        if is_patch || Subject::at(&resource.path).is_some() {
            return;
        }
        for pattern in &resource.metadata.lifecycle().ignore_changes {
            let Some(hint) = correction(&resource.properties, pattern.selectors()) else { continue };
            let text = format!("The ignored path `{pattern}` of `{}` can never match", resource.label);
            let error = self.index.resource_error(resource, ErrorCode::UnknownProperty, text);
            self.found.push(error.hint(hint));
        }
    }
}

/// Advice on a path that cannot match the declared properties. Only its leading names and keys are checked.
fn correction(properties: &Expr, selectors: &[Selector]) -> Option<String> {
    let names = selectors.iter().map_while(|selector| match selector {
        Selector::Name(name) | Selector::Key(name) => Some(&**name),
        Selector::Index(_) | Selector::Each => None,
    });
    let names: Vec<&str> = names.collect();
    let child = |value: &Expr, key: &str| value.child(&Segment::Key(key.into()));
    let mut value = child(properties, names.first()?)?;
    for at in 1..names.len() {
        let parent = names[..at].join(".");
        if value.as_plain().is_some_and(|plain| plain.is_string() || plain.is_number() || plain.is_boolean())
        {
            return Some(format!("`{parent}` has no parts, so ignore all of it"));
        }
        let next = child(&value, names[at]);
        let mut dotted = (at + 2..=names.len()).map(|end| names[at..end].join("."));
        if next.as_ref().is_none_or(|next| next.members().is_none())
            && let Some(key) = dotted.find(|key| child(&value, key).is_some())
        {
            return Some(format!("a key with dots goes in brackets: `{parent}[\"{key}\"]`"));
        }
        value = next?;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::PathPattern;
    use serde_json::json;

    fn correction_of(path: &str) -> Option<String> {
        let tags =
            json!({ "app": "a", "app.io/name": "b", "x.io/y": "c", "deep": { "er": 1 }, "deep.er": 2 });
        let properties =
            Expr::Plain(json!({ "inputs": { "tags": tags, "none": null }, "text": "t", "list": [1] }));
        correction(&properties, path.parse::<PathPattern>().expect(path).selectors())
    }

    #[test]
    fn a_key_that_is_split_at_its_dots_gets_its_spelling() {
        for key in ["app.io/name", "x.io/y"] {
            let spelling = format!("a key with dots goes in brackets: `inputs.tags[\"{key}\"]`");
            assert_eq!(correction_of(&format!("inputs.tags.{key}")), Some(spelling));
        }
    }

    #[test]
    fn a_path_cannot_lead_into_a_string() {
        assert_eq!(correction_of("text.part").as_deref(), Some("`text` has no parts, so ignore all of it"));
    }

    #[test]
    fn a_path_may_name_values_that_are_not_declared() {
        let paths = ["inputs.tags.other", "inputs.tags.new.key", "inputs.none.a", "inputs.tags.deep.er"];
        for path in
            paths.into_iter().chain(["list.0.a", "list[*].a", "other.a", "*", r#"inputs.tags["x.io/y"]"#])
        {
            assert_eq!(correction_of(path), None, "{path}");
        }
    }
}
