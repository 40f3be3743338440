//! The flags that every command has.

use super::common_flags;
use clap::{Args, ValueEnum};

/// Flags of every command.
#[derive(Clone, Debug, Args)]
pub(crate) struct Global {
    /// Use this environment of the project's `formwork.json`
    #[arg(
        long,
        global = true,
        alias = "formwork-environment",
        value_name = "NAME",
        help_heading = "Global options"
    )]
    pub(crate) environment: Option<String>,
    /// Connect with this profile of the configuration file
    #[arg(long, global = true, hide_short_help = true, value_name = "NAME", help_heading = "Global options")]
    pub(crate) profile: Option<String>,
    /// How to show progress
    #[arg(
        long,
        global = true,
        hide_short_help = true,
        value_enum,
        default_value_t,
        value_name = "HOW",
        help_heading = "Global options"
    )]
    pub(crate) progress: Progress,
    /// When to use colour
    #[arg(
        long,
        global = true,
        hide_short_help = true,
        value_enum,
        default_value_t,
        value_name = "WHEN",
        help_heading = "Global options"
    )]
    pub(crate) color: When,
    #[arg(skip)]
    pub(crate) eval_limits: formwork_config::EvalLimits,
    #[arg(skip)]
    pub(crate) lock_timeout: std::time::Duration,
    #[arg(skip)]
    pub(crate) parallelism: Option<std::num::NonZeroU16>,
    #[arg(skip)]
    pub(crate) emergency: Option<formwork_client::session::EmergencyReason>,
    /// Whether the command plans or reads resources, and so has a status line and `--timings`.
    #[arg(skip)]
    pub(crate) plans: bool,
    #[arg(skip)]
    pub(crate) timings: bool,
    /// The description of a change, for the history.
    #[arg(skip)]
    pub(crate) message: Option<String>,
    /// The source of the reviews that the command submits, unless it is empty.
    #[arg(skip)]
    pub(crate) review_source: Option<String>,
    /// The name of the command, without its arguments.
    #[arg(skip)]
    pub(crate) command: String,
    /// Whether `--json` was passed to a command that has no other use for it than to print its error as JSON.
    #[arg(skip)]
    pub(crate) json: bool,
}

impl Global {
    /// Whether the command prints text unless it is asked for JSON.
    pub(crate) fn is_for_people(&self) -> bool {
        common_flags::commands_for_people().contains(&self.command.as_str())
    }
}

/// How progress is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Progress {
    /// Live on a terminal, one line per event elsewhere
    #[default]
    Auto,
    /// One line per event
    Plain,
    /// One JSON document per event, on stderr
    Json,
    /// No progress
    None,
}

/// When to use colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum When {
    /// On a terminal, unless `NO_COLOR` is set
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}
