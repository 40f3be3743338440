//! Finds the values with which a declaration would leave an object as a read shows it.

use formwork_core_model::{
    Amend, Amendment, Json, Object, Path, Planned, PlannedLeaf, Segment, Stored, StoredLeaf, TypeRules,
    amend, has_mask, with_value,
};
use formwork_planner::{observed_as_declared, unabsorbed};
use std::collections::BTreeSet;
use std::convert::Infallible;

/// The drift of an object, as the values to send in place of those that were sent. `None` stands for a removed one. A list
/// counts as one value. A changed secret is left out, since a read has only its digest.
pub(super) fn drifted_values(
    rules: &dyn TypeRules,
    object: &Object,
    live: &Stored,
) -> Vec<(Path, Option<Stored>)> {
    let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, live));
    let live = as_declared.as_ref().unwrap_or(live);
    let drifted = unabsorbed(rules.schema(), rules.capabilities(), object, live, &as_planned(&object.sent));
    let mut amendments: Vec<Amendment> =
        drifted.into_iter().flat_map(|property| property.amendments).collect();
    amendments.retain(
        |amendment| !matches!(&amendment.op, Amend::Add(value) | Amend::Replace(value) if has_mask(value)),
    );
    let mut amended = object.sent.comparable();
    amend(&mut amended, &amendments);

    let paths: BTreeSet<Path> =
        amendments.iter().map(|amendment| whole_value(&object.sent, &amendment.path)).collect();
    let mut values = Vec::new();
    for path in paths {
        match path.get(&amended) {
            None => values.push((path, None)),
            Some(value) => {
                let value = with_secrets_of(&object.sent.at(&path).unwrap_or_default(), value);
                values.extend(value.map(|value| (path, Some(value))));
            }
        }
    }
    values
}

/// The part of a path that leads through plain objects of `properties`, and so ends at a list, a reference or a missing member.
fn whole_value(properties: &Stored, path: &Path) -> Path {
    let mut whole = Path::root();
    for segment in path.segments() {
        if matches!(segment, Segment::Index(_))
            || properties.at(&whole).and_then(|value| value.members()).is_none()
        {
            break;
        }
        whole.push(segment.clone());
    }
    whole
}

/// An amended value with the secrets that were `sent`; `None` if one has lost its place.
fn with_secrets_of(sent: &Stored, amended: &Json) -> Option<Stored> {
    let mut value = Some(Stored::Plain(amended.clone()));
    sent.for_each_leaf(&mut |path, leaf| {
        if leaf.digest().is_some() {
            let secret = Stored::Leaf(leaf.clone());
            let is_in_place = path.get(amended) == Some(&secret.comparable());
            value = value.take().filter(|_| is_in_place).map(|value| with_value(&value, path, Some(secret)));
        }
    });
    value
}

fn as_planned(sent: &Stored) -> Planned {
    let Ok(planned) = sent.try_map::<_, Infallible>(&mut |_, leaf| {
        Ok(match leaf {
            StoredLeaf::Resolved { sent, .. } => Some(Planned::Plain(sent.clone())),
            secret => secret.digest().map(|digest| Planned::Leaf(PlannedLeaf::Secret(digest))),
        })
    });
    planned.unwrap_or_default()
}
