//! Warns when `--parameter` or `--env-file` does not set what its user probably expects.

use crate::args::ParameterArgs;
use crate::error::SourceText;
use crate::ui::say;
use formwork_client::env_file::EnvFile;
use formwork_diagnostics::clean;
use formwork_formation::{Limits, parse};
use serde_json::{Map, Value};

/// Prints the warnings for the parameters that the flags resolved to. No warning quotes a value.
pub(super) fn print(
    arguments: &ParameterArgs,
    file: &EnvFile,
    resolved: Option<&Map<String, Value>>,
    template: Option<&SourceText>,
) {
    let is_set = |name: &str| resolved.is_some_and(|values| values.contains_key(name));
    let given = arguments.parameter.iter().map(|given| given.expose().as_str());
    // The `--parameter` flags that got no value, each with the variable after its `=@`, if any.
    let unset: Vec<(&str, Option<&str>)> = given
        .map(|text| {
            text.split_once('=').map_or((text, None), |(name, value)| (name, value.strip_prefix('@')))
        })
        .filter(|(name, _)| !is_set(name))
        .collect();
    if unset.is_empty() && arguments.env_file.is_none() {
        return;
    }
    let declared = template.map_or_default(declared_parameters);
    let mut warnings: Vec<String> = unset
        .iter()
        .filter_map(|(name, variable)| unset_variable(name, *variable, declared.get(*name)))
        .collect();
    if let Some(path) = &arguments.env_file {
        let path = path.display();
        // An env file sets nothing by itself, so name the parameters that it defines in vain.
        let ignored: Vec<&String> =
            declared.keys().filter(|name| file.get(name).is_some() && !is_set(name)).collect();
        if ignored.is_empty() && arguments.parameter.is_empty() {
            warnings.push(format!("`{path}` is not used: only `--parameter NAME` reads a value from it"));
        }
        warnings.extend(ignored.iter().map(|name| {
            format!(
                "`{path}` defines the parameter `{name}`, but its value is not used: add `--parameter {name}`"
            )
        }));
        let is_used = |value: &str| resolved.is_some_and(|values| values.values().any(|used| used == value));
        warnings.extend(file.warnings(is_used).iter().map(|warning| format!("`{path}`, {warning}")));
    }
    for warning in warnings {
        say(format_args!("warning: {}", clean(&warning)));
    }
}

/// The warning for `--parameter NAME=@VARIABLE`, or for `--parameter NAME` if there is no `variable`, when the
/// variable is not set.
fn unset_variable(name: &str, variable: Option<&str>, declaration: Option<&Value>) -> Option<String> {
    let has = |flag: &str| declaration.is_some_and(|declaration| declaration[flag] == true);
    let effect = match declaration {
        Some(declaration) if declaration["default"].is_string() => "gets its default",
        // Leaving the variable unset is the documented way to keep a stored value.
        _ if has("use_previous_value") => return None,
        _ => "is left out",
    };
    let Some(variable) = variable else {
        return Some(format!("the variable `{name}` is not set, so the parameter `{name}` {effect}"));
    };
    // The text after `@` may be a password that was meant literally.
    let variable = if declaration.is_none() || has("no_echo") {
        "after `@`".to_owned()
    } else {
        format!("`{variable}`")
    };
    Some(format!(
        "the variable {variable} is not set, so the parameter `{name}` {effect}. For a value that begins with `@`, \
         put it in a variable or use `--parameters`"
    ))
}

/// The template's parameter declarations; none if it does not parse, which the server reports.
pub(super) fn declared_parameters(template: &SourceText) -> Map<String, Value> {
    let document = parse(&template.name, template.text.as_bytes(), &Limits::default()).ok();
    document.and_then(|document| document.value.get("parameters")?.as_object().cloned()).unwrap_or_default()
}
