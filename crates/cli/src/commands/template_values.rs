//! The values of a template's parameters, from variable files and flags.

use super::request::parameter_bag;
use crate::args::{Assignment, ParameterArgs, VarFiles};
use crate::context::context;
use crate::error::{CommandError, SourceText};
use formwork_client::forma::Variables;
use formwork_formation::Limits;
use serde_json::{Map, Value};

/// Merges a template's parameters from variable files, `-p` and `--parameter`; later ones take precedence. Returns
/// `None` if none of them is given.
///
/// # Errors
/// A file cannot be read, or a parameter is malformed.
pub(super) fn template_parameters(
    template: &SourceText,
    (files, property): (&VarFiles, &[Assignment]),
    flags: &ParameterArgs,
) -> Result<Option<Map<String, Value>>, CommandError> {
    let from_flags = parameter_bag(flags, Some(template))?;
    if files.paths.is_empty() && property.is_empty() {
        return Ok(from_flags);
    }
    let document = template_value(template);
    let declared = document["parameters"].as_object().into_iter().flat_map(Map::keys).cloned().collect();
    let variables = Variables::read(&context(), &files.paths, declared)?;
    if !document.is_null() {
        variables.warn_of_unused(&context(), "the template has no such parameter", |_| false);
    }
    let known = variables.values().filter(|(name, _)| variables.is_declared(name));
    let mut all: Map<String, Value> = known.map(|(name, value)| (name.to_owned(), value.into())).collect();
    for Assignment { name, value } in property {
        let missing =
            || CommandError::Argument(format!("the parameter `{name}` needs a value: `-p {name}=VALUE`"));
        all.insert(name.clone(), value.as_deref().ok_or_else(missing)?.into());
    }
    all.extend(from_flags.unwrap_or_default());
    Ok(Some(all))
}

/// Parses a template. Returns null if it is malformed, which the server reports.
pub(super) fn template_value(template: &SourceText) -> Value {
    let parsed = formwork_formation::parse(&template.name, template.text.as_bytes(), &Limits::default());
    parsed.map(|document| document.value).unwrap_or_default()
}
