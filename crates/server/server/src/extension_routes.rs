//! Serves the routes of extensions, and sends their handlers' own requests through the router.

use crate::app::App;
use crate::caller::Caller;
use crate::endpoint::Endpoint;
use crate::extension::{Admission, Call, Carried, Reply, RouteSpec};
use crate::failure::ApiFailure;
use crate::query::Query;
use crate::routing::on;
use crate::{body, request_context};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use formwork_control::Principal;
use formwork_core_model::{ErrorCode, Json};
use futures_util::StreamExt as _;
use std::convert::Infallible;
use tower::ServiceExt as _;

/// Puts the routes of the extension at this position into a table.
pub(crate) fn extend(table: &mut Vec<Endpoint>, position: usize, routes: &[RouteSpec]) {
    for (index, spec) in routes.iter().enumerate() {
        let added = endpoint(position, index, spec);
        // An added route replaces one with the same method and path.
        table.retain(|known| {
            known.method != added.method
                || known.unversioned != added.unversioned
                || !same_path(&known.path, &added.path)
        });
        table.push(added);
    }
}

/// Whether two path patterns are equal apart from the names of their parameters.
pub(crate) fn same_path(one: &str, other: &str) -> bool {
    fn segments(path: &str) -> impl Iterator<Item = Option<&str>> {
        path.split('/').map(|segment| (!segment.starts_with('{')).then_some(segment))
    }
    // Each start compares thousands of pairs, and nearly all of them differ in their first letter or in their last.
    one.as_bytes().get(1) == other.as_bytes().get(1)
        && one.as_bytes().last() == other.as_bytes().last()
        && segments(one).eq(segments(other))
}

/// The endpoint of route `index` of the extension at `position`.
fn endpoint(position: usize, index: usize, spec: &RouteSpec) -> Endpoint {
    let handler = on(spec.method.clone(), move |State(app): State<App>, request: Request| {
        answer(app, position, index, request)
    });
    let mut endpoint = Endpoint::new(spec.path, spec.operation_id, spec.summary, handler)
        .tag(spec.tag)
        .query(spec.query.iter().copied())
        .refuses(&spec.errors);
    endpoint.permission = spec.permission.map(str::to_owned);
    endpoint.documented = !spec.admission.is_file();
    endpoint.success.clone_from(&spec.answers);
    if let Some(schema) = &spec.body {
        endpoint.body_optional = required(schema).is_empty();
        endpoint = endpoint.body(schema.clone());
    }
    match spec.admission {
        Admission::Prompt => endpoint,
        Admission::Patient => endpoint.patient(),
        Admission::File => endpoint.unversioned(),
        Admission::Stranger | Admission::PublicFile => endpoint.unversioned().open(),
    }
}

/// The names of the members that a schema requires.
fn required(schema: &Json) -> Vec<&str> {
    schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str).collect()
}

/// Passes a request to route `index` of the extension at `position`, and converts its reply to a response.
async fn answer(app: App, position: usize, index: usize, request: Request) -> Result<Response, ApiFailure> {
    let extension =
        app.options.extensions.at(position).ok_or_else(|| ApiFailure::internal("no extension"))?;
    let call = read(&app, &extension.routes()[index], request).await?;
    // In a task of its own, so that a client that goes away does not stop it half-way.
    let done = tokio::spawn(request_context::carried(extension.answer(index, call))).await;
    match done.map_err(|_| ApiFailure::internal("the handler panicked"))?? {
        Reply::Json(status, body) => {
            Ok((StatusCode::from_u16(status).unwrap_or(StatusCode::OK), axum::Json(body)).into_response())
        }
        Reply::Empty => Ok(StatusCode::NO_CONTENT.into_response()),
        Reply::File(file) => {
            let mut headers = HeaderMap::from_iter([(header::CONTENT_TYPE, file.content_type)]);
            if let Some(policy) = file.content_security_policy {
                headers.insert(header::CONTENT_SECURITY_POLICY, policy);
            }
            Ok((headers, file.content).into_response())
        }
        Reply::Events(events) => {
            let permit = app.streams.clone().try_acquire_owned().map_err(|_| ApiFailure::busy())?;
            let events = events.map(move |data| {
                // The closure owns the permit, so it is released when the stream is dropped.
                let _held = &permit;
                Ok::<_, Infallible>(Event::default().data(data))
            });
            Ok(Sse::new(events).keep_alive(KeepAlive::new().interval(app.options.heartbeat)).into_response())
        }
    }
}

/// Reads a request into the call that an extension receives.
async fn read(app: &App, spec: &RouteSpec, request: Request) -> Result<Call, ApiFailure> {
    let (mut parts, sent) = request.into_parts();
    let path = match Path::<Vec<String>>::from_request_parts(&mut parts, app).await {
        Ok(Path(values)) => values,
        Err(_) if !spec.path.contains('{') => Vec::new(),
        Err(_) => return Err(ApiFailure::new(ErrorCode::ResourceNotFound, "There is no such resource.")),
    };
    let limit = app.options.body;
    let within = app.options.body_timeout;
    let (body, raw) = match &spec.body {
        // The handler authenticates such a request itself, from the unparsed body.
        _ if spec.admission == Admission::Stranger => {
            (Json::Null, body::read_bytes(sent, limit, within.min(app.options.stranger_timeout)).await?)
        }
        Some(schema) => {
            // `true`: an empty body reads as `{}`, and any required fields are reported next.
            let read = body::read_json(&parts.headers, sent, limit, within, true).await?;
            (with_fields(read, schema)?, Bytes::new())
        }
        None => (Json::Null, Bytes::new()),
    };
    Ok(Call {
        principal: parts.extensions.remove::<Caller>().map(|Caller(principal)| principal),
        path,
        query: parts.extensions.remove::<Query>().unwrap_or_default().into_values(),
        carried: parts.extensions.remove::<Carried>(),
        headers: parts.headers,
        body,
        raw,
    })
}

/// Checks a body for unknown and missing fields, if its schema lists properties.
fn with_fields(body: Json, schema: &Json) -> Result<Json, ApiFailure> {
    let Some(known) = schema["properties"].as_object() else { return Ok(body) };
    let known: Vec<&str> = known.keys().map(String::as_str).collect();
    body::fields(body, &known, &required(schema)).map(Json::Object)
}

/// A request from this process, for a caller who is authenticated already.
pub struct Inner {
    /// Who asks.
    pub principal: Principal,
    /// The method.
    pub method: Method,
    /// The whole path with its query, percent-encoded.
    pub uri: String,
    /// The body.
    pub body: Option<Json>,
    /// The value that an added route gets as [`Call::carried`].
    pub carried: Carried,
}

/// Sends a request through a router, with all checks but the token's. Returns the status and at most `limit` bytes.
///
/// # Errors
/// The request is malformed, or the answer is too large.
pub async fn dispatch(router: Router, inner: Inner, limit: usize) -> Result<(u16, Bytes), String> {
    let body = inner.body.map_or_else(Body::empty, |body| Body::from(body.to_string()));
    let request = Request::builder()
        .method(inner.method)
        .uri(inner.uri)
        .header(header::CONTENT_TYPE, "application/json")
        .extension(Caller(inner.principal))
        .extension(inner.carried)
        .body(body)
        .map_err(|error| error.to_string())?;
    let Ok(response) = router.oneshot(request).await;
    let status = response.status().as_u16();
    let bytes = axum::body::to_bytes(response.into_body(), limit).await;
    Ok((status, bytes.map_err(|_| format!("the answer is larger than {limit} bytes"))?))
}
