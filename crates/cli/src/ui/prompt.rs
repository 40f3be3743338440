//! Questions to the person at the terminal.

use super::activity::{self, Phase};
use std::io::{IsTerminal as _, Write as _};

/// Whether the user can be prompted: stdin and stderr are both terminals.
pub(crate) fn is_attended() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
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
