//! Converts flags in snake or camel case to kebab case before clap parses them, so that all three are accepted.

use std::ffi::OsString;

/// The arguments with the names of their long flags in kebab case. Values, and everything after a
/// lone `--`, stay as they are.
pub(crate) fn normalised(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut literal = false;
    arguments
        .into_iter()
        .map(|argument| {
            literal |= argument == "--";
            match argument.to_str().and_then(|text| text.strip_prefix("--")) {
                Some(flag) if !literal && !flag.is_empty() => format!("--{}", normalised_flag(flag)).into(),
                _ => argument,
            }
        })
        .collect()
}

fn normalised_flag(flag: &str) -> String {
    match flag.split_once('=') {
        Some((name, value)) => format!("{}={value}", kebab(name)),
        None => kebab(flag),
    }
}

/// Converts a name to kebab case: `projectId` and `project_id` become `project-id`.
pub(crate) fn kebab(name: &str) -> String {
    let mut kebab = String::with_capacity(name.len() + 4);
    for letter in name.chars() {
        if letter == '_' {
            kebab.push('-');
        } else if letter.is_ascii_uppercase() {
            if !kebab.is_empty() && !kebab.ends_with('-') {
                kebab.push('-');
            }
            kebab.push(letter.to_ascii_lowercase());
        } else {
            kebab.push(letter);
        }
    }
    kebab
}

/// The commands that take only subcommands, so that the word after them is never a value.
pub(super) const FAMILIES: [&str; 18] = [
    "admin",
    "agent",
    "chart",
    "command",
    "export",
    "import",
    "inventory",
    "module",
    "pkl",
    "plugin",
    "project",
    "provider",
    "review",
    "rules",
    "schema",
    "server",
    "state",
    "status",
];

/// Rewrites `help COMMAND` and `FAMILY help COMMAND` to use `--help`.
pub(super) fn asking_for_help(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let is = |at: usize, word: &str| arguments.get(at).is_some_and(|argument| argument == word);
    let asked = if is(1, "help") {
        Some(1)
    } else {
        FAMILIES.iter().any(|family| is(1, family)).then_some(2).filter(|at| is(*at, "help"))
    };
    if let Some(at) = asked {
        arguments.remove(at);
        arguments.push("--help".into());
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(arguments: &[&str]) -> Vec<String> {
        let normalised = normalised(arguments.iter().map(OsString::from));
        normalised.into_iter().map(|argument| argument.into_string().expect("text")).collect()
    }

    #[test]
    fn the_three_spellings_of_a_flag_are_one() {
        assert_eq!(
            line(&["--projectId", "p", "--project_id=p", "--project-id", "x"]),
            ["--project-id", "p", "--project-id=p", "--project-id", "x"]
        );
    }

    #[test]
    fn help_is_asked_for_before_a_command_of_a_family_too() {
        let asked = |arguments: &[&str]| {
            let arguments = arguments.iter().map(OsString::from).collect();
            let line = asking_for_help(arguments);
            line.into_iter().map(|word| word.into_string().expect("text")).collect::<Vec<_>>()
        };
        for line in [&["f", "help", "plugin", "test"][..], &["f", "plugin", "help", "test"]] {
            assert_eq!(asked(line), ["f", "plugin", "test", "--help"]);
        }
        assert_eq!(asked(&["f", "plugin", "help"]), ["f", "plugin", "--help"]);
        assert_eq!(asked(&["f", "apply", "help"]), ["f", "apply", "help"], "it is a file");
        assert_eq!(asked(&["f", "plugin", "test", "help"]), ["f", "plugin", "test", "help"], "it is a path");
    }

    #[test]
    fn values_stay_as_they_are() {
        assert_eq!(
            line(&["--parameter", "aiName=A_b", "--parameter=aiName=A_b"]),
            ["--parameter", "aiName=A_b", "--parameter=aiName=A_b"]
        );
        assert_eq!(line(&["--", "--someThing"]), ["--", "--someThing"]);
        assert_eq!(line(&["-x", "--"]), ["-x", "--"]);
    }
}
