//! Makes the *properties* (input variables) of a forma available as flags of `validate`, `plan`, `apply`, `destroy` and
//! `eval`.
//!
//! A property wins over every flag that is not [`RESERVED`], so adding a flag to these commands never changes what an
//! existing command line means. The displaced flag stays available as `--formwork-NAME`.

use super::{Assignment, DEFAULT_FORMA, Static, kebab};
use clap::builder::Resettable;
use clap::{Arg, ArgAction, ArgMatches, Command};
use formwork_client::forma::Parameter;
use std::collections::HashSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// The commands that take a forma, each with the flags that win over a property, which is then set with `-p`.
/// These lists are closed: an addition would take a flag away from existing formae.
const RESERVED: [(&str, &[&str]); 3] = [
    (
        "apply",
        &[
            "mode",
            "simulate",
            "plan-out",
            "plan",
            "force",
            "yes",
            "on-failure",
            "on-dependents",
            "project-id",
            "detailed-exitcode",
        ],
    ),
    ("destroy", &["query", "simulate", "yes", "on-dependents", "project-id"]),
    ("eval", &[]),
];

/// The commands that reserve the same flags as `apply`, so that a property is set in the same way for all of them.
const LIKE_APPLY: [&str; 2] = ["plan", "validate"];

/// The flags that are reserved on all these commands.
const ALWAYS_RESERVED: [&str; 7] =
    ["help", "profile", "progress", "color", "property", "output-consumer", "output-schema"];

/// The prefix under which a flag is available when a property has its name.
const OWN: &str = "formwork-";

/// The only global flag that is not reserved.
const ENVIRONMENT: &str = "environment";

/// formae's old way to name the file.
const FILE_FLAG: &str = "--forma-file";

/// One of the commands that take a forma, on a command line.
struct FormaLine {
    name: &'static str,
    reserved: &'static [&'static str],
    /// The index of the command's first argument.
    start: usize,
}

/// Adds the properties of the forma on a command line as flags of its command, and rewrites the arguments that clap
/// cannot parse by itself. Returns the properties that became flags. The forma is evaluated only if the line may use
/// one of them.
pub(super) fn prepare(
    tree: Command,
    line: &mut Vec<OsString>,
    parameters_of: impl FnOnce(&Path) -> Vec<Parameter>,
) -> (Command, Vec<Parameter>) {
    let found = FormaLine::find(line, &tree).filter(|found| found.may_name_properties(line));
    let Some(found) = found else { return (tree, Vec::new()) };
    let file = found.file(line, &tree).or_else(|| found.default_file(line, &tree));
    let mut parameters = file.as_deref().map(parameters_of).unwrap_or_default();
    // Of two properties whose names differ only in spelling, the first gets the flag.
    let mut seen = HashSet::new();
    parameters.retain(|parameter| {
        !found.is_reserved(&kebab(&parameter.flag)) && seen.insert(kebab(&parameter.flag))
    });
    let tree = tree.mut_subcommand(found.name, |command| found.with_flags(command, &parameters));
    found.rewrite(line, &tree, &parameters, file.as_deref());
    (tree, parameters)
}

impl FormaLine {
    /// Finds the command after any global flags; `None` unless it is one that takes a forma.
    fn find(line: &[OsString], tree: &Command) -> Option<Self> {
        let mut at = 1;
        while let Some(flag) = line.get(at)?.to_str().filter(|word| word.starts_with('-')) {
            at += if find_flag(tree, flag).is_some_and(takes_value) { 2 } else { 1 };
        }
        let [(_, of_apply), ..] = RESERVED;
        let mut commands = RESERVED.into_iter().chain(LIKE_APPLY.map(|name| (name, of_apply)));
        let (name, reserved) = commands.find(|(name, _)| line[at] == *name)?;
        Some(Self { name, reserved, start: at + 1 })
    }

    fn is_reserved(&self, long: &str) -> bool {
        self.reserved.contains(&long) || ALWAYS_RESERVED.contains(&long)
    }

    /// Whether the line asks for help or has a flag that is not reserved.
    fn may_name_properties(&self, line: &[OsString]) -> bool {
        line[self.start..].iter().map(|word| word.to_string_lossy()).any(|word| {
            match word.strip_prefix("--").and_then(|flag| flag.split('=').next()) {
                Some(long) => long == "help" || !self.is_reserved(long),
                None => word.starts_with('-') && word.ends_with('h'),
            }
        })
    }

    /// The flag that a word names, of this command or a global one.
    fn flag<'t>(&self, tree: &'t Command, word: &str) -> Option<&'t Arg> {
        find_flag(tree.find_subcommand(self.name)?, word).or_else(|| find_flag(tree, word))
    }

    /// The Pkl module on the line that is not the value of a flag.
    fn file(&self, line: &[OsString], tree: &Command) -> Option<PathBuf> {
        let is_module =
            |path: &Path| path.extension().is_some_and(|extension| extension == "pkl") && path.is_file();
        let mut candidate = None;
        for pair in line[self.start - 1..].windows(2) {
            let [before, word] = pair else { continue };
            if !is_module(Path::new(word)) || before == "--var-file" {
                continue;
            }
            let Some(flag) = before.to_str().filter(|text| text.starts_with('-') && !text.contains('='))
            else {
                return Some(word.into());
            };
            let is_certain = flag.strip_prefix("--").is_none_or(|long| self.is_reserved(long));
            let known = if is_certain { self.flag(tree, flag) } else { None };
            match known {
                Some(known) if takes_value(known) => {}
                Some(_) => return Some(word.into()),
                // It may be a property's flag, and this word its value.
                None => _ = candidate.get_or_insert_with(|| PathBuf::from(word)),
            }
        }
        candidate
    }

    /// [`DEFAULT_FORMA`], if the line names no file and nothing that stands in for one.
    fn default_file(&self, line: &[OsString], tree: &Command) -> Option<PathBuf> {
        let instead: &[&str] = match self.name {
            "eval" => &[],
            // `destroy --name site` must never destroy `main.pkl` because that has a property `name`.
            "destroy" => &["--query", "--name", "--formwork-name", "--formwork-stack"],
            _ => &["--plan"],
        };
        let words: Vec<_> = line[self.start - 1..].iter().map(|word| word.to_string_lossy()).collect();
        // A word names the source if it is one of the `instead` flags, or if it is not the value of the flag before it.
        let names_source = words.iter().zip(&words[1..]).any(|(before, word)| {
            if word.starts_with('-') && word.len() > 1 {
                return word.split('=').next().is_some_and(|flag| instead.contains(&flag));
            }
            let is_flag =
                before.starts_with('-') && !before.contains('=') && !["--", FILE_FLAG].contains(&&**before);
            // A flag that is not reserved may be a property's, and this word its value.
            let is_certain = before.strip_prefix("--").is_none_or(|long| self.is_reserved(long));
            let is_source = is_certain || Path::new(&**word).exists();
            !is_flag || is_source && self.flag(tree, before).is_some_and(|flag| !takes_value(flag))
        });
        Some(PathBuf::from(DEFAULT_FORMA)).filter(|file| !names_source && file.is_file())
    }

    /// The command with a flag for each property, and its own flags out of their way.
    fn with_flags(&self, mut command: Command, parameters: &[Parameter]) -> Command {
        let taken: Vec<String> = parameters.iter().map(|parameter| kebab(&parameter.flag)).collect();
        if taken.iter().any(|name| name.trim_start_matches(OWN) == ENVIRONMENT) {
            // A flag of the command replaces the global one with its id, which still works before the command's name.
            let help = "Use this environment of the project's `formwork.json`";
            command = command
                .arg(Arg::new(ENVIRONMENT).long(ENVIRONMENT).global(true).value_name("NAME").help(help));
        }
        // Each flag gets its spellings and their `formwork-` forms, except those that a property has taken.
        let command = command.mut_args(|arg| {
            let Some(long) = arg.get_long() else { return arg };
            let spellings = std::iter::once(long).chain(arg.get_all_aliases().into_iter().flatten());
            let mut names = Vec::new();
            for name in spellings {
                names.push(name.to_owned());
                if !self.is_reserved(name) && !name.starts_with(OWN) {
                    names.push(format!("{OWN}{name}"));
                }
            }
            // The global flag has its prefixed name as an alias already.
            names.dedup();
            let mut free = names.into_iter().filter(|name| !taken.contains(name));
            // A flag with neither a long nor a short name would become a positional argument.
            let first = free.next().unwrap_or_else(|| format!("{OWN}{OWN}{long}"));
            arg.long(first).alias(Resettable::Reset).aliases(free)
        });
        command.args(parameters.iter().map(property_flag))
    }

    /// Makes `--name` of a Boolean property mean `--name=true` where no value follows, and drops [`FILE_FLAG`].
    fn rewrite(
        &self,
        line: &mut Vec<OsString>,
        tree: &Command,
        parameters: &[Parameter],
        file: Option<&Path>,
    ) {
        let mut at = self.start;
        while line.get(at).is_some_and(|word| word != "--") {
            let word = line[at].to_string_lossy().into_owned();
            let next = line.get(at + 1);
            let is_this_boolean = |parameter: &Parameter| {
                parameter.type_name == "Boolean" && word.strip_prefix("--") == Some(&kebab(&parameter.flag))
            };
            let lacks_value = next.is_none_or(|next| {
                next.as_encoded_bytes().starts_with(b"-") || Some(Path::new(next)) == file
            });
            match self.flag(tree, &word) {
                Some(_) if lacks_value && parameters.iter().any(is_this_boolean) => line[at].push("=true"),
                Some(flag) if takes_value(flag) => at += 1,
                None if word == FILE_FLAG => _ = line.remove(at),
                _ => {}
            }
            at += 1;
        }
    }
}

/// The flag that a word is exactly: `--name` or `-n`.
fn find_flag<'c>(command: &'c Command, word: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|arg| match word.strip_prefix("--") {
        Some(long) => {
            arg.get_long() == Some(long) || arg.get_all_aliases().is_some_and(|all| all.contains(&long))
        }
        None => arg.get_short().is_some_and(|short| word == format!("-{short}")),
    })
}

/// Whether the word after a flag is its value.
fn takes_value(flag: &Arg) -> bool {
    flag.get_action().takes_values() && !flag.is_require_equals_set()
}

/// The flag for a property, with its documentation and its default as the help.
fn property_flag(parameter: &Parameter) -> Arg {
    let mut help = parameter.doc.clone().unwrap_or_else(|| format!("The property `{}`", parameter.flag));
    if let Some(default) = &parameter.default {
        help = format!("{} [default: {default}]", help.trim_end());
    }
    Arg::new(id(&parameter.flag))
        .long(kebab(&parameter.flag))
        .value_name(parameter.type_name.to_uppercase())
        .help(help)
        .help_heading("Properties of the forma")
        .action(ArgAction::Set)
        .allow_hyphen_values(true)
}

/// The clap id of a property's flag. The prefix keeps it apart from the command's own arguments.
fn id(flag: &str) -> String {
    format!("property:{flag}")
}

/// The value of a flag that is on the line, if a property has taken it.
pub(super) fn taken<'m>(flag: &str, matches: &'m ArgMatches, parameters: &[Parameter]) -> Option<&'m String> {
    let property = parameters.iter().find(|parameter| kebab(&parameter.flag) == flag)?;
    matches.subcommand()?.1.try_get_one(&id(&property.flag)).ok()?
}

/// Adds the values of the properties' flags to those that `-p` gives.
pub(super) fn take(command: &mut Static, matches: &ArgMatches, parameters: &[Parameter]) {
    let given = match command {
        Static::Apply(arguments) => &mut arguments.forma.property,
        Static::Destroy(arguments) => {
            let stack =
                if arguments.forma.file.is_none() { taken("stack", matches, parameters) } else { None };
            arguments.stack_property = stack.cloned();
            &mut arguments.forma.property
        }
        Static::Eval(arguments) => &mut arguments.forma.property,
        Static::Plan(arguments) => &mut arguments.apply.forma.property,
        Static::Validate(arguments) => &mut arguments.forma.property,
        _ => return,
    };
    let Some((_, matches)) = matches.subcommand() else { return };
    for parameter in parameters {
        if let Ok(Some(value)) = matches.try_get_one::<String>(&id(&parameter.flag)) {
            given.push(Assignment { name: parameter.flag.clone(), value: Some(value.clone()) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{self, Layout, command_tree};

    /// Parses a line in which `FILE` is a forma with these properties, each a name and a type.
    fn parse(line: &str, declared: &[(&str, &str)]) -> Result<Static, clap::Error> {
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        let words = line.split(' ').map(|word| if word == "FILE" { file.path().into() } else { word.into() });
        let parameter = |(flag, type_name): &(&str, &str)| Parameter {
            flag: (*flag).to_owned(),
            type_name: (*type_name).to_owned(),
            doc: None,
            default: None,
        };
        match args::parse(words, |_| declared.iter().map(parameter).collect())?.command {
            args::Command::Static(command) => Ok(command),
            other => panic!("{other:?}"),
        }
    }

    /// The properties that a line sets.
    fn given(line: &str, declared: &[(&str, &str)]) -> Vec<String> {
        let given = match parse(line, declared).unwrap_or_else(|error| panic!("{line}: {error}")) {
            Static::Apply(arguments) => arguments.forma.property,
            Static::Destroy(arguments) => arguments.forma.property,
            Static::Eval(arguments) => arguments.forma.property,
            other => panic!("{other:?}"),
        };
        given
            .into_iter()
            .map(|property| format!("{}={}", property.name, property.value.unwrap_or_default()))
            .collect()
    }

    #[test]
    fn a_property_wins_over_every_flag_that_is_not_reserved() {
        let tree = command_tree();
        for (name, reserved) in RESERVED {
            let command = tree.find_subcommand(name).expect("a command");
            let names = |arg: &Arg| {
                let all = arg.get_long().into_iter().chain(arg.get_all_aliases().into_iter().flatten());
                all.map(str::to_owned).collect::<Vec<_>>()
            };
            let mut flags: Vec<String> = command.get_arguments().flat_map(names).collect();
            assert!(reserved.iter().all(|flag| flags.iter().any(|known| known == flag)), "{name}");
            flags.retain(|flag| {
                !reserved.contains(&flag.as_str()) && !ALWAYS_RESERVED.contains(&flag.as_str())
            });
            assert!(flags.len() > 2, "{name}: {flags:?}");
            flags.extend(["forma-file".to_owned(), "formwork-watch".to_owned()]);
            let mode = if name == "apply" { " --mode patch" } else { "" };
            for flag in &flags {
                for rest in
                    [format!("--{flag} x FILE"), format!("FILE --{flag} x"), format!("--{flag}=x FILE")]
                {
                    let line = format!("f --profile eval {name}{mode} {rest}");
                    assert_eq!(given(&line, &[(flag, "String")]), [format!("{flag}=x")], "{line}");
                }
            }
        }
    }

    #[test]
    fn a_property_wins_over_the_flags_of_plan() {
        let line = "f plan --format x FILE --name y --formwork-format markdown";
        assert_eq!(given(line, &[("format", "String"), ("name", "String")]), ["format=x", "name=y"]);
    }

    #[test]
    fn a_displaced_flag_is_available_under_a_prefix() {
        let line = "f destroy FILE --formwork-status-output-layout detailed";
        for declared in [&[][..], &[("statusOutputLayout", "String")]] {
            let Ok(Static::Destroy(arguments)) = parse(line, declared) else { panic!("{declared:?}") };
            assert_eq!(arguments.watch.status_output_layout, Layout::Detailed);
            assert!(arguments.forma.property.is_empty());
        }
    }

    #[test]
    fn a_property_takes_the_environment_flag_only_after_the_command() {
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        let parsed = |line: &str, flag: &str| {
            let property =
                Parameter { flag: flag.to_owned(), type_name: "String".to_owned(), doc: None, default: None };
            let words = line.split(' ').map(OsString::from).chain([file.path().into()]);
            let global = args::parse(words, |_| vec![property]).expect(line).global;
            (global.environment.unwrap_or_default(), global.is_environment_hidden)
        };
        let selected = ("a".to_owned(), false);
        let hidden = (String::new(), true);
        assert_eq!(parsed("f plan --environment a", "env"), selected);
        assert_eq!(parsed("f plan --environment a", "environment"), hidden);
        assert_eq!(parsed("f plan --formwork-environment a", "environment"), selected);
        assert_eq!(parsed("f --environment a plan --force", "environment"), selected);
        assert_eq!(parsed("f --environment a plan --all-properties", "environment"), selected);
    }

    #[test]
    fn force_takes_a_label_only_after_an_equals_sign() {
        let forced = |line| match parse(line, &[("size", "Int")]) {
            Ok(Static::Apply(apply)) => {
                Some((apply.forces_all(), apply.forced().join(" "), apply.forma.property.len()))
            }
            _ => None,
        };
        assert_eq!(forced("f apply --force FILE --size 1"), Some((true, String::new(), 1)));
        assert_eq!(forced("f apply --force=a --force=b FILE --size 1"), Some((false, "a b".to_owned(), 1)));
        assert_eq!(forced("f apply FILE"), Some((false, String::new(), 0)));
        assert_eq!(forced("f apply --force= FILE"), None, "an empty variable must not force everything");
    }

    #[test]
    fn a_reserved_flag_wins_over_a_property() {
        let declared = [("mode", "String"), ("yes", "Boolean"), ("size", "Int")];
        assert_eq!(
            given("f apply --mode patch --yes FILE --size 1 -p mode=x", &declared),
            ["mode=x", "size=1"]
        );
    }

    #[test]
    fn of_two_properties_with_one_flag_the_first_gets_it() {
        assert_eq!(
            given("f eval FILE --app-name x", &[("appName", "String"), ("app_name", "String")]),
            ["appName=x"]
        );
    }

    #[test]
    fn a_boolean_property_needs_no_value() {
        let declared = [("demo", "Boolean"), ("name", "String")];
        for (rest, expected) in [
            ("--demo FILE", &["demo=true"][..]),
            ("FILE --demo", &["demo=true"]),
            ("--demo --name x FILE", &["demo=true", "name=x"]),
            ("--demo false FILE", &["demo=false"]),
            ("FILE --demo=false", &["demo=false"]),
            ("--name --demo FILE", &["name=--demo"]),
        ] {
            assert_eq!(given(&format!("f eval {rest}"), &declared), expected, "{rest}");
        }
    }

    #[test]
    fn older_spellings_of_the_file_and_of_properties_are_accepted() {
        assert_eq!(given("f destroy --watch --forma-file FILE --properties a=1", &[]), ["a=1"]);
    }

    #[test]
    fn a_line_of_reserved_flags_does_not_evaluate_the_forma() {
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        let words = ["f", "apply", "--mode=patch", "-y", "--simulate"].map(OsString::from);
        args::parse(words.into_iter().chain([file.path().into()]), |_| panic!("evaluated")).expect("parsed");
    }
}
