//! Routes that a crate above the server adds. They pass the same guard and limits as the others and, except for
//! files, are in the same OpenAPI document.

use crate::parameter::Parameter;
use axum::body::Bytes;
use axum::http::{HeaderMap, HeaderValue, Method};
use formwork_control::Principal;
use formwork_core_model::Json;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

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

    /// May refuse a caller. It runs before every authenticated request for any route, except polls for progress.
    fn admit<'a>(&'a self, _principal: &'a Principal) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async { Ok(()) })
    }

    /// Adds the extension's own fields to a platform object that one of the server's routes is about to return.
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

    /// Whether the route needs no token.
    pub(crate) fn is_public(self) -> bool {
        matches!(self, Self::Stranger | Self::PublicFile)
    }

    pub(crate) fn is_file(self) -> bool {
        matches!(self, Self::File | Self::PublicFile)
    }
}

/// A value that a handler passes to the handlers that it calls through [`dispatch`](crate::dispatch).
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
    /// The value that came with a request sent through [`dispatch`](crate::dispatch).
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

/// An error answer, with a code that need not be an [`ErrorCode`](formwork_core_model::ErrorCode).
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

/// The extensions of a server, in order. Their routes conflict neither with each other nor with the server's.
#[derive(Clone, Debug, Default)]
pub struct Extensions(pub(crate) Vec<Arc<dyn Extension>>);

impl Extensions {
    /// The extensions, in the order in which they were given.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn Extension>> {
        self.0.iter()
    }

    pub(crate) fn at(&self, position: usize) -> Option<&Arc<dyn Extension>> {
        self.0.get(position)
    }
}
