//! Validates the names that users give and read: no invisible characters, and no white space at either end.

use formwork_rules::{is_invisible, is_joiner};
use std::fmt;

/// The reason why a name is invalid. It displays as the end of a sentence, such as "must not begin or end with white
/// space". It never quotes the name, and gives an invisible character as its code point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameProblem {
    /// White space at its beginning or end, which would let two different names look the same.
    OuterSpace {
        /// Which character, from 1.
        at: usize,
    },
    /// An invisible character, or one that changes how its neighbours are displayed.
    Unseen {
        /// The character.
        character: char,
        /// Which one it is, from 1.
        at: usize,
    },
}

impl fmt::Display for NameProblem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OuterSpace { at } => {
                write!(formatter, "must not begin or end with white space (character {at})")
            }
            Self::Unseen { character, at } => write!(
                formatter,
                "must not have control or invisible characters (U+{:04X}, character {at})",
                u32::from(*character)
            ),
        }
    }
}

/// Returns the first problem in a name, if it has any.
pub fn name_problem(name: &str) -> Option<NameProblem> {
    let mut before = None;
    let mut letters = name.chars().enumerate().peekable();
    while let Some((index, letter)) = letters.next() {
        let after = letters.peek().map(|(_, letter)| *letter);
        let at = index + 1;
        if is_invisible(letter) || (is_joiner(letter) && !(is_joined(before) && is_joined(after))) {
            return Some(NameProblem::Unseen { character: letter, at });
        }
        if letter.is_whitespace() && (before.is_none() || after.is_none()) {
            return Some(NameProblem::OuterSpace { at });
        }
        before = Some(letter);
    }
    None
}

/// Whether a zero-width joiner may stand next to this character: it is neither ASCII, white space nor
/// another joiner.
fn is_joined(letter: Option<char>) -> bool {
    letter.is_some_and(|letter| !letter.is_ascii() && !letter.is_whitespace() && !is_joiner(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_all_scripts_are_fine() {
        for name in [
            "",
            "a",
            "two words",
            "Ünïcode",
            "漢字 かな",
            "שלום",
            "می\u{200c}خواهم",
            "👩\u{200d}🚀",
            "⚠\u{fe0f}",
        ] {
            assert_eq!(name_problem(name), None, "{name}");
        }
    }

    #[test]
    fn what_is_not_seen_is_told_by_number_and_place() {
        for (name, character, at) in [
            ("a\nb", '\n', 2),
            ("\u{7f}", '\u{7f}', 1),
            ("abc\u{202e}def", '\u{202e}', 4),
            ("a\u{200b}", '\u{200b}', 2),
            ("\u{feff}a", '\u{feff}', 1),
            ("ad\u{200d}min", '\u{200d}', 3),
            ("👩\u{200d}", '\u{200d}', 2),
            ("a\u{e0041}", '\u{e0041}', 2),
        ] {
            assert_eq!(name_problem(name), Some(NameProblem::Unseen { character, at }), "{name:?}");
        }
        let problem = name_problem("abc\u{202e}def").expect("a problem").to_string();
        assert_eq!(problem, "must not have control or invisible characters (U+202E, character 4)");
    }

    #[test]
    fn white_space_stands_between_letters_only() {
        for (name, at) in [(" a", 1), ("a ", 2), ("ab\u{a0}", 3), (" ", 1)] {
            assert_eq!(name_problem(name), Some(NameProblem::OuterSpace { at }), "{name:?}");
        }
    }
}
