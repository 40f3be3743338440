//! Sessions, conversations and chats.

use crate::route::Route;

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {}

pub(crate) fn routes() -> Vec<Route> {
    Vec::new()
}
