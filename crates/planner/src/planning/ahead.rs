//! What refers to an object goes before it (INV-6), also where an object goes before its replacement comes: the
//! deletions of its referrers are moved ahead, be they replaced too, before or after their own replacements come, or no
//! longer declared.
//!
//! Otherwise deletions wait for all that is made and changed. These can't: a provider keeps what something is in.

use formwork_model::{Action, BaseRow, Condition, Row, RowId, RowRef, Step, StepId, TARGET_TYPE};
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Moves deletions ahead of those of what they refer to. Where that is impossible, which only a damaged ledger can
/// bring about, the steps stay as they are.
pub(crate) fn referrers_first(steps: Vec<Step>, bases: &mut [BaseRow], rows: &[Row]) -> Vec<Step> {
    for moved in [Moved::All, Moved::NotBehind, Moved::Single, Moved::Nothing] {
        let Some(ahead) = Ahead::new(&steps, rows, moved) else { return steps };
        for careful in [true, false] {
            let changed = ahead.applied(&steps, careful);
            if let Some(order) = order(&changed) {
                return renumbered(changed, &order, bases);
            }
        }
    }
    match order(&steps) {
        Some(order) => renumbered(steps, &order, bases),
        None => steps,
    }
}

/// Which of the deletions that would come at the end are moved. Where more would wait for each other in a circle, fewer
/// are: that must not cost the order of the rest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Moved {
    All,
    /// Not those of objects whose replacements wait for anything to go first.
    NotBehind,
    /// Nor those that wait for other deletions at the end.
    Single,
    Nothing,
}

/// The deletions to be moved, as indices of steps.
struct Ahead {
    /// What refers to each object that goes before its replacement.
    referrers: Vec<(usize, Vec<usize>)>,
    /// Deletions that would come at the end: of what is no longer declared, and of objects whose replacements came first.
    late: FxHashSet<usize>,
    /// What may still use an object whose replacement came first, and is to be changed before it goes.
    users: FxHashMap<usize, Vec<StepId>>,
    /// Of each step, whether it waits for an object to go before its replacement.
    behind: Vec<bool>,
}

impl Ahead {
    /// `None` if nothing is to be moved.
    fn new(steps: &[Step], rows: &[Row], moved: Moved) -> Option<Self> {
        let (mut replaced, mut last) = (FxHashMap::default(), FxHashMap::default());
        for (at, step) in steps.iter().enumerate() {
            let RowRef::Existing(row) = &step.row else { continue };
            if step.action == (Action::Delete { replacing: true }) && step.when == Condition::Always {
                replaced.insert(row, at);
            } else if is_late(step) {
                last.insert(row, at);
            }
        }
        if replaced.is_empty() {
            return None;
        }
        let behind = behind(steps);
        let users = users(steps, rows, &last);
        let mut movable = Movable { steps, moved, behind: &behind, known: FxHashMap::default() };
        let mut referrers: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
        let mut late = FxHashSet::default();
        for row in rows {
            let at_end = last.get(&row.id).copied();
            let Some(own) = replaced.get(&row.id).copied().or(at_end) else { continue };
            let named = row.references.iter().filter(|named| **named != row.id);
            let mut named: Vec<usize> =
                named.filter_map(|named: &RowId| replaced.get(named).copied()).collect();
            if !named.is_empty() && behind[own] && matches!(steps[own].action, Action::Cleanup { .. }) {
                // It can't go before what its own replacement waits for.
                let awaited = awaited(steps, own);
                named.retain(|named| !awaited.contains(named));
            }
            if named.is_empty() || at_end == Some(own) && !movable.is(own) {
                continue;
            }
            if at_end == Some(own) {
                with_all_before(steps, own, &mut late);
            }
            for named in named {
                referrers.entry(named).or_default().push(own);
            }
        }
        // What goes ahead was to come at the end, after whatever is replaced and refers to it.
        for row in rows {
            let Some(own) = replaced.get(&row.id).copied() else { continue };
            let named = row.references.iter().filter_map(|named: &RowId| last.get(named));
            for named in named.filter(|named| late.contains(*named)) {
                referrers.entry(*named).or_default().push(own);
            }
        }
        let mut referrers: Vec<_> = referrers.into_iter().collect();
        referrers.sort_unstable();
        (!referrers.is_empty()).then(|| Self { referrers, late, users, behind })
    }

    /// The steps with other dependencies. `careful`: what goes ahead still waits for what its place would have waited
    /// for, so that nothing is deleted whose replacement can't be made anyway.
    fn applied(&self, steps: &[Step], careful: bool) -> Vec<Step> {
        let mut changed = steps.to_vec();
        let mut above: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
        for (named, referrers) in &self.referrers {
            for referrer in referrers {
                changed[*named].after_steps.push(steps[*referrer].id);
                above.entry(*referrer).or_default().push(*named);
            }
        }
        for at in &self.late {
            changed[*at].wave = 0;
            let users = self.users.get(at).into_iter().flatten();
            changed[*at].after_steps.extend(users.filter(|user| !self.behind[user.index()]));
            for on in steps[*at].after_steps.iter().filter(|on| is_late(&steps[on.index()])) {
                above.entry(on.index()).or_default().push(*at);
            }
        }
        for referrer in above.keys() {
            let step = &mut changed[*referrer];
            let own: FxHashSet<StepId> = steps[*referrer].after_steps.iter().copied().collect();
            let removed = is_late(step);
            step.after_steps.retain(|on| {
                // A removal goes on waiting for what referred to its object to be changed, unless that can only be
                // changed once the replacement is there: what something is in counts for more than what it names.
                let is_changed = || is_deletion(&steps[on.index()]) || !self.behind[on.index()];
                let kept = if removed { is_changed() } else { stays(&steps[on.index()]) };
                !own.contains(on) || kept || steps[*referrer].when == Condition::Replaced(*on)
            });
            if careful {
                step.after_steps.extend(inherited(steps, &above, *referrer));
            }
            step.after_steps.sort_unstable();
            step.after_steps.dedup();
        }
        changed
    }
}

/// What the topmost of the objects that one is in wait for before they go.
fn inherited(steps: &[Step], above: &FxHashMap<usize, Vec<usize>>, from: usize) -> Vec<StepId> {
    let (mut seen, mut open, mut found) = (FxHashSet::default(), vec![from], Vec::new());
    while let Some(at) = open.pop() {
        match above.get(&at) {
            Some(named) => open.extend(named.iter().copied().filter(|named| seen.insert(*named))),
            None => found.extend(steps[at].after_steps.iter().copied()),
        }
    }
    found
}

/// Whether a deletion that goes ahead still waits for a step: for the outcome of an earlier effect, for the place where
/// its object lives unless that becomes another one, and for other deletions.
fn stays(on: &Step) -> bool {
    on.action == Action::Resolve
        || on.action == (Action::Delete { replacing: false })
        || on.type_name.as_str() == TARGET_TYPE && on.action != Action::Replace
}

/// Which deletions can be moved: those that wait for nothing that comes at the end but others that can.
struct Movable<'s> {
    steps: &'s [Step],
    moved: Moved,
    behind: &'s [bool],
    known: FxHashMap<usize, bool>,
}

impl Movable<'_> {
    /// Whether a deletion can be moved. What one waits for comes before it in the plan, so going down the indices
    /// needs no recursion.
    fn is(&mut self, at: usize) -> bool {
        let mut needed = FxHashSet::default();
        with_all_before(self.steps, at, &mut needed);
        if self.moved == Moved::Nothing || self.moved == Moved::Single && needed.len() > 1 {
            return false;
        }
        let mut needed: Vec<usize> = needed.into_iter().collect();
        needed.sort_unstable();
        for one in needed {
            let step = &self.steps[one];
            let mut fits = step.after_steps.iter().all(|on| {
                let step = &self.steps[on.index()];
                let known = self.known.get(&on.index()).copied();
                if is_late(step) { known.unwrap_or(false) } else { step.wave == 0 }
            });
            if self.moved != Moved::All && matches!(step.action, Action::Cleanup { .. }) {
                fits &= !self.behind[one];
            }
            self.known.insert(one, fits);
        }
        self.known.get(&at).copied().unwrap_or(false)
    }
}

/// Of each step, whether it is the deletion of what is replaced, or waits for one. What a step waits for comes before it
/// in the plan.
fn behind(steps: &[Step]) -> Vec<bool> {
    let mut behind = vec![false; steps.len()];
    for (at, step) in steps.iter().enumerate() {
        let mut waits = step.after_steps.iter().chain(condition(&step.when));
        behind[at] = step.action == (Action::Delete { replacing: true })
            || waits.any(|on| behind.get(on.index()).copied().unwrap_or(false));
    }
    behind
}

/// Of each deletion of an object whose replacement came first, what is done to the rows that name it.
fn users(steps: &[Step], rows: &[Row], last: &FxHashMap<&RowId, usize>) -> FxHashMap<usize, Vec<StepId>> {
    let mut users: FxHashMap<usize, Vec<StepId>> = FxHashMap::default();
    let cleanup = |row: &RowId| {
        let at = last.get(row).copied();
        at.filter(|at| matches!(steps[*at].action, Action::Cleanup { .. }))
    };
    let mut of_row: FxHashMap<&RowId, Vec<usize>> = FxHashMap::default();
    for row in rows {
        for named in row.references.iter().filter(|named| **named != row.id) {
            if let Some(at) = cleanup(named) {
                of_row.entry(&row.id).or_default().push(at);
            }
        }
    }
    // Those that go come before what they name already.
    for step in steps.iter().filter(|step| !is_late(step)) {
        let RowRef::Existing(row) = &step.row else { continue };
        for at in of_row.get(row).into_iter().flatten() {
            users.entry(*at).or_default().push(step.id);
        }
    }
    users
}

/// Whether a step is a deletion that comes at the end.
fn is_late(step: &Step) -> bool {
    matches!(
        (&step.action, &step.when),
        (Action::Delete { replacing: false }, Condition::Always)
            | (Action::Cleanup { .. }, Condition::Replaced(_))
    )
}

fn is_deletion(step: &Step) -> bool {
    matches!(step.action, Action::Delete { .. } | Action::Cleanup { .. })
}

/// All that a step waits for, however indirectly.
fn awaited(steps: &[Step], at: usize) -> FxHashSet<usize> {
    let (mut found, mut open) = (FxHashSet::default(), vec![at]);
    while let Some(at) = open.pop() {
        open.extend(steps[at].after_steps.iter().map(|on| on.index()).filter(|on| found.insert(*on)));
    }
    found
}

/// A deletion, and all the deletions that it waits for.
fn with_all_before(steps: &[Step], at: usize, found: &mut FxHashSet<usize>) {
    let mut open = vec![at];
    while let Some(at) = open.pop() {
        if found.insert(at) {
            let before = steps[at].after_steps.iter().map(|on| on.index());
            open.extend(before.filter(|before| is_late(&steps[*before])));
        }
    }
}

/// The steps in an order in which what each waits for comes before it, otherwise as they are; `None` if they wait for
/// each other in a circle.
fn order(steps: &[Step]) -> Option<Vec<usize>> {
    let mut waiting = vec![0_usize; steps.len()];
    let mut freed = vec![Vec::new(); steps.len()];
    for (at, step) in steps.iter().enumerate() {
        let waits = step.after_steps.iter().chain(condition(&step.when));
        for on in waits {
            freed[on.index()].push(at);
            waiting[at] += 1;
        }
    }
    let ready = (0..steps.len()).filter(|at| waiting[*at] == 0);
    let mut ready: BinaryHeap<Reverse<usize>> = ready.map(Reverse).collect();
    let mut order = Vec::with_capacity(steps.len());
    while let Some(Reverse(at)) = ready.pop() {
        order.push(at);
        for next in &freed[at] {
            waiting[*next] -= 1;
            if waiting[*next] == 0 {
                ready.push(Reverse(*next));
            }
        }
    }
    (order.len() == steps.len()).then_some(order)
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

fn renumbered(steps: Vec<Step>, order: &[usize], bases: &mut [BaseRow]) -> Vec<Step> {
    let mut ids = vec![StepId(0); steps.len()];
    for (new, old) in order.iter().enumerate() {
        ids[*old] = StepId(crate::graph::narrow(new));
    }
    let new = |id: &mut StepId| *id = ids[id.index()];
    for base in bases.iter_mut() {
        new(&mut base.step);
    }
    let mut steps: Vec<Step> = steps;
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
