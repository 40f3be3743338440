//! The errors of a request: an error response from the server, or a failure to get a usable response.

use crate::{ErrorDetail, json::JsonError};
use std::time::Duration;

/// The reason that a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The server answered with an error.
    #[error(transparent)]
    Api(Box<ApiError>),
    /// There is no answer, or none that can be understood.
    #[error(transparent)]
    Transport(#[from] TransportError),
}

/// An error that the server answered.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{}: {}", body.code, body.message)]
pub struct ApiError {
    /// The HTTP status.
    pub status: u16,
    /// The error.
    pub body: ErrorDetail,
}

/// Why there is no answer, or none that can be understood.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// The server cannot be reached.
    #[error("cannot connect to `{endpoint}`")]
    Connect {
        /// The server's address.
        endpoint: String,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// No server could be found to send the request to.
    #[error("cannot locate a server")]
    Locate {
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The server is of an older release. The request has had no effect.
    #[error(transparent)]
    OlderServer(#[from] super::OlderServer),
    /// The connection broke. Whether the request had an effect is not known.
    #[error("the connection to `{endpoint}` broke")]
    Broken {
        /// The server's address.
        endpoint: String,
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The server did not answer in time. Whether the request had an effect is not known.
    #[error("the server did not respond within {} s", after.as_secs())]
    Timeout {
        /// The time limit.
        after: Duration,
    },
    /// The response is larger than the client accepts.
    #[error("the response is larger than {limit} bytes")]
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
    /// The answer is not JSON.
    #[error("the response (HTTP {status}) is not JSON: is this a Formwork server?")]
    NotJson {
        /// The HTTP status.
        status: u16,
        /// The parser's error.
        source: JsonError,
    },
    /// The response is JSON, but does not have the shape that this route returns.
    #[error("the response (HTTP {status}) does not have the expected shape")]
    Unexpected {
        /// The HTTP status.
        status: u16,
        /// The error in deserialising the body; `None` if only the status is unexpected.
        source: Option<serde_json::Error>,
    },
    /// The request cannot be sent: a path or token with characters that HTTP does not have, or a
    /// path with the segment `.` or `..`.
    #[error("the request cannot be encoded as HTTP")]
    Unsendable {
        /// The cause.
        source: hyper::http::Error,
    },
    /// The stream of server-sent events is malformed, or keeps closing before its end.
    #[error("the server's event stream is malformed")]
    Stream,
}

impl From<ApiError> for ClientError {
    fn from(error: ApiError) -> Self {
        Self::Api(Box::new(error))
    }
}

impl ClientError {
    /// The server's error, if it answered one.
    pub fn api(&self) -> Option<&ApiError> {
        match self {
            Self::Api(error) => Some(error),
            Self::Transport(_) => None,
        }
    }
}
