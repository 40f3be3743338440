//! The same routes below `/soat`, for the clients of SOAT, an agent platform with a compatible API. Where a member has
//! another shape or meaning in SOAT, the answer has SOAT's. Only the address tells those clients from others.

use crate::failure::ApiFailure;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use formwork_core_model::Json;
use serde_json::json;

const PREFIX: &str = "/soat";

/// Removes the prefix from a request's path, and reshapes the response where SOAT's differs. It runs before the request is
/// routed, so every guard sees the usual path.
pub(crate) async fn translate(mut request: Request, next: Next) -> Response {
    let Some(uri) = usual_uri(request.method(), request.uri()) else { return next.run(request).await };
    let reshape = reshaper(uri.path());
    *request.uri_mut() = uri;
    let response = next.run(request).await;
    match reshape {
        Some(reshape) => reshaped(response, reshape).await,
        None => response,
    }
}

/// The segments of a path below `/api/v1`.
fn segments(path: &str) -> Vec<&str> {
    path.strip_prefix("/api/v1/").map_or_default(|rest| rest.split('/').collect())
}

/// The address that answers a request below the prefix. The console, sign-on and metrics are not SOAT's.
fn usual_uri(method: &Method, uri: &Uri) -> Option<Uri> {
    let path = uri.path().strip_prefix(PREFIX)?;
    if !(path.starts_with("/api/") || path.starts_with("/hooks/") || path == "/health") {
        return None;
    }
    let mut usual = match segments(path)[..] {
        ["tasks", task, "history"] if method == Method::GET => format!("/api/v1/tasks/{task}/transitions"),
        _ => path.to_owned(),
    };
    if let Some(query) = uri.query() {
        usual.extend(["?", query]);
    }
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(usual.parse().ok()?);
    Uri::from_parts(parts).ok()
}

/// The function that gives the objects of a route SOAT's shape.
fn reshaper(path: &str) -> Option<fn(&mut Json)> {
    match segments(path)[..] {
        ["conversations" | "sessions", _, "messages", ..] => Some(message),
        ["conversations", _, "generate"] => Some(reply),
        ["quotas", ..] => Some(quota),
        _ => None,
    }
}

/// Reshapes the object of an answer, or each one of its page. Errors and streams pass as they are.
async fn reshaped(response: Response, reshape: fn(&mut Json)) -> Response {
    let kind = response.headers().get(header::CONTENT_TYPE);
    let is_json = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    if !is_json || !response.status().is_success() {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let Ok(bytes) = axum::body::to_bytes(body, usize::MAX).await else {
        return ApiFailure::internal("an answer broke off").into_response();
    };
    let Ok(mut shown) = serde_json::from_slice::<Json>(&bytes) else {
        return Response::from_parts(parts, Body::from(bytes));
    };
    match shown.get_mut("data").and_then(Json::as_array_mut) {
        Some(page) => page.iter_mut().for_each(reshape),
        None => reshape(&mut shown),
    }
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(shown.to_string()))
}

/// Reshapes a message. In SOAT every message is a document, which a fork shares, and positions are counted from 0.
fn message(shown: &mut Json) {
    let Some(position) = shown["position"].as_u64() else { return };
    shown["position"] = position.saturating_sub(1).into();
    let document = ["document_id", "copied_from", "id"].into_iter().find_map(|name| shown[name].as_str());
    shown["document_id"] = json!(document);
}

/// Reshapes the message in a generated reply.
fn reply(shown: &mut Json) {
    if let Some(added) = shown.get_mut("message") {
        message(added);
    }
}

/// Reshapes a quota's `current_usage`. SOAT shows only the count of requests, and as an object.
fn quota(shown: &mut Json) {
    let counts_requests = shown["metric"] == "requests";
    if let Some(usage) = shown.get_mut("current_usage") {
        *usage = if counts_requests && !usage.is_null() { json!({ "count": usage }) } else { Json::Null };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_soats_own_routes_are_below_the_prefix() {
        for (method, given, expected) in [
            (Method::GET, "/soat/api/v1/agents?limit=1", Some("/api/v1/agents?limit=1")),
            (Method::GET, "https://h/soat/health", Some("https://h/health")),
            (Method::GET, "/soat/api/v1/tasks/t/history", Some("/api/v1/tasks/t/transitions")),
            (Method::POST, "/soat/api/v1/tasks/t/history", Some("/api/v1/tasks/t/history")),
            (Method::GET, "/api/v1/tasks/t/history", None),
            (Method::GET, "/soat/metrics", None),
            (Method::GET, "/soat/soat/api/v1/agents", None),
            (Method::GET, "/soatapi/v1/agents", None),
        ] {
            let usual = usual_uri(&method, &given.parse().expect("a URI")).map(|uri| uri.to_string());
            assert_eq!(usual.as_deref(), expected, "{given}");
        }
    }
}
