//! Checks the overrides of Cargo's profiles: `quick` undoes those that it inherits from `release`, and `dev` turns on debug
//! assertions in each crate that has some.

use super::Member;
use crate::{TaskError, root, sources};
use std::collections::BTreeMap;
use std::fs;

/// The text of code that depends on debug assertions.
const ASSERTIONS: [&str; 3] = ["debug_assert!", "debug_assert_", "debug_assertions"];

/// One line for each missing override.
pub(super) fn problems(members: &[Member]) -> Result<Vec<String>, TaskError> {
    let root = root();
    let read = |file: &str| fs::read_to_string(root.join(file)).map_err(TaskError::file(file));
    let manifest = read("Cargo.toml")?;
    let mut problems = inherited_overrides(&manifest);
    for file in sources::files()?.iter().filter(|file| *file != file!()) {
        let path = root.join(file);
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }
        let text = read(file)?;
        if text.contains("debug_assert")
            && ASSERTIONS.iter().any(|assertion| text.contains(assertion))
            && let Some(name) = super::owner(&path, members).map(Member::name)
            && !has_debug_assertions(&manifest, name)
        {
            problems.push(format!(
                "{file} uses debug assertions: set `debug-assertions = true` for `{name}` in [profile.dev.package]"
            ));
        }
    }
    Ok(problems)
}

fn has_debug_assertions(manifest: &str, name: &str) -> bool {
    overrides(manifest, "dev").get(name).is_some_and(|settings| settings.contains("debug-assertions = true"))
}

/// One line for each override of `release` that `quick` does not undo.
fn inherited_overrides(manifest: &str) -> Vec<String> {
    let undone = overrides(manifest, "quick");
    overrides(manifest, "release")
        .into_keys()
        .filter(|name| !undone.contains_key(name))
        .map(|name| format!("Cargo.toml: add `{name} = {{ opt-level = 0 }}` to [profile.quick.package]"))
        .collect()
}

/// The entries of a profile's table `package`, which has one line for each crate.
fn overrides<'a>(manifest: &'a str, profile: &str) -> BTreeMap<&'a str, &'a str> {
    let header = format!("[profile.{profile}.package]");
    manifest
        .lines()
        .skip_while(|line| *line != header)
        .skip(1)
        .take_while(|line| !line.starts_with('['))
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(" = "))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_assertions_need_their_own_override_in_dev() {
        let manifest = "[profile.dev.package]\na = { opt-level = 1, debug-assertions = true }\nb = { opt-level = 1 }\n\
            [profile.release.package]\nc = { debug-assertions = true }\n";
        assert_eq!(["a", "b", "c"].map(|name| has_debug_assertions(manifest, name)), [true, false, false]);
    }

    #[test]
    fn an_override_that_quick_inherits_is_reported() {
        let manifest = "[profile.release.package]\n# a = b\npgp = { opt-level = 2 }\nrmcp = { opt-level = 2 }\n\n\
            [profile.quick]\nopt-level = 0\n\n[profile.quick.package]\npgp = { opt-level = 0 }\n";
        assert_eq!(
            inherited_overrides(manifest),
            ["Cargo.toml: add `rmcp = { opt-level = 0 }` to [profile.quick.package]"]
        );
    }
}
