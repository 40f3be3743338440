//! Makes text from a plugin process safe to display.

use formwork_rules::is_invisible;
use std::fmt::Write as _;

/// Formats `text` as one line, truncated after `most` characters. Characters that a terminal would interpret
/// are escaped.
pub(crate) fn shown(text: &str, most: usize) -> String {
    let mut shown = String::with_capacity(text.len().min(most));
    for (count, letter) in text.trim_end().chars().enumerate() {
        if count == most {
            shown.push('…');
            break;
        }
        match letter {
            '\t' => shown.push(' '),
            _ if is_invisible(letter) => {
                let _ = write!(shown, "\\u{{{:x}}}", u32::from(letter));
            }
            _ => shown.push(letter),
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::shown;

    #[test]
    fn nothing_reaches_a_terminal_that_it_would_act_on() {
        assert_eq!(shown("a\u{1b}[2Jb\tc\u{202e}\n", 80), r"a\u{1b}[2Jb c\u{202e}");
    }

    #[test]
    fn a_long_text_is_cut() {
        assert_eq!(shown("abcdef", 3), "abc…");
        assert_eq!(shown("abc", 3), "abc");
    }
}
