//! Arguments of `drift`.

use super::pkl::filled_assignment;
use super::{AllFlags, Assignment, FormaApply, FormaOutput, VarFiles};
use clap::Args;
use std::path::PathBuf;

/// The prefix of formation ids.
const FORMATION_ID_PREFIX: &str = "form_";

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct Drift {
    /// A stack's name, a formation's name or id, or a forma's file [default: the whole tenant]
    #[arg(value_name = "STACK")]
    name: Option<String>,
    /// The formation that the name was resolved to.
    #[arg(skip)]
    formation_id: Option<String>,
    /// The stack or formation
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    pub(crate) stack: Option<String>,
    /// The tenant's id
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// Show changed values in full, line by line
    #[arg(long, conflicts_with = "absorb")]
    pub(crate) diff: bool,
    /// The forma or template. Only its resources are checked, unless a stack is named; changes are shown with their lines
    #[arg(long, short, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) all: AllFlags,
    /// Write the changes into the source file: `--file`, or `main.pkl` by default
    #[arg(long)]
    pub(crate) absorb: bool,
    /// Show the edits without writing them
    #[arg(long = "dry-run", alias = "simulate", requires = "absorb")]
    pub(crate) simulate: bool,
    /// Do not ask for confirmation
    #[arg(long, short, requires = "absorb")]
    pub(crate) yes: bool,
    /// Also write the edits that change other stacks or formations with the same source
    #[arg(long, requires = "absorb")]
    pub(crate) include_shared: bool,
    /// Set a variable of the forma (repeatable)
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = filled_assignment, allow_hyphen_values = true)]
    pub(crate) property: Vec<Assignment>,
    #[command(flatten)]
    pub(crate) var_files: VarFiles,
    /// Exit with 10 if there is drift
    #[arg(long)]
    pub(crate) detailed_exitcode: bool,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

impl Drift {
    /// The arguments that would absorb the drift of an apply's source, without writing anything.
    pub(crate) fn absorbing(apply: &FormaApply) -> Self {
        Self {
            name: None,
            formation_id: None,
            stack: None,
            project_id: apply.project_id.clone(),
            diff: false,
            file: apply.forma.file.clone(),
            all: AllFlags::default(),
            absorb: true,
            simulate: true,
            yes: false,
            include_shared: false,
            property: apply.forma.property.clone(),
            var_files: VarFiles { paths: apply.forma.var_files.paths.clone() },
            detailed_exitcode: false,
            output: apply.output.clone(),
        }
    }

    /// Moves the positional argument to `--file`, if it is an existing Pkl file and that flag was not given.
    pub(crate) fn take_file(&mut self) {
        let is_forma =
            |path: &PathBuf| path.extension().is_some_and(|extension| extension == "pkl") && path.is_file();
        if self.file.is_none() {
            self.file = self.name.as_ref().map(PathBuf::from).filter(is_forma);
            self.name.take_if(|_| self.file.is_some());
        }
    }

    /// The name that was given without a flag, which may be a stack's or a formation's.
    pub(crate) fn positional(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Makes it a command on the formation with this id.
    pub(crate) fn set_formation(&mut self, id: String) {
        self.formation_id = Some(id);
        self.name = None;
        self.stack = None;
        self.project_id = None;
    }

    /// The formation, if one is named.
    pub(crate) fn formation(&self) -> Option<&str> {
        self.formation_id
            .as_deref()
            .or(self.name.as_deref().filter(|name| name.starts_with(FORMATION_ID_PREFIX)))
    }

    /// The stack, if one is named.
    pub(crate) fn stack(&self) -> Option<&str> {
        self.stack.as_deref().or(self.name.as_deref().filter(|name| !name.starts_with(FORMATION_ID_PREFIX)))
    }
}
