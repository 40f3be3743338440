//! Keeps the mask that `resolved_parameters` shows from taking the place of a secret, when a client sends it back.

use crate::records::formations::notes::NO_ECHO;
use formwork_core_model::{Catalog, Diagnostic, ErrorCode, Expr, Json, Path};
use formwork_formation::{Supplied, Template};
use formwork_secret::for_each_text;
use formwork_services::error::ControlError;

/// Treats the mask as omitted for a secret parameter that then keeps its previous value.
///
/// # Errors
/// `VALIDATION_FAILED` if the mask is passed for any other secret parameter.
pub(super) fn drop_masks(
    template: &Template,
    catalog: &dyn Catalog,
    supplied: &mut Supplied,
) -> Result<(), ControlError> {
    let mut refused = Vec::new();
    for (name, parameter) in template.parameters() {
        let is_mask = supplied.values.get(&**name).is_some_and(|value| value == NO_ECHO);
        if !is_mask || !(parameter.no_echo || is_used_in_secret(template, catalog, name)) {
            continue;
        }
        // With a default, an omitted parameter would lose its value too.
        if parameter.use_previous_value && parameter.default.is_none() {
            supplied.values.shift_remove(&**name);
            continue;
        }
        let path = Path::of(["parameters", name]);
        let place = template.source().key_place(&path);
        let message =
            format!("Parameter '{name}' is `{NO_ECHO}`, the mask that is shown in place of its value");
        let hint =
            "pass the real value. To keep the present one, declare `use_previous_value` and no `default`";
        refused.push(Diagnostic::error(ErrorCode::InvalidValue, path, message).at(place).hint(hint));
    }
    if refused.is_empty() {
        return Ok(());
    }
    Err(ControlError::validation("Invalid parameters").with_diagnostics(refused))
}

/// Whether a property that its type makes secret uses a parameter, with `param` or in a `sub`.
fn is_used_in_secret(template: &Template, catalog: &dyn Catalog, name: &str) -> bool {
    let placeholder = format!("${{{name}}}");
    let mut is_used = false;
    for (label, type_name) in template.resources() {
        let Some(rules) = catalog.get(type_name) else { continue };
        let properties = &with_placeholders(&template.raw()["resources"][label.as_str()]["properties"]);
        let mut paths = formwork_planner::secret_paths(&*rules, &Path::root(), properties);
        paths.extend(rules.sensitive(&Expr::Plain(properties.clone())));
        for value in paths.iter().filter_map(|path| path.get(properties)) {
            for_each_text(value, &mut |text| is_used |= text.contains(&placeholder));
        }
    }
    is_used
}

/// A value with a string such as `${Name}` for each `param` and `sub`, since a type finds its credentials among strings.
fn with_placeholders(value: &Json) -> Json {
    match value {
        Json::Array(items) => items.iter().map(with_placeholders).collect(),
        Json::Object(members) => match (members.len(), &value["param"], &value["sub"]) {
            (1, Json::String(name), _) => format!("${{{name}}}").into(),
            (1, _, Json::String(text)) => text.as_str().into(),
            _ => members.iter().map(|(key, member)| (key.clone(), with_placeholders(member))).collect(),
        },
        scalar => scalar.clone(),
    }
}
