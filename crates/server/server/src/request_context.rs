//! The id and the trace context of the request that the current task answers.

use formwork_control::VersionChoice;
use tracing::Instrument;

tokio::task_local! {
    pub(crate) static CURRENT: RequestContext;
}

/// The request that a task answers.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequestContext {
    pub(crate) id: String,
    /// The trace context, as it is passed on.
    pub(crate) traceparent: String,
}

fn current() -> RequestContext {
    CURRENT.try_with(Clone::clone).unwrap_or_default()
}

/// The id of the request that this task answers.
pub(crate) fn request_id() -> String {
    current().id
}

/// The trace context of the request that this task answers: the client's, or one of its own.
pub(crate) fn traceparent() -> Option<String> {
    Some(current().traceparent).filter(|parent| !parent.is_empty())
}

/// Wraps a future so that it keeps the current request's context when it is spawned as a task.
pub(crate) fn carried<F: Future>(part: F) -> impl Future<Output = F::Output> {
    let part = formwork_control::Requester::current().scope(VersionChoice::current().scope(part));
    CURRENT.scope(current(), formwork_control::progress::carried(part)).in_current_span()
}
