//! Prints a plan's refusals: the errors that the server would return if the plan were run.

use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::error;
use formwork_api::{ApiError, ErrorDetail};
use std::sync::Arc;

/// Prints the refusals of a plan. Returns the exit code that its run would have, or `None` if there are none.
///
/// They are not returned as an error, because the plan is the command's one document on stdout.
pub(super) fn report(
    refusals: &[ErrorDetail],
    sources: &Arc<formwork_core_model::SourceMap>,
) -> Option<Exit> {
    for refusal in refusals {
        let error = Box::new(ApiError { status: 409, body: refusal.clone() });
        error::print(&CommandError::Refused { error, map: Arc::clone(sources) });
    }
    refusals.first().map(|refusal| Exit::for_code(&refusal.code))
}
