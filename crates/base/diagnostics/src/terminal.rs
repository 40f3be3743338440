//! Makes text safe to print on a terminal, and measures it.

use formwork_rules::is_invisible;
use unicode_width::UnicodeWidthChar as _;

/// Returns the text as one line that is safe to print. Control characters and other invisible ones are
/// replaced with visible symbols, and a tab with four spaces.
pub fn clean(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        push_visible(&mut out, character);
    }
    out
}

/// Appends the printable form of a character and returns its width in columns.
pub(crate) fn push_visible(out: &mut String, character: char) -> usize {
    match character {
        '\t' => {
            out.push_str("    ");
            return 4;
        }
        '\u{0}'..='\u{1f}' => out.extend(char::from_u32(0x2400 + u32::from(character))),
        '\u{7f}' => out.push('\u{2421}'),
        _ if is_invisible(character) => out.push('\u{fffd}'),
        other => {
            out.push(other);
            return width(other);
        }
    }
    1
}

/// Returns the number of terminal columns that a character occupies. A control character counts as one, like the
/// symbol that [`clean`] shows in its place.
pub fn width(character: char) -> usize {
    character.width().unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_width(characters: &str, columns: usize) {
        for character in characters.chars() {
            assert_eq!(width(character), columns, "{character:?}");
        }
    }

    #[test]
    fn invisible_characters_are_replaced_and_joiners_stay() {
        assert_eq!(clean("a\u{1b}\u{61c}\u{200b}\u{e0041}"), "a␛\u{fffd}\u{fffd}\u{fffd}");
        assert_eq!(clean("👩\u{200d}🚀"), "👩\u{200d}🚀");
    }

    #[test]
    fn east_asian_characters_and_emoji_are_two_columns_wide() {
        assert_width("漢あ한Ａ￥\u{20000}😀🤖🚀✅⭐🪣", 2);
    }

    #[test]
    fn combining_marks_and_joiners_have_no_width() {
        assert_width("\u{301}\u{200b}\u{200d}\u{fe0f}\u{5b0}\u{e31}\u{20d7}\u{3099}", 0);
    }

    #[test]
    fn letters_symbols_and_controls_are_one_column_wide() {
        assert_width("aäЖｱ…→✓\u{241b}\u{fffd}\u{1b}", 1);
    }
}
