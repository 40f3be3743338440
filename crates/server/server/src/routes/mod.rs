//! The route handlers, one module for each topic, and their shared helpers for reading bodies and writing responses.

pub(crate) mod audit;
mod command_form;
pub(crate) mod commands;
pub(crate) mod console;
pub(crate) mod drift;
pub(crate) mod files;
pub(crate) mod formae;
pub(crate) mod formations;
pub(crate) mod history;
pub(crate) mod inventory;
mod large_answer;
pub(crate) mod logins;
pub(crate) mod lookups;
mod marks;
pub(crate) mod module_code;
pub(crate) mod operations;
pub(crate) mod orchestrations;
pub(crate) mod overview;
pub(crate) mod plans;
pub(crate) mod prices;
pub(crate) mod progress;
pub(crate) mod projects;
pub(crate) mod purge;
pub(crate) mod remote_state;
pub(crate) mod resources;
pub(crate) mod reviews;
pub(crate) mod revisions;
pub(crate) mod rules;
pub(crate) mod sign_on;
pub(crate) mod state;
pub(crate) mod system;
pub(crate) mod table;
pub(crate) mod terraform;
pub(crate) mod tokens;
pub(crate) mod upkeep;
pub(crate) mod users;

use crate::app::App;
use crate::body::{self, RejectedBody};
use crate::caller::Caller;
use crate::failure::ApiFailure;
use crate::query::{Query, Slice};
use crate::request_context;
use axum::extract::{FromRequestParts, Path, Request};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use formwork_api::Page;
use formwork_control::{ControlError, Gate, Principal};
use formwork_core_model::{ErrorCode, Json, ProjectId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;
use utoipa::PartialSchema;

type RouteResult = Result<Response, ApiFailure>;

/// Gives the permission check for a request, from the project that its body names, if any.
type GateOf = Box<dyn Fn(Option<ProjectId>) -> Gate + Send + Sync>;

/// Reads a route's body. The errors of an invalid body are shown only to a caller who has the route's permission.
/// For a valid body, the use case checks the permission itself.
struct BodyReader {
    gate: GateOf,
    /// The most bytes.
    limit: usize,
    /// Whether it may be left out.
    optional: bool,
}

impl BodyReader {
    /// A reader for a route whose permission check does not depend on the body.
    fn new(gate: Gate, limit: usize) -> Self {
        Self::in_project(move |_| gate.clone(), limit)
    }

    /// For a route whose project is in its body.
    fn in_project(gate: impl Fn(Option<ProjectId>) -> Gate + Send + Sync + 'static, limit: usize) -> Self {
        Self { gate: Box::new(gate), limit, optional: false }
    }

    /// For a route that nobody needs a permission for.
    fn open(limit: usize) -> Self {
        Self::new(Gate::Open, limit)
    }

    /// Accepts an empty body as an empty object.
    fn or_empty(self) -> Self {
        Self { optional: true, ..self }
    }

    /// Reads a body as the type that the route takes.
    async fn read<T>(&self, app: &App, principal: &Principal, request: Request) -> Result<T, ApiFailure>
    where
        T: DeserializeOwned + PartialSchema,
    {
        match self.shaped(app, request).await {
            Ok(body) => Ok(body),
            Err(refused) => Err(self.refusal(app, principal, refused).await),
        }
    }

    /// Reads a body on an unauthenticated route, where there is no permission to check.
    async fn read_open<T>(&self, app: &App, request: Request) -> Result<T, ApiFailure>
    where
        T: DeserializeOwned + PartialSchema,
    {
        // An unauthenticated request holds its permit no longer than its own timeout.
        let within = app.options.body_timeout.min(app.options.stranger_timeout);
        body::shaped(self.json(request, within).await?).map_err(|refused| refused.failure)
    }

    /// Reads a body as whatever JSON it is.
    async fn read_any(&self, app: &App, principal: &Principal, request: Request) -> Result<Json, ApiFailure> {
        match self.json(request, app.options.body_timeout).await {
            Ok(body) => Ok(body),
            Err(failure) => Err(self.refusal(app, principal, failure.into()).await),
        }
    }

    /// Reads a body that is an object with some of these fields, as whatever JSON they are.
    async fn read_fields(
        &self,
        app: &App,
        principal: &Principal,
        request: Request,
        known: &[&str],
        required: &[&str],
    ) -> Result<serde_json::Map<String, Json>, ApiFailure> {
        let body = self.read_any(app, principal, request).await?;
        match body::fields(body, known, required) {
            Ok(members) => Ok(members),
            Err(failure) => Err(self.refusal(app, principal, failure.into()).await),
        }
    }

    async fn json(&self, request: Request, within: Duration) -> Result<Json, ApiFailure> {
        let (parts, body) = request.into_parts();
        body::read_json(&parts.headers, body, self.limit, within, self.optional).await
    }

    async fn shaped<T>(&self, app: &App, request: Request) -> Result<T, RejectedBody>
    where
        T: DeserializeOwned + PartialSchema,
    {
        body::shaped(self.json(request, app.options.body_timeout).await?)
    }

    /// The error for an invalid body: a denial if the caller lacks the permission, and otherwise the body's own error.
    async fn refusal(&self, app: &App, principal: &Principal, refused: RejectedBody) -> ApiFailure {
        let named = refused.read.as_ref().and_then(|body| body["project_id"].as_str()).map(ProjectId::from);
        let control = app.control.clone();
        let principal = principal.clone();
        let gate = (self.gate)(named);
        // Detached, so that a denial is audited even if the client disconnects.
        let gated = async move { Ok(control.gatekeeper.check(&principal, &gate).await) };
        match detached(gated).await {
            // A gate that fails only because the body names no project is no denial, so the body's error is used.
            Ok(Err(error)) if error.code != ErrorCode::ValidationFailed => error.into(),
            Ok(_) => refused.failure,
            Err(fault) => fault,
        }
    }
}

/// The extractor for a request that the guard has authenticated and admitted. The use case still has to authorise it.
struct Admitted {
    app: App,
    principal: Principal,
    query: Query,
}

impl FromRequestParts<App> for Admitted {
    type Rejection = ApiFailure;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiFailure> {
        let Some(Caller(principal)) = parts.extensions.get::<Caller>().cloned() else {
            return Err(ApiFailure::internal("a route without authentication"));
        };
        Ok(Self { app: app.clone(), principal, query: Query::from_request_parts(parts, app).await? })
    }
}

/// The extractor for the one id in a path. An id that is not valid UTF-8 gives 404.
struct Id(String);

impl<S: Send + Sync> FromRequestParts<S> for Id {
    type Rejection = ApiFailure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiFailure> {
        match Path::<String>::from_request_parts(parts, state).await {
            Ok(Path(id)) => Ok(Self(id)),
            Err(_) => Err(ApiFailure::new(ErrorCode::ResourceNotFound, "There is no such resource.")),
        }
    }
}

/// Runs a use case in a task of its own, so that a disconnecting client does not stop it half-way. Routes that wait
/// for an operation need this; [`guard::admit`](crate::guard::admit) detaches other writes as a whole.
async fn detached<T: Send + 'static>(
    use_case: impl Future<Output = Result<T, ControlError>> + Send + 'static,
) -> Result<T, ApiFailure> {
    let done = tokio::spawn(request_context::carried(use_case)).await;
    Ok(done.map_err(|_| ApiFailure::internal("a use case panicked"))??)
}

/// A response with a JSON body.
fn json(status: StatusCode, body: &impl Serialize) -> RouteResult {
    // Serialised here, so that a fault is an error in the usual shape.
    let bytes =
        serde_json::to_vec(body).map_err(|_| ApiFailure::internal("a response cannot be serialised"))?;
    Ok((status, [(header::CONTENT_TYPE, "application/json")], bytes).into_response())
}

/// A JSON response with the status 200.
fn ok(body: &impl Serialize) -> RouteResult {
    json(StatusCode::OK, body)
}

/// A page of a list, each item turned into what the wire shows.
fn page<T, W: Serialize>(
    items: impl IntoIterator<Item = T>,
    total: usize,
    slice: Slice,
    show: impl FnMut(T) -> W,
) -> RouteResult {
    let number = |value: usize| u64::try_from(value).unwrap_or(u64::MAX);
    let data = items.into_iter().map(show).collect();
    let page = Page { data, total: number(total), limit: number(slice.limit), offset: number(slice.offset) };
    ok(&page)
}
