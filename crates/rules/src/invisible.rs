//! Characters that a reader cannot see.

/// Returns whether a character is unsafe to show as it is: a control character (including tab and line feed), a line or
/// paragraph separator, a mark of direction, a filler, or a format character without width.
///
/// Combining marks, variation selectors and [joiners](is_joiner) are not included, because ordinary text needs them.
/// Names with one of these characters are rejected, so a longer list can make a stored name invalid.
pub fn is_invisible(character: char) -> bool {
    character.is_control()
        || matches!(character,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff9}'..='\u{fffb}'
            | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e007f}')
}

/// Returns whether a character is the zero-width joiner or non-joiner. They shape Persian and Indic letters and combine
/// emoji, and are invisible anywhere else.
pub fn is_joiner(character: char) -> bool {
    matches!(character, '\u{200c}' | '\u{200d}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_marks_of_direction_and_characters_without_width_are_invisible() {
        let controls = "\0\t\n\u{1b}\u{7f}\u{85}\u{9b}\u{2028}\u{2029}";
        let directions = "\u{61c}\u{200e}\u{200f}\u{202a}\u{202e}\u{2066}\u{2069}";
        let without_width = "\u{ad}\u{200b}\u{2060}\u{206f}\u{3164}\u{feff}\u{1d173}\u{e0041}";
        for character in [controls, directions, without_width].concat().chars() {
            assert!(is_invisible(character), "{character:?}");
        }
    }

    #[test]
    fn ordinary_text_is_visible() {
        for character in "a ~é\u{a0}\u{202f}e\u{301}漢שלום⚠\u{fe0f}😀\u{fffd}".chars() {
            assert!(!is_invisible(character) && !is_joiner(character), "{character:?}");
        }
    }

    #[test]
    fn joiners_are_a_class_of_their_own() {
        for character in ['\u{200c}', '\u{200d}'] {
            assert!(is_joiner(character) && !is_invisible(character), "{character:?}");
        }
    }
}
