//! `--json` on the commands that always print JSON, and advice for a command that lacks `--json`, `--dry-run` or
//! `--stack`.

use super::command_paths::flag_value;
use super::subjects::Page;
use clap::{Arg, ArgAction, ArgMatches, Command};

const JSON: &str = "json";

/// The commands among those of formations and the platform whose result is not JSON.
const PRINT_TEXT: [&str; 3] = ["chat", "diff-formation-revisions", "download-file"];

/// For a command and a common flag that it cannot honour, what to type instead. `{}` is the program's name.
pub(super) const INSTEAD: [(&str, &str, &str); 7] = [
    ("destroy", "--name", "pass `--stack NAME` for a stack, or `-p name=VALUE` for a variable"),
    ("graph", "--stack", "a graph shows a whole file: name the forma or the template, as in `{} graph FILE`"),
    ("sync", "--dry-run", "to see the changes without recording them, run `{} drift`"),
    ("approve", "--dry-run", "to see the review, run `{} review show REVIEW_ID`"),
    ("reject", "--dry-run", "to see the review, run `{} review show REVIEW_ID`"),
    (
        "terraform",
        "--json",
        "an import prints only text. After it, run `{} state list --json` or `{} plan --json`",
    ),
    (
        "discover",
        "--dry-run",
        "`discover` changes no object; it only records the unmanaged ones that it finds",
    ),
];

/// Adds a hidden `--json` to the commands whose result is always JSON. It makes them print their errors so too.
pub(super) fn add_json(tree: Command) -> Command {
    let mut prints_text = commands_for_people();
    prints_text.extend(PRINT_TEXT);
    tree.mut_subcommands(|command| {
        let has_json = command.get_arguments().any(|arg| arg.get_long() == Some(JSON));
        if has_json || prints_text.contains(&command.get_name()) {
            return command;
        }
        command.arg(Arg::new(JSON).long(JSON).action(ArgAction::SetTrue).hide(true))
    })
}

/// The commands that print text unless they are asked for JSON.
pub(super) fn commands_for_people() -> Vec<&'static str> {
    let subjects = [Page::Main, Page::Teams, Page::Formae].into_iter().flat_map(Page::subjects);
    subjects.flat_map(|subject| subject.commands).copied().chain(["status"]).collect()
}

/// Whether `--json` was passed to `graph`, or to a command that has the flag only to print its error as JSON.
pub(super) fn asks_for_json(matches: &ArgMatches, command: &str) -> bool {
    let is_given = flag_value(matches, JSON) == Some(true);
    is_given && (command == "graph" || !commands_for_people().contains(&command))
}

#[cfg(test)]
mod tests {
    use crate::args::{Command, Consumer, Static, command_tree, parse};

    /// The commands whose result is a file's text, a conversation, a process or a line of confirmation.
    const WITHOUT_JSON: [&str; 16] = [
        "admin",
        "chart",
        "chat",
        "completions",
        "configure",
        "console",
        "diff-formation-revisions",
        "download-file",
        "explain",
        "export",
        "fmt",
        "import",
        "init",
        "list-commands",
        "pkl",
        "version",
    ];
    const ALSO_WITHOUT_JSON: [&str; 13] = [
        "login",
        "logout",
        "lsp",
        "mcp",
        "module remove",
        "plugin go-sdk",
        "plugin init",
        "project init",
        "provider remove",
        "schema add",
        "schema from-crd",
        "server start",
        "server stop",
    ];

    fn leaves(command: &clap::Command, path: &str, found: &mut Vec<(String, clap::Command)>) {
        for sub in command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help") {
            let path = format!("{path} {}", sub.get_name()).trim().to_owned();
            if sub.has_subcommands() { leaves(sub, &path, found) } else { found.push((path, sub.clone())) }
        }
    }

    #[test]
    fn every_command_has_the_four_flags_where_they_apply_and_shows_no_older_spelling() {
        let mut tree = command_tree();
        let mut all = Vec::new();
        tree.build();
        leaves(&tree, "", &mut all);
        assert!(all.len() > 300);
        for (path, command) in all {
            let takes = |long: &str| {
                let aliases = |arg: &clap::Arg| arg.get_all_aliases().is_some_and(|all| all.contains(&long));
                command.get_arguments().any(|arg| arg.get_long() == Some(long) || aliases(arg))
            };
            let shows = |long: &str| {
                let aliases =
                    |arg: &clap::Arg| arg.get_visible_aliases().is_some_and(|all| all.contains(&long));
                command
                    .get_arguments()
                    .any(|arg| !arg.is_hide_set() && (arg.get_long() == Some(long) || aliases(arg)))
            };
            let family = path.split(' ').next().expect("a name");
            let is_exempt = WITHOUT_JSON.contains(&family) || ALSO_WITHOUT_JSON.contains(&path.as_str());
            assert!(takes("environment"), "{path}");
            assert!(takes("json") || is_exempt, "{path} lacks --json");
            assert_eq!(takes("dry-run"), takes("simulate"), "{path}");
            let find = |long: &str| command.get_arguments().find(|arg| arg.get_long() == Some(long));
            if let Some((submit, dry_run)) = find("submit").zip(find("dry-run")) {
                assert!(
                    command.get_arg_conflicts_with(submit).contains(&dry_run),
                    "{path} submits a dry run"
                );
            }
            assert!(takes("stack") || !takes("formation-id"), "{path} lacks --stack");
            assert!(
                takes("stack")
                    || !takes("query")
                    || !super::commands_for_people().contains(&family)
                    || family == "status",
                "{path}"
            );
            assert!(!(shows("stack") && shows("name")), "{path} shows --name");
            assert!(!shows("simulate") && !shows("output-consumer"), "{path}");
        }
    }

    #[test]
    fn the_spellings_of_formae_mean_the_same_as_ours() {
        for flags in ["--json --dry-run", "--output-consumer machine --simulate"] {
            let line = format!("f apply a.pkl {flags}");
            let command = parse(line.split(' ').map(Into::into), |_| Vec::new()).expect(flags).command;
            let Command::Static(Static::Apply(arguments)) = command else { panic!("{flags}") };
            assert!(arguments.simulate && arguments.output.output_consumer == Consumer::Machine, "{flags}");
        }
    }

    #[test]
    fn a_flag_that_a_command_cannot_honour_is_answered_with_what_to_type() {
        for (line, expected) in [
            ("graph --stack s", "graph FILE`"),
            ("sync --dry-run", " drift`"),
            ("review approve r --dry-run", "review show REVIEW_ID`"),
            ("import terraform s --stack s --out o --json", "state list --json`"),
            ("apply a.pkl --dry-run --submit", "cannot be used with"),
        ] {
            let outcome = parse(format!("f {line}").split(' ').map(Into::into), |_| Vec::new());
            let error = outcome.expect_err(line).to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn no_explanation_of_an_error_names_an_older_spelling() {
        let older =
            ["formwork agent ", "--simulate", "--output-consumer", "--template-path", "destroy --name"];
        for page in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/explain")).expect("the pages") {
            let path = page.expect("a page").path();
            let text = std::fs::read_to_string(&path).expect("text");
            assert_eq!(
                older.into_iter().find(|spelling| text.contains(*spelling)),
                None,
                "{}",
                path.display()
            );
        }
    }
}
