//! What a call counts for against an operation's concurrency. A call under way holds about ten copies of its
//! properties, so one with large values takes the places of several others.

use formwork_model::{Json, Step, Tree};

/// The bytes of text for which a call takes one more place.
const BYTES_PER_PLACE: usize = 64 << 10;

/// The places that a step's call takes besides its own.
pub(crate) fn extra_places(step: &Step) -> usize {
    (step.inputs.as_ref().map_or(0, tree_bytes) + step.before.as_ref().map_or(0, tree_bytes))
        / BYTES_PER_PLACE
}

fn tree_bytes<L>(tree: &Tree<L>) -> usize {
    match tree {
        Tree::Plain(value) => text_bytes(value),
        Tree::Leaf(_) => 0,
        Tree::Array(items) => items.iter().map(tree_bytes).sum(),
        Tree::Object(members) => members.values().map(tree_bytes).sum(),
    }
}

fn text_bytes(value: &Json) -> usize {
    match value {
        Json::String(text) => text.len(),
        Json::Array(items) => items.iter().map(text_bytes).sum(),
        Json::Object(members) => members.values().map(text_bytes).sum(),
        Json::Null | Json::Bool(_) | Json::Number(_) => 0,
    }
}
