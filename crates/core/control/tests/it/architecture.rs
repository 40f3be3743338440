//! The rules of the use cases' structure that the compiler cannot enforce.

use std::collections::BTreeSet;
use std::path::Path;

const CRATES: [&str; 7] = ["services", "access", "deploy", "commands", "reviews", "background", "control"];

/// A source file without its comments.
struct Source {
    /// Its path below `crates/core/`.
    path: String,
    text: String,
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pending = Vec::from(CRATES.map(|name| root.join(name).join("src")));
    let mut sources = Vec::new();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(path.read_dir().expect("a folder").map(|entry| entry.expect("an entry").path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).expect("a source file");
            let code: Vec<_> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
            let path = path.strip_prefix(&root).expect("below the root").display().to_string();
            sources.push(Source { path, text: code.join("\n") });
        }
    }
    sources
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

/// The files in a folder whose code contains `text`.
fn files_with(folder: &str, text: &str) -> Vec<String> {
    let mut sources = sources();
    sources.retain(|source| source.path.starts_with(folder));
    assert!(!sources.is_empty(), "{folder} has no files");
    sources.into_iter().filter(|source| source.text.contains(text)).map(|source| source.path).collect()
}

#[test]
fn the_front_ends_do_not_use_each_other() {
    assert_eq!(files_with("commands/src/forma/", "crate::formation"), [""; 0]);
    assert_eq!(files_with("commands/src/formation/", "crate::forma::"), [""; 0]);
    assert_eq!(files_with("commands/src/operations/", "crate::forma"), [""; 0]);
}

#[test]
fn one_file_starts_operations() {
    assert_eq!(files_with("", "BeginRequest"), ["deploy/src/start.rs"]);
}

#[test]
fn exported_functions_return_boxed_futures() {
    assert_eq!(files_with("control/", "pub async fn"), [""; 0]);
    assert_eq!(files_with("access/src/sign_on/", "pub async fn"), [""; 0]);

    let sources = sources();
    let lib = sources.iter().find(|source| source.path == "control/src/lib.rs").expect("lib.rs");
    let exported: BTreeSet<&str> = words(&lib.text).collect();
    for source in &sources {
        let mut type_name = None;
        for line in source.text.lines() {
            if let Some(rest) = line.strip_prefix("impl") {
                type_name = words(rest).find(|word| word.starts_with(char::is_uppercase));
            }
            let item = match line.split_once("pub async fn") {
                Some(("", function)) => words(function).next(),
                Some(_) => type_name,
                None => None,
            };
            assert!(!item.is_some_and(|item| exported.contains(item)), "{}: {line}", source.path);
        }
    }
}
