//! Finds the stacks whose work stands although their operation has failed.

use crate::barriers::Barriers;
use crate::progress::Progress;
use formwork_core_model::{StackId, Step};
use std::collections::{BTreeMap, BTreeSet};

/// How far a stack has come, in a plan whose stacks have an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StackOutcome {
    /// Its creates and updates have succeeded, and so have those of its upstream stacks.
    Written,
    /// Its deletes have succeeded too.
    Finished,
}

/// The outcome of each stack that has at least been written. There is none if a failure undoes the whole operation.
pub(crate) fn from_progress(progress: &Progress, barriers: &Barriers) -> BTreeMap<StackId, StackOutcome> {
    let plan = &progress.plan;
    let is_undone = plan.restore.is_some() || progress.layout.rolling_back().next().is_some();
    // Without a failed step or a cancel, the operation has damaged an object, which may be in any stack.
    let has_known_cause = progress.facts.first_failure.is_some();
    let Some(order) = plan.order.as_ref().filter(|_| !is_undone && has_known_cause) else {
        return BTreeMap::new();
    };
    let unfinished: BTreeSet<&StackId> =
        plan.steps.iter().filter(|step| !is_done(progress, step)).map(|step| &step.stack).collect();
    let mut outcomes = BTreeMap::new();
    for (stack, _) in order.written.iter().filter(|(_, barrier)| barriers.is_open(**barrier)) {
        let outcome = if unfinished.contains(stack) { StackOutcome::Written } else { StackOutcome::Finished };
        outcomes.insert(stack.clone(), outcome);
    }
    outcomes
}

/// Whether a step has succeeded.
pub(crate) fn is_done(progress: &Progress, step: &Step) -> bool {
    progress.ending(step.id).is_some_and(|ending| ending.how.is_success())
}
