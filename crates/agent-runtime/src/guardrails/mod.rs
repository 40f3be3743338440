//! Guardrails on tool calls, and the approvals that they ask for.

use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
