//! The error of an MCP tool, and its conversion to the JSON that the assistant reads.

use crate::limit;
use formwork_api::Detail;
use formwork_api::view::Refusal;
use formwork_model::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The hint for an error that the confinement has caused. It is for the [person](Audience::Person), wherever it stands.
pub const CONFINED_HINT: &str = "a forma reads only the project's files, and the variables that the person passes to \
     `formwork mcp --env`. For anything else, the person can use the command line";

/// The reader for whom the flags in a text are meant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    /// The text was written for the command line, so an assistant may take its flags for arguments of a tool.
    #[default]
    Anyone,
    /// The text says itself that only the person can use its flags.
    Person,
}

/// The reason that a tool failed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Failure {
    /// The code; `explain` has its page.
    pub code: String,
    /// One or two sentences.
    pub message: String,
    /// The next step.
    pub hint: Option<String>,
    /// The errors in the source.
    pub errors: Vec<Detail>,
    /// The warnings, which may say why it failed.
    pub warnings: Vec<Detail>,
    /// Further facts, such as the dependents of a resource.
    pub facts: Option<Box<Value>>,
    /// The kind of refusal, if the server has named one.
    pub refusal: Option<Refusal>,
    /// The reader for whom the flags in its message, its hint and its errors are meant.
    pub audience: Audience,
}

impl Failure {
    /// A failure with only a code and a message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code: code.as_str().to_owned(), message: message.into(), ..Self::default() }
    }

    /// Adds the next step.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// Adds a next step that only the person can take.
    pub(crate) fn hint_for_person(self, hint: Option<String>) -> Self {
        Self { hint, audience: Audience::Person, ..self }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ValidationFailed, message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ResourceNotFound, message)
    }

    /// The failure for a response of the Formwork server that cannot be decoded.
    pub(crate) fn unexpected() -> Self {
        Self::new(ErrorCode::InternalError, "The server's response has an unexpected form.")
    }

    /// The document of a tool error.
    pub(crate) fn document(&self) -> Value {
        let hint = tool_hint(&self.code).or(self.hint.as_deref());
        let mut document = limit::without_empty(json!({
            "code": self.code,
            "message": reworded(&self.message, self.refusal),
            "hint": hint,
            "note": flag_note(self.audience, [Some(&*self.message), hint]),
            "facts": self.facts,
            "warnings": problems(&self.warnings, 5),
        }));
        if !self.errors.is_empty() {
            let errors = self.errors.iter().map(|error| problem(self.audience, error)).collect();
            document = limit::first(document, "errors", errors, "fix these, and call again");
        }
        document
    }
}

/// Replaces the server's message for an invalid source, which calls every source a template. Others stay as they are.
pub(crate) fn reworded(message: &str, refusal: Option<Refusal>) -> &str {
    if refusal == Some(Refusal::InvalidSource) { "The source is invalid." } else { message }
}

/// A note that flags are not arguments of tools, if one of the texts names a flag and is not addressed to the person.
pub(crate) fn flag_note(audience: Audience, texts: [Option<&str>; 2]) -> Option<&'static str> {
    if audience == Audience::Person {
        return None;
    }
    let is_flag =
        |word: &str| word.strip_prefix("--").is_some_and(|name| name.starts_with(char::is_alphabetic));
    let has_flag = |text: &str| text.split([' ', '`']).any(is_flag);
    texts
        .into_iter()
        .flatten()
        .any(has_flag)
        .then_some("Flags are for the person's command line, not for tools.")
}

/// The next step in terms of tools, where the CLI's hint names a flag.
pub(crate) fn tool_hint(code: &str) -> Option<&'static str> {
    Some(match code {
        "DRIFTED" => {
            "call `drift` for the edits that keep the changes. Only if the person wants them undone, call `plan` with \
             `overwrite_drift`"
        }
        "PLAN_OUTDATED" => "call `plan` again",
        "APPROVAL_REQUIRED" => "call `plan` again; `apply` then submits the plan for review",
        "OPERATION_IN_PROGRESS" => "wait for it with `get_operation`, then call `plan` again",
        _ => return None,
    })
}

/// Converts an error or a warning in a source to JSON, with a note about flags unless the `audience` is the person.
fn problem(audience: Audience, detail: &Detail) -> Value {
    // A `Detail` is the API's type, and has no member for an audience.
    let hint_for_anyone = detail.hint.as_deref().filter(|hint| *hint != CONFINED_HINT);
    limit::without_empty(json!({
        "file": detail.file,
        "line": detail.line,
        "column": detail.column,
        "path": detail.line.is_none().then_some(&detail.path),
        "code": detail.precise_code().or(detail.code.as_deref()),
        "message": detail.message,
        "hint": detail.hint,
        "note": flag_note(audience, [Some(&*detail.message), hint_for_anyone]),
        "notes": detail.notes,
    }))
}

/// The first of some errors or warnings, and how many more there are.
pub(crate) fn problems(details: &[Detail], most: usize) -> Vec<Value> {
    let mut shown: Vec<Value> =
        details.iter().take(most).map(|detail| limit::item(problem(Audience::Anyone, detail))).collect();
    if details.len() > most {
        shown.push(format!("… and {} more", details.len() - most).into());
    }
    shown
}

/// All of some errors or warnings.
pub(crate) fn all_problems<'a>(details: impl IntoIterator<Item = &'a Detail>) -> Vec<Value> {
    details.into_iter().map(|detail| problem(Audience::Anyone, detail)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_gets_a_note_unless_the_text_is_for_the_person() {
        let has_note = |failure: Failure| failure.document().get("note").is_some();
        let failure = || Failure::invalid("It cannot be done.");
        assert!(has_note(failure().hint("ask the person to pass `--force`")));
        assert!(!has_note(failure().hint_for_person(Some("someone can pass `--force`".to_owned()))));

        let confined = Detail { hint: Some(CONFINED_HINT.to_owned()), ..Detail::default() };
        assert_eq!(problem(Audience::Anyone, &confined).get("note"), None);
    }
}
