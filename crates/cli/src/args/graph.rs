//! Arguments of `graph`.

use super::pkl::filled_assignment;
use super::{Assignment, TemplateArgs, VarFiles};
use clap::builder::Resettable;
use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
// Only the formation commands have SOAT's name for the flag.
#[command(mut_arg("template_file", |arg| arg.alias(Resettable::Reset)))]
pub(crate) struct Graph {
    /// The forma (`.pkl`) or the template
    #[arg(value_name = "FILE", conflicts_with_all = ["template", "template_file"])]
    pub(crate) file: Option<PathBuf>,
    /// Set a variable of the forma (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = filled_assignment, allow_hyphen_values = true)]
    pub(crate) property: Vec<Assignment>,
    #[command(flatten)]
    pub(crate) var_files: VarFiles,
    /// The tenant whose resources the forma refers to
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) template: TemplateArgs,
    /// The output format
    #[arg(
        long,
        value_enum,
        default_value_t,
        default_value_if("json", "true", "json"),
        value_name = "FORMAT"
    )]
    pub(crate) format: GraphFormat,
    /// Print the result, or the error, as one JSON document
    #[arg(long, conflicts_with = "format")]
    json: bool,
}

impl Graph {
    /// The file, if it is a forma.
    pub(crate) fn forma(&self) -> Option<&Path> {
        let file = self.file.as_deref()?;
        file.extension().is_some_and(|extension| extension == "pkl").then_some(file)
    }
}

/// The form of a graph.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum GraphFormat {
    /// Mermaid, for Markdown
    #[default]
    Mermaid,
    /// Graphviz
    Dot,
    /// Nodes and edges as JSON
    Json,
}
