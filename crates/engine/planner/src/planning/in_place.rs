//! The updates that rename the objects of types that are never replaced.
//!
//! A rename keeps the object but gives it another native id. A type can do that if its updates may return another id
//! ([`Replacement::Discovered`]) although it is never replaced ([`ImmutableRule::Refuse`]), and one of the properties
//! that identify its objects ([`LookupRule::ByUnique`]) is not create-only.

use crate::change::hint;
use formwork_core_model::{
    Action, ImmutableRule, LookupRule, Path, Plan, Replacement, Schema, Segment, Step, TypeCapabilities,
};

/// The properties whose update renames an object. Most types have none.
pub(super) fn name_paths<'t>(
    schema: &'t Schema,
    capabilities: &'t TypeCapabilities,
) -> impl Iterator<Item = &'t Path> {
    let keys = match (&capabilities.lookup, capabilities.replacement, &capabilities.on_immutable) {
        (LookupRule::ByUnique(keys), Replacement::Discovered, ImmutableRule::Refuse { .. }) => {
            keys.as_slice()
        }
        _ => &[],
    };
    keys.iter()
        .filter(|path| matches!(path.segments(), [Segment::Key(name)] if !hint(schema, name).create_only))
}

/// Whether an update of this type that returns another native id has renamed its object, and not replaced it.
pub fn can_rename(schema: &Schema, capabilities: &TypeCapabilities) -> bool {
    name_paths(schema, capabilities).next().is_some()
}

/// Whether a step of a plan renames its object, or may do so once its values are known.
pub fn renames_object(plan: &Plan, step: &Step) -> bool {
    step.action == Action::Update
        && plan
            .types
            .get(&step.type_name)
            .is_some_and(|pinned| renames(step, &pinned.schema, &pinned.capabilities))
}

/// Like [`renames_object`], for an update of a plan under construction.
pub(super) fn renames(update: &Step, schema: &Schema, capabilities: &TypeCapabilities) -> bool {
    name_paths(schema, capabilities).any(|path| {
        let before = update.before.as_ref().and_then(|before| before.at(path)).map(|name| name.comparable());
        update.after.as_ref().and_then(|after| after.at(path)).is_some_and(|name| name.comparable() != before)
    })
}
