//! The OTLP exporter's client, for HTTP and for gRPC.

use async_trait::async_trait;
use formwork_config::Otlp;
use formwork_http::{Client, Limits, Proxies, Roots, RootsError, Url, with_causes};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The time limit of an export, as the OTLP specification has it.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The most bytes of a collector's response.
const MAX_RESPONSE: usize = 1 << 20;

/// Why traces cannot be sent at all.
#[derive(Debug, thiserror::Error)]
pub enum CollectorError {
    /// The endpoint is no URL. It is not quoted, since it may hold a key.
    #[error("the OTLP endpoint is not an `http://` or `https://` URL")]
    Endpoint,
    /// The certificate authorities cannot be read.
    #[error(transparent)]
    Authorities(#[from] RootsError),
    /// The collector speaks gRPC, and the variables name a proxy for it.
    #[error("gRPC cannot use a proxy: add the collector to `NO_PROXY`, or use the protocol `http/protobuf`")]
    Proxy,
    /// The exporter rejects its settings.
    #[error("the `OTEL_EXPORTER_OTLP_*` variables are invalid")]
    Settings,
}

/// Reports each outage of the collector once.
#[derive(Debug)]
pub(crate) struct Outage {
    is_known: AtomicBool,
    warn: fn(&str),
}

impl Outage {
    pub(crate) fn new(warn: fn(&str)) -> Self {
        Self { is_known: AtomicBool::new(false), warn }
    }

    /// Warns of an outage, unless one has been reported since the last successful export.
    pub(crate) fn report(&self, reason: &str) {
        if !self.is_known.swap(true, Ordering::Relaxed) {
            (self.warn)(&format!("cannot send traces to the OTLP collector: {reason}"));
        }
    }
}

/// Sends the exporter's requests.
#[derive(Debug)]
pub(crate) struct Collector {
    client: Client,
    /// For a collector that speaks gRPC: the authorities to trust.
    grpc: Option<Roots>,
    pub(crate) url: Url,
    pub(crate) timeout: Duration,
    outage: Arc<Outage>,
}

impl Collector {
    pub(crate) fn new(otlp: &Otlp, proxies: Proxies, outage: Arc<Outage>) -> Result<Self, CollectorError> {
        let url =
            Url::parse(otlp.endpoint.expose()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let roots = otlp.certificate.as_deref().map(Roots::read_one).transpose()?.unwrap_or_default();
        let url = url.ok_or(CollectorError::Endpoint)?;
        let proxies = proxies.except_loopback();
        if otlp.is_grpc && !matches!(proxies.url_for(&url), Ok(None)) {
            return Err(CollectorError::Proxy);
        }
        Ok(Self {
            grpc: otlp.is_grpc.then(|| roots.clone()),
            client: Client::new(proxies, roots),
            url,
            timeout: otlp.timeout.unwrap_or(TIMEOUT),
            outage,
        })
    }

    /// Sends one export on a temporary Tokio runtime, blocking the exporter's own thread. The process's runtime may be
    /// gone by the last export.
    fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let response = runtime.block_on(self.exchange(request));
        // A name lookup that hangs is not waited for.
        runtime.shutdown_background();
        response
    }

    /// Sends the request over gRPC or HTTP, within the time limit.
    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let deadline = tokio::time::Instant::now() + self.timeout;
        if let Some(roots) = &self.grpc {
            let export = Box::pin(crate::grpc::export(&self.url, roots, request, MAX_RESPONSE));
            tokio::time::timeout_at(deadline, export).await??;
            return Ok(Response::default());
        }
        let (head, body) = request.into_parts();
        let request = formwork_http::Request {
            method: head.method,
            url: self.url.clone(),
            headers: head.headers,
            body,
        };
        Ok(self.client.exchange(request, Limits { deadline, max_body: MAX_RESPONSE }).await?)
    }
}

#[async_trait]
impl HttpClient for Collector {
    /// Sends an export, and records whether the collector is reachable.
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let response = self.send(request);
        match &response {
            Ok(response) if response.status().is_success() => {
                self.outage.is_known.store(false, Ordering::Relaxed);
            }
            Ok(response) => self.outage.report(&format!("it responded with {}", response.status())),
            Err(error) => self.outage.report(&with_causes(&**error)),
        }
        response
    }
}
