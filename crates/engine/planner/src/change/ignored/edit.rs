//! Puts values into a tree, and takes them out.

use crate::change::view::{ComparableLeaf, View};
use formwork_core_model::{Json, Path, Segment, Tree};
use indexmap::IndexMap;
use std::sync::Arc;

/// The value for a path; `None` removes it.
pub(in crate::change) type Edit<L> = (Path, Option<Tree<L>>);

/// Applies edits to a copy of a tree. The edits must be sorted by path, and their paths refer to the
/// unedited tree.
pub(in crate::change) fn edited<L: ComparableLeaf>(tree: &Tree<L>, edits: Vec<Edit<L>>) -> Tree<L> {
    let (puts, removals): (Vec<_>, Vec<_>) = edits.into_iter().partition(|(_, value)| value.is_some());
    let mut tree = tree.clone();
    // A removal shifts the later elements of its list.
    for (path, value) in puts.into_iter().chain(removals.into_iter().rev()) {
        tree = put(Some(tree), path.segments(), value).unwrap_or_else(Tree::empty_object);
    }
    tree
}

/// Sets the value at `segments`, or removes it if `value` is `None`. Missing objects and arrays on the way
/// are created.
fn put<L: ComparableLeaf>(
    tree: Option<Tree<L>>,
    segments: &[Segment],
    value: Option<Tree<L>>,
) -> Option<Tree<L>> {
    let Some((first, rest)) = segments.split_first() else { return value };
    Some(match first {
        Segment::Key(name) => {
            let mut members = tree.map_or_default(members);
            match put(members.get_mut(name).map(std::mem::take), rest, value) {
                Some(member) => drop(members.insert(Arc::clone(name), member)),
                None => drop(members.shift_remove(name)),
            }
            Tree::object(members)
        }
        Segment::Index(index) => {
            let mut items = tree.map_or_default(items);
            let item = (*index < items.len()).then(|| items.remove(*index));
            if let Some(item) = put(item, rest, value) {
                items.insert((*index).min(items.len()), item);
            }
            Tree::array(items)
        }
    })
}

/// Replaces a resolved reference with its value, and returns any other tree unchanged.
fn opened<L: ComparableLeaf>(tree: Tree<L>) -> Tree<L> {
    if let Tree::Leaf(leaf) = &tree
        && let View::Json(value) = leaf.as_view()
    {
        return Tree::Plain(value.clone());
    }
    tree
}

/// The members of an object; none for any other value.
pub(super) fn members<L: ComparableLeaf>(tree: Tree<L>) -> IndexMap<Arc<str>, Tree<L>> {
    match opened(tree) {
        Tree::Object(members) => members,
        Tree::Plain(Json::Object(members)) => {
            members.into_iter().map(|(name, member)| (name.into(), Tree::Plain(member))).collect()
        }
        _ => IndexMap::new(),
    }
}

/// The elements of an array; none for any other value.
pub(in crate::change) fn items<L: ComparableLeaf>(tree: Tree<L>) -> Vec<Tree<L>> {
    match opened(tree) {
        Tree::Array(items) => items,
        Tree::Plain(Json::Array(items)) => items.into_iter().map(Tree::Plain).collect(),
        _ => Vec::new(),
    }
}

/// The value at a path, also within the value of a reference.
pub(super) fn at<L: ComparableLeaf>(tree: &Tree<L>, path: &Path) -> Option<Tree<L>> {
    tree.at(path).or_else(|| {
        path.segments().iter().try_fold(tree.clone(), |tree, segment| opened(tree).child(segment))
    })
}
