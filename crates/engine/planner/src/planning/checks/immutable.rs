//! Reports the changes of create-only properties, for the types that are never replaced.

use super::Checks;
use crate::change::hint;
use crate::planning::case::DeclaredResource;
use formwork_core_model::{
    Diagnostic, ErrorCode, Json, LookupRule, Object, PatchOp, Planned, Segment, Stored, as_text,
};

impl Checks<'_, '_> {
    /// Reports the changes that a type rejects: as an error if the rejection is certain, and otherwise as a warning.
    ///
    /// The platform's types always get a warning. Their API promises a deploy that runs and fails.
    pub(crate) fn report_immutable(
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
            let place = self.index.request.desired.source_map.place(&path);
            let code = ErrorCode::ImmutableProperty;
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
