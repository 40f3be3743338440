//! Questions to the person at the terminal.

use super::activity::{self, Phase};
use crate::error::CommandError;
use std::io::{IsTerminal as _, Write as _};

/// Whether the user can be prompted: stdin and stderr are both terminals.
pub(crate) fn is_attended() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Fails if the user cannot be asked to confirm the plan of this command.
pub(crate) fn require_terminal(verb: &str) -> Result<(), CommandError> {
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

/// Asks a yes/no question on the terminal. The default is no.
pub(crate) fn answers_yes(question: &str) -> std::io::Result<bool> {
    let _phase = activity::enter(Phase::WaitingForUser);
    let mut stderr = activity::clear_stderr();
    write!(stderr, "\n{question} [y/N] ")?;
    stderr.flush()?;
    drop(stderr);
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
