//! Case folding for case-insensitive matching, as Java does it: to upper case, then to lower case, always one
//! character to one.

use std::sync::OnceLock;

/// The upper case of a character, if that is one character: Java's `Character.toUpperCase`.
pub fn upper(character: char) -> char {
    let mut mapped = character.to_uppercase();
    match (mapped.next(), mapped.next()) {
        (Some(upper), None) => upper,
        _ => simple_upper(character),
    }
}

/// Unicode's simple upper case of a character whose full upper case has several characters. Only Greek letters with
/// an iota subscript have one; any other character is returned unchanged.
fn simple_upper(character: char) -> char {
    let code = u32::from(character);
    let upper = match code {
        0x1F80..=0x1FAF if code & 8 == 0 => code + 8,
        0x1FB3 | 0x1FC3 | 0x1FF3 => code + 9,
        _ => code,
    };
    char::from_u32(upper).unwrap_or(character)
}

/// The lower case of a character, if that is one character; `İ` is `i`.
fn lower(character: char) -> char {
    let mut mapped = character.to_lowercase();
    match (mapped.next(), mapped.next()) {
        (Some(lower), None) => lower,
        (Some('i'), Some(_)) => 'i',
        _ => character,
    }
}

/// The canonical form that characters share if they differ only in case.
pub(crate) fn fold(character: char) -> char {
    if character.is_ascii() { character.to_ascii_lowercase() } else { lower(upper(character)) }
}

/// Whether a literal of this character matches others too, regardless of case.
pub(crate) fn has_case(character: char) -> bool {
    let upper = upper(character);
    lower(upper) != upper
}

/// All pairs `(mapped, original)` in which [`upper`] or [`fold`] changes a character, sorted by the mapped character.
pub(crate) fn cased() -> &'static [(char, char)] {
    static CASED: OnceLock<Vec<(char, char)>> = OnceLock::new();
    CASED.get_or_init(|| {
        // No later plane has letters with case.
        let mapped = ('\0'..='\u{1ffff}')
            .flat_map(|character| [(upper(character), character), (fold(character), character)]);
        let mut pairs: Vec<_> = mapped.filter(|(mapped, character)| mapped != character).collect();
        pairs.sort_unstable();
        pairs
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_fold_one_to_one() {
        for (a, b) in
            [('É', 'é'), ('K', 'k'), ('ſ', 's'), ('ς', 'Σ'), ('ǅ', 'Ǆ'), ('ı', 'i'), ('İ', 'i'), ('ᾈ', 'ᾀ')]
        {
            assert_eq!(fold(a), fold(b), "{a} {b}");
        }
        assert!(!has_case('ß'));
        assert!(!has_case('1'));
    }
}
