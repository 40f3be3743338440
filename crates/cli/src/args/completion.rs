//! The command tree for completion scripts.

use super::command_tree;
use super::subjects::visible;
use clap::{Arg, Command};

/// The commands and flags that the help shows. The generators of scripts would offer hidden ones too.
pub(crate) fn visible_tree() -> Command {
    shown(&command_tree()).version(env!("CARGO_PKG_VERSION")).disable_help_subcommand(true)
}

fn shown(command: &Command) -> Command {
    Command::new(command.get_name().to_owned())
        .about(command.get_about().cloned().unwrap_or_default())
        .visible_aliases(command.get_visible_aliases().map(str::to_owned))
        .args(command.get_arguments().filter(|arg| !arg.is_hide_set()).map(without_relations))
        .subcommands(visible(command).map(shown))
}

/// An argument without its conflicts and requirements, which may name a hidden one.
fn without_relations(arg: &Arg) -> Arg {
    let mut copy = Arg::new(arg.get_id().clone())
        .short(arg.get_short())
        .help(arg.get_help().cloned().unwrap_or_default())
        .action(arg.get_action().clone())
        .last(arg.is_last_set())
        .global(arg.is_global_set())
        .required(arg.is_required_set());
    if let Some(long) = arg.get_long() {
        let aliases = arg.get_visible_aliases().unwrap_or_default();
        copy = copy.long(long.to_owned()).visible_aliases(aliases.into_iter().map(str::to_owned));
    }
    if arg.get_action().takes_values() {
        copy = copy.value_parser(arg.get_value_parser().clone()).value_hint(arg.get_value_hint());
    }
    if let Some(names) = arg.get_value_names() {
        copy = copy.value_names(names.iter().cloned());
    }
    if let Some(count) = arg.get_num_args() {
        copy = copy.num_args(count);
    }
    copy
}
