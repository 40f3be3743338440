//! The HTTP edge: routes, authentication, limits, OpenAPI, server-sent events.
//!
//! [`endpoints`] is the table of all routes; the router and the OpenAPI document are both made
//! from it, so neither can have a route that the other has not.
//!
//! **Architecture invariant:** no rule lives here. A route reads a request, makes one call of
//! a use case of [`Control`](formwork_control::Control) and shows the answer.
//!
//! `soat` serves the same routes below `/soat`. It only renames a path and reshapes an answer, outside all guards.
//!
//! Imports point downwards: `router`, `routes`, `openapi`, the middleware and `endpoint`, `app`, `options`,
//! `failure`.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources. The server gets it
//!   evaluated, as JSON.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.

mod app;
mod approval;
mod authentication;
mod body;
mod caller;
mod client_headers;
mod context;
mod cookies;
mod credential_views;
mod endpoint;
mod extension;
mod extension_routes;
mod extensions;
mod failure;
mod forwarded;
mod guard;
mod listening;
mod monitor;
mod openapi;
mod options;
mod parallelism;
mod parameter;
mod peer;
mod plan_views;
mod progress;
mod project_rules;
mod protocol_errors;
mod query;
mod refusals;
mod request_context;
mod request_options;
mod router;
mod routes;
mod routing;
mod schema;
mod serve;
mod shutdown;
mod site;
mod soat;
mod source_lines;
mod stream;
mod tls;
mod views;
mod watch;

pub use approval::{WritingRoute, writing_routes};
pub use extension::{Admission, Call, Carried, Extension, Extensions, File, Refusal, Reply, RouteSpec};
pub use extension_routes::{Inner, dispatch};
pub use extensions::RouteError;
pub use failure::status_of;
pub use formwork_forma_model::export::Exporter;
pub use formwork_forma_model::plan_export::PlanExporter;
pub use listening::Listening;
pub use monitor::{OpenRequest, RequestMonitor};
pub use options::{ConsoleFiles, SchemaSource, ServerOptions};
pub use parameter::Parameter;
pub use router::{local_router, router};
pub use routes::formae::shown as plan_document;
pub use routes::table::{EndpointInfo, endpoints, openapi_document, openapi_document_with};
pub use serve::{Exposure, ListenError, Listeners, run, serve};
pub use shutdown::Shutdown;
pub use tls::{Tls, TlsError};
