//! Requests to one API server. `kube` builds and authenticates them; objects stay untyped JSON.

use super::tls::{self, Identity};
use super::{confinement, oidc, program, transport};
use crate::failure::{Cause, Failure};
use crate::object::Identity as ObjectIdentity;
use formwork_core_model::Json;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use kube::client::{AuthError, Body, ConfigExt as _};
use kube::{Client, Config};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};
use tower::{BoxError, ServiceBuilder};

/// How many requests are under way at once. Each needs a connection, and more handshakes cost more than they gain.
const MAX_CONCURRENT_REQUESTS: usize = 16;
/// The largest response that is read, in bytes.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// How often a request that changes nothing is repeated after a response with `Retry-After`, as in kubectl.
const MAX_RETRIES: usize = 10;
/// The time that a repeated request must have left.
const TIME_TO_ANSWER: Duration = Duration::from_secs(2);

/// A client for one API server, with caches of that server's responses.
pub(super) struct Cluster {
    client: Client,
    /// The server's host and port, for messages.
    host: String,
    permits: Semaphore,
    is_rejected: AtomicBool,
    /// When its credentials must be renewed.
    renew_at: Option<SystemTime>,
    caches: Caches,
}

/// What the calls have learned from one server.
#[derive(Default)]
pub(crate) struct Caches {
    /// The APIs of custom kinds, by API version and kind. That a kind is missing is never recorded.
    pub(crate) apis: Mutex<HashMap<(String, String), Route>>,
    /// Its minor version, once it has been asked.
    pub(crate) minor: Mutex<Option<u32>>,
    /// The objects in the records of Helm that were read last, by the uid of the record.
    pub(crate) stored_objects: tokio::sync::Mutex<HashMap<String, Vec<Json>>>,
    /// The uids of the objects for whose deletes a plan has found no marked dependents.
    pub(crate) cleared: Mutex<HashSet<String>>,
    pub(crate) searches: tokio::sync::Mutex<Searches>,
}

/// The start and the findings of the last search for marked objects, by its namespace and by whether it is for an
/// operator's object.
type Searches = HashMap<(String, bool), (Instant, Vec<(ObjectIdentity, Json)>)>;

/// Where a server has the objects of a kind.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) api_version: String,
    pub(crate) plural: String,
    pub(crate) namespaced: bool,
}

/// A successful response.
pub(crate) struct ApiResponse {
    pub(crate) body: Json,
    /// The server's warnings, such as of deprecations and pod security.
    pub(crate) warnings: Vec<String>,
}

impl Cluster {
    /// Obtains the credentials, running a credential program if necessary, and builds the client.
    pub(super) async fn connect(mut config: Config) -> Result<Self, Failure> {
        let url = &config.cluster_url;
        let port = url.port().map_or_default(|port| format!(":{port}"));
        let host = format!("{}{port}", url.host().unwrap_or_default());
        let user = &mut config.auth_info;
        let mut identity = tls::identity_of(user)?;
        let mut renew_at = oidc::renew_at(user);
        // As for kubectl, credentials in the kubeconfig itself come first.
        let has_own = identity.is_some() || user.token.is_some() || user.username.is_some();
        // `exec` is taken out in either case, so that `kube` never runs the program itself.
        let exec = user.exec.take();
        if !has_own && let Some(exec) = exec {
            let credentials = program::run(&exec).await?;
            user.token = credentials.token.map(|token| token.expose().as_str().into());
            identity = credentials.identity;
            renew_at = credentials.renew_at;
        }
        // `kube` runs that program itself, at any later request too, so it cannot be confined.
        if confinement::is_active()
            && user.auth_provider.as_ref().is_some_and(|provider| provider.config.contains_key("cmd-path"))
        {
            return Err(Failure::new(
                Cause::Credentials,
                "the server cannot confine the `cmd-path` of the kubeconfig's `auth-provider`. Replace it with an \
                 `exec` entry, as `gcloud container clusters get-credentials` does",
            ));
        }
        // This reads files, and the `gcp` provider runs a program.
        let client = tokio::task::spawn_blocking(move || client(&config, identity.as_ref())).await;
        let client =
            client.map_err(|_| Failure::new(Cause::Credentials, "the credentials are malformed"))??;
        let permits = Semaphore::new(MAX_CONCURRENT_REQUESTS);
        let is_rejected = AtomicBool::new(false);
        Ok(Self { client, host, permits, is_rejected, renew_at, caches: Caches::default() })
    }

    /// Whether its credentials have neither expired nor been rejected.
    pub(super) fn has_credentials(&self) -> bool {
        !self.is_rejected.load(Ordering::Relaxed) && self.renew_at.is_none_or(|at| SystemTime::now() < at)
    }
}

/// Builds a `kube` client on the plugin's own TLS settings and transport. `identity` is the client certificate.
fn client(config: &Config, identity: Option<&Identity>) -> Result<Client, Failure> {
    let unusable = |error: kube::Error| match error {
        kube::Error::Auth(error) => no_credentials(&error),
        other => Failure::new(Cause::Target, format!("cannot use the cluster's configuration: {other}")),
    };
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer().map_err(unusable)?)
        .layer(config.extra_headers_layer().map_err(unusable)?)
        .map_err(BoxError::from)
        .service(transport::client(config, tls::settings(config, identity)?)?);
    Ok(Client::new(service, config.default_namespace.clone()))
}

/// A cluster, for the length of one call.
pub(crate) struct Session {
    cluster: Arc<Cluster>,
    pub(crate) deadline: Instant,
}

impl Session {
    pub(super) fn new(cluster: Arc<Cluster>, deadline: Instant) -> Self {
        Self { cluster, deadline }
    }

    /// The server's host and port.
    pub(crate) fn host(&self) -> &str {
        &self.cluster.host
    }

    /// The namespace of objects that name none.
    pub(crate) fn default_namespace(&self) -> &str {
        self.cluster.client.default_namespace()
    }

    pub(crate) fn caches(&self) -> &Caches {
        &self.cluster.caches
    }

    /// Reads a path.
    pub(crate) async fn get(&self, path: &str) -> Result<Json, Failure> {
        let request = hyper::Request::get(path).body(Vec::new());
        Ok(self.send(request.map_err(kube::core::request::Error::BuildRequest)).await?.body)
    }

    /// Sends a request. Only a write can fail with [`Cause::Unknown`].
    pub(crate) fn send(
        &self,
        request: Result<hyper::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> BoxFuture<'_, Result<ApiResponse, Failure>> {
        Box::pin(async move {
            let request = request.map_err(|error| Failure::new(Cause::Invalid, error.to_string()))?;
            let is_dry_run = request.uri().query().is_some_and(|query| query.contains("dryRun=All"));
            let writes = request.method() != hyper::Method::GET && !is_dry_run;
            // The engine repeats a write, and shows that it waits.
            let repeats = if writes { 0 } else { MAX_RETRIES };
            for _ in 0..repeats {
                let answer = self.send_once(request.clone(), false).await;
                // Repeat only after a `Retry-After`, and only if the pause leaves time for the next response.
                let pause = answer.as_ref().err().and_then(|failure| failure.retry_after);
                let left =
                    self.deadline.saturating_duration_since(Instant::now()).saturating_sub(TIME_TO_ANSWER);
                let Some(pause) = pause.filter(|pause| *pause < left) else { return answer };
                tracing::debug!(target: "formwork::wait", wait_ms = pause.as_millis(), "the cluster asks for a pause");
                tokio::time::sleep(pause).await;
            }
            self.send_once(request, writes).await
        })
    }

    /// Sends a request once, within the limit on concurrent requests and the call's deadline.
    async fn send_once(
        &self,
        request: hyper::Request<Vec<u8>>,
        writes: bool,
    ) -> Result<ApiResponse, Failure> {
        let host = &self.cluster.host;
        let late = |cause| Failure::new(cause, format!("the server at {host} did not respond in time"));
        let permit = timeout_at(self.deadline, self.cluster.permits.acquire()).await;
        let _permit = permit.map_err(|_| late(Cause::Unavailable))?;
        let answer = timeout_at(self.deadline, self.exchange(request)).await;
        // Only a write can have an unknown outcome.
        answer.unwrap_or_else(|_| Err(late(Cause::Unknown))).map_err(|failure| match failure.cause {
            Cause::Unknown if !writes => Failure { cause: Cause::Unavailable, ..failure },
            _ => failure,
        })
    }

    /// Makes one HTTP exchange, and turns the response into JSON or into a failure.
    async fn exchange(&self, request: hyper::Request<Vec<u8>>) -> Result<ApiResponse, Failure> {
        let Cluster { client, host, is_rejected, .. } = &*self.cluster;
        let response =
            client.send(request.map(Body::from)).await.map_err(|error| transport_failure(&error, host))?;
        let (head, body) = response.into_parts();
        let broken =
            |reason: String| Failure::new(Cause::Unknown, format!("the response of {host} {reason}"));
        let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await;
        let body = body.map_err(|error| broken(format!("could not be read: {error}")))?.to_bytes();
        if head.status.is_success() {
            let warnings = head.headers.get_all(hyper::header::WARNING).iter();
            return Ok(ApiResponse {
                body: serde_json::from_slice(&body).map_err(|_| broken("is not JSON".to_owned()))?,
                warnings: warnings.filter_map(|value| warning(value.as_bytes())).collect(),
            });
        }
        let failure = Failure::of_response(head.status.as_u16(), &body);
        if failure.cause != Cause::Credentials {
            let is_transient = head.status.as_u16() == 429 || head.status.is_server_error();
            let seconds = if is_transient { head.headers.get(hyper::header::RETRY_AFTER) } else { None };
            let seconds = seconds.and_then(|value| value.to_str().ok()?.trim().parse().ok());
            return Err(Failure { retry_after: seconds.map(Duration::from_secs), ..failure });
        }
        // A later call then builds a new client, with new credentials.
        is_rejected.store(true, Ordering::Relaxed);
        let message =
            format!("the server at {host} rejected the credentials, which may have expired: {failure}");
        Err(Failure::new(Cause::Credentials, message))
    }
}

/// The text of a header such as `299 - "text"`.
fn warning(header: &[u8]) -> Option<String> {
    let start = header.iter().position(|byte| *byte == b'"')?;
    serde_json::from_slice(&header[start..]).ok()
}

/// Classifies an error that left a request without a response.
fn transport_failure(error: &kube::Error, host: &str) -> Failure {
    let chain = || std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    if let Some(error) = chain().find_map(|error| error.downcast_ref::<AuthError>()) {
        return no_credentials(error);
    }
    let reason = chain().last().map_or_default(ToString::to_string);
    // Unless the error arose while connecting, the server may have received the request.
    let mut transport = chain().filter_map(|error| error.downcast_ref::<hyper_util::client::legacy::Error>());
    if !transport.any(hyper_util::client::legacy::Error::is_connect) {
        return Failure::new(Cause::Unknown, format!("the connection to {host} failed: {reason}"));
    }
    let cause = if reason.contains("certificate") { Cause::Target } else { Cause::Unavailable };
    Failure::new(cause, format!("cannot connect to {host}: {reason}"))
}

/// The failure to obtain credentials. `kube`'s own message for a failed credential program is not used, since it quotes
/// the program's output.
fn no_credentials(error: &AuthError) -> Failure {
    let message = match error {
        AuthError::AuthExecRun { out, .. } => {
            let stderr = String::from_utf8_lossy(&out.stderr);
            format!("the kubeconfig's credential program failed ({}): {}", out.status, stderr.trim())
        }
        other => format!("cannot get credentials: {other}"),
    };
    Failure::new(Cause::Credentials, message)
}

/// The failure for a connection whose credentials did not arrive before the deadline.
pub(super) fn slow_credentials() -> Failure {
    Failure::new(
        Cause::Credentials,
        "the credential program did not finish in time. If it needs a login, run it or kubectl first",
    )
}
