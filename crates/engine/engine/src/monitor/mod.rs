//! The interface through which metrics and traces see the engine's work.

mod plugin;

pub(crate) use plugin::Monitored;

use crate::Finished;
use formwork_core_model::{Event, OperationId, Plan, TypeName};
use formwork_plugin::CallContext;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

/// Receives notice of operations, their steps and plugin calls. It runs on their tasks, so it must not block.
pub trait Monitor: Debug + Send + Sync + 'static {
    /// Called once for each plugin, before its first call.
    fn registered(&self, namespace: &str);

    /// Called when a call of a plugin begins.
    fn calling(&self, call: &PluginCall<'_>) -> Box<dyn CallRecord>;

    /// Called when this process begins or recovers an operation. `trace` is the W3C trace context of its request.
    fn began(&self, operation: &OperationId, plan: &Plan, trace: Option<&str>);

    /// Called once these events are durable, before the calls that they announce begin.
    fn committed(&self, events: &[Event]);

    /// Called when an operation leaves this process.
    fn ended(&self, operation: &OperationId, finished: &Finished);
}

/// A call of a plugin that begins.
pub struct PluginCall<'a> {
    /// The plugin's namespace.
    pub namespace: &'a Arc<str>,
    /// The kind of call, such as `create`.
    pub name: &'static str,
    /// Its context. A validation has none.
    pub context: Option<&'a CallContext>,
    /// The type that it is about, if there is only one.
    pub resource_type: Option<&'a TypeName>,
}

/// A monitor's record of a call that is under way.
pub trait CallRecord: Send {
    /// The W3C trace context that the plugin gets in place of its caller's.
    fn traceparent(&self) -> Option<String>;

    /// Called once, when the call ends or its caller stops waiting.
    fn end(&mut self, ending: CallEnding, elapsed: Duration);
}

/// The way in which a call of a plugin ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallEnding {
    /// It succeeded, or its change is in progress.
    Ok,
    /// The object does not exist.
    NotFound,
    /// The provider asked for fewer calls.
    Throttled,
    /// The provider denied access.
    Denied,
    /// The request was invalid, or its object exists already.
    Rejected,
    /// The plugin or its service could not be reached.
    Unavailable,
    /// Its deadline passed, or its caller stopped waiting.
    Timeout,
    /// It failed in another way.
    Error,
}

impl CallEnding {
    /// The name in logs, metrics and traces.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::NotFound => "not_found",
            Self::Throttled => "throttled",
            Self::Denied => "denied",
            Self::Rejected => "rejected",
            Self::Unavailable => "unavailable",
            Self::Timeout => "timeout",
            Self::Error => "error",
        }
    }
}
