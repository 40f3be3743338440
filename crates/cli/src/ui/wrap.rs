//! Breaks lines between words, so that a terminal does not break them inside one.

use super::text::columns;
use anstream::adapter::strip_str;

/// A word, with the number of spaces before it.
struct Word<'a> {
    gap: usize,
    text: &'a str,
}

/// The columns that a text takes without its colours.
pub(super) fn visible_columns(text: &str) -> usize {
    strip_str(text).map(columns).sum()
}

/// Breaks the lines that are wider than a screen, and indents their continuations. Without a screen, none is broken.
pub(super) fn lines(text: &str, screen: Option<usize>) -> String {
    let Some(screen) = screen else { return text.to_owned() };
    text.split('\n').map(|line| broken(line, screen)).collect::<Vec<_>>().join("\n")
}

/// Breaks one line. A phrase, which ends at a wider gap or with `·`, stays whole if a line can hold it.
fn broken(line: &str, screen: usize) -> String {
    if visible_columns(line) <= screen {
        return line.to_owned();
    }
    let body = line.trim_start_matches(' ');
    let mut used = line.len() - body.len();
    let indent = if used == 0 { 4 } else { used + 2 };
    let mut text = " ".repeat(used);
    for phrase in words(body).chunk_by(|last, next| next.gap == 1 && last.text != "·") {
        let length = phrase.iter().map(|word| visible_columns(word.text) + 1).sum::<usize>() - 1;
        for (at, word) in phrase.iter().enumerate() {
            let own = visible_columns(word.text);
            let needed = if at == 0 && indent + length <= screen { length } else { own };
            let mut gap = word.gap;
            if gap > 0 && used + gap + needed > screen {
                text.push('\n');
                used = 0;
                gap = indent.min(screen.saturating_sub(own));
            }
            text.push_str(&" ".repeat(gap));
            text.push_str(word.text);
            used += gap + own;
        }
    }
    text
}

fn words(line: &str) -> Vec<Word<'_>> {
    let mut words = Vec::new();
    let mut gap = 0;
    for text in line.split(' ') {
        if !text.is_empty() {
            words.push(Word { gap, text });
            gap = 0;
        }
        gap += 1;
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_breaks_between_its_counts() {
        let counts = "Plan   1 to create · \u{1b}[31m2 to delete\u{1b}[0m · 3 unchanged\n";
        assert_eq!(lines(counts, Some(46)), counts);
        assert_eq!(lines(counts, None), counts);
        assert_eq!(
            lines(counts, Some(38)),
            "Plan   1 to create · \u{1b}[31m2 to delete\u{1b}[0m ·\n    3 unchanged\n"
        );
    }

    #[test]
    fn a_sentence_breaks_between_its_words() {
        assert_eq!(lines("  drops the column 日本語", Some(22)), "  drops the column\n    日本語");
    }

    #[test]
    fn a_long_word_gives_up_its_indentation() {
        assert_eq!(lines("  id 123456789", Some(10)), "  id\n 123456789");
        assert_eq!(lines("  id 123456789", Some(1)), "  id\n123456789");
    }
}
