//! Checks the merge of two sets of edits to the lines of one file.
//!
//! Comparing the edits by their text would accept one at another place. Comparing their surroundings too would refuse
//! edits of neighbouring lines. So the approved edits are repeated on the lines that they were made to, wherever those are now.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How often a stretch of lines is divided further. That bounds the time; lines that are left over count as changed.
const MAX_DEPTH: usize = 16;

/// The lines of three versions of a file.
pub(super) struct Versions<'a, T> {
    /// The one that was applied when the review was submitted.
    pub(super) base: &'a [T],
    pub(super) approved: &'a [T],
    /// The one that is applied now.
    pub(super) applied: &'a [T],
}

/// Lines of an old version, and those that take their place in a new one. Either may be empty.
struct Hunk {
    old: Range<usize>,
    new: Range<usize>,
}

/// Whether `merged` is the applied version with exactly the approved edits.
pub(super) fn is_merge<T: Ord>(versions: &Versions<'_, T>, merged: &[T]) -> bool {
    let Versions { base, approved, applied } = *versions;
    let kept = align(base, applied);
    let others = hunks(&kept, applied.len());
    // A line that was only rewritten is still the neighbour of an insertion.
    let mut neighbours = kept.clone();
    for other in others.iter().filter(|other| other.old.len() == other.new.len()) {
        for (old, new) in other.old.clone().zip(other.new.clone()) {
            neighbours[old] = Some(new);
        }
    }
    let done: BTreeSet<_> =
        others.iter().map(|other| (other.old.start, other.old.end, &applied[other.new.clone()])).collect();

    // The numbers of the lines of `applied` and of `merged` that agree so far. An insertion may have two places.
    let mut matched = BTreeSet::from([(0, 0)]);
    for hunk in hunks(&align(base, approved), approved.len()) {
        let added = &approved[hunk.new];
        if done.contains(&(hunk.old.start, hunk.old.end, added)) {
            continue;
        }
        let places = if hunk.old.is_empty() {
            places_of_insertion(&neighbours, hunk.old.start, applied.len())
        } else {
            Vec::from_iter(place_of_lines(&kept[hunk.old]))
        };
        let mut next = BTreeSet::new();
        for (in_applied, in_merged) in matched {
            for place in &places {
                if let Some(unedited) = applied.get(in_applied..place.start)
                    && let Some(rest) = merged[in_merged..].strip_prefix(unedited)
                    && rest.starts_with(added)
                {
                    next.insert((place.end, in_merged + unedited.len() + added.len()));
                }
            }
        }
        matched = next;
    }
    matched.into_iter().any(|(in_applied, in_merged)| applied[in_applied..] == merged[in_merged..])
}

/// The new place of consecutive lines, if all are kept and nothing has come between them.
fn place_of_lines(kept: &[Option<usize>]) -> Option<Range<usize>> {
    let start = (*kept.first()?)?;
    let place = start..start + kept.len();
    kept.iter().copied().eq(place.clone().map(Some)).then_some(place)
}

/// The new places of an insertion before a line: after its earlier neighbour, or before its later one. They differ if
/// other lines were inserted there too.
fn places_of_insertion(neighbours: &[Option<usize>], line: usize, new_length: usize) -> Vec<Range<usize>> {
    let after = if line == 0 { Some(0) } else { neighbours[line - 1].map(|earlier| earlier + 1) };
    let before = neighbours.get(line).copied().unwrap_or(Some(new_length));
    after.into_iter().chain(before).map(|place| place..place).collect()
}

/// The differences between two aligned versions, in order.
fn hunks(kept: &[Option<usize>], new_length: usize) -> Vec<Hunk> {
    let pairs = kept.iter().enumerate().filter_map(|(old, new)| Some((old, (*new)?)));
    let mut found = Vec::new();
    let mut start = (0, 0);
    for (old, new) in pairs.chain([(kept.len(), new_length)]) {
        if (old, new) != start {
            found.push(Hunk { old: start.0..old, new: start.1..new });
        }
        start = (old + 1, new + 1);
    }
    found
}

/// The number of each old line among the new ones, if it is kept.
///
/// This is the patience algorithm. A repeated line goes with the unique one before it, which usually says what it is about.
fn align<T: Ord>(old: &[T], new: &[T]) -> Vec<Option<usize>> {
    let mut kept = vec![None; old.len()];
    let mut open = vec![(0..old.len(), 0..new.len(), 0)];
    while let Some((mut left, mut right, depth)) = open.pop() {
        while !left.is_empty() && !right.is_empty() && old[left.start] == new[right.start] {
            kept[left.start] = Some(right.start);
            left.start += 1;
            right.start += 1;
        }
        let anchors =
            if depth < MAX_DEPTH { anchors(&old[left.clone()], &new[right.clone()]) } else { Vec::new() };
        if anchors.is_empty() {
            let from_end = left.rev().zip(right.rev());
            for (in_old, in_new) in from_end.take_while(|(in_old, in_new)| old[*in_old] == new[*in_new]) {
                kept[in_old] = Some(in_new);
            }
            continue;
        }
        let mut start = (left.start, right.start);
        for (in_left, in_right) in anchors {
            let in_old = left.start + in_left;
            let in_new = right.start + in_right;
            kept[in_old] = Some(in_new);
            open.push((start.0..in_old, start.1..in_new, depth + 1));
            start = (in_old + 1, in_new + 1);
        }
        open.push((start.0..left.end, start.1..right.end, depth + 1));
    }
    kept
}

/// The most lines that occur once in each version and in the same order, by their numbers in both.
fn anchors<T: Ord>(old: &[T], new: &[T]) -> Vec<(usize, usize)> {
    let in_new = unique_lines(new);
    let mut pairs: Vec<(usize, usize)> = Vec::new();
    for (line, number) in unique_lines(old) {
        pairs.extend(in_new.get(line).map(|new_number| (number, *new_number)));
    }
    pairs.sort_unstable();

    // `ends` has the last pair of the best rising sequence of each length, and `earlier` the pair before each pair.
    let mut ends: Vec<usize> = Vec::new();
    let mut earlier: Vec<Option<usize>> = Vec::new();
    for (index, (_, new_number)) in pairs.iter().enumerate() {
        let length = ends.partition_point(|end| pairs[*end].1 < *new_number);
        earlier.push(ends[..length].last().copied());
        if length == ends.len() {
            ends.push(index);
        } else {
            ends[length] = index;
        }
    }
    let backwards = std::iter::successors(ends.last().copied(), |index| earlier[*index]);
    let mut longest: Vec<(usize, usize)> = backwards.map(|index| pairs[index]).collect();
    longest.reverse();
    longest
}

/// The lines that occur once, with their numbers.
fn unique_lines<T: Ord>(lines: &[T]) -> BTreeMap<&T, usize> {
    let mut numbers: BTreeMap<&T, Option<usize>> = BTreeMap::new();
    for (number, line) in lines.iter().enumerate() {
        numbers.entry(line).and_modify(|repeated| *repeated = None).or_insert(Some(number));
    }
    numbers.into_iter().filter_map(|(line, number)| Some((line, number?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a line.
    fn merges([base, approved, applied, merged]: [&str; 4]) -> bool {
        let versions =
            Versions { base: base.as_bytes(), approved: approved.as_bytes(), applied: applied.as_bytes() };
        is_merge(&versions, merged.as_bytes())
    }

    #[test]
    fn edits_of_different_lines_merge_even_if_those_are_neighbours() {
        for versions in [
            ["abc", "aBc", "AbC", "ABC"],
            ["abc", "ac", "xyabC", "xyaC"],
            ["abc", "abxc", "aBC", "aBxC"],
            ["abcde", "AbcdE", "abde", "AbdE"],
            ["axbx", "axbX", "cxaxbxdx", "cxaxbXdx"],
        ] {
            assert!(merges(versions), "{versions:?}");
        }
    }

    #[test]
    fn two_insertions_at_one_place_merge_in_either_order_but_not_into_each_other() {
        assert!(merges(["a", "axy", "apq", "apqxy"]) && merges(["a", "axy", "apq", "axypq"]));
        assert!(!merges(["a", "axy", "apq", "apxyq"]));
    }

    #[test]
    fn an_edit_that_is_applied_already_is_not_repeated() {
        assert!(merges(["abc", "AbC", "Abc", "AbC"]) && merges(["ab", "xaB", "xab", "xaB"]));
        assert!(!merges(["ab", "xaB", "xab", "xxaB"]));
    }

    #[test]
    fn the_same_edit_at_another_place_does_not_merge() {
        for versions in [
            ["axbx", "aXbx", "axbxc", "axbXc"],
            ["axb", "aXb", "Paxcxb", "PaxcXb"],
            ["abc", "axbc", "abcd", "abxcd"],
            ["abcd", "abxcd", "aPQRd", "axPQRd"],
        ] {
            assert!(!merges(versions), "{versions:?}");
        }
    }

    #[test]
    fn a_stale_or_further_or_missing_edit_does_not_merge() {
        for merged in ["Abcde", "AbCDE", "abCdE", "AbCde", "AbCdEx", "bCdE"] {
            assert!(!merges(["abcde", "AbcdE", "abCde", merged]), "{merged}");
        }
        assert!(!merges(["abcde", "AbcdE", "abCde", "AbcdE"]));
        assert!(merges(["abcde", "AbcdE", "abCde", "AbCdE"]));
    }

    #[test]
    fn edits_of_the_same_line_do_not_merge() {
        for merged in ["aBc", "aXc", "aXBc", "aBXc"] {
            assert!(!merges(["abc", "aBc", "aXc", merged]), "{merged}");
        }
    }
}
