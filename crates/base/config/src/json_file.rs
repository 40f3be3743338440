//! Parses the JSON files of the configuration.

use crate::ConfigError;
use formwork_diagnostics::json_mistake;
use serde_json::Value;
use std::path::Path;

/// Parses a file's text, and drops the `$schema` key that editors use.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Value, ConfigError> {
    let mut document: Value = serde_json::from_str(text).map_err(|error| {
        let line = error.line();
        let column = error.column();
        ConfigError::MalformedProfiles {
            path: path.to_owned(),
            line,
            column,
            mistake: json_mistake(text, line, column),
        }
    })?;
    if let Some(members) = document.as_object_mut() {
        members.retain(|key, value| !(key == "$schema" && value.is_string()));
    }
    Ok(document)
}

/// The error for a `place` in the file at `path` that is not as `expected`.
pub(crate) fn invalid(path: &Path, place: String, expected: &'static str) -> ConfigError {
    ConfigError::InvalidProfiles { path: path.to_owned(), place, expected }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_schema_key_is_ignored() {
        let document = parse(Path::new("p.json"), r#"{"$schema": "./s.json", "local": {}}"#);
        assert_eq!(document.expect("valid"), json!({"local": {}}));
    }

    #[test]
    fn a_syntax_error_names_its_cause() {
        let error = parse(Path::new("p.json"), "// plugins\n{}").expect_err("a comment");
        assert_eq!(error.hint().as_deref(), Some("JSON has no comments"));
    }
}
