//! The text of a project's `PklProject`.
//!
//! It is scanned, not evaluated: it cannot be evaluated until the schemas that it imports are restored.

use super::schemas::DIRECTORY;
use crate::addresses::{self, FORMAE};
use formwork_forma::package;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

pub use crate::project_file::{is_project, nearest_project};

/// The `PklProject` of a new project that imports the copied schemas of these plugins.
pub fn with_copies<'a>(plugins: impl Iterator<Item = &'a str>) -> String {
    let mut lines = format!("  // `formwork init` restores `{DIRECTORY}/` from the installed plugins.\n");
    for name in std::iter::once(FORMAE).chain(plugins) {
        let _ = writeln!(lines, "  {}", dependency(name));
    }
    with_dependencies(&lines)
}

/// The `PklProject` of a new project that depends on published packages, by name.
pub fn with_packages(uris: &BTreeMap<String, String>) -> String {
    let formae = format!("package://{}/pkl/{FORMAE}@{}", addresses::HOST, package::VERSION);
    let mut lines = format!("  [\"{FORMAE}\"] {{ uri = \"{formae}\" }}\n");
    for (name, uri) in uris {
        let _ = writeln!(lines, "  [{name:?}] {{ uri = {uri:?} }}");
    }
    with_dependencies(&lines)
}

/// The text of a `PklProject` with these lines in its `dependencies` block.
fn with_dependencies(lines: &str) -> String {
    format!("amends \"pkl:Project\"\n\ndependencies {{\n{lines}}}\n")
}

/// The entry of `dependencies` that imports a copied schema.
pub fn dependency(name: &str) -> String {
    format!("[\"{name}\"] = import(\"{DIRECTORY}/{name}/PklProject\")")
}

/// The names of the copied schemas that a project imports.
pub fn imported_copies(text: &str) -> BTreeSet<String> {
    let code = without_comments(text);
    let name = |string: &str| {
        let path = string.trim_start_matches("./").strip_prefix(DIRECTORY)?;
        Some(path.strip_prefix('/')?.strip_suffix("/PklProject")?.to_owned())
    };
    code.split('"').filter_map(name).collect()
}

/// Whether a project has an entry of this name, in any form.
pub fn declares(text: &str, name: &str) -> bool {
    without_comments(text).contains(&format!("[\"{name}\"]"))
}

/// The text with one more dependency. Every existing line stays. `None` if the `dependencies` block does not start on
/// a line of its own.
pub fn with_dependency(text: &str, name: &str) -> Option<String> {
    let code = without_comments(text);
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let entry = format!("  {}{line_end}", dependency(name));
    if !code.contains("dependencies") {
        return Some(format!("{text}{line_end}dependencies {{{line_end}{entry}}}{line_end}"));
    }
    let opens = |line: &str| line.split_whitespace().collect::<String>() == "dependencies{";
    let start = code.lines().position(opens)?;
    // After the last entry if the block is formatted as usual, and otherwise before the first.
    let is_indented = |line: &&str| line.is_empty() || line.starts_with([' ', '\t', '\r']);
    let entries = code.lines().skip(start + 1).take_while(is_indented).count();
    let closes = text.lines().nth(start + 1 + entries).is_some_and(|line| line.starts_with('}'))
        && code.lines().nth(start).is_some_and(|line| line.starts_with("dependencies"));
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines.insert(start + 1 + if closes { entries } else { 0 }, &entry);
    Some(lines.concat())
}

/// The text without its comments, with the same number of lines.
fn without_comments(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    let mut in_string = false;
    while let Some(next) = rest.chars().next() {
        let length = if !in_string && rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if !in_string && rest.starts_with("/*") {
            let length = rest.find("*/").map_or(rest.len(), |end| end + 2);
            code.extend(rest[..length].matches('\n'));
            length
        } else {
            // A quote toggles the state, and a line end resets it, so an unbalanced quote affects only its line.
            in_string = next != '\n' && in_string != (next == '"');
            code.push(next);
            next.len_utf8()
        };
        rest = &rest[length..];
    }
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<String> {
        imported_copies(text).into_iter().collect()
    }

    #[test]
    fn only_imports_outside_comments_count() {
        assert_eq!(
            names(&with_copies(["local", "fake-cloud"].into_iter())),
            ["fake-cloud", "formae", "local"]
        );
        let text = format!(
            "// {}\n/* {}\n*/ [\"x\"] {{ uri = \"package://a.b/x@1.0.0\" }}; {} // {}\n\
             [\"e\"] = import(\"./{DIRECTORY}/e/PklProject\")\n[\"f\"] = import(\"../{DIRECTORY}/f/PklProject\")",
            dependency("a"),
            dependency("b"),
            dependency("c"),
            dependency("d"),
        );
        assert_eq!(names(&text), ["c", "e"]);
        assert!(declares(&text, "x") && !declares(&text, "a"));
        assert!(names(&with_packages(&BTreeMap::new())).is_empty());
    }

    #[test]
    fn a_dependency_is_added_and_every_other_line_stays() {
        let added = with_dependency(&with_copies(["local"].into_iter()), "postgres");
        assert_eq!(added, Some(with_copies(["local", "postgres"].into_iter())));
        let entry = dependency("a");
        for (before, after) in [
            ("dependencies { // mine\r\n}\r\n", format!("dependencies {{ // mine\r\n  {entry}\r\n}}\r\n")),
            (
                "dependencies {\n[\"b\"] {\n}\n}\n",
                format!("dependencies {{\n  {entry}\n[\"b\"] {{\n}}\n}}\n"),
            ),
            (
                "amends \"pkl:Project\"\n",
                format!("amends \"pkl:Project\"\n\ndependencies {{\n  {entry}\n}}\n"),
            ),
        ] {
            assert_eq!(with_dependency(before, "a"), Some(after));
        }
        assert_eq!(with_dependency("dependencies { [\"b\"] = b }\n", "a"), None);
    }
}
