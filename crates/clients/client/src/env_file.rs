//! Parses `.env` files: `KEY=value` lines, with optional `export`, quotes and `#` comments. Variables in values are not
//! expanded, so a `$` in a secret is safe. The rules are in `docs/reference/input-files.md`.

use formwork_diagnostics::FENCE_HINT;
use std::collections::BTreeMap;

/// A parsed env file.
#[derive(Debug, Default)]
pub struct EnvFile(BTreeMap<String, Variable>);

#[derive(Debug)]
struct Variable {
    value: String,
    line: usize,
    /// The value as it is written, with its quotes and escapes.
    written: String,
}

/// A syntax error. It does not quote the line, which may hold a secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
pub struct EnvFileError {
    /// The line, counted from 1.
    pub line: usize,
    /// The problem.
    pub reason: &'static str,
}

const NOT_CLOSED: &str = "the quote is not closed";

impl EnvFile {
    /// Parses the text of an env file. If a name is set twice, the last value wins, as in a shell.
    ///
    /// # Errors
    /// The first syntax error.
    pub fn parse(text: &str) -> Result<Self, EnvFileError> {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let mut variables = BTreeMap::new();
        let mut rest = text.as_str();
        let mut line = 1;
        while !rest.is_empty() {
            let invalid = move |reason| EnvFileError { line, reason };
            // Concatenated files have byte order marks in the middle.
            let first = first_line(rest).trim_start_matches('\u{feff}').trim();
            let mut end = first_line(rest).len();
            if !first.is_empty() && !first.starts_with('#') {
                let expected = if first.starts_with("```") { FENCE_HINT } else { "expected `KEY=value`" };
                let (name, _) = first_line(rest).split_once('=').ok_or(invalid(expected))?;
                let start = name.len() + 1;
                let name = variable_name(name).map_err(invalid)?;
                // A quoted value may span lines, so it is read from the rest of the text.
                let (value, length) = value_of(&rest[start..]).map_err(invalid)?;
                end = start + length;
                let written = rest[start..end].trim().to_owned();
                variables.insert(name.to_owned(), Variable { value, line, written });
                // Skip the rest of the value's last line, which can only be a comment.
                end += first_line(&rest[end..]).len();
            }
            line += rest[..end].matches('\n').count() + 1;
            rest = rest.get(end + 1..).unwrap_or_default();
        }
        Ok(Self(variables))
    }

    /// Each variable with its value.
    pub fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, variable)| (name.as_str(), variable.value.as_str()))
    }

    /// The value of a variable.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|variable| variable.value.as_str())
    }

    /// Warnings about values that may not be what their author meant. `is_used` selects the values to check.
    pub fn warnings(&self, is_used: impl Fn(&str) -> bool) -> Vec<String> {
        let used = self.0.iter().filter(|(_, variable)| is_used(&variable.value));
        used.filter_map(|(name, Variable { line, written, .. })| {
            let problem = if written.starts_with(['“', '‘', '„']) {
                "begins with a typographic quote, which is part of the value; use `\"` or `'`".to_owned()
            } else {
                let reference = self.reference_in(written)?;
                format!(
                    "contains {reference}, which is not expanded; write the value out, or put it in single quotes \
                     if it is meant literally"
                )
            };
            Some(format!("line {line}: `{name}` {problem}"))
        })
        .collect()
    }

    /// Describes the first `${…}`, or `$KEY` of this file, that a shell would expand. Only keys are quoted: anything
    /// else may be part of a secret.
    fn reference_in(&self, written: &str) -> Option<String> {
        if written.starts_with('\'') {
            return None;
        }
        written.match_indices('$').filter(|(at, _)| !written[..*at].ends_with('\\')).find_map(|(at, _)| {
            let after = &written[at + 1..];
            let braced = after.strip_prefix('{');
            let name = braced
                .unwrap_or(after)
                .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
                .next()?;
            if self.0.contains_key(name) {
                return Some(format!("a reference to `{name}`"));
            }
            braced.filter(|rest| rest.contains('}')).map(|_| "`${…}`".to_owned())
        })
    }
}

fn first_line(text: &str) -> &str {
    text.split_once('\n').map_or(text, |(line, _)| line)
}

/// The name in the text before `=`.
fn variable_name(text: &str) -> Result<&str, &'static str> {
    let text = text.trim_start_matches('\u{feff}').trim();
    let exported = text.strip_prefix("export").filter(|name| name.starts_with(char::is_whitespace));
    let name = exported.unwrap_or(text).trim_start();
    if name.is_empty() || name.contains(char::is_whitespace) {
        Err("expected a name without spaces before `=`")
    } else if formwork_core_model::name_problem(name).is_some() {
        Err("the name contains an invisible character")
    } else {
        Ok(name)
    }
}

/// Reads the value at the start of the text after `=`. Returns it with the number of bytes that it takes.
fn value_of(text: &str) -> Result<(String, usize), &'static str> {
    let line = first_line(text);
    let start = line.len() - line.trim_start().len();
    let (value, length) = match line[start..].chars().next() {
        Some('\'') => {
            let (value, _) = text[start + 1..].split_once('\'').ok_or(NOT_CLOSED)?;
            (value.to_owned(), value.len() + 2)
        }
        Some('"') => double_quoted(&text[start..])?,
        _ => {
            // `#` starts a comment only after whitespace, so `#fff` is a value.
            let comment =
                line.match_indices('#').find(|(at, _)| line[..*at].ends_with([' ', '\t', '\u{a0}']));
            let end = comment.map_or(line.len(), |(at, _)| at);
            return Ok((line[..end].trim().to_owned(), end));
        }
    };
    let after = first_line(&text[start + length..]).trim_start();
    if after.is_empty() || after.starts_with('#') {
        Ok((value, start + length))
    } else if text[start..start + length].contains('\n') {
        Err("the quote is not closed on this line, and there is text after the next quote")
    } else {
        Err("there is text after the closing quote")
    }
}

/// Reads a value in double quotes and decodes its escapes. Returns it with the number of bytes that it takes.
fn double_quoted(text: &str) -> Result<(String, usize), &'static str> {
    let mut value = String::new();
    let mut letters = text.char_indices().skip(1);
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return Ok((value, at + 1)),
            '\\' => match letters.next() {
                Some((_, 'n')) => value.push('\n'),
                Some((_, 'r')) => value.push('\r'),
                Some((_, 't')) => value.push('\t'),
                Some((_, '\n')) => {}
                Some((_, escaped @ ('"' | '\\' | '$'))) => value.push(escaped),
                Some((_, other)) => value.extend(['\\', other]),
                None => break,
            },
            other => value.push(other),
        }
    }
    Err(NOT_CLOSED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_a_value_is_read_with_every_line_end() {
        for (written, expected) in [
            ("\u{feff}# comment\n\nexport A=1", "1"),
            ("export\tA=1", "1"),
            ("A = two words # note", "two words"),
            ("A=prod\t# the environment", "prod"),
            ("A= # fill in later", ""),
            ("A=", ""),
            ("A=#fff", "#fff"),
            ("A=a=b#c", "a=b#c"),
            ("A=it's", "it's"),
            ("A='single # $X'", "single # $X"),
            ("A=\"a\\n\\\"b\\\" \\x\" # end", "a\n\"b\" \\x"),
            ("A=\"-----BEGIN-----\n# abc=\n\n-----END-----\"", "-----BEGIN-----\n# abc=\n\n-----END-----"),
            ("A='one\n two' # note", "one\n two"),
            ("A=\"one\\\ntwo\"", "onetwo"),
            ("A=1\nA=2", "2"),
        ] {
            for end in ["\n", "\r\n", "\r"] {
                let file = EnvFile::parse(&format!("{written}\nB=next").replace('\n', end)).expect(written);
                assert_eq!(
                    [file.get("A"), file.get("B")],
                    [Some(expected), Some("next")],
                    "{written:?} {end:?}"
                );
            }
        }
    }

    #[test]
    fn an_error_names_the_line_but_does_not_show_it() {
        for (text, expected) in [
            ("A='1\n2'\nsk-secret\n", "line 3: expected `KEY=value`"),
            ("A='x\nB=y", "line 1: the quote is not closed"),
            (
                "A=\"x\nB=\"y\"",
                "line 1: the quote is not closed on this line, and there is text after the next quote",
            ),
            ("A='x'y", "line 1: there is text after the closing quote"),
            ("A\u{200b}=1", "line 1: the name contains an invisible character"),
        ] {
            assert_eq!(EnvFile::parse(text).expect_err(text).to_string(), expected);
        }
    }

    #[test]
    fn a_reference_stays_literal_with_a_warning() {
        let warnings = |value: &str| {
            EnvFile::parse(&format!("BASE=shop\nA={value}\n")).expect(value).warnings(|_| true).join("\n")
        };
        for value in ["${BASE}-db", "$BASE", "\"x-$BASE\""] {
            assert!(warnings(value).starts_with("line 2: `A` contains a reference to `BASE`"), "{value}");
        }
        assert!(warnings("${canary}").starts_with("line 2: `A` contains `${…}`"));
        assert!(warnings("“prod”").contains("typographic quote"));
        for value in ["'${BASE}'", "\"\\$BASE\"", "pa$$word", "x # $BASE"] {
            assert_eq!(warnings(value), "", "{value}");
        }
        let file = EnvFile::parse("BASE=shop\nA=${BASE}-db").expect("valid");
        assert_eq!(file.get("A"), Some("${BASE}-db"));
        assert!(file.warnings(|value| value == "shop").is_empty());
    }
}
