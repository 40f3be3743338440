//! Machine output. If the command fails, the one document on stdout is the error.

use super::{json, yaml};
use crate::args::{
    Agent, Command, Commands, Consumer, FormaOutput, Global, Inventory, Machine, Static, Status,
};
use crate::error::{CommandError, PklError};
use formwork_api::{Detail, ErrorBody, ErrorDetail};
use formwork_client::error::{EvalError, FileError, SessionError};
use formwork_core_model::{Diagnostics, ErrorCode};
use std::error::Error;
use std::io::{self, IsTerminal as _};
use std::sync::OnceLock;

/// The format of the error document on stdout, if the command has machine output.
static ERROR_FORMAT: OnceLock<Option<Machine>> = OnceLock::new();

/// Whether the command of this process prints text unless it is asked for JSON.
static IS_FOR_PEOPLE: OnceLock<bool> = OnceLock::new();

/// Records the command of this process, which decides whether [`print_error`] prints anything.
pub(crate) fn choose(global: &Global, command: &Command) {
    ERROR_FORMAT.get_or_init(|| format(command).or(global.json.then_some(Machine::Json)));
    IS_FOR_PEOPLE.get_or_init(|| global.is_for_people());
}

/// Whether the command was asked for machine output.
pub(super) fn is_chosen() -> bool {
    matches!(ERROR_FORMAT.get(), Some(Some(_)))
}

/// Whether a script may read stderr: the command always prints JSON, and stderr is no terminal.
pub(super) fn is_stderr_json() -> bool {
    IS_FOR_PEOPLE.get() != Some(&true) && !io::stderr().is_terminal()
}

/// Prints one document on stdout.
pub(crate) fn print(document: &serde_json::Value, schema: Machine) -> Result<(), CommandError> {
    match schema {
        Machine::Json => Ok(json::print(document)?),
        Machine::Yaml => Ok(yaml::print(document)?),
    }
}

/// The format of a command's machine output, if that was requested.
fn format(command: &Command) -> Option<Machine> {
    if let Command::Static(Static::Extract(arguments)) = command {
        return arguments.machine();
    }
    let output = output(command).filter(|output| output.output_consumer == Consumer::Machine)?;
    Some(output.output_schema)
}

/// The output flags of a command, if it has any.
fn output(command: &Command) -> Option<&FormaOutput> {
    let Command::Static(command) = command else { return None };
    match command {
        Static::Apply(arguments) => Some(&arguments.output),
        Static::Destroy(arguments) => Some(&arguments.output),
        Static::Validate(arguments) => Some(&arguments.output),
        Static::Eval(arguments) => Some(&arguments.output),
        Static::Types(arguments) => Some(&arguments.output),
        Static::Command(Commands::Status(arguments)) => Some(&arguments.output),
        Static::Command(Commands::List(arguments)) => Some(&arguments.list.output),
        Static::Status(Status::Command(arguments)) => Some(&arguments.list.output),
        Static::Agent(Agent::Status(output)) => Some(output),
        Static::History(arguments) => Some(&arguments.list.output),
        Static::Blame(arguments) => Some(&arguments.scope.output),
        Static::Rollback(arguments) => Some(&arguments.scope.output),
        Static::Rotate(arguments) => Some(&arguments.scope.output),
        Static::Review(command) => Some(command.output()),
        Static::Rules(command) => Some(&command.scope().output),
        Static::Drift(arguments) => Some(&arguments.output),
        Static::Cancel(arguments) => Some(&arguments.output),
        Static::Discover(arguments) => Some(&arguments.output),
        Static::Sync(arguments) => Some(&arguments.of.output),
        Static::Output(arguments) => Some(&arguments.scope.output),
        Static::State(command) => Some(&command.scope().output),
        Static::Inventory(
            Inventory::Resources(arguments)
            | Inventory::Stacks(arguments)
            | Inventory::Targets(arguments)
            | Inventory::Policies(arguments)
            | Inventory::Generators(arguments),
        ) => Some(&arguments.of.output),
        _ => None,
    }
}

/// Prints an error as a document. A failed write is ignored, since the error is also printed on stderr.
pub(crate) fn print_error(error: &CommandError) {
    let Some(&Some(format)) = ERROR_FORMAT.get() else { return };
    let document = serde_json::to_value(ErrorBody { error: detail(error) }).unwrap_or_default();
    let _ = print(&document, format);
}

/// An error in the form of a server's.
pub(crate) fn detail(error: &CommandError) -> ErrorDetail {
    let of = |code: ErrorCode| ErrorDetail {
        code: code.as_str().to_owned(),
        message: with_causes(error),
        meta: None,
    };
    match error {
        CommandError::Api { error, .. } | CommandError::Refused { error, .. } => error.body.clone(),
        CommandError::Forma { diagnostics, .. } | CommandError::Encoding { diagnostics, .. } => {
            ErrorDetail { meta: Some(details(diagnostics)), ..of(ErrorCode::ValidationFailed) }
        }
        CommandError::ListedForma { error, .. } => detail(error),
        CommandError::Argument(_)
        | CommandError::AllFormae(_)
        | CommandError::File(FileError::JsonForma { .. } | FileError::ProjectId { .. })
        | CommandError::Session(SessionError::Project(_))
        | CommandError::Parameter(_)
        | CommandError::Pkl(PklError::Eval(EvalError::Evaluation(_) | EvalError::Project(_)))
        | CommandError::Overrun(_) => of(ErrorCode::ValidationFailed),
        CommandError::Session(error) if error.is_operation_left() => of(ErrorCode::OperationInProgress),
        CommandError::ForPerson { code, .. } => of(*code),
        CommandError::Unavailable(_) => of(ErrorCode::ResourceNotFound),
        CommandError::Read { source, .. }
        | CommandError::Pkl(PklError::Read { source, .. } | PklError::Eval(EvalError::Read { source, .. }))
            if source.kind() == io::ErrorKind::NotFound =>
        {
            of(ErrorCode::ResourceNotFound)
        }
        _ => of(ErrorCode::Unknown),
    }
}

fn details(found: &Diagnostics) -> serde_json::Value {
    let details: Vec<Detail> = found.errors().map(Detail::from).collect();
    serde_json::json!({ "details": details })
}

/// An error's message followed by those of its causes, separated by colons.
fn with_causes(error: &CommandError) -> String {
    let mut message = error.to_string().trim_end().to_owned();
    let mut cause = error.source();
    while let Some(error) = cause {
        // Some errors already end with their cause's message.
        let cause_text = error.to_string();
        if !message.ends_with(cause_text.trim_end()) {
            message = format!("{message}: {}", cause_text.trim_end());
        }
        cause = error.source();
    }
    message
}
