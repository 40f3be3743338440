//! Builds the command tree, and parses a command line with it.

use super::family::{Family, family};
use super::{
    Agent, Command, Global, Parameter, Static, Status, UncheckedFlags, common_flags, emergency, eval_limits,
    flag_groups, formae_habits, help, lock_timeout, only_pkl, other_tools, parallelism, properties, resource,
    review_source, routed, soat_names, spelling, subjects, terraform_flags, timings, verbs,
};
use clap::error::{ContextKind, ContextValue};
use clap::{ArgMatches, Args as _, CommandFactory as _, FromArgMatches as _, Parser, Subcommand as _};
use formwork_core_model::Suggest;
use std::ffi::OsString;
use std::path::Path;

/// The maximum number of suggested commands.
const MAX_SUGGESTIONS: usize = 3;

/// A parsed command line.
#[derive(Debug)]
pub(crate) struct Invocation {
    pub(crate) global: Global,
    pub(crate) command: Command,
}

/// Infrastructure as code: plan and apply changes, detect drift, import existing resources.
#[derive(Debug, Parser)]
#[command(name = "formwork", version, max_term_width = 100, disable_help_subcommand = true)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Static,
}

/// The whole command tree.
pub(crate) fn command_tree() -> clap::Command {
    common_flags::add_json(resource::add_commands(static_tree()))
}

/// The commands that have a derived type.
fn static_tree() -> clap::Command {
    with_shared_flags(Cli::command())
}

/// Adds the flags that several commands share.
fn with_shared_flags(tree: clap::Command) -> clap::Command {
    lock_timeout::add_flag(timings::add_flag(eval_limits::add_flags(review_source::add_flag(tree))))
}

/// A tree that has only the command with this name, and no help pages.
fn tree_of_command(name: &str) -> Option<clap::Command> {
    let root = clap::Command::new("formwork").disable_help_subcommand(true);
    let tree = if Static::has_subcommand(name) {
        let command = Static::augment_subcommands(root.clone()).find_subcommand(name)?.clone();
        with_shared_flags(root.subcommand(command))
    } else {
        let command = resource::add_commands(root.clone()).find_subcommand(name)?.clone();
        root.subcommand(command)
    };
    Some(common_flags::add_json(Global::augment_args(tree)))
}

/// The command tree that parses `line`, for the program's name (`formwork` or `soat`), with `page` as its help.
fn tree_for(line: &[OsString], family: Family, page: subjects::Page) -> clap::Command {
    // The generated commands take most of the time to build, and a line that starts with another command cannot reach them.
    let is_static = line.get(1).and_then(|word| word.to_str()).is_some_and(Static::has_subcommand);
    let commands = if is_static { common_flags::add_json(static_tree()) } else { command_tree() };
    let mut tree = flag_groups::arrange(commands);
    if family == Family::Soat {
        let not_in_soat = commands_not_in_soat();
        tree = tree.name("soat").mut_subcommands(|command| {
            let hidden = command.is_hide_set() || not_in_soat.contains(&command.get_name());
            command.hide(hidden)
        });
    }
    help::with_page(tree, family, page)
}

/// The commands that `soat` does not have: nearly all that print text, and a few that print JSON.
fn commands_not_in_soat() -> Vec<&'static str> {
    let shared = ["completions", "configure", "list-commands", "login", "logout"];
    let mut commands = common_flags::commands_for_people();
    commands.retain(|command| !shared.contains(command));
    commands.extend([
        "chat",
        "diff-formation-revisions",
        "formation-schema",
        "get-formation-revision",
        "list-formation-revisions",
    ]);
    commands
}

/// Parses a command line. `parameters_of` returns the variables that a forma (a Pkl file) declares, since each is also
/// a flag.
///
/// # Errors
/// A usage error, or a request for help or the version, which clap also returns as an error.
pub(crate) fn parse(
    arguments: impl IntoIterator<Item = OsString>,
    parameters_of: impl FnOnce(&Path) -> Vec<Parameter>,
) -> Result<Invocation, clap::Error> {
    let arguments = spelling::asking_for_help(arguments.into_iter().collect());
    let mut arguments = arguments.into_iter();
    let program = arguments.next().unwrap_or_else(|| "formwork".into());
    let family = family(&program);
    let mut line: Vec<OsString> = std::iter::once(program).chain(spelling::normalised(arguments)).collect();
    if let Some(invocation) = only_pkl::parse(&line) {
        return Ok(invocation);
    }
    // Rewrite the spellings of the compatible tools, formae and SOAT, to Formwork's own.
    formae_habits::ask_for_version(&mut line);
    soat_names::plain_force(&mut line);
    soat_names::ask_to_configure(family, &mut line);
    let page = help::take_topic(&mut line);
    if let Some(invocation) = parse_quickly(&line) {
        return Ok(invocation);
    }
    let tree = tree_for(&line, family, page);
    let (mut tree, parameters) = properties::prepare(tree, &mut line, parameters_of)?;
    // A usage error gets a tip if the line has a command or a flag of another tool.
    let matches = tree.try_get_matches_from_mut(&line);
    let matches = matches.map_err(|error| other_tools::with_tip(fewer_suggestions(error), &tree, &line));
    let matches = matches.map_err(|error| terraform_flags::with_tip(error, &tree, &line));
    let matches = matches.map_err(|error| formae_habits::with_tip(error, &line))?;
    invocation_from(&matches, &mut tree, &parameters)
}

/// Parses a valid line that begins with its command. It builds no help page, adds no flag to another command, and evaluates
/// no forma, which saves a tenth of a short command's time. Help, usage errors and the flags of properties are left to the
/// whole tree.
fn parse_quickly(line: &[OsString]) -> Option<Invocation> {
    let name = line.get(1)?.to_str().filter(|word| !word.starts_with('-'))?;
    let mut tree = tree_of_command(name)?;
    let unchecked = UncheckedFlags::find(line, &tree)?;
    let matches = tree.try_get_matches_from_mut(line).ok()?;
    let mut invocation = invocation_from(&matches, &mut tree, &[]).ok()?;
    unchecked.leave_to(&mut invocation.command).then_some(invocation)
}

/// Reads the line that `tree` has matched. `parameters` are the properties that it has flags for.
fn invocation_from(
    matches: &ArgMatches,
    tree: &mut clap::Command,
    parameters: &[Parameter],
) -> Result<Invocation, clap::Error> {
    // Generated commands have no derived type, so they are read from the matches directly.
    if let Some((name, sub)) = matches.subcommand()
        && !Static::has_subcommand(name)
        && let Some(command) = routed::call(name, sub)
            .map(Command::Routed)
            .or_else(|| resource::call(name, sub).map(Command::Resource))
    {
        let json = common_flags::asks_for_json(sub, name);
        let global = Global { command: name.to_owned(), json, ..Global::from_arg_matches(sub)? };
        return Ok(Invocation { global, command });
    }
    let mut cli = Cli::from_arg_matches(matches).map_err(|error| error.format(tree))?;
    // These flags were added to the tree at run time, so the derived parser has not read them.
    cli.global.eval_limits = eval_limits::parsed(matches);
    cli.global.lock_timeout = lock_timeout::parsed(matches);
    cli.global.parallelism = parallelism::parsed(matches);
    cli.global.emergency = emergency::parsed(matches);
    let timings = timings::parsed(matches);
    cli.global.plans = timings.is_some();
    cli.global.timings = timings == Some(true);
    cli.global.review_source = review_source::parsed(matches);
    cli.global.message = lock_timeout::message(matches);
    matches.subcommand_name().unwrap_or_default().clone_into(&mut cli.global.command);
    cli.global.json = common_flags::asks_for_json(matches, &cli.global.command);
    properties::take(&mut cli.command, matches, parameters);
    // `status agent` is an older name for `server status`.
    if let Static::Status(Status::Agent(output)) = cli.command {
        cli.command = Static::Agent(Agent::Status(output));
    }
    Ok(Invocation { global: cli.global, command: Command::Static(verbs::complete(cli.command)?) })
}

/// Keeps only the closest suggestions: there are hundreds of commands, and many have similar names.
fn fewer_suggestions(mut error: clap::Error) -> clap::Error {
    let Some(ContextValue::Strings(all)) = error.remove(ContextKind::SuggestedSubcommand) else {
        return error;
    };
    let wrong = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(wrong)) => wrong.clone(),
        _ => String::new(),
    };
    let mut suggest = Suggest::default();
    let mut nearest = Vec::new();
    while nearest.len() < MAX_SUGGESTIONS {
        let left = all.iter().filter(|name| !nearest.contains(*name)).map(String::as_str);
        let Some(name) = suggest.nearest(&wrong, left) else { break };
        nearest.push(name.to_owned());
    }
    if !nearest.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(nearest));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::calls_pkl;
    use clap::error::ErrorKind;

    fn parsed(line: &str) -> Result<Invocation, clap::Error> {
        parse(line.split(' ').map(OsString::from), |_| Vec::new())
    }

    #[test]
    fn the_tree_is_sound() {
        command_tree().debug_assert();
    }

    /// Clap gives a global flag the value of any argument with its id.
    #[test]
    fn no_argument_has_the_id_of_a_global_flag() {
        let tree = command_tree();
        let global: Vec<_> = tree.get_arguments().filter(|arg| arg.is_global_set()).collect();
        let mut commands: Vec<_> = tree.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            for own in command.get_arguments() {
                let taken = global.iter().any(|arg| arg.get_id() == own.get_id());
                assert!(!taken, "`{}` of `{}`", own.get_id(), command.get_name());
            }
            commands.extend(command.get_subcommands());
        }
    }

    #[test]
    fn a_command_has_the_same_arguments_alone_as_in_the_whole_tree() {
        fn arguments(command: &clap::Command) -> Vec<String> {
            let own = command.get_arguments().map(|arg| format!("{arg:?}"));
            own.chain(command.get_subcommands().flat_map(arguments)).collect()
        }
        let whole = command_tree();
        for name in ["apply", "review", "state", "create-formation", "create-agent", "list-agents"] {
            let alone = tree_of_command(name).expect(name);
            assert!(alone.get_arguments().eq(whole.get_arguments()), "{name}");
            let [alone, whole] = [&alone, &whole].map(|tree| tree.find_subcommand(name).expect(name));
            assert_eq!(arguments(alone), arguments(whole), "{name}");
        }
    }

    #[test]
    fn an_id_is_given_by_place_or_by_either_flag() {
        for line in
            ["f get-formation form_1", "f get-formation --id form_1", "f get-formation --formationId form_1"]
        {
            match parsed(line).expect(line).command {
                Command::Static(Static::GetFormation(formation)) => assert_eq!(formation.get(), "form_1"),
                other => panic!("{line}: {other:?}"),
            }
        }
        assert!(parsed("f get-formation").is_err());
    }

    #[test]
    fn the_pkl_commands_are_told_from_others() {
        for (line, expected) in [
            ("f pkl", true),
            ("f pkl eval --nonsense", true),
            ("f --color never pkl eval", true),
            ("f --color=never pkl eval", true),
            ("f --profile pkl graph", false),
            ("f graph pkl", false),
            ("f", false),
        ] {
            assert_eq!(calls_pkl(line.split(' ').map(OsString::from)), expected, "{line}");
        }
    }

    #[test]
    fn help_is_a_command_too() {
        for line in
            ["f help", "f help get-formation", "f help agent start", "f help pkl eval", "f plugin help test"]
        {
            let error = parsed(line).expect_err(line);
            assert_eq!(error.kind(), ErrorKind::DisplayHelp, "{line}");
        }
        let of = |line: &str| parsed(line).expect_err("help").to_string();
        assert_eq!(of("f help get-formation"), of("f get-formation --help"));
        let tree = Cli::command();
        let families: Vec<&str> = (tree.get_subcommands().filter(|command| command.has_subcommands()))
            .map(clap::Command::get_name)
            .collect();
        let mut known = spelling::FAMILIES.to_vec();
        known.retain(|name| *name != "agent");
        known.sort_by_key(|name| families.iter().position(|family| family == name));
        assert_eq!(known, families);
    }

    #[test]
    fn the_common_commands_have_help() {
        for command in [
            "validate",
            "fmt",
            "plan",
            "history",
            "destroy",
            "inventory resources",
            "command status",
            "command list",
            "cancel",
            "project init",
            "update-formation",
            "plan-formation",
            "validate-formation",
            "delete-formation",
            "drift",
            "diff-formation-revisions",
            "list-formations",
            "get-formation",
            "watch-operation",
            "cancel-operation",
            "create-agent",
            "list-agents",
            "get-agent",
            "update-agent",
            "delete-agent",
            "admin",
            "agent",
            "agent start",
            "configure",
            "graph",
            "explain",
            "pkl eval",
            "pkl analyze imports",
            "pkl format",
            "pkl test",
            "pkl project package",
            "pkl project resolve",
            "pkl download-package",
        ] {
            let mut line: Vec<_> = format!("formwork {command} -h").split(' ').map(OsString::from).collect();
            // `parse` would wrap the text to the terminal that runs the test.
            let tree = tree_for(&line, Family::Formwork, subjects::Page::Main).term_width(100);
            let (tree, _) = properties::prepare(tree, &mut line, |_| Vec::new()).expect(command);
            let help = tree.try_get_matches_from(line).expect_err(command);
            assert_eq!(help.kind(), ErrorKind::DisplayHelp, "{command}");
            insta::assert_snapshot!(format!("help_{}", command.replace([' ', '-'], "_")), help.to_string());
        }
    }

    #[test]
    fn wrong_usage_says_what_would_be_right() {
        let shown = [
            "get-formation",
            "list-agents --limt 3",
            "create-formation --template-file a.yaml",
            "validate-formation --template {} --template-file a.yaml",
            "validate-formation --template {} --parameter A=1 --parameters {}",
            "graph --format svg --template {}",
            "configure",
        ]
        .map(|line| {
            let error = parsed(&format!("formwork {line}")).expect_err(line);
            assert!(error.use_stderr(), "{line}");
            format!("$ formwork {line}\n{error}")
        });
        insta::assert_snapshot!("wrong_usage", shown.join("\n"));
    }

    #[test]
    fn a_flag_that_is_no_reader_is_wrong_usage() {
        for flag in ["birds", "birds=", "=cat", "1=cat", "birds='cat"] {
            let line = format!("f pkl eval a.pkl --external-resource-reader {flag}");
            assert_eq!(parsed(&line).expect_err(flag).kind(), ErrorKind::ValueValidation, "{flag}");
        }
    }

    #[test]
    fn two_templates_are_refused() {
        let line = "f validate-formation --template {} --template-file a.yaml";
        let error = parsed(line).expect_err("two templates").to_string();
        assert!(error.contains("cannot be used with"), "{error}");
    }

    fn suggested(wrong: &str) -> Vec<String> {
        let names = ["get-agent", "get-agents-of", "get-agents", "get-agent-tags", "list-agents", "login"];
        let tree = clap::Command::new("f").subcommands(names.map(clap::Command::new));
        let error = fewer_suggestions(tree.try_get_matches_from(["f", wrong]).expect_err("no such command"));
        match error.get(ContextKind::SuggestedSubcommand) {
            Some(ContextValue::Strings(names)) => names.clone(),
            _ => Vec::new(),
        }
    }

    #[test]
    fn of_the_commands_that_sound_alike_the_three_nearest_are_suggested() {
        let found = suggested("get-agnt");
        assert_eq!(found.first().map(String::as_str), Some("get-agent"));
        assert!(found.len() <= MAX_SUGGESTIONS, "{found:?}");
        assert_eq!(suggested("deploy"), Vec::<String>::new());
    }
}
