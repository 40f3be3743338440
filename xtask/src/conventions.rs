//! Checks the repository's text and paths for mistakes that the compiler does not find:
//!
//! - a citation of a document that is not in the repository, which a reader cannot follow;
//! - two paths that differ only in case, which collide on macOS and Windows;
//! - a path in the design notes that does not exist;
//! - a broken link (see [`crate::manual`]).

use crate::{TaskError, manual, root, sources};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The extensions of the files that are searched for citations.
const SEARCHED: [&str; 9] = ["rs", "go", "pkl", "proto", "md", "toml", "yaml", "yml", "sh"];
/// This file, whose tests contain citations.
const THIS_FILE: &str = "xtask/src/conventions.rs";
/// Publishers and names of public standards, whose sections may be cited.
const STANDARDS: [&str; 6] = ["RFC", "NIST", "W3C", "YAML", "ISO", "Unicode"];
/// How many words before a section sign are searched for the name of a standard.
const STANDARD_WITHIN: usize = 4;
const COMMENT_MARKERS: [&str; 4] = ["//", "///", "//!", "#"];

/// Fails with every violation in the files that git tracks or would track.
pub(crate) fn check() -> Result<(), TaskError> {
    let root = root();
    let listed = sources::files()?;
    let files: Vec<&str> = listed.iter().map(String::as_str).collect();
    let tree = Tree::new(&files);
    // The checks of the repository as a whole come first, then those of each file.
    let mut violations = tree.case_collisions();
    violations.extend(manual::violations(&files)?);
    for file in files.iter().filter(|file| **file != THIS_FILE && has_extension(file, &SEARCHED)) {
        let bytes = std::fs::read(root.join(file))
            .map_err(|source| TaskError::File { path: (*file).to_owned(), source })?;
        let text = String::from_utf8_lossy(&bytes);
        let mut findings = citations(&text);
        if !has_extension(file, &["md"]) {
            findings.extend(missing_documents(&text, &tree));
        } else if is_design_note(file) {
            findings.extend(missing_paths(file, &text, &tree));
        }
        violations.extend(findings.iter().map(|(line, message)| format!("{file}:{line}: {message}")));
    }
    if violations.is_empty() { Ok(()) } else { Err(TaskError::Conventions(violations)) }
}

/// Whether a page is a design note whose paths start at the repository's root. Those of the Pkl crates start at
/// their crate.
fn is_design_note(file: &str) -> bool {
    let is_about_pkl = file.starts_with("pkl/") || file.starts_with("crates/languages/forma/");
    (file.ends_with("ARCHITECTURE.md") && !is_about_pkl)
        || ["crates/README.md", "pkl/README.md", "testing/README.md"].contains(&file)
}

/// A line number, counted from 1, and what is wrong there.
type Finding = (usize, String);

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with("//")
}

/// The repository's files and the directories that contain them.
struct Tree<'a> {
    paths: BTreeSet<&'a str>,
}

impl<'a> Tree<'a> {
    fn new(files: &[&'a str]) -> Self {
        let mut paths = BTreeSet::new();
        for &file in files {
            paths.extend(file.match_indices('/').map(|(end, _)| &file[..end]));
            paths.insert(file);
        }
        Self { paths }
    }

    fn contains(&self, path: &str) -> bool {
        self.paths.contains(path.trim_end_matches('/'))
    }

    /// Whether some path ends with these whole components.
    fn has_suffix(&self, suffix: &str) -> bool {
        self.paths.iter().any(|path| Path::new(path).ends_with(suffix))
    }

    /// A message for each path that differs from another only in case.
    fn case_collisions(&self) -> Vec<String> {
        let mut seen = BTreeMap::new();
        let collision = |path: &&'a str| {
            let other = seen.insert(path.to_lowercase(), *path)?;
            Some(format!("`{other}` and `{path}` differ only in case: rename one"))
        };
        self.paths.iter().filter_map(collision).collect()
    }
}

pub(crate) fn has_extension(path: &str, extensions: &[&str]) -> bool {
    path.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension))
}

/// Finds numbered references to outside documents. It reads words, not lines, so a line break hides none.
fn citations(text: &str) -> Vec<Finding> {
    let (lines, words): (Vec<usize>, Vec<&str>) = (1..)
        .zip(text.lines())
        .flat_map(|(number, line)| line.split_whitespace().map(move |word| (number, word)))
        .filter(|(_, word)| !COMMENT_MARKERS.contains(word))
        .unzip();
    let mut findings = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let next = words.get(index + 1).copied().unwrap_or_default();
        if is_citation(&words[index.saturating_sub(STANDARD_WITHIN)..index], word, next) {
            let advice = "state the rule, or link to a page in docs/";
            findings.push((lines[index], format!("`{word} {next}` cites an outside document: {advice}")));
        }
    }
    findings
}

/// Whether `word` and `next` form a citation, such as a numbered issue, or a section with no standard named `before`
/// it.
fn is_citation(before: &[&str], word: &str, next: &str) -> bool {
    let word = word.trim_start_matches(['(', '*', '"']);
    let number = next.trim_start_matches('#');
    let after_digits = number.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let digits = &number[..number.len() - after_digits.len()];
    match word {
        "Ours:" => true,
        // Higher numbers, and flags such as `--seed 1`, are seeds of random runs.
        "seed" | "Seed" | "seeds" | "Seeds" => matches!(digits, "1" | "2" | "3" | "4"),
        "defect" | "Defect" | "defects" | "Defects" | "issue" | "Issue" => !digits.is_empty(),
        "reading" | "Reading" => !digits.is_empty() && after_digits.starts_with([':', ')']),
        _ if word.starts_with('§') => {
            let is_section = word.contains(|letter: char| letter.is_ascii_digit());
            is_section && !before.iter().any(|word| STANDARDS.iter().any(|name| word.contains(name)))
        }
        _ => ["defect_", "defects_", "issue_"].iter().any(|prefix| {
            word.strip_prefix(prefix)
                .is_some_and(|rest| rest.starts_with(|character: char| character.is_ascii_digit()))
        }),
    }
}

/// Finds the Markdown files that comments name and the repository does not have.
fn missing_documents(text: &str, tree: &Tree<'_>) -> Vec<Finding> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"-_./:".contains(letter);
    let mut findings = Vec::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| is_comment(line)) {
        for word in line.split(is_separator).map(|word| word.trim_end_matches(['.', ':'])) {
            let name = word.trim_start_matches(['.', '/']);
            if has_extension(name, &["md"]) && !name.contains("://") && !tree.has_suffix(name) {
                findings.push((number, format!("`{word}` is not in the repository: state the rule instead")));
            }
        }
    }
    findings
}

/// Finds the missing paths that a Markdown page names: link targets, and code spans that name a Rust file or start
/// with a top-level directory. Code spans are relative to the repository's root.
fn missing_paths(page: &str, text: &str, tree: &Tree<'_>) -> Vec<Finding> {
    let is_path = |span: &&str| {
        let is_rooted = span.split_once('/').is_some_and(|(first, _)| tree.contains(first));
        !span.contains([' ', '*']) && (is_rooted || has_extension(span, &["rs"]))
    };
    let mut findings = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        // Every second piece between backticks is a code span.
        let spans = line.split('`').skip(1).step_by(2).filter(is_path).map(str::to_owned);
        let links = line.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        let links = links.filter(|link| !link.is_empty() && !link.contains("://"));
        for path in spans.chain(links.map(|link| resolve(page, link))) {
            if !tree.contains(&path) {
                findings.push((number, format!("`{path}` does not exist: update the page")));
            }
        }
    }
    findings
}

/// The path from the repository's root that a relative link on `page` leads to.
pub(crate) fn resolve(page: &str, link: &str) -> String {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree() -> Tree<'static> {
        Tree::new(&["README.md", "crates/cli/src/main.rs", "docs/glossary.md", "docs/internals/store.md"])
    }

    fn lines(findings: &[Finding]) -> Vec<usize> {
        findings.iter().map(|(line, _)| *line).collect()
    }

    #[test]
    fn citations_of_outside_documents_are_found() {
        for text in [
            "/// Replaces it (seed 4, \"Replacement\").",
            "// Seed 1: the default.",
            "/// The law of architecture §3.",
            "/// Defect 12 of the reference.",
            "fn defect_12_an_update_comes_first() {",
            "// Reading 21: inherited members count.",
            "/// Ours: the error message.",
            "# Fixed in issue #23.",
        ] {
            assert_eq!(lines(&citations(text)), [1], "{text}");
        }
    }

    #[test]
    fn a_citation_is_found_across_a_line_break() {
        assert_eq!(lines(&citations("fn a() {}\n//! Newest first (seed\n//! 4, \"Rollback\").")), [2]);
    }

    #[test]
    fn standards_and_random_seeds_are_allowed() {
        for text in [
            "/// HKDF-Expand (RFC 5869 §2.3).",
            "/// The header (W3C Trace Context §3.2).",
            "cargo xtask sweep blackbox --seed 1",
            "// Found with seed 4711.",
            "let seed = 3;",
            "// Reading 1000 files is slow.",
            "pub struct Ours;",
        ] {
            assert!(citations(text).is_empty(), "{text}");
        }
    }

    #[test]
    fn a_comment_may_name_only_documents_of_the_repository() {
        let text = "/// See `docs/glossary.md`, ../README.md and <https://example.com/a.md>.\n\
                    /// As `forma-behaviour.md` says.\n\
                    let file = \"notes.md\";\n\
                    // See ssary.md.";
        assert_eq!(lines(&missing_documents(text, &tree())), [2, 4]);
    }

    #[test]
    fn files_and_directories_may_not_differ_only_in_case() {
        assert!(tree().case_collisions().is_empty());
        assert_eq!(
            Tree::new(&["a/DRIFTED.md", "a/drifted.md", "B/one", "b/two"]).case_collisions(),
            [
                "`a/DRIFTED.md` and `a/drifted.md` differ only in case: rename one",
                "`B` and `b` differ only in case: rename one",
            ]
        );
    }

    #[test]
    fn paths_in_code_spans_must_exist() {
        let text = "`crates/cli/src/main.rs`, `crates/cli/`, `Plan`, `@formae/platform.pkl`, `crates/*`\n\
                    `crates/cli/src/gone.rs`\n\
                    `main.rs`";
        assert_eq!(lines(&missing_paths("ARCHITECTURE.md", text, &tree())), [2, 3]);
    }

    #[test]
    fn links_are_relative_to_their_page() {
        let text = "[a](../glossary.md#row), [b](store.md), [c](#here), [d](https://example.com)\n\
                    [e](glossary.md)\n\
                    [f](../../../README.md)";
        assert_eq!(lines(&missing_paths("docs/internals/store.md", text, &tree())), [2, 3]);
    }
}
