//! The server itself: whether it is there and ready, its metrics, and what its API is.

use super::{Admitted, RouteResult, ok};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::guard::KEY_ROTATED;
use crate::openapi::document_of;
use crate::routes::table::{table, table_with};
use crate::routing::get;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse as _;
use formwork_core_model::ErrorCode;
use std::time::Duration;

/// How long the store may take to answer the readiness probe.
const PROBE: Duration = Duration::from_secs(2);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let object = || serde_json::json!({ "type": "object" });
    vec![
        Endpoint::new("/health", "getHealth", "Whether the server is there", get(health))
            .answers(200, object())
            .unversioned()
            .open(),
        Endpoint::new("/health", "getApiHealth", "The same as `/health`", get(health))
            .answers(200, object())
            .open(),
        Endpoint::new("/ready", "getReadiness", "Whether the server can take requests", get(ready))
            .answers(200, object())
            .refuses(&[503])
            .unversioned()
            .open(),
        Endpoint::new("/metrics", "getMetrics", "Prometheus metrics", get(metrics))
            .permission("metrics:GetMetrics")
            .answers(200, serde_json::json!({ "type": "string" }))
            .refuses(&[401, 403, 404])
            .unversioned(),
        Endpoint::new("/openapi.json", "getOpenapi", "This document", get(document))
            .answers(200, object())
            .refuses(&[401]),
    ]
}

/// The liveness probe. It needs no token, so it returns only the status and the version.
async fn health() -> RouteResult {
    ok(&serde_json::json!({ "status": "ok", "version": env!("CARGO_PKG_VERSION") }))
}

/// The readiness probe: 503 if the server is stopping, its key was rotated or the store fails. The store's error is
/// only logged, since anyone may ask.
async fn ready(State(app): State<App>) -> RouteResult {
    let reason = match tokio::time::timeout(PROBE, app.control.instance.probe_store()).await {
        _ if app.options.shutdown.is_triggered() => "The server is stopping",
        Ok(Ok(false)) => KEY_ROTATED,
        Ok(Ok(true)) => return ok(&serde_json::json!({ "status": "ready" })),
        Ok(Err(error)) => {
            tracing::warn!(error = &error as &dyn std::error::Error, "not ready");
            "The store cannot be read"
        }
        Err(_) => "The store did not respond in time",
    };
    Err(ApiFailure::rejected(StatusCode::SERVICE_UNAVAILABLE, reason))
}

async fn metrics(Admitted { app, principal, .. }: Admitted) -> RouteResult {
    // This also checks the caller's permission, so it comes first.
    let instance_metrics = app.control.monitoring.instance_metrics(&principal).await?;
    let Some(monitor) = &app.options.monitor else {
        let message = "This process has no metrics: they need `formwork server start`, built with the feature `telemetry`";
        return Err(ApiFailure::new(ErrorCode::ResourceNotFound, message));
    };
    let headers = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    Ok((headers, monitor.metrics(&instance_metrics)).into_response())
}

/// Returns the OpenAPI document, with the routes of extensions.
async fn document(State(app): State<App>) -> RouteResult {
    ok(&document_of(&table_with(&app.options.extensions), &table()))
}
