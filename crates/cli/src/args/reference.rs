//! Generates `docs/reference/cli.md` from the command definitions, and checks that the file is current.

use super::command_tree;
use super::subjects::{Page, visible};
use clap::{Arg, Command};
use std::fmt::Write as _;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/cli.md");

const INTRODUCTION: &str = "\
# CLI reference

<!-- Generated from crates/cli/src/args. To update: INSTA_UPDATE=always cargo test -p formwork --bin formwork reference -->

`formwork help COMMAND` prints the same information. A flag can be written as `--project-id`, `--project_id` or
`--projectId`. See also [output and exit codes](output.md), [environment variables](environment.md) and the
[glossary](../glossary.md).
";

fn page() -> String {
    let mut tree = command_tree();
    tree.build();
    let subjects = || [Page::Main, Page::Teams, Page::Formations].into_iter().flat_map(Page::subjects);
    let mut page = format!("{INTRODUCTION}\n");
    for subject in subjects() {
        let link = |command: &&Command| format!("[`{0}`](#formwork-{0})", command.get_name());
        let links: Vec<String> = subject.commands(&tree).iter().map(link).collect();
        let _ = writeln!(page, "- {}: {}", subject.heading, links.join(", "));
    }
    page.push_str("- [Platform commands](#platform-commands)\n\n## Global options\n");
    page.push_str(&table(tree.get_arguments().filter(|it| it.is_global_set())));
    for subject in subjects() {
        let _ = writeln!(page, "\n## {}", subject.heading);
        for command in subject.commands(&tree) {
            in_full(command, "formwork", &mut page);
        }
    }
    page.push_str("\n## Platform commands\n\nThe options that set properties are described with the ");
    page.push_str("[resource types](types/README.md).\n");
    for subject in Page::Platform.subjects() {
        let _ =
            writeln!(page, "\n### {}\n\n| Command | Description | Options |\n|---|---|---|", subject.heading);
        for command in subject.commands(&tree) {
            let flags: Vec<String> =
                own(command).filter_map(Arg::get_long).map(|it| format!("`--{it}`")).collect();
            let _ = writeln!(page, "| `{}` | {} | {} |", command.get_name(), about(command), flags.join(" "));
        }
    }
    page
}

/// Describes a command, and then its subcommands.
fn in_full(command: &Command, parent: &str, page: &mut String) {
    let path = format!("{parent} {}", command.get_name());
    let _ = writeln!(page, "\n### {path}\n\n{}.", about(command));
    if !command.has_subcommands() {
        let usage = command.clone().bin_name(path.clone()).render_usage().to_string();
        let _ = writeln!(page, "\n```text\n{usage}\n```");
    }
    page.push_str(&table(own(command)));
    for subcommand in visible(command).filter(|it| it.get_name() != "help") {
        in_full(subcommand, &path, page);
    }
}

fn about(command: &Command) -> String {
    command.get_about().map(ToString::to_string).unwrap_or_default()
}

/// The visible arguments that not every command has.
fn own(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|it| !it.is_hide_set() && !it.is_global_set() && it.get_id() != "help")
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let mut rows = String::new();
    for argument in arguments {
        let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
        let [name, description] =
            [format!("{short}{argument}"), description(argument)].map(|it| it.replace('|', r"\|"));
        let _ = writeln!(rows, "| `{name}` | {description} |");
    }
    if rows.is_empty() { rows } else { format!("\n| Argument | Description |\n|---|---|\n{rows}") }
}

/// An argument's help, with its possible values and its default.
fn description(argument: &Arg) -> String {
    let mut text = argument.get_help().map(ToString::to_string).unwrap_or_default();
    if !argument.get_action().takes_values() {
        return text;
    }
    for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
        let help = value.get_help().map(|help| format!(": {help}")).unwrap_or_default();
        let _ = write!(text, "<br>`{}`{help}", value.get_name());
    }
    if let Some(default) = argument.get_default_values().first() {
        let _ = write!(text, "<br>Default: `{}`", default.to_string_lossy());
    }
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
