//! Selects a command's project and environment, before the command runs.

use super::language::Language;
use crate::args::{Command, Global, Import, Static, TemplateArgs};
use crate::context::{self, context};
use crate::error::CommandError;
use crate::ui::{hint, notice, say};
use formwork_api::{KnownRefusal, TransportError};
use formwork_diagnostics::clean;
use std::path::Path;

/// How a command depends on the environment, apart from the place of the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Use {
    /// It reads no variables.
    None,
    /// It checks or shows a file, with the environment's variables if one is selected.
    Optional,
    /// It plans or changes something, so a project with environments must be told which.
    Required,
}

/// Records the project in the context. An error that may not concern the command is kept there, and ends the command
/// only if it connects.
///
/// # Errors
/// The project's file is invalid, or the environment is unknown or missing.
pub(super) fn select(global: &Global, command: &Command) -> Result<(), CommandError> {
    let (path, usage) = match command {
        // These are about the user's own configuration, or as the official tool has them.
        Command::Static(Static::Pkl(_) | Static::Configure(_)) => return Ok(()),
        // Each of its jobs selects the project anew, and reports an error to the client.
        #[cfg(feature = "lsp")]
        Command::Static(Static::Lsp(_)) => return Ok(()),
        #[cfg(feature = "mcp")]
        Command::Static(Static::Mcp(_)) => return Ok(()),
        Command::Static(command) => subject(command),
        Command::Resource(_) | Command::Routed(_) => (None, Use::None),
    };
    context::select_project(path.filter(|path| path.as_os_str() != "-"), global.environment.as_deref());
    let context = context();
    if usage == Use::None && global.environment.is_none() && context.project().is_err() {
        return Ok(());
    }
    let Some(project) = context.project()? else { return Ok(()) };
    hint::set_environment(project.environment());
    if global.is_environment_hidden && !project.environments().is_empty() {
        let program = crate::args::program();
        let verb = &global.command;
        return Err(CommandError::Argument(format!(
            "`--environment` is ambiguous: the forma has a property of that name, and the project has the environments \
             `{}`. To select an environment, put the flag first: `{program} --environment NAME {verb}`. To set the \
             property, pass `-p environment=VALUE`",
            project.environments().join("`, `")
        )));
    }
    if usage != Use::None {
        for key in project.ignored_keys() {
            notice::warn(&format!("the key `{key}` in `{}` is ignored", project.path().display()));
        }
    }
    if usage == Use::Required {
        project.require_environment()?;
    }
    Ok(())
}

/// Prints a note about the project after an error that it may have caused.
pub(crate) fn explain(error: &CommandError) {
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
            if KnownRefusal::of(&error.body.message) == Some(KnownRefusal::UnknownAddress) =>
        {
            let Some(environment) = project.environment() else { return };
            format!("the environment `{environment}` is selected, so a label refers to its stacks")
        }
        _ => return,
    };
    say(format_args!("note: {}", clean(&note)));
}

/// The file or directory that a command names, and its use of the environment.
fn subject(command: &Static) -> (Option<&Path>, Use) {
    fn template(arguments: &TemplateArgs) -> Option<&Path> {
        arguments.file().map(AsRef::as_ref)
    }
    match command {
        Static::Apply(it) => (it.forma.file.as_deref(), Use::Required),
        Static::Destroy(it) => (it.forma.file.as_deref(), Use::Required),
        Static::PlanFormation(it) => (template(&it.template), Use::Required),
        Static::CreateFormation(it) => (template(&it.template), Use::Required),
        Static::UpdateFormation(it) => (template(&it.template), Use::Required),
        Static::DeleteFormation(_) | Static::ApplyPlan(_) | Static::Rollback(_) | Static::Rotate(_) => {
            (None, Use::Required)
        }
        Static::State(it) if !it.only_reads() => (None, Use::Required),
        Static::Import(Import::Terraform(it)) => (Some(it.out.as_path()), Use::Required),
        Static::Drift(it) => {
            let named = it.positional().map(Path::new);
            let named = named.filter(|path| path.is_file() && Language::of(path, true) == Language::Forma);
            let file = it.file.as_deref().or(named);
            (file, if file.is_some() || it.absorb { Use::Required } else { Use::None })
        }
        Static::Validate(it) => (it.forma.file.as_deref(), Use::Optional),
        Static::ValidateFormation(it) => (template(&it.template), Use::Optional),
        Static::Eval(it) => (Some(it.forma.file.as_path()), Use::Optional),
        Static::Graph(it) => (it.file.as_deref().or_else(|| template(&it.template)), Use::Optional),
        Static::Init(it) => (Some(it.directory.as_path()), Use::None),
        _ => (None, Use::None),
    }
}
