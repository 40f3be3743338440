//! Drift: changes made to an object outside Formwork.

use super::additive::{lift, property_of};
use super::ignored::co_owned::own_parts;
use super::omitted::appeared;
use super::rule::{CompareRules, has_drifted, hint, is_private};
use super::view::View;
use formwork_core_model::reserved::{BASELINE, REPLACED, TARGET_ADDRESS};
use formwork_core_model::{Object, PatchOp, Path, Planned, Schema, Stored, TypeCapabilities};
use rustc_hash::FxHashSet;

/// The differences between the provider's response to the last write and the observed state, one per
/// property.
///
/// With `declared_only`, only its properties and the [unset](Object::unset) ones are compared; otherwise all that are in the
/// response or the observation. Write-only and opaque properties, secrets that the observation omits, and types that cannot
/// be read are not compared here; see [`changed_secrets`](super::changed_secrets()).
pub fn drift(
    schema: &Schema,
    capabilities: &TypeCapabilities,
    object: &Object,
    observed: &Stored,
    declared_only: Option<&Stored>,
) -> Vec<PatchOp> {
    if !capabilities.read {
        return Vec::new();
    }
    // Members that others have added to shared collections, such as labels, are not drift.
    let own = own_parts(schema, object, Some(observed), Planned::default);
    let (object, observed) = match &own {
        Some((object, Some(observed))) => (object, observed),
        _ => (object, observed),
    };
    let mut seen = FxHashSet::default();
    let names: Vec<&str> = match declared_only {
        Some(declared) => View::of(declared).members().map(|(name, _)| name).collect(),
        None => (View::of(&object.echo).members().chain(View::of(observed).members()))
            .map(|(name, _)| name)
            .filter(|name| seen.insert(*name))
            .collect(),
    };
    let drifted = |(place, name): &(usize, &str)| {
        let rules = CompareRules::from_schema(schema, name);
        ![TARGET_ADDRESS, REPLACED, BASELINE].contains(name)
            && !is_private(hint(schema, name))
            && has_drifted(rules, object, observed, *place, name)
    };
    let change = |name: &str| PatchOp {
        path: Path::of([name]),
        before: property_of(&object.echo, name),
        after: property_of(observed, name).map(|value| lift(&value)),
        drift: true,
        immutable: hint(schema, name).create_only,
        place: None,
    };
    let mut changes: Vec<PatchOp> =
        names.into_iter().enumerate().filter(drifted).map(|(_, name)| change(name)).collect();
    // A value in a property that was recorded as unset is drift too.
    if declared_only.is_some() {
        changes.extend(appeared(schema, object, observed).map(|name| change(name)));
    }
    changes
}
