//! The parts of suggested commands. A suggestion must reach the same server and the same environment as the command
//! that prints it, and must not show a value that was passed to that command, since any of them may be secret.

use crate::args::{self, Assignment, OMITTED, ParameterArgs, VarFiles};
use crate::ui::text::{lines, shell_word};
use parking_lot::Mutex;
use std::path::Path;
use std::sync::OnceLock;

/// The commands that never use a profile.
const LOCAL: [&str; 11] =
    ["admin", "agent", "chart", "explain", "fmt", "help", "init", "module", "pkl", "provider", "server"];

/// The commands that never use an environment.
const OUTSIDE_PROJECTS: [&str; 8] =
    ["chart", "configure", "explain", "fmt", "help", "module", "pkl", "provider"];

/// The flag that names this process's environment, after a space; empty if none is selected.
static ENVIRONMENT_FLAG: OnceLock<String> = OnceLock::new();

/// The flag that names this process's profile, after a space; empty if none was passed.
static PROFILE_FLAG: Mutex<String> = Mutex::new(String::new());

/// Records the profile that was passed.
pub(crate) fn set_profile(profile: Option<&str>) {
    *PROFILE_FLAG.lock() = profile.map_or_default(|name| format!(" --profile {}", shell_word(name)));
}

/// Records the selected environment.
pub(crate) fn set_environment(environment: Option<&str>) {
    ENVIRONMENT_FLAG.get_or_init(|| environment.map_or_default(|name| format!(" --environment {name}")));
}

/// The start of a command: the program, with the profile and the environment if there are any. Before the command's
/// name, no property of a forma can take these flags.
pub(crate) fn program() -> String {
    format!("{}{}{}", args::program(), profile_flag(), environment_flag())
}

/// The start of a command for another person, who has a profile of their own.
pub(crate) fn program_for_another() -> String {
    format!("{}{}", args::program(), environment_flag())
}

/// The start of a command for a new project, to which the selected environment does not belong.
pub(crate) fn program_for_new_project() -> String {
    format!("formwork{}", profile_flag())
}

fn environment_flag() -> &'static str {
    ENVIRONMENT_FLAG.get().map_or("", String::as_str)
}

fn profile_flag() -> String {
    PROFILE_FLAG.lock().clone()
}

/// Adds the profile and the environment to the commands in a hint that was written without knowing them, such as a server's.
pub(crate) fn with_profile(hint: &str) -> String {
    with_flags(hint, &profile_flag(), environment_flag())
}

/// Inserts the `profile` and `environment` flags into each command between backticks that uses them. A command that names
/// an environment keeps its own.
fn with_flags(hint: &str, profile: &str, environment: &str) -> String {
    let extended = |code: &str| {
        let (program, rest) = code.split_once(' ')?;
        let command = rest.split(' ').next()?;
        let profile = if LOCAL.contains(&command) { "" } else { profile };
        let is_outside = OUTSIDE_PROJECTS.contains(&command) || rest.contains("--base-url");
        let has_own =
            rest.split([' ', '=']).any(|word| ["--environment", "--formwork-environment"].contains(&word));
        let environment = if is_outside || has_own { "" } else { environment };
        // `formwork { … }` is a block in Pkl.
        let needs_them = ["formwork", "soat"].contains(&program) && !command.starts_with(['-', '{']);
        needs_them.then(|| format!("{program}{profile}{environment} {rest}"))
    };
    let parts: Vec<String> =
        hint.split('`').map(|part| extended(part).unwrap_or_else(|| part.to_owned())).collect();
    parts.join("`")
}

/// Repeats each of these flags as `--formwork-NAME` if the user wrote it so. A forma's variable may have its plain name.
pub(crate) fn as_given(flags: &str) -> String {
    let line: Vec<String> = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    respelled(flags, &line)
}

/// Rewrites each `--NAME` in `flags` to `--formwork-NAME` if the command line `line` has that spelling.
fn respelled(flags: &str, line: &[String]) -> String {
    let given = line.iter().filter_map(|word| word.split('=').next()?.strip_prefix("--formwork-"));
    let given: Vec<&str> = given.collect();
    let respell = |word: &str| match word.strip_prefix("--") {
        Some(name) if given.contains(&name) => format!("--formwork-{name}"),
        _ => word.to_owned(),
    };
    flags.split(' ').map(respell).collect::<Vec<_>>().join(" ")
}

/// The flags that repeat `--var-file` and `-p`, each after a space.
pub(crate) fn variables(files: &VarFiles, properties: &[Assignment]) -> String {
    let files = files.paths.iter().map(|path| {
        if formwork_client::forma::is_transient(path) {
            format!(" --var-file {OMITTED}")
        } else {
            file_flag("--var-file", path)
        }
    });
    // Without `=`, a word may be a secret that was meant as a value.
    let properties = properties.iter().map(|property| match property.value {
        Some(_) => format!(" -p {}={OMITTED}", shell_word(&property.name)),
        None => format!(" -p {OMITTED}"),
    });
    files.chain(properties).collect()
}

/// The flags that repeat a formation command's parameters, each after a space.
pub(crate) fn parameters(given: &ParameterArgs) -> String {
    let file = given.env_file.as_deref().map_or_default(|path| file_flag("--env-file", path));
    match (given.parameter.is_empty(), &given.parameters) {
        (false, _) => format!("{file} --parameter {OMITTED}"),
        (true, Some(_)) => format!("{file} --parameters {OMITTED}"),
        (true, None) => file,
    }
}

fn file_flag(flag: &str, path: &Path) -> String {
    format!(" {flag} {}", lines(&shell_word(&path.display().to_string())))
}

/// The advice to run a command, which says so if it lacks values.
pub(crate) fn run(command: &str) -> String {
    let values = if command.contains(OMITTED) { " with the same variables" } else { "" };
    format!("run `{}`{values}", lines(command))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_keeps_the_prefix_that_tells_it_from_a_property() {
        let line = ["apply", "--formwork-exclude=db", "--only", "web"].map(str::to_owned);
        assert_eq!(respelled(" --only web --exclude db", &line), " --only web --formwork-exclude db");
    }

    #[test]
    fn a_command_that_uses_the_server_gets_the_profile_once() {
        let hint = "run `formwork destroy --query stack:a` or `formwork init`, not `--force`";
        let once = with_flags(hint, " --profile prod", "");
        assert_eq!(
            once,
            "run `formwork --profile prod destroy --query stack:a` or `formwork init`, not `--force`"
        );
        assert_eq!(with_flags(&once, " --profile prod", ""), once);
        let block = "set `formwork { retain = true }`";
        assert_eq!(with_flags(block, " --profile prod", ""), block);
        assert_eq!(
            with_flags("`formwork init --create-state`, `formwork fmt`", " --profile p", " --environment e"),
            "`formwork --environment e init --create-state`, `formwork fmt`"
        );
    }

    #[test]
    fn a_command_that_names_an_environment_gets_no_second_one() {
        for hint in ["`formwork apply --environment dev`", "`formwork apply --formwork-environment dev`"] {
            for selected in ["", " --environment dev"] {
                assert_eq!(with_flags(hint, "", selected), hint);
            }
        }
    }

    #[test]
    fn files_are_repeated_and_values_are_not() {
        let files = VarFiles { paths: vec!["my prod.yaml".into()] };
        let given = [Assignment { name: "token".to_owned(), value: Some("canary".to_owned()) }];
        assert_eq!(
            run(&format!("formwork apply{}", variables(&files, &given))),
            "run `formwork apply --var-file 'my prod.yaml' -p token=…` with the same variables"
        );
        let parameters_from = ParameterArgs { env_file: Some("prod.env".into()), ..ParameterArgs::default() };
        assert_eq!(parameters(&parameters_from), " --env-file prod.env");
    }
}
