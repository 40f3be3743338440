//! `lsp`: the language server, on standard input and output.

use crate::args::{Global, Lsp};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use formwork_config::{Environment, name};
use formwork_lsp::{Ending, Settings};

pub(super) fn run(global: &Global, arguments: &Lsp) -> Result<Exit, CommandError> {
    let variable = Environment::from_process().path(name::ENVIRONMENT);
    let mut settings = Settings::default();
    settings.live_state = arguments.live_state;
    settings.environment =
        global.environment.clone().or(variable.map(|name| name.to_string_lossy().into_owned()));
    Ok(match formwork_lsp::serve(context(), settings, std::io::stdin(), std::io::stdout())? {
        Ending::ShutDown => Exit::Done,
        Ending::Abandoned => Exit::Failed,
    })
}
