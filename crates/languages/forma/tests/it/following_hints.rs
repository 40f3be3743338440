//! Following a hint fixes the error: each case applies the edit that its hint spells out, and evaluates again.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use crate::hint_cases::{Case, cases, expanded};
use formwork_core_model::{Diagnostic, Diagnostics, ProjectId};
use formwork_forma::package::PackageReader;
use formwork_forma::{FormaError, FormaRequest, Invalid, evaluate, library, wire};
use pkl_core::reader::{FileReader, file_uri};
use pkl_core::{Evaluator, ModuleSource};
use std::fs;
use std::path::Path;

/// The words that stand for the author's own code in a hint.
const PLACEHOLDERS: [&str; 5] = ["…", "NAME", "PROPERTY", "KEY", "VARIABLE"];

fn package() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The diagnostics of a source, and its forma as JSON if it has no error.
pub(crate) fn evaluated(evaluator: &Evaluator, text: &str) -> (Diagnostics, String) {
    let uri = file_uri(&package().join("tests/mistakes/main.pkl")).unwrap();
    let module = ModuleSource::Text { uri, text: text.to_owned() };
    let project = ProjectId::from("p");
    let request =
        FormaRequest { module: &module, base: None, project: &project, drawn: None, expander: None };
    match evaluate(evaluator, &request) {
        Ok((forma, warnings)) => (warnings, wire::write(&forma).to_string()),
        Err(FormaError::Invalid(invalid)) => (invalid.found, String::new()),
        Err(FormaError::Evaluate(error)) => match Invalid::stopped(&error, None, |_| Some(text.to_owned())) {
            Some(invalid) => (invalid.found, String::new()),
            None => (Diagnostics::default(), error.to_string()),
        },
        Err(error) => (Diagnostics::default(), error.to_string()),
    }
}

/// A diagnostic's hint and notes, from which an edit takes its code.
fn advice(diagnostic: &Diagnostic) -> String {
    diagnostic.hint.iter().chain(&diagnostic.notes).map(String::as_str).collect::<Vec<_>>().join("\n")
}

fn text_of(diagnostic: &Diagnostic) -> String {
    format!("{}\n{}", diagnostic.message, advice(diagnostic))
}

/// One side of an edit, with the hint's code in place of each `«number|filling|…»`.
fn filled(side: &str, advice: &str) -> Result<String, String> {
    let quoted: Vec<&str> = advice.split('`').skip(1).step_by(2).collect();
    let mut parts = side.split('«');
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let (reference, rest) = part.split_once('»').unwrap();
        let mut fillings = reference.split('|');
        let number: usize = fillings.next().unwrap().parse().unwrap();
        let mut code =
            (*quoted.get(number - 1).ok_or_else(|| format!("the hint lacks code {number}"))?).to_owned();
        for filling in fillings {
            let found = PLACEHOLDERS.iter().filter_map(|word| Some((code.find(word)?, word.len()))).min();
            let (start, length) = found.ok_or_else(|| format!("`{code}` has no place for `{filling}`"))?;
            code.replace_range(start..start + length, filling);
        }
        text.push_str(&code);
        text.push_str(rest);
    }
    Ok(expanded(&text))
}

/// Takes the steps of a case, and adds the diagnostics that it follows to `followed`.
fn follow(evaluator: &Evaluator, case: &Case, followed: &mut Vec<String>) -> Result<(), String> {
    let mut source = case.source.clone();
    let mut current = String::new();
    for (key, value) in &case.steps {
        if key == "edit" {
            let (old, new) = value.split_once(" =>").unwrap();
            let old = filled(old, &current)?;
            let new = filled(new.strip_prefix(' ').unwrap_or(new), &current)?;
            if !source.contains(&old) {
                return Err(format!("{source}lacks `{old}`"));
            }
            source = source.replace(&old, &new);
            continue;
        }
        let (found, json) = evaluated(evaluator, &source);
        let texts: Vec<String> = found.iter().map(text_of).collect();
        let failure = || format!("{source}expected `{key}: {value}`, but got:\n{}\n{json}", texts.join("\n"));
        if key == "gives" {
            return if texts.is_empty() && json.contains(value) { Ok(()) } else { Err(failure()) };
        }
        assert_eq!(key, "says");
        let diagnostic =
            found.iter().find(|diagnostic| text_of(diagnostic).contains(value)).ok_or_else(failure)?;
        current = advice(diagnostic);
        followed.push(text_of(diagnostic));
    }
    Err(format!("{source}does not say what it gives"))
}

/// The string literals of Rust source, with their escapes resolved.
fn literals(source: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut rest = source;
    while let Some(first) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = rest.split_once('\n').map_or("", |(_, after)| after);
        } else if let Some(after) = rest.strip_prefix("'\"'") {
            rest = after;
        } else if let Some(raw) = rest.strip_prefix("r#\"") {
            let (literal, after) = raw.split_once("\"#").unwrap();
            found.push(literal.to_owned());
            rest = after;
        } else if first == '"' {
            let mut letters = rest[1..].chars();
            let mut literal = String::new();
            loop {
                match letters.next().unwrap() {
                    '"' => break,
                    '\\' => match letters.next().unwrap() {
                        'n' => literal.push('\n'),
                        '\n' => letters = letters.as_str().trim_start().chars(),
                        escaped => literal.push(escaped),
                    },
                    letter => literal.push(letter),
                }
            }
            found.push(literal);
            rest = letters.as_str();
        } else {
            rest = &rest[first.len_utf8()..];
        }
    }
    found
}

/// The texts between the arguments of a format string.
fn fixed_parts(literal: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    let mut rest = literal;
    while let Some(first) = rest.chars().next() {
        let argument = rest.strip_prefix('{').and_then(|inner| inner.split_once('}'));
        let is_name = |name: &str| name.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '_');
        if let Some((_, after)) = argument.filter(|(name, _)| is_name(name)) {
            parts.push(String::new());
            rest = after;
            continue;
        }
        parts.last_mut().unwrap().push(first);
        let is_doubled = rest.starts_with("{{") || rest.starts_with("}}");
        rest = &rest[if is_doubled { 2 } else { first.len_utf8() }..];
    }
    parts
}

/// The texts that quote code in the sources of the hints, and that no case has followed. A hint that suggests a command
/// is no edit.
fn unfollowed(followed: &[String]) -> Vec<String> {
    let mut missing = Vec::new();
    let mut paths = vec![package().join("src/lower/hints")];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let source = fs::read_to_string(&path).unwrap();
        for literal in literals(source.split("\n#[cfg(test)]").next().unwrap()) {
            let is_command = literal.contains("`formwork ") && !literal.contains("`formwork {");
            let parts = fixed_parts(&literal);
            let is_followed = followed.iter().any(|text| parts.iter().all(|part| text.contains(part)));
            if literal.contains('`') && !is_command && !is_followed {
                missing.push(format!("{}: no case follows: {literal}", path.file_name().unwrap().display()));
            }
        }
    }
    missing
}

#[test]
fn each_hint_has_a_case_and_leads_to_the_intended_value() {
    let builder = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader);
    let evaluator = library::add_to(builder).build();
    let mut followed = Vec::new();
    let cases = cases(&package().join("tests"));
    let mut wrong: Vec<String> =
        cases.iter().filter_map(|case| follow(&evaluator, case, &mut followed).err()).collect();
    wrong.extend(unfollowed(&followed));
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}
