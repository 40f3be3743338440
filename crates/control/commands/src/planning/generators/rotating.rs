//! Follows the values of generators through the declarations.

use super::keepers::kept_paths;
use super::{key_of_row, referent};
use crate::planning::FormaPlanInput;
use crate::planning::common::keyed_resources;
use formwork_core_model::generator::{draws_again, is_generator, lifetime_millis};
use formwork_core_model::{Desired, Label, Path, Plan, Ref, RefPath, StackId};
use formwork_deploy::shared::steps::ResourceKey;
use std::collections::BTreeMap;

/// The paths at which each resource has a value that rotates, with its generator.
pub(super) type Rotating = BTreeMap<ResourceKey, BTreeMap<Path, Label>>;

/// The places of the values of the generators that have a schedule.
pub(super) fn scheduled(input: &FormaPlanInput) -> Rotating {
    scheduled_within(input, u64::MAX)
}

/// The places of the values that last for at most this many milliseconds.
pub(super) fn scheduled_within(input: &FormaPlanInput, millis: u64) -> Rotating {
    of_generators(input, |lifetime| lifetime.is_some_and(|lifetime| lifetime <= millis))
}

/// The places of the values of all generators.
pub(super) fn generated(input: &FormaPlanInput) -> Rotating {
    of_generators(input, |_| true)
}

/// The places of the values of the generators whose lifetimes, in milliseconds, are wanted.
fn of_generators(input: &FormaPlanInput, is_wanted: impl Fn(Option<u64>) -> bool) -> Rotating {
    let mut generators = BTreeMap::new();
    for row in input.rows.iter().filter(|row| is_generator(&row.type_name)) {
        let lifetime = row.current.as_ref().and_then(|object| lifetime_millis(&object.sent));
        if is_wanted(lifetime) {
            generators.insert(key_of_row(row), row.label.clone());
        }
    }
    for (key, resource) in keyed_resources(&input.desired).filter(|(_, own)| is_generator(&own.type_name)) {
        // A declaration overrides the stored schedule.
        generators.remove(&key);
        if is_wanted(lifetime_millis(&resource.properties)) {
            generators.insert(key, resource.label.clone());
        }
    }
    follow(&input.desired, at_roots(generators))
}

/// The places of the values of the generators that draw again in a plan.
pub(super) fn drawn(input: &FormaPlanInput, plan: &Plan) -> Rotating {
    let drawing = plan.steps.iter().filter(|step| draws_again(step));
    let mut rotating = at_roots(drawing.map(|step| (step.key(), step.label.clone())).collect());
    for reader in input.rotations.readers.values().flatten() {
        let paths = reader.secret_paths().into_iter().map(|path| (path, reader.generator.clone()));
        rotating.entry(key_of_row(&reader.row)).or_default().extend(paths);
    }
    follow(&input.desired, rotating)
}

/// The places of the values in the generators themselves.
fn at_roots(generators: BTreeMap<ResourceKey, Label>) -> Rotating {
    generators.into_iter().map(|(key, label)| (key, BTreeMap::from([(Path::root(), label)]))).collect()
}

/// Adds the places to which references take the values.
fn follow(desired: &Desired, mut rotating: Rotating) -> Rotating {
    // Propagate along references until no further path is reached.
    let mut has_grown = !rotating.is_empty();
    while std::mem::take(&mut has_grown) {
        for (key, resource) in keyed_resources(desired) {
            resource.properties.for_each_leaf(&mut |path, leaf| {
                let bound = leaf.references();
                let generator = bound.iter().find_map(|reference| generator_of(&rotating, &key.0, reference));
                let Some(generator) = generator else { return };
                if !kept_paths(resource).iter().any(|kept| kept.contains(path)) {
                    let paths = rotating.entry(key.clone()).or_default();
                    has_grown |= paths.insert(path.clone(), generator).is_none();
                }
            });
        }
    }
    rotating
}

/// The generator whose value a reference in a stack gives.
pub(super) fn generator_of(rotating: &Rotating, within: &StackId, reference: &Ref) -> Option<Label> {
    let RefPath::Property(asked) = &reference.path else { return None };
    let mut paths = rotating.get(&referent(within, reference)?)?.iter();
    Some(paths.find(|(own, _)| own.contains(asked) || asked.contains(own))?.1.clone())
}
