//! Makes the *properties* (input variables) of a forma available as flags of `validate`, `plan`, `apply`, `destroy` and
//! `eval`.
//!
//! A name that is both a property and a built-in flag is a usage error, so that a flag which limits a command never
//! turns into a property, nor a property into a flag. `-p` and `--formwork-NAME` each have only one meaning.

use super::{Assignment, DEFAULT_FORMA, Static, kebab};
use clap::builder::Resettable;
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Command};
use formwork_client::forma::Parameter;
use formwork_client::project::Project;
use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

/// The commands that take a forma.
const COMMANDS: [&str; 5] = ["validate", "plan", "apply", "destroy", "eval"];

/// The flags that never set a property, even on a command that lacks them. The list is closed: an addition would silently
/// give another meaning to a line that sets a property.
const RESERVED: [&str; 18] = [
    "mode",
    "force",
    "yes",
    "plan",
    "plan-out",
    "query",
    "on-failure",
    "on-dependents",
    "project-id",
    "detailed-exitcode",
    "property",
    "profile",
    "progress",
    "color",
    "help",
    "simulate",
    "output-consumer",
    "output-schema",
];

/// The prefix under which a built-in flag is available, whatever the properties are named.
const OWN: &str = "formwork-";

/// The only global flag that is not reserved.
const ENVIRONMENT: &str = "environment";

const STACK: &str = "stack";

/// The flags that concern only Terraform roots, and so mean nothing beside a forma.
const OF_ROOTS: [&str; 3] = ["since", "workspace", "backend-config"];

/// formae's flag for the file, which is dropped from the line.
const FILE_FLAG: &str = "forma-file";

/// The commands that compare their flags with the properties of the forma that they have evaluated.
const CHECKING_COMMANDS: [&str; 3] = ["plan", "apply", "destroy"];

/// The flags for which that is early enough: with them, a command evaluates its forma before it plans. Like any error in
/// a forma, a clash is then found only after interrupted operations have been settled.
const CHECKED_LATER: [&str; 14] = [
    "dry-run",
    "exclude",
    "format",
    "json",
    "lock-timeout",
    "message",
    "only",
    "out",
    "parallelism",
    "refresh",
    "replace",
    "submit",
    "timings",
    "var-file",
];

/// Built-in flags of a line, which are an error if the forma has properties of the same names. The command checks that
/// with its own evaluation, which saves one for the parser.
#[derive(Clone, Debug, Default)]
pub(crate) struct UncheckedFlags {
    command: &'static str,
    names: Vec<String>,
    /// The forma whose properties they must not clash with.
    file: Option<PathBuf>,
}

/// A flag that is both a property and a built-in flag.
#[derive(Debug, thiserror::Error)]
#[error(
    "`--{flag}` is both a variable of the forma and a flag of `{command}`. To set the variable, pass \
     `-p {property}=VALUE`. For the flag, pass `--{OWN}{flag}`"
)]
pub(crate) struct Clash {
    command: &'static str,
    flag: String,
    property: String,
}

impl From<Clash> for clap::Error {
    fn from(clash: Clash) -> Self {
        Self::raw(ErrorKind::ArgumentConflict, format!("{clash}\n"))
    }
}

impl UncheckedFlags {
    /// Finds those of a line; `None` if the line can be parsed only with the forma's properties.
    pub(super) fn find(line: &[OsString], tree: &Command) -> Option<Self> {
        let Some(found) = FormaLine::find(line, tree) else { return Some(Self::default()) };
        let mut given = found.given_flags(line, tree);
        given.names.retain(|name| !is_reserved(name));
        given.file = found.file(line, tree).or_else(|| found.default_file(line, tree));
        if given.is_empty() || given.file.is_none() {
            return Some(Self::default());
        }
        let can_wait = given.names.iter().all(|name| CHECKED_LATER.contains(&name.as_str()));
        (can_wait && CHECKING_COMMANDS.contains(&found.name)).then_some(given)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Fails if one of these properties has the name of a flag.
    pub(crate) fn check(&self, parameters: &[Parameter]) -> Result<(), Clash> {
        for flag in &self.names {
            if let Some(parameter) = parameters.iter().find(|parameter| kebab(&parameter.flag) == *flag) {
                return Err(Clash {
                    command: self.command,
                    flag: flag.clone(),
                    property: parameter.flag.clone(),
                });
            }
        }
        Ok(())
    }

    /// Hands them to the command that checks them. Returns `false` if that has another file, as when the `prod` in
    /// `--timings prod` is meant as the value of a property.
    pub(super) fn leave_to(self, command: &mut super::Command) -> bool {
        let forma = match command {
            super::Command::Static(Static::Apply(arguments)) => &mut arguments.forma,
            super::Command::Static(Static::Destroy(arguments)) => &mut arguments.forma,
            _ => return self.is_empty(),
        };
        let is_checked = self.is_empty() || self.file == forma.file;
        forma.unchecked_flags = self;
        is_checked
    }
}

/// One of the commands that take a forma, on a command line.
struct FormaLine {
    name: &'static str,
    /// Every spelling of the command's flags and of the global ones, without the dashes.
    built_in: Vec<String>,
    /// The index of the command's first argument.
    start: usize,
}

/// Adds the properties of the forma on a command line as flags of its command, and rewrites the arguments that clap
/// cannot parse by itself. Returns the properties that became flags. The forma is evaluated only if the line may use
/// one of them.
///
/// # Errors
/// The line has a flag that is both a property and a built-in flag.
pub(super) fn prepare(
    tree: Command,
    line: &mut Vec<OsString>,
    parameters_of: impl FnOnce(&Path) -> Vec<Parameter>,
) -> Result<(Command, Vec<Parameter>), clap::Error> {
    let found = FormaLine::find(line, &tree).filter(|found| found.may_name_properties(line));
    let Some(found) = found else { return Ok((tree, Vec::new())) };
    let named = found.file(line, &tree);
    let file = named.clone().or_else(|| found.default_file(line, &tree));
    let mut parameters = file.as_deref().map_or_default(parameters_of);
    // Of two properties whose names differ only in spelling, the first gets the flag.
    let mut seen = HashSet::new();
    parameters.retain(|parameter| {
        let flag = kebab(&parameter.flag);
        let is_prefixed = flag.strip_prefix(OWN).is_some_and(|rest| found.is_built_in(rest));
        !is_reserved(&flag) && !is_prefixed && seen.insert(flag)
    });
    // `destroy --stack NAME` uses no forma, so only `--stack` itself can have two meanings there.
    if found.name == "destroy" && named.is_none() && line.iter().any(|word| long_name(word) == Some(STACK)) {
        parameters.retain(|parameter| kebab(&parameter.flag) == STACK);
    }
    let tree = tree.mut_subcommand(found.name, |command| with_prefixes(command, &parameters));
    let (clashing, parameters): (Vec<_>, Vec<_>) = parameters
        .into_iter()
        .partition(|parameter| found.has_meaning(&kebab(&parameter.flag), named.as_deref()));
    let tree = tree.mut_subcommand(found.name, |command| command.args(parameters.iter().map(property_flag)));
    found.given_flags(line, &tree).check(&clashing)?;
    found.rewrite(line, &tree, &parameters, file.as_deref());
    Ok((tree, parameters))
}

impl FormaLine {
    /// Finds the command after any global flags; `None` unless it is one that takes a forma.
    fn find(line: &[OsString], tree: &Command) -> Option<Self> {
        let mut at = 1;
        while let Some(flag) = line.get(at)?.to_str().filter(|word| word.starts_with('-')) {
            at += if find_flag(tree, flag).is_some_and(takes_value) { 2 } else { 1 };
        }
        let name = COMMANDS.into_iter().find(|name| line[at] == *name)?;
        let flags = tree.find_subcommand(name)?.get_arguments().chain(tree.get_arguments());
        let built_in = flags.flat_map(spellings).chain(["help", FILE_FLAG]).map(str::to_owned).collect();
        Some(Self { name, built_in, start: at + 1 })
    }

    fn is_built_in(&self, long: &str) -> bool {
        self.built_in.iter().any(|flag| flag == long)
    }

    /// Whether a built-in flag of this name means something on the line. `named` is the forma that the line names.
    fn has_meaning(&self, long: &str, named: Option<&Path>) -> bool {
        match long {
            // A forma names its own stacks.
            STACK => self.name == "destroy" && named.is_none(),
            ENVIRONMENT => match Project::select(named, None) {
                Ok(project) => project.is_some_and(|project| !project.environments().is_empty()),
                Err(_) => true,
            },
            _ if OF_ROOTS.contains(&long) => false,
            _ => self.is_built_in(long),
        }
    }

    /// Whether the line asks for help or has a flag that is not reserved.
    fn may_name_properties(&self, line: &[OsString]) -> bool {
        line[self.start..].iter().any(|word| match long_name(word) {
            Some(long) => long == "help" || !is_reserved(long),
            None => word.to_str().is_some_and(|word| word.starts_with('-') && word.ends_with('h')),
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
            let is_certain = flag.strip_prefix("--").is_none_or(is_reserved);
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
            "destroy" => &["--query", "--name", "--formwork-stack"],
            _ => &["--plan"],
        };
        let words: Vec<_> = line[self.start - 1..].iter().map(|word| word.to_string_lossy()).collect();
        // A word names the source if it is one of the `instead` flags, or if it is not the value of the flag before it.
        let names_source = words.iter().zip(&words[1..]).any(|(before, word)| {
            if word.starts_with('-') && word.len() > 1 {
                return word.split('=').next().is_some_and(|flag| instead.contains(&flag));
            }
            let is_flag =
                before.starts_with('-') && !before.contains('=') && before != "--" && !is_file_flag(before);
            // A flag that is not reserved may be a property's, and this word its value.
            let is_certain = before.strip_prefix("--").is_none_or(is_reserved);
            let is_source = is_certain || Path::new(&**word).exists();
            !is_flag || is_source && self.flag(tree, before).is_some_and(|flag| !takes_value(flag))
        });
        Some(PathBuf::from(DEFAULT_FORMA)).filter(|file| !names_source && file.is_file())
    }

    /// The long flags on the line, without the words that are the value of another flag.
    fn given_flags(&self, line: &[OsString], tree: &Command) -> UncheckedFlags {
        let mut names = Vec::new();
        let mut words = line[self.start..].iter().take_while(|word| *word != "--");
        while let Some(word) = words.next() {
            names.extend(long_name(word).map(str::to_owned));
            if self.flag(tree, &word.to_string_lossy()).is_some_and(takes_value) {
                words.next();
            }
        }
        UncheckedFlags { command: self.name, names, file: None }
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
                None if is_file_flag(&word) => _ = line.remove(at),
                _ => {}
            }
            at += 1;
        }
    }
}

fn is_reserved(long: &str) -> bool {
    RESERVED.contains(&long)
}

/// The command with `--formwork-NAME` for its flags, and without their names that are a property's.
fn with_prefixes(mut command: Command, parameters: &[Parameter]) -> Command {
    let taken: Vec<String> = parameters.iter().map(|parameter| kebab(&parameter.flag)).collect();
    if taken.iter().any(|name| name == ENVIRONMENT) {
        // A flag of the command replaces the global one with its id, which still works before the command's name.
        let help = "Use this environment of the project's `formwork.json`";
        command =
            command.arg(Arg::new(ENVIRONMENT).long(ENVIRONMENT).global(true).value_name("NAME").help(help));
    }
    // Each flag gets its spellings and their `formwork-` forms, except those that a property has taken.
    command.mut_args(|arg| {
        let mut names = Vec::new();
        for name in spellings(&arg).filter(|name| !name.starts_with(OWN)) {
            if !taken.iter().any(|property| property == name) {
                names.push(name.to_owned());
            }
            if !is_reserved(name) {
                names.push(format!("{OWN}{name}"));
            }
        }
        match names.split_first() {
            Some((first, others)) => arg.long(first).alias(Resettable::Reset).aliases(others),
            None => arg,
        }
    })
}

/// The name in `--name` or `--name=VALUE`.
fn long_name(word: &OsStr) -> Option<&str> {
    let name = word.as_encoded_bytes().strip_prefix(b"--")?.split(|byte| *byte == b'=').next()?;
    std::str::from_utf8(name).ok()
}

fn is_file_flag(word: &str) -> bool {
    word.strip_prefix("--").is_some_and(|long| long.trim_start_matches(OWN) == FILE_FLAG)
}

/// A flag's long name and its aliases.
fn spellings(flag: &Arg) -> impl Iterator<Item = &str> {
    flag.get_long().into_iter().chain(flag.get_all_aliases().into_iter().flatten())
}

/// The flag that a word is exactly: `--name` or `-n`.
fn find_flag<'c>(command: &'c Command, word: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|arg| match word.strip_prefix("--") {
        Some(long) => spellings(arg).any(|name| name == long),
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

/// Adds the values of the properties' flags to those that `-p` gives.
pub(super) fn take(command: &mut Static, matches: &ArgMatches, parameters: &[Parameter]) {
    let given = match command {
        Static::Apply(arguments) => &mut arguments.forma.property,
        Static::Destroy(arguments) => &mut arguments.forma.property,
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
        let declared: Vec<Parameter> = declared.iter().map(parameter).collect();
        let command = match args::parse(words, |_| declared.clone())?.command {
            args::Command::Static(command) => command,
            other => panic!("{other:?}"),
        };
        match &command {
            Static::Apply(arguments) => arguments.forma.unchecked_flags.check(&declared)?,
            Static::Destroy(arguments) => arguments.forma.unchecked_flags.check(&declared)?,
            _ => {}
        }
        Ok(command)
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
    fn no_built_in_flag_turns_into_a_property() {
        let tree = command_tree();
        for name in COMMANDS {
            let flags = tree.find_subcommand(name).expect(name).get_arguments().flat_map(spellings);
            let flags = flags.filter(|flag| !OF_ROOTS.contains(flag));
            for flag in flags.chain([FILE_FLAG]).filter(|flag| !RESERVED.contains(flag) && *flag != STACK) {
                for rest in [format!("--{flag} x FILE"), format!("FILE --{flag}"), format!("--{flag}=x FILE")]
                {
                    let line = format!("f --profile eval {name} {rest}");
                    let error = parse(&line, &[(flag, "String")]).expect_err(&line).to_string();
                    let remedies = [format!("`-p {flag}=VALUE`"), format!("`--formwork-{flag}`")];
                    assert!(remedies.iter().all(|remedy| error.contains(remedy)), "{line}: {error}");
                }
            }
        }
    }

    #[test]
    fn a_word_after_a_clashing_switch_is_not_taken_for_the_file() {
        let tree = command_tree();
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        let line: Vec<OsString> = vec!["f".into(), "plan".into(), file.path().into(), "--timings".into()];
        let unchecked = UncheckedFlags::find(&line, &tree).expect("the check can wait");
        let other = args::parse(["f", "plan", "--timings", "prod"].map(OsString::from), |_| Vec::new());
        assert!(!unchecked.leave_to(&mut other.expect("parsed").command));
    }

    #[test]
    fn both_remedies_for_a_clash_work_on_one_line() {
        let line = "f destroy FILE --formwork-only cache -p only=x";
        for declared in ["only", "formworkOnly"] {
            let Ok(Static::Destroy(arguments)) = parse(line, &[(declared, "String")]) else {
                panic!("{declared}")
            };
            assert_eq!(arguments.only, ["cache"]);
            assert_eq!(arguments.forma.property.len(), 1);
        }
    }

    #[test]
    fn a_value_that_looks_like_a_flag_is_no_clash() {
        let declared = [("only", "String"), ("note", "String")];
        assert_eq!(given("f apply FILE --note --only", &declared), ["note=--only"]);
    }

    #[test]
    fn a_flag_without_a_meaning_in_its_place_is_no_clash() {
        for (command, flag) in
            [("apply", "stack"), ("plan", "stack"), ("destroy", "stack"), ("apply", "environment")]
        {
            let line = format!("f {command} --{flag} x FILE");
            assert_eq!(given(&line, &[(flag, "String")]), [format!("{flag}=x")], "{line}");
        }
    }

    #[test]
    fn a_prefixed_flag_works_with_and_without_a_clash() {
        let line = "f destroy FILE --formwork-status-output-layout detailed";
        for declared in [&[][..], &[("statusOutputLayout", "String")]] {
            let Ok(Static::Destroy(arguments)) = parse(line, declared) else { panic!("{declared:?}") };
            assert_eq!(arguments.watch.status_output_layout, Layout::Detailed);
            assert!(arguments.forma.property.is_empty());
        }
    }

    #[test]
    fn the_environment_flag_clashes_only_after_the_command_in_a_project_with_environments() {
        let project = tempfile::tempdir().expect("a directory");
        let file = project.path().join("main.pkl");
        std::fs::write(&file, "").expect("written");
        std::fs::write(project.path().join("formwork.json"), r#"{"environments": {"a": {}}}"#)
            .expect("written");
        let selected = |line: &str| {
            let property = Parameter {
                flag: ENVIRONMENT.to_owned(),
                type_name: "String".to_owned(),
                doc: None,
                default: None,
            };
            let words = line.split(' ').map(OsString::from).chain([file.clone().into()]);
            args::parse(words, |_| vec![property]).map(|parsed| parsed.global.environment)
        };
        assert_eq!(
            selected("f plan --environment a").expect_err("a clash").kind(),
            ErrorKind::ArgumentConflict
        );
        for line in ["f plan --formwork-environment a", "f --environment a plan --all-properties"] {
            assert_eq!(selected(line).expect(line).as_deref(), Some("a"));
        }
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
        let declared = [("mode", "String"), ("planOut", "String"), ("size", "Int")];
        for line in ["f eval --mode patch FILE --size 1", "f destroy --plan-out a FILE --size 1"] {
            assert_eq!(given(line, &declared), ["size=1"], "{line}");
        }
    }

    #[test]
    fn a_reserved_flag_sets_no_property_on_a_command_that_lacks_it() {
        for (command, flag) in [("destroy", "plan"), ("destroy", "mode"), ("apply", "query")] {
            let line = format!("f {command} FILE --{flag} x --size 1 --yes");
            let error = parse(&line, &[(flag, "String"), ("size", "Int")]).expect_err(&line);
            assert_eq!(error.kind(), ErrorKind::UnknownArgument, "{line}");
        }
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
    fn a_line_of_reserved_and_everyday_flags_does_not_evaluate_the_forma() {
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        for line in [
            "f apply --mode=patch -y --simulate",
            "f plan --only web --refresh none --out saved.plan --timings",
            "f destroy --dry-run --json",
        ] {
            let words = line.split(' ').map(OsString::from).chain([file.path().into()]);
            args::parse(words, |_| panic!("`{line}` evaluates it")).expect(line);
        }
    }
}
