//! `--all` and the related flags, which run a command on the formae that `formwork.json` lists, or else on Terraform roots.

use super::{Command, Static};

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap::error::ErrorKind;
use formwork_api::FormaMode;
use std::path::PathBuf;

/// The remedy for a flag that takes a part of a forma.
const NAME_ITS_FILE: &str = "Name that forma's file in place of `--all`";

/// The flags that select several formae or roots, and the states of roots.
#[derive(Debug, Default, Args)]
pub(crate) struct AllFlags {
    /// Use all formae that `formwork.json` lists, or else the Terraform roots below this directory
    #[arg(long)]
    all: bool,
    /// Use this listed forma or this root, and all that depend on it
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<PathBuf>,
    /// Use the roots whose files differ from this git commit, and all that depend on them
    #[arg(long, value_name = "REF", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) since: Option<String>,
    /// The workspace of the roots [default: the environment's, or TF_WORKSPACE]
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) workspace: Option<String>,
    /// Complete the roots' backends with a file or NAME=VALUE, in which `{root}` is a root's path (repeatable)
    #[arg(long, value_name = "SETTING")]
    pub(crate) backend_config: Vec<String>,
}

impl AllFlags {
    /// Whether the flags select several formae or roots.
    pub(crate) fn is_given(&self) -> bool {
        self.all || self.from.is_some() || self.since.is_some()
    }
}

/// The flags of a command, if one of them was given.
pub(crate) fn all_flags(command: &Static) -> Option<&AllFlags> {
    flags_of(command).filter(|flags| flags.is_given())
}

fn flags_of(command: &Static) -> Option<&AllFlags> {
    match command {
        Static::Apply(arguments) => Some(&arguments.forma.all),
        Static::Destroy(arguments) => Some(&arguments.forma.all),
        Static::Validate(arguments) => Some(&arguments.forma.all),
        Static::Drift(arguments) => Some(&arguments.all),
        _ => None,
    }
}

/// Rejects the flags of roots that keep their own backends. The command is about something else.
pub(crate) fn reject_flags_of_roots(command: &Command) -> Result<(), String> {
    let Command::Static(command) = command else { return Ok(()) };
    match flags_of(command) {
        Some(flags)
            if flags.since.is_some() || flags.workspace.is_some() || !flags.backend_config.is_empty() =>
        {
            let message = "`--since`, `--workspace` and `--backend-config` are only for Terraform roots on their own backends, \
                           which `--all` finds if no formae are listed. Leave them out";
            Err(message.to_owned())
        }
        _ => Ok(()),
    }
}

/// An argument that cannot apply to several formae.
struct Conflict {
    is_given: bool,
    argument: &'static str,
    remedy: &'static str,
}

impl Conflict {
    fn new(is_given: bool, argument: &'static str, remedy: &'static str) -> Self {
        Self { is_given, argument, remedy }
    }

    fn file(is_given: bool) -> Self {
        Self::new(is_given, "a file", "To use one forma with all that depend on it, pass `--from FILE`")
    }

    fn stack(is_given: bool) -> Self {
        Self::new(is_given, "the name of a stack", "Pass only one of them")
    }
}

/// Rejects the arguments that cannot apply to several formae. The command has `flags`.
pub(super) fn reject_conflicts(command: &Static, flags: &AllFlags) -> Result<(), clap::Error> {
    let conflicts = match command {
        Static::Apply(apply) => vec![
            Conflict::file(apply.forma.file.is_some()),
            Conflict::stack(apply.stack.is_some()),
            Conflict::new(
                apply.plan.is_some(),
                "`--plan`",
                "A saved plan has its formae, so pass only `--plan`",
            ),
            // With these, other stacks would be planned with outputs that the apply never writes.
            Conflict::new(!apply.only.is_empty(), "`--only`", NAME_ITS_FILE),
            Conflict::new(!apply.exclude.is_empty(), "`--exclude`", NAME_ITS_FILE),
            Conflict::new(apply.mode() == FormaMode::Patch, "`--mode patch`", NAME_ITS_FILE),
        ],
        Static::Destroy(destroy) => vec![
            Conflict::file(destroy.forma.file.is_some()),
            Conflict::stack(destroy.stack.is_some()),
            Conflict::new(destroy.query.is_some(), "`--query`", "Pass only one of them"),
            Conflict::new(!destroy.only.is_empty(), "`--only`", NAME_ITS_FILE),
        ],
        Static::Validate(validate) => {
            vec![Conflict::file(validate.forma.file.is_some())]
        }
        Static::Drift(drift) => vec![
            Conflict::file(drift.file.is_some()),
            Conflict::stack(drift.stack().is_some() || drift.formation().is_some()),
            Conflict::new(drift.absorb, "`--absorb`", "It edits one forma, so pass `--absorb --file FILE`"),
        ],
        _ => Vec::new(),
    };
    let Some(Conflict { argument, remedy, .. }) = conflicts.into_iter().find(|conflict| conflict.is_given)
    else {
        return Ok(());
    };
    let other = if flags.from.is_some() { "--from" } else { "--since" };
    let flag = if flags.all { "--all" } else { other };
    let message = format!("`{flag}` cannot be used with {argument}. {}\n", remedy.replace("--all", flag));
    Err(clap::Error::raw(ErrorKind::ArgumentConflict, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{Parameter, parse};

    /// Parses a line. Any forma has a Boolean property of the name `property`.
    fn parsed(line: &str, property: &str) -> Result<Static, clap::Error> {
        let file = tempfile::Builder::new().suffix(".pkl").tempfile().expect("a file");
        let words = line.split(' ').map(|word| if word == "FILE" { file.path().into() } else { word.into() });
        let parameter = Parameter {
            flag: property.to_owned(),
            type_name: "Boolean".to_owned(),
            doc: None,
            default: None,
        };
        match parse(words, |_| vec![parameter])?.command {
            Command::Static(command) => Ok(command),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn five_commands_take_all_formae_and_need_no_default_one() {
        for verb in ["plan", "apply", "destroy", "validate", "drift"] {
            for flags in ["--all", "--from FILE", "--all --from FILE"] {
                let line = format!("f {verb} {flags}");
                assert!(all_flags(&parsed(&line, "other").expect(&line)).is_some(), "{line}");
            }
        }
    }

    #[test]
    fn the_file_of_a_prefixed_flag_may_have_a_variable_of_that_name() {
        assert!(all_flags(&parsed("f plan --formwork-from FILE", "from").expect("parsed")).is_some());
    }

    #[test]
    fn a_variable_keeps_the_name_of_a_flag_of_roots() {
        let Static::Apply(apply) = parsed("f plan FILE --workspace", "workspace").expect("parsed") else {
            panic!("no apply")
        };
        assert_eq!((apply.forma.property.len(), apply.forma.all.workspace), (1, None));
    }

    #[test]
    fn an_argument_for_one_forma_is_rejected_with_a_remedy() {
        for (line, expected) in [
            ("f plan --all FILE", "`--all` cannot be used with a file. To use one forma"),
            ("f apply --from FILE --only a", "`--only`. Name that forma's file in place of `--from`"),
            ("f apply --all --mode patch", "with `--mode patch`"),
            ("f apply --all --plan next.plan", "so pass only `--plan`"),
            ("f destroy --all --stack a", "with the name of a stack"),
            ("f destroy --all --query stack:a", "with `--query`"),
            ("f drift --all --absorb", "pass `--absorb --file FILE`"),
            ("f drift --all site", "with the name of a stack"),
        ] {
            let error = parsed(line, "other").expect_err(line).to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
