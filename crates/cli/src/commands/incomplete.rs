//! Fails a command whose plan does only a part of the request, whether it was applied directly or through a review.

use crate::exit::Exit;
use crate::ui::say;
use formwork_api::view::FormaResult;
use formwork_core_model::ErrorCode;

/// Turns a success into a failure if there is a [reason](why_incomplete), and prints that.
pub(super) fn fail_if_incomplete(exit: Exit, reason: Option<&str>) -> Exit {
    let (Exit::Done, Some(reason)) = (exit, reason) else { return exit };
    say(format_args!("{reason}"));
    Exit::Failed
}

/// The last line of a command whose plan warns that it leaves a part of the request undone.
pub(super) fn why_incomplete(planned: &FormaResult) -> Option<&'static str> {
    planned.plan.warnings.iter().find_map(|warning| ErrorCode::parse(warning.precise_code()?)?.shortfall())
}
