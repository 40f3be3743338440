//! The state that the router gives to every handler and middleware.

use crate::options::ServerOptions;
use crate::progress::RecordedRequests;
use axum::http::Method;
use formwork_control::Control;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The state that all handlers share. It is one pointer, since building the router clones it for each layer of each route.
pub(crate) type App = Arc<AppState>;

/// The contents of [`App`]. Each semaphore limits one kind of concurrent request.
pub(crate) struct AppState {
    pub(crate) control: Arc<Control>,
    pub(crate) options: Arc<ServerOptions>,
    /// Limits the ordinary requests, which have a timeout.
    pub(crate) prompt: Arc<Semaphore>,
    /// Limits the requests that may wait for an operation.
    pub(crate) patient: Arc<Semaphore>,
    /// Limits the unauthenticated writes and sign-in pages.
    pub(crate) strangers: Arc<Semaphore>,
    /// Limits the open event streams.
    pub(crate) streams: Arc<Semaphore>,
    /// The running requests whose progress a client can poll.
    pub(crate) recorded: RecordedRequests,
    /// The routes that need no credential.
    pub(crate) open: Arc<[(Method, String)]>,
    /// The paths outside `/api` that have a route that requires a token.
    pub(crate) guarded: Arc<[String]>,
}
