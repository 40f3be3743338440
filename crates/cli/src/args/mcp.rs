//! Arguments of `mcp`.

use super::VarFiles;
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct Mcp {
    /// The project [default: that of the working directory]
    #[arg(value_name = "DIRECTORY")]
    pub(crate) directory: Option<PathBuf>,
    /// Offer the tool `apply`, which asks the person before it applies a plan
    #[arg(long)]
    pub(crate) allow_apply: bool,
    /// Apply only plans that change nothing outside this stack or formation (repeatable)
    #[arg(long = "stack", value_name = "NAME", requires = "allow_apply")]
    pub(crate) stacks: Vec<String>,
    /// Let formae read this environment variable (repeatable)
    #[arg(long = "env", value_name = "NAME", value_parser = variable_name)]
    pub(crate) variables: Vec<String>,
    /// Let this plugin's types and targets use this machine's files and programs (repeatable)
    #[arg(long = "trust", value_name = "NAMESPACE")]
    pub(crate) trusted: Vec<String>,
    #[command(flatten)]
    pub(crate) var_files: VarFiles,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// Run one job of a server, in the working directory
    #[arg(long, hide = true)]
    pub(crate) worker: bool,
}

fn variable_name(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || text.contains('=') {
        return Err("expected only a name; set the value in the environment");
    }
    Ok(text.to_owned())
}
