//! `plugin`: manages installed plugins, and has the tools for plugin authors. Also `schema diff`.

mod diff;
mod download;
mod init;
mod install;
mod installed;
mod on_server;
mod pack;
mod pin;
mod test;
mod verify;

pub(crate) use diff::run as schema_diff;
pub(crate) use install::install_locked;
#[cfg(feature = "terraform")]
pub(crate) use install::{note_server_needs_restart, user_directory, writable_directory};
pub(crate) use pin::current_project;

use crate::args::Plugin as Command;
use crate::error::CommandError;
use crate::exit::Exit;

pub(crate) async fn run(command: Command) -> Result<Exit, CommandError> {
    match command {
        Command::List(arguments) if arguments.server => on_server::list(&arguments),
        Command::Info(arguments) if arguments.server => on_server::info(&arguments),
        Command::List(arguments) => installed::list(&arguments).await,
        Command::Info(arguments) => installed::info(&arguments).await,
        Command::Install(arguments) => Box::pin(install::install(&arguments)).await,
        Command::Pack(arguments) => pack::run(&arguments).await,
        Command::Uninstall(arguments) => install::uninstall(&arguments),
        Command::GoSdk(arguments) => init::write_go_sdk(&arguments),
        Command::Init(arguments) => init::run(&arguments),
        Command::VerifySchema(arguments) => verify::run(arguments).await,
        Command::Test(arguments) => test::run(arguments).await,
    }
}
