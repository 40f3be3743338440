//! The errors that a plan's run would end with.

use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::error;
use formwork_api::{ApiError, ErrorDetail};
use std::sync::Arc;

/// Prints the refusals of a plan. Returns the exit code that its run would have, or `None` if there are none.
///
/// They are not returned as an error, because the plan is the command's one document on stdout.
pub(super) fn report(refusals: &[ErrorDetail], drawn: &Arc<formwork_core_model::SourceMap>) -> Option<Exit> {
    for refusal in refusals {
        let error = Box::new(ApiError { status: 409, body: refusal.clone() });
        error::print(&CommandError::Refused { error, map: Arc::clone(drawn) });
    }
    refusals.first().map(|refusal| Exit::for_code(&refusal.code))
}
