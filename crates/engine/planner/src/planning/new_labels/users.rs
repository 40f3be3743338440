//! Finds out what a plan does with the users of a removed resource.
//!
//! Only the source's own stacks are in view. The references of other stacks follow a move, and prevent a delete.

use super::Pair;
use crate::moves::referred_value;
use crate::planning::edges::names_row;
use crate::planning::request_index::{Referent, RequestIndex};
use crate::planning::resolve::from_state;
use formwork_core_model::setting_names::{ACCOUNT_NAMES, OBJECT_NAMES};
use formwork_core_model::{
    DeletionPolicy, Expr, ExprLeaf, Path, Planned, PlannedLeaf, Row, Segment, Stored, StoredLeaf, same,
};
use std::collections::{BTreeMap, BTreeSet};

/// The evidence for or against a pair. A number is the index of a user's row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Evidence {
    NoUsers,
    /// Every user remains or is moved, and uses the new label.
    UsersFollow,
    UsersDeleted,
    /// This user is deleted, and another is not.
    UserDeleted(usize),
    /// This user remains, and the plan does not give it the new label.
    UserStaysBehind(usize),
    /// This user would have the secret under another name, or in another property.
    UserChanges(usize),
    /// This user would have the secret in or beside another text, which may name another account.
    TextChanges(usize),
    /// A resource of another source uses the old label. Only the caller can find that out.
    UsedElsewhere,
    /// The users follow, but the new label lacks the `protect` or `retain` of the old one.
    LiftsSafeguard,
    /// Two generators share neither their settings nor a user.
    OtherSettings,
    SeveralFit,
}

/// The direct users of each row and of each declaration.
pub(super) struct Users {
    of_rows: Vec<Vec<usize>>,
    /// With the paths of their references.
    of_nodes: Vec<BTreeMap<usize, Vec<Path>>>,
}

impl Users {
    pub(super) fn new(index: &RequestIndex<'_>) -> Self {
        let rows = index.request.rows;
        let mut of_rows = vec![Vec::new(); rows.len()];
        for (user, row) in rows.iter().enumerate() {
            if !row.is_live() || !index.is_in_source_stack(user) {
                continue;
            }
            for &used in row.references.iter().filter_map(|id| index.row_index.get(id)) {
                if is_certain_user(row, &rows[used]) || has_digest(row) {
                    of_rows[used].push(user);
                }
            }
        }
        let mut of_nodes = vec![BTreeMap::<usize, Vec<Path>>::new(); index.nodes.len()];
        for (user, node) in index.nodes.iter().enumerate() {
            node.resource.properties.for_each_leaf(&mut |path, leaf| {
                for reference in leaf.references() {
                    if let Referent::Node(used) = index.find(node.stack, &reference.to) {
                        of_nodes[used as usize].entry(user).or_default().push(path.clone());
                    }
                }
            });
        }
        Self { of_rows, of_nodes }
    }

    pub(super) fn evidence(&self, index: &RequestIndex<'_>, pair: Pair) -> Evidence {
        let present = self.of_node(index, pair.node);
        let source = &index.request.rows[pair.row];
        let has_secret = index.object_kind(pair.row).has_secret();
        let mut deleted = None;
        let mut loses_certain_user = false;
        let mut has_follower = false;
        for row in self.of_row(index, pair.row) {
            let Some(node) = index.row_nodes[row] else {
                if !is_deleted(index, row) {
                    return Evidence::UserStaysBehind(row);
                }
                deleted = Some(row);
                loses_certain_user |= is_certain_user(&index.request.rows[row], source);
                continue;
            };
            let user = Pair { node: node as usize, row };
            if !present.contains(&user.node) {
                if only_waits(index, user, pair) {
                    continue;
                }
                return Evidence::UserStaysBehind(row);
            }
            let is_unchanged = || self.keeps_binding(index, user, pair) && !is_renamed(index, user);
            if has_secret && !is_unchanged() {
                return Evidence::UserChanges(row);
            }
            has_follower = true;
        }
        if has_secret && let Some(row) = self.with_changed_text(index, pair) {
            return Evidence::TextChanges(row);
        }
        let lifts_safeguard = has_new_label(index, pair)
            && !index.is_generator(pair.row)
            && index.would_lift_safeguard(pair.node, pair.row);
        match (deleted, has_follower) {
            (Some(_), false) if loses_certain_user => Evidence::UsersDeleted,
            (_, false) => Evidence::NoUsers,
            (None, true) if lifts_safeguard => Evidence::LiftsSafeguard,
            (None, true) => Evidence::UsersFollow,
            (Some(row), true) => Evidence::UserDeleted(row),
        }
    }

    /// Whether a user of the row has the new label in its place, or equals a new resource that has.
    pub(super) fn is_any_shared(&self, index: &RequestIndex<'_>, pair: Pair) -> bool {
        let present = self.of_node(index, pair.node);
        self.of_row(index, pair.row).into_iter().any(|row| match index.row_nodes[row] {
            Some(node) => {
                let user = Pair { node: node as usize, row };
                present.contains(&user.node) && self.keeps_binding(index, user, pair)
            }
            None => present.iter().any(|&node| index.is_new(node) && index.is_equal(Pair { node, row })),
        })
    }

    fn of_row(&self, index: &RequestIndex<'_>, row: usize) -> BTreeSet<usize> {
        let is_data_source = |row: usize| {
            let rules = index.request.catalog.get(&index.request.rows[row].type_name);
            rules.is_some_and(|rules| rules.abilities().data_source)
        };
        through_data_sources(row, |row| self.of_rows[row].clone(), is_data_source)
    }

    fn of_node(&self, index: &RequestIndex<'_>, node: usize) -> BTreeSet<usize> {
        let direct = |node: usize| self.of_nodes[node].keys().copied().collect();
        through_data_sources(node, direct, |node| index.nodes[node].abilities.data_source)
    }

    /// The row of a user that has the new label inside a text or beside a secret name, if it was not sent that text with
    /// the old value, or that name.
    fn with_changed_text(&self, index: &RequestIndex<'_>, pair: Pair) -> Option<usize> {
        self.of_nodes[pair.node].iter().find_map(|(&node, paths)| {
            let row = index.nodes[node].row.filter(|row| self.of_rows[pair.row].contains(row))?;
            let sent = &index.request.rows[row].current.as_ref()?.sent;
            let is_text = |path: &&Path| {
                let value = index.nodes[node].resource.properties.at(path);
                matches!(value, Some(Expr::Leaf(ExprLeaf::Template(_) | ExprLeaf::Formula(..))))
            };
            let mut texts: Vec<Path> = paths.iter().filter(is_text).cloned().collect();
            texts.extend(paths.iter().flat_map(|path| secret_names_beside(sent, path)));
            if texts.is_empty() {
                return None;
            }
            let planned = from_state(index, node)?;
            texts.iter().any(|path| !was_sent(&planned, sent, path)).then_some(row)
        })
    }

    /// Whether a user refers to the new label in a property that had the row's value.
    fn keeps_binding(&self, index: &RequestIndex<'_>, user: Pair, pair: Pair) -> bool {
        // Behind a data source, or before a create has succeeded, there is no property to compare.
        let Some(paths) = self.of_nodes[pair.node].get(&user.node) else { return true };
        let Some(object) = &index.request.rows[user.row].current else { return true };
        let declared = &index.nodes[user.node].resource.properties;
        let source = &index.request.rows[pair.row];
        paths.iter().any(|path| was_bound(declared, &object.sent, path.segments(), source))
    }
}

/// The users of a row or a declaration. A data source only passes a value on, so its own users take its place.
fn through_data_sources(
    used: usize,
    direct_users: impl Fn(usize) -> Vec<usize>,
    is_data_source: impl Fn(usize) -> bool,
) -> BTreeSet<usize> {
    let mut users = BTreeSet::new();
    let mut followed = BTreeSet::new();
    let mut open = direct_users(used);
    while let Some(user) = open.pop() {
        if !is_data_source(user) {
            users.insert(user);
        } else if followed.insert(user) {
            open.extend(direct_users(user));
        }
    }
    users
}

/// Whether the value that was sent at a path may have come from `source`. A text does not record where its parts came from.
fn was_bound(declared: &Expr, sent: &Stored, path: &[Segment], source: &Row) -> bool {
    match (sent, path) {
        (Stored::Leaf(StoredLeaf::Held { row, .. }), _) => *row == source.id,
        (Stored::Leaf(StoredLeaf::Resolved { reference, sent }), _) => {
            referred_value(source, reference).is_none_or(|value| same(&value, sent))
        }
        (Stored::Leaf(_), _) | (_, []) => true,
        // In a list of accounts, the values beside a password say whose it is, and its position does not.
        (_, [step @ Segment::Index(_), Segment::Key(_)]) => {
            let Some(declared) = declared.child(step) else { return false };
            let mut elements = (0..).map(Segment::Index).map_while(|index| sent.child(&index));
            elements.any(|sent| {
                has_same_strings(&declared, &sent, |_| true)
                    && was_bound(&declared, &sent, &path[1..], source)
            })
        }
        (_, [step, rest @ ..]) => {
            let Some((declared, sent)) = declared.child(step).zip(sent.child(step)) else { return false };
            has_same_strings(&declared, &sent, names_owner) && was_bound(&declared, &sent, rest, source)
        }
    }
}

/// Whether the value at a path is the one that was last sent there.
fn was_sent(planned: &Planned, sent: &Stored, path: &Path) -> bool {
    match (planned.at(path), sent.at(path)) {
        (Some(Planned::Leaf(PlannedLeaf::Secret(digest))), Some(Stored::Leaf(sent))) => {
            sent.digest() == Some(digest)
        }
        (Some(Planned::Plain(value)), Some(sent)) => same(&value, &sent.comparable()),
        _ => false,
    }
}

/// Whether a property may say whom the secret beside it belongs to.
fn names_owner(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    OBJECT_NAMES.contains(&key.as_str()) || ACCOUNT_NAMES.iter().any(|&ending| key.ends_with(ending))
}

/// The paths of the owner's names beside a value that are stored only as digests, as all members of a secret map are.
fn secret_names_beside(sent: &Stored, path: &Path) -> Vec<Path> {
    let Some((_, outer)) = path.segments().split_last() else { return Vec::new() };
    let outer: Path = outer.iter().cloned().collect();
    let members = sent.at(&outer).and_then(|value| value.members()).unwrap_or_default();
    let is_secret = |value: &Stored| matches!(value, Stored::Leaf(leaf) if leaf.digest().is_some());
    let names = members.into_iter().filter(|(key, value)| names_owner(key) && is_secret(value));
    names.map(|(key, _)| outer.key(key)).filter(|name| name != path).collect()
}

/// Whether no member that counts, and is a literal string, has changed.
fn has_same_strings(declared: &Expr, sent: &Stored, counts: fn(&str) -> bool) -> bool {
    declared.members().unwrap_or_default().into_iter().filter(|(key, _)| counts(key)).all(|(key, member)| {
        let before = sent.child(&Segment::Key(key)).and_then(Stored::into_plain);
        member.into_plain().zip(before).is_none_or(|(now, before)| !now.is_string() || now == before)
    })
}

fn is_deleted(index: &RequestIndex<'_>, row: usize) -> bool {
    let object = index.request.rows[row].current.as_ref();
    index.is_claimable(row) && object.is_none_or(|object| object.deletion_policy != DeletionPolicy::Retain)
}

/// Whether a user gives its object another name, and no alias says that it is the same.
fn is_renamed(index: &RequestIndex<'_>, user: Pair) -> bool {
    let declared = &index.nodes[user.node].resource.properties;
    let object = index.request.rows[user.row].current.as_ref();
    let node = &index.nodes[user.node];

    let has_other_owner = object.is_some_and(|object| {
        !has_same_strings(declared, &object.sent, names_owner)
            || node.is_group() && !has_same_inputs(declared, &object.sent)
    });
    (has_other_owner || index.names_another_object(user.node, user.row)) && !index.has_aliased_row(user.node)
}

/// Whether no literal string among a module's inputs has changed. Any of them may name an account.
fn has_same_inputs(declared: &Expr, sent: &Stored) -> bool {
    declared.members().unwrap_or_default().into_iter().all(|(name, inputs)| {
        sent.child(&Segment::Key(name)).is_none_or(|before| has_same_strings(&inputs, &before, |_| true))
    })
}

fn has_new_label(index: &RequestIndex<'_>, pair: Pair) -> bool {
    index.nodes[pair.node].resource.label != index.request.rows[pair.row].label
}

/// Whether a row that refers to `source` is known to have more than an explicit dependency on it.
fn is_certain_user(user: &Row, source: &Row) -> bool {
    let mut dependencies = user.declared_metadata().lifecycle().depends_on.iter();
    !dependencies.any(|on| names_row(on, source)) || has_value_of(user, source)
}

/// Whether a row was sent a secret whose origin it does not record, such as a text with a password.
fn has_digest(user: &Row) -> bool {
    let Some(object) = &user.current else { return false };
    object.sent.leaves().any(|leaf| matches!(leaf, StoredLeaf::Digest(_)))
}

/// Whether a resource only has an explicit dependency on a pair. The row of a template's resource does not record that.
fn only_waits(index: &RequestIndex<'_>, user: Pair, pair: Pair) -> bool {
    let rows = index.request.rows;
    let node = &index.nodes[user.node];
    let mut awaited = node.resource.dependencies().map(|(on, _)| index.find(node.stack, &on));
    awaited.any(|found| matches!(found, Referent::Node(on) if on as usize == pair.node))
        && !has_value_of(&rows[user.row], &rows[pair.row])
}

/// Whether one of a row's properties is a reference to `source`.
fn has_value_of(user: &Row, source: &Row) -> bool {
    let Some(object) = &user.current else { return false };
    object.sent.leaves().any(|leaf| match leaf {
        StoredLeaf::Held { row, .. } => *row == source.id,
        StoredLeaf::Resolved { reference, .. } => names_row(&reference.to, source),
        StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) => false,
    })
}
