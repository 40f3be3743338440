//! Masks the parts of errors, warnings and traces that depend on secret variables.
//!
//! A word is shown only if the evaluation with dummy values has it too.

use crate::{FormaError, detail_of};
use formwork_core_model::setting_names::is_only_credential;
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, Path};
use formwork_secret::may_be_word;
use pkl_core::{Detail, DetailedError};
use std::collections::HashSet;

const MASK: &str = "(secret)";

/// The message of a problem that only the real value causes.
const HIDDEN: &str =
    "The value of a secret variable causes a problem here. The message is hidden, since it may show it";

/// The length of the pieces of a secret that are searched for, in bytes.
const PIECE: usize = 8;

/// The masks of one evaluation.
pub(super) struct Masks<'s> {
    /// A dummy value may keep a part of its secret to satisfy a constraint, so the secrets are searched for as well.
    pieces: HashSet<&'s [u8]>,
}

impl<'s> Masks<'s> {
    pub(super) fn new(secrets: &'s [String]) -> Self {
        Self { pieces: secrets.iter().flat_map(|secret| secret.as_bytes().windows(PIECE)).collect() }
    }

    /// A text with a mask for everything between the words that it shares with `other` at its start and its end.
    pub(super) fn text(&self, text: &str, other: &str) -> String {
        let [own, others] = [text, other].map(|text| text.split_inclusive([' ', '\n']).collect::<Vec<_>>());
        let is_same = |(own, other): &(&&str, &&str)| own == other;
        let start = own.iter().zip(&others).take_while(is_same).count();
        let end = own[start..].iter().rev().zip(others[start..].iter().rev()).take_while(is_same).count();
        let mask = if start + end == own.len() { String::new() } else { format!("{MASK} ") };
        let masked = [own[..start].concat(), mask, own[own.len() - end..].concat()].concat();
        self.without_pieces(if end == 0 && start < own.len() { masked.trim_end() } else { &masked })
    }

    /// [`Self::text`] for each line by itself, if `other` has as many.
    pub(super) fn lines(&self, text: &str, other: &str) -> String {
        let [own, others] = [text, other].map(|text| text.split('\n').collect::<Vec<_>>());
        if own.len() != others.len() {
            return self.text(text, other);
        }
        own.iter().zip(others).map(|(line, other)| self.text(line, other)).collect::<Vec<_>>().join("\n")
    }

    /// An error's message. `other` is that of the same error with dummy values, if they cause it too.
    fn message(&self, message: &str, detail: Option<&DiagnosticDetail>, other: Option<&str>) -> String {
        match other {
            Some(other) => self.text(message, other),
            // Its first line quotes only source code.
            None if detail == Some(&DiagnosticDetail::ViolatedConstraint) => first_line(message).to_owned(),
            None => HIDDEN.to_owned(),
        }
    }

    /// A hint, which is shown only if the error with dummy values has one too.
    fn hint(&self, hint: Option<&str>, other: Option<&str>) -> Option<String> {
        Some(self.text(hint?, other?))
    }

    /// Masks the error that has ended an evaluation. `other` is the same error with dummy values.
    pub(super) fn mask_error(&self, error: &mut DetailedError, other: Option<&DetailedError>) {
        let message = self.message(
            &error.message,
            detail_of(error).as_ref(),
            other.map(|other| other.message.as_str()),
        );
        // A detail repeats the names in the first line, and hints are made from it.
        if first_line(&message) != first_line(&error.message) {
            error.detail =
                if other.is_some() { error.detail().and_then(masked_detail).map(Box::new) } else { None };
        }
        error.message = message;
        error.hint = self.hint(error.hint.as_deref(), other.and_then(|other| other.hint.as_deref()));
        error.advice = self.hint(error.advice.as_deref(), other.and_then(|other| other.advice.as_deref()));
    }

    /// Masks each diagnostic by comparing it with its counterpart in `others`, the evaluation with dummy values.
    pub(super) fn diagnostics(&self, found: &Diagnostics, others: &Diagnostics) -> Diagnostics {
        let mut masked = Diagnostics::default();
        masked.extend(found.iter().map(|diagnostic| {
            // The counterpart has the same location and code, and preferably the same message.
            let mut here = others
                .iter()
                .filter(|other| other.place == diagnostic.place && other.code == diagnostic.code);
            let other =
                here.clone().find(|other| other.message == diagnostic.message).or_else(|| here.next());
            self.diagnostic(diagnostic, other)
        }));
        masked
    }

    /// Masks one diagnostic, keeping only the parts that its counterpart `other` has too.
    fn diagnostic(&self, found: &Diagnostic, other: Option<&Diagnostic>) -> Diagnostic {
        let notes = found.notes.iter().zip(other.iter().flat_map(|other| &other.notes));
        let message =
            self.message(&found.message, found.detail.as_ref(), other.map(|other| other.message.as_str()));
        Diagnostic {
            detail: if message == found.message {
                found.detail.clone()
            } else if other.is_some() {
                found.detail.as_ref().map(without_names)
            } else {
                None
            },
            message,
            notes: notes.map(|(note, other)| self.text(note, other)).collect(),
            precise_code: other
                .and_then(|other| other.precise_code)
                .filter(|code| found.precise_code == Some(*code)),
            hint: self.hint(found.hint.as_deref(), other.and_then(|other| other.hint.as_deref())),
            path: other
                .filter(|other| other.path == found.path)
                .map_or_else(Path::root, |other| other.path.clone()),
            ..found.clone()
        }
    }

    /// Replaces each run of text that matches pieces of a secret with one mask.
    fn without_pieces(&self, text: &str) -> String {
        let mut masked = String::with_capacity(text.len());
        // The end of the latest match.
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

/// An error without the values of the environment variables that are named like credentials. Only their names tell, since a
/// forma that fails does not show which of them it uses as secrets.
pub(super) fn without_credentials(mut error: FormaError, environment: &[(&str, &str)]) -> FormaError {
    let credentials =
        environment.iter().filter(|(name, value)| is_only_credential(name) && !may_be_word(value));
    let secrets: Vec<String> = credentials.map(|&(_, value)| value.to_owned()).collect();
    let masks = Masks::new(&secrets);
    match &mut error {
        FormaError::Evaluate(error) => {
            let plain = error.clone();
            masks.mask_error(error, Some(&plain));
        }
        FormaError::Invalid(invalid) => {
            let plain = std::mem::take(&mut invalid.found);
            invalid.found.extend(plain.iter().map(|found| masks.diagnostic(found, Some(found))));
        }
        FormaError::NotAForma | FormaError::Vocabulary { .. } => {}
    }
    error
}

/// The kind of an error without its names. `validate` needs the kind to know that no lookup can have caused the error.
fn masked_detail(detail: &Detail) -> Option<Detail> {
    let is_null = |name: &str| name == "Null";
    Some(match detail {
        Detail::UnknownMember { owner: Some(owner), .. } if is_null(&owner.name) => return None,
        Detail::WrongType { expected, actual } if is_null(expected) || is_null(actual) => return None,
        Detail::UnknownMember { .. }
        | Detail::UnknownType { .. }
        | Detail::UnknownImport { .. }
        | Detail::UnknownModule { .. } => Detail::UnknownType { name: MASK.into() },
        Detail::WrongType { .. } => Detail::WrongType { expected: MASK.into(), actual: MASK.into() },
        Detail::DuplicateMember { .. } => Detail::DuplicateMember { name: MASK.into() },
        Detail::UndefinedProperty { .. } => Detail::UndefinedProperty { name: MASK.into() },
        _ => return None,
    })
}

/// The detail of a diagnostic with its names masked.
fn without_names(detail: &DiagnosticDetail) -> DiagnosticDetail {
    match *detail {
        DiagnosticDetail::UndefinedProperty { .. } => {
            DiagnosticDetail::UndefinedProperty { name: MASK.into() }
        }
        DiagnosticDetail::Variable { is_given, is_missing, .. } => {
            DiagnosticDetail::Variable { name: MASK.into(), is_given, is_missing }
        }
        DiagnosticDetail::MisspeltName { .. } => DiagnosticDetail::UnknownName,
        DiagnosticDetail::MissingInStack { .. } => DiagnosticDetail::MissingInStack { stack: MASK.into() },
        _ => detail.clone(),
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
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
    fn the_lines_between_two_secrets_are_shown() {
        let masked = Masks::new(&[]).lines("a: x\nb: 1\nc: y", "a: p\nb: 1\nc: q");
        assert_eq!(masked, "a: (secret)\nb: 1\nc: (secret)");
    }

    #[test]
    fn a_masked_name_does_not_stay_in_the_detail() {
        let error = |name: &str| {
            let module = pkl_core::ModuleSource::text(format!("a = read(\"prop:{name}\")"));
            let evaluator = pkl_core::Evaluator::builder().build();
            evaluator.detailed_session(&module, |session| session.export(session.module())).unwrap_err()
        };
        let masks = Masks::new(&[]);
        let mut same = error("zone");
        masks.mask_error(&mut same, Some(&error("zone")));
        assert_eq!(same, error("zone"));

        let mut secret = error("hunter2");
        masks.mask_error(&mut secret, Some(&error("stand-in")));
        assert_eq!((secret.message.as_str(), secret.detail()), ("Cannot find resource (secret)", None));
    }

    #[test]
    fn a_masked_error_keeps_its_kind() {
        let module = pkl_core::ModuleSource::text("a = new Dynamic {}.password");
        let evaluator = pkl_core::Evaluator::builder().build();
        let plain =
            evaluator.detailed_session(&module, |session| session.export(session.module())).unwrap_err();
        let secrets = ["my-password-1".to_owned()];
        let mut masked = plain.clone();
        Masks::new(&secrets).mask_error(&mut masked, Some(&plain));
        assert!(masked.message.starts_with("Cannot find property `(secret)`"), "{}", masked.message);
        assert_eq!(masked.detail(), Some(&Detail::UnknownType { name: MASK.into() }));
    }

    #[test]
    fn a_part_of_a_secret_that_its_dummy_value_kept_is_masked() {
        let secrets = ["correct horse battery stäple".to_owned()];
        let cut = "Value: \"correct horse battery stä...";
        assert_eq!(Masks::new(&secrets).text(cut, cut), "Value: \"(secret)...");
    }
}
