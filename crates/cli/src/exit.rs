//! Exit codes, and the output of usage errors.

use formwork_core_model::ErrorCode;
use std::process::ExitCode;

/// How a command ends (cli reference, "Exit codes").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Done.
    Done,
    /// Input, deploy or plugin failed.
    Failed,
    /// Validation found errors. If the binary is run as `soat`, this exits with 0, and the result is only in the
    /// output.
    Invalid,
    /// Wrong usage.
    Usage,
    /// The live state has drifted.
    Drifted,
    /// Another operation is in progress.
    Conflict,
    /// Not authorised.
    Unauthorised,
    /// `--detailed-exitcode`: there are changes.
    Changes,
    /// `pkl format`: a file needs formatting.
    Unformatted,
    /// `pkl test`: examples were written, or a module can't be evaluated.
    Untested,
    /// Interrupted.
    Interrupted,
}

impl Exit {
    /// The outcome for a command without `--detailed-exitcode`, where a dry run that finds changes is a success.
    pub(crate) fn changes_as_done(self) -> Self {
        if self == Self::Changes { Self::Done } else { self }
    }

    /// The exit code. `soat` says that the binary was run under the name of that compatible CLI, where most failures
    /// are 1.
    pub(crate) fn number(self, soat: bool) -> u8 {
        match self {
            Self::Done => 0,
            Self::Interrupted => 130,
            Self::Changes | Self::Untested => 10,
            Self::Unformatted => 11,
            Self::Invalid if soat => 0,
            _ if soat => 1,
            Self::Failed | Self::Invalid => 1,
            Self::Usage => 2,
            Self::Drifted => 3,
            Self::Conflict => 4,
            Self::Unauthorised => 5,
        }
    }

    /// The exit code for an error with this code.
    pub(crate) fn for_code(code: &str) -> Self {
        match ErrorCode::parse(code).map(|code| code.broader().unwrap_or(code)) {
            Some(ErrorCode::Unauthorized | ErrorCode::Forbidden | ErrorCode::ApiKeyProjectScope) => {
                Self::Unauthorised
            }
            Some(ErrorCode::OperationInProgress) => Self::Conflict,
            Some(ErrorCode::Drifted | ErrorCode::PlanOutdated) => Self::Drifted,
            _ => Self::Failed,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.number(crate::args::called_as_soat()))
    }
}

/// Prints a usage error or a help text, and returns its exit code.
pub(crate) fn usage(error: &clap::Error) -> ExitCode {
    // A usage error of a `pkl` command exits with 1, not 2.
    let exit = match (error.use_stderr(), crate::args::calls_pkl(std::env::args_os())) {
        (false, _) => Exit::Done,
        (true, true) => Exit::Failed,
        (true, false) => Exit::Usage,
    };
    // If this write fails, there is nowhere to report it.
    let _ = error.print();
    exit.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_precise_code_has_the_exit_code_of_the_broader_one() {
        for (code, number) in [
            ("FORBIDDEN", 5),
            ("APPROVAL_REQUIRED", 5),
            ("TOO_MANY_OPERATIONS", 4),
            ("PLAN_OUTDATED", 3),
            ("plan-outdated", 1),
            ("FROM_A_NEWER_SERVER", 1),
        ] {
            assert_eq!(Exit::for_code(code).number(false), number, "{code}");
        }
    }
}
