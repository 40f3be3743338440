//! Recognises a list whose labels are positions, and to which an edit only adds items or from which it only removes some.
//!
//! Such labels say nothing about an object, so they suggest no other reading than the names do.

use super::ambiguity::Separation;
use super::matching::MatchValue;
use super::request_index::RequestIndex;
use crate::object_name::unique_paths;
use formwork_core_model::{Json, Path, TypeName, same};
use rustc_hash::{FxHashMap, FxHashSet};

/// The fewest items of a list that counts from 1. Two such labels are as likely versions of one object.
const MIN_ITEMS_FROM_ONE: usize = 3;

/// A stack, a type, and the text of a label before and after its position.
type ListKey<'a> = (usize, &'a TypeName, &'a str, &'a str);

/// The items of a list, each as its position and its index in the request.
#[derive(Default)]
struct List {
    rows: Vec<(usize, usize)>,
    nodes: Vec<(usize, usize)>,
}

impl List {
    /// Whether the labels count up without gaps both before and after the edit, and the edit only adds or only
    /// removes objects.
    fn is_shifted(&self, index: &RequestIndex<'_>) -> bool {
        let counts_from = |first: usize| {
            [&self.rows, &self.nodes]
                .iter()
                .all(|items| items.iter().zip(first..).all(|((position, _), expected)| *position == expected))
        };
        let is_long = self.rows.len().max(self.nodes.len()) >= MIN_ITEMS_FROM_ONE;
        let before: Vec<Option<usize>> = self.rows.iter().map(|(_, row)| Some(*row)).collect();
        let after: Vec<Option<usize>> = self.nodes.iter().map(|(_, node)| index.nodes[*node].row).collect();
        (counts_from(0) || is_long && counts_from(1))
            && (is_subsequence(&before, &after) || is_subsequence(&after, &before))
    }
}

/// The shifted lists of a request.
pub(super) struct ShiftedLists<'w, 'a> {
    index: &'w RequestIndex<'a>,
    /// The declarations that are their items.
    nodes: FxHashSet<usize>,
}

impl<'w, 'a> ShiftedLists<'w, 'a> {
    pub(super) fn find(index: &'w RequestIndex<'a>) -> Self {
        let mut lists: FxHashMap<ListKey<'_>, List> = FxHashMap::default();
        for (at, node) in index.nodes.iter().enumerate() {
            for (before, position, after) in numbers(node.resource.label.as_str()) {
                let key = (node.stack, &node.resource.type_name, before, after);
                lists.entry(key).or_default().nodes.push((position, at));
            }
        }
        for (at, row) in index.request.rows.iter().enumerate().filter(|(_, row)| row.is_live()) {
            let Some(stack) = index.stack_with_id(&row.stack) else { continue };
            for (before, position, after) in numbers(row.label.as_str()) {
                lists.entry((stack, &row.type_name, before, after)).or_default().rows.push((position, at));
            }
        }
        let mut shifted = FxHashSet::default();
        for mut list in lists.into_values() {
            list.rows.sort_unstable();
            list.nodes.sort_unstable();
            if list.is_shifted(index) {
                shifted.extend(list.nodes.iter().map(|(_, node)| *node));
            }
        }
        Self { index, nodes: shifted }
    }

    /// Whether a declaration has left the row with its label only because its list has shifted.
    pub(super) fn explain(&self, separation: Separation) -> bool {
        self.nodes.contains(&separation.node) && !self.resembles_only_own_row(separation)
    }

    /// Whether a declaration's other properties stayed with its label. In a list they move along with the name.
    fn resembles_only_own_row(&self, separation: Separation) -> bool {
        let taken = self.index.nodes[separation.node].row;
        self.resembles(separation.node, separation.row)
            && taken.is_some_and(|row| !self.resembles(separation.node, row))
    }

    /// Whether a row's object has the known values of a declaration, apart from its name.
    fn resembles(&self, node: usize, row: usize) -> bool {
        let rules = self.index.kind(self.index.nodes[node].kind).rules.as_deref();
        let Some(rules) = rules else { return true };
        let Some(object) = &self.index.request.rows[row].current else { return true };
        let name = self
            .index
            .name_of(row)
            .map_or_else(|| unique_paths(rules.capabilities()).to_vec(), |name| name.paths);
        let paths = rules.schema().properties.keys().map(|key| Path::of([key]));
        paths.filter(|path| name.iter().all(|part| !path.contains(part))).all(|path| {
            let MatchValue::Known(declared) = self.index.declared(node, &path) else { return true };
            same(&declared, &object.sent.at(&path).map_or(Json::Null, |sent| sent.comparable()))
        })
    }
}

/// Each number in a label, with the text before and after it.
fn numbers(label: &str) -> impl Iterator<Item = (&str, usize, &str)> {
    let is_digit = |character: char| character.is_ascii_digit();
    label.match_indices(is_digit).filter_map(move |(start, _)| {
        let (before, rest) = label.split_at(start);
        if before.ends_with(is_digit) {
            return None;
        }
        let after = rest.trim_start_matches(is_digit);
        Some((before, rest[..rest.len() - after.len()].parse().ok()?, after))
    })
}

fn is_subsequence(part: &[Option<usize>], whole: &[Option<usize>]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|item| rest.any(|other| other == item))
}
