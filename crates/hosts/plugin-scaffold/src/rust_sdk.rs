//! The source of the Rust SDK, which is built into the binary so that a new plugin needs no checkout.

use crate::File;

/// The manifests and sources of the SDK's crates, by their paths in `crates/`.
const SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/rust_sdk.rs"));
/// The manifest from which the crates inherit versions and features.
const WORKSPACE: &str = include_str!("../../../../Cargo.toml");
/// The tables that only matter for work on the SDK itself.
const LEFT_OUT: [&str; 2] = ["[lints]", "[dev-dependencies]"];

/// The files of the SDK, by path. Its crates belong to no workspace, so they can be copied into any.
pub(crate) fn files() -> Vec<File> {
    let licence = ("LICENSE", include_str!("../../../../LICENSE"));
    let file = |&(path, text): &(&str, &str)| File {
        path: path.to_owned(),
        text: if path.ends_with("/Cargo.toml") { standalone(text, WORKSPACE) } else { text.to_owned() },
    };
    std::iter::once(&licence).chain(SOURCES).map(file).collect()
}

/// Inlines everything that a Cargo manifest inherits from the workspace. Both must have one entry on each line.
fn standalone(manifest: &str, workspace: &str) -> String {
    let mut is_kept = true;
    let mut lines = Vec::new();
    for line in manifest.lines() {
        if line.starts_with('[') {
            is_kept = !LEFT_OUT.contains(&line);
        }
        if is_kept {
            lines.push(written_out(line, workspace).unwrap_or_else(|| line.to_owned()));
        }
    }
    format!("{}\n", lines.join("\n").trim_end())
}

/// A line that inherits from the workspace, written out; `None` for any other line.
fn written_out(line: &str, workspace: &str) -> Option<String> {
    if let Some(key) = line.strip_suffix(".workspace = true") {
        return Some(format!("{key} = {}", value(workspace, "[workspace.package]", key)?));
    }
    let (name, own) = line.split_once(" = { workspace = true")?;
    let inherited = value(workspace, "[workspace.dependencies]", name)?;
    // The workspace has an inline table or a bare version. In the copy, the SDK's crates are siblings.
    let inherited = match inherited.strip_prefix("{ ") {
        Some(table) => table.strip_suffix(" }")?.replace("\"crates/", "\"../"),
        None => format!("version = {inherited}"),
    };
    // Features are additive, so the two lists are merged into one key.
    let (inherited, first) = take_features(&inherited);
    let (own, second) = take_features(own.strip_suffix(" }")?);
    let features: Vec<&str> = first.into_iter().chain(second).collect();
    let features =
        if features.is_empty() { String::new() } else { format!(", features = [{}]", features.join(", ")) };
    Some(format!("{name} = {{ {inherited}{own}{features} }}"))
}

/// The value of a key in a table, as it is written.
fn value<'a>(manifest: &'a str, table: &str, key: &str) -> Option<&'a str> {
    let lines = manifest.lines().skip_while(|line| *line != table).skip(1);
    lines
        .take_while(|line| !line.starts_with('['))
        .find_map(|line| line.strip_prefix(key)?.strip_prefix(" = "))
}

/// Splits the entries of an inline table into the others and the items of `features`.
fn take_features(entries: &str) -> (String, Option<&str>) {
    let split = entries.split_once(", features = [").and_then(|(before, rest)| {
        let (features, after) = rest.split_once(']')?;
        Some((format!("{before}{after}"), Some(features)))
    });
    split.unwrap_or_else(|| (entries.to_owned(), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inherited_values_are_written_out_and_features_are_merged() {
        let workspace = r#"[workspace.package]
version = "1.2.3"

[workspace.dependencies]
own = { path = "crates/own" }
serde_json = "2"
serde = { version = "1", default-features = false, features = ["rc"] }
"#;
        let manifest = r#"[package]
version.workspace = true

[lints]
workspace = true

[dependencies]
own = { workspace = true }
serde = { workspace = true, features = ["derive"], optional = true }
serde_json = { workspace = true }

[dev-dependencies]
insta = { workspace = true }
"#;
        let expected = r#"[package]
version = "1.2.3"

[dependencies]
own = { path = "../own" }
serde = { version = "1", default-features = false, optional = true, features = ["rc", "derive"] }
serde_json = { version = "2" }
"#;
        assert_eq!(standalone(manifest, workspace), expected);
    }

    #[test]
    fn the_sdk_inherits_nothing_and_has_every_crate_that_it_depends_on() {
        let files = files();
        for manifest in files.iter().filter(|file| file.path.ends_with("/Cargo.toml")) {
            assert!(!manifest.text.contains("workspace = true"), "{}", manifest.text);
            for rest in manifest.text.split("path = \"../").skip(1) {
                let (name, _) = rest.split_once('"').expect("the path ends");
                assert!(files.iter().any(|file| file.path == format!("{name}/src/lib.rs")), "{name}");
            }
        }
    }
}
