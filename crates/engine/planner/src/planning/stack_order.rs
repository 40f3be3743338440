//! Orders the stacks of a plan where one uses another without a reference: by a lookup, or by a declared dependency.
//!
//! Writes flow downstream, and deletes upstream. If `app` comes after `db`, no step of `app` starts before the creates and
//! updates of `db` have succeeded, and `db` removes nothing until all of `app` has succeeded.
//!
//! The waits of steps are stronger. A step that an upstream write needs, such as the delete of a dependent before a
//! replacement, is not held back, so this order never closes a cycle.

use super::early_deletes::{awaited, renumbered};
use super::tiers::Wait;
use crate::graph::{Acyclic, narrow, topological_order};
use formwork_core_model::{
    Action, Barrier, OperationKind, Plan, PlanAttachments, StackId, StackOrder, Step, StepId, is_target_stack,
};
use std::collections::{BTreeMap, BTreeSet};

/// The stacks that each stack comes after. An order also holds through a stack that is a key, and has no steps.
pub type Upstreams = BTreeMap<StackId, BTreeSet<StackId>>;

/// The barriers of each stack.
#[derive(Clone, Copy)]
enum Point {
    /// Its upstream stacks are written.
    Start,
    /// Its own writes have succeeded too.
    Written,
    /// Its downstream stacks are done.
    Released,
    /// All of its own steps have succeeded too.
    Done,
}

const POINTS: usize = 4;

/// Gives a plan the order of its stacks, and sorts its steps by it. A destroy in which no step has to wait stays as it is.
pub fn order_stacks(plan: &mut Plan, attachments: &mut PlanAttachments, upstreams: &Upstreams) {
    let stacks = upstreams.keys().enumerate().map(|(at, stack)| (stack, at)).collect();
    let nodes = Nodes { plan, upstreams, stacks };
    let barriers = nodes.barriers();
    let (existing, count) = nodes.existing_waits();
    let mut graph = Acyclic::new(count);
    graph.extend(&existing);
    graph.extend(&nodes.waits_of_barriers());
    let holds = nodes.holds();
    let has_holds = graph.extend(&holds).len() < holds.len();
    if nodes.is_destroy() && !has_holds {
        return;
    }
    let mut written = BTreeMap::new();
    if !nodes.is_destroy() {
        for (stack, at) in &nodes.stacks {
            written.insert(StackId::clone(stack), nodes.barrier(*at, Point::Written) - barriers.start);
        }
    }

    let mut sorted = if has_holds { topological_order(graph.all()) } else { (0..barriers.start).collect() };
    sorted.retain(|node| *node < barriers.start);
    let mut ids = vec![StepId(0); sorted.len()];
    for (place, step) in sorted.iter().enumerate() {
        ids[*step] = StepId(narrow(place));
    }
    plan.order = Some(StackOrder { barriers: barriers_of(&graph, &barriers, &ids), written });
    attachments.renumber(&ids);
    plan.steps = renumbered(std::mem::take(&mut plan.steps), &sorted, &mut plan.bases);
}

/// The barriers among the nodes of a graph. `ids` has the new id of each step.
fn barriers_of(graph: &Acyclic, nodes: &std::ops::Range<usize>, ids: &[StepId]) -> Vec<Barrier> {
    let mut barriers = vec![Barrier::default(); nodes.len()];
    for (step, id) in ids.iter().enumerate() {
        for barrier in graph.successors(step).iter().filter(|node| nodes.contains(*node)) {
            barriers[barrier - nodes.start].holds.push(*id);
        }
    }
    for (barrier, node) in barriers.iter_mut().zip(nodes.clone()) {
        barrier.holds.sort_unstable();
        for on in graph.successors(node) {
            match ids.get(*on) {
                Some(step) => barrier.after_steps.push(*step),
                None => barrier.after_barriers.push(on - nodes.start),
            }
        }
    }
    barriers
}

/// The nodes of the graph of waits: the steps, then the barriers, and then those that stand for the engine's own waits.
struct Nodes<'a> {
    plan: &'a Plan,
    upstreams: &'a Upstreams,
    stacks: BTreeMap<&'a StackId, usize>,
}

impl Nodes<'_> {
    fn is_destroy(&self) -> bool {
        self.plan.kind == OperationKind::Delete
    }

    /// Whether a step removes an object that no write of the plan has to wait for.
    fn is_removal(&self, step: &Step) -> bool {
        self.is_destroy() || step.wave > 0
    }

    fn barriers(&self) -> std::ops::Range<usize> {
        let steps = self.plan.steps.len();
        steps..steps + self.stacks.len() * POINTS
    }

    fn barrier(&self, stack: usize, point: Point) -> usize {
        self.plan.steps.len() + stack * POINTS + point as usize
    }

    /// The steps that have work to do in the ordered stacks, each with its stack.
    fn working_steps(&self) -> impl Iterator<Item = (&Step, usize)> {
        let working = self.plan.steps.iter().filter(|step| step.action != Action::NoOp);
        working.filter_map(|step| Some((step, *self.stacks.get(&step.stack)?)))
    }

    /// The waits that the engine observes anyway, and the number of all nodes. A wave waits for the earlier ones of its
    /// stack, and a late delete may have to wait for the first wave of any stack.
    fn existing_waits(&self) -> (Vec<Wait>, usize) {
        let mut waits = Vec::new();
        let mut waves: BTreeMap<(&StackId, u32), Vec<usize>> = BTreeMap::new();
        for step in &self.plan.steps {
            waits.extend(awaited(step).map(|on| (step.id.index(), on)));
            waves.entry((&step.stack, step.wave)).or_default().push(step.id.index());
        }
        let first_waves = self.barriers().end;
        let mut across_stacks = Vec::new();
        let mut previous = None;
        for (at, ((stack, wave), steps)) in waves.iter().enumerate() {
            let end = first_waves + 1 + at;
            waits.extend(steps.iter().map(|step| (end, *step)));
            if previous.replace(*stack) == Some(*stack) {
                waits.extend(steps.iter().map(|step| (*step, end - 1)));
            }
            if *wave == 0 {
                waits.push((first_waves, end));
            } else {
                across_stacks.extend(steps.iter().map(|step| (*step, first_waves)));
            }
        }
        waits.extend(across_stacks);
        (waits, first_waves + 1 + waves.len())
    }

    /// The waits of the barriers, for steps and for each other.
    fn waits_of_barriers(&self) -> Vec<Wait> {
        let mut waits = Vec::new();
        for (step, stack) in self.working_steps() {
            let point = if self.is_removal(step) { Point::Done } else { Point::Written };
            waits.push((self.barrier(stack, point), step.id.index()));
        }
        for stack in 0..self.stacks.len() {
            let own = |point| self.barrier(stack, point);
            waits.push((own(Point::Written), own(Point::Start)));
            waits.push((own(Point::Done), own(Point::Written)));
            waits.push((own(Point::Done), own(Point::Released)));
        }
        for (stack, upstreams) in self.upstreams.values().enumerate() {
            for upstream in upstreams.iter().filter_map(|id| self.stacks.get(id).copied()) {
                waits.push((self.barrier(stack, Point::Start), self.barrier(upstream, Point::Written)));
                waits.push((self.barrier(upstream, Point::Released), self.barrier(stack, Point::Done)));
            }
        }
        waits
    }

    /// The waits of steps for barriers.
    fn holds(&self) -> Vec<Wait> {
        let downstream = self.upstreams.iter().filter(|(_, upstreams)| !upstreams.is_empty());
        let downstream: BTreeSet<&StackId> = downstream.map(|(stack, _)| stack).collect();
        let upstream: BTreeSet<&StackId> = self.upstreams.values().flatten().collect();
        let mut waits = Vec::new();
        // Settling an earlier call changes no object.
        for (step, stack) in self.working_steps().filter(|(step, _)| step.action != Action::Resolve) {
            if !self.is_destroy() && downstream.contains(&step.stack) {
                waits.push((step.id.index(), self.barrier(stack, Point::Start)));
            }
            if self.is_removal(step) && upstream.contains(&step.stack) {
                waits.push((step.id.index(), self.barrier(stack, Point::Released)));
            }
        }
        waits.extend(self.holds_of_targets());
        waits
    }

    /// A target may be configured with looked-up values too. It waits for the stacks that all of its users wait for.
    fn holds_of_targets(&self) -> Vec<Wait> {
        let mut users: BTreeMap<&str, BTreeSet<&StackId>> = BTreeMap::new();
        for step in self.plan.steps.iter().filter(|step| !is_target_stack(&step.stack)) {
            users.entry(step.target.name.as_str()).or_default().insert(&step.stack);
        }
        let configures = |step: &&Step| {
            is_target_stack(&step.stack) && matches!(step.action, Action::Create | Action::Update)
        };
        let mut waits = Vec::new();
        for step in self.plan.steps.iter().filter(configures) {
            let Some(users) = users.get(step.label.as_str()) else { continue };
            let of_first = users.first().and_then(|user| self.upstreams.get(*user));
            for upstream in of_first.into_iter().flatten() {
                let is_shared = users
                    .iter()
                    .all(|user| self.upstreams.get(*user).is_some_and(|all| all.contains(upstream)));
                if is_shared && let Some(stack) = self.stacks.get(upstream) {
                    waits.push((step.id.index(), self.barrier(*stack, Point::Written)));
                }
            }
        }
        waits
    }
}
