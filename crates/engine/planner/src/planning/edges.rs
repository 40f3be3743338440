//! The ordering rules of each edge kind, in addition to the rule that a referenced resource comes first.
//!
//! An edge is a reference from one resource to another. With a runtime dependency, the resource also waits for the
//! children of the other. With `attachesTo`, the other is deleted first.

use super::request_index::{Referent, RequestIndex};
use crate::graph::narrow;
use formwork_core_model::{
    EdgeKind, Expr, ExprLeaf, Json, ListParameter, Parent, Path, RefTarget, Row, Segment, Stored, StoredLeaf,
    TypeName, same,
};
use rustc_hash::{FxHashMap, FxHashSet};

/// The declared resources that have a parent type, indexed by that type.
pub(crate) struct Children<'w, 'a> {
    index: &'w RequestIndex<'a>,
    of_type: FxHashMap<TypeName, Vec<u32>>,
}

impl<'w, 'a> Children<'w, 'a> {
    /// Builds the index. It stays empty unless some declared type has runtime dependencies.
    pub(crate) fn new(index: &'w RequestIndex<'a>) -> Self {
        let mut of_type: FxHashMap<TypeName, Vec<u32>> = FxHashMap::default();
        if index.nodes.iter().any(|node| index.kind(node.kind).has_runtime_dependencies) {
            for at in 0..narrow(index.nodes.len()) {
                if let Some(parent) = parent_of(index, at) {
                    of_type.entry(parent.type_name.clone()).or_default().push(at);
                }
            }
        }
        Self { index, of_type }
    }

    /// The declared children of a resource's runtime dependencies.
    pub(crate) fn used_by(&self, node: u32) -> Vec<u32> {
        let index = self.index;
        let user = index.node(node);
        let entry = index.kind(user.kind);
        if !entry.has_runtime_dependencies || self.of_type.is_empty() {
            return Vec::new();
        }
        let Some(schema) = entry.schema() else { return Vec::new() };
        let mut used = Vec::new();
        user.resource.properties.for_each_leaf(&mut |path, leaf| {
            if schema.edge_kind(path) == EdgeKind::RuntimeDependency {
                for reference in leaf.references() {
                    if let Referent::Node(to) = index.find(user.stack, &reference.to) {
                        used.extend(self.declared_in(to).filter(|child| *child != node));
                    }
                }
            }
        });
        used
    }

    /// The declared children of a resource.
    fn declared_in(&self, parent: u32) -> impl Iterator<Item = u32> {
        let children = self.of_type.get(&self.index.node(parent).resource.type_name);
        let children = children.into_iter().flatten().copied();
        children.filter(move |child| is_part_of(self.index, *child, parent))
    }
}

/// The parent type of a declared resource.
fn parent_of<'w>(index: &'w RequestIndex<'_>, node: u32) -> Option<&'w Parent> {
    index.kind(index.node(node).kind).rules.as_deref()?.parent()
}

/// Whether `child` declares every value that identifies `parent` as its parent.
fn is_part_of(index: &RequestIndex<'_>, child: u32, parent: u32) -> bool {
    let Some(declared) = parent_of(index, child) else { return false };
    let carries = |mapping: &ListParameter| carries(index, child, parent, mapping);
    !declared.list_parameters.is_empty() && declared.list_parameters.iter().all(carries)
}

/// Whether `child` declares the value of `parent` that one list parameter names.
fn carries(index: &RequestIndex<'_>, child: u32, parent: u32, mapping: &ListParameter) -> bool {
    let part = index.node(child);
    let whole = index.node(parent);
    let there = whole.resource.properties.at(&dotted(&mapping.parent_property));
    match part.resource.properties.at(&dotted(&mapping.parameter)) {
        Some(Expr::Leaf(ExprLeaf::Ref(reference))) => match index.find(part.stack, &reference.to) {
            Referent::Node(to) if to == parent => true,
            Referent::Node(to) if index.node(to).resource.type_name == whole.resource.type_name => false,
            // Both refer to the same value of a third resource.
            found => matches!(there, Some(Expr::Leaf(ExprLeaf::Ref(other)))
                if other.path == reference.path && index.find(whole.stack, &other.to) == found),
        },
        Some(Expr::Plain(value)) => match there {
            Some(Expr::Plain(other)) => same(&value, &other),
            _ => index.object_of(parent).is_some_and(|(object, answered)| {
                let shown = answered.at(&dotted(&mapping.parent_property)).as_ref().map(Stored::comparable);
                shown.is_some_and(|shown| same(&shown, &value)) || value == object.native_id.as_str()
            }),
        },
        _ => false,
    }
}

/// Parses a dotted property name into a path.
pub(super) fn dotted(name: &str) -> Path {
    name.split('.').map(|name| Segment::Key(name.into())).collect()
}

/// The rows that a row refers to only by `attachesTo` edges. They are deleted before it.
pub(crate) fn reached_through(index: &RequestIndex<'_>, row: usize) -> FxHashSet<usize> {
    let mut through = FxHashSet::default();
    let Some(object) = &index.request.rows[row].current else { return through };
    let entry = index.kind_of(&object.type_name).map(|kind| index.kind(kind));
    let Some(schema) = entry.filter(|entry| entry.attaches).and_then(|entry| entry.schema()) else {
        return through;
    };
    let Some(stack) = index.row_stacks[row] else { return through };
    let references = &index.request.rows[row].references;
    let referred: Vec<usize> = references.iter().filter_map(|id| index.row_index.get(id)).copied().collect();
    let mut others = FxHashSet::default();
    let mut runs_on = FxHashSet::default();
    object.sent.for_each_leaf(&mut |path: &Path, leaf: &StoredLeaf| {
        let StoredLeaf::Resolved { reference, sent } = leaf else { return };
        // A row that has been renamed since is still found by its object's id.
        let named = || referred.iter().copied().find(|row| is_id_of(&index.request.rows[*row], sent));
        let Some(to) = index.find_row(stack, &reference.to).or_else(named) else { return };
        let kind = schema.edge_kind(path);
        let set = if kind == EdgeKind::AttachesTo { &mut through } else { &mut others };
        set.insert(to);
        if kind == EdgeKind::RuntimeDependency {
            runs_on.insert(to);
        }
    });
    // The reversed order does not apply to a row that is also referred to in another way, or that is a child
    // of a runtime dependency.
    let is_used = |row: usize| runs_on.iter().any(|whole| is_child(index, row, *whole));
    through.retain(|to| !others.contains(to) && !is_used(*to));
    through
}

/// Whether a row is a child of `whole`: it was sent every value that identifies that parent.
fn is_child(index: &RequestIndex<'_>, row: usize, whole: usize) -> bool {
    let part = &index.request.rows[row];
    let whole = &index.request.rows[whole];
    let Some(parent) = index.rules_of(&part.type_name).and_then(|rules| rules.parent()) else { return false };
    if parent.type_name != whole.type_name || !part.references.contains(&whole.id) {
        return false;
    }
    let Some((object, within)) = part.current.as_ref().zip(whole.current.as_ref()) else { return false };
    let carries = |mapping: &ListParameter| {
        let Some(given) = object.sent.at(&dotted(&mapping.parameter)) else { return false };
        let there = within.echo.at(&dotted(&mapping.parent_property));
        is_id_of(whole, &given.comparable())
            || there.is_some_and(|there| same(&there.comparable(), &given.comparable()))
    };
    !parent.list_parameters.is_empty() && parent.list_parameters.iter().all(carries)
}

/// Whether a value is the id of a row's object.
fn is_id_of(row: &Row, value: &Json) -> bool {
    row.current.as_ref().is_some_and(|object| Some(object.native_id.as_str()) == value.as_str())
}

/// How closely an object is tied to one that it refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bond {
    /// It is a child of the other object.
    Part,
    /// It refers to the other object in a create-only property.
    Fixed,
    /// An update could remove the reference.
    Loose,
}

/// The bond from an object to the row `to`, judged by the object's type and sent properties.
pub(super) fn bond(index: &RequestIndex<'_>, type_name: &TypeName, sent: &Stored, to: &Row) -> Bond {
    let Some(rules) = index.rules_of(type_name) else {
        return Bond::Loose;
    };
    let is_at = |path: Path| sent.at(&path).is_some_and(|value| names(&value, to));
    let mut parameters = rules.parent().into_iter().flat_map(|parent| &parent.list_parameters);
    let mut fixed = rules.schema().properties.iter().filter(|(_, property)| property.hint.create_only);
    if parameters.any(|mapping| is_at(dotted(&mapping.parameter))) {
        Bond::Part
    } else if fixed.any(|(name, _)| is_at(Path::of([name]))) {
        Bond::Fixed
    } else {
        Bond::Loose
    }
}

/// The rows that a row is bound to by parent or create-only references, directly or indirectly.
pub(super) fn rows_bound_to(index: &RequestIndex<'_>, row: usize) -> FxHashSet<usize> {
    let rows = index.request.rows;
    let mut held = FxHashSet::default();
    let mut open = vec![row];
    while let Some(at) = open.pop() {
        let Some(object) = &rows[at].current else { continue };
        let named = rows[at].references.iter().filter_map(|id| index.row_index.get(id));
        let bound =
            named.filter(|to| bond(index, &object.type_name, &object.sent, &rows[**to]) != Bond::Loose);
        open.extend(bound.filter(|to| held.insert(**to)));
    }
    held
}

/// Whether a value that was sent is the id of an object of a row, or was taken from that row.
fn names(value: &Stored, row: &Row) -> bool {
    let sent = value.comparable();
    let is_taken = |leaf: &StoredLeaf| matches!(leaf, StoredLeaf::Resolved { reference, .. } if names_row(&reference.to, row));
    row.objects().any(|(_, id)| sent == id.as_str()) || value.leaves().any(is_taken)
}

/// Whether a reference has the label and the type of a row, whatever stack it names.
pub(super) fn names_row(target: &RefTarget, row: &Row) -> bool {
    let RefTarget::Resource { type_name, label, .. } = target else { return false };
    *label == row.label && type_name.as_ref().is_none_or(|name| *name == row.type_name)
}
