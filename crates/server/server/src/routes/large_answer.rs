//! Answers that may hold large values.

use super::{RouteResult, json};
use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse as _;
use formwork_api::LargeAnswer;
use formwork_core_model::{Json, string_bytes};

/// The bytes of strings from which an answer is encoded only when its body is read.
const LARGE: usize = 256 << 10;

/// A successful answer. A client in this process can take a large one as it is.
pub(super) fn respond(status: StatusCode, value: Json) -> RouteResult {
    if string_bytes(&value) < LARGE {
        return json(status, &value);
    }
    // The value is shared: a client in this process takes it from the extension, and any other reads the body.
    let large = LargeAnswer::new(value);
    let extension = axum::Extension(large.clone());
    let body =
        Body::from_stream(futures_util::stream::once(async move { serde_json::to_vec(&large.take()) }));
    Ok((status, extension, [(header::CONTENT_TYPE, "application/json")], body).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::{Client, HttpMethod};

    #[tokio::test]
    async fn a_large_answer_is_the_same_in_this_process_and_as_text() {
        let value = serde_json::json!({ "content": "x".repeat(LARGE), "size": 1.5 });
        let response = respond(StatusCode::ACCEPTED, value.clone()).expect("an answer");
        assert!(response.extensions().get::<LargeAnswer>().is_some());
        let text = axum::body::to_bytes(response.into_body(), usize::MAX).await.expect("a body");
        assert!(text == value.to_string());

        let sent = value.clone();
        let router = axum::Router::new().fallback(async move || respond(StatusCode::ACCEPTED, sent));
        let answer =
            Client::in_process(router).request(HttpMethod::Get, "/", &[], None).await.expect("an answer");
        assert!(answer.status == 202 && answer.body == Some(value));
    }
}
