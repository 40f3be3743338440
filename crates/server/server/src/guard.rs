//! The middleware before every route: authentication, parsing of the query, and limits on concurrency and time.

use crate::app::App;
use crate::authentication::{accept_basic, bearer_or_cookie};
use crate::caller::Caller;
use crate::endpoint::Pace;
use crate::failure::ApiFailure;
use crate::query::Query;
use crate::request_context;
use crate::watch::Watch;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use formwork_control::Principal;
use formwork_core_model::ErrorCode;
use futures_util::future::{OptionFuture, join};
use std::time::Duration;

/// The query parameter of the routes that read in a project.
const PROJECT_ID: &str = "project_id";

/// The path, below `/api/v1`, of the only route that accepts basic authentication.
pub(crate) const REMOTE_STATE_PATH: &str = "/outputs/terraform";

/// Why a server with a retired instance key is not ready.
pub(crate) const KEY_ROTATED: &str = "The instance key was rotated; restart the server with the new key";

/// The routes that a server with a retired instance key still answers.
const PROBES: [&str; 3] = ["/health", "/api/v1/health", "/ready"];

/// Returns whether a request needs a token: every route does unless it is declared open, and so does every unknown
/// path below `/api`.
fn needs_token(app: &App, request: &Request) -> bool {
    let path = request.uri().path();
    let route = request.extensions().get::<MatchedPath>().map_or(path, MatchedPath::as_str);
    let is_open = app.open.iter().any(|(method, known)| request.method() == method && route == known);
    !is_open
        && (path == "/api" || path.starts_with("/api/") || app.guarded.iter().any(|known| route == known))
}

/// Authenticates a request that needs a token, and asks each extension to admit the caller.
pub(crate) async fn authenticate(
    State(app): State<App>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiFailure> {
    // Terraform's `http` backend cannot send a bearer token. No other route takes a login that a browser repeats by itself.
    if request.uri().path().strip_prefix("/api/v1") == Some(REMOTE_STATE_PATH) {
        accept_basic(request.headers_mut());
    }
    // Only `dispatch` in this process can give a request its caller beforehand.
    let is_known = request.extensions().get::<Caller>().is_some();
    let signing_in = (!is_known && needs_token(&app, &request))
        .then(|| bearer_or_cookie(&app, request.method(), request.headers()));
    // After a rotation of the instance key, only the health probes are still served.
    let checking = (!PROBES.contains(&request.uri().path())).then(|| require_current_key(&app));
    let (key, caller) = join(OptionFuture::from(checking), OptionFuture::from(signing_in)).await;
    key.transpose()?;
    if let Some(mut caller) = caller.transpose()? {
        choose_default_project(&app, &mut caller.0, request.uri()).await?;
        caller.0.via.report = crate::client_headers::report(request.headers()).map(Into::into);
        caller.0.via.selection =
            crate::client_headers::environment_selection(request.headers())?.map(Into::into);
        if !crate::progress::is_poll(&request) {
            for extension in app.options.extensions.iter() {
                extension.admit(&caller.0).await?;
            }
        }
        // A long request or a stream checks its credential again while it runs.
        let watch = Watch::new(app, request.method().clone(), request.headers().clone(), caller.0.clone());
        request.extensions_mut().insert(watch.clone());
        request.extensions_mut().insert(caller);
        return Ok(watch.stream(next.run(request).await));
    }
    Ok(next.run(request).await)
}

/// Makes the project in a query's `default_project` the caller's default.
async fn choose_default_project(app: &App, caller: &mut Principal, uri: &Uri) -> Result<(), ApiFailure> {
    if let Some(given) = Query::default_project(uri)? {
        let project = app.control.projects.id_of(caller, &given).await?;
        caller.default_project = Some(project);
    }
    Ok(())
}

/// Fails on a server that was left running during a rotation: it would accept, sign and encrypt with the retired key.
async fn require_current_key(app: &App) -> Result<(), ApiFailure> {
    if app.control.instance.probe_store().await? {
        return Ok(());
    }
    Err(ApiFailure::rejected(StatusCode::SERVICE_UNAVAILABLE, KEY_ROTATED))
}

/// Parses a route's query, and runs the request under the concurrency limit and timeout of its `pace`. `known` lists
/// the allowed parameters; `None` allows any.
pub(crate) async fn admit(
    app: App,
    known: Option<Vec<&'static str>>,
    pace: Pace,
    mut request: Request,
    next: Next,
) -> Response {
    let query = path_without_nul(request.uri()).and_then(|()| match &known {
        Some(known) => Query::parse(request.uri(), known),
        None => Query::parse_any(request.uri()),
    });
    let query = match query {
        Ok(query) => query,
        Err(failure) => return failure.into_response(),
    };
    let is_about_project = known.as_ref().is_some_and(|known| known.contains(&PROJECT_ID));
    let reader = if is_about_project { reader_of_chosen_project(&request, &query) } else { None };
    if let Some(Caller(principal)) = reader
        && let Err(error) = app.control.projects.check_default_project(&principal).await
    {
        return ApiFailure::from(error).into_response();
    }
    request.extensions_mut().insert(query);
    let recorded = app.recorded.clone();
    match pace {
        Pace::Prompt => {
            // An ordinary request waits for a permit, within its timeout.
            let permits = app.prompt.clone();
            let prompt = |request| async move {
                // The semaphore is never closed, so this only fails by taking too long.
                let _permit = permits.acquire_owned().await;
                recorded.run(request, next).await
            };
            with_timeout(app.options.request_timeout, request, prompt).await
        }
        Pace::Stranger => {
            // An unauthenticated request is turned away at once if its pool is full.
            let Ok(place) = app.strangers.clone().try_acquire_owned() else {
                return ApiFailure::busy().into_response();
            };
            let prompt = |request| async move {
                let _permit = place;
                next.run(request).await
            };
            with_timeout(app.options.stranger_timeout, request, prompt).await
        }
        // No timeout applies. The watch ends the request if its credential expires or loses a permission.
        Pace::Patient => match app.patient.clone().try_acquire_owned() {
            Ok(_permit) => match request.extensions_mut().remove::<Watch>() {
                Some(watch) => watch.answer(recorded.run(request, next)).await,
                None => next.run(request).await,
            },
            Err(_) => ApiFailure::busy().into_response(),
        },
    }
}

/// The caller of a read that names its project only by `default_project`. A write checks its project itself.
fn reader_of_chosen_project(request: &Request, query: &Query) -> Option<Caller> {
    let is_chosen = request.method().is_safe()
        && query.text(PROJECT_ID).is_none()
        && matches!(Query::default_project(request.uri()), Ok(Some(_)));
    if is_chosen { request.extensions().get::<Caller>().cloned() } else { None }
}

/// Rejects a path that contains U+0000. No name has that character, and not every store can be queried for it.
fn path_without_nul(uri: &Uri) -> Result<(), ApiFailure> {
    let Some(place) = uri.path().find("%00") else { return Ok(()) };
    let segment = uri.path()[..place].matches('/').count();
    Err(ApiFailure::validation(format!("Segment {segment} of the path contains the character U+0000"))
        .meta(serde_json::json!({ "segment": segment })))
}

/// Runs a request with a timeout. A write runs in a task of its own and keeps its permit, so that neither a
/// disconnect nor the timeout stops it half-way.
async fn with_timeout<F>(within: Duration, request: Request, answer: impl FnOnce(Request) -> F) -> Response
where
    F: Future<Output = Response> + Send + 'static,
{
    let writes = !request.method().is_safe();
    let answer = answer(request);
    let answered = async {
        if !writes {
            return answer.await;
        }
        let done = tokio::spawn(request_context::carried(answer)).await;
        done.unwrap_or_else(|_| ApiFailure::internal("the handler panicked").into_response())
    };
    tokio::time::timeout(within, answered).await.unwrap_or_else(|_| {
        let message = if writes {
            "The request took too long. It is still running and may take effect: check the current state \
             before you send it again."
        } else {
            "The request took too long"
        };
        ApiFailure::new(ErrorCode::RequestTimeout, message).into_response()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    /// Whether a request of this method is carried on when its client has gone.
    async fn is_carried_on(method: &str, within: Duration) -> bool {
        let done = Arc::new(AtomicBool::new(false));
        let doing = Arc::clone(&done);
        let request = Request::builder().method(method).body(Body::empty());
        let answer = with_timeout(within, request.expect("a request"), |_| async move {
            tokio::time::sleep(Duration::from_millis(20)).await;
            doing.store(true, Ordering::SeqCst);
            Response::default()
        });
        let _ = tokio::time::timeout(Duration::from_millis(5), answer).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        done.load(Ordering::SeqCst)
    }

    #[tokio::test(start_paused = true)]
    async fn what_writes_goes_on_without_its_client_and_what_reads_does_not() {
        for within in [Duration::from_secs(1), Duration::from_millis(1)] {
            for method in ["POST", "PUT", "PATCH", "DELETE"] {
                assert!(is_carried_on(method, within).await, "{method}");
            }
            assert!(!is_carried_on("GET", within).await);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_that_took_too_long_is_said_to_go_on() {
        for (method, goes_on) in [("POST", true), ("DELETE", true), ("GET", false)] {
            let request = Request::builder().method(method).body(Body::empty()).expect("a request");
            let answer = with_timeout(Duration::from_millis(1), request, |_| async move {
                tokio::time::sleep(Duration::from_secs(1)).await;
                Response::default()
            });
            let body = axum::body::to_bytes(answer.await.into_body(), 10_000).await.expect("a body");
            let text = String::from_utf8_lossy(&body);
            assert_eq!(text.contains("may take effect"), goes_on, "{method}: {text}");
            assert!(text.contains("REQUEST_TIMEOUT"), "{text}");
        }
    }

    #[tokio::test]
    async fn a_panic_in_a_task_of_its_own_is_an_opaque_error() {
        let request = Request::builder().method("POST").body(Body::empty()).expect("a request");
        let answer = with_timeout(Duration::from_secs(120), request, |_| async { panic!("secret inside") });
        assert_eq!(answer.await.status(), 500);
    }
}
