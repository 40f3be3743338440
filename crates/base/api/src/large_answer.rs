//! Hands a large answer to a client in the same process without encoding it.

use formwork_model::Json;
use parking_lot::Mutex;
use std::sync::Arc;

/// The value of a large, successful answer, as an extension of its response.
///
/// The body encodes it when it is read. A client in the same process takes it instead, and so never holds both the
/// text and the value. Extensions do not cross a socket.
#[derive(Clone, Debug)]
pub struct LargeAnswer(Arc<Mutex<Json>>);

impl LargeAnswer {
    /// Holds a value for whichever clone takes it.
    pub fn new(value: Json) -> Self {
        Self(Arc::new(Mutex::new(value)))
    }

    /// The value, and null from then on.
    pub fn take(&self) -> Json {
        self.0.lock().take()
    }
}
