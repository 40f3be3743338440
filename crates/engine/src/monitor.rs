//! The interface through which metrics and traces see the engine's work.

use crate::Finished;
use formwork_model::{Event, OperationId, Plan};
use formwork_plugin::ResourcePlugin;
use std::fmt::Debug;
use std::sync::Arc;

/// Sees operations, their steps and the calls of plugins. It runs on their tasks, so it must not block.
pub trait Monitor: Debug + Send + Sync + 'static {
    /// The plugin to call in place of this one, which must behave the same.
    fn wrap(&self, plugin: Arc<dyn ResourcePlugin>) -> Arc<dyn ResourcePlugin>;

    /// This process begins or recovers an operation. `trace` is the W3C trace context of its request.
    fn began(&self, operation: &OperationId, plan: &Plan, trace: Option<&str>);

    /// These events are durable, and the calls that they announce have not begun.
    fn committed(&self, events: &[Event]);

    /// An operation leaves this process.
    fn ended(&self, operation: &OperationId, finished: &Finished);
}
