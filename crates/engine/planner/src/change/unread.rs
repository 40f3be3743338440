//! Create-only values that no read returns, such as a database's first password.
//!
//! Only two declarations can show that such a value has changed. If it was never sent, as after an import, or is left out,
//! nothing is known to differ, and the object is not replaced for it.

use super::ignored::edited;
use super::properties::DeclaredProperties;
use super::rule::ExistingObject;
use super::view::{ComparableLeaf, View};
use formwork_core_model::{FieldHint, NestedHints, NestedKey, Object, Path, Schema};

/// The inputs of a comparison without the values that only one of them has.
pub(super) struct WithoutUnread {
    pub(super) object: Object,
    pub(super) properties: DeclaredProperties<'static>,
    /// Whether a declared value is among them, which the row must then record.
    pub(super) takes_values: bool,
}

impl WithoutUnread {
    /// Removes the unreadable create-only values that only the declaration or only the sent properties have.
    /// Returns `None` if there is no such value.
    pub(super) fn new(existing: &ExistingObject<'_>, properties: &DeclaredProperties<'_>) -> Option<Self> {
        let declared = properties.to_planned();
        let sent = &existing.object.sent;
        let taken = one_sided_paths(existing.schema, existing.adopts, View::of(&declared), View::of(sent));
        let left_out = one_sided_paths(existing.schema, existing.adopts, View::of(sent), View::of(&declared));
        if taken.is_empty() && left_out.is_empty() {
            return None;
        }
        let takes_values = !taken.is_empty();
        let declared = edited(&declared, taken.into_iter().map(|path| (path, None)).collect());
        let sent = edited(sent, left_out.into_iter().map(|path| (path, None)).collect());
        Some(Self {
            object: Object { sent, ..existing.object.clone() },
            properties: DeclaredProperties::owning(&declared),
            takes_values,
        })
    }
}

/// The paths of the unreadable create-only values that are declared but were never sent. The object is
/// assumed to have them.
pub(crate) fn taken_as_given(
    existing: &ExistingObject<'_>,
    properties: &DeclaredProperties<'_>,
) -> Vec<Path> {
    let declared = properties.to_planned();
    one_sided_paths(existing.schema, existing.adopts, View::of(&declared), View::of(&existing.object.sent))
}

/// Whether a type has a write-only value that is create-only too.
pub(crate) fn has_unread(schema: &Schema) -> bool {
    schema.properties.values().any(|property| {
        let place = InheritedHints::default().enter(&property.hint);
        property.within.as_deref().is_some_and(|within| place.leads_to_unread(within))
    })
}

/// The hints that hold at a path, from its own key and those around it.
#[derive(Clone, Copy, Default)]
struct InheritedHints {
    is_fixed: bool,
    is_write_only: bool,
    is_opaque: bool,
}

impl InheritedHints {
    /// The hints at a nested key that has `hint`.
    fn enter(self, hint: &FieldHint) -> Self {
        Self {
            is_fixed: self.is_fixed || hint.create_only,
            is_write_only: self.is_write_only || hint.write_only,
            is_opaque: self.is_opaque || hint.opaque,
        }
    }

    /// Whether this value, or a key below it, is both create-only and write-only.
    fn leads_to_unread(self, within: &NestedHints) -> bool {
        let mut keys = within.named.values().chain(within.any.as_deref());
        self.is_fixed && self.is_write_only
            || keys.any(|key| self.enter(&key.hint).leads_to_unread(&key.within))
    }
}

/// The paths, in order, of the unreadable create-only values that `own` has and `other` lacks.
fn one_sided_paths<A: ComparableLeaf, B: ComparableLeaf>(
    schema: &Schema,
    adopts: bool,
    own: View<'_, A>,
    other: View<'_, B>,
) -> Vec<Path> {
    let mut search = OneSidedSearch { adopts, found: Vec::new() };
    for (name, value) in own.members() {
        let Some(property) = schema.property(name) else { continue };
        // Only the types of plugins have nested hints. The others say themselves what a change of such a value means.
        let Some(within) = property.within.as_deref() else { continue };
        let others = Vec::from_iter(other.member(name));
        search.value(
            &Path::of([name]),
            InheritedHints::default().enter(&property.hint),
            within,
            value,
            &others,
        );
    }
    search.found
}

struct OneSidedSearch {
    /// Whether the sent properties are those of an import's read.
    adopts: bool,
    found: Vec<Path>,
}

impl OneSidedSearch {
    /// Records the unreadable create-only values in `own` that none of its counterparts in `others` has. The
    /// elements of lists cannot be paired, so each has all elements of the other list as counterparts.
    fn value<A: ComparableLeaf, B: ComparableLeaf>(
        &mut self,
        path: &Path,
        place: InheritedHints,
        within: &NestedHints,
        own: View<'_, A>,
        others: &[View<'_, B>],
    ) {
        if place.is_fixed && place.is_write_only {
            // A read may have a blank or a mask in its place.
            if others.is_empty() || self.adopts {
                self.found.push(path.clone());
            }
            return;
        }
        // A read may leave out a secret.
        if self.adopts && place.is_fixed && place.is_opaque && others.is_empty() {
            return self.found.push(path.clone());
        }
        let items: Vec<_> = others.iter().flat_map(|other| other.items()).collect();
        // An unknown or secret counterpart may contain the value, so it is not known to be missing.
        if items.iter().any(|item| matches!(item, View::Unknown | View::Digest(_)))
            || others.iter().any(|other| matches!(other, View::Unknown | View::Digest(_)))
        {
            return;
        }
        if !items.is_empty() {
            for (index, item) in own.items().enumerate() {
                self.value(&path.index(index), place, within, item, &items);
            }
        }
        let known = self.found.len();
        let mut whole = 0;
        for (name, member) in own.members() {
            let NestedKey { hint, within } = within.key(name);
            let others: Vec<_> = others.iter().filter_map(|other| other.member(name)).collect();
            let inner = path.key(name);
            self.value(&inner, place.enter(hint), within, member, &others);
            whole += usize::from(self.found.last() == Some(&inner));
        }
        // A read leaves out an object that has only such keys.
        if others.is_empty() && whole > 0 && own.member_count() == Some(whole) {
            self.found.truncate(known);
            self.found.push(path.clone());
        }
    }
}
