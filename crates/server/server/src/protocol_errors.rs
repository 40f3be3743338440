//! Gives the HTTP library's own error responses the API's standard error body.
//!
//! A request that is not valid HTTP, or whose head is too large, reaches no route: the library sends a bare status and
//! closes the connection. Such a response is recognised by when it is written, not by its content: no handler has been
//! called, or the last handler's response is complete. It is then replaced by one with the standard body.

use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use axum::response::Response;
use formwork_api::{ErrorBody, ErrorDetail};
use formwork_core_model::ErrorCode;
use hyper::body::{Frame, SizeHint};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// No handler is responding, so anything written is the library's own response.
const SILENT: u8 = 0;
/// A request is being answered.
const ANSWERING: u8 = 1;
/// The whole answer is with the library, which may still be writing it.
const ANSWERED: u8 = 2;

/// Tracks whether a handler is responding on a connection.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResponseTurn(Arc<AtomicU8>);

impl ResponseTurn {
    /// Notes that a handler has been called for a request.
    pub(crate) fn begin(&self) {
        self.0.store(ANSWERING, Ordering::Relaxed);
    }

    /// Wraps a response so that the turn ends when the library has taken its whole body.
    pub(crate) fn ending_with(&self, response: Response) -> Response {
        let turn = Self(Arc::clone(&self.0));
        response.map(|body| Body::new(TrackedBody { body, turn }))
    }

    fn is_silent(&self) -> bool {
        self.0.load(Ordering::Relaxed) == SILENT
    }

    /// Notes a flush. If the response was complete, any later bytes are the library's own.
    fn flushed(&self) {
        let _ = self.0.compare_exchange(ANSWERED, SILENT, Ordering::Relaxed, Ordering::Relaxed);
    }
}

/// A response body that ends its turn when it is dropped.
struct TrackedBody {
    body: Body,
    turn: ResponseTurn,
}

impl Drop for TrackedBody {
    fn drop(&mut self) {
        self.turn.0.store(ANSWERED, Ordering::Relaxed);
    }
}

impl hyper::body::Body for TrackedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A connection on which the library's own answers have a body.
pub(crate) struct ErrorBodyStream<S> {
    stream: S,
    turn: ResponseTurn,
    /// The unwritten rest of the response that replaces the library's.
    instead: Bytes,
    /// How many bytes of the library's answer it stands for.
    taken: usize,
}

impl<S> ErrorBodyStream<S> {
    pub(crate) fn new(stream: S, turn: ResponseTurn) -> Self {
        Self { stream, turn, instead: Bytes::new(), taken: 0 }
    }
}

impl<S: AsyncWrite + Unpin> ErrorBodyStream<S> {
    /// Writes the whole replacement, and then reports the library's bytes as written.
    fn write_instead(&mut self, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        while !self.instead.is_empty() {
            let written = ready!(Pin::new(&mut self.stream).poll_write(context, &self.instead))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            let _ = self.instead.split_to(written);
        }
        Poll::Ready(Ok(std::mem::take(&mut self.taken)))
    }

    /// Whether these bytes are the library's own error response. The first such call prepares the replacement.
    fn intercepts(&mut self, bytes: &[u8]) -> bool {
        if self.taken == 0
            && self.turn.is_silent()
            && let Some(replacement) = with_error_body(bytes)
        {
            self.instead = replacement;
            self.taken = bytes.len();
        }
        self.taken > 0
    }
}

/// The replacement for a response head with a 4xx status; `None` for any other bytes.
fn with_error_body(head: &[u8]) -> Option<Bytes> {
    let status = head.strip_prefix(b"HTTP/1.1 ")?.get(..3)?;
    let status = StatusCode::from_bytes(status).ok().filter(StatusCode::is_client_error)?;
    let message = match status {
        StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE => "The request's headers are too large",
        StatusCode::URI_TOO_LONG => "The path and query of the request are too long",
        _ => "The request is not valid HTTP/1.1",
    };
    rejection(status, message)
}

/// A whole response with the standard error body, after which the connection is closed.
pub(crate) fn rejection(status: StatusCode, message: &str) -> Option<Bytes> {
    let error = ErrorDetail::new(ErrorCode::RequestRejected, message, None);
    let body = serde_json::to_string(&ErrorBody { error }).ok()?;
    let reason = status.canonical_reason().unwrap_or_default();
    let length = body.len();
    let code = status.as_u16();
    Some(Bytes::from(format!(
        "HTTP/1.1 {code} {reason}\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\
         connection: close\r\nx-content-type-options: nosniff\r\ncache-control: no-store\r\n\r\n{body}"
    )))
}

impl<S: AsyncRead + Unpin> AsyncRead for ErrorBodyStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ErrorBodyStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.intercepts(bytes) {
            return self.write_instead(context);
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let first = slices.iter().find(|slice| !slice.is_empty());
        if first.is_some_and(|first| self.intercepts(first)) {
            return self.write_instead(context);
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        // The library flushes only when it has written everything.
        self.turn.flushed();
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
