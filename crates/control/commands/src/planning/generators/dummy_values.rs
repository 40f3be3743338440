//! Gives the generators that draw their dummy values: values with which providers plan before the real ones exist.

use super::rotating::generated;
use crate::planning::FormaPlanInput;
use formwork_core_model::generator::{generation, is_generator};
use formwork_core_model::{Catalog as _, Label};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_services::types::generator_type::Settings;
use std::collections::BTreeSet;

/// Adds the dummy values that a provider will be asked about; a key pair can take seconds. `matched` has the index of each
/// resource's row.
pub(super) async fn add(
    input: &mut FormaPlanInput,
    matched: &[Option<usize>],
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let wanted = asked_about(input, catalog);
    let resources: Vec<_> = input.desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources).collect();
    for (resource, position) in resources.into_iter().zip(matched) {
        if !is_generator(&resource.type_name) || resource.handling.dummy_value.is_some() {
            continue;
        }
        let object = position.and_then(|position| input.rows[position].current.as_ref());
        let draws = object.and_then(|object| generation(&object.sent)) != generation(&resource.properties);
        let Some(declared) = resource.properties.as_plain() else { continue };
        let Ok(settings) = Settings::read(&resource.type_name, declared) else { continue };
        if draws && (matches!(settings, Settings::Password(_)) || wanted.contains(&resource.label)) {
            resource.handling.dummy_value = Some(settings.dummy_value().await?);
        }
    }
    Ok(())
}

/// The generators whose values reach a resource whose provider takes part in planning.
fn asked_about(input: &FormaPlanInput, catalog: &TypeCatalog) -> BTreeSet<Label> {
    let mut generators = BTreeSet::new();
    for ((_, type_name, _), paths) in generated(input) {
        let abilities = catalog.abilities_of(&type_name);
        if abilities.plans || abilities.dry_runs {
            generators.extend(paths.into_values());
        }
    }
    generators
}
