//! The check to run after each edit: formatting, lints and tests of the crates that changed. `.ci/run` is the full one.

use crate::workspace::{self, Member};
use crate::{TaskError, cargo, output, root};
use std::collections::BTreeSet;
use std::path::Path;

/// Checks the crates with files that differ from a revision, `HEAD` by default.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let revision = match arguments {
        [] => "HEAD",
        [revision] if !revision.starts_with('-') => revision,
        _ => return Err(TaskError::Usage),
    };
    // Untracked files count as changed too.
    let changed = output("git", &["diff", "--name-only", "-z", revision, "--"])?
        + &output("git", &["ls-files", "--others", "--exclude-standard", "-z"])?;
    let members = workspace::members()?;
    let packages = owners(&root(), &members, changed.split('\0'));
    if packages.is_empty() {
        eprintln!("xtask: no crate differs from {revision}");
        return Ok(());
    }
    let selection: Vec<&str> = packages.into_iter().flat_map(|name| ["--package", name]).collect();
    cargo::run(&["fmt", "--all", "--check"])?;
    cargo::run(
        &[&["clippy", "--quiet", "--all-targets"], selection.as_slice(), &["--", "-D", "warnings"]].concat(),
    )?;
    cargo::run(&[&["test", "--quiet"], selection.as_slice()].concat())
}

/// The members that contain any of `files`, which are relative to `root`.
fn owners<'m, 'f>(
    root: &Path,
    members: &'m [Member],
    files: impl Iterator<Item = &'f str>,
) -> BTreeSet<&'m str> {
    files
        .filter_map(|file| members.iter().find(|member| root.join(file).starts_with(member.directory())))
        .map(Member::name)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_belongs_to_the_crate_whose_directory_holds_it() {
        let members: Vec<Member> = serde_json::from_value(serde_json::json!([
            { "name": "store", "manifest_path": "/r/crates/core/store/Cargo.toml", "dependencies": [] },
            { "name": "store-core", "manifest_path": "/r/crates/core/store-core/Cargo.toml", "dependencies": [] },
        ]))
        .unwrap();
        let files = ["crates/core/store-core/src/lib.rs", "README.md", ""];
        assert_eq!(owners(Path::new("/r"), &members, files.into_iter()), BTreeSet::from(["store-core"]));
    }
}
