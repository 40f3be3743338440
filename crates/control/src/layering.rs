//! Tests that the folders of this crate depend on each other in one direction only.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Each folder, with the folders that it may use.
const FOLDERS: &[(&str, &[&str])] = &[
    ("access", &[]),
    ("deploy", &["access"]),
    ("operations", &["access"]),
    ("formation", &["access", "deploy", "operations"]),
    ("forma", &["access", "deploy"]),
    ("background", &["access", "deploy", "forma", "formation"]),
    ("inventory", &["access", "deploy", "forma", "formation", "background"]),
    ("objects", &["access", "deploy", "forma", "formation"]),
];

/// The modules that connect the folders and may use all of them. Any other module may use none.
const CONNECTORS: &[&str] = &["lib", "control", "conventions", "finish", "gate", "layering"];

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
    let (mut pending, mut sources) = (vec![root.clone()], Vec::new());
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
    let mut modules: BTreeMap<_, _> = sources.iter().map(|it| (it.module(), it.module())).collect();
    for export in after(&lib.text, " use ") {
        let mut names = words(export.split(';').next().unwrap_or_default());
        let module = names.next().unwrap_or_default();
        for name in names {
            modules.entry(name).or_insert(module);
        }
    }
    modules
}

/// The module of each method of `Control` that other files can call.
fn modules_by_method(sources: &[Source]) -> BTreeMap<&str, &str> {
    let mut modules = BTreeMap::new();
    for source in sources {
        for block in after(&source.text, "\nimpl Control {") {
            let block = block.split("\n}").next().unwrap_or_default();
            for line in block.lines().filter(|line| line.starts_with("    pub")) {
                let name = after(line, "fn ").next().and_then(|rest| words(rest).next());
                modules.extend(name.map(|name| (name, source.module())));
            }
        }
    }
    modules
}

/// The methods that a file calls on `Control`, or in an `impl Control` block on `self`.
fn called_methods(text: &str) -> Vec<String> {
    let compact = |text: &str| text.split_whitespace().collect::<String>();
    let blocks = after(text, "\nimpl Control {").map(|block| block.split("\n}").next().unwrap_or_default());
    let (own, all) = (compact(&blocks.collect::<String>()), compact(text));
    let receivers = [(&own, "self."), (&own, "Self::"), (&all, "control."), (&all, "Control::")];
    let calls = receivers.into_iter().flat_map(|(text, receiver)| after(text, receiver));
    calls.filter_map(|rest| Some(rest.split_once('(')?.0.to_owned())).collect()
}

/// Every use of a folder that the table does not allow.
fn violations(sources: &[Source]) -> BTreeSet<String> {
    let (by_root_name, by_method) = (modules_by_root_name(sources), modules_by_method(sources));
    let allowed =
        |module: &str| FOLDERS.iter().find(|(name, _)| *name == module).map(|(_, allowed)| *allowed);
    let mut found = BTreeSet::new();
    for source in sources.iter().filter(|source| !CONNECTORS.contains(&source.module())) {
        let called = called_methods(&source.text);
        let imports = root_names(&source.text).map(|name| (name, by_root_name.get(name)));
        let calls = called.iter().map(|name| (name.as_str(), by_method.get(name.as_str())));
        for (name, module) in imports.chain(calls) {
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
fn imports_re_exports_and_method_calls_are_all_noticed() {
    let source = |path: &str, text: &str| Source { path: path.to_owned(), text: text.to_owned() };
    let sources = [
        source("lib.rs", "pub use formation::{Deploy, Purge};"),
        source("formation/a.rs", "\nimpl Control {\n    pub(crate) async fn purge(&self) {}\n}"),
        source("forma/b.rs", "use crate::formation::Record;\nuse crate::{Control, Deploy};"),
        source("forma/c.rs", "\nimpl Control {\n    fn apply(&self) {\n        self\n.purge();\n    }\n}"),
        source("objects/d.rs", "use crate::formation::Record;"),
    ];
    let expected = [
        "forma/b.rs uses `Deploy` from formation/",
        "forma/b.rs uses `formation` from formation/",
        "forma/c.rs uses `purge` from formation/",
    ];
    assert_eq!(Vec::from_iter(violations(&sources)), expected);
}
