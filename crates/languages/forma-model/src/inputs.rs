//! A summary of the variables that a forma was evaluated with. It tells whether a new stack label comes from a rename,
//! or from evaluating the same file for another environment.

use crate::{Forma, Stack, VariableView};
use formwork_core_model::json::for_each_scalar;
use formwork_core_model::{Json, as_text, canonical_bytes, sha256_hex};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most values that are looked for in one label.
const MAX_VALUES: usize = 64;

/// A summary of a forma's variables. The values may be secret, so the state keeps only a keyed digest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct SourceInputs {
    /// The digest of all names and values.
    pub digest: String,
    /// For each stack, the values that appear in its label. A stack is left out if its label may depend on the
    /// variables in another way.
    labels: BTreeMap<String, Vec<String>>,
}

impl SourceInputs {
    /// Summarises a forma's variables. `given` holds the properties and environment variables that it has read.
    pub fn from_forma(forma: &Forma, given: &BTreeMap<String, String>) -> Self {
        // A new password does not make another environment, and no label depends on it.
        let mut given = given.clone();
        for property in forma.properties.values().filter(|property| VariableView(property).is_sensitive()) {
            given.remove(&format!("prop:{}", as_text(&property["Flag"])));
        }
        let mut declared = Vec::new();
        forma
            .properties
            .values()
            .for_each(|property| add_scalars(VariableView(property).value(), &mut declared));
        let in_label = |stack: &Stack| {
            let values = given.values().chain(&declared);
            let found: Vec<String> = values.filter(|value| has_word(&stack.label, value)).cloned().collect();
            let is_fixed =
                (given.is_empty() && forma.properties.is_empty()) || has_literal_label(forma, stack);
            (is_fixed || !found.is_empty()).then(|| (stack.label.to_string(), found))
        };
        Self {
            digest: sha256_hex(&canonical_bytes(&serde_json::json!(given))),
            labels: forma.stacks.iter().filter_map(in_label).collect(),
        }
    }

    /// Whether the same variables could have given the declared stack `label` the label `other`.
    pub fn could_rename(&self, label: &str, other: &str) -> bool {
        self.labels
            .get(label)
            .is_some_and(|values| values.iter().take(MAX_VALUES).all(|value| has_word(other, value)))
    }
}

impl Forma {
    /// The value of each property as a string, by its flag.
    pub fn property_values(&self) -> BTreeMap<String, String> {
        let value = |name: &str, property: &Json| {
            let value = property.get("Value").filter(|value| !value.is_null())?;
            Some((VariableView(property).flag().unwrap_or(name).to_owned(), as_text(value)))
        };
        self.properties.iter().filter_map(|(name, property)| value(name, property)).collect()
    }
}

/// Adds the strings, numbers and Booleans of a value, at any depth.
pub(crate) fn add_scalars(value: &Json, found: &mut Vec<String>) {
    for_each_scalar(value, &mut |scalar| found.extend((!scalar.is_null()).then(|| as_text(scalar))));
}

/// Whether a label contains a value, in any case, and not as part of a longer word.
fn has_word(label: &str, value: &str) -> bool {
    let label = label.to_lowercase();
    let value = value.to_lowercase();
    let is_apart = |(at, _): (usize, &str)| {
        !label[..at].ends_with(char::is_alphanumeric)
            && !label[at + value.len()..].starts_with(char::is_alphanumeric)
    };
    !value.is_empty() && label.match_indices(value.as_str()).any(is_apart)
}

/// Whether a stack's label is written as a plain string literal, so that no variable can affect it.
fn has_literal_label(forma: &Forma, stack: &Stack) -> bool {
    let source = &forma.source_map;
    let code = source.node(&stack.path.key("Label")).and_then(|node| {
        let file = source.files.get(usize::from(node.span.file))?;
        file.text.get(node.span.start as usize..node.span.end as usize)
    });
    code.is_some_and(|code| code == format!("\"{}\"", stack.label))
}

#[cfg(test)]
mod tests {
    use super::has_word;

    #[test]
    fn a_value_counts_only_as_a_whole_word_of_a_label() {
        for (label, value, expected) in [
            ("site-prod", "prod", true),
            ("SITE_PROD", "prod", true),
            ("pr-12-site", "pr-12", true),
            ("site-preprod", "prod", false),
            ("pr-123", "pr-12", false),
            ("site", "", false),
        ] {
            assert_eq!(has_word(label, value), expected, "{value} in {label}");
        }
    }
}
