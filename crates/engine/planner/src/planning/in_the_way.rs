//! Finds the removed objects that must be deleted before another resource is written.
//!
//! A [`ConflictHint`](formwork_core_model::ConflictHint) says which are in the way, or the user does. Any other is
//! deleted last, so that a failed create loses nothing.

use super::coverage::stored_text;
use super::request_index::RequestIndex;
use super::tiers::text_at;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Object, RowId, Step, TargetName, TextAt, TypeName,
};
use rustc_hash::FxHashMap;

/// The spot that an object takes up: its target, the first type of its hint, and the hint's values.
type Spot = (TargetName, TypeName, Vec<String>);

fn spot(
    index: &RequestIndex<'_>,
    type_name: &TypeName,
    target: &TargetName,
    properties: TextAt<'_>,
) -> Option<Spot> {
    let hint = index.request.hints.conflict(type_name)?;
    Some((target.clone(), hint.types.first()?.clone(), hint.values(properties)?))
}

fn spot_of(index: &RequestIndex<'_>, object: &Object) -> Option<Spot> {
    spot(index, &object.type_name, &object.target.name, &|path| stored_text(&object.sent, path))
}

/// Whether an object is in the way of its replacement by one of another type.
pub(super) fn blocks_successor(index: &RequestIndex<'_>, node: usize, object: &Object) -> bool {
    let resource = index.nodes[node].resource;
    let declared = |path: &_| Some(index.known_value(node, path)?.as_str()?.to_owned());
    let new = resource.target.as_ref().and_then(|target| spot(index, &resource.type_name, target, &declared));
    new.is_some() && new == spot_of(index, object)
}

/// The types of the objects that a plan deletes with their resources, by their spots.
pub(super) struct Obstacles(FxHashMap<Spot, Vec<TypeName>>);

impl Obstacles {
    pub(super) fn from_index(index: &RequestIndex<'_>) -> Self {
        let mut types: FxHashMap<Spot, Vec<TypeName>> = FxHashMap::default();
        for (at, row) in index.request.rows.iter().enumerate() {
            let is_removed =
                index.row_nodes[at].is_none() && index.row_stacks[at].is_some() && index.is_removed(at);
            if is_removed
                && let Some(object) =
                    row.current.as_ref().filter(|object| object.deletion_policy == DeletionPolicy::Delete)
                && let Some(spot) = spot_of(index, object)
            {
                types.entry(spot).or_default().push(object.type_name.clone());
            }
        }
        Self(types)
    }

    /// Whether one of the deletes may take a part of an object that stays, which must then be written again.
    pub(super) fn overlap(&self, index: &RequestIndex<'_>, object: &Object) -> bool {
        let types =
            if self.0.is_empty() { None } else { spot_of(index, object).and_then(|spot| self.0.get(&spot)) };
        types.is_some_and(|types| types.iter().any(|removed| *removed != object.type_name))
    }
}

/// The writes that wait for a delete, each with that delete, as indices.
pub(super) fn waits(index: &RequestIndex<'_>, steps: &[Step]) -> Vec<(usize, usize)> {
    let named: Vec<&RowId> =
        index.request.desired.stacks.iter().flat_map(|stack| &stack.deleted_first).collect();
    let mut requested = Vec::new();
    let mut by_spot: FxHashMap<Spot, Vec<&Step>> = FxHashMap::default();
    for step in steps
        .iter()
        .filter(|step| matches!(step.action, Action::Delete { .. }) && step.when == Condition::Always)
    {
        let Some(id) = step.row.existing() else { continue };
        let object = index.row_with_id(id).and_then(|row| row.current.as_ref());
        if named.contains(&id) {
            requested.push(step);
        } else if let Some(spot) = object.and_then(|object| spot_of(index, object)) {
            by_spot.entry(spot).or_default().push(step);
        }
    }
    let mut waits = Vec::new();
    if requested.is_empty() && by_spot.is_empty() {
        return waits;
    }
    for write in
        steps.iter().filter(|step| matches!(step.action, Action::Create | Action::Replace | Action::Update))
    {
        if write.is_target() {
            continue;
        }
        let spot =
            spot(index, &write.type_name, &write.target.name, &|path| text_at(write.after.as_ref()?, path));
        let known = spot.and_then(|spot| by_spot.get(&spot)).into_iter().flatten();
        let deletes = known.filter(|delete| delete.type_name != write.type_name).chain(&requested);
        waits.extend(deletes.map(|delete| (write.id.index(), delete.id.index())));
    }
    waits
}
