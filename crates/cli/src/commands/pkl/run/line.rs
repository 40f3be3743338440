//! Parses a command module's command line into the raw values of its options.

use clap::{Arg, ArgAction, ArgMatches};
use pkl_core::command::{Command, CommandOption, OptionKind};
use std::collections::BTreeSet;

/// The invoked command and subcommands, each with the raw values of its options.
pub(super) type Line<'c> = Vec<(&'c Command, Vec<Vec<String>>)>;

/// Why there is nothing to run.
pub(super) enum EarlyExit {
    /// The user requested help.
    Help(String),
    /// The command line is wrong.
    UsageError(String),
    /// The module's options are ambiguous.
    InvalidOptions(String),
}

/// Parses a command line whose first word is the module.
pub(super) fn read<'c>(command: &'c Command, words: &[String]) -> Result<Line<'c>, EarlyExit> {
    let parser = parser(command).map_err(EarlyExit::InvalidOptions)?.bin_name(words[0].clone());
    let matches = parser.try_get_matches_from(words).map_err(|error| {
        let message = error.render().to_string();
        if error.use_stderr() { EarlyExit::UsageError(message) } else { EarlyExit::Help(message) }
    })?;
    // Walk down the chain of invoked subcommands.
    let named = std::iter::successors(Some((command, &matches)), |(command, matches)| {
        let (name, below) = matches.subcommand()?;
        Some((command.subcommands.iter().find(|other| other.name == name)?, below))
    });
    Ok(named
        .map(|(command, matches)| {
            (command, command.options.iter().map(|option| raw_values(option, matches)).collect())
        })
        .collect())
}

/// The name of the flag that turns a switch off.
fn negation(option: &CommandOption) -> String {
    format!("no-{}", option.name)
}

/// The values given for an option, as text; empty if it was not given.
fn raw_values(option: &CommandOption, matches: &ArgMatches) -> Vec<String> {
    match option.kind {
        OptionKind::Switch if matches.get_flag(&option.name) => vec!["true".to_owned()],
        OptionKind::Switch => Vec::from_iter(matches.get_flag(&negation(option)).then(|| "false".to_owned())),
        OptionKind::Counter => {
            let count = matches.get_count(&option.name);
            Vec::from_iter((count > 0).then(|| count.to_string()))
        }
        _ => matches.get_many::<String>(&option.name).into_iter().flatten().cloned().collect(),
    }
}

/// Rejects options and arguments that would make a command line ambiguous.
fn check(command: &Command) -> Result<(), String> {
    let unfit = |why: String| Err(format!("command `{}` {why}", command.name));
    let mut taken = BTreeSet::from(["--help".to_owned(), "-h".to_owned()]);
    for option in &command.options {
        if option.name.is_empty() || option.name.starts_with('-') || option.short == Some('-') {
            return unfit(format!(
                "has the option `{}`; rename it so that it does not begin with `-`",
                option.name
            ));
        }
        let negated = (option.kind == OptionKind::Switch).then(|| format!("--{}", negation(option)));
        let short = option.short.map(|short| format!("-{short}"));
        let mut words = [Some(format!("--{}", option.name)), negated, short].into_iter().flatten();
        if let Some(word) = words.find(|word| !taken.insert(word.clone())) {
            return unfit(format!("has two meanings for `{word}`; rename the option `{}`", option.name));
        }
    }
    let arguments: Vec<_> =
        command.options.iter().filter(|option| option.kind == OptionKind::Argument).collect();
    for (position, pair) in arguments.windows(2).enumerate() {
        // A list, or an optional argument before a required one, is ambiguous. But a list may come before one last
        // required argument, as in `cp`.
        let is_before_last = position + 2 == arguments.len() && pair[0].is_multiple && pair[1].is_required;
        if (pair[0].is_multiple || !pair[0].is_required && pair[1].is_required) && !is_before_last {
            return unfit(format!(
                "cannot tell the argument `{}` from `{}`; declare it last",
                pair[0].name, pair[1].name
            ));
        }
    }
    Ok(())
}

/// Builds the clap parser for a Pkl command and its subcommands.
fn parser(command: &Command) -> Result<clap::Command, String> {
    check(command)?;
    let mut made = clap::Command::new(command.name.clone())
        .hide(command.is_hidden)
        .subcommand_required(command.needs_subcommand)
        .subcommand_precedence_over_arg(true)
        .disable_help_subcommand(true)
        .args_override_self(true);
    if let Some(description) = &command.description {
        made = made.about(description.clone());
    }
    for (position, option) in command.options.iter().enumerate() {
        let name = option.name.clone();
        let arg = Arg::new(name.clone()).help(option.help.clone().unwrap_or_default()).hide(option.is_hidden);
        let flag = arg.clone().long(name.clone()).short(option.short);
        made = match option.kind {
            OptionKind::Switch => {
                let no = negation(option);
                let help = format!("The opposite of --{name}");
                let opposite = Arg::new(no.clone()).long(no.clone()).help(help).hide(option.is_hidden);
                made.arg(flag.action(ArgAction::SetTrue).overrides_with(no))
                    .arg(opposite.action(ArgAction::SetTrue))
            }
            OptionKind::Counter => made.arg(flag.action(ArgAction::Count)),
            OptionKind::Argument => {
                // clap does not allow an optional positional argument before a required one.
                let mut later = command.options[position + 1..].iter();
                let is_required = option.is_required
                    || later.any(|other| other.kind == OptionKind::Argument && other.is_required);
                let arg = arg.required(is_required).allow_negative_numbers(true);
                made.arg(if option.is_multiple { arg.num_args(1..).action(ArgAction::Append) } else { arg })
            }
            _ => {
                let flag = flag
                    .value_name(option.metavar.clone())
                    .required(option.is_required)
                    .allow_hyphen_values(true);
                made.arg(flag.action(if option.is_multiple { ArgAction::Append } else { ArgAction::Set }))
            }
        };
    }
    command.subcommands.iter().try_fold(made, |made, below| Ok(made.subcommand(parser(below)?)))
}
