//! Probes: a host evaluates members that the program never used, to explain mistakes. A probe has a small budget of
//! steps and memory, and no effect outside the evaluation.

use super::Vm;
use crate::error::{ErrorCode, Raised, Result};

/// How often a probe may look at the limits: once in 256 steps, and twice for each module that it loads.
const CHECKS: u32 = 200;

/// The bytes that a probe may take, the sources of its modules included.
const BYTES: usize = 32 << 20;

impl Vm<'_> {
    /// Runs `work` within the bounds of a probe. A failure is never stored, so it leaves the evaluation as it was.
    pub(crate) fn probe<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let memory = self.limits.memory;
        self.limits.memory = memory.min(self.heap.bytes().saturating_add(BYTES));
        let trace = std::mem::replace(&mut self.trace, Box::new(|_: &str| {}));
        self.probe_checks = Some(CHECKS);
        let result = work(self);
        self.probe_checks = None;
        self.trace = trace;
        self.limits.memory = memory;
        result
    }

    /// Takes one limit check from a running probe's budget, and fails once that is used up.
    pub(super) fn charge_probe(&mut self) -> Result<()> {
        match &mut self.probe_checks {
            Some(0) => Err(Raised::new(ErrorCode::LimitExceeded, "The probe takes too many steps.")),
            Some(checks) => {
                *checks -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Fails in a probe, which reads no resource, lists no directory and downloads no module.
    pub(crate) fn refuse_in_probe(&self) -> Result<()> {
        match self.probe_checks {
            Some(_) => Err(Raised::new(ErrorCode::NotAllowed, "A probe reads nothing new.")),
            None => Ok(()),
        }
    }
}
