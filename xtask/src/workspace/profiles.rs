//! Checks that the profile `quick` has its own override for each crate that `release` overrides, since it inherits those.

use std::path::Path;

/// One line for each crate that is missing from the overrides of `quick`.
pub(super) fn problems(root: &Path) -> Vec<String> {
    match std::fs::read_to_string(root.join("Cargo.toml")) {
        Ok(manifest) => inherited_overrides(&manifest),
        Err(error) => vec![format!("cannot read Cargo.toml: {error}")],
    }
}

/// One line for each override of `release` that `quick` does not undo.
fn inherited_overrides(manifest: &str) -> Vec<String> {
    let undone = overridden_crates(manifest, "quick");
    overridden_crates(manifest, "release")
        .into_iter()
        .filter(|name| !undone.contains(name))
        .map(|name| format!("Cargo.toml: add `{name} = {{ opt-level = 0 }}` to [profile.quick.package]"))
        .collect()
}

/// The keys of a profile's table `package`, which has one line for each crate.
fn overridden_crates<'a>(manifest: &'a str, profile: &str) -> Vec<&'a str> {
    let header = format!("[profile.{profile}.package]");
    manifest
        .lines()
        .skip_while(|line| *line != header)
        .skip(1)
        .take_while(|line| !line.starts_with('['))
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(" = "))
        .map(|(name, _)| name)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
