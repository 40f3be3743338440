//! Moves deletes earlier when an object is replaced delete-first. Objects that refer to it must be deleted before it,
//! whether they are replaced too (in either order) or are no longer declared. The same holds for an update that
//! renames an object: those that have its old name in a create-only property can be deleted only before it. Any
//! update may be such a rename, so the old object of a delete-first replacement is deleted before those that it refers
//! to are updated. An object that is in the way of a write (`in_the_way.rs`) is deleted before that.
//!
//! Deletes normally wait for all creates and updates. These cannot, because a provider does not delete an object that
//! is in use. The ordering rules can conflict, so each wait has a [`WaitReason`]. If the waits form a cycle, one wait with
//! the weakest reason in that cycle is dropped.
//!
//! A step is late if it comes after the first wave.

use super::edges::{Bond, bond};
use super::in_place::renames;
use super::request_index::RequestIndex;
use super::tiers::Wait;
use crate::graph::{Acyclic, topological_order};
use formwork_core_model::{
    Action, BaseRow, Condition, DeletionPolicy, Diagnostic, Diagnostics, ErrorCode, OperationKind, Patch,
    Path, ResourceKind, Row, RowId, RowRef, Step, StepId, generator,
};
use formwork_rules::is_in_id;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// Why a step waits for another, the strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WaitReason {
    /// It cannot run without the other step.
    Needs,
    /// The other step deletes a child of its object, or an object on the target that it deletes.
    Contains,
    /// The other step deletes an object that refers to its object in a create-only property.
    NamedImmutably,
    /// The other step deletes an object that its update may put out of reach.
    Reachable,
    /// The other step deletes an object that is in the way of its create.
    Cleared,
    /// The other step provides something that its replacement needs. Waiting avoids deleting an object whose
    /// replacement cannot be created.
    Prepared,
    /// The other step deletes an object that refers to its object.
    Named,
    /// The other step changes an object that uses its object.
    Used,
    /// The other step deletes an object that overlaps the one which it updates.
    Overlapped,
    /// Like `Prepared`, for a delete that another delete-first replacement waits for.
    PreparedIndirectly,
}

/// Moves deletes ahead of the deletes of the objects that they refer to. Warns if a dependent cannot be
/// deleted first.
pub(crate) fn referrers_first(
    index: &RequestIndex<'_>,
    mut steps: Vec<Step>,
    bases: &mut [BaseRow],
    found: &mut Diagnostics,
) -> Vec<Step> {
    if !steps.iter().any(deletes)
        || index.request.kind == OperationKind::Delete && !steps.iter().any(is_delete_first)
    {
        return steps;
    }
    let all = (Waits { index, steps: &steps, rotates: steps.iter().any(generator::draws_again) }).by_reason();
    let has_early_delete = [WaitReason::Reachable, WaitReason::Cleared, WaitReason::Overlapped]
        .iter()
        .any(|reason| all.contains_key(reason));
    if !has_early_delete && !steps.iter().any(|step| is_delete_first(step) || is_rename(index, step)) {
        return steps;
    }
    // Add the waits strongest first, so that a cycle loses its weakest one.
    let mut graph = Acyclic::new(steps.len());
    let mut blocked = BTreeSet::new();
    for (reason, waits) in all {
        let refused = graph.extend(&waits);
        if matches!(reason, WaitReason::Contains | WaitReason::NamedImmutably) {
            blocked.extend(refused);
        }
    }
    graph.extend(&inherited(&steps, &graph));
    // Every delete that the first wave waits for joins that wave, and keeps only the waits that were
    // accepted.
    for at in in_first_wave(&steps, &graph) {
        if is_removal(&steps[at]) || graph.successors(at).iter().any(|on| deletes(&steps[*on])) {
            let after: BTreeSet<StepId> = graph.successors(at).iter().map(|on| steps[*on].id).collect();
            steps[at].wave = 0;
            steps[at].after_steps = after.into_iter().collect();
        }
    }
    found.extend(
        blocked.into_iter().filter_map(|(whole, part)| blocked_deletion(&steps[whole], &steps[part])),
    );
    let order = topological_order(&steps.iter().map(|step| awaited(step).collect()).collect::<Vec<_>>());
    renumbered(steps, &order, bases)
}

/// Collects the waits between steps, with their reasons.
struct Waits<'w, 'a> {
    index: &'w RequestIndex<'a>,
    steps: &'w [Step],
    /// Whether a generator draws a new value.
    rotates: bool,
}

impl Waits<'_, '_> {
    /// All waits, grouped by reason: those from stored references, and those that the steps have already.
    fn by_reason(&self) -> BTreeMap<WaitReason, Vec<Wait>> {
        let mut waits: BTreeMap<WaitReason, Vec<Wait>> = BTreeMap::new();
        // `follows` marks the steps that the delete of a delete-first replacement waits for.
        let mut follows = vec![false; self.steps.len()];
        for (reason, (at, on)) in self.of_references() {
            follows[on] |= is_delete_first(&self.steps[at]);
            waits.entry(reason).or_default().push((at, on));
        }
        for wait in super::in_the_way::waits(self.index, self.steps) {
            let reason = if self.steps[wait.0].action == Action::Update {
                WaitReason::Overlapped
            } else {
                WaitReason::Cleared
            };
            waits.entry(reason).or_default().push(wait);
        }
        for (at, step) in self.steps.iter().enumerate() {
            for on in awaited(step) {
                let reason = match self.drafted(step, &self.steps[on]) {
                    WaitReason::Prepared if follows[at] => WaitReason::PreparedIndirectly,
                    reason => reason,
                };
                waits.entry(reason).or_default().push((at, on));
            }
        }
        waits
    }

    /// The reason for a wait that the draft already has.
    fn drafted(&self, step: &Step, on: &Step) -> WaitReason {
        let is_on_its_target = on.is_target() && on.action != Action::Replace;
        if on.row == step.row || on.action == Action::Resolve {
            WaitReason::Needs
        } else if is_late(step) {
            if is_late(on) { self.bond(on, step) } else { WaitReason::Used }
        } else if is_delete_first(step) && step.when == Condition::Always && !is_on_its_target {
            WaitReason::Prepared
        } else {
            WaitReason::Needs
        }
    }

    /// The waits from the stored references: a delete waits for the steps of the rows that refer to its
    /// row.
    fn of_references(&self) -> Vec<(WaitReason, Wait)> {
        let mut deletions: FxHashMap<&RowId, Vec<&Step>> = FxHashMap::default();
        let ends_name = |step: &&Step| deletes(step) && !is_leftover(step) || step.action == Action::Update;
        for step in self.steps.iter().filter(ends_name) {
            if let RowRef::Existing(row) = &step.row {
                deletions.entry(row).or_default().push(step);
            }
        }
        let mut waits = Vec::new();
        for referrer in self.steps {
            let named = self.row(referrer).into_iter().flat_map(|row| &row.references);
            for named in named
                .filter_map(|row| deletions.get(row))
                .flatten()
                .filter(|delete| delete.row != referrer.row)
            {
                let wait = (named.id.index(), referrer.id.index());
                waits.extend(self.referred(named, referrer).map(|reason| (reason, wait)));
            }
        }
        waits
    }

    /// The reason, if any, why the delete `named` waits for a step of a row that refers to it.
    fn referred(&self, named: &Step, referrer: &Step) -> Option<WaitReason> {
        if named.action == Action::Update {
            return deletes(referrer).then(|| self.before_update(named, referrer)).flatten();
        }
        if is_late(named) && is_late(referrer) {
            // The draft has already ordered these two, by the kinds of their references.
            return None;
        }
        if is_conditional_delete(named) {
            // No delete is moved earlier for the sake of a conditional delete.
            return None;
        }
        if deletes(referrer) {
            let bond = self.bond(referrer, named);
            return (bond != WaitReason::Named || !is_leftover(referrer)).then_some(bond);
        }
        // Wait for an update, replacement or move after which the referrer does not use the object.
        let drops_reference = is_late(named) || !referrer.references.contains(&named.row);
        let changes =
            matches!(referrer.action, Action::Update | Action::Replace) || referrer.move_source().is_some();
        (drops_reference && changes).then_some(WaitReason::Used)
    }

    /// The reason, if any, why an update waits for the delete of an object that refers to its own.
    fn before_update(&self, update: &Step, delete: &Step) -> Option<WaitReason> {
        // A rename does not affect an object that can be updated to the new name.
        let bond = is_rename(self.index, update).then(|| self.bond(delete, update));
        if let Some(bond) = bond.filter(|bond| *bond != WaitReason::Named) {
            return Some(bond);
        }
        let kind = self.index.request.catalog.kind_of(&update.type_name);
        let is_needed = match delete.action {
            _ if kind.only_passes_values() || delete.when != Condition::Always => false,
            // The holder of a secret stays until the other users have the new value.
            Action::Delete { replacing: true } => !self.rotates || self.is_addressed_by(delete, update),
            Action::Delete { replacing: false } => {
                kind == ResourceKind::ProviderPlanned && self.is_addressed_by(delete, update)
            }
            _ => false,
        };
        is_needed.then_some(WaitReason::Reachable)
    }

    /// Whether the id of a deleted object contains a text that an update changes.
    fn is_addressed_by(&self, delete: &Step, update: &Step) -> bool {
        let Some(object) = self.row(delete).and_then(|row| row.current.as_ref()) else { return false };
        let Patch::Final(patch) = &update.patch else { return false };
        let sent = object.sent.comparable();
        let mut old_values = patch.iter().filter_map(|change| Some(change.before.as_ref()?.comparable()));
        old_values.any(|old| {
            let is_declared =
                || sent.as_object().is_some_and(|sent| sent.values().any(|value| *value == old));
            old.as_str().is_some_and(|old| {
                is_in_id(old, object.native_id.as_str())
                    || !old.is_empty() && object.native_id.as_str().contains(old) && is_declared()
            })
        })
    }

    /// The reason that matches how tightly `referrer`'s object is bound to `named`'s.
    fn bond(&self, referrer: &Step, named: &Step) -> WaitReason {
        if named.is_target() {
            return WaitReason::Contains;
        }
        let current = if is_leftover(referrer) {
            None
        } else {
            self.row(referrer).and_then(|row| row.current.as_ref())
        };
        let sent = current.map(|object| &object.sent).or(referrer.before.as_ref());
        match sent.zip(self.row(named)).map(|(sent, to)| bond(self.index, &referrer.type_name, sent, to)) {
            Some(Bond::Part) => WaitReason::Contains,
            Some(Bond::Fixed) => WaitReason::NamedImmutably,
            Some(Bond::Loose) | None => WaitReason::Named,
        }
    }

    fn row(&self, step: &Step) -> Option<&Row> {
        self.index.row_with_id(step.row.existing()?)
    }
}

/// Extra waits for the deletes that precede a delete-first replacement. They inherit the waits of the topmost
/// such replacement, so that nothing is deleted for a replacement that cannot be created.
fn inherited(steps: &[Step], graph: &Acyclic) -> Vec<Wait> {
    let mut from_above: Vec<Option<BTreeSet<usize>>> = vec![None; steps.len()];
    let mut waits = Vec::new();
    for at in topological_order(graph.all()).into_iter().rev() {
        let needed = match from_above[at].take() {
            Some(needed) => {
                waits.extend(needed.iter().map(|on| (at, *on)));
                needed
            }
            None if is_delete_first(&steps[at]) => awaited(&steps[at]).collect(),
            None => continue,
        };
        for below in graph.successors(at).iter().filter(|on| is_removal(&steps[**on])) {
            from_above[*below].get_or_insert_default().extend(&needed);
        }
    }
    waits
}

/// The steps of the first wave, and every step that they wait for, directly or indirectly.
fn in_first_wave(steps: &[Step], graph: &Acyclic) -> BTreeSet<usize> {
    let mut open: Vec<usize> = (0..steps.len()).filter(|at| !is_late(&steps[*at])).collect();
    let mut found: BTreeSet<usize> = open.iter().copied().collect();
    while let Some(at) = open.pop() {
        open.extend(graph.successors(at).iter().filter(|on| found.insert(**on)));
    }
    found
}

/// The warning that `part` still exists when `whole` is deleted; `None` if `whole` is deleted late or the
/// delete of `part` is conditional.
fn blocked_deletion(whole: &Step, part: &Step) -> Option<Diagnostic> {
    if is_late(whole) || is_conditional_delete(part) {
        return None;
    }
    let verb = if whole.action == Action::Update { "renamed" } else { "deleted" };
    let text = format!(
        "`{}` is {verb} while `{}`, which has to wait for a replacement, still depends on it; the \
         provider may reject the deletion",
        whole.label, part.label
    );
    let path = Path::of(["resources"]).key(part.label.as_str());
    let warning = Diagnostic::warning(ErrorCode::BlockedDeletion, path, text).at(part.place.clone());
    Some(
        warning.hint(format!(
            "apply the change to `{}` separately first, or replace it delete-first",
            part.label
        )),
    )
}

/// Whether a step is the delete of a delete-first replacement.
fn is_delete_first(step: &Step) -> bool {
    step.action == Action::Delete { replacing: true }
}

/// Whether a step is an update that renames its object.
fn is_rename(index: &RequestIndex<'_>, step: &Step) -> bool {
    step.action == Action::Update
        && index
            .rules_of(&step.type_name)
            .is_some_and(|rules| renames(step, rules.schema(), rules.capabilities()))
}

/// Whether a step is the delete of a delete-first replacement, and conditional.
fn is_conditional_delete(step: &Step) -> bool {
    is_delete_first(step) && step.when != Condition::Always
}

/// Whether a step is in a wave after the creates and updates.
fn is_late(step: &Step) -> bool {
    step.wave > 0
}

/// Whether a step is the delete of a delete-first replacement, or is in a wave of deletes or cleanups.
fn is_removal(step: &Step) -> bool {
    is_delete_first(step) || is_late(step)
}

/// Whether a step deletes an object at its provider. A cleanup that retains its object does not.
fn deletes(step: &Step) -> bool {
    match step.action {
        Action::Delete { .. } => true,
        Action::Cleanup { .. } => step.deletion_policy == DeletionPolicy::Delete,
        _ => false,
    }
}

/// Whether a step deletes an object that an earlier operation deposed. The row's references then belong to
/// another object.
fn is_leftover(step: &Step) -> bool {
    matches!(step.action, Action::Cleanup { .. }) && step.when == Condition::Always
}

/// The steps that a step waits for directly.
pub(super) fn awaited(step: &Step) -> impl Iterator<Item = usize> {
    step.after_steps.iter().chain(condition(&step.when)).map(|on| on.index())
}

/// The steps that a condition names.
fn condition(when: &Condition) -> impl Iterator<Item = &StepId> {
    let (listed, one) = match when {
        Condition::Always | Condition::Lost => (None, None),
        Condition::RefChanged(listed) => (Some(listed), None),
        Condition::Replaced(on) | Condition::Collided(on) => (None, Some(on)),
    };
    listed.into_iter().flatten().map(|(on, _)| on).chain(one)
}

/// The steps in a new order, with their ids changed everywhere.
pub(super) fn renumbered(mut steps: Vec<Step>, order: &[usize], bases: &mut [BaseRow]) -> Vec<Step> {
    let mut ids = vec![StepId(0); steps.len()];
    for (new, old) in order.iter().enumerate() {
        ids[*old] = StepId(crate::graph::narrow(new));
    }
    let new = |id: &mut StepId| *id = ids[id.index()];
    for base in bases.iter_mut() {
        new(&mut base.step);
    }
    for step in &mut steps {
        new(&mut step.id);
        step.after_steps.iter_mut().for_each(new);
        step.after_steps.sort_unstable();
        match &mut step.when {
            Condition::Always | Condition::Lost => {}
            Condition::RefChanged(listed) => listed.iter_mut().for_each(|(on, _)| new(on)),
            Condition::Replaced(on) | Condition::Collided(on) => new(on),
        }
    }
    steps.sort_unstable_by_key(|step| step.id);
    steps
}
