//! The transports that carry a request to the server: a TCP or Unix socket, or a service in this process.

use super::{AnswerBody, BoxError, Endpoint, ServerUrl, Transport, TransportError};
use bytes::Bytes;
use formwork_http::{Error, Proxies, Roots, Url};
use http_body_util::{BodyExt, Full};
use hyper::body::Body;
use hyper::{Request, Response, Uri};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tower::util::BoxCloneSyncService;
use tower::{Service, ServiceExt, service_fn};

/// How long a connection may take to open, its TLS handshake included.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The transport over TCP or a Unix socket. Each request has its own connection, so none can meet a connection that the
/// server has just closed, and [`TransportError::Connect`] always means that nothing was sent.
pub(super) fn socket(server: &ServerUrl, proxies: Proxies, roots: Roots) -> Transport {
    let client = match &server.endpoint {
        Endpoint::Tcp { .. } => formwork_http::Client::new(proxies.except_loopback(), roots),
        Endpoint::Unix { path } => formwork_http::Client::unix(path.clone()),
    };
    let shared = Arc::new((client, server.clone()));
    BoxCloneSyncService::new(service_fn(move |request: Request<Full<Bytes>>| {
        let shared = Arc::clone(&shared);
        async move { send(&shared.0, &shared.1, request).await }
    }))
}

/// Sends one request. A failure is `Connect` if nothing can have been sent, and `Broken` otherwise.
async fn send(
    client: &formwork_http::Client,
    server: &ServerUrl,
    request: Request<Full<Bytes>>,
) -> Result<Response<AnswerBody>, TransportError> {
    let (head, body) = request.into_parts();
    let Ok(body) = body.collect().await;
    let url = absolute(server, &head.uri)?;
    let request =
        formwork_http::Request { method: head.method, url, headers: head.headers, body: body.to_bytes() };
    let unreachable = |source| TransportError::Connect { endpoint: server.to_string(), source };
    match client.stream(request, CONNECT_TIMEOUT).await {
        Ok(response) => Ok(response.map(|body| body.map_err(BoxError::from).boxed_unsync())),
        Err(Error::Connect { proxy: None, source }) => Err(unreachable(source)),
        Err(error) if !error.may_have_been_sent() => Err(unreachable(io::Error::other(error))),
        Err(error) => Err(TransportError::Broken { endpoint: server.to_string(), source: error.into() }),
    }
}

/// The URL of a path at the server.
fn absolute(server: &ServerUrl, path: &Uri) -> Result<Url, TransportError> {
    // `Url` resolves the segments `.` and `..` even if they are percent-encoded, so the request would
    // reach another route, and perhaps delete another object.
    let is_dots = |segment: &str| {
        matches!(&*percent_encoding::percent_decode_str(segment).decode_utf8_lossy(), "." | "..")
    };
    if path.path().split(['/', '\\']).any(is_dots) {
        // `http` has no constructor for its errors.
        let source = Uri::try_from("../").expect_err("a relative path is not a valid request target").into();
        return Err(TransportError::Unsendable { source });
    }
    Url::parse(&format!("{}{path}", server.origin())).map_err(|error| TransportError::Connect {
        endpoint: server.to_string(),
        source: io::Error::new(io::ErrorKind::InvalidInput, error),
    })
}

/// The transport that calls a service directly, without a socket.
pub(super) fn in_process<S, B>(service: S) -> Transport
where
    S: Service<Request<Full<Bytes>>, Response = Response<B>> + Clone + Send + Sync + 'static,
    S::Future: Send + 'static,
    S::Error: Into<BoxError>,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    let service = service
        .map_response(|response: Response<B>| response.map(|body| body.map_err(Into::into).boxed_unsync()))
        .map_err(|error: S::Error| TransportError::Broken {
            endpoint: "this process".to_owned(),
            source: error.into(),
        });
    BoxCloneSyncService::new(service)
}
