//! Patterns with wildcards.
//!
//! A pattern is split at its stars, and each part is matched where it first occurs. That leaves the most text for the
//! parts that follow, so nothing is tried twice. Without `?` the time is linear; with it, at most the product of the two
//! lengths. Nothing is allocated.

/// The wildcards that a pattern may contain. Every other character matches only itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wildcards {
    /// A `*` at the end matches any text.
    TrailingStar,
    /// Each `*` matches any text.
    Star,
    /// Each `*` matches any text, and each `?` any one character.
    StarAndQuestionMark,
}

impl Wildcards {
    /// Returns whether the pattern matches the whole text.
    pub fn matches(self, pattern: &str, text: &str) -> bool {
        match self {
            Self::TrailingStar => match pattern.strip_suffix('*') {
                Some(prefix) => text.starts_with(prefix),
                None => text == pattern,
            },
            Self::Star => matches(pattern.split('*'), text, None),
            Self::StarAndQuestionMark => matches(pattern.split('*'), text, Some('?')),
        }
    }
}

/// Returns whether the text consists of the literal parts, in order, with any text between them. This is for syntaxes
/// with escapes, whose parser splits the pattern. An empty list matches nothing.
pub fn matches_parts(parts: &[String], text: &str) -> bool {
    matches(parts.iter().map(String::as_str), text, None)
}

/// Matches the parts between the stars. In a part, `any` stands for any one character.
fn matches<'p>(mut parts: impl DoubleEndedIterator<Item = &'p str>, text: &str, any: Option<char>) -> bool {
    // The first part must match at the start and the last at the end. Those in between may match anywhere.
    let Some(rest) = parts.next().and_then(|first| after_prefix(first, text, any)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    parts
        .try_fold(rest, |rest, part| after_first_match(part, rest, any))
        .is_some_and(|rest| consume(last.chars().rev(), &mut rest.chars().rev(), any))
}

/// The rest of the text, if it begins with `part`.
fn after_prefix<'t>(part: &str, text: &'t str, any: Option<char>) -> Option<&'t str> {
    let mut rest = text.chars();
    consume(part.chars(), &mut rest, any).then_some(rest.as_str())
}

/// The text after the first occurrence of `part`.
fn after_first_match<'t>(part: &str, text: &'t str, any: Option<char>) -> Option<&'t str> {
    if any.is_some_and(|any| part.contains(any)) {
        text.char_indices().find_map(|(start, _)| after_prefix(part, &text[start..], any))
    } else {
        text.split_once(part).map(|(_, rest)| rest)
    }
}

/// Takes one character of the text for each of the part, and returns whether they all match.
fn consume(
    mut part: impl Iterator<Item = char>,
    text: &mut impl Iterator<Item = char>,
    any: Option<char>,
) -> bool {
    part.all(|expected| text.next().is_some_and(|found| found == expected || Some(expected) == any))
}

#[cfg(test)]
mod tests {
    use super::Wildcards::{Star, StarAndQuestionMark, TrailingStar};
    use super::matches_parts;

    #[test]
    fn each_syntax_has_only_its_own_wildcards() {
        for (pattern, text, expected) in [
            ("a*", "abc", [true, true, true]),
            ("abc", "abc", [true, true, true]),
            ("a*c", "a*c", [true, true, true]),
            ("a?", "a?", [true, true, true]),
            ("a*c", "abc", [false, true, true]),
            ("**", "x", [false, true, true]),
            ("a?c", "abc", [false, false, true]),
            ("ab", "abc", [false, false, false]),
        ] {
            let found =
                [TrailingStar, Star, StarAndQuestionMark].map(|wildcards| wildcards.matches(pattern, text));
            assert_eq!(found, expected, "`{pattern}` on `{text}`");
        }
    }

    #[test]
    fn a_star_matches_anywhere() {
        for (pattern, text, expected) in [
            ("A::B::C", "A::B::C", true),
            ("A::B", "A::B::C", false),
            ("A::*", "A::B::C", true),
            ("*::C", "A::B::C", true),
            ("*", "", true),
            ("A::*::C", "A::B::C", true),
            ("A::*::C", "A::B::D", false),
            ("*B*", "A::B::C", true),
            ("A*A", "A", false),
        ] {
            assert_eq!(Star.matches(pattern, text), expected, "`{pattern}` on `{text}`");
        }
    }

    #[test]
    fn a_question_mark_matches_one_character() {
        for (pattern, text, expected) in [
            ("", "", true),
            ("", "a", false),
            ("a", "a", true),
            ("a", "b", false),
            ("*", "", true),
            ("*", "anything", true),
            ("?", "", false),
            ("?", "ä", true),
            ("é?", "éx", true),
            ("a?", "a", false),
            ("a?c", "abc", true),
            ("a?c", "ac", false),
            ("?b*", "abc", true),
            ("a*", "a", true),
            ("agent_*", "agent_1", true),
            ("agent_*", "agent", false),
            ("*_1", "agent_1", true),
            ("*_1", "agent_12", false),
            ("*a", "ab", false),
            ("a*c", "abbc", true),
            ("a*c", "abcd", false),
            ("*a*b", "xaxab", true),
            ("a*b*c", "axxbxbxc", true),
            ("a*b*c", "axxbxbx", false),
            ("**", "x", true),
            ("a*", "*", false),
            ("*", "*", true),
        ] {
            assert_eq!(StarAndQuestionMark.matches(pattern, text), expected, "`{pattern}` on `{text}`");
        }
    }

    #[test]
    fn parts_are_literal() {
        let parts = ["a*".to_owned(), "?".to_owned()];
        assert!(matches_parts(&parts, "a*, b?"));
        assert!(!matches_parts(&parts, "ab?") && !matches_parts(&parts, "a*b"));
        assert!(!matches_parts(&[], ""));
    }

    #[test]
    fn a_pattern_of_many_stars_is_answered_at_once() {
        for pattern in ["*a".repeat(200), "*?*a".repeat(100)] {
            assert!(!StarAndQuestionMark.matches(&pattern, &"a".repeat(199)));
            assert!(!StarAndQuestionMark.matches(&pattern, &format!("{}b", "a".repeat(2_000))));
        }
    }

    /// The definition, which takes exponential time.
    fn by_definition(pattern: &[char], text: &[char]) -> bool {
        match (pattern, text) {
            ([], _) => text.is_empty(),
            (['*', rest @ ..], _) => (0..=text.len()).any(|skipped| by_definition(rest, &text[skipped..])),
            ([expected, rest @ ..], [found, after @ ..]) => {
                (*expected == '?' || expected == found) && by_definition(rest, after)
            }
            _ => false,
        }
    }

    /// Every word of at most five letters.
    fn words(alphabet: &str) -> Vec<Vec<char>> {
        let mut words = vec![Vec::new()];
        let mut next = 0;
        while words[next].len() < 5 {
            let word = words[next].clone();
            words.extend(alphabet.chars().map(|letter| [&word[..], &[letter]].concat()));
            next += 1;
        }
        words
    }

    #[test]
    fn every_short_pattern_matches_as_defined() {
        let texts = words("aé");
        for pattern in words("aé*?") {
            for text in &texts {
                let expected = by_definition(&pattern, text);
                let pattern = String::from_iter(&pattern);
                let text = String::from_iter(text);
                assert_eq!(StarAndQuestionMark.matches(&pattern, &text), expected, "`{pattern}` on `{text}`");
            }
        }
    }
}
