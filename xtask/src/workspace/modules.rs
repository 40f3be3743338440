//! Checks that the modules in some folders do not import each other in a cycle, and that no verb imports another.
//!
//! It reads the paths that start with `crate::` or `super::`. The folder's own `mod.rs`, `main.rs` or `lib.rs` uses all
//! of its modules, so they may not import an item from it either.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

const COMMANDS: &str = "crates/control/commands/src";

/// The modules of [`COMMANDS`] that may not import each other.
const VERBS: [&str; 7] = ["apply", "destroy", "export", "rotate", "state", "template", "undo"];

/// The source directory of a crate, and the path of the module whose children are checked.
const CHECKED: [(&str, &[&str]); 7] = [
    (COMMANDS, &[]),
    ("crates/control/deploy/src", &[]),
    ("crates/hosts/platform/src", &[]),
    ("crates/cli/src", &[]),
    ("crates/cli/src", &["commands"]),
    ("crates/clients/client/src", &[]),
    ("crates/server/server/src", &[]),
];

/// A source file.
struct Source {
    /// Its module's path from the crate's root.
    module: Vec<String>,
    text: String,
}

/// The modules that each module uses.
type Graph<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// One line for each import that closes a cycle, or leads from one verb to another.
pub(super) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for (directory, parent) in CHECKED {
        let found = match sources(&root.join(directory), &[]) {
            Ok(sources) if directory == COMMANDS => {
                [cycles(&sources, parent), between_verbs(&sources)].concat()
            }
            Ok(sources) => cycles(&sources, parent),
            Err(error) => vec![format!("cannot read the sources: {error}")],
        };
        let folder = [&[directory], parent].concat().join("/");
        problems.extend(found.iter().map(|problem| format!("{folder}: {problem}")));
    }
    problems
}

fn sources(directory: &Path, parent: &[String]) -> io::Result<Vec<Source>> {
    let mut found = Vec::new();
    for entry in directory.read_dir()? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let mut module = parent.to_vec();
        module.extend(Some(name).filter(|name| !["mod", "main", "lib"].contains(&name.as_str())));
        if path.is_dir() {
            found.extend(sources(&path, &module)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(Source { module, text: std::fs::read_to_string(&path)? });
        }
    }
    Ok(found)
}

/// The imports between the children of a module.
fn graph<'a>(sources: &'a [Source], parent: &[&'a str]) -> Graph<'a> {
    let mut graph = Graph::new();
    for source in sources {
        let module: Vec<&str> = source.module.iter().map(String::as_str).collect();
        let Some(&[child, ..]) = module.strip_prefix(parent) else { continue };
        let paths = imports(&module, &source.text);
        let used = paths.iter().filter_map(|path| path.strip_prefix(parent)?.first().copied());
        graph.entry(child).or_default().extend(used.filter(|used| *used != child));
    }
    graph
}

fn between_verbs(sources: &[Source]) -> Vec<String> {
    let mut found = Vec::new();
    for (verb, used) in graph(sources, &[]).iter().filter(|(module, _)| VERBS.contains(module)) {
        // A formation's return to a revision is an undo.
        let is_allowed = |other: &str| (*verb, other) == ("template", "undo");
        for other in used.iter().filter(|module| VERBS.contains(module) && !is_allowed(module)) {
            found.push(format!(
                "the verb `{verb}` uses the verb `{other}`: move the shared part to a lower module"
            ));
        }
    }
    found
}

fn cycles(sources: &[Source], parent: &[&str]) -> Vec<String> {
    let graph = graph(sources, parent);
    let mut found = Vec::new();
    for (module, used) in graph.iter().flat_map(|(module, all)| all.iter().map(move |used| (module, used))) {
        if !graph.contains_key(used) {
            found
                .push(format!("`{module}` imports `{used}` from its parent: move it to a module of its own"));
        } else if reaches(&graph, used, module) {
            found.push(format!("`{module}` uses `{used}`, which depends on `{module}`"));
        }
    }
    found
}

fn reaches(graph: &Graph<'_>, from: &str, to: &str) -> bool {
    let mut pending = vec![from];
    let mut seen = BTreeSet::new();
    while let Some(module) = pending.pop() {
        if seen.insert(module) {
            pending.extend(graph.get(module).into_iter().flatten());
        }
    }
    seen.contains(to)
}

/// The paths that a file names, from the crate's root. Comments and the file's `tests` module are skipped.
fn imports<'a>(module: &[&'a str], text: &'a str) -> Vec<Vec<&'a str>> {
    let code = text.split("\nmod tests {").next().unwrap_or_default();
    let mut paths = Vec::new();
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
        let line = code[..at].rsplit('\n').next().unwrap_or_default();
        if !line.contains("//") && !line.ends_with("::") && !line.ends_with("(in ") {
            read_path(&code[at..], module.to_vec(), &mut paths);
        }
    }
    paths
}

/// Reads a path that continues `path`, or each path of a group in braces. Returns the text after it.
fn read_path<'a>(text: &'a str, mut path: Vec<&'a str>, paths: &mut Vec<Vec<&'a str>>) -> &'a str {
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = read_path(rest.trim_start(), path.clone(), paths);
            let Some(end) = rest.find([',', '}']) else { return "" };
            if rest[end..].starts_with('}') {
                return &rest[end + 1..];
            }
            rest = &rest[end + 1..];
        }
    }
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    match name {
        "crate" => path.clear(),
        "super" => _ = path.pop(),
        "self" | "" => {}
        _ => path.push(name),
    }
    if let Some(rest) = rest.strip_prefix("::") {
        return read_path(rest, path, paths);
    }
    paths.push(path);
    rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(module: &str, text: &str) -> Source {
        Source { module: module.split('/').map(str::to_owned).collect(), text: text.to_owned() }
    }

    #[test]
    fn the_checked_folders_have_no_cycles() {
        assert_eq!(problems(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")), [""; 0]);
    }

    #[test]
    fn groups_relative_paths_and_paths_in_expressions_are_read() {
        let text = "use crate::{a, b::{self, C as D}};\n// crate::comment\nfn f() { super::super::e::f() }\n\
                    mod tests { use crate::test; }";
        let paths: Vec<String> = imports(&["x", "y"], text).iter().map(|path| path.join("::")).collect();
        assert_eq!(paths, ["a", "b", "b::C", "e::f"]);
    }

    #[test]
    fn a_verb_may_not_import_another() {
        let sources = [
            source(
                "destroy/objects",
                "use crate::apply::ApplyForma; use crate::planning::load; use super::Set;",
            ),
            source("plan_file", "use crate::apply::ApplyForma;"),
        ];
        let expected = "the verb `destroy` uses the verb `apply`: move the shared part to a lower module";
        assert_eq!(between_verbs(&sources), [expected]);
    }

    #[test]
    fn a_cycle_and_an_import_from_the_parent_are_reported() {
        let sources = [
            source("commands/apply", "use crate::ui::say; use super::Error;"),
            source("ui/plan", "use crate::commands::apply; use super::text; use crate::args::When;"),
            source("args", ""),
        ];
        assert_eq!(
            cycles(&sources, &[]),
            [
                "`commands` uses `ui`, which depends on `commands`",
                "`ui` uses `commands`, which depends on `ui`"
            ]
        );
        assert_eq!(
            cycles(&sources, &["commands"]),
            ["`apply` imports `Error` from its parent: move it to a module of its own"]
        );
    }
}
