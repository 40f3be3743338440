//! Replaces an ignored value with the live one, as far as a read shows it.
//!
//! This is part of `ignoreChanges`. The live value is the one that the provider has, and `own` is the one that would
//! be sent.

use super::edit::{items, members};
use super::pairs::PathHints;
use crate::change::view::{ComparableLeaf, View};
use formwork_core_model::{Digest, Path, Segment, Stored, Tree, same};
use indexmap::IndexMap;

/// Merges live values into those that would be sent.
#[derive(Default)]
pub(super) struct Merge {
    /// The values that the read shows only as a digest, by their paths in the result.
    pub(super) concealed: Vec<(Path, Digest)>,
}

impl Merge {
    /// The live value, with `own`'s secrets and write-only values, which no read returns.
    pub(super) fn value<L: ComparableLeaf>(
        &mut self,
        path: &mut Path,
        place: PathHints<'_>,
        own: Option<Tree<L>>,
        live: Option<Stored>,
    ) -> Option<Tree<L>> {
        let own_view = own.as_ref().map(View::of);
        let live_view = live.as_ref().map(View::of);
        if place.is_private {
            return own;
        }
        // The live value is a secret, which cannot be sent from its digest. Keep `own`, and tell the caller.
        if let Some(View::Digest(digest)) = live_view {
            if own.is_some() {
                self.concealed.push((path.clone(), digest));
            }
            return own;
        }
        // Keep `own` if it is a secret, or equals the live value.
        let is_same = own_view.and_then(View::comparable).zip(live_view.and_then(View::comparable));
        if matches!(own_view, Some(View::Digest(_))) || is_same.is_some_and(|(own, live)| same(&own, &live)) {
            return own;
        }
        let is_list = live_view.is_some_and(|view| view.item_count().is_some());
        let is_object = live_view.is_none_or(|view| view.member_count().is_some());
        if is_list {
            return Some(self.list(path, place, own.map_or_default(items), items(live?)));
        }
        if !is_object {
            return live?.into_plain().map(Tree::Plain);
        }
        let is_there = live.is_some();
        let merged = self.object(path, place, own, live);
        // A provider leaves out an object that has only write-only keys.
        (is_there || !merged.is_empty()).then(|| Tree::object(merged))
    }

    /// Merges the members of an object by name.
    fn object<L: ComparableLeaf>(
        &mut self,
        path: &mut Path,
        place: PathHints<'_>,
        own: Option<Tree<L>>,
        live: Option<Stored>,
    ) -> IndexMap<std::sync::Arc<str>, Tree<L>> {
        let mut own = own.map_or_default(members);
        let mut live = live.map_or_default(members);
        let names: indexmap::IndexSet<_> = own.keys().chain(live.keys()).cloned().collect();
        let mut merged = IndexMap::new();
        for name in names {
            path.push(Segment::Key(name.clone()));
            let member = self.value(path, place.key(&name), own.swap_remove(&name), live.swap_remove(&name));
            path.pop();
            merged.extend(member.map(|member| (name, member)));
        }
        merged
    }

    /// Merges each live element with its counterpart in `own`, in the live order.
    fn list<L: ComparableLeaf>(
        &mut self,
        path: &mut Path,
        place: PathHints<'_>,
        own: Vec<Tree<L>>,
        live: Vec<Stored>,
    ) -> Tree<L> {
        let partners = {
            let own: Vec<_> = own.iter().map(View::of).collect();
            place.partners(&live.iter().map(View::of).collect::<Vec<_>>(), &own, &|_| false)
        };
        let mut own: Vec<Option<Tree<L>>> = own.into_iter().map(Some).collect();
        let mut merged = Vec::with_capacity(live.len());
        for (item, partner) in live.into_iter().zip(partners) {
            path.push(Segment::Index(merged.len()));
            merged.extend(self.value(path, place, partner.and_then(|at| own[at].take()), Some(item)));
            path.pop();
        }
        Tree::array(merged)
    }
}
