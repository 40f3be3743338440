//! The HTTP client of a bucket, and the clock that its responses set.

use super::error::{BucketError, BucketResult};
use crate::{Clock, SystemClock};
use formwork_config::Environment;
use formwork_core_model::Timestamp;
use formwork_http::{Proxies, Roots};
use futures_util::TryStreamExt as _;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a request without a body waits for its response, and for each piece of that.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// The slowest upload that is waited for, in bytes a second.
const SLOWEST_UPLOAD: u64 = 50_000;
/// The services that give a machine its credentials. A proxy would return its own.
const METADATA_HOSTS: [&str; 2] = ["169.254.0.0/16", "metadata.google.internal"];

/// The service's time, by which the leases of all machines run. It is this machine's, unless a response disagrees.
#[derive(Debug, Default)]
pub(super) struct ServiceClock {
    offset_millis: AtomicI64,
}

impl ServiceClock {
    /// Moves the clock as little as a `Date` header demands. That has whole seconds, and was written between the
    /// sending of the request and the arrival of the response.
    fn adjust(&self, date: Timestamp, sent: Timestamp, received: Timestamp) {
        self.offset_millis.fetch_max(date.0 - received.0, Ordering::Relaxed);
        self.offset_millis.fetch_min(date.0 + 1_000 - sent.0, Ordering::Relaxed);
    }
}

impl Clock for ServiceClock {
    fn now(&self) -> Timestamp {
        Timestamp(SystemClock.now().0 + self.offset_millis.load(Ordering::Relaxed))
    }
}

/// A client that keeps its connections open, and uses the same proxies and authorities as Formwork's other requests.
#[derive(Clone, Debug)]
pub(super) struct Transport {
    client: reqwest::Client,
    pub(super) clock: Arc<ServiceClock>,
}

impl Transport {
    pub(super) fn new(environment: &Environment) -> BucketResult<Self> {
        let invalid = |error: &(dyn std::error::Error + 'static)| {
            BucketError::Settings(formwork_http::with_causes(error))
        };
        let roots = environment.path("AWS_CA_BUNDLE").map(|path| Roots::read_one(&path));
        let roots = roots.transpose().map_err(|error| invalid(&error))?.unwrap_or_default();
        let proxies = Proxies::from_variables(|name| Some(environment.secret(name)?.expose().clone()));
        let proxies = proxies.except_loopback().except(METADATA_HOSTS);
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(roots.config())
            .proxy(reqwest::Proxy::custom(move |url| proxies.url_for(url).ok().flatten()))
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .build();
        Ok(Self { client: client.map_err(|error| invalid(&error))?, clock: Arc::default() })
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let upload = Duration::from_secs(request.body().content_length() as u64 / SLOWEST_UPLOAD);
        let sent = SystemClock.now();
        let (head, body) = within(RESPONSE_TIMEOUT + upload, self.client.call(request)).await?.into_parts();
        if let Some(date) = head.headers.get("date")
            && let Ok(date) = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(date.as_bytes())
        {
            self.clock.adjust(Timestamp(date.as_millisecond()), sent, SystemClock.now());
        }
        // The body is read here, so that one which stalls is retried too.
        let mut chunks = body.bytes_stream();
        let mut bytes = Vec::new();
        while let Some(chunk) = within(RESPONSE_TIMEOUT, chunks.try_next()).await? {
            bytes.extend_from_slice(&chunk);
        }
        Ok(HttpResponse::from_parts(head, bytes.into()))
    }
}

/// Limits the time of a step, and reports each failure as one that may be retried. That is safe for a create too, since
/// its caller finds out whose the object is.
async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    tokio::time::timeout(limit, step)
        .await
        .map_err(|late| HttpError::new(HttpErrorKind::Request, late))?
        .map_err(|error| HttpError::new(HttpErrorKind::Request, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_moves_only_as_far_as_a_response_demands() {
        for (date, offset) in [(100_000, 0), (400_000, 299_400), (40_000, -59_500)] {
            let clock = ServiceClock::default();
            clock.adjust(Timestamp(date), Timestamp(100_500), Timestamp(100_600));
            assert_eq!(clock.offset_millis.into_inner(), offset);
        }
    }
}
