//! Decides which step may start, using in-degree counters, waves, serial lanes and ready sets, in O(V+E) over
//! a whole operation. The schedule is volatile, and rebuilt from the durable state.
//!
//! A wave is a group of a stack's steps that must all end before the next wave starts. A serial lane holds the
//! steps of a wave whose types run one at a time.
//!
//! A follower waits only until the provider has accepted another step's call, and not for that step to succeed.

use crate::barriers::{self, Barriers};
use crate::delete_guard::DeleteGuard;
use crate::last_steps::{GateChange, LastGate};
use crate::turns::Turns;
use formwork_core_model::{Action, Concurrency, OnFailure, OperationKind, Plan, StepId};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeSet, VecDeque};

/// The plan's structure as indices. It is immutable.
#[derive(Debug)]
pub(crate) struct Layout {
    offsets: Vec<u32>,
    dependents: Vec<u32>,
    /// The pairs of a step and one that it only follows.
    followers: FxHashSet<(StepId, StepId)>,
    stack: Vec<u32>,
    wave: Vec<u32>,
    serial: Vec<bool>,
    pub(crate) stacks: Vec<StackLayout>,
}

/// A stack's structure as indices.
#[derive(Debug, Default)]
pub(crate) struct StackLayout {
    /// Whether a failure rolls it back.
    pub(crate) rolls_back: bool,
    /// Its steps, wave by wave, in order.
    pub(crate) waves: Vec<WaveLayout>,
}

/// A wave's steps as indices.
#[derive(Debug, Default)]
pub(crate) struct WaveLayout {
    pub(crate) steps: Vec<u32>,
    serial: Vec<u32>,
}

impl Layout {
    pub(crate) fn new(plan: &Plan) -> Self {
        let (offsets, dependents) = edges(plan);
        let mut layout = Self {
            offsets,
            dependents,
            followers: followers(plan),
            stack: Vec::with_capacity(plan.steps.len()),
            wave: Vec::with_capacity(plan.steps.len()),
            serial: Vec::with_capacity(plan.steps.len()),
            stacks: Vec::new(),
        };
        layout.assign_waves(plan);
        layout
    }

    /// Fills in each step's stack and wave, and each wave's steps.
    fn assign_waves(&mut self, plan: &Plan) {
        let mut stacks: FxHashMap<_, usize> = FxHashMap::default();
        for stack in &plan.stacks {
            stacks.insert(&stack.id, self.stacks.len());
            let rolls_back = stack.on_failure == OnFailure::RollBack && plan.kind != OperationKind::Delete;
            self.stacks.push(StackLayout { rolls_back, waves: Vec::new() });
        }
        let mut numbers: Vec<BTreeSet<u32>> = vec![BTreeSet::new(); self.stacks.len()];
        for step in &plan.steps {
            // Reads of another stack's rows belong to that stack, which the plan does not list.
            let stack = *stacks.entry(&step.stack).or_insert_with(|| {
                self.stacks.push(StackLayout::default());
                numbers.push(BTreeSet::new());
                self.stacks.len() - 1
            });
            numbers[stack].insert(step.wave);
            self.stack.push(saturating_u32(stack));
        }
        // The plan's wave numbers may have gaps, so each stack's are mapped to consecutive indices.
        let indices: Vec<FxHashMap<u32, usize>> = numbers
            .iter()
            .map(|waves| waves.iter().enumerate().map(|(at, number)| (*number, at)).collect())
            .collect();
        for (layout, waves) in self.stacks.iter_mut().zip(&numbers) {
            layout.waves.resize_with(waves.len(), WaveLayout::default);
        }
        for (at, step) in plan.steps.iter().enumerate() {
            let stack = self.stack[at] as usize;
            let wave = indices[stack][&step.wave];
            let capabilities = plan.types.get(&step.type_name).map(|pinned| &pinned.capabilities);
            let serial = capabilities.is_some_and(|found| found.concurrency == Concurrency::Serial);
            let layout = &mut self.stacks[stack].waves[wave];
            layout.steps.push(saturating_u32(at));
            if serial {
                layout.serial.push(saturating_u32(at));
            }
            self.wave.push(saturating_u32(wave));
            self.serial.push(serial);
        }
    }

    /// The steps that wait directly for a step.
    pub(crate) fn dependents(&self, step: StepId) -> impl Iterator<Item = StepId> + '_ {
        let range = self.offsets[step.index()] as usize..self.offsets[step.index() + 1] as usize;
        self.dependents[range].iter().map(|at| StepId(*at))
    }

    /// See [`Plan::only_follows`].
    pub(crate) fn only_follows(&self, step: StepId, on: StepId) -> bool {
        self.followers.contains(&(step, on))
    }

    pub(crate) fn stack_of(&self, step: StepId) -> usize {
        self.stack[step.index()] as usize
    }

    pub(crate) fn is_serial(&self, step: StepId) -> bool {
        self.serial[step.index()]
    }

    /// The stacks that a failed step stops: all that roll back, if the step or one that waits for it is in one of them.
    pub(crate) fn stops(&self, step: StepId) -> BTreeSet<usize> {
        let mut affected = std::iter::once(step).chain(self.dependents(step));
        let is_due = affected.any(|step| self.stacks[self.stack_of(step)].rolls_back);
        if is_due { self.rolling_back().collect() } else { BTreeSet::new() }
    }

    /// The stacks that roll back after a failure. They stop together and are undone as one graph.
    pub(crate) fn rolling_back(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.stacks.len()).filter(|at| self.stacks[*at].rolls_back)
    }

    /// Whether a step is in a stack that rolls back.
    pub(crate) fn rolls_back(&self, step: StepId) -> bool {
        self.stacks[self.stack_of(step)].rolls_back
    }
}

/// The dependency graph as compressed sparse rows: `dependents[offsets[i]..offsets[i + 1]]` wait for step
/// `i`.
fn edges(plan: &Plan) -> (Vec<u32>, Vec<u32>) {
    let count = plan.steps.len();
    let known = |on: &StepId| on.index() < count;
    // Count the dependents of each step, turn the counts into offsets, and then fill in the dependents.
    let mut offsets = vec![0_u32; count + 1];
    for on in plan.steps.iter().flat_map(|step| &step.after_steps).filter(|on| known(on)) {
        offsets[on.index() + 1] += 1;
    }
    for at in 0..count {
        offsets[at + 1] += offsets[at];
    }
    let mut next = offsets.clone();
    let mut dependents = vec![0; offsets[count] as usize];
    for (at, step) in plan.steps.iter().enumerate() {
        for on in step.after_steps.iter().filter(|on| known(on)) {
            dependents[next[on.index()] as usize] = saturating_u32(at);
            next[on.index()] += 1;
        }
    }
    (offsets, dependents)
}

/// Each pair of a follower and the step that it follows.
fn followers(plan: &Plan) -> FxHashSet<(StepId, StepId)> {
    let mut pairs = FxHashSet::default();
    for step in &plan.steps {
        let awaited = step.after_steps.iter().filter_map(|on| plan.step(*on));
        pairs.extend(awaited.filter(|on| plan.only_follows(step, on)).map(|on| (step.id, on.id)));
    }
    pairs
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// The scheduling state of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepState {
    Idle,
    Queued,
    Begun,
    /// Settled, or dropped without having started.
    Done,
}

/// The steps to skip, and the step that caused it.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Blocked {
    /// Those that wait for this step.
    Dependents(StepId),
    /// The later waves of this stack, because of this step.
    LaterWaves(usize, StepId),
    /// The steps that wait for all others, because of this step.
    LastSteps(StepId),
    /// The steps that wait for this barrier, because of this step.
    Barrier(usize, StepId),
}

/// The progress of a stack's waves.
#[derive(Debug, Default)]
struct Gate {
    /// The index of the current wave.
    open: usize,
    /// The number of unfinished steps in each wave.
    left: Vec<u32>,
    /// For each wave, the steps that wait only for it to open.
    parked: Vec<Vec<u32>>,
    /// For each wave, the position of its next serial step.
    lanes: Vec<usize>,
    /// The first step whose failure closes the later waves.
    failed_step: Option<StepId>,
    /// Whether the waves after the current one are skipped.
    closed: bool,
    begun: usize,
}

/// The state that decides which step may start.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// For each step, the number of dependencies and barriers that it still waits for.
    missing: Vec<u32>,
    states: Vec<StepState>,
    /// For each step, whether its followers have been released.
    sent: Vec<bool>,
    gates: Vec<Gate>,
    /// Steps that may start and need no call, and so no step permit.
    pub(crate) instant: BTreeSet<StepId>,
    /// Steps that may start once a step permit is free.
    pub(crate) ready: BTreeSet<StepId>,
    pub(crate) blocked: VecDeque<Blocked>,
    /// How many steps are not done.
    pub(crate) open: usize,
    pub(crate) delete_guard: DeleteGuard,
    pub(crate) last_gate: LastGate,
    pub(crate) barriers: Barriers,
    pub(crate) turns: Turns,
    /// For each step, whether it needs no call.
    instantly: Vec<bool>,
    /// The index below which all steps are known to be done.
    cursor: usize,
}

/// The effect of a step's end on other steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Consequence {
    /// Whether its dependents may continue.
    pub(crate) pass: bool,
    /// Whether the later waves of its stack are skipped.
    pub(crate) closes_later_waves: bool,
}

impl Schedule {
    pub(crate) fn new(plan: &Plan, layout: &Layout) -> Self {
        let mut missing: Vec<u32> =
            plan.steps.iter().map(|step| saturating_u32(step.after_steps.len())).collect();
        let barriers = Barriers::new(barriers::in_plan(plan));
        for held in barriers.held() {
            missing[held.index()] += 1;
        }
        let gates = layout.stacks.iter().map(|stack| Gate {
            left: stack.waves.iter().map(|wave| saturating_u32(wave.steps.len())).collect(),
            parked: vec![Vec::new(); stack.waves.len()],
            lanes: vec![0; stack.waves.len()],
            ..Gate::default()
        });
        let instantly = |action: &Action| {
            matches!(action, Action::NoOp | Action::Rename { .. } | Action::Edit { .. } | Action::Forget)
        };
        Self {
            missing,
            states: vec![StepState::Idle; plan.steps.len()],
            sent: vec![false; plan.steps.len()],
            gates: gates.collect(),
            open: plan.steps.len(),
            delete_guard: DeleteGuard::new(plan),
            last_gate: LastGate::new(plan),
            barriers,
            turns: Turns::new(plan),
            instantly: plan.steps.iter().map(|step| instantly(&step.action)).collect(),
            ..Self::default()
        }
    }

    /// Queues everything that may begin.
    pub(crate) fn queue_all(&mut self, layout: &Layout) {
        for at in 0..self.states.len() {
            self.try_queue(layout, StepId(saturating_u32(at)));
        }
    }

    pub(crate) fn state(&self, step: StepId) -> StepState {
        self.states.get(step.index()).copied().unwrap_or(StepState::Done)
    }

    /// The number of running steps in a stack.
    pub(crate) fn begun_in(&self, stack: usize) -> usize {
        self.gates[stack].begun
    }

    /// The next step that may start. Without a free step permit, only steps that need none are returned.
    pub(crate) fn next(&mut self, has_free_permit: bool) -> Option<StepId> {
        loop {
            let step = match self.instant.pop_first() {
                Some(step) => step,
                None if has_free_permit => self.ready.pop_first()?,
                None => return None,
            };
            if self.state(step) == StepState::Queued {
                return Some(step);
            }
        }
    }

    /// Requeues a step that could not start.
    pub(crate) fn requeue(&mut self, step: StepId) {
        if self.state(step) == StepState::Queued {
            self.ready.insert(step);
        }
    }

    /// Marks a step as running.
    pub(crate) fn begin(&mut self, layout: &Layout, step: StepId) {
        if self.state(step) != StepState::Begun {
            self.states[step.index()] = StepState::Begun;
            self.gates[layout.stack_of(step)].begun += 1;
        }
    }

    /// The first unfinished step. If nothing is running or ready, it can never start, because the plan is
    /// inconsistent.
    pub(crate) fn stuck(&mut self) -> Option<StepId> {
        while self.cursor < self.states.len() {
            if self.states[self.cursor] != StepState::Done {
                return Some(StepId(saturating_u32(self.cursor)));
            }
            self.cursor += 1;
        }
        None
    }

    /// Marks a step as settled or dropped, and queues or blocks the steps that waited for it.
    pub(crate) fn done(&mut self, layout: &Layout, step: StepId, consequence: Consequence) {
        let before = self.state(step);
        if before == StepState::Done {
            return;
        }
        self.states[step.index()] = StepState::Done;
        self.open -= 1;
        let stack = layout.stack_of(step);
        let wave = layout.wave[step.index()] as usize;
        let gate = &mut self.gates[stack];
        gate.left[wave] -= 1;
        if before == StepState::Begun {
            gate.begun -= 1;
        }
        if consequence.closes_later_waves {
            gate.failed_step.get_or_insert(step);
        }
        if layout.serial[step.index()] {
            self.advance_lane(layout, stack, wave);
        }
        match self.last_gate.done(step, consequence.closes_later_waves) {
            GateChange::Unchanged => {}
            GateChange::Opened(steps) => {
                for last in steps {
                    self.try_queue(layout, last);
                }
            }
            GateChange::Closed => self.blocked.push_back(Blocked::LastSteps(step)),
        }
        self.open_waves(layout, stack);
        for delete in self.delete_guard.done(step, consequence.pass) {
            self.try_queue(layout, delete);
        }
        self.release_followers(layout, step);
        if !consequence.pass {
            self.blocked.push_back(Blocked::Dependents(step));
            let closed = self.barriers.fail(step);
            self.blocked.extend(closed.into_iter().map(|barrier| Blocked::Barrier(barrier, step)));
            return;
        }
        for released in self.barriers.pass(step) {
            self.missing[released.index()] -= 1;
            self.try_queue(layout, released);
        }
        for dependent in layout.dependents(step).filter(|other| !layout.only_follows(*other, step)) {
            self.missing[dependent.index()] -= 1;
            self.try_queue(layout, dependent);
        }
    }

    /// Releases the followers of a step whose call the provider has accepted, or which has ended. Only the first call
    /// for a step has an effect.
    pub(crate) fn release_followers(&mut self, layout: &Layout, step: StepId) {
        if std::mem::replace(&mut self.sent[step.index()], true) {
            return;
        }
        for follower in layout.dependents(step).filter(|other| layout.only_follows(*other, step)) {
            self.missing[follower.index()] -= 1;
            self.try_queue(layout, follower);
        }
    }

    /// Moves a wave's serial lane past its finished steps, and tries to queue the next one.
    fn advance_lane(&mut self, layout: &Layout, stack: usize, wave: usize) {
        let lane = &layout.stacks[stack].waves[wave].serial;
        let mut at = self.gates[stack].lanes[wave];
        while at < lane.len() && self.states[lane[at] as usize] == StepState::Done {
            at += 1;
        }
        self.gates[stack].lanes[wave] = at;
        if let Some(next) = lane.get(at) {
            self.try_queue(layout, StepId(*next));
        }
    }

    /// Opens each next wave whose predecessor has ended, or closes the rest if a step has failed.
    fn open_waves(&mut self, layout: &Layout, stack: usize) {
        loop {
            let gate = &mut self.gates[stack];
            let last = gate.open + 1 >= gate.left.len();
            if last || gate.closed || gate.left[gate.open] > 0 {
                return;
            }
            let opened = gate.open;
            if let Some(cause) = gate.failed_step {
                gate.closed = true;
                self.blocked.push_back(Blocked::LaterWaves(stack, cause));
                return;
            }
            gate.open = opened + 1;
            for step in std::mem::take(&mut gate.parked[opened + 1]) {
                self.try_queue(layout, StepId(step));
            }
        }
    }

    /// Queues a step, unless a dependency, its wave, its lane or a guard still holds it back.
    fn try_queue(&mut self, layout: &Layout, step: StepId) {
        let at = step.index();
        if self.states[at] != StepState::Idle || self.missing[at] > 0 {
            return;
        }
        let stack = layout.stack[at] as usize;
        let wave = layout.wave[at] as usize;
        let gate = &mut self.gates[stack];
        if wave > gate.open {
            gate.parked[wave].push(step.0);
            return;
        }
        // A serial step waits until it is at the head of its lane.
        if layout.serial[at] && layout.stacks[stack].waves[wave].serial.get(gate.lanes[wave]) != Some(&step.0)
        {
            return;
        }
        if self.last_gate.holds_back(step) || self.delete_guard.holds_back(step) {
            return;
        }
        self.states[at] = StepState::Queued;
        let queue = if self.instantly[at] { &mut self.instant } else { &mut self.ready };
        queue.insert(step);
    }

    /// The steps of the waves of a stack that are not open yet.
    pub(crate) fn later_waves<'l>(
        &self,
        layout: &'l Layout,
        stack: usize,
    ) -> impl Iterator<Item = StepId> + use<'l> {
        let open = self.gates[stack].open;
        layout.stacks[stack]
            .waves
            .iter()
            .skip(open + 1)
            .flat_map(|wave| wave.steps.iter().map(|at| StepId(*at)))
    }
}
