//! Generates `docs/reference/cli.md` from the command definitions, and checks that the file is current.

use super::command_tree;
use super::help::FORMAE_SPELLINGS;
use super::subjects::{Page, visible};
use clap::{Arg, Command};
use std::collections::BTreeMap;
use std::fmt::Write as _;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cli.md");

const INTRODUCTION: &str = "\
# CLI reference

<!-- Generated from crates/cli/src/args. To update: INSTA_UPDATE=always cargo test -p formwork --bin formwork reference -->

`formwork help COMMAND` describes all options of one command. An option that several commands have is described here once,
under [Shared options](#shared-options). See also [output and exit codes](output.md) and
[environment variables](environment.md).
";

/// The descriptions of the options that several commands have, by their flags.
type Shared = BTreeMap<String, String>;

fn page() -> String {
    let mut tree = command_tree();
    tree.build();
    let subjects =
        || [Page::Main, Page::Teams, Page::Formations, Page::Formae].into_iter().flat_map(Page::subjects);
    let mut commands = Vec::new();
    for subject in subjects() {
        for command in subject.commands(&tree) {
            collect(subject.heading, "formwork", command, &mut commands);
        }
    }
    let shared = shared(commands.iter().map(|(_, _, command)| *command));
    let mut page = format!("{INTRODUCTION}\n## Global options\n\n");
    page.extend(tree.get_arguments().filter(|arg| arg.is_global_set() && !arg.is_hide_set()).map(item));
    for group in commands.chunk_by(|one, next| one.0 == next.0) {
        let _ = writeln!(page, "\n## {}", group[0].0);
        for (_, path, command) in group {
            describe(path, command, &shared, &mut page);
        }
    }
    page.push_str("\n## Other spellings of formae\n\n");
    for (name, about) in FORMAE_SPELLINGS {
        let _ = writeln!(page, "- `{name}`: {about}");
    }
    page.push_str("\n## Shared options\n\n");
    page.extend(shared.into_values());
    page.push_str("\n## Platform commands\n\nTheir options set the properties of the ");
    page.push_str("[resource types](types/README.md).\n\n");
    for subject in Page::Platform.subjects() {
        let names: Vec<String> =
            subject.commands(&tree).iter().map(|command| format!("`{}`", command.get_name())).collect();
        let _ = writeln!(page, "- **{}:** {}", subject.heading, names.join(", "));
    }
    page
}

/// Collects the commands that can be run at or below `command`, each with its heading and its whole name.
fn collect<'a>(
    heading: &'static str,
    parent: &str,
    command: &'a Command,
    found: &mut Vec<(&'static str, String, &'a Command)>,
) {
    let path = format!("{parent} {}", command.get_name());
    if !command.has_subcommands() || own(command).next().is_some() {
        found.push((heading, path.clone(), command));
    }
    for subcommand in visible(command).filter(|subcommand| subcommand.get_name() != "help") {
        collect(heading, &path, subcommand, found);
    }
}

/// Finds the most frequent description of each flag, if more than one command has it.
fn shared<'a>(commands: impl Iterator<Item = &'a Command>) -> Shared {
    let mut uses: BTreeMap<(String, String), usize> = BTreeMap::new();
    for argument in commands.flat_map(own) {
        if let Some(flag) = argument.get_long() {
            *uses.entry((flag.to_owned(), item(argument))).or_default() += 1;
        }
    }
    let mut repeated: Vec<_> = uses.into_iter().filter(|(_, count)| *count > 1).collect();
    repeated.sort_by_key(|(_, count)| *count);
    let mut shared = Shared::new();
    // A later description replaces an earlier one.
    shared.extend(repeated.into_iter().map(|(option, _)| option));
    shared
}

fn describe(path: &str, command: &Command, shared: &Shared, page: &mut String) {
    let about = command.get_about().map_or_default(ToString::to_string);
    let _ = write!(page, "\n### {path}\n\n{about}.");
    let is_shared = |arg: &&Arg| arg.get_long().and_then(|flag| shared.get(flag)) == Some(&item(arg));
    let (named, described): (Vec<&Arg>, Vec<&Arg>) = own(command).partition(is_shared);
    if !named.is_empty() {
        let flags: Vec<String> =
            named.into_iter().filter_map(Arg::get_long).map(|flag| format!("`--{flag}`")).collect();
        let _ = write!(page, " Shared: {}.", flags.join(", "));
    }
    page.push_str(if described.is_empty() { "\n" } else { "\n\n" });
    page.extend(described.into_iter().map(item));
}

/// The visible arguments that not every command has.
fn own(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set() && !arg.is_global_set() && arg.get_id() != "help")
}

/// An argument's line in a list: its help, its possible values and its default.
fn item(argument: &Arg) -> String {
    let short = argument.get_short().map_or_default(|letter| format!("-{letter}, "));
    let help = argument.get_help().map_or_default(ToString::to_string);
    let mut text = format!("- `{short}{argument}`: {help}");
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let names: Vec<String> = values
            .iter()
            .filter(|value| !value.is_hide_set())
            .map(|value| format!("`{}`", value.get_name()))
            .collect();
        if !names.is_empty() {
            let _ = write!(text, " ({})", names.join(", "));
        }
        if let Some(default) = argument.get_default_values().first() {
            let _ = write!(text, " [default: {}]", default.to_string_lossy());
        }
    }
    text.push('\n');
    text
}

#[test]
fn the_cli_reference_is_current() {
    let page = page();
    if std::env::var_os("INSTA_UPDATE").is_some_and(|value| value == "always") {
        std::fs::write(PATH, &page).expect("the reference is writable");
    }
    assert!(
        std::fs::read_to_string(PATH).is_ok_and(|stored| stored == page),
        "docs/reference/cli.md is stale: run `INSTA_UPDATE=always cargo test -p formwork --bin formwork reference`"
    );
}
