//! The login of a CI job. The job's OIDC token is exchanged for it at the first request, and again when it expires. It
//! is never written to a file.

use crate::job_logins::{Issued, JobLogins};
use formwork_api::{ApiError, Bearer, BearerFuture, Client, ClientError, ErrorDetail, TransportError};
use formwork_config::{Environment, name};
use formwork_core_model::{ErrorCode, Secret};
use formwork_http::header::{ACCEPT, AUTHORIZATION, HeaderValue};
use formwork_http::{Limits, Method, Proxies, Request, Roots};
use std::io;
use std::time::Duration;
use tokio::time::Instant;

/// How long before its expiry a login is replaced, so that it does not expire on the way to the server.
const RENEWAL_MARGIN: Duration = Duration::from_secs(60);
/// The longest that a login is used, whatever the server says.
const MAX_LIFETIME: Duration = Duration::from_secs(3_600);
/// The time limit of one request to GitHub's runner.
const RUNNER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pauses before the runner is asked again after a temporary failure.
const RUNNER_PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// The size limit of the runner's response, in bytes.
const MAX_RESPONSE: usize = 64 << 10;

/// Where the job's token comes from.
enum TokenSource {
    /// `FORMWORK_ID_TOKEN`.
    Variable(Secret<String>),
    /// GitHub's runner, which issues a new token for each request.
    Runner(Box<Runner>),
}

struct Runner {
    url: Secret<String>,
    bearer: Secret<String>,
    proxies: Proxies,
}

/// Supplies the bearer token of a CI job.
pub(super) struct JobLogin {
    /// A client of the server without a token.
    server: Client,
    /// The server's URL, which is the audience of the job's token.
    audience: String,
    source: TokenSource,
    issued: JobLogins,
}

impl JobLogin {
    /// Returns `None` unless the environment is that of a job with an OIDC token. Nothing is sent yet.
    pub(super) fn new(
        environment: &Environment,
        server: &Client,
        url: &str,
        issued: &JobLogins,
    ) -> Option<Self> {
        let source = match environment.secret(name::ID_TOKEN) {
            Some(token) => TokenSource::Variable(Secret::new(token.expose().trim().to_owned())),
            None => TokenSource::Runner(Box::new(Runner {
                url: environment.secret(name::ACTIONS_TOKEN_URL)?,
                bearer: environment.secret(name::ACTIONS_TOKEN)?,
                proxies: crate::settings::proxies(environment).except_loopback(),
            })),
        };
        let audience = url.trim_end_matches('/').to_owned();
        Some(Self { server: server.clone(), audience, source, issued: issued.clone() })
    }

    /// Gets the job's OIDC token, and exchanges it at the server for a login.
    async fn exchange(&self) -> Result<Issued, ClientError> {
        let job_token = match &self.source {
            TokenSource::Variable(token) => token.clone(),
            TokenSource::Runner(runner) => runner.job_token(&self.audience).await?,
        };
        let asked_at = Instant::now();
        let login = self.server.exchange_job_token(&job_token).await?;
        let lifetime = Duration::from_secs(login.expires_in).min(MAX_LIFETIME);
        Ok(Issued {
            token: Secret::new(login.access_token),
            renew_at: asked_at + lifetime.saturating_sub(RENEWAL_MARGIN),
        })
    }
}

impl Bearer for JobLogin {
    /// Returns the cached login's token, or exchanges the job's token if that login is about to expire or was
    /// `rejected`. The lock is not held during an exchange. Two requests may then both exchange, which does no harm.
    fn token<'a>(&'a self, rejected: Option<&'a Secret<String>>) -> BearerFuture<'a> {
        Box::pin(async move {
            let logins = || self.issued.0.lock();
            let known = logins().get(&self.audience).cloned();
            let is_usable = |known: &Issued| {
                Instant::now() < known.renew_at
                    && rejected.is_none_or(|rejected| !rejected.same_as(&known.token))
            };
            if let Some(known) = known.filter(is_usable) {
                return Ok(known.token);
            }
            let issued = self.exchange().await?;
            logins().insert(self.audience.clone(), issued.clone());
            Ok(issued.token)
        })
    }
}

impl Runner {
    /// Requests an OIDC token for this audience from the runner, and retries after temporary failures.
    async fn job_token(&self, audience: &str) -> Result<Secret<String>, ClientError> {
        for pause in RUNNER_PAUSES {
            match self.ask(audience).await {
                Err(ClientError::Transport(_)) => {
                    let until = "the next request for the job's token";
                    tracing::debug!(target: "formwork::wait", until, wait_ms = pause.as_millis(), "pausing");
                    tokio::time::sleep(pause).await;
                }
                answered => return answered,
            }
        }
        self.ask(audience).await
    }

    /// Asks once. A failure that may be temporary is a transport error.
    async fn ask(&self, audience: &str) -> Result<Secret<String>, ClientError> {
        let url = formwork_http::parse_url(self.url.expose());
        let bearer = HeaderValue::try_from(format!("Bearer {}", self.bearer.expose()));
        let (Some(mut url), Ok(mut bearer)) = (url, bearer) else {
            return Err(refusal("its variables `ACTIONS_ID_TOKEN_REQUEST_…` are malformed"));
        };
        url.query_pairs_mut().append_pair("audience", audience);
        bearer.set_sensitive(true);
        let endpoint = url.origin().ascii_serialization();
        let unavailable = |source| TransportError::Connect { endpoint: endpoint.clone(), source };
        let mut request = Request::new(Method::GET, url);
        request.headers.insert(AUTHORIZATION, bearer);
        request.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        let limits = Limits { deadline: Instant::now() + RUNNER_TIMEOUT, max_body: MAX_RESPONSE };
        let client = formwork_http::Client::new(self.proxies.clone(), Roots::default());
        let response =
            client.exchange(request, limits).await.map_err(|error| unavailable(io::Error::other(error)))?;
        let status = response.status();
        if status.is_server_error() {
            return Err(
                unavailable(io::Error::other(format!("GitHub's runner answered HTTP {status}"))).into()
            );
        }
        let body: serde_json::Value = serde_json::from_slice(response.body()).unwrap_or_default();
        match body["value"].as_str() {
            Some(token) if status.is_success() => Ok(Secret::new(token.to_owned())),
            _ => Err(refusal(&format!("it answered HTTP {status} without a token"))),
        }
    }
}

/// The error for a job that cannot get its token. It is a 401, so it ends a command like any other missing credential.
fn refusal(reason: &str) -> ClientError {
    let message = format!(
        "Cannot get the job's token from GitHub's runner: {reason}. Give the job the permission `id-token: write`, or set \
         `FORMWORK_TOKEN`."
    );
    let body = ErrorDetail { code: ErrorCode::Unauthorized.as_str().to_owned(), message, meta: None };
    ApiError { status: 401, body }.into()
}
