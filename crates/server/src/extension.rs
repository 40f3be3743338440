//! Routes that a crate above the server adds. They pass the same guard and limits as the others and, except for
//! files, are in the same OpenAPI document.

use crate::endpoint::{Endpoint, Parameter};
use crate::failure::ApiFailure;
use crate::guard::Caller;
use crate::query::Query;
use crate::router::App;
use crate::{body, context};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use formwork_control::Principal;
use formwork_core_model::{Json, WireCode};
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use std::any::Any;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use tower::ServiceExt as _;

/// Serves more routes.
pub trait Extension: Send + Sync + std::fmt::Debug {
    /// Returns its name, for error messages.
    fn name(&self) -> &'static str;

    /// Its routes. One with the method and path of a route of the server replaces that route.
    fn routes(&self) -> &'static [RouteSpec];

    /// The operation ids of its writing routes that change nothing which a stack declares. Every other one is refused if
    /// its path names an object of a stack that requires approval.
    fn harmless_routes(&self) -> &'static [&'static str] {
        &[]
    }

    /// Asked before every authenticated request, whichever route it is for, unless it only asks for the progress of
    /// another.
    fn admit<'a>(&'a self, _principal: &'a Principal) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async { Ok(()) })
    }

    /// Adds what only it knows to an object that the server's own routes have read.
    fn complete<'a>(
        &'a self,
        _type_name: &'a str,
        _shown: &'a mut Json,
    ) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async { Ok(()) })
    }

    /// Answers a request for the route at this index of [`routes`](Self::routes).
    fn answer(&self, route: usize, call: Call) -> BoxFuture<'static, Result<Reply, Refusal>>;
}

/// The description of an added route, for the router and the OpenAPI document.
#[derive(Clone, Debug)]
pub struct RouteSpec {
    /// The method.
    pub method: Method,
    /// The path, with its parameters in braces. It is below `/api/v1` unless its admission says otherwise.
    pub path: &'static str,
    /// The operation's id (`callTool`). The command is the same in kebab-case.
    pub operation_id: &'static str,
    /// The group that it is listed in.
    pub tag: &'static str,
    /// A one-line summary.
    pub summary: &'static str,
    /// The action that authorises it. The handler checks it.
    pub permission: Option<&'static str>,
    /// Its query parameters. Others are rejected.
    pub query: Vec<Parameter>,
    /// The schema of its body. Fields that its `properties` lack are rejected, and so are missing `required` ones.
    pub body: Option<Json>,
    /// Statuses of success, with the schemas of their bodies.
    pub answers: Vec<(u16, Option<Json>)>,
    /// Statuses of errors.
    pub errors: Vec<u16>,
    /// How it is admitted.
    pub admission: Admission,
}

/// How an added route shares the server with others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It answers within the request timeout.
    Prompt,
    /// It may wait for work to end.
    Patient,
    /// It is outside `/api/v1` and takes no token. The handler gets the body unparsed and must authenticate it.
    Stranger,
    /// A `GET` outside `/api/v1` that requires a token and returns a file. Its path may end in `{*name}`. It is not
    /// in the OpenAPI document.
    File,
    /// Like [`File`](Self::File), but anyone may read it without a token. The handler must have no effect.
    PublicFile,
}

impl Admission {
    /// Returns whether the route is below `/api/v1`.
    pub fn is_versioned(self) -> bool {
        matches!(self, Self::Prompt | Self::Patient)
    }

    pub(crate) fn is_public(self) -> bool {
        matches!(self, Self::Stranger | Self::PublicFile)
    }

    pub(crate) fn is_file(self) -> bool {
        matches!(self, Self::File | Self::PublicFile)
    }
}

/// A value that a handler passes to the handlers that it calls through [`dispatch`].
#[derive(Clone)]
pub struct Carried(pub Arc<dyn Any + Send + Sync>);

/// A request for an added route.
pub struct Call {
    /// Who asks; `None` only for [`Admission::Stranger`] and [`Admission::PublicFile`].
    pub principal: Option<Principal>,
    /// The values of the path's parameters, in order.
    pub path: Vec<String>,
    /// The query.
    pub query: BTreeMap<String, String>,
    /// The headers.
    pub headers: HeaderMap,
    /// The body, an object; null if the route has no body or is for strangers.
    pub body: Json,
    /// The body as it arrived; only for [`Admission::Stranger`].
    pub raw: Bytes,
    /// The value that came with a request sent through [`dispatch`].
    pub carried: Option<Carried>,
}

/// The answer of an added route.
pub enum Reply {
    /// A status and a body.
    Json(u16, Json),
    /// 204.
    Empty,
    /// Server-sent events: each item is the `data` of one.
    Events(BoxStream<'static, String>),
    /// A file, with the status 200.
    File(File),
}

/// A file that an added route returns.
#[derive(Clone, Debug)]
pub struct File {
    /// The media type.
    pub content_type: HeaderValue,
    /// The policy that replaces the server's, which lets a page load nothing.
    pub content_security_policy: Option<HeaderValue>,
    /// The bytes.
    pub content: Bytes,
}

/// An error answer, with a code that need not be a [`WireCode`].
#[derive(Clone, Debug, PartialEq)]
pub struct Refusal {
    /// The HTTP status.
    pub status: u16,
    /// The code.
    pub code: String,
    /// The message for the user.
    pub message: String,
    /// Structured details.
    pub meta: Option<Json>,
}

/// Puts the routes of the extension at this position into a table.
pub(crate) fn extend(table: &mut Vec<Endpoint>, position: usize, routes: &[RouteSpec]) {
    for (index, spec) in routes.iter().enumerate() {
        let added = endpoint(position, index, spec);
        table.retain(|known| {
            known.method != added.method
                || known.unversioned != added.unversioned
                || !same_path(&known.path, &added.path)
        });
        table.push(added);
    }
}

pub(crate) fn same_path(one: &str, other: &str) -> bool {
    fn segments(path: &str) -> impl Iterator<Item = Option<&str>> {
        path.split('/').map(|segment| (!segment.starts_with('{')).then_some(segment))
    }
    segments(one).eq(segments(other))
}

fn endpoint(position: usize, index: usize, spec: &RouteSpec) -> Endpoint {
    let filter = MethodFilter::try_from(spec.method.clone()).unwrap_or(MethodFilter::POST);
    let handler =
        on(filter, move |State(app): State<App>, request: Request| answer(app, position, index, request));
    let mut endpoint =
        Endpoint::new(spec.method.clone(), spec.path, spec.operation_id, spec.summary, handler)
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

fn required(schema: &Json) -> Vec<&str> {
    schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str).collect()
}

async fn answer(app: App, position: usize, index: usize, request: Request) -> Result<Response, ApiFailure> {
    let extension =
        app.options.extensions.at(position).ok_or_else(|| ApiFailure::internal("no extension"))?;
    let call = read(&app, &extension.routes()[index], request).await?;
    // In a task of its own, so that a client that goes away does not stop it half-way.
    let done = tokio::spawn(context::carried(extension.answer(index, call))).await;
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
                let _held = &permit;
                Ok::<_, Infallible>(Event::default().data(data))
            });
            Ok(Sse::new(events).keep_alive(KeepAlive::new().interval(app.options.heartbeat)).into_response())
        }
    }
}

async fn read(app: &App, spec: &RouteSpec, request: Request) -> Result<Call, ApiFailure> {
    let (mut parts, sent) = request.into_parts();
    let path = match Path::<Vec<String>>::from_request_parts(&mut parts, app).await {
        Ok(Path(values)) => values,
        Err(_) if !spec.path.contains('{') => Vec::new(),
        Err(_) => return Err(ApiFailure::new(WireCode::ResourceNotFound, "There is no such resource.")),
    };
    let limit = app.options.body;
    let within = app.options.body_timeout;
    let (body, raw) = match &spec.body {
        _ if spec.admission == Admission::Stranger => {
            (Json::Null, body::read_bytes(sent, limit, within.min(app.options.stranger_timeout)).await?)
        }
        Some(schema) => {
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

fn with_fields(body: Json, schema: &Json) -> Result<Json, ApiFailure> {
    let Some(known) = schema["properties"].as_object() else { return Ok(body) };
    let known: Vec<&str> = known.keys().map(String::as_str).collect();
    crate::routes::fields(body, &known, &required(schema)).map(Json::Object)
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
