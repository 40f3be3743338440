//! Arguments of `command`, `status` and `cancel`.

use super::FormaOutput;
use clap::{Args, Subcommand, ValueEnum};

/// How much of a command is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Layout {
    /// The command's state
    #[default]
    Summary,
    /// Also the state of each resource
    Detailed,
}

/// Flags of the commands that start an operation and follow it.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct Watch {
    /// Follow the operation until it ends; this is the default
    #[arg(long, hide = true)]
    watch: bool,
    /// How much of the finished operation to show
    #[arg(long, hide = true, value_enum, default_value_t, value_name = "LAYOUT")]
    pub(crate) status_output_layout: Layout,
}

/// formae's older names for `command list` and `server status`.
#[derive(Debug, Subcommand)]
pub(crate) enum Status {
    /// Show recent commands; machine output includes the state of each resource
    Command(RecentCommands),
    /// Same as `server status`
    Agent(FormaOutput),
}

#[derive(Debug, Args)]
#[command(mut_arg("max_results", |arg| arg.default_value("10")))]
pub(crate) struct RecentCommands {
    #[command(flatten)]
    pub(crate) list: CommandList,
    /// Wait until the commands have ended
    #[arg(long)]
    pub(crate) watch: bool,
}

/// The subcommands of `command`.
#[derive(Debug, Subcommand)]
pub(crate) enum Commands {
    /// Show a command's progress and the result for each resource
    Status(CommandStatus),
    /// List commands, newest first
    List(CommandsOf),
}

#[derive(Debug, Args)]
#[command(mut_arg("output_layout", |arg| arg.hide(false)))]
pub(crate) struct CommandsOf {
    /// List only the commands of this stack or formation
    #[arg(long, value_name = "NAME")]
    pub(crate) stack: Option<String>,
    #[command(flatten)]
    pub(crate) list: CommandList,
}

#[derive(Debug, Args)]
pub(crate) struct CommandStatus {
    /// The command's id [default: your last command]
    #[arg(value_name = "COMMAND_ID")]
    pub(crate) id: Option<String>,
    /// Follow the command until it ends, and exit with its result
    #[arg(long)]
    pub(crate) watch: bool,
    /// How much of the command to show
    #[arg(long, value_enum, default_value_t = Layout::Detailed, value_name = "LAYOUT")]
    pub(crate) output_layout: Layout,
    /// The tenant in which to find your last command
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct CommandList {
    /// List only the commands that match this query: `status:Failed client:me stack:site`
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true)]
    pub(crate) query: Option<String>,
    /// Show at most this many, up to 200
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub(crate) max_results: u32,
    /// How much of each command to show
    #[arg(long, hide = true, value_enum, default_value_t, value_name = "LAYOUT")]
    pub(crate) output_layout: Layout,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct Cancel {
    /// The command's id [default: your last command]
    #[arg(value_name = "COMMAND_ID")]
    pub(crate) id: Option<String>,
    /// Cancel the commands that match this query: `stack:site`
    #[arg(long, value_name = "QUERY", conflicts_with = "id", allow_hyphen_values = true)]
    pub(crate) query: Option<String>,
    /// Cancel the commands of this stack or formation
    #[arg(long, value_name = "NAME", conflicts_with = "id")]
    pub(crate) stack: Option<String>,
    /// Stop now and skip the rollback
    #[arg(long)]
    pub(crate) force: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Wait until the commands have stopped
    #[arg(long)]
    pub(crate) watch: bool,
    /// With `--watch`: how much of each stopped command to show
    #[arg(long, hide = true, value_enum, default_value_t, value_name = "LAYOUT")]
    pub(crate) status_output_layout: Layout,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}
