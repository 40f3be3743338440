//! The query parser.

use super::fields::{Field, Values, Vocabulary};
use super::{Pattern, Query, Sign, Term};
use crate::error::ControlError;
use formwork_core_model::{Diagnostic, ErrorCode, Path, SourceRange, Suggest};
use std::ops::Range;

/// The maximum length of a query, in bytes.
const MAX_QUERY_BYTES: usize = 4096;
/// The maximum number of terms in a query.
const MAX_TERMS: usize = 64;
/// The maximum number of `*` wildcards in a value.
const MAX_WILDCARDS: usize = 16;
/// The file name that diagnostics use for a query.
const FILE: &str = "query";

/// An error in the text of a query.
#[derive(Debug)]
pub(super) struct SyntaxError {
    pub(super) at: Range<usize>,
    message: String,
    hint: Option<String>,
    note: Option<String>,
}

impl SyntaxError {
    fn new(at: Range<usize>, message: impl Into<String>) -> Self {
        Self { at, message: message.into(), hint: None, note: None }
    }

    fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// Converts the error to a diagnostic that is located in the query `text`.
    pub(super) fn located_in(self, text: &str) -> ControlError {
        let message = "The query is invalid.";
        let (line, column) = position(text, self.at.start);
        let (end_line, end_column) = position(text, self.at.end);
        let place = SourceRange { file: FILE.into(), line, column, end_line, end_column };
        let mut diagnostic = Diagnostic::error(ErrorCode::InvalidQuery, Path::default(), self.message);
        diagnostic.hint = self.hint;
        diagnostic.notes.extend(self.note);
        ControlError::validation(message).with_diagnostics([diagnostic.at(Some(place))])
    }
}

/// Converts a byte offset to a line and column, counted in characters from 1.
fn position(text: &str, at: usize) -> (u32, u32) {
    let before = text.get(..at).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    let number = |count: usize| u32::try_from(count + 1).unwrap_or(u32::MAX);
    (number(before.matches('\n').count()), number(line.chars().count()))
}

/// Parses terms up to the end of the text, and stops at the first error.
pub(super) fn parse(text: &str, vocabulary: &'static Vocabulary) -> Result<Query, SyntaxError> {
    if text.len() > MAX_QUERY_BYTES {
        let message =
            format!("A query can have at most {MAX_QUERY_BYTES} bytes; this one has {}", text.len());
        return Err(SyntaxError::new(0..0, message));
    }
    let mut parser = Parser { text, at: 0, vocabulary };
    let mut terms = Vec::new();
    loop {
        parser.skip(char::is_whitespace);
        let start = parser.at;
        if parser.peek().is_none() {
            return Ok(Query { terms });
        }
        if terms.len() == MAX_TERMS {
            return Err(SyntaxError::new(
                start..text.len(),
                format!("A query can have at most {MAX_TERMS} terms"),
            ));
        }
        terms.push(parser.term()?);
    }
}

struct Parser<'q> {
    text: &'q str,
    at: usize,
    vocabulary: &'static Vocabulary,
}

impl Parser<'_> {
    fn peek(&self) -> Option<char> {
        self.text[self.at..].chars().next()
    }

    fn next(&mut self) -> Option<char> {
        let next = self.peek()?;
        self.at += next.len_utf8();
        Some(next)
    }

    fn skip(&mut self, skips: impl Fn(char) -> bool) {
        while self.peek().is_some_and(&skips) {
            self.next();
        }
    }

    /// Parses `field:value`, with an optional sign.
    fn term(&mut self) -> Result<Term, SyntaxError> {
        let sign = match self.peek() {
            Some('-') => Sign::Excluded,
            _ => Sign::Wanted,
        };
        if let Some('+' | '-') = self.peek() {
            self.next();
        }
        let start = self.at;
        self.skip(|letter| letter != ':' && !letter.is_whitespace());
        let at = start..self.at;
        let name = &self.text[at.clone()];
        if self.peek() != Some(':') {
            return Err(self.no_field(name, at));
        }
        let field = self.field(name, at)?;
        self.next();
        let start = self.at;
        let pattern = if self.peek() == Some('"') { self.quoted()? } else { self.bare(field.name)? };
        let at = start..self.at;
        check(field, &pattern, at)?;
        Ok(Term { field: field.name, sign, pattern })
    }

    /// The error for a word that is not of the form `field:value`.
    fn no_field(&self, word: &str, at: Range<usize>) -> SyntaxError {
        let error = SyntaxError::new(at, format!("`{word}` names no field: a term is `field:value`"));
        let error = match word {
            "AND" | "and" => error.hint("all fields must match anyway: leave it out"),
            "OR" | "or" => error.hint("terms of the same field are alternatives: `stack:a stack:b`"),
            "NOT" | "not" => error.hint("a `-` before a term excludes: `-stack:a`"),
            _ => error,
        };
        SyntaxError { note: Some(self.fields_note()), ..error }
    }

    /// Looks a field up by its name. Fails for one that is unknown or cannot be queried.
    fn field(&self, name: &str, at: Range<usize>) -> Result<&'static Field, SyntaxError> {
        if let Some(field) = self.vocabulary.fields.iter().find(|field| field.name == name) {
            return match field.values {
                Values::Fixed(why) => {
                    Err(SyntaxError::new(at, format!("`{name}` cannot be used in this query: {why}")))
                }
                _ => Ok(field),
            };
        }
        let message = format!("there is no field `{name}` of {}", self.vocabulary.about);
        let names = self.vocabulary.fields.iter().map(|field| field.name);
        let hint = Suggest::default().hint(name, names);
        Err(SyntaxError { hint, note: Some(self.fields_note()), ..SyntaxError::new(at, message) })
    }

    fn fields_note(&self) -> String {
        let known = self.vocabulary.fields.iter().filter(|field| !matches!(field.values, Values::Fixed(_)));
        format!("fields: {}", known.map(|field| field.name).collect::<Vec<_>>().join(", "))
    }

    /// Parses a quoted value, which has no wildcards.
    fn quoted(&mut self) -> Result<Pattern, SyntaxError> {
        let start = self.at;
        self.next();
        let mut value = String::new();
        loop {
            match self.next() {
                Some('"') => break,
                Some('\\') => match self.next() {
                    Some(letter) => value.push(letter),
                    None => return Err(self.unclosed(start)),
                },
                Some(letter) => value.push(letter),
                None => return Err(self.unclosed(start)),
            }
        }
        match self.peek() {
            Some(letter) if !letter.is_whitespace() => {
                let message = format!("unexpected `{letter}` after a quoted value");
                let at = self.at..self.at + letter.len_utf8();
                Err(SyntaxError::new(at, message).hint(r#"a quote within quotes is `\"`"#))
            }
            _ => Ok(Pattern { parts: vec![value] }),
        }
    }

    fn unclosed(&self, start: usize) -> SyntaxError {
        SyntaxError::new(start..self.text.len(), "this quote is not closed")
    }

    /// Parses an unquoted value, which ends at the next white space.
    fn bare(&mut self, field: &str) -> Result<Pattern, SyntaxError> {
        let start = self.at;
        let mut parts = vec![String::new()];
        while let Some(letter) = self.peek().filter(|letter| !letter.is_whitespace()) {
            let here = self.at;
            self.next();
            let letter = match letter {
                '*' => {
                    parts.push(String::new());
                    continue;
                }
                '\\' => self.next().ok_or_else(|| {
                    SyntaxError::new(here..self.text.len(), r"nothing follows this `\`")
                        .hint(r"for a literal backslash, write `\\`")
                })?,
                '?' => {
                    return Err(SyntaxError::new(here..self.at, "`?` is not a wildcard in queries")
                        .hint(r"`*` matches any text; for a literal question mark, write `\?`"));
                }
                '"' => {
                    return Err(SyntaxError::new(here..self.at, "unexpected quote inside a value")
                        .hint(r#"quote all of the value, or write `\"`"#));
                }
                letter => letter,
            };
            if let Some(part) = parts.last_mut() {
                part.push(letter);
            }
        }
        let pattern = Pattern { parts };
        let at = start..self.at;
        if at.is_empty() {
            return Err(SyntaxError::new(at, format!("`{field}:` has no value"))
                .hint(format!("for an empty value, write `{field}:\"\"`")));
        }
        if pattern.is_anything() {
            return Err(SyntaxError::new(at, "a `*` alone matches everything").hint("leave the term out"));
        }
        if pattern.wildcard_count() > MAX_WILDCARDS {
            return Err(SyntaxError::new(at, format!("a value can have at most {MAX_WILDCARDS} `*`")));
        }
        Ok(pattern)
    }
}

/// Checks that a pattern matches at least one of the values that a field allows.
fn check(field: &Field, pattern: &Pattern, at: Range<usize>) -> Result<(), SyntaxError> {
    let Values::OneOf(values) = field.values else { return Ok(()) };
    if values.iter().any(|value| pattern.matches(value)) {
        return Ok(());
    }
    let name = field.name;
    let error = match pattern.exactly() {
        Some(value) => SyntaxError::new(at, format!("`{name}` cannot be `{value}`")),
        None => SyntaxError::new(at, format!("no value of `{name}` matches this pattern")),
    };
    let hint = pattern.exactly().and_then(|value| Suggest::default().hint(value, values.iter().copied()));
    Err(SyntaxError { hint, note: Some(format!("values: {}", values.join(", "))), ..error })
}
