//! Types that are never replaced: the changes that they reject, and the updates that rename their objects.
//!
//! A rename keeps the object but gives it another native id. A type can do that if its updates may return another id
//! ([`Replacement::Discovered`]) although it is never replaced ([`ImmutableRule::Refuse`]), and one of the properties
//! that identify its objects ([`LookupRule::ByUnique`]) is not create-only.

use super::case::DeclaredResource;
use super::draft::PlanDraft;
use crate::change::hint;
use formwork_core_model::{
    Action, Diagnostic, DiagnosticCode, ImmutableRule, Json, LookupRule, Object, PatchOp, Path, Plan,
    Planned, Replacement, Schema, Segment, Step, Stored, TypeCapabilities, as_text,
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

impl PlanDraft<'_, '_> {
    /// Reports the changes that a type rejects: as an error if the rejection is certain, and otherwise as a warning.
    ///
    /// The platform's types always get a warning. Their API promises a deploy that runs and fails.
    pub(super) fn report_immutable(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        message: &str,
        patch: &[PatchOp],
    ) {
        let resource = case.resource();
        let is_of_platform = resource.target.is_none() && !resource.is_target();
        for operation in patch.iter().filter(|operation| operation.immutable) {
            let text = message
                .replace("{field}", &operation.path.to_string())
                .replace("{native_id}", object.native_id.as_str())
                .replace("{current}", &in_words(operation.before.as_ref().map(Stored::masked)))
                .replace("{declared}", &in_words(operation.after.as_ref().map(Planned::masked)));
            let path = resource.properties_path.join(&operation.path);
            let place = self.world.request.desired.source_map.place(&path);
            let code = DiagnosticCode::ImmutableProperty;
            let diagnostic = if !is_of_platform && is_surely_rejected(case, operation) {
                Diagnostic::error(code, path, text)
                    .hint("revert the change. To move the data, declare a second resource and keep this one until you have copied it: \
                     removing this one deletes its object")
            } else {
                Diagnostic::warning(code, path, text)
            };
            self.found.push(diagnostic.at(place));
        }
    }
}

/// Whether a create-only property certainly gets another value than its object has.
fn is_surely_rejected(case: &DeclaredResource<'_, '_>, operation: &PatchOp) -> bool {
    // A property that is no longer declared keeps its value, and a write-only one has nothing to be compared with.
    let Some(after) = operation.after.as_ref().and_then(Planned::comparable) else { return false };
    let first = operation.path.segments().first();
    if after.is_null() || matches!(first, Some(Segment::Key(name)) if hint(case.schema, name).write_only) {
        return false;
    }
    let is_key =
        matches!(&case.capabilities.lookup, LookupRule::ByUnique(keys) if keys.contains(&operation.path));
    // Only the provider knows whether `UTF-8` is another spelling of `utf8`.
    let letters = |value: &Json| as_text(value).to_lowercase().replace(['-', '_'], "");
    is_key || operation.before.as_ref().is_none_or(|before| letters(&before.comparable()) != letters(&after))
}

/// Formats a value for a message.
fn in_words(value: Option<Json>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |value| as_text(&value))
}
