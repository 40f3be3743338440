//! The event triggers whose firings led to the transaction that is running.
//!
//! Any write can emit an event, so the chain is set around a whole job. A job runs on one thread and never waits.

use std::cell::RefCell;

thread_local! {
    static CAUSES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Restores the earlier chain, also after a panic.
struct Restore(Vec<String>);

impl Drop for Restore {
    fn drop(&mut self) {
        CAUSES.set(std::mem::take(&mut self.0));
    }
}

/// Runs a job whose events these triggers have caused, the first cause first.
pub fn caused_by<T>(triggers: Vec<String>, job: impl FnOnce() -> T) -> T {
    let _restore = Restore(CAUSES.replace(triggers));
    job()
}

/// The triggers that caused the running job, the first cause first.
pub fn current() -> Vec<String> {
    CAUSES.with_borrow(Clone::clone)
}
