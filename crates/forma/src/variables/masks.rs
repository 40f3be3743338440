//! Masks the parts of errors, warnings and traces that depend on secret variables.
//!
//! A word is shown only if the evaluation with stand-ins has it too.

use formwork_core_model::{Diagnostic, Diagnostics, Path};
use std::collections::HashSet;

const MASK: &str = "(secret)";

/// The message of a problem that only the real value causes.
const HIDDEN: &str =
    "The value of a secret variable causes a problem here. The message is hidden, since it may show it";

/// The length of the pieces of a secret that are searched for, in bytes.
const PIECE: usize = 8;

/// The masks of one evaluation.
pub(super) struct Masks<'s> {
    /// A stand-in may keep a part of its secret to satisfy a constraint, so the secrets are searched for as well.
    pieces: HashSet<&'s [u8]>,
}

impl<'s> Masks<'s> {
    pub(super) fn new(secrets: &'s [String]) -> Self {
        Self { pieces: secrets.iter().flat_map(|secret| secret.as_bytes().windows(PIECE)).collect() }
    }

    /// A text with a mask for everything between the words that it shares with `other` at its start and its end.
    pub(super) fn text(&self, text: &str, other: &str) -> String {
        let [own, others] = [text, other].map(|it| it.split_inclusive([' ', '\n']).collect::<Vec<_>>());
        let is_same = |(own, other): &(&&str, &&str)| own == other;
        let start = own.iter().zip(&others).take_while(is_same).count();
        let end = own[start..].iter().rev().zip(others[start..].iter().rev()).take_while(is_same).count();
        let mask = if start + end == own.len() { String::new() } else { format!("{MASK} ") };
        let masked = [own[..start].concat(), mask, own[own.len() - end..].concat()].concat();
        self.without_pieces(if end == 0 && start < own.len() { masked.trim_end() } else { &masked })
    }

    /// An error's message. `other` is that of the same error with stand-ins, if they cause it too.
    pub(super) fn message(&self, message: &str, other: Option<&str>) -> String {
        let first = message.lines().next().unwrap_or_default();
        match other {
            Some(other) => self.text(message, other),
            // This quotes only source code.
            None if first.starts_with("Type constraint `") && first.ends_with("` violated.") => {
                first.to_owned()
            }
            None => HIDDEN.to_owned(),
        }
    }

    pub(super) fn diagnostics(&self, found: &Diagnostics, others: &Diagnostics) -> Diagnostics {
        let mut masked = Diagnostics::default();
        masked.extend(found.iter().map(|it| {
            let mut here = others.iter().filter(|other| other.place == it.place && other.code == it.code);
            let other = here.clone().find(|other| other.message == it.message).or_else(|| here.next());
            self.diagnostic(it, other)
        }));
        masked
    }

    fn diagnostic(&self, found: &Diagnostic, other: Option<&Diagnostic>) -> Diagnostic {
        let notes = found.notes.iter().zip(other.iter().flat_map(|it| &it.notes));
        let hints = found.hint.as_ref().zip(other.and_then(|it| it.hint.as_ref()));
        Diagnostic {
            message: self.message(&found.message, other.map(|it| it.message.as_str())),
            notes: notes.map(|(note, other)| self.text(note, other)).collect(),
            precise_code: other
                .and_then(|other| other.precise_code)
                .filter(|code| found.precise_code == Some(*code)),
            hint: hints.map(|(hint, other)| self.text(hint, other)),
            path: other.filter(|it| it.path == found.path).map_or_else(Path::root, |it| it.path.clone()),
            ..found.clone()
        }
    }

    fn without_pieces(&self, text: &str) -> String {
        let mut masked = String::with_capacity(text.len());
        let mut covered = None;
        for (at, character) in text.char_indices() {
            if text.as_bytes().get(at..at + PIECE).is_some_and(|piece| self.pieces.contains(piece)) {
                if covered.is_none_or(|end| end < at) {
                    masked.push_str(MASK);
                }
                covered = Some(at + PIECE);
            } else if covered.is_none_or(|end| end <= at) {
                masked.push(character);
            }
        }
        masked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_that_both_evaluations_have_are_shown() {
        let masks = Masks::new(&[]);
        assert_eq!(masks.text("Value: \"ab\"", "Value: \"bc\""), "Value: (secret)");
        assert_eq!(masks.text("x = a b c (line 1)", "x = b b d (line 1)"), "x = (secret) (line 1)");
        assert_eq!(masks.text("the same ", "the same "), "the same ");
        assert_eq!(masks.text("anything", ""), "(secret)");
    }

    #[test]
    fn a_part_of_a_secret_that_its_stand_in_kept_is_masked() {
        let secrets = ["correct horse battery stäple".to_owned()];
        let cut = "Value: \"correct horse battery stä...";
        assert_eq!(Masks::new(&secrets).text(cut, cut), "Value: \"(secret)...");
    }
}
