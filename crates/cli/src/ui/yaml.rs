//! A command's output on stdout, as YAML.

use super::json;
use formwork_rules::is_invisible;
use serde_json::Value;
use std::io;

/// Prints a document as YAML.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print(value: &Value) -> io::Result<()> {
    json::print_text(&render(value)?)
}

/// Renders YAML that has the same value and is safe for a terminal.
fn render(value: &Value) -> io::Result<String> {
    let yaml = |value: &Value| formwork_forma::wire::yaml(value).map_err(io::Error::other);
    let rendered = yaml(value)?;
    if !rendered.contains(must_be_escaped) {
        return Ok(rendered);
    }
    // Only a double-quoted string can hold an escape, and the renderer chooses the quotes. So each such string is rendered
    // as a word that the document does not contain, and put back afterwards.
    let mut marker = "escaped".to_owned();
    while rendered.contains(&marker) {
        marker.push('x');
    }
    let mut quoted = Vec::new();
    let masked = map_strings(value, &mut |text| {
        if !text.contains(must_be_escaped) || !yaml(&text.into())?.contains(must_be_escaped) {
            return Ok(text.to_owned());
        }
        quoted.push(double_quoted(text));
        Ok(format!("{marker}-{}", quoted.len() - 1))
    })?;
    let masked = yaml(&masked)?;
    let separator = format!("{marker}-");
    let mut pieces = masked.split(&separator);
    let mut safe = pieces.next().unwrap_or_default().to_owned();
    // The renderer keeps the order of the document.
    for (piece, text) in pieces.zip(&quoted) {
        safe.push_str(text);
        safe.push_str(piece.trim_start_matches(|letter: char| letter.is_ascii_digit()));
    }
    Ok(safe)
}

fn must_be_escaped(letter: char) -> bool {
    letter != '\n' && is_invisible(letter)
}

fn double_quoted(text: &str) -> String {
    let escaped = |letter: char| match u32::from(letter) {
        _ if !is_invisible(letter) => letter.to_string(),
        code @ ..=0xffff => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    };
    Value::from(text).to_string().chars().map(escaped).collect()
}

/// Replaces each key and each string, in the order of the document.
fn map_strings(value: &Value, replace: &mut dyn FnMut(&str) -> io::Result<String>) -> io::Result<Value> {
    match value {
        Value::String(text) => replace(text).map(Value::String),
        Value::Array(items) => items.iter().map(|item| map_strings(item, replace)).collect(),
        Value::Object(members) => {
            members.iter().map(|(key, member)| Ok((replace(key)?, map_strings(member, replace)?))).collect()
        }
        other => Ok(other.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn invisible_characters_are_escaped_and_read_back_unchanged() {
        let value = json!({
            "escaped-0": "co\u{ad}op \u{200b}\u{200e}",
            "key\u{202e}": ["two\n\tlines\u{e0041}\n", "plain\nlines", "\u{1b}[2J", "'\u{9b}\"", 1],
        });
        let rendered = render(&value).expect("rendered");
        assert!(rendered.starts_with("escaped-0: \"co\\u00adop \\u200b\\u200e\"\n"), "{rendered}");
        assert!(!rendered.contains(must_be_escaped), "{rendered:?}");
        let limits = formwork_formation::Limits::default();
        let read = formwork_formation::parse("", rendered.as_bytes(), &limits).expect("YAML");
        assert_eq!(read.value, value);
    }
}
