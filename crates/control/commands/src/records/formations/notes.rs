//! Builds the notes that the history stores with a template's plan: its parameters, and the source lines of properties.

use formwork_core_model::{Catalog, Desired, Json, Plan, Step};
use formwork_deploy::shared::history::{Literals, Notes, shown_variables};
use formwork_formation::{Supplied, Template, resolved_parameters};
use std::collections::HashMap;

/// The resolved value of a secret parameter.
pub const NO_ECHO: &str = "***";

/// The notes for a plan, with secret parameters masked.
pub(crate) fn notes(
    template: &Template,
    supplied: &Supplied,
    desired: &Desired,
    catalog: &dyn Catalog,
    plan: &Plan,
) -> Notes {
    let mut resolved = resolved_parameters(template, supplied);
    if let Some(Json::Object(values)) = &mut resolved {
        // These lack `no_echo`, but only secret properties use them.
        let literals = Literals::from_desired(desired, catalog);
        let is_secret =
            |value: &&mut Json| value.as_str().is_some_and(|text| literals.has_only_in_secrets(text));
        values.values_mut().filter(is_secret).for_each(|value| *value = NO_ECHO.into());
    }
    let values = resolved.iter().filter_map(Json::as_object).flatten();
    let variables = values.map(|(name, value)| (name.clone(), (value != NO_ECHO).then(|| value.clone())));
    let mut notes =
        Notes { variables: shown_variables(variables.collect(), desired, catalog, &[]), ..Notes::default() };
    notes.resolved_parameters = resolved;
    let resources = desired.resources();
    let paths: HashMap<_, _> = resources
        .map(|resource| ((&resource.type_name, &resource.label), &resource.properties_path))
        .collect();
    let path_of = |step: &Step| paths.get(&(&step.type_name, &step.label)).map(|path| (*path).clone());
    notes.locate(plan, &desired.source_map, &path_of);
    notes
}
