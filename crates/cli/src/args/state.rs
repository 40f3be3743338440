//! Arguments of `state` and `output`.

use super::FormaOutput;
use clap::{Args, Subcommand};

/// The tenant, and the format of the answer.
#[derive(Debug, Args)]
pub(crate) struct StateScope {
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

/// Whether to go ahead with a change to the state.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct StateApproval {
    /// Show the plan and change nothing
    #[arg(long = "dry-run", alias = "simulate")]
    pub(crate) simulate: bool,
    /// Show the plan and keep it on the server for approval
    #[arg(long, conflicts_with = "simulate")]
    pub(crate) submit: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Also change stacks that another project owns
    #[arg(long)]
    pub(crate) take_over: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum State {
    /// List managed resources
    List {
        /// List only the resources of this stack or formation
        #[arg(long, value_name = "STACK")]
        stack: Option<String>,
        /// Include the resources of formations in the JSON; a table always has them
        #[arg(long)]
        formations: bool,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Show a resource's entry in the state
    Show {
        /// LABEL, STACK/LABEL or STACK/TYPE/LABEL; CALL/ADDRESS for an object in a module
        resource: String,
        /// The stack or formation that has the resource
        #[arg(long, value_name = "NAME")]
        stack: Option<String>,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Give a resource another label or stack, without changing its object
    Mv {
        /// LABEL, STACK/LABEL or STACK/TYPE/LABEL; CALL/ADDRESS for an object in a module
        source: String,
        /// The new LABEL, STACK/LABEL or CALL/ADDRESS; STACK/ keeps the label
        destination: String,
        #[command(flatten)]
        approval: StateApproval,
        #[command(flatten)]
        scope: StateScope,
    },
    /// Stop managing resources, without deleting them
    Rm {
        /// LABEL, STACK/LABEL or STACK/TYPE/LABEL, with @TARGET if that is on several targets; or CALL/ADDRESS
        #[arg(required = true, value_name = "RESOURCE")]
        resources: Vec<String>,
        #[command(flatten)]
        approval: StateApproval,
        #[command(flatten)]
        scope: StateScope,
    },
}

impl State {
    pub(crate) fn scope(&self) -> &StateScope {
        match self {
            Self::List { scope, .. }
            | Self::Show { scope, .. }
            | Self::Mv { scope, .. }
            | Self::Rm { scope, .. } => scope,
        }
    }

    /// Whether the command leaves the state as it is.
    pub(crate) fn only_reads(&self) -> bool {
        match self {
            Self::List { .. } | Self::Show { .. } => true,
            Self::Mv { approval, .. } | Self::Rm { approval, .. } => approval.simulate,
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct ShowOutput {
    /// Print only this output's value: a string without quotes, anything else as JSON
    pub(crate) name: Option<String>,
    /// The stack or formation; needed only if several have outputs
    #[arg(long, value_name = "STACK")]
    pub(crate) stack: Option<String>,
    /// Print the values of secret outputs too. Each one that is read is recorded in the audit log
    #[arg(long)]
    pub(crate) reveal: bool,
    #[command(flatten)]
    pub(crate) scope: StateScope,
}
