//! Arguments of the everyday commands, which take a forma or a template, and their defaults.

use super::forma::MaybeForma;
use super::{FormaApply, FormaOutput, Static, all_flags, all_formae, program};
use clap::error::ErrorKind;
use clap::{Args, ValueEnum};
use std::path::{Path, PathBuf};

/// The forma that is used if a command names no file.
pub(crate) const DEFAULT_FORMA: &str = "main.pkl";

/// Files with values for a forma's properties or a template's parameters.
#[derive(Debug, Args)]
pub(crate) struct VarFiles {
    /// Read values from a .pkl, .json, .yaml, .tfvars or .env file, or a pipe; `-` is standard input (repeatable; later files and `-p` win)
    #[arg(long = "var-file", id = "var_file", value_name = "FILE")]
    pub(crate) paths: Vec<PathBuf>,
}

/// How `plan` prints its plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum PlanFormat {
    /// The text that `apply` shows
    #[default]
    Text,
    /// A comment for a pull request
    Markdown,
}

// `plan` has every flag of `apply`, so that the two cannot disagree about a command line.
#[derive(Debug, Args)]
#[command(
    mut_arg("simulate", |arg| arg.hide(true)),
    mut_arg("yes", |arg| arg.hide(true)),
    mut_arg("plan", |arg| arg.help("Show a saved plan")),
    mut_arg("review", |arg| arg.help("Check that this approved review can be applied, and that the source plans the same")),
    mut_arg("plan_out", |arg| arg.visible_alias("out").help("Save the plan in a file, for `apply --plan`")),
    mut_arg("detailed_exitcode", |arg| arg.help("Exit with 10 if there are changes"))
)]
pub(crate) struct Plan {
    #[command(flatten)]
    pub(super) apply: FormaApply,
    /// How to print the plan
    #[arg(long, value_enum, default_value_t, value_name = "FORMAT", conflicts_with_all = ["json", "output_consumer"])]
    format: PlanFormat,
    /// Also write the plan to a file in the format of `terraform show -json`, without secrets
    #[arg(long, value_name = "FILE", conflicts_with_all = ["plan", "review", "refresh"])]
    terraform_json: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(mut_args(|arg| {
    let is_of_roots = ["since", "workspace", "backend_config"].contains(&arg.get_id().as_str());
    if is_of_roots { arg.hide(true) } else { arg }
}))]
pub(crate) struct Validate {
    #[command(flatten)]
    pub(crate) forma: MaybeForma,
    /// Also run the Terraform providers' own validation, which needs no credentials
    #[arg(long)]
    pub(crate) providers: bool,
    /// The tenant whose stacks a forma refers to
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    #[command(flatten)]
    pub(crate) output: FormaOutput,
}

#[derive(Debug, Args)]
pub(crate) struct Fmt {
    /// Files, or directories to search for Pkl files and templates
    #[arg(value_name = "PATH", default_value = ".")]
    pub(crate) paths: Vec<PathBuf>,
    /// Change nothing; list the files that need formatting and exit with 11 if there are any
    #[arg(long)]
    pub(crate) check: bool,
}

/// Fills in the default file, and rewrites `plan` as the command that it is short for.
///
/// # Errors
/// No file is named and there is no [`DEFAULT_FORMA`], or an argument cannot be used with `--all`.
pub(super) fn complete(command: Static) -> Result<Static, clap::Error> {
    let mut command = match command {
        Static::Plan(Plan { mut apply, format, terraform_json }) => {
            apply.output.terraform_json = terraform_json;
            apply.simulate = true;
            apply.output.plan_format = Some(format);
            Static::Apply(apply)
        }
        other => other,
    };
    if let Some(flags) = all_flags(&command) {
        all_formae::reject_conflicts(&command, flags)?;
        return Ok(command);
    }
    let may_be_root = matches!(command, Static::Apply(_) | Static::Destroy(_));
    // The file argument of a command that needs a source and has been given no other.
    let file = match &mut command {
        Static::Apply(arguments) if arguments.plan.is_none() => &mut arguments.forma.file,
        Static::Destroy(arguments) if arguments.query.is_none() && arguments.stack.is_none() => {
            &mut arguments.forma.file
        }
        Static::Validate(arguments) => &mut arguments.forma.file,
        Static::Graph(arguments)
            if arguments.template.template.is_none()
                && arguments.template.file().is_none()
                && Path::new(DEFAULT_FORMA).is_file() =>
        {
            &mut arguments.file
        }
        _ => return Ok(command),
    };
    // A directory stands for the default forma in it.
    if let Some(directory) = file.as_mut().filter(|path| path.is_dir()) {
        directory.push(DEFAULT_FORMA);
    }
    if file.is_none() && !Path::new(DEFAULT_FORMA).is_file() {
        if may_be_root && has_terraform_code() {
            return Ok(command);
        }
        let message = format!(
            "there is no `{DEFAULT_FORMA}` in this directory. Name a forma or a template, or create a project with \
             `{} init`\n",
            program()
        );
        return Err(clap::Error::raw(ErrorKind::MissingRequiredArgument, message));
    }
    file.get_or_insert_with(|| DEFAULT_FORMA.into());
    Ok(command)
}

/// Whether the working directory has code that this build can run as a root.
fn has_terraform_code() -> bool {
    let mut entries = std::fs::read_dir(".").into_iter().flatten().flatten();
    let is_code =
        |name: &str| [".tf", ".tofu"].iter().any(|end| name.trim_end_matches(".json").ends_with(end));
    cfg!(feature = "terraform") && entries.any(|entry| is_code(&entry.file_name().to_string_lossy()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{Command, parse};

    fn parsed(words: &[&str]) -> Static {
        match parse(["f"].iter().chain(words).map(Into::into), |_| Vec::new()).expect("it parses").command {
            Command::Static(command) => command,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn plan_never_applies_even_with_yes() {
        let Static::Apply(apply) = parsed(&["plan", "a.pkl", "--yes"]) else { panic!("not an apply") };
        assert!(apply.only_looks());
        assert_eq!(apply.output.plan_format, Some(PlanFormat::Text));
    }
}
