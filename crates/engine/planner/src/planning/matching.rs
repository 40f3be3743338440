//! Finding the row of a declared resource that has moved to another stack, label or target.
//!
//! A resource without a row of its own takes over a row of its type that no declaration has. The rules, in order:
//!
//! 1. Its `alias` names the row, as `label` or as `stack/label`.
//! 2. It declares the id of the row's object, or the properties that name it (`by_name.rs`).
//! 3. It has the row's label, and no property that is fixed at creation differs.
//! 4. Only its label differs, and its users agree (`new_labels`).
//!
//! Only an alias can claim a row whose object would otherwise stay. A rule that matches several rows claims none. Where the
//! labels and the names allow two readings, `ambiguity.rs` rejects the plan.

use super::ambiguity::Separation;
use super::in_place::name_paths;
use super::new_labels::Pair;
use super::request_index::{RequestIndex, stack_key};
use crate::graph::narrow;
use crate::moves::{in_clear, referred_operand, referred_value};
use crate::object_name::unique_paths;
use crate::{Move, ObjectName, PlanRequest};
use formwork_core_model::{
    Diagnostics, Expr, ExprLeaf, Json, LookupRule, Matching, Operand, Part, Path, Ref, Row, StackKey, Stored,
    TargetName, TypeName, TypeRules, same,
};
use rustc_hash::FxHashMap;

/// The assumption about a change of target that the caller has not checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UncheckedMove {
    Possible,
    Impossible,
}

/// A declared value, resolved from the state alone.
pub(super) enum MatchValue {
    Known(Json),
    /// It comes from a resource that has no object, or whose row is not found yet.
    New,
    /// It cannot be compared, for example because it is secret.
    Hidden,
}

/// A key by which a row can be looked up.
#[derive(PartialEq, Eq, Hash)]
enum RowKey {
    Label(String),
    Id(String),
    Unique(String),
}

/// The rows that a declaration may take over without an alias that names their stack.
type Candidates = FxHashMap<(TypeName, RowKey), Vec<usize>>;

/// The moves that the plan would contain if every target change missing from [`reachable`](crate::MoveFacts::reachable) were
/// possible. The caller checks those changes, adds the results, and calls this again until none is missing.
pub fn possible_moves(request: &PlanRequest<'_>) -> Vec<Move> {
    let index = RequestIndex::assuming(request, UncheckedMove::Possible, &mut Diagnostics::default());
    let moves = index.nodes.iter().filter_map(|node| {
        let at = node.row?;
        let resource = node.resource;
        let row = &request.rows[at];
        let moved = index.moved.contains(&at) || row.label != resource.label;
        moved.then(|| Move {
            row: row.id.clone(),
            stack: index.stack(node.stack).key.clone(),
            label: resource.label.clone(),
            target: index.new_target(at).cloned(),
        })
    });
    moves.collect()
}

/// The row of each declared resource, in the order of the stacks and their resources, as an index into the request's.
pub fn matched_rows(request: &PlanRequest<'_>) -> Vec<Option<usize>> {
    let index = RequestIndex::new(request, &mut Diagnostics::default());
    index.nodes.iter().map(|node| node.row).collect()
}

impl<'a> RequestIndex<'a> {
    /// Matches moved resources with their rows, and records which rows change stack or target. Runs after all
    /// other resources are matched.
    pub(super) fn match_moves(&mut self) {
        // Aliases come first.
        let open = self.without_rows();
        let candidates = if open.is_empty() { Candidates::default() } else { self.candidates() };
        for node in open {
            self.claim(node, self.by_alias(node, &candidates));
        }
        // Remember the rows that labels and aliases give, to detect where the names decide otherwise.
        let labelled: Vec<Option<usize>> = self.nodes.iter().map(|node| node.row).collect();
        self.match_new_labels(|index| {
            index.match_names();
            if !candidates.is_empty() && index.match_identities(&candidates) {
                index.match_names();
            }
        });
        for (node, row) in labelled.into_iter().enumerate() {
            match row.filter(|row| self.request.rows[*row].is_live()) {
                Some(row) if self.nodes[node].row != Some(row) => {
                    self.separations.push(Separation { node, row });
                }
                None if !candidates.is_empty() => self.match_renamed_move(node, &candidates),
                _ => {}
            }
        }
        // Record the rows that end up in another stack or on another target.
        for node in 0..self.nodes.len() {
            let Some(at) = self.nodes[node].row else { continue };
            let row = &self.request.rows[at];
            let stack = self.nodes[node].stack;
            let changes_target = !self.is_on_target(node, row) && self.fits(node, at);
            if changes_target || row.stack != self.stack(stack).id {
                self.moved.insert(at);
                self.row_stacks[at] = Some(stack);
            }
        }
    }

    /// Applies the rules other than aliases to the resources that still lack a row, and returns whether any got one.
    fn match_identities(&mut self, candidates: &Candidates) -> bool {
        let mut open = self.without_rows();
        let at_first = open.len();
        // Repeat until nothing changes: a resource's id may refer to another resource that moves.
        let mut before = usize::MAX;
        while open.len() < before {
            before = open.len();
            open.retain(|node| !self.claim(*node, self.by_identity(*node, candidates)));
        }
        open.len() < at_first
    }

    /// Notes a resource whose label leads to a row of another stack or target, if it could rename that row's object and
    /// did not get it. A free row is claimed, so that its target is checked as for any move; the plan is then rejected.
    fn match_renamed_move(&mut self, node: usize, candidates: &Candidates) {
        let resource = self.nodes[node].resource;
        let own = self.nodes[node].row.filter(|row| self.request.rows[*row].is_live());
        let is_labelled = own.is_some_and(|row| self.request.rows[row].label == resource.label);
        if is_labelled || resource.import.is_some() || resource.handling.follows.is_some() {
            return;
        }
        let rows = lookup(candidates, &resource.type_name, RowKey::Label(resource.label.to_string()));
        let is_at_stake = |row: &usize| {
            let holder = self.row_nodes[*row].map(|holder| &self.node(holder).resource.label);
            holder != Some(&resource.label)
                && self.is_removed(*row)
                && self.name_of(*row).is_some()
                && self.could_rename(node, *row)
        };
        let Some(row) = self.only_fitting(node, rows.filter(is_at_stake)) else { return };
        if own.is_none() && self.row_nodes[row].is_none() {
            self.claim(node, Some(row));
            self.guessed_moves.push((node, row));
        } else {
            self.separations.push(Separation { node, row });
        }
    }

    /// Whether a declaration's type says that an update could give a row's object the declared name.
    pub(super) fn could_rename(&self, node: usize, row: usize) -> bool {
        let Some(rules) = self.kind(self.nodes[node].kind).rules.as_deref() else { return false };
        name_paths(rules.schema(), rules.capabilities()).next().is_some()
            && self.agrees_at(node, row, create_only_paths(rules))
    }

    /// Whether a declaration's alias names the row that it has.
    pub(super) fn has_aliased_row(&self, node: usize) -> bool {
        let node = &self.nodes[node];
        let Some(alias) = &node.resource.alias else { return false };
        let Some(row) = node.row else { return false };
        let row = &self.request.rows[row];
        let Some(prefix) = alias.as_str().strip_suffix(row.label.as_str()) else { return false };
        prefix.is_empty()
            || stack_key(self, row).is_some_and(|key| prefix.strip_suffix('/') == Some(&*key.name))
    }

    /// The resources that may still take over a moved row.
    fn without_rows(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|node| self.lacks_row(*node)).collect()
    }

    /// The target that a row moves to, if it moves to another.
    pub(crate) fn new_target(&self, row: usize) -> Option<&'a TargetName> {
        let node = self.row_nodes[row]? as usize;
        if !self.moved.contains(&row) || self.is_on_target(node, &self.request.rows[row]) {
            return None;
        }
        self.nodes[node].resource.target.as_ref()
    }

    /// Whether a resource needs a moved row. A template's resources never do, unless they name their objects.
    fn lacks_row(&self, node: usize) -> bool {
        let node = &self.nodes[node];
        !node.row.is_some_and(|row| self.request.rows[row].is_live())
            && self.stack(node.stack).matching != Matching::Label
            && node.resource.handling.follows.is_none()
            && !node.resource.is_target()
    }

    /// Gives a row to a declaration, in place of any that it had. Returns `false` if `row` is `None`.
    pub(super) fn claim(&mut self, node: usize, row: Option<usize>) -> bool {
        let Some(row) = row else { return false };
        if let Some(earlier) = self.nodes[node].row.replace(row) {
            self.row_nodes[earlier] = None;
        }
        self.row_nodes[row] = Some(narrow(node));
        true
    }

    /// Whether no declaration has a row, and its stack lets another take it.
    pub(super) fn is_claimable(&self, row: usize) -> bool {
        self.row_nodes[row].is_none()
            && (self.row_stacks[row].is_some_and(|stack| self.removes(stack))
                || self.request.moves.sources.contains(&self.request.rows[row].stack))
    }

    /// Indexes the claimable rows by type, and by label, native id and unique values.
    fn candidates(&self) -> Candidates {
        let mut candidates = Candidates::default();
        for (at, row) in self.request.rows.iter().enumerate() {
            let Some(sent) = sent(row) else { continue };
            if !self.is_claimable(at) {
                continue;
            }
            let mut keys = vec![RowKey::Label(row.label.to_string())];
            keys.extend(row.current.as_ref().map(|object| RowKey::Id(object.native_id.to_string())));
            if let Some(rules) = self.request.catalog.get(&row.type_name) {
                let value = |path: &Path| Some(sent.at(path).map_or(Json::Null, |value| value.comparable()));
                keys.extend(unique_key(&*rules, value));
            }
            for key in keys {
                candidates.entry((row.type_name.clone(), key)).or_default().push(at);
            }
        }
        candidates
    }

    /// The row that a declaration's alias names.
    fn by_alias(&self, node: usize, candidates: &Candidates) -> Option<usize> {
        let stack = self.nodes[node].stack;
        let resource = self.nodes[node].resource;
        let alias = resource.alias.as_ref()?.as_str();
        // Try the alias as a label in the resource's own stack, then as `stack/label` split at each slash, and
        // last as the label of any claimable row.
        let qualified = alias.match_indices('/').filter_map(|(at, _)| {
            let key = StackKey::new(self.request.desired.project.clone(), &alias[..at]);
            Some((self.stack_named(&key)?, &alias[at + 1..]))
        });
        let mut named = std::iter::once((stack, alias)).chain(qualified);
        let named = named.find_map(|(stack, label)| self.only_match(node, self.rows_named(stack, label)));
        named.or_else(|| {
            self.only_match(node, lookup(candidates, &resource.type_name, RowKey::Label(alias.to_owned())))
        })
    }

    /// The row whose object has the id, the unique values or the label that a declaration has.
    fn by_identity(&self, node: usize, candidates: &Candidates) -> Option<usize> {
        let resource = self.nodes[node].resource;
        let rules = self.kind(self.nodes[node].kind).rules.as_deref()?;
        let find = |key| lookup(candidates, &resource.type_name, key);
        if let Some(id) = &resource.import {
            return self.only_match(node, find(RowKey::Id(id.to_string())));
        }
        let declared = |path: &Path| self.known_value(node, path);
        let id = |path: &Path| Some(RowKey::Id(declared(path)?.as_str()?.to_owned()));
        let chosen_id = match &rules.capabilities().lookup {
            LookupRule::ByNativeId(path) => id(path),
            _ => None,
        };
        let mut certain = unique_key(rules, declared).into_iter().chain(chosen_id);
        certain.find_map(|key| self.only_match(node, find(key))).or_else(|| {
            // These keys are weaker: an identifier may be unique only within a parent, and a label does not
            // identify an object.
            let label = RowKey::Label(resource.label.to_string());
            let mut likely = rules.identity().first().and_then(id).into_iter().chain([label]);
            let is_likely = |&row: &usize| {
                self.agrees(node, rules, row) && !self.new_labels.rejected.contains(&Pair { node, row })
            };
            likely.find_map(|key| self.only_match(node, find(key).filter(is_likely)))
        })
    }

    /// The only one of these rows that is free and that a resource can claim.
    fn only_match(&self, node: usize, rows: impl Iterator<Item = usize>) -> Option<usize> {
        self.only_fitting(node, rows.filter(|row| self.row_nodes[*row].is_none()))
    }

    /// The only one of these rows that fits a resource. A row on its own target is preferred.
    pub(super) fn only_fitting(&self, node: usize, rows: impl Iterator<Item = usize>) -> Option<usize> {
        let fitting = rows.filter(|row| self.fits(node, *row));
        let (here, elsewhere): (Vec<usize>, Vec<usize>) =
            fitting.partition(|row| self.is_on_target(node, &self.request.rows[*row]));
        match (here.as_slice(), elsewhere.as_slice()) {
            ([only], _) | ([], [only]) => Some(*only),
            // Pick one that is unchecked, so that the caller's checks narrow them down to those in the same
            // scope.
            ([], several) => several.iter().copied().find(|row| self.reachable(node, *row).is_none()),
            _ => None,
        }
    }

    /// Whether a row has an object of a resource's type that the resource's target reaches.
    fn fits(&self, node: usize, at: usize) -> bool {
        let resource = self.nodes[node].resource;
        let row = &self.request.rows[at];
        let is_typed = |name: &TypeName| *name == resource.type_name;
        if sent(row).is_none() || !is_typed(&row.type_name) || !row.objects().all(|(name, _)| is_typed(name))
        {
            return false;
        }
        if self.is_on_target(node, row) {
            return true;
        }
        // A state edit may leave a row without a target, until a declaration names one.
        let Some(old) = row.target().filter(|old| row.is_provisional() || !old.as_str().is_empty()) else {
            return false;
        };
        let cannot_be_resolved = row.intent.is_some() && self.is_reaped_target(old);
        resource.target.is_some()
            && !cannot_be_resolved
            && self.reachable(node, at).unwrap_or(self.unchecked == UncheckedMove::Possible)
    }

    /// Whether a resource's target reaches a row's object; `None` if the caller has not checked that.
    fn reachable(&self, node: usize, row: usize) -> Option<bool> {
        let key = (self.request.rows[row].id.clone(), self.nodes[node].resource.target.clone()?);
        self.request.moves.reachable.get(&key).copied()
    }

    fn is_on_target(&self, node: usize, row: &Row) -> bool {
        super::request_index::matches_target(row, self.nodes[node].resource)
    }

    /// Whether a row could be the declared object: no identifying or create-only property differs. Only
    /// scalars are compared, because equal collections can be written in several ways.
    fn agrees(&self, node: usize, rules: &dyn TypeRules, row: usize) -> bool {
        self.agrees_at(
            node,
            row,
            create_only_paths(rules).chain(unique_paths(rules.capabilities()).iter().cloned()),
        )
    }

    /// Whether no scalar at these paths is known to differ between a declaration and a row. A reference to a
    /// new resource counts as a difference.
    fn agrees_at(&self, node: usize, row: usize, mut paths: impl Iterator<Item = Path>) -> bool {
        let Some(sent) = sent(&self.request.rows[row]) else { return false };
        let is_scalar = |value: &Json| !(value.is_null() || value.is_array() || value.is_object());
        paths.all(|path| match (self.declared(node, &path), sent.at(&path).and_then(in_clear)) {
            (MatchValue::New, _) => false,
            (MatchValue::Known(now), Some(before)) if is_scalar(&now) && is_scalar(&before) => {
                same(&now, &before)
            }
            _ => true,
        })
    }

    /// The declared value at a path; null if there is none.
    pub(super) fn declared(&self, node: usize, path: &Path) -> MatchValue {
        let node = &self.nodes[node];
        match node.resource.properties.at(path) {
            None => MatchValue::Known(Json::Null),
            Some(Expr::Plain(value)) => MatchValue::Known(value),
            Some(Expr::Leaf(ExprLeaf::Ref(reference))) => self.referred(node.stack, &reference),
            Some(Expr::Leaf(
                ref leaf @ (ExprLeaf::Template(ref parts) | ExprLeaf::Formula(_, ref parts)),
            )) => self.templated(node.stack, leaf, parts),
            Some(_) => MatchValue::Hidden,
        }
    }

    /// The [declared](Self::declared) value at a path, if it is known.
    pub(super) fn known_value(&self, node: usize, path: &Path) -> Option<Json> {
        if let MatchValue::Known(value) = self.declared(node, path) { Some(value) } else { None }
    }

    /// The value of a string with references, or of a formula, computed from the stored rows.
    fn templated(&self, stack: usize, leaf: &ExprLeaf, parts: &[Part]) -> MatchValue {
        let row = |reference: &Ref| self.row_of(self.find(stack, &reference.to)).filter(|row| row.is_live());
        let operand =
            |reference: &Ref| row(reference).map_or(Operand::Pending, |row| referred_operand(row, reference));
        if let Some(value) = leaf.computed(&operand) {
            return MatchValue::Known(value);
        }
        let obstacle = |part: &Part| match part {
            Part::Text(_) => None,
            Part::Secret(_) => Some(MatchValue::Hidden),
            Part::Ref(reference) => {
                Some(self.referred(stack, reference)).filter(|value| !matches!(value, MatchValue::Known(_)))
            }
        };
        parts.iter().find_map(obstacle).unwrap_or(MatchValue::Hidden)
    }

    /// The value of a reference, taken from the stored rows.
    fn referred(&self, stack: usize, reference: &Ref) -> MatchValue {
        let Some(row) = self.row_of(self.find(stack, &reference.to)).filter(|row| row.is_live()) else {
            return MatchValue::New;
        };
        referred_value(row, reference).map_or(MatchValue::Hidden, MatchValue::Known)
    }
}

fn create_only_paths(rules: &dyn TypeRules) -> impl Iterator<Item = Path> {
    let properties = rules.schema().properties.iter();
    properties.filter(|(_, property)| property.hint.create_only).map(|(name, _)| Path::of([name]))
}

/// The candidate rows of a type that have this key.
fn lookup<'c>(
    candidates: &'c Candidates,
    type_name: &TypeName,
    key: RowKey,
) -> impl Iterator<Item = usize> + use<'c> {
    candidates.get(&(type_name.clone(), key)).into_iter().flatten().copied()
}

/// The properties sent for a row's object, or by the create that may have made one.
fn sent(row: &Row) -> Option<&Stored> {
    row.current.as_ref().map(|object| &object.sent).or(row.intent.as_ref().map(|intent| &intent.sent))
}

/// The key of an object with these values; none if one is not known or none is set.
fn unique_key(rules: &dyn TypeRules, value: impl Fn(&Path) -> Option<Json>) -> Option<RowKey> {
    ObjectName::values_at(unique_paths(rules.capabilities()), value).map(RowKey::Unique)
}
