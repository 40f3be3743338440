//! The client's methods for reading and cancelling operations.

use super::{Client, ClientError, HttpMethod, encode};
use crate::{CancelOperation, EventPage, Operation};
use HttpMethod::{Get, Post};

/// The path of one item of a collection, with its id percent-encoded.
pub(super) fn item(collection: &str, id: &str) -> String {
    format!("{collection}/{}", encode::component(id))
}

/// Operations. See also [`Client::follow_operation`].
impl Client {
    /// One operation.
    pub async fn get_operation(&self, id: &str) -> Result<Operation, ClientError> {
        self.call(Get, item("/operations", id)).decoded().await
    }

    /// Asks an operation to stop. With `force`, its rollback is skipped too.
    pub async fn cancel_operation(&self, id: &str, force: bool) -> Result<Operation, ClientError> {
        let path = format!("{}/cancel", item("/operations", id));
        self.call(Post, path).body(&CancelOperation { force }).decoded().await
    }

    /// A page of an operation's events after a cursor.
    pub async fn list_operation_events(
        &self,
        id: &str,
        after: u64,
        limit: Option<u64>,
    ) -> Result<EventPage, ClientError> {
        let (limit, after) = (limit.map(|limit| limit.to_string()), after.to_string());
        let limit = limit.as_deref().map(|limit| ("limit", limit));
        let path = format!("{}/events", item("/operations", id));
        self.call(Get, path).query(limit.into_iter().chain([("after", after.as_str())])).decoded().await
    }
}
