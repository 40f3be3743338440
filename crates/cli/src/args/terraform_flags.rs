//! Terraform's flags, which are spelled differently here.

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use std::ffi::OsString;

/// Terraform's name, and the flag that has its purpose. A name that is the same here needs only a second dash.
const EQUIVALENTS: [(&str, &str); 6] = [
    ("auto-approve", "--yes"),
    ("var", "--property NAME=VALUE"),
    ("out", "--plan-out FILE"),
    ("target", "--only LABEL"),
    ("no-color", "--color never"),
    ("destroy", "--dry-run"),
];

/// Names the equivalent in an error about an unknown flag, if the command has one.
pub(super) fn with_tip(mut error: clap::Error, tree: &Command, line: &[OsString]) -> clap::Error {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidArg) else { return error };
    let words = || line.iter().skip(1).filter_map(|word| word.to_str());
    let command = words().fold(tree, |command, word| command.find_subcommand(word).unwrap_or(command));
    // clap reads `-auto-approve` as short flags, and reports the first that it does not know.
    let is_unknown = |flag: &&str| {
        let letter = unknown.strip_prefix('-').filter(|letter| letter.len() == 1);
        flag == unknown || letter.is_some_and(|letter| !flag.starts_with("--") && flag.contains(letter))
    };
    let flags = words().filter(|word| word.starts_with('-')).filter_map(|word| word.split('=').next());
    let found = flags.filter(is_unknown).find_map(|flag| Some((flag, tip(flag, tree, command)?)));
    let Some((flag, tip)) = found else { return error };
    if error.kind() != clap::error::ErrorKind::UnknownArgument {
        return error;
    }
    error.insert(ContextKind::InvalidArg, ContextValue::String(flag.to_owned()));
    error.remove(ContextKind::SuggestedArg);
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    error
}

/// The advice for one of Terraform's flags; `None` if `command` has no equivalent.
fn tip(flag: &str, tree: &Command, command: &Command) -> Option<String> {
    let name = flag.trim_start_matches('-');
    let find = |long: &str| {
        tree.get_arguments().chain(command.get_arguments()).find(|arg| arg.get_long() == Some(long))
    };
    if name == "raw" && command.get_name() == "output" {
        return Some("`output NAME` already prints a string without quotes".to_owned());
    }
    if find(name).is_some() {
        return Some(format!("use `--{name}`"));
    }
    let (_, ours) = EQUIVALENTS.iter().find(|(theirs, _)| *theirs == name)?;
    let command = if name == "destroy" { "destroy " } else { "" };
    let found = find(ours.trim_start_matches('-').split(' ').next()?)?;
    // `plan` takes every flag of `apply`, and hides those that do nothing there.
    (name == "destroy" || !found.is_hide_set()).then(|| format!("use `{command}{ours}`"))
}

#[cfg(test)]
mod tests {
    use crate::args::parse;

    #[test]
    fn a_flag_of_terraform_is_answered_with_its_equivalent() {
        for (line, flag, expected) in [
            ("apply -auto-approve", "-auto-approve", "use `--yes`"),
            ("destroy --auto-approve", "--auto-approve", "use `--yes`"),
            ("plan -var a=1", "-var", "use `--property NAME=VALUE`"),
            ("plan -var-file=a.tfvars", "-var-file", "use `--var-file`"),
            ("plan --target web", "--target", "use `--only LABEL`"),
            ("plan -destroy", "-destroy", "use `destroy --dry-run`"),
            ("state list -json", "-json", "use `--json`"),
            ("output -raw url", "-raw", "without quotes"),
            ("fmt -check", "-check", "use `--check`"),
        ] {
            let words = format!("formwork {line}");
            let error = parse(words.split(' ').map(Into::into), |_| Vec::new()).expect_err(line).to_string();
            assert!(error.contains(&format!("'{flag}'")) && error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn a_flag_that_help_hides_is_not_suggested() {
        let words = ["formwork", "plan", "-auto-approve"].map(Into::into);
        let error = parse(words, |_| Vec::new()).expect_err("an unknown flag").to_string();
        assert!(!error.contains("use `--yes`"), "{error}");
    }
}
