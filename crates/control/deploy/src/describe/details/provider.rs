//! The properties that a step changes, for a patch that the provider computed.

use super::PropertyChange;
use formwork_core_model::group::is_inner_change;
use formwork_core_model::{
    Action, Json, PatchOp, Plan, Planned, PlannedLeaf, Segment, Step, Stored, StoredLeaf, Tree,
};
use formwork_planner::ProviderValue;
use indexmap::IndexMap;
use std::convert::Infallible;
use std::sync::Arc;

/// One change for each top-level property that the provider's patch touches, with its value before and after.
pub(super) fn by_property(plan: &Plan, step: &Step, patch: &[PatchOp]) -> Vec<PropertyChange> {
    let mut changes: IndexMap<&Arc<str>, PropertyChange> = IndexMap::new();
    let mut ordered: Vec<&PatchOp> = patch.iter().collect();
    if plan.is_group(&step.type_name) {
        // Its objects are listed separately.
        ordered.retain(|operation| !is_inner_change(&operation.path));
    }
    // A replacement always gets new computed values, so they are not worth showing.
    ordered.retain(|operation| {
        step.action != Action::Replace || operation.immutable || !is_computed(operation.after.as_ref())
    });
    // Remove elements last and from the end, so that the other indices stay valid.
    ordered.sort_by_key(|operation| operation.after.is_none().then_some(std::cmp::Reverse(&operation.path)));
    for operation in ordered {
        let Some((key @ Segment::Key(name), within)) = operation.path.segments().split_first() else {
            continue;
        };
        let change = changes.entry(name).or_insert_with(|| {
            let before = step.before.as_ref().and_then(|before| before.child(key));
            let after = before.as_ref().and_then(planned);
            PropertyChange { name: Arc::clone(name), before, after, ..PropertyChange::default() }
        });
        if operation.before.is_some() || within.is_empty() {
            change.before = put(change.before.take(), within, operation.before.clone());
        }
        change.after = put(change.after.take(), within, operation.after.clone());
        let is_declared = step.after.as_ref().is_some_and(|after| after.child(key).is_some());
        if is_declared && change.place.is_none() {
            change.place.clone_from(&operation.place);
        }
        if operation.immutable && step.action == Action::Replace {
            change.forces_replacement.push(operation.path.clone());
        }
    }
    // Declared properties come first, in declaration order, then those that the provider derives.
    let declared = step.after.as_ref().and_then(Tree::members).unwrap_or_default();
    let mut changes: Vec<PropertyChange> = changes.into_values().collect();
    changes.sort_by_cached_key(|change| {
        (
            declared.iter().position(|(name, _)| *name == change.name).unwrap_or(usize::MAX),
            Arc::clone(&change.name),
        )
    });
    changes
}

/// Whether a planned value is unknown because the provider computes it, and not because it refers to another.
pub(super) fn is_computed(after: Option<&Tree<PlannedLeaf>>) -> bool {
    matches!(after, Some(Tree::Leaf(PlannedLeaf::Unknown { from, .. })) if from.is_empty())
}

/// Converts a stored value to its planned form, in which secrets are digests.
pub fn planned(stored: &Stored) -> Option<Tree<PlannedLeaf>> {
    let Ok(planned) = stored.try_map::<_, Infallible>(&mut |_, leaf| {
        Ok(match leaf {
            StoredLeaf::Resolved { sent, .. } => Some(Tree::Plain(sent.clone())),
            _ => leaf.digest().map(|digest| Tree::Leaf(PlannedLeaf::Secret(digest))),
        })
    });
    planned
}

/// An object with the values that its provider plans for a step; `None` if there are none.
pub(crate) fn with_provider_values(
    object: &Planned,
    step: &Step,
    values: &[ProviderValue],
) -> Option<Planned> {
    let values = ProviderValue::of_row(values, &step.row);
    if values.is_empty() {
        return None;
    }
    values.iter().try_fold(object.clone(), |object, provided| {
        put(Some(object), provided.path.segments(), Some(Tree::Plain(provided.value.clone())))
    })
}

/// Whether a provider's value is not empty. Many providers have an empty value in place of a missing one.
pub(crate) fn is_set(value: &Planned) -> bool {
    match value {
        Tree::Plain(Json::Null) | Tree::Leaf(PlannedLeaf::Unknown { secret: false, .. }) => false,
        Tree::Plain(Json::String(text)) => !text.is_empty(),
        Tree::Plain(Json::Array(items)) => !items.is_empty(),
        Tree::Plain(Json::Object(members)) => !members.is_empty(),
        _ => true,
    }
}

/// Sets the value at a path in a tree, or removes it if `value` is `None`. Missing parents are created.
pub(crate) fn put<L: Clone>(
    tree: Option<Tree<L>>,
    path: &[Segment],
    value: Option<Tree<L>>,
) -> Option<Tree<L>> {
    let Some((first, rest)) = path.split_first() else { return value };
    match first {
        Segment::Key(name) => {
            let mut members: IndexMap<_, _> =
                tree.and_then(|tree| tree.members()).unwrap_or_default().into_iter().collect();
            match put(members.get(name).cloned(), rest, value) {
                Some(member) => _ = members.insert(Arc::clone(name), member),
                None => _ = members.shift_remove(name),
            }
            Some(Tree::object(members))
        }
        Segment::Index(index) => {
            let mut items: Vec<_> = (0..).map_while(|at| tree.as_ref()?.child(&Segment::Index(at))).collect();
            match (put(items.get(*index).cloned(), rest, value), *index < items.len()) {
                (Some(item), true) => items[*index] = item,
                (Some(item), false) => items.push(item),
                (None, true) => _ = items.remove(*index),
                (None, false) => {}
            }
            Some(Tree::array(items))
        }
    }
}
