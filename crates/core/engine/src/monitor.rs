//! The interface through which metrics and traces see the engine's work.

use crate::Finished;
use formwork_core_model::{Event, OperationId, Plan};
use formwork_plugin::ResourcePlugin;
use std::fmt::Debug;
use std::sync::Arc;

/// Receives notice of operations, their steps and plugin calls. It runs on their tasks, so it must not block.
pub trait Monitor: Debug + Send + Sync + 'static {
    /// Wraps a plugin to monitor its calls. The wrapper must behave like the plugin.
    fn wrap(&self, plugin: Arc<dyn ResourcePlugin>) -> Arc<dyn ResourcePlugin>;

    /// Called when this process begins or recovers an operation. `trace` is the W3C trace context of its request.
    fn began(&self, operation: &OperationId, plan: &Plan, trace: Option<&str>);

    /// Called once these events are durable, before the calls that they announce begin.
    fn committed(&self, events: &[Event]);

    /// Called when an operation leaves this process.
    fn ended(&self, operation: &OperationId, finished: &Finished);
}
