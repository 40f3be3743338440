//! Help for users of formae, another tool whose language Formwork reads: tips for its flags and commands that are
//! spelled differently here.

use super::program;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue};
use std::ffi::OsString;

/// For a command (empty: any) and the flag or subcommand that it lacks, the advice. `{}` is the program's name.
const TIPS: [(&str, &str, &str); 14] = [
    ("destroy", "--mode", "`destroy` has no mode: it deletes the resources that the forma declares"),
    ("inventory", "--stack", "to list a stack, run `{} inventory resources --stack NAME`"),
    ("inventory", "--query", "name what to list: `{} inventory resources --query QUERY`"),
    ("eval", "--beautify", "`--json` prints JSON; the default is YAML"),
    ("eval", "--colorize", "`--color` controls colour"),
    ("agent", "--watch", "run `watch {} server status`"),
    ("project", "--plugin-dir", "install the plugin first: `{} plugin install PATH`"),
    ("", "--config", "`{} configure` saves a server and a token as a profile, and `--profile` selects it"),
    ("", "--channel", "there is no plugin catalogue: run `{} plugin install PATH`"),
    (
        "",
        "profile",
        "`{} configure --profile NAME` saves a profile; `--profile` or FORMWORK_PROFILE selects it",
    ),
    ("", "dev", "run `{} sync` or `{} discover`"),
    ("", "update", "Formwork does not update itself: install the new binary over the old one"),
    ("", "upgrade", "Formwork does not update itself: install the new binary over the old one"),
    ("plugin", "search", "there is no plugin catalogue: run `{} plugin install PATH`"),
];

/// Makes `version` and `-v` mean `--version`.
pub(super) fn ask_for_version(line: &mut [OsString]) {
    if let [_, word] = line
        && (word == "version" || word == "-v")
    {
        *word = "--version".into();
    }
}

/// Adds the equivalent to an error about a flag or command of formae, or about a common flag.
pub(super) fn with_tip(mut error: clap::Error, line: &[OsString]) -> clap::Error {
    let unknown = error.get(ContextKind::InvalidArg).or_else(|| error.get(ContextKind::InvalidSubcommand));
    let Some(ContextValue::String(unknown)) = unknown else { return error };
    let found = TIPS.iter().chain(&super::common_flags::INSTEAD).find(|(command, word, _)| {
        word == unknown && (command.is_empty() || line.iter().any(|typed| typed == command))
    });
    let Some((_, _, tip)) = found else { return error };
    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::SuggestedSubcommand);
    let tip = StyledStr::from(tip.replace("{}", program()));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip]));
    error
}

#[cfg(test)]
mod tests {
    use crate::args::{Invocation, parse};
    use clap::error::ErrorKind;

    fn parsed(line: &str) -> Result<Invocation, clap::Error> {
        parse(format!("formae {line}").split(' ').map(Into::into), |_| Vec::new())
    }

    #[test]
    fn command_lines_of_formae_parse() {
        for line in [
            "apply --mode reconcile --watch --yes --status-output-layout detailed main.pkl",
            "apply --mode patch forma.json",
            "destroy --on-dependents=cascade --yes --watch main.pkl",
            "destroy --watch --forma-file main.pkl",
            "eval --mode patch --output-consumer machine --schema-location local main.pkl",
            "inventory resources --query stack:flux --max-results 100",
            "command status --output-layout summary",
            "command list --output-layout detailed",
            "--profile p status command --query=id:x --output-consumer machine --output-schema json",
            "status command --watch --output-layout detailed --max-results 3",
            "status agent",
            "agent status --output-consumer machine --output-schema yaml",
            "cancel --force --yes --watch --status-output-layout summary",
            "project init site -y --include aws@local --include k8s",
        ] {
            parsed(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
        for line in ["version", "-v"] {
            assert_eq!(parsed(line).expect_err(line).kind(), ErrorKind::DisplayVersion);
        }
    }

    #[test]
    fn the_others_say_what_to_type() {
        for (line, expected) in [
            ("destroy --watch --mode patch --forma-file main.pkl", "`destroy` has no mode"),
            ("inventory --stack site", "inventory resources --stack NAME"),
            ("profile use dev", "configure --profile NAME"),
            ("upgrade --version 1", "does not update itself"),
            ("apply --config formae.conf.pkl --mode patch main.pkl", "`--profile` selects it"),
            ("project init --include aws@0.1.2", "write `aws`"),
        ] {
            let error = parsed(line).expect_err(line).to_string();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
