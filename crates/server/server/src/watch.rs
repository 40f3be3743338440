//! Cuts a long request or an event stream once its credential has ended or has lost a permission.
//!
//! The credential is checked against the store again and again, so a change through any server counts.

use crate::app::App;
use crate::authentication;
use crate::failure::ApiFailure;
use axum::body::Body;
use axum::http::{HeaderMap, Method, header};
use axum::response::{IntoResponse, Response};
use formwork_control::Principal;
use formwork_core_model::ErrorCode;
use futures_util::StreamExt as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A stream sends nothing on the strength of an older check than this.
const FRESH: Duration = Duration::from_millis(100);

/// The credential of a request, and the caller that it was when the request began.
#[derive(Clone)]
pub(crate) struct Watch(Arc<WatchedRequest>);

struct WatchedRequest {
    app: App,
    method: Method,
    headers: HeaderMap,
    admitted: Principal,
}

/// Keeps a request from starting an operation once its client has gone.
struct CutOffOnDrop<'a>(Option<&'a Principal>);

impl Drop for CutOffOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(caller) = self.0 {
            caller.via.cutoff.set();
        }
    }
}

impl Watch {
    pub(crate) fn new(app: App, method: Method, headers: HeaderMap, admitted: Principal) -> Self {
        Self(Arc::new(WatchedRequest { app, method, headers, admitted }))
    }

    /// Waits for a response, and checks the credential at intervals. If the check fails, the handler's future is
    /// dropped, as if the client had disconnected.
    pub(crate) async fn answer(&self, answer: impl Future<Output = Response>) -> Response {
        let lost = async {
            loop {
                tokio::time::sleep(self.0.app.options.poll).await;
                if let Err(failure) = self.check().await {
                    break failure;
                }
            }
        };
        // Ctrl-C must stop a command whose plan is still being made. Only commands report their source.
        let caller = &self.0.admitted;
        let mut unanswered = CutOffOnDrop(caller.via.report.is_some().then_some(caller));
        let response = tokio::select! {
            biased;
            response = answer => response,
            failure = lost => failure.into_response(),
        };
        unanswered.0.take();
        response
    }

    /// Makes an event stream fail when its credential does. A clean end could be mistaken for a complete stream.
    pub(crate) fn stream(self, response: Response) -> Response {
        if response.headers().get(header::CONTENT_TYPE).is_none_or(|kind| kind != "text/event-stream") {
            return response;
        }
        let poll = self.0.app.options.poll;
        response.map(|body| {
            let start = Some((self, body.into_data_stream(), Instant::now()));
            Body::from_stream(futures_util::stream::unfold(start, move |open| async move {
                let (watch, mut chunks, mut checked) = open?;
                loop {
                    // The timeout lets an idle stream be checked too.
                    let next = tokio::time::timeout(poll, chunks.next()).await;
                    if checked.elapsed() >= poll.min(FRESH) {
                        if watch.check().await.is_err() {
                            return Some((Err(axum::Error::new("the credential no longer holds")), None));
                        }
                        checked = Instant::now();
                    }
                    if let Ok(chunk) = next {
                        return Some((chunk?, Some((watch, chunks, checked))));
                    }
                }
            }))
        })
    }

    /// Fails if the credential has ended or has lost a permission. A failure of the store proves neither, so it passes.
    async fn check(&self) -> Result<(), ApiFailure> {
        let WatchedRequest { app, method, headers, admitted } = &*self.0;
        let (code, what) = match authentication::bearer_or_cookie(app, method, headers).await {
            Ok(now) if !now.0.retains_rights_of(admitted) => (ErrorCode::Forbidden, "lost a permission"),
            Err(failure) if failure.is_unauthorized() => (ErrorCode::Unauthorized, "expired or was revoked"),
            Ok(_) | Err(_) => return Ok(()),
        };
        admitted.via.cutoff.set();
        let message = format!(
            "The credential {what} during this request. Work that had started goes on: check the current state before \
             you send it again."
        );
        Err(ApiFailure::new(code, message))
    }
}
