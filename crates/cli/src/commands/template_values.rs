//! The values of a template's parameters, from variable files and flags.

use super::request::parameters_from_flags;
use crate::args::{Assignment, ParameterArgs, VarFiles};
use crate::context::context;
use crate::error::{CommandError, SourceText};
use formwork_client::forma::Variables;
use formwork_formation::Limits;
use serde_json::{Map, Value};

/// Merges a template's parameters from the environment, variable files and `-p`; later ones take precedence.
/// Returns `None` if none of them is given.
///
/// # Errors
/// A file cannot be read, or a parameter is malformed.
pub(super) fn template_parameters(
    template: &SourceText,
    files: &VarFiles,
    property: &[Assignment],
) -> Result<Option<Map<String, Value>>, CommandError> {
    let paths = context().var_files(&files.paths);
    let is_given = !paths.is_empty() || !property.is_empty();
    if !is_given && !Variables::are_in_environment() {
        return Ok(None);
    }
    // Variable files and the environment contribute only the parameters that the template declares.
    let document = template_value(template);
    let declared = document["parameters"].as_object().into_iter().flat_map(Map::keys).cloned().collect();
    let variables = Variables::read(&context(), &paths, declared)?;
    // Fail if a sandbox hides an environment variable, so that a parameter would silently get its default.
    variables.check_none_withheld(property, |_| false)?;
    if !document.is_null() {
        variables.check_spelling(property, |_| false)?;
        variables.warn_of_unused(&context(), "the template has no such parameter", |_| false);
    }
    let known = variables.values().filter(|(name, _)| variables.is_declared(name));
    let mut all: Map<String, Value> = known.map(|(name, value)| (name.to_owned(), value.into())).collect();
    for Assignment { name, value } in property {
        let missing =
            || CommandError::Argument(format!("the parameter `{name}` needs a value: `-p {name}=VALUE`"));
        all.insert(name.clone(), value.as_deref().ok_or_else(missing)?.into());
    }
    Ok((is_given || !all.is_empty()).then_some(all))
}

/// The parameters of a formation command: those of the environment's variable files, and the flags'.
///
/// # Errors
/// As [`template_parameters`]; or there are such files, and no template that says which of their variables it takes.
pub(super) fn formation_parameters(
    flags: &ParameterArgs,
    template: Option<&SourceText>,
) -> Result<Option<Map<String, Value>>, CommandError> {
    match template {
        Some(template) if !context().var_files(&[]).is_empty() => {
            let from_flags = parameters_from_flags(flags, Some(template))?;
            let mut all =
                template_parameters(template, &VarFiles { paths: Vec::new() }, &[])?.unwrap_or_default();
            all.extend(from_flags.unwrap_or_default());
            Ok(Some(all))
        }
        None if !context().var_files(&[]).is_empty() => Err(CommandError::Argument(
            "the environment's variable files need the template: pass `--template-file`".to_owned(),
        )),
        _ => parameters_from_flags(flags, template),
    }
}

/// Parses a template. Returns null if it is malformed, which the server reports.
pub(super) fn template_value(template: &SourceText) -> Value {
    let parsed = formwork_formation::parse(&template.name, template.text.as_bytes(), &Limits::default());
    parsed.map_or_default(|document| document.value)
}
