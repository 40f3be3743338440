//! Formats the results of Pkl test modules as text, as the official `pkl test` does.
//!
//! A test is a named group of facts or examples. A group is written if there was no expected output to compare it
//! with, so that its own output is saved as the expected one.

use std::fmt::Write as _;

use pkl_core::Operand;

use crate::results::{Count, Group, ModuleResults};

/// The most characters that are shown of an operand's value.
const MAX_VALUE: usize = 1_000;

/// The report on all tests of one module.
pub fn module(results: &ModuleResults) -> String {
    report_groups(results, |_| true)
}

/// The report on the tests of one module that failed or were written; empty if all passed.
pub fn minimal(results: &ModuleResults) -> String {
    let is_reported = |group: &Group| !group.has_passed() || group.written.is_some();
    if results.error.is_none() && !results.groups().any(is_reported) {
        return String::new();
    }
    report_groups(results, is_reported)
}

/// The report on one module, with the groups that `is_reported` selects. A section without any has no title.
fn report_groups(results: &ModuleResults, is_reported: impl Fn(&Group) -> bool) -> String {
    let mut text = format!("module {}\n", results.module);
    if let Some(error) = &results.error {
        push_indented(&mut text, error, 2);
        text.push('\n');
    }
    for (title, groups) in [("facts", &results.facts), ("examples", &results.examples)] {
        if groups.iter().any(&is_reported) {
            let _ = writeln!(text, "  {title}");
            for group in groups.iter().filter(|group| is_reported(group)) {
                push_group(&mut text, group);
            }
        }
    }
    text
}

/// Appends a group's status line, and its failures and errors.
fn push_group(text: &mut String, group: &Group) {
    let mark = match (group.has_passed(), &group.written) {
        (false, _) => "✘",
        (true, Some(_)) => "✍️",
        (true, None) => "✔",
    };
    let _ = writeln!(text, "    {mark} {}", group.name);
    for (position, failure) in group.failures.iter().enumerate() {
        if position > 0 {
            text.push('\n');
        }
        push_indented(text, &failure.text, 7);
        for value in &failure.values {
            text.push('\n');
            push_indented(text, &equation(value), 9);
        }
    }
    // The official command puts no line end between failures and errors.
    for (position, error) in group.errors.iter().enumerate() {
        if position > 0 {
            text.push('\n');
        }
        push_indented(text, error.full.trim_end(), 7);
    }
    if !group.has_passed() {
        text.push('\n');
    }
}

/// An operand as `code = value`, on one line.
fn equation(Operand { source, value }: &Operand) -> String {
    let code = source.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    match value.char_indices().nth(MAX_VALUE) {
        Some((end, _)) => format!("{code} = {}…", &value[..end]),
        None => format!("{code} = {value}"),
    }
}

/// Appends lines, indenting those that are not empty. No line end is added after the last.
fn push_indented(text: &mut String, lines: &str, indent: usize) {
    for (position, line) in lines.split('\n').enumerate() {
        if position > 0 {
            text.push('\n');
        }
        if !line.is_empty() {
            let _ = write!(text, "{:indent$}{line}", "");
        }
    }
}

/// The report's last line, with the totals of all modules.
pub fn summary(all: &[ModuleResults]) -> String {
    let failed = all.iter().any(ModuleResults::has_failed);
    let written: usize = all.iter().map(ModuleResults::written).sum();
    if !failed && written > 0 {
        return format!("{written} examples written");
    }
    let mut tests = Count::default();
    let mut asserts = Count::default();
    for group in all.iter().flat_map(ModuleResults::groups) {
        // Beside real failures, a written group counts as one failed test and one failed assertion.
        let is_written = usize::from(group.written.is_some() && group.has_passed());
        tests.add(1, usize::from(!group.has_passed()) | is_written);
        asserts.add(group.asserts, group.failed_asserts() + is_written);
    }
    let format_count = |count: Count, what: &str| {
        let passed = count.total - count.failed;
        // The percentage is rounded down, so it is 100.0 only if everything passed.
        let thousandths = (passed * 1000).checked_div(count.total).unwrap_or(0);
        let share = format!("{}.{}% {what} pass", thousandths / 10, thousandths % 10);
        if failed {
            format!("{share} [{}/{} failed]", count.failed, count.total)
        } else {
            format!("{share} [{passed} passed]")
        }
    };
    format!("{}, {}", format_count(tests, "tests"), format_count(asserts, "asserts"))
}
