//! Arguments of `init` and `project init`.

use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct Init {
    /// The project's directory; it is created if needed
    #[arg(value_name = "DIR", default_value = ".")]
    pub(crate) directory: PathBuf,
    /// Also use this installed plugin (repeatable)
    #[arg(long, value_name = "PLUGIN", value_parser = installed_plugin)]
    pub(crate) include: Vec<String>,
    /// Accept the installed versions of the plugins, and record them in `formwork.lock`
    #[arg(long)]
    pub(crate) upgrade: bool,
    /// Only create an empty state in the bucket or database that `formwork.json` names
    #[arg(long, conflicts_with_all = ["include", "upgrade"])]
    pub(crate) create_state: bool,
    /// Only allow plans against the state that `formwork.json` names, although this machine has its stacks
    #[arg(long, conflicts_with_all = ["include", "upgrade"])]
    pub(crate) ignore_local_state: bool,
}

/// The subcommands of `project`.
#[derive(Debug, Subcommand)]
pub(crate) enum Project {
    /// Create a project without resources; `formwork init` also adds an example
    Init(ProjectInit),
}

#[derive(Debug, Args)]
pub(crate) struct ProjectInit {
    /// The project's directory; it is created if needed
    #[arg(value_name = "DIR", default_value = ".")]
    pub(crate) directory: PathBuf,
    /// An installed plugin to use, as `NAME` or `NAME@local` (repeatable); by default, all except `k8s`
    #[arg(long, value_name = "PLUGIN", value_parser = installed_plugin)]
    pub(crate) include: Vec<String>,
    /// Accepted for scripts; this command never asks
    #[arg(long, short)]
    yes: bool,
}

/// The name of an installed plugin, which formae writes as `NAME@local`.
fn installed_plugin(text: &str) -> Result<String, String> {
    match text.split_once('@') {
        None => Ok(text.to_owned()),
        Some((name, "local")) => Ok(name.to_owned()),
        Some((name, _)) => Err(format!("a project uses the installed version of a plugin: write `{name}`")),
    }
}
