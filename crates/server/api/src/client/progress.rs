//! Lets a program follow its own requests while the server answers them.

use super::operations::item;
use super::{Client, ClientError, HttpMethod};
use crate::RequestProgress;
use std::sync::Arc;

/// The receiver of a client's requests, except for event streams.
pub trait RequestObserver: Send + Sync + 'static {
    /// A request is about to be sent. With `None`, the server is not asked to record it.
    fn begin(&self) -> Option<Box<dyn ObservedRequest>>;
}

/// A request that is being answered. It is dropped when the response has been read, or the request has failed.
pub trait ObservedRequest: Send {
    /// The value of [`PROGRESS_HEADER`](crate::PROGRESS_HEADER), which is also the id for [`Client::get_progress`].
    fn id(&self) -> &str;

    /// Receives the final record, whatever the response's status.
    fn answered(&mut self, progress: RequestProgress);
}

impl Client {
    /// The same client, whose requests are shown to an observer.
    #[must_use]
    pub fn with_observer(mut self, observer: Arc<dyn RequestObserver>) -> Self {
        self.observer = Some(observer);
        self
    }

    /// The progress of a request of the same caller.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` unless this server is answering that request, and can record it.
    pub async fn get_progress(&self, id: &str) -> Result<RequestProgress, ClientError> {
        self.call(HttpMethod::Get, item("/progress", id)).decoded().await
    }
}
