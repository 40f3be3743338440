//! Pieces of messages for people.

use std::error::Error;
use std::fmt::Display;

/// Names in backticks, separated by commas.
pub fn backticked(names: impl IntoIterator<Item = impl Display>) -> String {
    names.into_iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// The first `most` items and, if there are others, a last one that counts them: `and 3 more`.
pub fn first_few(items: impl IntoIterator<Item = impl Display>, most: usize) -> Vec<String> {
    let mut items = items.into_iter().fuse();
    let mut shown: Vec<String> = items.by_ref().take(most).map(|item| item.to_string()).collect();
    let others = items.count();
    if others > 0 {
        shown.push(format!("and {others} more"));
    }
    shown
}

/// The first `most` names and the number of the others, as a phrase: `a, b and 3 more`.
pub fn name_few(names: impl IntoIterator<Item = impl Display>, most: usize) -> String {
    let mut shown = first_few(names, most);
    let others = shown.split_off(most.min(shown.len()));
    shown.join(", ") + &others.first().map_or_default(|others| format!(" {others}"))
}

/// An error's message followed by those of all its causes, separated by colons.
pub fn with_all_causes(error: &dyn Error) -> String {
    let mut line = error.to_string();
    for cause in std::iter::successors(error.source(), |&cause| cause.source()) {
        line = format!("{line}: {cause}");
    }
    line
}

/// A word with its first letter in upper case.
pub fn capitalised(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map_or_default(|first| first.to_uppercase().chain(letters).collect())
}

/// Formats a count with its noun in the singular or plural.
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    match count.try_into().unwrap_or(u64::MAX) {
        1 => format!("1 {noun}"),
        count => format!("{count} {noun}s"),
    }
}
