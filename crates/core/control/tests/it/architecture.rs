//! The rules of this crate's structure that the compiler cannot enforce.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Each folder, with the folders that it may use.
const FOLDERS: &[(&str, &[&str])] = &[
    ("access", &[]),
    ("deploy", &["access"]),
    ("operations", &["access", "deploy"]),
    ("formation", &["access", "deploy", "operations"]),
    ("forma", &["access", "deploy"]),
    ("background", &["access", "deploy", "forma", "formation", "reviews"]),
    ("inventory", &["access", "deploy", "forma", "formation", "background"]),
    ("history", &["access", "deploy", "operations", "forma", "formation"]),
    ("overview", &["access", "deploy", "operations", "forma", "formation", "background"]),
    ("reviews", &["access", "deploy", "forma", "formation"]),
    ("rules", &["access", "deploy"]),
    ("objects", &["access", "deploy", "forma", "formation"]),
];

/// The modules that connect the folders and may use all of them. Any other module may use none.
const CONNECTORS: &[&str] =
    &["lib", "control", "conventions", "finish", "gate", "instance", "selection", "services"];

/// A source file without its comments.
struct Source {
    /// Its path below `src/`.
    path: String,
    text: String,
}

impl Source {
    /// The top-level module that it belongs to.
    fn module(&self) -> &str {
        self.path.split(['/', '\\', '.']).next().unwrap_or_default()
    }
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut pending = vec![root.clone()];
    let mut sources = Vec::new();
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            pending.extend(path.read_dir().expect("a folder").map(|entry| entry.expect("an entry").path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path).expect("a source file");
            let code: Vec<_> = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
            let path = path.strip_prefix(&root).expect("below src").display().to_string();
            sources.push(Source { path, text: code.join("\n") });
        }
    }
    sources
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

/// The text after each occurrence of `marker`.
fn after<'a>(text: &'a str, marker: &'a str) -> impl Iterator<Item = &'a str> {
    text.match_indices(marker).map(move |(at, _)| &text[at + marker.len()..])
}

/// The first segment of each path that starts at the crate's root.
fn root_names(text: &str) -> impl Iterator<Item = &str> {
    after(text, "crate::").flat_map(|rest| {
        let paths = match rest.strip_prefix('{') {
            Some(group) => group.split(';').next().unwrap_or_default().split(',').collect(),
            None => vec![rest],
        };
        paths.into_iter().filter_map(|path| words(path).next())
    })
}

/// The module behind each name at the crate's root: a module itself, or an item that `lib.rs` re-exports from one.
fn modules_by_root_name(sources: &[Source]) -> BTreeMap<&str, &str> {
    let lib = sources.iter().find(|source| source.module() == "lib").expect("lib.rs");
    let mut modules: BTreeMap<_, _> =
        sources.iter().map(|source| (source.module(), source.module())).collect();
    for export in after(&lib.text, " use ") {
        let mut names = words(export.split(';').next().unwrap_or_default());
        let module = names.next().unwrap_or_default();
        for name in names {
            modules.entry(name).or_insert(module);
        }
    }
    modules
}

/// Every use of a folder that the table does not allow.
fn violations(sources: &[Source]) -> BTreeSet<String> {
    let by_root_name = modules_by_root_name(sources);
    let allowed =
        |module: &str| FOLDERS.iter().find(|(name, _)| *name == module).map(|(_, allowed)| *allowed);
    let mut found = BTreeSet::new();
    for source in sources.iter().filter(|source| !CONNECTORS.contains(&source.module())) {
        for name in root_names(&source.text) {
            let module = by_root_name.get(name);
            let Some(&module) = module.filter(|module| allowed(module).is_some()) else { continue };
            if module != source.module() && !allowed(source.module()).unwrap_or_default().contains(&module) {
                found.insert(format!("{} uses `{name}` from {module}/", source.path));
            }
        }
    }
    found
}

#[test]
fn folders_use_only_what_the_table_allows() {
    assert_eq!(violations(&sources()), BTreeSet::new());
}

#[test]
fn the_pipeline_knows_no_front_end() {
    let is_foreign = |word: &&str| *word == "Control" || word.starts_with("formwork_forma");
    for source in sources().iter().filter(|source| source.module() == "deploy") {
        assert_eq!(words(&source.text).find(is_foreign), None, "in {}", source.path);
    }
}

#[test]
fn imports_and_re_exports_are_both_noticed() {
    let source = |path: &str, text: &str| Source { path: path.to_owned(), text: text.to_owned() };
    let sources = [
        source("lib.rs", "pub use formation::{Deploy, Purge};"),
        source("formation/a.rs", ""),
        source("forma/b.rs", "use crate::formation::Record;\nuse crate::{Control, Deploy};"),
        source("objects/d.rs", "use crate::formation::Record;"),
    ];
    let expected =
        ["forma/b.rs uses `Deploy` from formation/", "forma/b.rs uses `formation` from formation/"];
    assert_eq!(Vec::from_iter(violations(&sources)), expected);
}

/// The files whose code contains `text`.
fn files_with(text: &str) -> Vec<String> {
    sources().into_iter().filter(|source| source.text.contains(text)).map(|source| source.path).collect()
}

#[test]
fn one_file_starts_operations() {
    assert_eq!(files_with("BeginRequest"), ["deploy/start.rs"]);
}

#[test]
fn public_functions_return_boxed_futures() {
    assert_eq!(files_with("pub async fn"), [""; 0]);
}
