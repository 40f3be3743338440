//! Detects which of Formwork's two source languages a file is in: a forma (Pkl) or a template (YAML or JSON).

use crate::error::CommandError;
use formwork_client::files::{self, extension};
use formwork_client::forma::DECLARING;
use serde::de::IgnoredAny;
use std::collections::HashMap;
use std::path::Path;

/// The language of a source file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    /// A Pkl module, or an evaluated forma in JSON.
    Forma,
    /// A template in YAML or JSON.
    Template,
}

impl Language {
    /// Detects a file's language; `-` is a template on standard input. JSON is classified by its top-level keys. If
    /// they are inconclusive, it is a template only if the command names a formation.
    pub(super) fn from_file(file: &Path, names_formation: bool) -> Self {
        let otherwise = if names_formation { Self::Template } else { Self::Forma };
        match extension(file).as_deref() {
            Some("yaml" | "yml") => Self::Template,
            // A pipe can be read only once.
            Some("json") if file.is_file() => {
                files::text(file).ok().and_then(|text| Self::of_json(&text)).unwrap_or(otherwise)
            }
            Some("pkl") => Self::Forma,
            _ if file.as_os_str() == "-" => Self::Template,
            _ => otherwise,
        }
    }

    /// Classifies JSON by its top-level keys; `None` if it is invalid or they are inconclusive.
    fn of_json(text: &str) -> Option<Self> {
        #[expect(clippy::zero_sized_map_values, reason = "a set would be read from an array")]
        let keys: HashMap<String, IgnoredAny> = serde_json::from_str(text).ok()?;
        if DECLARING.iter().any(|key| keys.contains_key(*key)) {
            return Some(Self::Forma);
        }
        keys.contains_key("resources").then_some(Self::Template)
    }
}

/// Rejects files that users of Terraform pass where a forma is expected.
///
/// # Errors
/// The file is Terraform's source, or a saved plan.
pub(super) fn reject_other_files(file: &Path) -> Result<(), CommandError> {
    let is_json = || file.is_file() && files::text(file).is_ok_and(|text| text.starts_with('{'));
    let name = file.display();
    let program = crate::args::program();
    let message = match extension(file).as_deref() {
        Some("tf" | "tofu") => format!(
            "cannot read `{name}`: Terraform's language is not supported. To move to Formwork, run `{program} \
             import terraform STATE_FILE`"
        ),
        Some("pkl") => return Ok(()),
        _ if is_json() => format!("`{name}` is not a forma. To apply a saved plan, pass it with `--plan`"),
        _ => return Ok(()),
    };
    Err(CommandError::Unavailable(message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_is_told_apart_by_its_top_level_keys() {
        for (text, expected) in [
            (r#"{"Resources": []}"#, Some(Language::Forma)),
            (r#"{"Stacks": [], "resources": {}}"#, Some(Language::Forma)),
            (r#"{"resources": {"Stacks": {}}}"#, Some(Language::Template)),
            (r#"{"name": "a package"}"#, None),
            (r#"{"resources": "#, None),
        ] {
            assert_eq!(Language::of_json(text), expected, "{text}");
        }
    }
}
