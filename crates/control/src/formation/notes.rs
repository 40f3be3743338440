//! The history's notes on the plan of a template.

use crate::deploy::history::{Notes, shown_variables};
use formwork_formation::{Supplied, Template, resolved_parameters};
use formwork_model::{Catalog, Desired, Plan, Step};
use std::collections::HashMap;

/// The resolved value of a secret parameter.
const NO_ECHO: &str = "***";

pub(super) fn notes(
    (template, supplied): (&Template, &Supplied),
    (desired, catalog): (&Desired, &dyn Catalog),
    plan: &Plan,
) -> Notes {
    let resolved = resolved_parameters(template, supplied).unwrap_or_default();
    let values = resolved.as_object().into_iter().flatten();
    let variables = values.map(|(name, value)| (name.clone(), (value != NO_ECHO).then(|| value.clone())));
    let mut notes = Notes {
        variables: shown_variables(variables.collect(), (desired, catalog), &[]),
        ..Notes::default()
    };
    let resources = desired.stacks.iter().flat_map(|stack| &stack.resources);
    let paths: HashMap<_, _> =
        resources.map(|it| ((&it.type_name, &it.label), &it.properties_path)).collect();
    let path_of = |step: &Step| paths.get(&(&step.type_name, &step.label)).map(|path| (*path).clone());
    notes.locate(plan, &desired.source_map, &path_of);
    notes
}
