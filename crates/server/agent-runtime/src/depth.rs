//! The limit on agents and tools that call each other.

use crate::{Code, Error};

/// How many levels of work one request may start, unless it asks for fewer.
pub(crate) const DEPTH: u32 = 10;

/// The error for work that would exceed the nesting limit.
pub(crate) fn too_deep() -> Error {
    Error::new(
        Code::CallDepthExceeded,
        "Agents and tools have called each other as deep as `max_call_depth` allows.",
    )
}
