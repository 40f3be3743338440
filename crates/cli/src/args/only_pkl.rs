//! A fast path that parses only `pkl` commands. Building the whole command tree takes longer than evaluating a small
//! module.

use super::{Command, Global, Invocation, Pkl, Static};
use clap::{Parser, Subcommand};
use std::ffi::OsString;

#[derive(Debug, Parser)]
#[command(disable_help_subcommand = true)]
struct PklCli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: OnlyPkl,
}

#[derive(Debug, Subcommand)]
enum OnlyPkl {
    #[command(subcommand)]
    Pkl(Pkl),
}

/// Parses a valid `pkl` command. Help and usage errors are left to the whole tree.
pub(super) fn parse(line: &[OsString]) -> Option<Invocation> {
    if !calls_pkl(line.iter().cloned()) {
        return None;
    }
    let PklCli { global, command: OnlyPkl::Pkl(command) } = PklCli::try_parse_from(line).ok()?;
    Some(Invocation { global, command: Command::Static(Static::Pkl(command)) })
}

/// Whether a command line is a `pkl` command. Those use the exit codes of the official CLI.
pub(crate) fn calls_pkl(arguments: impl IntoIterator<Item = OsString>) -> bool {
    // Find the first word that is neither a flag nor the value of a global flag.
    let mut value_follows = false;
    for argument in arguments.into_iter().skip(1) {
        let flag = argument.to_str().is_some_and(|text| text.starts_with('-'));
        if !flag && !std::mem::take(&mut value_follows) {
            return argument == "pkl";
        }
        value_follows = flag
            && ["--environment", "--profile", "--progress", "--color"].iter().any(|name| argument == *name);
    }
    false
}
