//! A borrowed view of a planned or a stored value, so that comparisons need no clones. A leaf is a part of such a
//! value that is not plain JSON: a secret, a reference or an unknown.

use crate::{Digest, Json, Leaf, PlannedLeaf, StoredLeaf, Tree};
use indexmap::IndexMap;
use std::sync::Arc;

/// A leaf type that can be compared.
pub trait ComparableLeaf: Leaf {
    /// The form in which this leaf is compared.
    fn as_view(&self) -> View<'_, Self>;
}

impl ComparableLeaf for PlannedLeaf {
    /// A secret is compared by its digest, whether it is sent or kept by the provider.
    fn as_view(&self) -> View<'_, Self> {
        match self {
            Self::Unknown { .. } => View::Unknown,
            Self::Secret(digest) | Self::Kept(digest) => View::Digest(*digest),
        }
    }
}

impl ComparableLeaf for StoredLeaf {
    fn as_view(&self) -> View<'_, Self> {
        match self {
            // A reference is unchanged if it resolves to what was sent.
            Self::Resolved { sent, .. } => View::Json(sent),
            Self::Sealed { digest, .. } | Self::Digest(digest) | Self::Held { digest, .. } => {
                View::Digest(*digest)
            }
        }
    }
}

/// A borrowed value.
pub enum View<'a, L> {
    /// Data.
    Json(&'a Json),
    /// A secret, known by its digest.
    Digest(Digest),
    /// Not known before the plan runs.
    Unknown,
    /// An array with a leaf somewhere below it.
    Array(&'a [Tree<L>]),
    /// An object with a leaf somewhere below it.
    Object(&'a IndexMap<Arc<str>, Tree<L>>),
}

impl<L> Clone for View<'_, L> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L> Copy for View<'_, L> {}

impl<'a, L: ComparableLeaf> View<'a, L> {
    /// The view of a tree.
    pub fn of(tree: &'a Tree<L>) -> Self {
        match tree {
            Tree::Plain(value) => Self::Json(value),
            Tree::Array(items) => Self::Array(items),
            Tree::Object(members) => Self::Object(members),
            Tree::Leaf(leaf) => leaf.as_view(),
        }
    }

    /// The member of this name.
    pub fn member(self, name: &str) -> Option<Self> {
        match self {
            Self::Json(Json::Object(members)) => members.get(name).map(Self::Json),
            Self::Object(members) => members.get(name).map(Self::of),
            _ => None,
        }
    }

    /// The member of this name, trying index `place` first. Two versions of an object usually order their
    /// members alike, and an index is cheaper than a hash lookup.
    pub fn member_near(self, name: &str, place: usize) -> Option<Self> {
        if let Self::Object(members) = self
            && let Some((found, value)) = members.get_index(place)
            && **found == *name
        {
            return Some(Self::of(value));
        }
        self.member(name)
    }

    /// The members of an object, in order; empty for any other value.
    pub fn members(self) -> Members<'a, L> {
        match self {
            Self::Json(Json::Object(members)) => Members::Json(members.iter()),
            Self::Object(members) => Members::Tree(members.iter()),
            _ => Members::None,
        }
    }

    /// How many members an object has.
    pub fn member_count(self) -> Option<usize> {
        match self {
            Self::Json(Json::Object(members)) => Some(members.len()),
            Self::Object(members) => Some(members.len()),
            _ => None,
        }
    }

    /// How many elements an array has.
    pub fn item_count(self) -> Option<usize> {
        match self {
            Self::Json(Json::Array(items)) => Some(items.len()),
            Self::Array(items) => Some(items.len()),
            _ => None,
        }
    }

    /// The elements of an array, in order; empty for any other value.
    pub fn items(self) -> impl Iterator<Item = Self> {
        (0..self.item_count().unwrap_or_default()).filter_map(move |index| match self {
            Self::Json(Json::Array(items)) => items.get(index).map(Self::Json),
            Self::Array(items) => items.get(index).map(Self::of),
            _ => None,
        })
    }

    /// Whether the value contains a secret.
    pub fn has_secret(self) -> bool {
        match self {
            Self::Digest(_) => true,
            Self::Json(_) | Self::Unknown => false,
            Self::Array(_) => self.items().any(Self::has_secret),
            Self::Object(_) => self.members().any(|(_, member)| member.has_secret()),
        }
    }

    /// Whether the value contains only secrets.
    pub fn is_hidden(self) -> bool {
        match self {
            Self::Digest(_) => true,
            Self::Json(_) | Self::Unknown => false,
            Self::Array(_) => self.items().all(Self::is_hidden),
            Self::Object(_) => self.members().all(|(_, member)| member.is_hidden()),
        }
    }

    /// Clones the value as JSON, for grouping the elements of a set. Each secret becomes a marker object that
    /// cannot be mistaken for data. Returns `None` if any part is unknown.
    pub fn comparable(self) -> Option<Json> {
        match self {
            Self::Json(value) => Some(value.clone()),
            Self::Digest(digest) => Some(crate::value::digest_marker(digest)),
            Self::Unknown => None,
            Self::Array(_) => self.items().map(Self::comparable).collect(),
            Self::Object(_) => self
                .members()
                .map(|(name, member)| Some((name.to_owned(), member.comparable()?)))
                .collect::<Option<_>>()
                .map(Json::Object),
        }
    }
}

/// The members of a borrowed object.
pub enum Members<'a, L> {
    Json(serde_json::map::Iter<'a>),
    Tree(indexmap::map::Iter<'a, Arc<str>, Tree<L>>),
    None,
}

impl<'a, L: ComparableLeaf> Iterator for Members<'a, L> {
    type Item = (&'a str, View<'a, L>);

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Json(members) => members.next().map(|(name, value)| (name.as_str(), View::Json(value))),
            Self::Tree(members) => members.next().map(|(name, tree)| (&**name, View::of(tree))),
            Self::None => None,
        }
    }
}
