//! Advice after a create whose outcome is unknown: it may or may not have happened.

use super::NextStep;
use crate::ui::text::shell_word;
use formwork_api::ErrorDetail;

/// The name that `--adopt` and `--discard` take, if this is the error of a create of unknown outcome.
pub(super) fn name(error: &ErrorDetail) -> Option<String> {
    error.known_meta().unknown_outcome
}

/// The lines that give the commands that resolve these creates.
pub(super) fn advice(names: &[String], next: NextStep<'_>) -> Vec<String> {
    let flags = |flag: &str, value: &str| {
        let flags = names.iter().map(|name| format!("--{flag} {}{value}", shell_word(name)));
        flags.collect::<Vec<_>>().join(" ")
    };
    let command = |flags: String| match next {
        NextStep::Command(command) => format!("`{command} {flags}`"),
        NextStep::Replan(command) => {
            format!("`{command}` with the same variables and project, then apply that plan with `{flags}`")
        }
        NextStep::SaveAgain => {
            format!("run the same `--plan-out` command again, then apply that plan with `{flags}`")
        }
        NextStep::Same => format!("run the same command with `{flags}`"),
    };
    let (exists, missing, mix) = match names {
        [_] => ("if it exists", "if it does not", ""),
        _ => ("if they exist", "if they do not", " (the two flags can be mixed)"),
    };
    vec![
        format!("  next: look for `{}` at the provider{mix}", names.join("`, `")),
        format!("    {exists}: {}", command(flags("adopt", "=ID"))),
        format!("    {missing}: {}", command(flags("discard", ""))),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_after_a_saved_plan_has_no_placeholder_for_its_source() {
        assert_eq!(
            advice(&["a".to_owned()], NextStep::SaveAgain)[2],
            "    if it does not: run the same `--plan-out` command again, then apply that plan with `--discard a`"
        );
    }

    #[test]
    fn every_unknown_create_is_named_as_one_word() {
        let names = ["a".to_owned(), "web/my db".to_owned()];
        assert_eq!(
            advice(&names, NextStep::Same),
            [
                "  next: look for `a`, `web/my db` at the provider (the two flags can be mixed)",
                "    if they exist: run the same command with `--adopt a=ID --adopt 'web/my db'=ID`",
                "    if they do not: run the same command with `--discard a --discard 'web/my db'`",
            ]
        );
    }
}
