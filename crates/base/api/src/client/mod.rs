//! The client, over TCP, a Unix socket, or a service in this process. [`Client::request`] reaches every route, and a
//! few have a typed method. The connections are those of `formwork-http`.

mod bearer;
mod call;
mod encode;
mod endpoint;
mod error;
mod located;
mod operations;
mod sign_on;
mod stream;
mod transport;
mod version;

pub use bearer::{Bearer, BearerFuture};
pub use call::{Answer, HttpMethod};
pub use endpoint::{Endpoint, EndpointError, ServerUrl};
pub use error::{ApiError, ClientError, TransportError};
pub use located::{Locate, Located};
pub use stream::{Events, OperationStream, StreamItem};
pub use version::{OlderServer, VERSION_HEADER};

use crate::RequestProgress;
use bytes::Bytes;
use formwork_http::{Proxies, Roots};
use formwork_secret::Secret;
use http_body_util::Full;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Body;
use hyper::header::HeaderValue;
use hyper::{Request, Response};
use operations::item;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tower::Service;
use tower::util::BoxCloneSyncService;

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type AnswerBody = UnsyncBoxBody<Bytes, BoxError>;
type Transport = BoxCloneSyncService<Request<Full<Bytes>>, Response<AnswerBody>, TransportError>;

/// The default time limit of a request. A caller that waits for a deploy removes it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The most bytes of an answer.
const MAX_ANSWER: usize = 512 << 20;

type EphemeralSupply = dyn Fn() -> Result<Option<Secret<String>>, ClientError> + Send + Sync;

/// A client of the server's API.
///
/// It sends each request once, with two exceptions: a read whose connection breaks, and a request whose [`Bearer`]
/// token was renewed. Only the caller knows whether any other retry is safe. It follows no redirect, so that a bearer
/// token reaches only the server that it is meant for.
#[derive(Clone)]
pub struct Client {
    transport: Transport,
    /// The value of the `Host` header, which also names the server in errors.
    authority: String,
    /// The path prefix before `/api/v1`.
    prefix: String,
    bearer: Option<Secret<String>>,
    /// Supplies the token in place of `bearer`.
    renewing: Option<Arc<dyn Bearer>>,
    traceparent: Option<HeaderValue>,
    /// The value of [`SOURCE_HEADER`](crate::SOURCE_HEADER).
    source: Option<String>,
    /// The value of [`PROVIDERS_HEADER`](crate::PROVIDERS_HEADER).
    provider_versions: Option<String>,
    /// Supplies the value of [`EPHEMERAL_HEADER`](crate::EPHEMERAL_HEADER).
    ephemeral: Option<Arc<EphemeralSupply>>,
    /// The value of [`ENVIRONMENT_HEADER`](crate::ENVIRONMENT_HEADER).
    environment: Option<String>,
    /// The value of [`PROJECT_RULES`](crate::PROJECT_RULES), as JSON.
    project_rules: Option<Arc<str>>,
    parallelism: Option<std::num::NonZeroU16>,
    /// The value of [`EMERGENCY`](crate::EMERGENCY).
    emergency: Option<String>,
    /// The value of [`DEFAULT_PROJECT`](crate::DEFAULT_PROJECT).
    default_project: Option<String>,
    observer: Option<Arc<dyn RequestObserver>>,
    timeout: Option<Duration>,
    max_answer: usize,
}

impl Client {
    /// A client that connects to an endpoint directly, without TLS.
    pub fn new(endpoint: &Endpoint) -> Self {
        Self::remote(&endpoint.clone().into(), Proxies::default())
    }

    /// A client of the server at a URL. A server on loopback or a Unix socket is never reached through
    /// a proxy. For `https:`, the system's certificate authorities, or those in `SSL_CERT_FILE`, are read
    /// at the first request.
    pub fn remote(url: &ServerUrl, proxies: Proxies) -> Self {
        Self::remote_trusting(url, proxies, Roots::default())
    }

    /// Like [`remote`](Self::remote), with the certificate authorities to trust.
    pub fn remote_trusting(url: &ServerUrl, proxies: Proxies, roots: Roots) -> Self {
        Self::over(transport::socket(url, proxies, roots), url.authority(), url.endpoint.prefix())
    }

    /// A client of a service in this process, such as the server's own router: the same requests
    /// and the same answers, without a socket between.
    pub fn in_process<S, B>(service: S) -> Self
    where
        S: Service<Request<Full<Bytes>>, Response = Response<B>> + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
        S::Error: Into<BoxError>,
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<BoxError>,
    {
        Self::over(transport::in_process(service), "localhost".to_owned(), String::new())
    }

    /// Creates a client on a transport, with the default limits and no token.
    fn over(transport: Transport, authority: String, prefix: String) -> Self {
        Self {
            transport,
            authority,
            prefix,
            bearer: None,
            renewing: None,
            traceparent: None,
            source: None,
            provider_versions: None,
            ephemeral: None,
            environment: None,
            project_rules: None,
            parallelism: None,
            emergency: None,
            default_project: None,
            observer: None,
            timeout: Some(TIMEOUT),
            max_answer: MAX_ANSWER,
        }
    }

    /// The same client with a bearer token.
    #[must_use]
    pub fn with_bearer(mut self, token: Option<Secret<String>>) -> Self {
        self.bearer = token;
        self.renewing = None;
        self
    }

    /// The same client, whose requests belong to a trace. A value that cannot be a header is ignored, as W3C Trace
    /// Context says of any invalid one.
    #[must_use]
    pub fn with_traceparent(mut self, traceparent: Option<&str>) -> Self {
        self.traceparent = traceparent.and_then(|value| HeaderValue::from_str(value).ok());
        self
    }

    /// The same client, whose writes report where they come from. See [`SOURCE_HEADER`](crate::SOURCE_HEADER).
    #[must_use]
    pub fn with_source(mut self, values: &[(&str, &str)]) -> Self {
        self.source = encode::query(values.iter().copied()).strip_prefix('?').map(str::to_owned);
        self
    }

    /// The same client, whose requests are limited to an environment; without values, they are not. See
    /// [`ENVIRONMENT_HEADER`](crate::ENVIRONMENT_HEADER).
    #[must_use]
    pub fn with_environment(mut self, values: &[(&str, &str)]) -> Self {
        self.environment = encode::query(values.iter().copied()).strip_prefix('?').map(str::to_owned);
        self
    }

    /// The same client, whose requests ask for these versions of providers, by the names of their plugins. See
    /// [`PROVIDERS_HEADER`](crate::PROVIDERS_HEADER).
    #[must_use]
    pub fn with_provider_versions(mut self, versions: &std::collections::BTreeMap<String, String>) -> Self {
        let pairs = versions.iter().map(|(plugin, version)| (plugin.as_str(), version.as_str()));
        self.provider_versions = encode::query(pairs).strip_prefix('?').map(str::to_owned);
        self
    }

    /// The same client, which asks `supply` for the [`EPHEMERAL_HEADER`](crate::EPHEMERAL_HEADER) of each request
    /// that can run a root module. If that fails, the request is not sent.
    #[must_use]
    pub fn with_ephemeral_values(
        mut self,
        supply: impl Fn() -> Result<Option<Secret<String>>, ClientError> + Send + Sync + 'static,
    ) -> Self {
        self.ephemeral = Some(Arc::new(supply));
        self
    }

    /// The same client, whose plans and operations must also pass these rules, given as texts by name. See
    /// [`PROJECT_RULES`](crate::PROJECT_RULES).
    #[must_use]
    pub fn with_project_rules(mut self, rules: &std::collections::BTreeMap<String, String>) -> Self {
        self.project_rules = (!rules.is_empty()).then(|| serde_json::json!(rules).to_string().into());
        self
    }

    /// The same client, whose plans and operations make at most this many calls to plugins at once.
    #[must_use]
    pub fn with_parallelism(mut self, calls: Option<std::num::NonZeroU16>) -> Self {
        self.parallelism = calls;
        self
    }

    /// The same client, whose operations skip the approvals that they need, for this reason.
    #[must_use]
    pub fn with_emergency(mut self, reason: Option<&str>) -> Self {
        self.emergency = reason.map(str::to_owned);
        self
    }

    /// The same client, whose requests are for the project with this name or id unless they name another.
    #[must_use]
    pub fn with_default_project(mut self, project: Option<&str>) -> Self {
        self.default_project = project.map(str::to_owned);
        self
    }

    /// The same client with another time limit for a request; `None` means no limit.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Option<Duration>) -> Self {
        self.timeout = timeout;
        self
    }

    /// The same client, whose requests are shown to an observer.
    #[must_use]
    pub fn with_observer(mut self, observer: Arc<dyn RequestObserver>) -> Self {
        self.observer = Some(observer);
        self
    }

    /// The progress of a request of the same caller.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND` unless this server is answering that request, and can record it.
    pub async fn get_progress(&self, id: &str) -> Result<RequestProgress, ClientError> {
        self.call(HttpMethod::Get, item("/progress", id)).decoded().await
    }
}

/// Shows the server's address, and never the token.
impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Client").field("authority", &self.authority).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;

/// The receiver of a client's requests, except for event streams.
pub trait RequestObserver: Send + Sync + 'static {
    /// A request is about to be sent. With `None`, the server is not asked to record it.
    fn begin(&self) -> Option<Box<dyn ObservedRequest>>;
}

/// A request that is being answered. It is dropped when the response has been read, or the request has failed.
pub trait ObservedRequest: Send {
    /// The value of [`PROGRESS_HEADER`](crate::PROGRESS_HEADER), which is also the id for [`Client::get_progress`].
    fn id(&self) -> &str;

    /// Receives the final record, whatever the response's status.
    fn answered(&mut self, progress: RequestProgress);
}
