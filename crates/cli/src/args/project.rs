//! Arguments of the commands on projects of Pkl modules.

use clap::{Args, Subcommand};
use std::path::PathBuf;

/// What can be done with a project of formae.
#[derive(Debug, Subcommand)]
pub(crate) enum Project {
    /// Begin a project: its dependencies and a forma that compiles
    Init(ProjectInit),
}

#[derive(Debug, Args)]
pub(crate) struct ProjectInit {
    /// The directory; it is made if it is not there
    #[arg(value_name = "DIR", default_value = ".")]
    pub(crate) directory: PathBuf,
    /// An installed plugin to depend on, as `NAME` or `NAME@local` (repeatable); all by default
    #[arg(long, value_name = "PLUGIN", value_parser = installed_plugin)]
    pub(crate) include: Vec<String>,
    /// Accepted for scripts; this command never asks
    #[arg(long, short)]
    yes: bool,
    /// Accepted for formae's scripts; projects are always in Pkl
    #[arg(long, value_parser = ["pkl"], hide = true)]
    schema: Option<String>,
}

/// The name of an installed plugin, which formae writes as `NAME@local`.
fn installed_plugin(text: &str) -> Result<String, String> {
    match text.split_once('@') {
        None => Ok(text.to_owned()),
        Some((name, "local")) => Ok(name.to_owned()),
        Some((name, _)) => Err(format!("a project uses the installed version of a plugin: write `{name}`")),
    }
}
