//! The standard library's declarations, as reflection shows them, are those of the official evaluator.
//!
//! `inventory/inventory.txt` is what the official evaluator prints for `inventory/dump.pkl`. `inventory/newer.txt` is
//! what later versions of Pkl have changed in those modules.

use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, ModuleSource};
use std::path::Path;

#[test]
fn declarations_are_those_of_the_inventory() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/inventory");
    let module = ModuleSource::file(directory.join("dump.pkl")).expect("the path is absolute");
    let evaluator = Evaluator::builder().files(FileReader::new()).build();
    let ours = evaluator.output_text(&module).unwrap_or_else(|error| panic!("{error}"));
    let expected = std::fs::read_to_string(directory.join("inventory.txt")).expect("the inventory is text");
    let differing = diff(&declarations(&expected), &declarations(&ours)).join("\n");
    let newer = std::fs::read_to_string(directory.join("newer.txt")).expect("the changes are text");
    let unlisted = diff(&newer, &differing);
    assert!(unlisted.is_empty(), "listed (-) and found (+) changes:\n{}", unlisted.join("\n"));
}

/// Each declaration on one line with its annotations, and with the version of the library left out.
fn declarations(inventory: &str) -> String {
    let ended = |line: &str| format!("{line}{}", if line.trim_start().starts_with('@') { "" } else { "\n" });
    let text: String = inventory.lines().map(ended).collect();
    text.replace("minPklVersion = \"0.30.2\"", "")
        .replace(&format!("minPklVersion = \"{}\"", pkl_core::LANGUAGE_VERSION), "")
}

/// The lines that differ, in order.
fn diff(expected: &str, ours: &str) -> Vec<String> {
    let expected: Vec<&str> = expected.lines().collect();
    let ours: Vec<&str> = ours.lines().collect();
    let mut differing = Vec::new();
    let mut left = 0;
    let mut right = 0;
    while left < expected.len() || right < ours.len() {
        match (expected.get(left), ours.get(right)) {
            (Some(a), Some(b)) if a == b => {
                left += 1;
                right += 1;
            }
            (Some(a), b) if b.is_none() || !ours[right..].contains(a) => {
                differing.push(format!("-{a}"));
                left += 1;
            }
            (_, Some(b)) => {
                differing.push(format!("+{b}"));
                right += 1;
            }
            (_, None) => unreachable!("the case before takes what is left"),
        }
    }
    differing
}

#[test]
fn the_inventory_is_what_the_official_evaluator_says() {
    let Some(oracle) = pkl_corpus::named_oracle() else { return };
    let oracle = pkl_corpus::Oracle::at(&oracle).expect("it is of the version that is followed");
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/inventory");
    let ran = oracle.evaluate_file(&directory.join("dump.pkl")).expect("it runs");
    let expected = std::fs::read_to_string(directory.join("inventory.txt")).expect("the inventory is text");
    let differing = diff(&expected, &String::from_utf8_lossy(&ran.stdout));
    assert!(differing.is_empty(), "stored (-) and official (+):\n{}", differing.join("\n"));
}
