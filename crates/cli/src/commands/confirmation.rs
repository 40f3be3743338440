//! The check that comes before the question whether to apply a plan.

use crate::error::CommandError;
use crate::ui::prompt::is_attended;

/// Fails if the user cannot be asked to confirm the plan of this command.
pub(super) fn require_terminal(verb: &str) -> Result<(), CommandError> {
    if is_attended() {
        return Ok(());
    }
    let is_used = formwork_client::variable_text::has_used_stdin(&crate::context::context());
    let reason = if is_used {
        "standard input has the variables. Use `--var-file <(COMMAND)` to be asked"
    } else {
        "not a terminal"
    };
    Err(CommandError::Argument(format!(
        "cannot ask for confirmation: {reason}. Pass `--yes` to run `{verb}`, or `--dry-run` to see the plan"
    )))
}
