//! Moves deletes earlier when an object is replaced delete-first. Objects that refer to it must be deleted before it,
//! whether they are replaced too (in either order) or are no longer declared.
//!
//! Deletes normally wait for all creates and updates. These cannot, because a provider does not delete an object that
//! is in use. The ordering rules can conflict, so each wait has a [`Reason`]. If the waits form a cycle, one wait with
//! the weakest reason in that cycle is dropped.

use super::delete_order::first_before;
use super::edges::{Bond, bond};
use super::request_index::RequestIndex;
use crate::graph::Acyclic;
use formwork_model::{
    Action, BaseRow, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, Diagnostics, Path, Row, RowId,
    RowRef, Step, StepId, TARGET_TYPE,
};
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// Why a step waits for another, the strongest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// It can't be done without the other.
    Needs,
    /// The other deletes what is part of its object, or lives there.
    Contains,
    /// The other deletes what names its object in a property that can't change.
    NamedForGood,
    /// The other makes what its replacement needs: nothing is deleted whose replacement can't be made anyway.
    Prepared,
    /// The other deletes what names its object.
    Named,
    /// The other changes what uses its object.
    Used,
    /// As `Prepared`, of what goes because something else must.
    Careful,
}

/// A step and one that it waits for, as indices.
type Wait = (usize, usize);

/// Moves deletions ahead of those of what they refer to, and warns of parts that can't go before their whole.
pub(crate) fn referrers_first(
    world: &RequestIndex<'_>,
    mut steps: Vec<Step>,
    bases: &mut [BaseRow],
    found: &mut Diagnostics,
) -> Vec<Step> {
    if !steps.iter().any(makes_room) {
        return steps;
    }
    let mut graph = Acyclic::new(steps.len());
    let mut blocked = BTreeSet::new();
    for (reason, waits) in (Waits { world, steps: &steps }).by_reason() {
        let refused = graph.extend(&waits);
        if matches!(reason, Reason::Contains | Reason::NamedForGood) {
            blocked.extend(refused);
        }
    }
    graph.extend(&inherited(&steps, &graph));
    for at in in_first_wave(&steps, &graph) {
        if is_leaving(&steps[at]) {
            let after: BTreeSet<StepId> = graph.of(at).iter().map(|on| steps[*on].id).collect();
            (steps[at].wave, steps[at].after_steps) = (0, after.into_iter().collect());
        }
    }
    found.extend(blocked.into_iter().filter_map(|(whole, part)| in_the_way(&steps[whole], &steps[part])));
    let order = first_before(&steps.iter().map(|step| awaited(step).collect()).collect::<Vec<_>>());
    renumbered(steps, &order, bases)
}

/// Finds all that speaks for an order.
struct Waits<'w, 'a> {
    world: &'w RequestIndex<'a>,
    steps: &'w [Step],
}

impl Waits<'_, '_> {
    fn by_reason(&self) -> BTreeMap<Reason, Vec<Wait>> {
        let mut waits: BTreeMap<Reason, Vec<Wait>> = BTreeMap::new();
        let mut follows = vec![false; self.steps.len()];
        for (reason, (at, on)) in self.of_references() {
            follows[on] |= makes_room(&self.steps[at]);
            waits.entry(reason).or_default().push((at, on));
        }
        for (at, step) in self.steps.iter().enumerate() {
            for on in awaited(step) {
                let reason = match self.drafted(step, &self.steps[on]) {
                    Reason::Prepared if follows[at] => Reason::Careful,
                    reason => reason,
                };
                waits.entry(reason).or_default().push((at, on));
            }
        }
        waits
    }

    /// Why a step was drafted to wait for another.
    fn drafted(&self, step: &Step, on: &Step) -> Reason {
        let is_its_place = on.type_name.as_str() == TARGET_TYPE && on.action != Action::Replace;
        if on.row == step.row || on.action == Action::Resolve {
            Reason::Needs
        } else if is_late(step) {
            if is_late(on) { self.bond(on, step) } else { Reason::Used }
        } else if makes_room(step) && step.when == Condition::Always && !is_its_place {
            Reason::Prepared
        } else {
            Reason::Needs
        }
    }

    /// By the ledger's references: a deletion waits for what is done to the rows that refer to its row.
    fn of_references(&self) -> Vec<(Reason, Wait)> {
        let mut deletions: FxHashMap<&RowId, Vec<&Step>> = FxHashMap::default();
        for step in self.steps.iter().filter(|step| deletes(step) && !is_leftover(step)) {
            if let RowRef::Existing(row) = &step.row {
                deletions.entry(row).or_default().push(step);
            }
        }
        let mut waits = Vec::new();
        for referrer in self.steps {
            let named = self.row(referrer).into_iter().flat_map(|row| &row.references);
            for named in
                named.filter_map(|row| deletions.get(row)).flatten().filter(|it| it.row != referrer.row)
            {
                let wait = (named.id.index(), referrer.id.index());
                waits.extend(self.referred(named, referrer).map(|reason| (reason, wait)));
            }
        }
        waits
    }

    /// Why a deletion waits for a step of a row that refers to its own, if it does.
    fn referred(&self, named: &Step, referrer: &Step) -> Option<Reason> {
        if is_late(named) && is_late(referrer) {
            // They were drafted in their order, by the kinds of their references.
            return None;
        }
        if may_stay(named) {
            // Nothing goes early for a deletion that may never come.
            return None;
        }
        if deletes(referrer) {
            let bond = self.bond(referrer, named);
            return (bond != Reason::Named || !is_leftover(referrer)).then_some(bond);
        }
        let lets_go = is_late(named) || !referrer.references.contains(&named.row);
        let changes =
            matches!(referrer.action, Action::Update | Action::Replace) || referrer.move_source().is_some();
        (lets_go && changes).then_some(Reason::Used)
    }

    /// How closely the object that one step deletes is tied to that of another, which it refers to.
    fn bond(&self, referrer: &Step, named: &Step) -> Reason {
        if named.type_name.as_str() == TARGET_TYPE {
            return Reason::Contains;
        }
        let current =
            self.row(referrer).and_then(|row| row.current.as_ref()).filter(|_| !is_leftover(referrer));
        let sent = current.map(|object| &object.sent).or(referrer.before.as_ref());
        match sent.zip(self.row(named)).map(|(sent, to)| bond(self.world, &referrer.type_name, sent, to)) {
            Some(Bond::Part) => Reason::Contains,
            Some(Bond::Fixed) => Reason::NamedForGood,
            Some(Bond::Loose) | None => Reason::Named,
        }
    }

    fn row(&self, step: &Step) -> Option<&Row> {
        let RowRef::Existing(id) = &step.row else { return None };
        self.world.row_index.get(id).map(|at| &self.world.request.rows[*at])
    }
}

/// What goes so that another object can waits for what the topmost such object waits for, so that nothing is deleted for a
/// replacement that can't be made anyway.
fn inherited(steps: &[Step], graph: &Acyclic) -> Vec<Wait> {
    let mut from_above: Vec<Option<BTreeSet<usize>>> = vec![None; steps.len()];
    let mut waits = Vec::new();
    for at in first_before(graph.all()).into_iter().rev() {
        let needed = match from_above[at].take() {
            Some(needed) => {
                waits.extend(needed.iter().map(|on| (at, *on)));
                needed
            }
            None if makes_room(&steps[at]) => awaited(&steps[at]).collect(),
            None => continue,
        };
        for below in graph.of(at).iter().filter(|on| is_leaving(&steps[**on])) {
            from_above[*below].get_or_insert_default().extend(&needed);
        }
    }
    waits
}

/// The steps of the first wave, and all that they wait for, however indirectly.
fn in_first_wave(steps: &[Step], graph: &Acyclic) -> BTreeSet<usize> {
    let mut open: Vec<usize> = (0..steps.len()).filter(|at| !is_late(&steps[*at])).collect();
    let mut found: BTreeSet<usize> = open.iter().copied().collect();
    while let Some(at) = open.pop() {
        open.extend(graph.of(at).iter().filter(|on| found.insert(**on)));
    }
    found
}

/// The warning that a part is still there when its whole is deleted; none where that may not come about.
fn in_the_way(whole: &Step, part: &Step) -> Option<Diagnostic> {
    if is_late(whole) || may_stay(part) {
        return None;
    }
    let text = format!(
        "`{}` is deleted while `{}`, which has to wait for a replacement, still depends on it; the \
         provider may reject the deletion",
        whole.label, part.label
    );
    let path = Path::of(["resources"]).key(part.label.as_str());
    let warning = Diagnostic::warning(DiagnosticCode::BlockedDeletion, path, text).at(part.place.clone());
    Some(
        warning.hint(format!(
            "apply the change to `{}` separately first, or replace it delete-first",
            part.label
        )),
    )
}

/// Whether a step deletes an object before its replacement comes.
fn makes_room(step: &Step) -> bool {
    step.action == Action::Delete { replacing: true }
}

/// Whether only the run knows if such a deletion comes about.
fn may_stay(step: &Step) -> bool {
    makes_room(step) && step.when != Condition::Always
}

/// Whether a step is to come after all that is made and changed.
fn is_late(step: &Step) -> bool {
    step.wave > 0
}

fn is_leaving(step: &Step) -> bool {
    makes_room(step) || is_late(step)
}

fn deletes(step: &Step) -> bool {
    match step.action {
        Action::Delete { .. } => true,
        Action::Cleanup { .. } => step.deletion_policy == DeletionPolicy::Delete,
        _ => false,
    }
}

/// Whether a step deletes what an earlier operation left: its row's references are those of another object.
fn is_leftover(step: &Step) -> bool {
    matches!(step.action, Action::Cleanup { .. }) && step.when == Condition::Always
}

/// What a step waits for directly.
fn awaited(step: &Step) -> impl Iterator<Item = usize> {
    step.after_steps.iter().chain(condition(&step.when)).map(|on| on.index())
}

/// The steps that a condition names.
fn condition(when: &Condition) -> impl Iterator<Item = &StepId> {
    let (listed, one) = match when {
        Condition::Always => (None, None),
        Condition::RefChanged(listed) => (Some(listed), None),
        Condition::Replaced(on) | Condition::Collided(on) => (None, Some(on)),
    };
    listed.into_iter().flatten().map(|(on, _)| on).chain(one)
}

fn renumbered(mut steps: Vec<Step>, order: &[usize], bases: &mut [BaseRow]) -> Vec<Step> {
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
            Condition::Always => {}
            Condition::RefChanged(listed) => listed.iter_mut().for_each(|(on, _)| new(on)),
            Condition::Replaced(on) | Condition::Collided(on) => new(on),
        }
    }
    steps.sort_unstable_by_key(|step| step.id);
    steps
}
