//! The change rule for a type whose provider plans: the decision is derived from the provider's opinion.

use super::ChangeDecision;
use super::additive::property_of;
use super::changed_secrets::changed_secrets;
use super::declared::observed_as_declared;
use super::drift::drift;
use super::properties::DeclaredProperties;
use super::rule::ExistingObject;
use crate::opinion::{Opinion, ProviderChange, overlap};
use formwork_core_model::group::OUTPUTS;
use formwork_core_model::reserved::UNCHANGED;
use formwork_core_model::{
    Certainty, InstanceKey, PatchOp, Path, Planned, PlannedLeaf, Ref, Segment, Stored, StoredLeaf, same,
};

/// The decision on an object, given its provider's opinion on the declared properties.
///
/// `with_last_values` is the opinion on the same declaration with each unknown reference set to its current
/// value. If that opinion has no changes, the decision depends entirely on those references.
pub(crate) fn decide(
    existing: &ExistingObject<'_>,
    properties: &DeclaredProperties<'_>,
    key: &InstanceKey,
    opinion: &Opinion,
    with_last_values: Option<&Opinion>,
) -> ChangeDecision {
    let declared = properties.to_planned();
    let drifted = drifted(existing);
    // The provider plans no change. The state is still updated, unless it is already exact.
    if opinion.changes.is_empty() && opinion.replace_paths.is_empty() {
        let is_as_sent = declared
            .comparable()
            .is_some_and(|comparable| same(&comparable, &existing.object.sent.comparable()));
        let is_known = is_as_sent && drifted.is_empty() && existing.certainty == Certainty::Certain;
        return if is_known { ChangeDecision::NoOp } else { ChangeDecision::Record };
    }
    let operation = |change: &ProviderChange| {
        let (before, after) = values(existing, &declared, key, change);
        let is_output =
            matches!(&after, Some(Planned::Leaf(PlannedLeaf::Unknown { from, .. })) if from.is_empty());
        // The root path overlaps every change, but a computed output never causes a replacement.
        let forces = |path: &Path| overlap(path, &change.path) && !(path.is_root() && is_output);
        PatchOp {
            drift: drifted.iter().any(|path| path.contains(&change.path)),
            immutable: opinion.replace_paths.iter().any(forces),
            ..PatchOp::new(change.path.clone(), before, after)
        }
    };
    let patch: Vec<PatchOp> = opinion.changes.iter().map(operation).collect();
    let replaces = !opinion.replace_paths.is_empty();
    match with_last_values {
        Some(last) if last.changes.is_empty() && last.replace_paths.is_empty() => {
            ChangeDecision::Undetermined {
                waits_for: waits_for(properties, &patch),
                patch,
                may_replace: replaces,
            }
        }
        // The update is certain, but only an unknown value could force a replacement.
        Some(last) if last.replace_paths.is_empty() => ChangeDecision::Update { patch },
        _ if replaces => ChangeDecision::Replace { patch, because: opinion.replace_paths.clone() },
        _ => ChangeDecision::Update { patch },
    }
}

/// The changes of an opinion on a group's create, as a patch. Its outputs matter only to those who refer to them.
pub(crate) fn created(key: &InstanceKey, opinion: &Opinion) -> Vec<PatchOp> {
    let operation = |change: &ProviderChange| {
        // An opinion has no secret values, so a digest of the path stands in for one.
        let after = match (change.unknown, change.secret) {
            (true, secret) => Some(Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret })),
            (false, true) => Some(Planned::Leaf(PlannedLeaf::Secret(
                key.digest(format!("after {}", change.path).as_bytes()),
            ))),
            (false, false) => change.after.clone().map(Planned::Plain),
        };
        PatchOp::new(change.path.clone(), None, after)
    };
    let outputs = Path::of([OUTPUTS]);
    opinion.changes.iter().filter(|change| !outputs.contains(&change.path)).map(operation).collect()
}

/// Turns an update into a replacement if the provider's dry run found that it cannot be made in place.
pub(crate) fn after_dry_run(mut patch: Vec<PatchOp>, opinion: &Opinion) -> ChangeDecision {
    if opinion.replace_paths.is_empty() {
        return ChangeDecision::Update { patch };
    }
    for operation in &mut patch {
        operation.immutable |= opinion.replace_paths.iter().any(|path| overlap(path, &operation.path));
    }
    ChangeDecision::Replace { patch, because: opinion.replace_paths.clone() }
}

/// The paths that a dry run has found to stay [unchanged](UNCHANGED).
pub(crate) fn unchanged(opinion: &Opinion) -> impl Iterator<Item = Path> {
    opinion.changes.iter().filter_map(|change| match change.path.segments() {
        [Segment::Key(first), rest @ ..] if &**first == UNCHANGED => Some(rest.iter().cloned().collect()),
        _ => None,
    })
}

/// The part of an adoption's patch that changes the object. The state lacks the object's secrets, so they are written even
/// if a dry run has found that they stay.
pub(crate) fn changes_of_adoption(patch: &[PatchOp], opinion: &Opinion) -> Vec<PatchOp> {
    let is_change = |change: &&PatchOp| !unchanged(opinion).any(|path| path.contains(&change.path));
    patch.iter().filter(is_change).cloned().collect()
}

/// Turns a replacement into an update if a dry run accepted every change that would force it.
pub(crate) fn in_place_if_accepted(decision: ChangeDecision, opinion: &Opinion) -> ChangeDecision {
    let is_accepted =
        |change: &PatchOp| opinion.changes.iter().any(|accepted| accepted.path.contains(&change.path));
    match decision {
        ChangeDecision::Replace { mut patch, .. }
            if opinion.problems.is_empty()
                && opinion.replace_paths.is_empty()
                && patch.iter().filter(|change| change.immutable).all(is_accepted) =>
        {
            for change in &mut patch {
                change.immutable = false;
            }
            ChangeDecision::Update { patch }
        }
        other => other,
    }
}

/// The declared properties that have drifted.
fn drifted(existing: &ExistingObject<'_>) -> Vec<Path> {
    let ExistingObject { schema, capabilities, object, .. } = *existing;
    let Some(observed) = existing.observed.filter(|observed| **observed != object.echo) else {
        return Vec::new();
    };
    let changes =
        drift(schema, capabilities, object, &observed_as_declared(object, observed), Some(&object.sent));
    let secrets = changed_secrets(schema, object, observed);
    changes.into_iter().chain(secrets).map(|change| change.path).collect()
}

/// The old and the new value of a change. Secrets and unknown values are shown as they are declared.
fn values(
    existing: &ExistingObject<'_>,
    declared: &Planned,
    key: &InstanceKey,
    change: &ProviderChange,
) -> (Option<Stored>, Option<Planned>) {
    let declared = declared.at(&change.path);
    let computed = |secret| Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret });
    if !change.secret {
        let after = if change.unknown {
            Some(declared.unwrap_or_else(|| computed(false)))
        } else {
            change.after.clone().map(Planned::Plain)
        };
        return (change.before.clone().map(Stored::Plain), after);
    }
    // A placeholder for a secret whose digest is unknown. It differs between the two sides.
    let mark = |side: &str| key.digest(format!("{side} {}", change.path).as_bytes());
    let sent = existing.object.sent.at(&change.path);
    let was_declared = sent.is_some();
    let before = sent
        .filter(|sent| sent.as_plain().is_none())
        .unwrap_or_else(|| Stored::Leaf(StoredLeaf::Digest(mark("before"))));
    let after = match declared {
        Some(declared) if declared.as_plain().is_none() => Some(declared),
        None if change.unknown => Some(computed(true)),
        None if was_declared => None,
        _ => Some(Planned::Leaf(PlannedLeaf::Secret(mark("after")))),
    };
    // The secret has no old value if its property was neither sent nor returned before.
    let whole = existing.object.sent.at(&Path::of([property_name(&change.path)]));
    let is_in_secret = matches!(whole, Some(Stored::Leaf(leaf)) if leaf.digest().is_some());
    let is_new = !(was_declared || is_in_secret)
        && property_of(&existing.object.echo, property_name(&change.path)).is_none()
        && !change.unknown;
    ((!is_new).then_some(before), after)
}

/// The unknown references in the changed properties or, if they have none, in all properties.
fn waits_for(properties: &DeclaredProperties<'_>, patch: &[PatchOp]) -> Vec<Ref> {
    let mut waits = Vec::new();
    for (_, member) in
        properties.0.iter().filter(|(name, _)| patch.iter().any(|change| property_name(&change.path) == name))
    {
        member.collect_waits(&mut waits);
    }
    if waits.is_empty() {
        for (_, member) in &properties.0 {
            member.collect_waits(&mut waits);
        }
    }
    waits
}

/// The name of the top-level property that contains `path`.
fn property_name(path: &Path) -> &str {
    match path.segments().first() {
        Some(Segment::Key(name)) => name,
        _ => "",
    }
}
