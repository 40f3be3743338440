//! `plugin`: manages installed plugins, and has the tools for plugin authors. Also `schema diff`.

mod diff;
mod init;
mod install;
mod installed;
mod on_server;
mod test;
mod verify;

pub(crate) use diff::run as schema_diff;
#[cfg(feature = "terraform")]
pub(crate) use install::{note_server_needs_restart, user_directory};

use crate::args::Plugin as Command;
use crate::error::CommandError;
use crate::exit::Exit;

pub(crate) async fn run(command: Command) -> Result<Exit, CommandError> {
    match command {
        Command::List(arguments) if arguments.server => on_server::list(&arguments),
        Command::Info(arguments) if arguments.server => on_server::info(&arguments),
        Command::List(arguments) => installed::list(&arguments).await,
        Command::Info(arguments) => installed::info(&arguments).await,
        Command::Install(arguments) => install::install(&arguments).await,
        Command::Uninstall(arguments) => install::uninstall(&arguments),
        Command::GoSdk(arguments) => init::write_go_sdk(&arguments),
        Command::Init(arguments) => init::run(&arguments),
        Command::VerifySchema(arguments) => verify::run(arguments).await,
        Command::Test(arguments) => test::run(arguments).await,
    }
}
