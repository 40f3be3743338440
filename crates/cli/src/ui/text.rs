//! Makes untrusted text, such as a server's message or a template's label, safe to print. Control characters are made
//! visible, and lines that must not wrap are truncated.

pub(crate) use formwork_core_model::wording::counted;
use formwork_diagnostics::{clean, width};
use formwork_rules::is_invisible;
pub(crate) use formwork_rules::shell_word;
use std::fmt::Write as _;

/// Cleans each line of a string, and keeps the line breaks.
pub(crate) fn lines(text: &str) -> String {
    text.split('\n').map(clean).collect::<Vec<_>>().join("\n")
}

/// The width of a string in terminal columns.
pub(crate) fn columns(text: &str) -> usize {
    text.chars().map(width).sum()
}

/// The width of the terminal that a stream leads to; `None` for a pipe or a file.
pub(crate) fn terminal_width(stream: impl std::os::fd::AsFd) -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(stream).ok()?;
    Some(usize::from(size.ws_col)).filter(|width| *width > 0)
}

/// Truncates a string to at most `most` columns, ending with `…` if it was cut.
pub(crate) fn fitted(text: &str, most: usize) -> String {
    if columns(text) <= most {
        return text.to_owned();
    }
    let mut left = most.saturating_sub(1);
    let mut cut: String = text
        .chars()
        .take_while(|&letter| {
            let fits = width(letter) <= left;
            left = left.saturating_sub(width(letter));
            fits
        })
        .collect();
    if most > 0 {
        cut.push('…');
    }
    cut
}

/// The number of names that fit in `most` columns as a list; at least one, if there is any.
pub(crate) fn count_fitting(names: &[&str], most: usize) -> usize {
    let mut used = 0;
    let fitting = names.iter().take_while(|name| {
        used += columns(name) + 2;
        used <= most + 2
    });
    fitting.count().max(1).min(names.len())
}

/// Lists as many names as fit in `most` columns, at least one, and counts the others.
pub(crate) fn listed(names: &[&str], most: usize) -> String {
    let (shown, others) = names.split_at(count_fitting(names, most));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    shown.join(", ") + &more
}

/// Escapes the characters in JSON text that a terminal would act on; JSON itself escapes only those below U+0020. JSON
/// is ASCII outside its strings, so each such character is inside one, where an escape is valid.
pub(crate) fn json(text: String) -> String {
    escape_in_json(text, |letter| letter >= ' ' && is_invisible(letter))
}

/// Escapes the chosen characters in JSON text. Each must be one that can occur only in a string.
pub(crate) fn escape_in_json(text: String, needs_escape: fn(char) -> bool) -> String {
    if !text.chars().any(needs_escape) {
        return text;
    }
    let mut safe = String::with_capacity(text.len() + 16);
    for letter in text.chars() {
        if needs_escape(letter) {
            for unit in letter.encode_utf16(&mut [0; 2]) {
                let _ = write!(safe, "\\u{unit:04x}");
            }
        } else {
            safe.push(letter);
        }
    }
    safe
}

/// Pads a string to a width in terminal columns. The padding of `format!` counts characters instead.
pub(crate) fn padded(text: &str, width: usize) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(columns(text))))
}

/// Each count that is not zero, followed by its words, as in `2 changed`.
pub(crate) fn nonzero<T: Default + PartialEq + std::fmt::Display>(
    counts: impl IntoIterator<Item = (T, &'static str)>,
) -> Vec<String> {
    let counts = counts.into_iter().filter(|(count, _)| *count != T::default());
    counts.map(|(count, words)| format!("{count} {words}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_terminal_would_act_on_is_shown_instead() {
        assert_eq!(lines("a\u{1b}[2Jb\r\nc\u{9b}1md"), "a␛[2Jb␍\nc\u{fffd}1md");
    }

    #[test]
    fn a_text_is_cut_at_columns_not_at_characters() {
        assert_eq!(fitted("abc", 3), "abc");
        assert_eq!(fitted("abcd", 3), "ab…");
        assert_eq!(fitted("日本語", 5), "日本…");
        assert_eq!(fitted("日本語", 4), "日…");
        assert_eq!(fitted("abc", 0), "");
    }

    #[test]
    fn a_list_counts_the_names_that_do_not_fit() {
        assert_eq!(listed(&["ab", "cd", "ef"], 10), "ab, cd, ef");
        assert_eq!(listed(&["ab", "cd", "ef"], 9), "ab, cd and 1 more");
        assert_eq!(listed(&["ab", "cd"], 0), "ab and 1 more");
        assert_eq!(listed(&[], 9), "");
    }

    #[test]
    fn json_stays_the_same_value() {
        let value = serde_json::json!({"a\u{9b}": "\u{1b}[1m \u{202e} \u{e0041} é 日"});
        let text = json(value.to_string());
        assert!(!text.chars().any(|letter| letter.is_control() || is_invisible(letter)), "{text:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).expect("JSON"), value);
    }
}
