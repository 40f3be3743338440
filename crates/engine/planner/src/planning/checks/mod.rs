//! Errors and warnings about declarations and their steps. A check adds no step, and asks no provider.

mod identity;
mod ignored_paths;
mod immutable;
mod other_addresses;
mod previous;
mod renamed;
mod unread;

pub use previous::is_placeholder;

use super::case::DeclaredResource;
use super::cause::declaration_place;
use super::request_index::{ReadResult, RequestIndex};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Step};

/// Reports the faults of a request.
pub(crate) struct Checks<'c, 'a> {
    index: &'c RequestIndex<'a>,
    found: &'c mut Diagnostics,
}

impl<'c, 'a> Checks<'c, 'a> {
    pub(crate) fn new(index: &'c RequestIndex<'a>, found: &'c mut Diagnostics) -> Self {
        Self { index, found }
    }

    /// Warns of the deletes and moves that may not be what the user meant. `steps` are all steps of the plan.
    pub(crate) fn warn_of_likely_mistakes(&mut self, steps: &[Step]) {
        self.warn_of_renames(steps);
        self.warn_of_unused_aliases(steps);
        self.warn_of_other_addresses();
    }

    /// Warns if the read of a resource's object has failed.
    pub(crate) fn warn_of_failed_read(&mut self, case: &DeclaredResource<'_, '_>) {
        let ReadResult::Failed(message) = case.seen else { return };
        let label = &case.resource().label;
        let text =
            format!("`{label}` could not be read ({message}); planned from its last state in the ledger");
        let path = case.resource().path.clone();
        let place = declaration_place(self.index, case.resource());
        self.found.push(Diagnostic::warning(ErrorCode::UnreadableResource, path, text).at(place));
    }

    /// Rejects `ignoreChanges` on a data source, which has no changes of its own.
    pub(crate) fn reject_ignoring(&mut self, case: &DeclaredResource<'_, '_>) {
        if case.node.ignored.is_some() {
            let resource = case.resource();
            let text = format!("`{}` is a data source, so it has no changes to ignore", resource.label);
            let error = self.index.resource_error(resource, ErrorCode::InvalidValue, text);
            self.found.push(error.hint("remove the ignored paths"));
        }
    }
}
