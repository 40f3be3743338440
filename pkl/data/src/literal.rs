//! String literals of Pkl, as renderers, messages and code generators write them.

use std::fmt::Write as _;

/// A literal on one line, with the escapes of the ordinary delimiters.
pub fn plain(text: &str) -> String {
    let mut literal = String::with_capacity(text.len() + 2);
    literal.push('"');
    push_escaped(&mut literal, text, "\\", true);
    literal.push('"');
    literal
}

/// Returns a [`plain`] literal in which the characters that `as_code_point` selects are written as `\u{…}`.
pub fn with_code_points(text: &str, as_code_point: impl Fn(char) -> bool) -> String {
    let mut literal = String::with_capacity(text.len() + 2);
    literal.push('"');
    push_with_code_points(&mut literal, text, as_code_point);
    literal.push('"');
    literal
}

/// Appends the text between the quotes of [`with_code_points`].
pub fn push_with_code_points(literal: &mut String, text: &str, as_code_point: impl Fn(char) -> bool) {
    let mut start = 0;
    for (at, character) in text.char_indices().filter(|(_, character)| as_code_point(*character)) {
        push_escaped(literal, &text[start..at], "\\", true);
        _ = write!(literal, "\\u{{{:x}}}", u32::from(character));
        start = at + character.len_utf8();
    }
    push_escaped(literal, &text[start..], "\\", true);
}

/// A literal on one line, with custom delimiters if that saves escapes.
pub fn custom(text: &str) -> String {
    let pounds = pounds(text, &['"', '\\']);
    if pounds.is_empty() {
        return plain(text);
    }
    let escape = format!("\\{pounds}");
    let mut literal = format!("{pounds}\"");
    // `""` after the opening quote would read as the start of a multi-line literal.
    if text == "\"" {
        literal.push_str(&escape);
        literal.push('"');
    } else if let Some(rest) = text.strip_prefix("\"\"") {
        literal.push('"');
        literal.push_str(&escape);
        literal.push('"');
        push_control_escaped(&mut literal, rest, &escape);
    } else {
        push_control_escaped(&mut literal, text, &escape);
    }
    literal.push('"');
    literal.push_str(&pounds);
    literal
}

/// A literal of several lines, each beginning with `indent`.
pub fn multi_line(text: &str, indent: &str, custom_delimiters: bool) -> String {
    let pounds = if custom_delimiters { multi_line_pounds(text) } else { String::new() };
    let escape = format!("\\{pounds}");
    let mut literal = format!("{pounds}\"\"\"");
    for line in text.split('\n') {
        literal.push('\n');
        literal.push_str(indent);
        if pounds.is_empty() {
            push_line(&mut literal, line);
        } else {
            push_control_escaped(&mut literal, line, &escape);
        }
    }
    literal.push('\n');
    literal.push_str(indent);
    literal.push_str("\"\"\"");
    literal.push_str(&pounds);
    literal
}

/// Appends one line of a multi-line literal with ordinary delimiters, escaping every third quote in a row.
fn push_line(literal: &mut String, line: &str) {
    let mut rest = line;
    while let Some(at) = rest.find("\"\"\"") {
        push_escaped(literal, &rest[..at], "\\", false);
        literal.push_str("\"\"\\\"");
        rest = &rest[at + 3..];
    }
    push_escaped(literal, rest, "\\", false);
}

/// Appends text, escaping line breaks, tabs and backslashes, and double quotes too if `quotes` is set.
fn push_escaped(literal: &mut String, text: &str, escape: &str, quotes: bool) {
    push_with(literal, text, escape, |byte| byte == b'\\' || byte == b'"' && quotes);
}

/// Appends text, escaping only line breaks and tabs, as is enough between custom delimiters.
fn push_control_escaped(literal: &mut String, text: &str, escape: &str) {
    push_with(literal, text, escape, |_| false);
}

/// Appends text, writing `escape` before each line break, tab, and ASCII byte that `is_special` selects.
fn push_with(literal: &mut String, text: &str, escape: &str, is_special: impl Fn(u8) -> bool) {
    let mut rest = text;
    let is_escaped = |byte: u8| matches!(byte, b'\n' | b'\r' | b'\t') || is_special(byte);
    while let Some(at) = rest.bytes().position(is_escaped) {
        literal.push_str(&rest[..at]);
        literal.push_str(escape);
        literal.push(match rest.as_bytes()[at] {
            b'\n' => 'n',
            b'\r' => 'r',
            b'\t' => 't',
            special => char::from(special),
        });
        rest = &rest[at + 1..];
    }
    literal.push_str(rest);
}

/// The `#`s of a custom delimiter: one more than the longest run after any of `specials`, or none if the text has none.
fn pounds(text: &str, specials: &[char]) -> String {
    let longest = text
        .match_indices(specials)
        .map(|(at, special)| 1 + text[at + special.len()..].bytes().take_while(|&b| b == b'#').count())
        .max();
    "#".repeat(longest.unwrap_or(0))
}

/// As [`pounds`], but only three quotes in a row end a literal of several lines.
fn multi_line_pounds(text: &str) -> String {
    let after_quotes = text
        .match_indices("\"\"\"")
        .map(|(at, _)| text[at..].trim_start_matches('"'))
        .map(|rest| 1 + rest.bytes().take_while(|&b| b == b'#').count())
        .max();
    let backslashes = pounds(text, &['\\']);
    "#".repeat(after_quotes.unwrap_or(0).max(backslashes.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_custom_literal_has_as_many_pounds_as_it_needs() {
        for (text, literal) in [
            ("a", r#""a""#),
            ("\\", r##"#"\"#"##),
            ("\"", "#\"\\#\"\"#"),
            ("\"\"\"", r##"#""\#"""#"##),
            ("a\"", "#\"a\"\"#"),
            ("\"##", r####"###""##"###"####),
            ("a\t\\#", r###"##"a\##t\#"##"###),
        ] {
            assert_eq!(custom(text), literal);
        }
    }

    #[test]
    fn the_caller_selects_the_characters_that_are_written_as_code_points() {
        assert_eq!(with_code_points("a\"\\(b)\n", char::is_control), r#""a\"\\(b)\u{a}""#);
        assert_eq!(
            with_code_points("\n\r\té\u{e0041}\"", |character| !character.is_ascii()),
            r#""\n\r\t\u{e9}\u{e0041}\"""#
        );
        assert_eq!(with_code_points("", |_| true), r#""""#);
    }

    #[test]
    fn lines_escape_what_would_end_the_literal() {
        assert_eq!(multi_line("a\n\"\"\"b", "  ", false), "\"\"\"\n  a\n  \"\"\\\"b\n  \"\"\"");
        assert_eq!(multi_line("a\\\n\"\"\"#", "", true), "##\"\"\"\na\\\n\"\"\"#\n\"\"\"##");
        assert_eq!(multi_line("\n\"\"", " ", true), "\"\"\"\n \n \"\"\n \"\"\"");
    }
}
