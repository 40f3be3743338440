//! Tools: `http`, `builtin`, `mcp`, `pipeline` and `client`.

pub mod context;

use crate::route::Route;
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_model::Json;

/// One call of a tool outside an agent's loop.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    /// The action, for a `builtin` or `mcp` tool.
    pub action: Option<String>,
    /// The arguments: an object, or null for none.
    pub input: Json,
    /// Sent as `Idempotency-Key`.
    pub idempotency_key: Option<String>,
}

/// Calls a tool with the caller's tool context, under the guardrails of its project and its own. The caller checks
/// the permission.
pub async fn call(_runtime: &Runtime, _caller: &Caller, _tool: &Record, _call: Invocation) -> Result<Json> {
    std::future::ready(Err(Error::unsupported("Tools cannot be called yet"))).await
}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
