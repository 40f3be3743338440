//! No two topics of the runtime use each other.

use std::path::{Path, PathBuf};

/// Each topic may use the shared files, its own layer and the layers before it. A guardrail may call a tool for its
/// context, and every tool call passes the guardrails, so those two are one layer.
const LAYERS: &[&[&str]] = &[
    &["cloud_auth"],
    &["usage"],
    &["models"],
    &["tools", "guardrails"],
    &["knowledge"],
    &["generation"],
    &["conversations"],
    &["ingestion"],
    &["jobs"],
    &["approvals"],
    &["service", "openapi_document", "specs"],
];

fn layer(topic: &str) -> Option<usize> {
    LAYERS.iter().position(|topics| topics.contains(&topic))
}

fn files(path: PathBuf) -> Vec<PathBuf> {
    match std::fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| files(entry.expect("an entry").path())).collect(),
        Err(_) => vec![path],
    }
}

/// The first name of each path that starts with `crate::`.
fn used(source: &str) -> Vec<&str> {
    let paths = source.split("crate::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => group.split(';').next().unwrap_or_default().split(',').collect(),
        None => vec![rest],
    });
    paths
        .filter_map(|path| {
            path.trim().split(|character: char| !character.is_alphanumeric() && character != '_').next()
        })
        .collect()
}

#[test]
fn a_topic_uses_only_the_layers_below_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut upward = Vec::new();
    for file in files(root.clone()) {
        let name = file.strip_prefix(&root).expect("below the root").to_string_lossy().into_owned();
        let own = layer(name.split(['/', '.']).next().unwrap_or_default());
        let source = std::fs::read_to_string(&file).expect("a text");
        upward.extend(
            used(&source)
                .into_iter()
                .filter(|module| layer(module) > own)
                .map(|module| format!("{name} uses {module}")),
        );
    }
    assert_eq!(upward, [""; 0]);
}
