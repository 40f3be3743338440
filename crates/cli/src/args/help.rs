//! The help pages that list commands: `-h`, `--help` and `help TOPIC`.

use super::family::Family;
use super::subjects::{Page, Subject};
use clap::builder::StyledStr;
use clap::{Arg, Command};
use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::Path;
use textwrap::{Options, WordSplitter};

/// The maximum width of a page, which is also that of each command's help.
const WIDTH: usize = 100;

/// The first page of the manual, relative to the directory that has `bin/formwork`.
const MANUAL: &str = "share/doc/formwork/manual/index.html";

/// The pages that `help TOPIC` shows, each with its topic and its title.
pub(super) const TOPICS: [(&str, Page, &str); 4] = [
    ("teams", Page::Teams, "Commands for servers, backups, signing in, the console, reviews and rules"),
    ("formations", Page::Formations, "Commands for formations, saved plans and operations; they print JSON"),
    ("platform", Page::Platform, "Commands for tenants, users and the AI agent platform; they print JSON"),
    ("formae", Page::Formae, "Commands and flags for scripts that were written for formae"),
];

/// The commands of `help teams` that the main page names too.
const FOR_TEAMS: [&str; 3] = ["server", "login", "review"];

/// formae's spellings, which the help of our own commands leaves out.
pub(super) const FORMAE_SPELLINGS: [(&str, &str); 11] = [
    ("agent", "The same as `server`"),
    ("status agent", "The same as `server status`"),
    ("status command", "List the last 10 commands, with the state of each resource"),
    ("--simulate", "The same as `--dry-run`"),
    ("--output-consumer <WHO>", "`machine` is the same as `--json`; the default is `human`"),
    ("--output-schema <FORMAT>", "With `--output-consumer machine`: `json` or `yaml`"),
    ("--forma-file <FILE>", "The same as the argument FILE"),
    ("--properties <NAME=VALUE>", "The same as `-p`"),
    ("--watch", "No effect on `apply` and `destroy`, which always wait"),
    (
        "--status-output-layout <LAYOUT>",
        "On `apply`, `destroy` and `cancel`: `summary`, or `detailed` with each resource",
    ),
    ("--output-layout <LAYOUT>", "The same on `history`, `command` and `status command`"),
];

/// A heading, and below it names with their descriptions.
type Section = (&'static str, Vec<(String, String)>);

/// Turns `TOPIC --help`, which `help TOPIC` has become, into `--help`, and returns the page to show for the line.
pub(super) fn take_topic(line: &mut Vec<OsString>) -> Page {
    if let [_, word, flag] = line.as_slice()
        && (flag == "--help" || flag == "-h")
    {
        let page = TOPICS.iter().find(|(topic, ..)| word == topic).map(|(_, page, _)| *page);
        if let Some(page) = page.or((word == "help").then_some(Page::Main)) {
            line.remove(1);
            return page;
        }
    }
    if line.iter().any(|word| word == "--help") { Page::Main } else { Page::Short }
}

/// Makes a page the tree's help. `soat` has few commands besides those of the topics, so it lists all on one page.
pub(super) fn with_page(tree: Command, family: Family, page: Page) -> Command {
    let topic = TOPICS.iter().find(|(_, topic_page, _)| *topic_page == page);
    let lists_all = topic.is_none() && family == Family::Soat;
    let mut text =
        format!("{}\n\n{{usage-heading}} {{usage}}\n", topic.map_or("{about}", |(.., title)| *title));
    let mut more = Vec::new();
    let mut sections = if lists_all {
        let pages = [Page::Formations, Page::Platform, Page::Teams, Page::Main];
        pages.into_iter().flat_map(Page::subjects).map(|subject| section(subject, &tree)).collect()
    } else {
        sections_of(page, &tree)
    };
    sections.retain(|(_, rows)| !rows.is_empty());
    if topic.is_none() && !lists_all {
        more.extend(TOPICS.map(|(topic, _, title)| (format!("help {topic}"), title.to_owned())));
    } else {
        more.push(("help COMMAND".to_owned(), "Show a command's arguments and options".to_owned()));
    }
    if page == Page::Short && !lists_all {
        more.insert(
            0,
            ("--help".to_owned(), "The other commands, the global options and the manual".to_owned()),
        );
        sections.push(("More help", more));
        text.push_str(&listed(&tree, &sections));
        return tree.help_template(StyledStr::from(text));
    }
    if page == Page::Main && !lists_all {
        let header = tree.get_styles().get_header();
        let manual = manual(&std::env::current_exe().unwrap_or_default());
        let _ = writeln!(text, "{header}Manual:{header:#} {manual}");
    } else if page == Page::Platform {
        text.push_str(
            "A command is VERB-NOUN, as in `get-agent`. `list` takes the plural, as in `list-agents`.\n",
        );
    }
    text.push_str(&listed(&tree, &sections));
    text.push_str(&listed(&tree, &[("More help", more), ("Options", option_rows(&tree))]));
    tree.help_template(StyledStr::from(text))
}

/// The commands of a page, by heading.
fn sections_of(page: Page, tree: &Command) -> Vec<Section> {
    let groups = page.subjects().map(|subject| section(subject, tree));
    match page {
        Page::Short => Page::Main.subjects().take(1).map(|subject| section(subject, tree)).collect(),
        Page::Main => {
            let rows = FOR_TEAMS.iter().filter_map(|name| tree.find_subcommand(name)).map(command_row);
            groups.chain([("Teams", rows.collect())]).collect()
        }
        Page::Formae => {
            let rows = FORMAE_SPELLINGS.map(|(name, about)| (name.to_owned(), about.to_owned()));
            groups.chain([("Other spellings", rows.into())]).collect()
        }
        Page::Platform => {
            page.subjects().map(|subject| (subject.heading, noun_rows(&subject.commands(tree)))).collect()
        }
        Page::Teams | Page::Formations => groups.collect(),
    }
}

fn section(subject: &Subject, tree: &Command) -> Section {
    (subject.heading, subject.commands(tree).into_iter().map(command_row).collect())
}

/// Each noun that several commands have, with their verbs. A last row has the whole names of the other commands.
fn noun_rows(commands: &[&Command]) -> Vec<(String, String)> {
    let names = || commands.iter().map(|command| command.get_name());
    let mut rows = Vec::new();
    let mut others: Vec<&str> = names().collect();
    for (_, noun) in names().filter_map(|name| name.split_once('-')).filter(|(verb, _)| *verb != "list") {
        let verbs: Vec<&str> = others.iter().filter_map(|name| verb_for(noun, name)).collect();
        if verbs.len() > 1 {
            rows.push((noun.to_owned(), verbs.join(", ")));
            others.retain(|name| verb_for(noun, name).is_none());
        }
    }
    if !others.is_empty() {
        rows.push(("(other commands)".to_owned(), others.join(", ")));
    }
    rows
}

/// The verb of a command, if it is about this noun.
fn verb_for<'c>(noun: &str, command: &'c str) -> Option<&'c str> {
    let (verb, object) = command.split_once('-')?;
    let is_about = if verb == "list" { object == plural(noun) } else { object == noun };
    is_about.then_some(verb)
}

fn plural(noun: &str) -> String {
    match noun.strip_suffix('y').filter(|stem| !stem.ends_with('e')) {
        Some(stem) => format!("{stem}ies"),
        None => format!("{noun}s"),
    }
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
    let mut about = command.get_about().map_or_default(ToString::to_string);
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
        let value = value.map_or_default(|name| format!(" <{name}>"));
        let mut help = option.get_help().map_or_default(ToString::to_string);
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
    let options = Options::new(width).word_splitter(WordSplitter::NoHyphenation).break_words(false);
    textwrap::wrap(text, options).join(&format!("\n{:indent$}", ""))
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
    fn the_short_page_fits_in_25_lines_and_names_the_other_pages() {
        let page = help("formwork -h");
        assert!(page.lines().count() <= 25, "{page}");
        assert!(page.lines().all(|line| line.chars().count() <= WIDTH), "{page}");
        assert!(TOPICS.iter().all(|(topic, ..)| page.contains(&format!("help {topic}"))), "{page}");
        for line in ["formwork help", "formwork help help"] {
            assert_eq!(help(line), help("formwork --help"), "{line}");
        }
    }

    #[test]
    fn every_command_is_on_a_page() {
        let pages =
            ["", " teams", " formations", " formae"].map(|topic| help(&format!("formwork help{topic}")));
        let tree = command_tree();
        let mut by_noun = Vec::new();
        for (noun, words) in sections_of(Page::Platform, &tree).into_iter().flat_map(|(_, rows)| rows) {
            by_noun.extend(words.split(", ").map(|word| match word {
                _ if noun.starts_with('(') => word.to_owned(),
                "list" => format!("list-{}", plural(&noun)),
                verb => format!("{verb}-{noun}"),
            }));
        }
        for name in visible(&tree).map(Command::get_name) {
            let has_row = pages.iter().any(|page| page.contains(&format!("\n  {name}  ")));
            assert_ne!(has_row, by_noun.iter().any(|listed| listed == name), "{name}");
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
