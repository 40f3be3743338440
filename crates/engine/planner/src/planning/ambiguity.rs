//! Rejects an edit that can be read both by its labels and by its names.
//!
//! A label that gets the name of another resource's object either renames its own object or takes over the other. If
//! the type would replace the object, pairing by name deletes nothing that pairing by label keeps, so the name decides.
//! If it would rename the object, the wrong reading deletes an object or skips the rename.
//!
//! Rows and nodes are identified by their indices.

use super::consult::ProviderRound;
use super::draft::PlanDraft;
use super::links::Links;
use super::matching::UncheckedMove;
use super::request_index::{RequestIndex, stack_key};
use super::resource::ResourcePlanner;
use super::safeguards::UndeclaredPolicies;
use super::shifted_list::ShiftedLists;
use crate::opinion::{Opinions, Question};
use formwork_core_model::{Action, Diagnostic, Diagnostics, ErrorCode, Matching};
use rustc_hash::FxHashSet;

/// A declaration that the names have parted from the row with its label.
#[derive(Clone, Copy)]
pub(crate) struct Separation {
    pub(crate) node: usize,
    /// The row with its label.
    pub(crate) row: usize,
}

impl RequestIndex<'_> {
    /// The separations that neither an alias nor the shift of a list explains.
    pub(super) fn guessed_separations(&self) -> Vec<Separation> {
        if self.separations.is_empty() {
            return Vec::new();
        }
        let shifted = ShiftedLists::find(self);
        let is_guessed = |separation: &Separation| {
            let taker = self.row_nodes[separation.row].map(|node| node as usize);
            let is_written =
                self.has_aliased_row(separation.node) || taker.is_some_and(|node| self.has_aliased_row(node));
            !is_written && !shifted.explain(*separation)
        };
        self.separations.iter().copied().filter(is_guessed).collect()
    }

    /// The error for a separation whose object could also be renamed.
    pub(super) fn ambiguous_separation(&self, separation: Separation) -> Diagnostic {
        let rows = self.request.rows;
        let node = &self.nodes[separation.node];
        let label = &node.resource.label;
        let own = self.object_text(separation.row);
        let taken = node.row.filter(|row| rows[*row].is_live());
        let taker = self.row_nodes[separation.row].map(|taker| &self.node(taker).resource.label);
        let gets = taken.map_or_else(
            || "gets a new object".to_owned(),
            |row| format!("takes over {} from `{}`", self.object_text(row), rows[row].label),
        );
        let fate = taker.map_or_else(|| "is deleted".to_owned(), |taker| format!("goes to `{taker}`"));
        let message =
            format!("Cannot tell whether `{label}` renames its object {own}, or {gets} while {own} {fate}");
        let alias = match (taken, taker) {
            (Some(row), _) => Some((label, row)),
            (None, taker) => taker.map(|taker| (taker, separation.row)),
        };
        // A template's alias cannot be a logical id that is still in use.
        let by_name = match alias {
            Some((label, row)) if self.stack(node.stack).matching != Matching::Label => {
                format!("set `alias = \"{}\"` on `{label}`", self.full_alias(row))
            }
            _ => format!("give `{label}` a logical id that is not in use"),
        };
        let hint = format!(
            "to rename, free each name in one apply and use it in the next; a swap needs a temporary name. To leave \
             every object its name, {by_name}"
        );
        self.ambiguity(separation.node, message, hint)
    }

    /// The error for a declaration that has only its label in common with a row of another stack or target.
    pub(super) fn ambiguous_move(&self, node: usize, row: usize) -> Diagnostic {
        let label = &self.nodes[node].resource.label;
        let object = self.object_text(row);
        let message = format!(
            "Cannot tell whether `{label}` moves and renames {object}, or gets a new object while {object} is deleted"
        );
        let hint = format!(
            "to move and rename it, set `alias = \"{}\"`. To delete it, give the new resource another label",
            self.full_alias(row)
        );
        self.ambiguity(node, message, hint)
    }

    /// An `AmbiguousRename` error at a resource's declaration.
    pub(super) fn ambiguity(&self, node: usize, message: String, hint: String) -> Diagnostic {
        let error = self.resource_error(self.nodes[node].resource, ErrorCode::LooksRenamed, message);
        error.refined(ErrorCode::AmbiguousRename).hint(hint)
    }

    /// A row's object as messages name it: by its native id, if it has one.
    fn object_text(&self, row: usize) -> String {
        let object = self.request.rows[row].current.as_ref();
        object.map_or_else(|| "an object".to_owned(), |object| format!("`{}`", object.native_id))
    }

    /// The alias that names a row: `stack/label`.
    pub(super) fn full_alias(&self, row: usize) -> String {
        let row = &self.request.rows[row];
        format!("{}/{}", stack_key(self, row).map_or("", |key| &*key.name), row.label)
    }
}

/// Rejects the guessed separations whose objects a plan by labels would update in place. For a provider that plans, only
/// its answers to that plan's `questions` tell.
pub(super) fn reject_possible_renames(
    index: &RequestIndex<'_>,
    opinions: &Opinions,
    questions: &mut Vec<Question>,
    found: &mut Diagnostics,
) {
    let guessed = index.guessed_separations();
    if guessed.is_empty() {
        return;
    }
    // The plan by labels is never applied, so its own errors do not count.
    let mut unreported = Diagnostics::default();
    let staying: FxHashSet<usize> = guessed.iter().map(|separation| separation.node).collect();
    let by_labels = RequestIndex::build(index.request, UncheckedMove::Impossible, staying);
    let Some(links) = Links::new(&by_labels, &mut unreported) else { return };
    let mut draft = PlanDraft::new(&by_labels, &links);
    draft.add_resolves(&UndeclaredPolicies::new(&by_labels));
    let mut provider_round = ProviderRound::new(&by_labels, opinions);
    let mut planner = ResourcePlanner::new(&mut draft, &mut provider_round, &mut unreported);
    for node in &links.order {
        planner.plan_resource(*node);
    }
    questions.extend(provider_round.take_questions());
    // The edit is ambiguous if pairing by label would rename the object in place.
    for separation in guessed {
        let Some(step) = draft.last_step(crate::graph::narrow(separation.node)) else { continue };
        let is_rejected = step.patch_operations().iter().any(|change| change.immutable);
        if step.action == Action::Update && !is_rejected {
            found.push(index.ambiguous_separation(separation));
        }
    }
}
