//! The configured server, for commands that open no session but may need one of its plugins.

use super::destination::Destination;
use super::job_login::JobLogin;
use super::telemetry;
use crate::context::Context;
use crate::error::{ProjectError, SessionError};
use crate::named_state::NamedState;
use crate::settings::proxies;
use formwork_api::{Client, ClientError, HttpMethod, ServerUrl, TransportError};
use formwork_config::Environment;
use formwork_core_model::Secret;
use formwork_http::Roots;
use serde::de::DeserializeOwned;
use std::path::Path;
use std::sync::Arc;

/// A server at a configured address.
pub struct Remote {
    /// Its address.
    pub url: ServerUrl,
    pub(super) client: Client,
}

impl Remote {
    /// The server at a URL. Without a token, a CI job signs in with its own at the first request. Nothing is sent yet.
    ///
    /// # Errors
    /// The URL or the file of certificate authorities cannot be used.
    pub fn new(
        context: &Context,
        base_url: &str,
        token: Option<Secret<String>>,
        ca_cert: Option<&Path>,
        environment: &Environment,
    ) -> Result<Self, SessionError> {
        let url: ServerUrl = base_url.parse()?;
        let roots = ca_cert.map(Roots::read_one).transpose()?.unwrap_or_default();
        let client = Client::remote_trusting(&url, proxies(environment), roots);
        let client = client.with_traceparent(telemetry::traceparent()).with_version_check();
        // A Unix socket has no URL that could be the audience of a job's token.
        let may_be_job = token.is_none() && !base_url.starts_with("unix:");
        let job = if may_be_job {
            JobLogin::new(environment, &client, base_url, &context.job_logins)
        } else {
            None
        };
        let client = match job {
            Some(job) => client.with_renewing_bearer(Arc::new(job)),
            None => client.with_bearer(token),
        };
        Ok(Self { url, client })
    }

    /// The server that is the context's [`Destination`], if any. Nothing is sent yet.
    ///
    /// # Errors
    /// The configuration cannot be used.
    pub fn configured(context: &Context) -> Result<Option<Self>, SessionError> {
        let is_server = |state: &NamedState| matches!(state, NamedState::Server(_));
        let names_server = context.project()?.is_some_and(|project| project.states().any(is_server));
        match Destination::from_context(context) {
            Ok(Destination::Server { url, token, ca_cert }) => {
                Self::new(context, &url, token, ca_cert.as_deref(), &Environment::from_process()).map(Some)
            }
            // The state is in a database, confirmed or not, so there is no server.
            Ok(Destination::Store { .. })
            | Err(SessionError::Project(ProjectError::UnconfirmedDatabase { .. })) => Ok(None),
            Err(SessionError::Project(ProjectError::NoEnvironment { .. })) if !names_server => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The same server, which is asked for these versions of providers.
    #[must_use]
    pub fn with_provider_versions(self, versions: &std::collections::BTreeMap<String, String>) -> Self {
        Self { client: self.client.with_provider_versions(versions), ..self }
    }

    /// Sends a `GET` request. It blocks on a thread of its own, so it works both inside and outside a runtime.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn get<T: DeserializeOwned>(&self, path: &str, query: &[(&str, &str)]) -> Result<T, ClientError> {
        let ask = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime
                .map_err(|source| TransportError::Connect { endpoint: self.url.to_string(), source })?;
            runtime.block_on(self.client.request(HttpMethod::Get, path, query, None))
        };
        let answer = std::thread::scope(|scope| scope.spawn(ask).join());
        let answer = answer.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        let unexpected = |source| TransportError::Unexpected { status: answer.status, source: Some(source) };
        Ok(serde_json::from_value(answer.body.unwrap_or_default()).map_err(unexpected)?)
    }
}
