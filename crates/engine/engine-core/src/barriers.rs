//! The progress of the barriers that order a plan's stacks. Volatile, like the schedule.

use formwork_core_model::{Barrier, Plan, StepId};
use rustc_hash::FxHashMap;

/// The barriers of a plan; none if its stacks have no order.
pub(crate) fn in_plan(plan: &Plan) -> &[Barrier] {
    plan.order.as_ref().map_or(&[], |order| &order.barriers)
}

/// Counts down what each barrier waits for.
#[derive(Debug, Default)]
pub(crate) struct Barriers {
    all: Vec<BarrierState>,
    /// For each step, the barriers that wait for it.
    awaiting: FxHashMap<StepId, Vec<usize>>,
}

#[derive(Debug, Default)]
struct BarrierState {
    /// The number of steps and barriers that it still waits for.
    missing: usize,
    /// Whether one of them has failed.
    is_closed: bool,
    /// The barriers that wait for it.
    followers: Vec<usize>,
    holds: Vec<StepId>,
}

impl Barriers {
    /// The barriers before any step has ended. Those that wait for no step are open.
    pub(crate) fn new(planned: &[Barrier]) -> Self {
        let state = |barrier: &Barrier| BarrierState {
            missing: barrier.after_steps.len() + barrier.after_barriers.len(),
            holds: barrier.holds.clone(),
            ..BarrierState::default()
        };
        let mut barriers = Self { all: planned.iter().map(state).collect(), awaiting: FxHashMap::default() };
        for (at, barrier) in planned.iter().enumerate() {
            for step in &barrier.after_steps {
                barriers.awaiting.entry(*step).or_default().push(at);
            }
            for earlier in &barrier.after_barriers {
                barriers.all[*earlier].followers.push(at);
            }
        }
        let open = barriers.all.iter().filter(|barrier| barrier.missing == 0);
        let followers = open.flat_map(|barrier| barrier.followers.iter().copied()).collect();
        barriers.count_down(followers);
        barriers
    }

    /// The barriers with their waits reversed, as undos need them. Only the steps that `counts` accepts take part.
    pub(crate) fn reversed(planned: &[Barrier], counts: impl Fn(StepId) -> bool) -> Self {
        let counted = |steps: &[StepId]| steps.iter().copied().filter(|step| counts(*step)).collect();
        let turned = |barrier: &Barrier| Barrier {
            after_steps: counted(&barrier.holds),
            after_barriers: Vec::new(),
            holds: counted(&barrier.after_steps),
        };
        let mut reversed: Vec<Barrier> = planned.iter().map(turned).collect();
        for (at, barrier) in planned.iter().enumerate() {
            for earlier in &barrier.after_barriers {
                reversed[*earlier].after_barriers.push(at);
            }
        }
        Self::new(&reversed)
    }

    pub(crate) fn is_open(&self, barrier: usize) -> bool {
        self.all.get(barrier).is_some_and(|barrier| barrier.missing == 0)
    }

    /// The steps that are held back, once for each barrier that holds them.
    pub(crate) fn held(&self) -> impl Iterator<Item = StepId> + '_ {
        let shut = self.all.iter().filter(|barrier| barrier.missing > 0);
        shut.flat_map(|barrier| barrier.holds.iter().copied())
    }

    /// The steps that wait for a barrier.
    pub(crate) fn held_by(&self, barrier: usize) -> &[StepId] {
        &self.all[barrier].holds
    }

    /// Notes the success of a step. Returns the steps of the barriers that open, once for each barrier.
    pub(crate) fn pass(&mut self, step: StepId) -> Vec<StepId> {
        let awaiting = self.awaiting.remove(&step).unwrap_or_default();
        self.count_down(awaiting)
    }

    /// Notes that a step has not succeeded. Returns the barriers that can no longer open because of that.
    pub(crate) fn fail(&mut self, step: StepId) -> Vec<usize> {
        let mut reached = self.awaiting.remove(&step).unwrap_or_default();
        let mut closed = Vec::new();
        while let Some(at) = reached.pop() {
            if !std::mem::replace(&mut self.all[at].is_closed, true) {
                closed.push(at);
                reached.extend(&self.all[at].followers);
            }
        }
        closed
    }

    /// Takes one wait from each of these barriers, and from the followers of those that open. Returns the released steps.
    fn count_down(&mut self, mut reached: Vec<usize>) -> Vec<StepId> {
        let mut released = Vec::new();
        while let Some(at) = reached.pop() {
            let barrier = &mut self.all[at];
            barrier.missing -= 1;
            if barrier.missing == 0 {
                released.extend(&barrier.holds);
                reached.extend(&barrier.followers);
            }
        }
        released
    }
}
