//! The rules of the use cases' structure that the compiler cannot enforce.

use std::collections::BTreeSet;
use std::path::Path;

const CRATES: [&str; 7] = ["services", "access", "deploy", "commands", "reviews", "background", "control"];

/// A source file without its comments.
struct Source {
    /// Its path below `crates/control/`.
    path: String,
    text: String,
}

impl Source {
    /// The folders between `src` and the file.
    fn folders(&self) -> Vec<&str> {
        let mut parts: Vec<&str> = self.path.split('/').skip(2).collect();
        parts.pop();
        parts
    }

    /// The path of its module in its crate.
    fn module(&self) -> Vec<&str> {
        let parts = self.path.trim_end_matches(".rs").trim_end_matches("/mod").split('/');
        parts.skip(2).collect()
    }

    /// The paths that it names in its own crate, from the crate's root. Its unit tests do not count.
    fn used_paths(&self) -> Vec<Vec<&str>> {
        let code = self.text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        assert!(!code.contains("crate::{"), "{}: import each module by itself", self.path);
        let mut paths = Vec::new();
        for written in code.split(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter)) {
            if !written.starts_with("crate::") && !written.starts_with("super::") {
                continue;
            }
            let mut path = self.module();
            for word in words(written) {
                match word {
                    "crate" => path.clear(),
                    "super" => _ = path.pop(),
                    _ => path.push(word),
                }
            }
            paths.push(path);
        }
        paths
    }

    /// The types that it has `impl` blocks for.
    fn implemented_types(&self) -> BTreeSet<&str> {
        let blocks = self.text.split("\nimpl").skip(1);
        blocks.filter_map(|block| implemented_type(block.split_once('{')?.0)).collect()
    }

    /// Whether it defines a struct or an enum of this name.
    fn defines(&self, name: &str) -> bool {
        let mut rests = ["struct ", "enum "].into_iter().flat_map(|keyword| self.text.split(keyword).skip(1));
        rests.any(|rest| words(rest).next() == Some(name))
    }
}

/// The type that the header of an `impl` block is for: its last word outside angle brackets.
fn implemented_type(header: &str) -> Option<&str> {
    let mut depth = 0;
    let mut name = None;
    for part in header.split("\nwhere").next()?.split_inclusive(['<', '>']) {
        if depth == 0 {
            name = words(part).last().or(name);
        }
        if part.ends_with('<') {
            depth += 1;
        } else if !part.ends_with("->") {
            depth -= 1;
        }
    }
    name
}

fn sources() -> Vec<Source> {
    CRATES.into_iter().flat_map(sources_of).collect()
}

fn sources_of(crate_name: &str) -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pending = vec![root.join(crate_name).join("src")];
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

/// The check of modules rejects an import between verbs, and a cycle. This one rejects the other upward imports.
#[test]
fn records_and_planning_use_only_lower_levels() {
    let levels = ["records", "planning"];
    for source in &sources_of("commands") {
        let Some(position) = levels.iter().position(|level| *level == source.module()[0]) else { continue };
        for path in source.used_paths() {
            assert!(levels[..=position].contains(&path[0]), "{} uses `{}`", source.path, path.join("::"));
        }
    }
}

#[test]
fn one_file_starts_operations() {
    assert_eq!(files_with("", "BeginRequest"), ["deploy/src/start/mod.rs"]);
}

#[test]
fn planning_has_no_handle_that_writes() {
    let sources = sources_of("services");
    let context =
        sources.iter().find(|source| source.path == "services/src/services/mod.rs").expect("mod.rs");
    for handle in ["Engine", "Store", "Platform"] {
        assert!(words(&context.text).all(|word| word != handle), "`Services` has the `{handle}`");
    }
    assert_eq!(files_with("commands/src/planning/", "dyn Store"), [""; 0]);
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

#[test]
fn a_stage_uses_only_earlier_stages() {
    let sources = sources_of("deploy");
    let lib = sources.iter().find(|source| source.path == "deploy/src/lib.rs").expect("lib.rs");
    let declared = lib.text.lines().filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'));
    let mut order = vec!["shared"];
    order.extend(declared.filter(|module| !["shared", "pipeline"].contains(module)));
    order.extend(["pipeline", "lib"]);

    for source in &sources {
        let own = source.module()[0];
        let Some(position) = order.iter().position(|module| *module == own) else {
            panic!("{} belongs in a stage or in `shared`", source.path);
        };
        for path in source.used_paths() {
            assert!(order[..=position].contains(&path[0]), "{} uses `{}`", source.path, path.join("::"));
        }
    }
}

#[test]
fn the_folders_inside_a_stage_form_no_circle() {
    let sources = sources_of("deploy");
    let folders: BTreeSet<Vec<&str>> = sources.iter().map(Source::folders).collect();
    let mut imports = BTreeSet::new();
    for source in &sources {
        let module = source.module();
        for path in source.used_paths() {
            let Some(fork) = module.iter().zip(&path).position(|(own, used)| own != used) else { continue };
            if folders.contains(&module[..=fork]) && folders.contains(&path[..=fork]) {
                imports.insert((module[..=fork].join("/"), path[..=fork].join("/")));
            }
        }
    }
    assert!(imports.contains(&("assess/guards".to_owned(), "assess/rules".to_owned())));

    // A folder that imports nothing is in no circle, so the imports of it can go.
    while !imports.is_empty() {
        let importers: BTreeSet<String> = imports.iter().map(|(importer, _)| importer.clone()).collect();
        let before = imports.len();
        imports.retain(|(_, imported)| importers.contains(imported));
        assert!(imports.len() < before, "these imports contain a circle: {imports:?}");
    }
}

/// A method call needs no import, so an `impl` block in another folder could hide a circle.
#[test]
fn a_type_of_deploy_is_implemented_in_its_own_folder() {
    let sources = sources_of("deploy");
    for source in &sources {
        let folders = source.folders();
        for name in source.implemented_types() {
            let is_own =
                sources.iter().any(|other| folders.starts_with(&other.folders()) && other.defines(name));
            assert!(is_own, "{} implements `{name}` of another folder", source.path);
        }
    }
}
