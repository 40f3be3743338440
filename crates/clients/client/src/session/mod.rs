//! Routes a command's requests: to a remote server, to the agent of the data directory, or to a server in
//! this process, which answers no other command.
//!
//! The state is Formwork's record of the resources that it manages, and a *tenant* is a partition of it.
//!
//! # Terms
//!
//! - The *instance key* encrypts the secrets in a store.

mod admin_token;
mod agents;
mod background;
pub mod destination;
mod device_sign_in;
mod host;
mod interrupted;
mod job_login;
mod jobs;
pub mod keys;
mod left_behind;
mod locator;
mod lock;
mod locked_plugins;
mod need;
mod neighbours;
pub mod plugins;
mod recovery;
pub mod remote;
pub mod restored;
pub mod sandbox;
mod schema_source;
mod sent_code;
pub mod stores;
pub mod telemetry;

pub use device_sign_in::DeviceSignIn;
pub use formwork_control::{EmergencyReason, ROLES};
pub use formwork_engine::Requester;
pub use host::{Host, Role};
pub use interrupted::Involvement;
pub use left_behind::{Planned, ignore_local_state};
pub use lock::{DataLock, Holder, current, open_console};
pub use need::Need;
pub use neighbours::running_command;

use crate::context::{BoxFuture, Context, Notice};
use crate::error::SessionError;
use destination::Destination;
use formwork_api::{Client, ClientError, HttpMethod};
use formwork_config::{Environment, Settings};
use formwork_core_model::{ErrorCode, OperationId, OperationKind, Secret};
use locator::{LocalServer, Requests};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// How long a command that can do without its project's server waits for it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// A connection to a server. Call [`Session::leave`] before dropping it, or its operations are interrupted.
pub struct Session {
    client: Client,
    /// The data directory: its agent, or this process. `None` for a server at a configured address.
    local: Option<Arc<LocalServer>>,
    address: Option<String>,
    /// Whether the state is the one that the project names.
    is_project_state: bool,
    /// The project and the environment, which each operation records so that only they resume it.
    origin: Vec<(&'static str, String)>,
    /// The values that its writes report about their source.
    source: Vec<(&'static str, String)>,
}

/// The work that a session runs in this process. It keeps the store open until it is dropped.
#[derive(Clone)]
pub struct OwnWork(Option<Arc<LocalServer>>);

impl OwnWork {
    fn host(&self) -> Option<&Host> {
        self.0.as_ref()?.host()
    }

    /// The operations that are running.
    pub fn operations(&self) -> Vec<OperationId> {
        self.host().map_or_default(Host::running)
    }

    /// Waits until this process stores an event of an operation. It never returns while there is a server.
    pub async fn next_event(&self) {
        let Some(server) = &self.0 else { return std::future::pending().await };
        server.hosting().await.next_event().await;
    }

    /// Whether it is only a wait for the calls of a killed process.
    pub fn only_awaits_killed_calls(&self) -> bool {
        self.host().is_some_and(|host| host.resumer().only_awaits_killed_calls())
    }

    /// Whether an operation or the work of a deployed agent is running.
    pub fn is_busy(&self) -> bool {
        self.host().is_some_and(Host::is_busy)
    }
}

impl Session {
    /// Connects to the context's [`Destination`].
    ///
    /// # Errors
    /// The configuration cannot be used, or this process cannot serve the data directory.
    pub fn connect(context: &Context, need: Need) -> BoxFuture<'_, Result<Self, SessionError>> {
        Box::pin(Self::open(context, need))
    }

    /// The body of [`connect`](Self::connect). A command whose `need` is optional falls back to an empty store in
    /// memory if its project's state cannot be used.
    async fn open(context: &Context, need: Need) -> Result<Self, SessionError> {
        let destination = match Destination::from_context(context) {
            Err(error @ SessionError::Project(_)) if need.is_optional() && context.project().is_ok() => {
                return Self::without_state(context, &error).await;
            }
            other => other?,
        };
        let tenant = match context.project()?.map(crate::project_file::Project::tenant).transpose() {
            Err(error) if need.is_optional() => return Self::without_state(context, &error).await,
            other => other?.flatten(),
        };
        // Tell the user if a variable or a profile overrides the state that the project names.
        let state = context.project()?.and_then(|project| project.state().ok().flatten());
        let is_project_state = state.is_some_and(|state| destination.is(state));
        let address = destination.address()?;
        if let Some(state) = state
            && !is_project_state
        {
            context.notify(Notice::StateOverridden { state, used: address.as_deref() });
        }
        let is_state_optional = is_project_state && need.is_optional();
        let session = match &destination {
            Destination::Server { url, token, ca_cert } => {
                let environment = Environment::from_process();
                let client =
                    remote::Remote::new(context, url, token.clone(), ca_cert.as_deref(), &environment)?
                        .client;
                if is_state_optional && let Err(error @ ClientError::Transport(_)) = probe(&client).await {
                    return Self::without_state(context, &error).await;
                }
                Self::new(context, client, None)
            }
            Destination::Store { token, .. } => {
                let settings = destination.settings()?;
                // A store that is used in place of the project's state must exist. Opening it would create an empty
                // one.
                if need != Need::Nothing && destination::names(context, |_| true)? {
                    match stores::check_override_has_state(&settings).await {
                        Err(error) if need.is_optional() => {
                            return Self::without_state(context, &error).await;
                        }
                        other => other?,
                    }
                }
                match Self::of_store(context, settings, token.clone(), need).await {
                    Err(error) if is_state_optional => return Self::without_state(context, &error).await,
                    other => other?,
                }
            }
        };
        let mut session = Self { address, is_project_state, ..session };
        // A file can be checked before its tenant exists.
        if !(need.is_optional() && session.keeps_nothing()) {
            session.client = session.client.clone().with_default_project(tenant);
        }
        if let Some(project) = context.project()? {
            session.origin.push(("project", project.id().to_owned()));
            session.origin.extend(project.environment().map(|name| ("environment", name.to_owned())));
            // This puts the project and the environment into the client's header, without other values.
            session.report_source(&[]);
        }
        Ok(session)
    }

    /// A session on the store that the settings name, served by the data directory's agent or else by this process.
    async fn of_store(
        context: &Context,
        settings: Settings,
        token: Option<Secret<String>>,
        need: Need,
    ) -> Result<Self, SessionError> {
        let server = Arc::new(LocalServer::new(context.clone(), settings, need));
        server.enter().await?;
        let client = Client::located(Arc::new(Requests(server.clone()))).with_bearer(server.token(token)?);
        Ok(Self::new(context, client, Some(server)))
    }

    /// A session on an empty store in memory, for a command that only checks a file while its project's state is out of
    /// reach.
    async fn without_state(context: &Context, reason: &(dyn Display + Sync)) -> Result<Self, SessionError> {
        context.notify(Notice::WithoutState(&reason.to_string()));
        Self::stateless(context).await
    }

    /// A session on an empty store in memory, whichever state is configured. In a preview it starts no plugin.
    ///
    /// # Errors
    /// The configuration cannot be used.
    pub fn stateless(context: &Context) -> BoxFuture<'_, Result<Self, SessionError>> {
        Box::pin(async move {
            let settings = Settings::from_environment(&Environment::from_process())?;
            let host = Host::in_memory(context, &settings).await?;
            let client = host.client().clone();
            let server = LocalServer::of_host(context.clone(), settings, host);
            Ok(Self::new(context, client, Some(Arc::new(server))))
        })
    }

    fn new(context: &Context, client: Client, local: Option<Arc<LocalServer>>) -> Self {
        let ephemeral = context.ephemeral.clone();
        let is_embedded = local.as_ref().is_some_and(|server| server.host().is_some());
        let client = client
            .with_ephemeral_values(move || ephemeral.header(is_embedded))
            .with_traceparent(telemetry::traceparent())
            .with_provider_versions(&context.provider_versions());
        Self { client, local, address: None, is_project_state: false, origin: Vec::new(), source: Vec::new() }
    }

    /// Makes its writes report where they come from. See [`collect`](crate::source_report::collect).
    pub fn report_source(&mut self, values: &[(&'static str, String)]) {
        self.source = values.to_vec();
        self.client = self.client.clone().with_source(&self.report());
    }

    /// A client for submitting a review, which also reports its commit's page and its pull request.
    pub fn submitting_client(&self) -> Client {
        let mut report = self.report();
        let url = crate::source_report::commit_url(&report);
        report.extend(url.as_deref().map(|url| ("commit_url", url)));
        let pull_request = crate::source_report::pull_request();
        report.extend(pull_request.iter().map(|(key, value)| (*key, value.as_str())));
        self.client.clone().with_source(&report)
    }

    /// All values of the header that tells the server where a write comes from.
    fn report(&self) -> Vec<(&str, &str)> {
        self.source.iter().chain(&self.origin).map(|(name, value)| (*name, value.as_str())).collect()
    }

    /// A client whose requests cover only the stacks of the selected environment; `None` if none is selected. `named` is
    /// the stack that the user has named, or an address in one.
    pub fn client_in_environment(&self, named: Option<&str>) -> Option<Client> {
        let mut values: Vec<(&str, &str)> =
            self.origin.iter().map(|(name, value)| (*name, value.as_str())).collect();
        if values.iter().all(|(name, _)| *name != "environment") {
            return None;
        }
        values.extend(named.map(|named| ("named", named)));
        Some(self.client.clone().with_environment(&values))
    }

    /// Makes all its requests those of [`client_in_environment`](Self::client_in_environment).
    pub fn limit_to_environment(&mut self, named: Option<&str>) {
        if let Some(client) = self.client_in_environment(named) {
            self.client = client;
        }
    }

    /// Sends the [rules of a project](crate::project::rules) with its requests, so that its plans and operations are
    /// checked against them.
    pub fn send_rules(&mut self, rules: &std::collections::BTreeMap<String, String>) {
        self.client = self.client.clone().with_project_rules(rules);
    }

    /// Bounds the calls to plugins that its plans and operations make at once.
    pub fn set_parallelism(&mut self, calls: Option<std::num::NonZeroU16>) {
        self.client = self.client.clone().with_parallelism(calls);
    }

    /// Makes its operations skip the approvals that they need.
    pub fn set_emergency(&mut self, reason: Option<&EmergencyReason>) {
        self.client = self.client.clone().with_emergency(reason.map(EmergencyReason::as_str));
    }

    /// Shows its requests to an observer, which can follow their progress.
    pub fn observe_requests(&mut self, observer: Arc<dyn formwork_api::RequestObserver>) {
        self.client = self.client.clone().with_observer(observer);
    }

    /// The address of the server or the database; `None` if the state is on this machine.
    pub fn address(&self) -> Option<&str> {
        self.address.as_deref()
    }

    /// Call this before a request that reads or changes live objects, since plugins get the variables of the server.
    ///
    /// # Errors
    /// The server of the data directory has another cloud profile than this process.
    pub fn check_profile(&self) -> Result<(), SessionError> {
        self.local.as_ref().map_or(Ok(()), |server| server.check_profile())
    }

    /// The client that sends the session's requests.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Whether the store is in memory only, so that a plan of this session cannot be applied by another.
    pub fn keeps_nothing(&self) -> bool {
        self.host().is_some_and(Host::keeps_nothing)
    }

    /// Whether this process runs the operations that it requests.
    pub fn is_embedded(&self) -> bool {
        self.host().is_some()
    }

    fn host(&self) -> Option<&Host> {
        self.local.as_ref()?.host()
    }

    /// The work that runs in this process, now and later.
    pub fn own_work(&self) -> OwnWork {
        OwnWork(self.local.clone())
    }

    /// Keeps an operation going while the command follows it: if its process dies and no server takes it over, this one
    /// does. It returns only if the operation cannot end, with the reason.
    pub fn attend<'a>(&'a self, operation: &'a str, involvement: Involvement) -> BoxFuture<'a, SessionError> {
        Box::pin(async move {
            let Some(server) = &self.local else { return std::future::pending().await };
            server.hosting().await.resumer().attend(&operation.into(), involvement).await
        })
    }

    /// Call this before a command's first change. If this process is the server, it settles the operations that dead
    /// processes of its project have left, and waits for them. It is not part of connecting, so that the caller can listen
    /// for signals meanwhile.
    ///
    /// # Errors
    /// The store can't be read or written.
    pub fn catch_up(&self) -> BoxFuture<'_, Result<(), SessionError>> {
        Box::pin(async move {
            let Some(server) = &self.local else { return Ok(()) };
            let Some(host) = server.writing_host() else { return Ok(()) };
            match tokio::join!(host.resumer().catch_up(), host.purge()).0 {
                // A job that only plans may have no permission to write to its bucket.
                Err(SessionError::Control(error))
                    if server.need() == Need::SavePlan && error.code == ErrorCode::StateUnusable =>
                {
                    Ok(())
                }
                caught_up => caught_up,
            }
        })
    }

    /// If this process is the server, ends the `holder` of a lock whose process has died, or all such operations if the
    /// holder is unknown. Returns whether it has. An agent does that by itself.
    ///
    /// # Errors
    /// The store can't be read or written.
    pub fn release<'a>(&'a self, holder: Option<&'a str>) -> BoxFuture<'a, Result<bool, SessionError>> {
        Box::pin(async move {
            let Some(host) = self.local.as_deref().and_then(LocalServer::writing_host) else {
                return Ok(false);
            };
            host.resumer().release(holder).await
        })
    }

    /// The interrupted operation that applies the review with this id, or the saved plan with this hash. To resume it,
    /// [attend](Self::attend) it as started.
    ///
    /// # Errors
    /// Another machine still holds that operation, or the store can't be read.
    pub fn repeatable<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Option<OperationId>, SessionError>> {
        Box::pin(async move {
            let Some(host) = self.host() else { return Ok(None) };
            host.resumer().repeatable(name).await
        })
    }

    /// If this process is the server, settles an operation whose process has died.
    ///
    /// # Errors
    /// The operation is [left alone](SessionError::is_operation_left), or the store can't be read or written.
    pub fn resume<'a>(&'a self, operation: &'a str) -> BoxFuture<'a, Result<(), SessionError>> {
        Box::pin(async move {
            let Some(host) = self.host() else { return Ok(()) };
            host.resumer().resume(&operation.into(), Involvement::Watches).await.map(drop)
        })
    }

    /// The unfinished operations that no process runs; none if there is a server, which resumes them.
    ///
    /// # Errors
    /// The store can't be read.
    pub fn interrupted(&self) -> BoxFuture<'_, Result<Vec<OperationId>, SessionError>> {
        Box::pin(async move {
            let Some(host) = self.host() else { return Ok(Vec::new()) };
            host.interrupted().await
        })
    }

    /// Whether this session has taken over an operation of this kind on the stack or formation with this name or id.
    pub fn has_taken_over(&self, kind: OperationKind, name: &str) -> bool {
        self.host().is_some_and(|host| host.resumer().has_taken_over(kind, name))
    }

    /// Call this after canceling operations under [`Need::Cancel`]. If this process is the server, it takes over those
    /// whose process has died, waits until they have ended, and returns their ids.
    ///
    /// # Errors
    /// One of them is [left alone](SessionError::is_operation_left), or the store can't be read or written.
    pub fn settle(
        &self,
        canceled: Vec<OperationId>,
    ) -> BoxFuture<'_, Result<Vec<OperationId>, SessionError>> {
        Box::pin(async move {
            let Some(host) = self.host() else { return Ok(Vec::new()) };
            host.resumer().settle(&canceled).await
        })
    }

    /// Ends the session. If this process is the server, it first finishes its work.
    pub async fn leave(&self) {
        if let Some(host) = self.host() {
            host.leave().await;
        }
    }

    /// Ends the session once its operations have ended, which the caller has canceled. Other work gets a grace period.
    pub async fn stop(&self) {
        if let Some(host) = self.host() {
            host.finish_operations().await;
            host.stop().await;
        }
    }
}

/// Sends a small request, to find out whether a server responds.
async fn probe(client: &Client) -> Result<(), ClientError> {
    let client = client.clone().with_bearer(None).with_timeout(Some(PROBE_TIMEOUT));
    client.request(HttpMethod::Get, "/users/me", &[], None).await.map(drop)
}
