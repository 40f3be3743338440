//! The event triggers whose firings led to the work that a task of the process is doing. Every transaction and every
//! spawned task inherits them, so that an event knows its causes wherever it is emitted.

tokio::task_local! {
    static CAUSES: Vec<String>;
}

/// The ids of the triggers that caused the current task's work, earliest first.
pub(crate) fn current() -> Vec<String> {
    CAUSES.try_with(Clone::clone).unwrap_or_default()
}

/// Runs `work` with `triggers` as the causes that [`current`] returns.
pub(crate) fn scope<F: Future>(triggers: Vec<String>, work: F) -> impl Future<Output = F::Output> {
    CAUSES.scope(triggers, work)
}
