//! Sets of characters: [`ClassUnicode`] for set operations while parsing, and [`CharSet`] for lookups while matching.

use regex_syntax::hir::{ClassUnicode, ClassUnicodeRange};

use crate::fold;
use std::sync::Arc;

/// A set of characters with fast lookup: a bitmap for ASCII, and sorted inclusive ranges for all characters.
#[derive(Clone, Debug)]
pub(crate) struct CharSet {
    ascii: u128,
    ranges: Arc<[(char, char)]>,
}

impl CharSet {
    pub(crate) fn new(class: &ClassUnicode) -> Self {
        let ranges: Arc<[(char, char)]> = class.iter().map(|range| (range.start(), range.end())).collect();
        let mut ascii = 0;
        for (first, last) in &*ranges {
            for code in u32::from(*first)..=u32::from(*last).min(127) {
                ascii |= 1 << code;
            }
        }
        Self { ascii, ranges }
    }

    /// Converts it back to the form that supports set operations.
    pub(crate) fn class(&self) -> ClassUnicode {
        of_ranges(&self.ranges)
    }

    /// The memory of its ranges, in bytes. It counts as zero if they have over three owners, and so are
    /// taken to be shared.
    pub(crate) fn bytes(&self) -> usize {
        if Arc::strong_count(&self.ranges) > 3 { 0 } else { size_of_val(&*self.ranges) }
    }

    /// Whether it has so many ranges that making it takes long.
    pub(crate) fn is_large(&self) -> bool {
        self.ranges.len() > 32
    }

    pub(crate) fn contains(&self, character: char) -> bool {
        if character.is_ascii() {
            return self.ascii >> u32::from(character) & 1 == 1;
        }
        let at = self.ranges.partition_point(|&(first, _)| first <= character);
        at > 0 && character <= self.ranges[at - 1].1
    }
}

/// The set of these ranges, both ends inclusive.
pub(crate) fn of_ranges(ranges: &[(char, char)]) -> ClassUnicode {
    ClassUnicode::new(ranges.iter().map(|&(first, last)| ClassUnicodeRange::new(first, last)))
}

/// A set of one character.
pub(crate) fn of_char(character: char) -> ClassUnicode {
    of_ranges(&[(character, character)])
}

/// The set of all characters.
pub(crate) fn all() -> ClassUnicode {
    of_ranges(&[('\0', char::MAX)])
}

/// The complement of a set.
pub(crate) fn negated(mut class: ClassUnicode) -> ClassUnicode {
    class.negate();
    class
}

/// The characters of either set.
pub(crate) fn union(mut class: ClassUnicode, other: &ClassUnicode) -> ClassUnicode {
    class.union(other);
    class
}

/// Extends a set with each character whose upper case or folded form is in it.
pub(crate) fn regardless_of_case(class: &ClassUnicode) -> ClassUnicode {
    let cased = fold::cased();
    let added = class.iter().flat_map(|range| {
        // The pairs are sorted by the mapped character, so those that map into the range are consecutive.
        let from = &cased[cased.partition_point(|&(mapped, _)| mapped < range.start())..];
        from.iter().take_while(|&&(mapped, _)| mapped <= range.end()).map(|(_, character)| character)
    });
    union(
        class.clone(),
        &ClassUnicode::new(added.map(|&character| ClassUnicodeRange::new(character, character))),
    )
}
