//! The help pages that list commands: `--help`, `help teams`, `help formations` and `help platform`.

use super::family::Family;
use super::subjects::Page;
use clap::builder::StyledStr;
use clap::{Arg, Command};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::Path;

/// The maximum width of a page, which is also that of each command's help.
const WIDTH: usize = 100;

/// The first page of the manual, relative to the directory that has `bin/formwork`.
const MANUAL: &str = "share/doc/formwork/manual/index.html";

/// The pages that `help TOPIC` shows, each with its topic and its title.
pub(super) const TOPICS: [(&str, Page, &str); 3] = [
    ("teams", Page::Teams, "Commands for servers, backups, signing in, the console, reviews and rules"),
    ("formations", Page::Formations, "Commands for formations, saved plans and operations; they print JSON"),
    ("platform", Page::Platform, "Commands for tenants, users and the AI agent platform; they print JSON"),
];

/// A heading, and below it names with their descriptions.
type Section = (&'static str, Vec<(String, String)>);

/// Turns `TOPIC --help`, which `help TOPIC` has become, into `--help`, and returns the page to show for it.
pub(super) fn take_topic(line: &mut Vec<OsString>) -> Page {
    let [_, word, flag] = line.as_slice() else { return Page::Main };
    let page = TOPICS.iter().find(|(topic, ..)| word == topic).map(|(_, page, _)| *page);
    let Some(page) = page.or((word == "help").then_some(Page::Main)) else { return Page::Main };
    if flag != "--help" && flag != "-h" {
        return Page::Main;
    }
    line.remove(1);
    page
}

/// Makes a page the tree's help. `soat` has few commands besides those of the topics, so it lists all on one page.
pub(super) fn with_page(tree: Command, family: Family, page: Page) -> Command {
    let title =
        TOPICS.iter().find(|(_, topic_page, _)| *topic_page == page).map_or("{about}", |(.., title)| *title);
    let is_main = page == Page::Main;
    let lists_all = is_main && family == Family::Soat;
    let pages =
        if lists_all { vec![Page::Formations, Page::Platform, Page::Teams, Page::Main] } else { vec![page] };
    let subjects = pages.into_iter().flat_map(Page::subjects);
    let mut sections: Vec<Section> = subjects
        .map(|subject| (subject.heading, subject.commands(&tree).into_iter().map(command_row).collect()))
        .collect();
    sections.retain(|(_, rows)| !rows.is_empty());
    let more = if is_main && !lists_all {
        Vec::from(TOPICS.map(|(topic, _, title)| (format!("help {topic}"), title.to_owned())))
    } else {
        vec![("help COMMAND".to_owned(), "Show a command's arguments and options".to_owned())]
    };
    let mut text = if is_main && !lists_all {
        let header = tree.get_styles().get_header();
        let manual = manual(&std::env::current_exe().unwrap_or_default());
        format!("{title}\n{{usage-heading}} {{usage}}\n{header}Manual:{header:#} {manual}\n")
    } else {
        format!("{title}\n\n{{usage-heading}} {{usage}}\n")
    };
    text.push_str(&listed(&tree, &sections));
    text.push_str(&listed(&tree, &[("More help", more), ("Options", option_rows(&tree))]));
    tree.help_template(StyledStr::from(text))
}

/// The path of the manual that was installed with a program, or else the places that have one.
fn manual(program: &Path) -> String {
    match program.ancestors().nth(2).map(|prefix| prefix.join(MANUAL)) {
        Some(installed) if installed.is_file() => installed.display().to_string(),
        _ => format!("{MANUAL} in a release, or docs/ in the source"),
    }
}

/// A command's name, and its summary with its aliases.
fn command_row(command: &Command) -> (String, String) {
    let mut about = command.get_about().map(ToString::to_string).unwrap_or_default();
    for alias in command.get_visible_aliases() {
        let _ = write!(about, " [alias: {alias}]");
    }
    (command.get_name().to_owned(), about)
}

/// The global options, one line each: clap's own list takes half a screen after `--help`.
fn option_rows(tree: &Command) -> Vec<(String, String)> {
    let row = |option: &Arg| {
        let value = if option.get_action().takes_values() {
            option.get_value_names().and_then(<[_]>::first)
        } else {
            None
        };
        let value = value.map(|name| format!(" <{name}>")).unwrap_or_default();
        let mut help = option.get_help().map(ToString::to_string).unwrap_or_default();
        let choices: Vec<String> =
            option.get_possible_values().iter().map(|choice| choice.get_name().to_owned()).collect();
        if !choices.is_empty() && !value.is_empty() {
            let _ = write!(help, ": {}", choices.join(", "));
        }
        Some((format!("--{}{value}", option.get_long()?), help))
    };
    let own = [("-h, --help", "Print help, also after a command; -V or --version prints the version")];
    let global = tree.get_arguments().filter(|option| !option.is_hide_set()).filter_map(row);
    global.chain(own.map(|(name, help)| (name.to_owned(), help.to_owned()))).collect()
}

/// Formats sections of a help page, with all descriptions aligned in one column.
fn listed(tree: &Command, sections: &[Section]) -> String {
    let header = tree.get_styles().get_header();
    let literal = tree.get_styles().get_literal();
    let names = sections.iter().flat_map(|(_, rows)| rows).map(|(name, _)| name.len());
    let column = names.max().unwrap_or(0) + 4;
    let mut text = String::new();
    for (heading, rows) in sections {
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for (name, about) in rows {
            let gap = column - 2 - name.len();
            let about = wrapped(about, column, WIDTH - column);
            let _ = writeln!(text, "  {literal}{name}{literal:#}{:gap$}{about}", "");
        }
    }
    text
}

/// A sentence in lines of at most this width, all but the first indented.
fn wrapped(text: &str, indent: usize, width: usize) -> String {
    let mut lines = String::new();
    let mut length = 0;
    for word in text.split(' ') {
        let letters = word.chars().count();
        if length > 0 && length + 1 + letters > width {
            let _ = write!(lines, "\n{:indent$}", "");
            length = 0;
        } else if length > 0 {
            lines.push(' ');
            length += 1;
        }
        lines.push_str(word);
        length += letters;
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::super::subjects::visible;
    use super::super::{command_tree, parse};
    use super::*;
    use clap::error::ErrorKind;

    fn help(line: &str) -> String {
        let error = parse(line.split(' ').map(OsString::from), |_| Vec::new()).expect_err(line);
        assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{line}");
        error.to_string()
    }

    #[test]
    fn the_main_page_fits_in_60_lines_and_names_the_other_pages() {
        let page = help("formwork --help");
        assert!(page.lines().count() <= 60, "{page}");
        assert!(page.lines().all(|line| line.chars().count() <= WIDTH), "{page}");
        assert!(page.contains("help formations") && page.contains("help platform"), "{page}");
        for line in ["formwork -h", "formwork help", "formwork help help"] {
            assert_eq!(help(line), page, "{line}");
        }
    }

    #[test]
    fn every_command_is_on_exactly_one_page() {
        let pages =
            ["formwork help", "formwork help teams", "formwork help formations", "formwork help platform"]
                .map(help);
        for command in visible(&command_tree()) {
            let entry = format!("\n  {}  ", command.get_name());
            assert_eq!(pages.iter().filter(|page| page.contains(&entry)).count(), 1, "{entry}");
        }
    }

    #[test]
    fn an_installed_manual_is_named_by_its_path() {
        let prefix = tempfile::tempdir().expect("a directory");
        let page = prefix.path().join(MANUAL);
        std::fs::create_dir_all(page.parent().expect("a folder")).expect("created");
        std::fs::write(&page, "").expect("written");
        assert_eq!(manual(&prefix.path().join("bin/formwork")), page.display().to_string());
    }

    #[test]
    fn no_topic_hides_a_command() {
        let tree = command_tree();
        assert!(TOPICS.iter().all(|(topic, ..)| tree.find_subcommand(topic).is_none()));
    }

    #[test]
    fn soat_lists_all_its_commands_on_one_page() {
        let page = help("soat --help");
        assert!(page.contains("\n  create-formation ") && page.contains("\n  create-agent "), "{page}");
        assert!(!page.contains("\n  apply ") && !page.contains("help platform"), "{page}");
    }

    #[test]
    fn long_sentences_are_wrapped_under_themselves() {
        assert_eq!(wrapped("one two three", 4, 7), "one two\n    three");
        assert_eq!(wrapped("unbreakable", 4, 3), "unbreakable");
    }
}
