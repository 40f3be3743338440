//! OTLP over gRPC: the message of OTLP/HTTP, as one call on an HTTP/2 connection of its own.

use formwork_http::{Roots, Url};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue, TE};
use hyper_util::rt::{TokioExecutor, TokioIo};
use opentelemetry_http::{Bytes, HttpError, Request};
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

const METHOD: &str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const STATUS: &str = "grpc-status";

/// Sends an export to the host of a URL, and reads a response of at most `most` bytes.
pub(crate) async fn export(
    url: &Url,
    roots: &Roots,
    export: Request<Bytes>,
    most: usize,
) -> Result<(), HttpError> {
    let (head, message) = export.into_parts();
    // A gRPC frame: a zero byte for "not compressed", the length in four bytes, and the message.
    let body = [&[0][..], &u32::try_from(message.len())?.to_be_bytes()[..], &message[..]].concat();
    let target = format!("{}{METHOD}", url.origin().ascii_serialization());
    let mut request = Request::post(target).body(Full::from(body))?;
    *request.headers_mut() = metadata(head.headers);
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, url.port_or_known_default().unwrap_or_default())).await?;
    if url.scheme() == "http" {
        return call(stream, request, most).await;
    }
    let mut tls = roots.config();
    tls.alpn_protocols = vec![b"h2".to_vec()];
    let name = ServerName::try_from(host.to_owned())?;
    call(TlsConnector::from(Arc::new(tls)).connect(name, stream).await?, request, most).await
}

/// Adapts the headers of an OTLP/HTTP request to gRPC.
fn metadata(mut headers: HeaderMap) -> HeaderMap {
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    headers.insert(TE, HeaderValue::from_static("trailers"));
    headers
}

/// Makes the call over a connected stream, and checks its gRPC status.
async fn call(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<Full<Bytes>>,
    most: usize,
) -> Result<(), HttpError> {
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, most).collect().await?;
    // A failure may consist of headers alone.
    let status =
        body.trailers().and_then(|trailers| trailers.get(STATUS)).or_else(|| head.headers.get(STATUS));
    match status.and_then(|value| value.to_str().ok()?.parse::<u8>().ok()) {
        Some(0) => Ok(()),
        Some(code) => Err(format!("it responded with gRPC status {code}").into()),
        None => Err(format!("it responded with {}, and without a gRPC status", head.status).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::body::Incoming;
    use hyper::server::conn::http2::Builder;
    use hyper::service::service_fn;
    use opentelemetry_http::Response;
    use std::convert::Infallible;
    use tokio::net::TcpListener;

    /// The error of an export to a collector that ends its call with this status.
    async fn outcome(status: Option<&'static str>) -> Option<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = Url::parse(&format!("http://{}/", listener.local_addr().expect("an address")));
        let answer = move |request: Request<Incoming>| async move {
            let (head, body) = request.into_parts();
            assert_eq!(head.uri.path(), METHOD);
            assert!(head.headers[CONTENT_TYPE] == "application/grpc" && head.headers["x-team"] == "infra");
            assert_eq!(&body.collect().await.expect("a body").to_bytes()[..], b"\0\0\0\0\x05spans");
            let mut trailers = HeaderMap::new();
            if let Some(status) = status {
                trailers.insert(STATUS, HeaderValue::from_static(status));
            }
            let body = Full::new(Bytes::from_static(&[0; 5])).with_trailers(async { Some(Ok(trailers)) });
            Ok::<_, Infallible>(Response::new(body))
        };
        tokio::spawn(async move {
            let stream = TokioIo::new(listener.accept().await.expect("a connection").0);
            Builder::new(TokioExecutor::new()).serve_connection(stream, service_fn(answer)).await
        });
        let request = Request::builder().header("x-team", "infra").body(Bytes::from_static(b"spans"));
        let sent = export(&url.expect("a URL"), &Roots::default(), request.expect("a request"), 100).await;
        sent.err().map(|error| error.to_string())
    }

    #[tokio::test]
    async fn an_export_succeeds_only_with_status_zero() {
        assert_eq!(outcome(Some("0")).await, None);
        assert_eq!(outcome(Some("16")).await.as_deref(), Some("it responded with gRPC status 16"));
        assert!(outcome(None).await.is_some_and(|message| message.contains("without a gRPC status")));
    }
}
