//! Selects a command's project and environment, before the command runs.
//!
//! An *environment* is a named set of variable files, such as `dev` or `prod`.

use super::language::Language;
use crate::args::{Command, Global, Import, Static, TemplateArgs, all_flags};
use crate::context::{self, context};
use crate::error::CommandError;
use crate::ui::{hint, notice, say};
use formwork_api::TransportError;
use formwork_api::view::Refusal;
use formwork_client::project::Project;
use formwork_diagnostics::clean;
use std::path::Path;

/// How a command depends on the environment, apart from the place of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EnvironmentUse {
    /// It reads no variables.
    None,
    /// It checks or shows a file, with the environment's variables if one is selected.
    Optional,
    /// It plans or changes something, so a project with environments must be told which.
    Required,
    /// It may add an environment, and checks the selection itself.
    Adds,
}

/// Records the project in the context. An error that may not concern the command is kept there, and ends the command
/// only if it connects.
///
/// # Errors
/// The project's file is invalid, or the environment is unknown or missing.
pub(super) fn select(global: &Global, command: &Command) -> Result<(), CommandError> {
    let (path, usage) = match command {
        // `configure` concerns only the user's own configuration, and `pkl` behaves like the official Pkl tool.
        Command::Static(Static::Pkl(_) | Static::Configure(_)) => return Ok(()),
        // These servers select the project anew for each job, and report an error to their client.
        #[cfg(feature = "lsp")]
        Command::Static(Static::Lsp(_)) => return Ok(()),
        #[cfg(feature = "mcp")]
        Command::Static(Static::Mcp(_)) => return Ok(()),
        Command::Static(command) => path_and_usage(command),
        Command::Resource(_) | Command::Routed(_) => (None, EnvironmentUse::None),
    };
    let from = match command {
        Command::Static(command) => all_flags(command).and_then(|flags| flags.from.as_deref()),
        Command::Resource(_) | Command::Routed(_) => None,
    };
    let listing = from.and_then(Project::listing);
    let path = listing.as_deref().or(from).or(path);
    context::select_project(path.filter(|path| path.as_os_str() != "-"), global.environment.as_deref());
    if usage == EnvironmentUse::Adds && context().project().is_err() {
        context::set_project(path, None);
    }
    let context = context();
    // A broken project file does not stop a command that needs no environment.
    if usage == EnvironmentUse::None && global.environment.is_none() && context.project().is_err() {
        return Ok(());
    }
    let Some(project) = context.project()? else { return Ok(()) };
    if usage != EnvironmentUse::Adds {
        hint::set_environment(project.environment());
    }
    if usage != EnvironmentUse::None {
        for key in project.ignored_keys() {
            notice::warn(&format!("the key `{key}` in `{}` is ignored", project.path().display()));
        }
    }
    if usage == EnvironmentUse::Required {
        project.require_environment()?;
    }
    Ok(())
}

/// Prints a note about the project after an error that it may have caused.
pub(crate) fn explain(error: &CommandError) {
    if let CommandError::ListedForma { error, .. } = error {
        return explain(error);
    }
    let context = context();
    let Ok(Some(project)) = context.project() else { return };
    let note = match (error, project.state()) {
        (CommandError::Transport(TransportError::Connect { .. }), Ok(Some(state))) => {
            format!(
                "`{}` keeps the project's state in {state}, so this machine's is not used",
                project.path().display()
            )
        }
        (CommandError::Forma { .. }, _) if project.require_environment().is_err() => format!(
            "no environment is selected. To use the variables of one, pass `--environment NAME`: `{}`",
            project.environments().join("`, `")
        ),
        (CommandError::Refused { error, .. }, _)
            if error.body.known_meta().refusal == Some(Refusal::UnknownAddress) =>
        {
            let Some(environment) = project.environment() else { return };
            format!("the environment `{environment}` is selected, so a label refers to its stacks")
        }
        _ => return,
    };
    say(format_args!("note: {}", clean(&note)));
}

/// The file or directory that a command names, and its use of the environment.
fn path_and_usage(command: &Static) -> (Option<&Path>, EnvironmentUse) {
    fn template(flags: &TemplateArgs) -> Option<&Path> {
        flags.file().map(AsRef::as_ref)
    }
    match command {
        Static::Apply(arguments) => (arguments.forma.file.as_deref(), EnvironmentUse::Required),
        Static::Destroy(arguments) => (arguments.forma.file.as_deref(), EnvironmentUse::Required),
        Static::PlanFormation(arguments) => (template(&arguments.template), EnvironmentUse::Required),
        Static::CreateFormation(arguments) => (template(&arguments.template), EnvironmentUse::Required),
        Static::UpdateFormation(arguments) => (template(&arguments.template), EnvironmentUse::Required),
        Static::DeleteFormation(_) | Static::ApplyPlan(_) | Static::Rollback(_) | Static::Rotate(_) => {
            (None, EnvironmentUse::Required)
        }
        Static::State(arguments) if !arguments.only_reads() => (None, EnvironmentUse::Required),
        Static::Import(Import::Terraform(arguments)) if arguments.source.is_some() => {
            (Some(arguments.out.as_path()), EnvironmentUse::Adds)
        }
        Static::Import(Import::Terraform(arguments)) => {
            (Some(arguments.out.as_path()), EnvironmentUse::Required)
        }
        Static::Drift(arguments) => {
            let named = arguments.positional().map(Path::new);
            let named =
                named.filter(|path| path.is_file() && Language::from_file(path, true) == Language::Forma);
            let file = arguments.file.as_deref().or(named);
            (
                file,
                if file.is_some() || arguments.absorb || arguments.all.is_given() {
                    EnvironmentUse::Required
                } else {
                    EnvironmentUse::None
                },
            )
        }
        Static::Validate(arguments) => (arguments.forma.file.as_deref(), EnvironmentUse::Optional),
        Static::ValidateFormation(arguments) => (template(&arguments.template), EnvironmentUse::Optional),
        Static::Eval(arguments) => (Some(arguments.forma.file.as_path()), EnvironmentUse::Optional),
        Static::Graph(arguments) => {
            (arguments.file.as_deref().or_else(|| template(&arguments.template)), EnvironmentUse::Optional)
        }
        Static::Init(arguments) => (Some(arguments.directory.as_path()), EnvironmentUse::None),
        _ => (None, EnvironmentUse::None),
    }
}
