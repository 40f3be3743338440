//! Limits on the steps, time and memory of matching a regular expression, against catastrophic backtracking.

use std::time::Instant;

/// The resources that matching may use. All matches that are made with one budget share it.
#[derive(Clone, Debug)]
pub struct Budget {
    /// How many steps of the machine are left.
    pub steps: u64,
    /// The time at which to give up, even if steps are left.
    pub deadline: Option<Instant>,
    /// The most entries of the backtracking stack, which bounds the memory of a run.
    pub max_choices: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { steps: 50_000_000, deadline: None, max_choices: 1 << 20 }
    }
}

/// The limit that a match exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitError {
    /// All steps are used up.
    #[error("The regular expression took too many steps.")]
    Steps,
    /// The deadline has passed.
    #[error("The regular expression took too long.")]
    Deadline,
    /// The backtracking stack is full.
    #[error("The regular expression kept too many choices open.")]
    Choices,
}

/// How many steps pass between two looks at the clock.
const STEPS_PER_LOOK: u64 = 4096;

impl Budget {
    /// Uses up one step, and checks the deadline every [`STEPS_PER_LOOK`] steps.
    pub(crate) fn step(&mut self) -> Result<(), LimitError> {
        if self.steps == 0 {
            return Err(LimitError::Steps);
        }
        self.steps -= 1;
        if self.steps.is_multiple_of(STEPS_PER_LOOK)
            && self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
        {
            return Err(LimitError::Deadline);
        }
        Ok(())
    }
}
