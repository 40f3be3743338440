//! The state that the router gives to every handler and middleware.

use crate::options::ServerOptions;
use crate::progress::RecordedRequests;
use axum::http::Method;
use formwork_control::Control;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The state that all handlers share. Each semaphore limits one kind of concurrent request.
#[derive(Clone)]
pub(crate) struct App {
    pub(crate) control: Arc<Control>,
    pub(crate) options: Arc<ServerOptions>,
    pub(crate) prompt: Arc<Semaphore>,
    pub(crate) patient: Arc<Semaphore>,
    pub(crate) strangers: Arc<Semaphore>,
    pub(crate) streams: Arc<Semaphore>,
    pub(crate) recorded: RecordedRequests,
    /// The routes that need no credential.
    pub(crate) open: Arc<[(Method, String)]>,
    /// The paths outside `/api` that have a route that requires a token.
    pub(crate) guarded: Arc<[String]>,
}
