//! The properties that a forma declares, and checks of the values that are passed for them.

use super::host::FormaHost;
use crate::context::Context;
use crate::error::{LoadError, UsageError};
use crate::settings::Assignment;
use formwork_core_model::ErrorCode;
use formwork_forma::Forma;
use indexmap::IndexMap;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// A typed property of a forma.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// The name that sets it, which is also its flag without the dashes.
    pub flag: String,
    /// The type of its values.
    pub type_name: String,
    /// Its doc comment.
    pub doc: Option<String>,
    /// The value if none is given.
    pub default: Option<String>,
}

impl Parameter {
    /// Whether its values are all strings, all numbers or all Booleans.
    pub fn is_scalar(&self) -> bool {
        ["String", "Int", "Float", "Boolean", "VALUE"].contains(&self.type_name.as_str())
    }
}

/// Lists the properties of a forma. The list is empty if they cannot be evaluated; loading the forma reports why.
pub fn parameters(context: &Context, file: &Path) -> Vec<Parameter> {
    parameters_or_syntax_error(context, file).unwrap_or_default()
}

/// Like [`parameters`], for a caller that may not get as far as loading the forma.
///
/// # Errors
///
/// If a syntax error keeps the properties from being listed.
pub fn parameters_or_syntax_error(context: &Context, file: &Path) -> Result<Vec<Parameter>, LoadError> {
    let Ok(host) = FormaHost::new(context, file, &[], "eval", "properties") else { return Ok(Vec::new()) };
    let error = match host.properties() {
        Ok(properties) => return Ok(described(properties)),
        Err(error) => host.failure(error),
    };
    let LoadError::Invalid { diagnostics, .. } = &error else { return Ok(Vec::new()) };
    let is_syntax = diagnostics.errors().any(|found| found.code == ErrorCode::SyntaxError);
    if is_syntax { Err(error) } else { Ok(Vec::new()) }
}

/// Converts the properties that an evaluation has rendered as JSON to [`Parameter`]s.
pub(super) fn described(properties: IndexMap<Arc<str>, Value>) -> Vec<Parameter> {
    let text = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    };
    let parameter = |(name, property): (Arc<str>, Value)| Parameter {
        flag: text(&property["Flag"]).unwrap_or_else(|| name.to_string()),
        type_name: text(&property["Type"]).unwrap_or_else(|| "VALUE".to_owned()),
        doc: text(&property["Description"]),
        default: text(&property["Default"]),
    };
    properties.into_iter().map(parameter).collect()
}

/// The flag of a property that a forma declares.
fn flag_of(name: &str, property: &Value) -> String {
    property["Flag"].as_str().unwrap_or(name).to_owned()
}

/// Rejects a property that has no value, which means `true`, unless it is a Boolean.
pub(super) fn require_values(context: &Context, file: &Path, given: &[Assignment]) -> Result<(), UsageError> {
    let bare: Vec<&str> =
        given.iter().filter(|given| given.value.is_none()).map(|given| given.name.as_str()).collect();
    if bare.is_empty() {
        return Ok(());
    }
    let mut declared = parameters(context, file).into_iter();
    let lacking = declared.find(|known| known.type_name != "Boolean" && bare.contains(&known.flag.as_str()));
    lacking.map_or(Ok(()), |known| Err(UsageError::MissingValue { name: known.flag }))
}

/// Rejects a property that the forma neither declares nor has read, since it would change nothing.
pub(super) fn require_known(host: &FormaHost, forma: &Forma, given: &Assignment) -> Result<(), UsageError> {
    let known: Vec<String> = forma
        .properties
        .iter()
        .map(|(name, property)| flag_of(name, property))
        .chain(host.root_variables())
        .collect();
    if known.contains(&given.name) || host.asked_for(&given.name) {
        return Ok(());
    }
    Err(UsageError::UnknownProperty { name: given.name.clone(), known })
}

/// One assignment for each of the values.
pub(super) fn assigned(values: BTreeMap<String, String>) -> Vec<Assignment> {
    values.into_iter().map(|(name, value)| Assignment { name, value: Some(value) }).collect()
}
