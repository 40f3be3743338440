//! Decides which parts of a planned attribute are secret, so that a plan can show the others. Nothing here does I/O.

use super::changes::has_any_mark;
use super::stored::for_each_sensitive;
use crate::json::is_blank;
use crate::schema::Block;
use crate::secrets::Secrets;
use formwork_core_model::json::agree;
use formwork_core_model::reserved::SECRET_PLACEHOLDER;
use formwork_model::{Json, same};
use serde_json::json;

/// The evidence for the secrets in an attribute, before and after a change.
pub(super) struct Secrecy<'a> {
    pub(super) secrets: &'a Secrets,
    /// The schema of its object.
    pub(super) block: Option<&'a Block>,
    pub(super) name: &'a str,
    /// The program's marks of both values.
    pub(super) marks: [&'a Json; 2],
}

impl Secrecy<'_> {
    /// The marks of the secret parts of both values: those that the program marks on either side, that the schema marks, or that
    /// contain a known secret.
    pub(super) fn redact(&self, values: [&Json; 2]) -> [Json; 2] {
        let mut by_schema = Vec::new();
        for value in values {
            for_each_sensitive(self.block, self.name, value, &mut |secret| by_schema.push(secret.clone()));
        }
        let is_secret = |part: &Json| match part {
            _ if by_schema.contains(part) => true,
            Json::String(text) => self.secrets.occur_in(text),
            Json::Number(number) => self.secrets.has_number(number),
            Json::Object(members) => members.keys().any(|key| self.secrets.occur_in(key)),
            _ => false,
        };
        let found = values.map(|value| marked(value, self.marks, &is_secret));
        if !found.iter().any(has_any_mark) {
            return found;
        }
        // Beside another secret, a copy counts even if it is too short to be searched for.
        let is_copy = |text: &str| {
            self.secrets.texts().any(|secret| secret == text) && !self.secrets.are_public_in(text)
        };
        values.map(|value| {
            marked(value, self.marks, &|part| is_secret(part) || part.as_str().is_some_and(is_copy))
        })
    }
}

/// The program's marks of an attribute of an element of `resource_changes`, before and after its change.
pub(super) fn marks_of<'p>(planned: &'p Json, name: &str) -> [&'p Json; 2] {
    // The `output` of `terraform_data` is a copy of its `input`, without the sensitive marks.
    let marked = if planned["type"] == "terraform_data" && name == "output" { "input" } else { name };
    ["before_sensitive", "after_sensitive"].map(|side| marks_at(&planned["change"][side], marked))
}

/// The marks at a key or an index. A mark covers everything below it.
pub(super) fn marks_at(marks: &Json, index: impl serde_json::value::Index) -> &Json {
    if *marks == true { marks } else { &marks[index] }
}

/// The marks of the parts of a value that are not blank, and that the program marks or that pass a test.
fn marked(value: &Json, marks: [&Json; 2], is_secret: &dyn Fn(&Json) -> bool) -> Json {
    match value {
        _ if is_blank(value) => false.into(),
        _ if marks.iter().any(|mark| **mark == true) || is_secret(value) => true.into(),
        Json::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, item)| marked(item, marks.map(|mark| &mark[at]), is_secret))
            .collect(),
        Json::Object(members) => members
            .iter()
            .map(|(key, member)| (key.as_str(), marked(member, marks.map(|mark| &mark[key]), is_secret)))
            .collect(),
        _ => false.into(),
    }
}

/// Whether a part of a value is both sensitive and unknown.
pub(super) fn has_unknown_secret(sensitive: &Json, unknown: &Json) -> bool {
    match unknown {
        _ if *sensitive == true => has_any_mark(unknown),
        Json::Array(items) => {
            items.iter().enumerate().any(|(at, item)| has_unknown_secret(&sensitive[at], item))
        }
        Json::Object(members) => {
            members.iter().any(|(key, member)| has_unknown_secret(&sensitive[key], member))
        }
        _ => *unknown == true && has_any_mark(sensitive),
    }
}

/// Two values with a numbered placeholder for each marked part. Equal secrets have equal numbers, which shows whether one changes.
pub(super) fn masked(values: [&Json; 2], marks: [&Json; 2]) -> [Json; 2] {
    fn mask<'v>(value: &'v Json, marks: &Json, seen: &mut Vec<&'v Json>) -> Json {
        match value {
            _ if *marks == true => {
                let number = seen.iter().position(|known| same(known, value)).unwrap_or(seen.len());
                if number == seen.len() {
                    seen.push(value);
                }
                json!({ SECRET_PLACEHOLDER: number })
            }
            Json::Array(items) => {
                items.iter().enumerate().map(|(at, item)| mask(item, &marks[at], seen)).collect()
            }
            Json::Object(members) => {
                members.iter().map(|(key, member)| (key.as_str(), mask(member, &marks[key], seen))).collect()
            }
            _ => value.clone(),
        }
    }
    let mut seen = Vec::new();
    [0, 1].map(|side| mask(values[side], marks[side], &mut seen))
}

/// Whether a value is the one that a plan showed, in which a placeholder stands for anything.
pub(super) fn is_as_shown(shown: &Json, value: &Json) -> bool {
    agree(shown, value, |shown, value| shown[SECRET_PLACEHOLDER].is_u64() || same(shown, value))
}
