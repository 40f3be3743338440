//! Ties the fragments of Pkl that pages show to the whole formae that the tests run.
//!
//! The fixtures are pages outside the manual, and run as its how-to pages do. When you edit a fragment, edit its fixture too.

use super::{files_in, read};
use crate::plugins::processes::repository;
use std::collections::BTreeSet;
use std::fs;

pub(super) const FIXTURES: &str = "crates/cli/tests/it/manual/fixtures";

/// The how-to pages whose fragments are in the fixtures.
const PAGES: [&str; 10] = [
    "build-documents",
    "control-changes",
    "environments",
    "look-up-values",
    "manage-secrets",
    "move-resources",
    "outputs",
    "recover-from-failures",
    "targets",
    "write-a-module",
];

/// The lines of a page's `pkl` blocks, without their indentation.
fn pkl_lines(markdown: &str) -> Vec<&str> {
    let mut lines = markdown.lines().map(str::trim);
    let mut found = Vec::new();
    while lines.any(|line| line == "```pkl") {
        found.extend(lines.by_ref().take_while(|line| *line != "```"));
    }
    found
}

#[test]
fn each_line_of_a_fragment_is_in_a_file_that_a_test_writes() {
    let fixtures: Vec<String> = files_in(FIXTURES).iter().map(|file| read(file).script).collect();
    let mut missing = Vec::new();
    for name in PAGES {
        let file = repository(&format!("docs/how-to/{name}.md"));
        let own_script = read(&file).script;
        let scripts = fixtures.iter().chain([&own_script]);
        let written: BTreeSet<&str> = scripts.flat_map(|script| script.lines()).map(str::trim).collect();
        let markdown = fs::read_to_string(&file).expect("it is text");
        let shown = pkl_lines(&markdown);
        assert!(!shown.is_empty(), "{name} has no Pkl");
        let unchecked = shown.into_iter().filter(|line| !written.contains(line));
        missing.extend(unchecked.map(|line| format!("{name}: {line}")));
    }
    assert!(missing.is_empty(), "add these lines to a forma in {FIXTURES}:\n{}", missing.join("\n"));
}
