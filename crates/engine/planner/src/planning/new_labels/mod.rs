//! Decides whether a new label without an alias is a removed resource or generator, where no name has paired them.
//!
//! Equal properties prove little: if one login is removed and another added, the second must not get the password of the
//! first. So the users of the removed resource decide, which are the resources that took a value from it.
//!
//! | Its users | An unnamed object | A generated secret |
//! |---|---|---|
//! | All use the new label | Moves | Moves |
//! | It had none | Moves | The plan stops |
//! | All are deleted | The plan stops | Is drawn anew, with a warning |
//! | Anything else | The plan stops | The plan stops |

mod alike;
mod object_kind;
mod report;
mod users;

use super::matching::UncheckedMove;
use super::request_index::RequestIndex;
use crate::{LabelDecisions, PlanRequest};
use formwork_core_model::Diagnostics;
use object_kind::ObjectKind;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;
use users::{Evidence, Users};

/// A new declaration and a removed row, by their indices.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Pair {
    pub(super) node: usize,
    pub(super) row: usize,
}

/// The pairs that were considered.
#[derive(Default)]
pub(super) struct NewLabels {
    /// Those that the evidence does not allow to move.
    pub(super) rejected: FxHashSet<Pair>,
    moved: FxHashMap<Pair, Evidence>,
    /// Those that fit and do not move.
    apart: Vec<(Pair, Evidence)>,
}

/// How well a pair fits. The first field counts most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    shares_user: bool,
    is_equal: bool,
}

/// Decides the new labels ahead of the plan, for a caller that will hide some of the users from the planner.
pub fn decide_new_labels(request: &PlanRequest<'_>) -> LabelDecisions {
    let index = RequestIndex::assuming(request, UncheckedMove::Possible, &mut Diagnostics::default());
    let mut aliases = vec![None; index.nodes.len()];
    let mut moved_secrets = BTreeMap::new();
    for &Pair { node, row } in index.new_labels.moved.keys() {
        let kind = index.object_kind(row);
        if index.nodes[node].row != Some(row) || kind == ObjectKind::Named {
            continue;
        }
        aliases[node] = Some(index.full_alias(row).as_str().into());
        let old = &request.rows[row];
        if kind.has_secret() && old.label != index.nodes[node].resource.label {
            moved_secrets.insert(old.id.clone(), index.doubt_error(node, &[(row, Evidence::UsedElsewhere)]));
        }
    }
    let mut found = Diagnostics::default();
    index.report_new_labels(&mut found);
    LabelDecisions { aliases, doubts: found.errors().cloned().collect(), moved_secrets }
}

impl RequestIndex<'_> {
    /// Runs `match_stronger`, which has the rules that take precedence, and pairs the new labels that are left.
    ///
    /// A key moves only if its certificate does, which equals its row only if the key moves. So pairs are assumed
    /// first and checked afterwards. If one fails, the matching starts again without it.
    pub(super) fn match_new_labels(&mut self, match_stronger: impl Fn(&mut Self)) {
        let node_rows: Vec<Option<usize>> = self.nodes.iter().map(|node| node.row).collect();
        let row_nodes = self.row_nodes.clone();
        match_stronger(self);
        if self.candidate_groups().is_empty() && self.secrets_from_other_stacks().is_empty() {
            return;
        }
        let users = Users::new(self);
        loop {
            let assumed = self.assume_pairs(&users);
            if self.confirm_pairs(assumed, &users) {
                break;
            }
            self.row_nodes.clone_from(&row_nodes);
            for (node, row) in self.nodes.iter_mut().zip(&node_rows) {
                node.row = *row;
            }
            match_stronger(self);
        }
        for (pair, fit) in self.fitting_pairs(&users) {
            let has_rivals = fit.shares_user && !self.new_labels.rejected.contains(&pair);
            let evidence = if has_rivals { Evidence::SeveralFit } else { users.evidence(self, pair) };
            self.new_labels.apart.push((pair, evidence));
        }
    }

    /// Gives new declarations the rows that fit them best. Returns the pairs that need evidence.
    fn assume_pairs(&mut self, users: &Users) -> Vec<Pair> {
        let mut assumed = self.secrets_from_other_stacks();
        loop {
            let mut fitting = self.fitting_pairs(users);
            fitting.retain(|(pair, _)| !self.new_labels.rejected.contains(pair));
            let best = without_rivals(fitting);
            if best.is_empty() {
                return assumed;
            }
            for (pair, _) in best {
                self.claim(pair.node, Some(pair.row));
                assumed.push(pair);
            }
            // A pair gives values to the references of other resources.
            self.match_names();
        }
    }

    /// Rejects the pairs that may not move. Returns whether all may.
    fn confirm_pairs(&mut self, assumed: Vec<Pair>, users: &Users) -> bool {
        let rejected_before = self.new_labels.rejected.len();
        self.new_labels.moved.clear();
        for pair in assumed {
            let evidence = users.evidence(self, pair);
            let kind = self.object_kind(pair.row);
            if allows_move(kind, evidence) {
                self.new_labels.moved.insert(pair, evidence);
                continue;
            }
            self.new_labels.rejected.insert(pair);
            self.new_labels.apart.push((pair, evidence));
        }
        self.new_labels.rejected.len() == rejected_before
    }

    /// The pairs that are alike. A generator also fits with other settings, so that its next value reaches all its users.
    fn fitting_pairs(&mut self, users: &Users) -> Vec<(Pair, Fit)> {
        let mut fitting = Vec::new();
        for pair in self.candidate_pairs() {
            let is_equal = self.is_equal(pair);
            if !is_equal && !self.is_generator(pair.row) {
                continue;
            }
            // The users' references to the new label need the row's values.
            let own = self.nodes[pair.node].row.replace(pair.row);
            let shares_user = users.is_any_shared(self, pair);
            self.nodes[pair.node].row = own;
            if is_equal || shares_user {
                fitting.push((pair, Fit { shares_user, is_equal }));
            }
        }
        fitting
    }

    /// The secrets that have the row of another stack because of its label alone.
    fn secrets_from_other_stacks(&self) -> Vec<Pair> {
        let mut pairs = Vec::new();
        for (index, node) in self.nodes.iter().enumerate() {
            if let Some(row) = node.row
                && self.row_stacks[row] != Some(node.stack)
                && self.request.rows[row].label == node.resource.label
                && node.resource.import.is_none()
                && !self.has_aliased_row(index)
                && self.object_kind(row).has_secret()
            {
                pairs.push(Pair { node: index, row });
            }
        }
        pairs
    }
}

fn allows_move(kind: ObjectKind, evidence: Evidence) -> bool {
    matches!(
        (kind, evidence),
        (ObjectKind::Named, _) | (_, Evidence::UsersFollow) | (ObjectKind::Unnamed, Evidence::NoUsers)
    )
}

/// The pairs that fit better than any other with the same declaration or row.
fn without_rivals(mut pairs: Vec<(Pair, Fit)>) -> Vec<(Pair, Fit)> {
    let mut by_node: FxHashMap<usize, Vec<Fit>> = FxHashMap::default();
    let mut by_row: FxHashMap<usize, Vec<Fit>> = FxHashMap::default();
    for (pair, fit) in &pairs {
        by_node.entry(pair.node).or_default().push(*fit);
        by_row.entry(pair.row).or_default().push(*fit);
    }
    let is_best = |fit: &Fit, all: &[Fit]| all.iter().filter(|other| *other >= fit).nth(1).is_none();
    pairs.retain(|(pair, fit)| is_best(fit, &by_node[&pair.node]) && is_best(fit, &by_row[&pair.row]));
    pairs
}
