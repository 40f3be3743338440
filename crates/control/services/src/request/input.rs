//! The templates, parameters and names in requests.

use crate::error::ControlError;
use formwork_core_model::{Diagnostics, Json, name_problem};
use formwork_formation::{Document, Limits, Supplied, document_from_json, parse};
use std::fmt;

/// A JSON object.
pub type JsonMap = serde_json::Map<String, Json>;

/// The values of a request's parameters, by name. They may be secret: `Debug` shows only their names.
#[derive(Clone, Default)]
pub struct Parameters(pub JsonMap);

impl fmt::Debug for Parameters {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

/// An unparsed template. It may contain credentials, so `Debug` omits its content.
#[derive(Clone)]
pub enum TemplateInput {
    /// As text, JSON or YAML.
    Text {
        /// Its name in error messages.
        name: String,
        /// The text.
        text: String,
    },
    /// As a JSON value.
    Json(Json),
}

impl fmt::Debug for TemplateInput {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text { name, .. } => {
                formatter.debug_struct("Text").field("name", name).finish_non_exhaustive()
            }
            Self::Json(_) => formatter.debug_struct("Json").finish_non_exhaustive(),
        }
    }
}

impl TemplateInput {
    /// Parses the template into a document with source locations.
    ///
    /// # Errors
    /// The problems found in the text.
    pub fn document(&self, limits: &Limits) -> Result<Document, Diagnostics> {
        match self {
            Self::Text { name, text } => parse(name, text.as_bytes(), limits),
            Self::Json(value) => Ok(document_from_json("template", value)),
        }
    }
}

/// The parameters of a request.
pub fn supplied(parameters: Option<&Parameters>, is_update: bool) -> Supplied {
    let given = parameters.into_iter().flat_map(|Parameters(values)| values);
    let values = given.map(|(name, value)| (name.clone(), value.clone())).collect();
    Supplied { values, is_update }
}

/// Checks that static metadata is an object without expressions. Only a template's `metadata` block is substituted.
pub fn check_metadata(metadata: Option<&Json>) -> Result<(), ControlError> {
    let Some(metadata) = metadata else { return Ok(()) };
    if !metadata.is_object() {
        return Err(ControlError::validation("`metadata` must be an object or null"));
    }
    let found = formwork_formation::check_static_metadata(metadata);
    if found.is_empty() {
        return Ok(());
    }
    let text = found.iter().map(|diagnostic| diagnostic.message.as_str()).collect::<Vec<_>>().join("; ");
    Err(ControlError::new(
        formwork_core_model::ErrorCode::FormationInvalidMetadata,
        format!("Invalid formation metadata: {text}"),
    )
    .with_diagnostics(found))
}

/// Validates the name of a formation, project or token.
pub fn check_name(name: &str) -> Result<(), ControlError> {
    check_text("name", name, 255)
}

/// Validates a human-readable name. `field` is the request field that errors mention.
pub fn check_text(field: &str, name: &str, longest: usize) -> Result<(), ControlError> {
    if name.trim().is_empty() || name.chars().count() > longest {
        return Err(ControlError::validation(format!("`{field}` must have 1 to {longest} characters")));
    }
    let refuse = |problem| Err(ControlError::validation(format!("`{field}` {problem}")));
    name_problem(name).map_or(Ok(()), refuse)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printing_what_came_in_shows_no_credential() {
        let text = TemplateInput::Text { name: "site.yaml".to_owned(), text: "canary".to_owned() };
        let parameters = Parameters([("Key".to_owned(), Json::from("canary"))].into_iter().collect());
        let shown = format!("{text:?} {:?} {parameters:?}", TemplateInput::Json("canary".into()));
        assert_eq!(shown, r#"Text { name: "site.yaml", .. } Json { .. } {"Key"}"#);
    }
}
