//! Keeps `cargo test -p NAME` and `cargo test --workspace` on the same features, so that neither rebuilds the other's crates.

use super::{HACK, Member};
use crate::sources::{self, Hashes};
use crate::{TaskError, output};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// Where [`hack_manifest`] is stored.
pub(crate) const HACK_MANIFEST: &str = "testing/workspace-hack/Cargo.toml";

const RECORD: &str = "features";

const HACK_HEADER: &str = r#"# Written by `cargo xtask docs`. See src/lib.rs.
[package]
name = "workspace-hack"
description = "Unifies the features of third-party crates for tests."
version.workspace = true
edition.workspace = true
rust-version.workspace = true
license.workspace = true
publish = false

[lib]
test = false
doctest = false

# It has no code that could use them.
[lints.cargo]
unused_dependencies = "allow"

# Crates that procedural macros use too, and whose features for the host differ without this.
[build-dependencies]
derive_more = { version = "2", features = ["debug", "display", "from"] }
either = "1"
fastrand = "2"
memchr = { workspace = true }
strum = { version = "0.28", features = ["derive"] }

[dependencies]
"#;

/// The manifest that depends on every third-party crate, with the union of the members' features.
pub(crate) fn hack_manifest(members: &[Member]) -> String {
    let mut crates: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    let declared =
        members.iter().filter(|member| member.name != HACK).flat_map(|member| &member.dependencies);
    // A feature for one platform must not spread to the others.
    let declared = declared.filter(|dependency| dependency.target.is_none());
    for dependency in
        declared.filter(|dependency| dependency.path.is_none() && dependency.kind.as_deref() != Some("build"))
    {
        crates.entry(&dependency.name).or_default().extend(dependency.features.iter().map(String::as_str));
    }
    let mut manifest = HACK_HEADER.to_owned();
    for (name, features) in crates {
        let features = if features.is_empty() {
            String::new()
        } else {
            format!(", features = {:?}", Vec::from_iter(features))
        };
        let _ = writeln!(manifest, "{name} = {{ workspace = true{features} }}");
    }
    manifest
}

/// One line for each crate that a member's tests build with other features than the workspace's tests do.
pub(super) fn problems(members: &[Member]) -> Result<Vec<String>, TaskError> {
    // Resolving each member takes over a minute in all, so it is repeated only when an input has changed.
    let mut inputs = sources::hashes()?;
    inputs.retain(|file, _| file.ends_with("Cargo.toml") || file == "Cargo.lock" || file == file!());
    if sources::read_record::<Hashes>(RECORD).is_some_and(|passed| passed == inputs) {
        return Ok(Vec::new());
    }
    // With a named target, `cargo tree` keeps a crate's build for the host apart from its build for the target.
    let host = output("rustc", &["--print", "host-tuple"])?;
    let whole = tree(&["--target", host.trim(), "--workspace"])?;
    let mut problems = Vec::new();
    for member in members.iter().filter(|member| member.name != HACK) {
        let alone = tree(&["--target", host.trim(), "--package", &member.name])?;
        problems.extend(differences(&member.name, &alone, &whole));
    }
    if problems.is_empty() {
        sources::write_record(RECORD, &inputs)?;
    }
    Ok(problems)
}

/// Lines of `PACKAGE|FEATURES` for everything that the selection builds.
fn tree(selection: &[&str]) -> Result<String, TaskError> {
    output("cargo", &[&["tree", "--locked", "--prefix", "none", "--format", "{p}|{f}"], selection].concat())
}

/// Parses that output into pairs of a package and its features.
fn builds(tree: &str) -> BTreeSet<(&str, &str)> {
    tree.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|')).collect()
}

/// A message for each package whose features differ between the trees of a member `alone` and of the `whole` workspace.
fn differences(member: &str, alone: &str, whole: &str) -> Vec<String> {
    let whole = builds(whole);
    let describe = |(package, features): &(&str, &str)| {
        let wanted = whole.iter().find(|(other, _)| other == package).map_or("", |(_, features)| features);
        let name = package.split(' ').next().unwrap_or(package);
        format!(
            "`cargo test -p {member}` builds `{name}` with features [{features}], the workspace with [{wanted}]: \
             run `cargo xtask docs`, or enable them in the dev-dependencies of `{member}`"
        )
    };
    builds(alone).difference(&whole).map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_built_with_fewer_features_is_reported_once() {
        let whole = "a v1.0.0|\ntokio v1.0.0|net,rt\n\nb v1.0.0|\ntokio v1.0.0|net,rt (*)\n";
        assert!(differences("a", "a v1.0.0|\ntokio v1.0.0|net,rt\n", whole).is_empty());
        let found = differences("a", "a v1.0.0|\ntokio v1.0.0|rt\ntokio v1.0.0|rt (*)\n", whole);
        assert_eq!(found.len(), 1);
        assert!(found[0].contains("`tokio` with features [rt], the workspace with [net,rt]"), "{found:?}");
    }

    #[test]
    fn the_manifest_has_the_union_of_third_party_features() {
        let members: Vec<Member> = serde_json::from_value(serde_json::json!([
            { "name": "a", "manifest_path": "", "dependencies": [
                { "name": "tokio", "features": ["rt"] },
                { "name": "b", "features": [], "path": "b" },
                { "name": "cc", "features": [], "kind": "build" },
                { "name": "tokio", "features": ["fs"], "target": "cfg(windows)" },
            ] },
            { "name": "b", "manifest_path": "", "dependencies": [
                { "name": "tokio", "features": ["net"], "kind": "dev" },
                { "name": "serde", "features": [] },
            ] },
            { "name": HACK, "manifest_path": "", "dependencies": [{ "name": "unused", "features": [] }] },
        ]))
        .unwrap();
        assert_eq!(
            hack_manifest(&members).strip_prefix(HACK_HEADER),
            Some(
                "serde = { workspace = true }\ntokio = { workspace = true, features = [\"net\", \"rt\"] }\n"
            )
        );
    }
}
