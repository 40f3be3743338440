//! The order between the stacks of a plan, where one uses another without referring to its resources.
//!
//! Many steps then wait for many others. They do so through a barrier, which keeps the plan linear in size.

use crate::{StackId, StepId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The waits between the stacks of a plan. Together with those of its steps, they form no cycle.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StackOrder {
    /// The barriers, which name each other by their indices.
    pub barriers: Vec<Barrier>,
    /// For each stack of an apply, the barrier that opens once its writes and those of its upstream stacks have succeeded.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub written: BTreeMap<StackId, usize>,
}

/// A point that opens when all that it waits for has succeeded. After a failure it never opens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Barrier {
    /// The steps that it waits for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_steps: Vec<StepId>,
    /// The barriers that it waits for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub after_barriers: Vec<usize>,
    /// The steps that wait for it, in ascending order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<StepId>,
}

impl StackOrder {
    /// The steps that a step waits for through barriers alone.
    pub fn awaited_by(&self, step: StepId) -> Vec<StepId> {
        let holds = |at: &usize| self.barriers[*at].holds.binary_search(&step).is_ok();
        let mut open: Vec<usize> = (0..self.barriers.len()).filter(holds).collect();
        let mut seen = vec![false; self.barriers.len()];
        let mut awaited = Vec::new();
        while let Some(at) = open.pop() {
            if !std::mem::replace(&mut seen[at], true) {
                awaited.extend(&self.barriers[at].after_steps);
                open.extend(&self.barriers[at].after_barriers);
            }
        }
        awaited
    }
}
