//! Writes denied reads to the audit log. A use case audits a denied write itself, and attaches a denied read to its
//! error.

use crate::app::App;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use formwork_control::Refusal;

/// Audits the refusal that a response carries. The request stays refused if that fails.
pub(crate) async fn audit(State(app): State<App>, request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    if let Some(refusal) = response.extensions_mut().remove::<Refusal>()
        && let Err(error) = app.control.audit_log.record_refusal(refusal).await
    {
        tracing::warn!(error = &error as &dyn std::error::Error, "a refusal was not audited");
    }
    response
}
