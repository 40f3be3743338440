//! Finds the process that serves the data directory. This is repeated for each request, because a command's process
//! exits when the command ends and any process can be killed. If no process serves it, this one does.

use super::host::Host;
use super::lock::current;
use super::need::Need;
use crate::context::Context;
use crate::error::SessionError;
use formwork_api::{Client, Endpoint, Locate, Located, TransportError};
use formwork_config::Settings;
use formwork_core_model::{OperationId, Secret};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::sync::SetOnce;

/// The maximum number of attempts to find or become the server, while another process starts or exits.
const MAX_TRIES: u32 = 500;
/// The pause between two tries.
const PAUSE: Duration = Duration::from_millis(10);
/// How long the process that holds it may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of attempts spent waiting for a read-only server to exit. After that it is used, although it recovers no
/// operations.
const TRIES_TO_RECOVER: u32 = 300;

/// The server of a data directory, which is another process or this one.
pub(super) struct LocalServer {
    context: Context,
    settings: Settings,
    need: Need,
    /// This process, once it has become the server.
    host: SetOnce<Host>,
    /// Whether a server has been found once. Any later one replaces a process that has gone.
    entered: AtomicBool,
    /// The operations that this command has canceled.
    canceled: OnceLock<Vec<OperationId>>,
}

impl LocalServer {
    pub(super) fn new(context: Context, settings: Settings, need: Need) -> Self {
        let (entered, canceled) = (AtomicBool::new(false), OnceLock::new());
        Self { context, settings, need, host: SetOnce::new(), entered, canceled }
    }

    /// A server that is this process, whichever other one serves the data directory.
    pub(super) fn of_host(context: Context, settings: Settings, host: Host) -> Self {
        Self { host: SetOnce::new_with(Some(host)), ..Self::new(context, settings, Need::Nothing) }
    }

    pub(super) fn host(&self) -> Option<&Host> {
        self.host.get()
    }

    /// Waits until this process is the server. It never returns if another process stays the server.
    pub(super) async fn hosting(&self) -> &Host {
        self.host.wait().await
    }

    /// The bearer token for requests: the given one, or else that of the data directory's administrator.
    pub(super) fn token(
        &self,
        given: Option<Secret<String>>,
    ) -> Result<Option<Secret<String>>, SessionError> {
        match (given, self.host()) {
            (Some(token), _) => Ok(Some(token)),
            (None, Some(host)) => Ok(Some(host.token())),
            (None, None) => self.settings.data_dir.existing_admin_token().map_err(SessionError::Config),
        }
    }

    /// Finds the directory's server, or becomes it. If this process becomes the server in order to write, it first
    /// finishes the operations that dead processes left.
    ///
    /// # Errors
    /// This process cannot serve the directory, or another one holds its lock and does not respond.
    pub(super) async fn enter(&self) -> Result<(), SessionError> {
        self.client().await?;
        self.entered.store(true, Ordering::Relaxed);
        let Some(host) = self.host().filter(|_| self.need == Need::Write) else { return Ok(()) };
        host.recover(true).await?;
        host.purge().await;
        Ok(())
    }

    /// Resumes interrupted operations, if this process is the server and may write.
    pub(super) async fn recover(&self) -> Result<(), SessionError> {
        match self.host().filter(|_| self.need.recovers()) {
            Some(host) => host.recover(false).await,
            None => Ok(()),
        }
    }

    /// Resumes those of the canceled operations that were interrupted, if this process is the server or becomes it.
    pub(super) async fn settle(
        &self,
        canceled: Vec<OperationId>,
        wait: bool,
    ) -> Result<Vec<OperationId>, SessionError> {
        let canceled = self.canceled.get_or_init(|| canceled);
        match self.host() {
            Some(host) => host.settle(canceled, wait).await,
            None => Ok(Vec::new()),
        }
    }

    async fn client(&self) -> Result<Client, SessionError> {
        for tries in 0..MAX_TRIES {
            if let Some(host) = self.host() {
                return Ok(host.client().clone());
            }
            let must_recover = self.need.awaits_recovery() && tries < TRIES_TO_RECOVER;
            if let Some(client) = self.other_process(must_recover).await? {
                return Ok(client);
            }
            match Host::open(&self.context, &self.settings, self.need).await? {
                Some(host) => self.become_server(host).await?,
                // Another process is just starting or leaving.
                None => tokio::time::sleep(PAUSE).await,
            }
        }
        Err(SessionError::Busy { path: self.settings.data_dir.path().to_owned() })
    }

    /// Makes this process the server. If the command follows an operation, interrupted ones are resumed at once. They
    /// are not awaited here, since the command itself follows them.
    async fn become_server(&self, host: Host) -> Result<(), SessionError> {
        let replaces = self.entered.load(Ordering::Relaxed);
        let resumes = self.need == Need::Follow || self.need.recovers() && replaces;
        let recovered = match self.canceled.get() {
            Some(canceled) => host.settle(canceled, false).await.map(drop),
            None if resumes => host.recover(false).await,
            None => Ok(()),
        };
        if let Err(error) = recovered {
            host.stop().await;
            return Err(error);
        }
        // No other request of this command can have set it, since the lock is exclusive.
        let _ = self.host.set(host);
        Ok(())
    }

    /// A client of the other process that serves the data directory, if there is one. With `must_recover`, a process
    /// that does not recover interrupted operations is ignored.
    async fn other_process(&self, must_recover: bool) -> Result<Option<Client>, SessionError> {
        let path = self.settings.data_dir.agent_lock();
        let holder = current(&path).map_err(|source| SessionError::Lock { path, source })?;
        let socket = self.settings.data_dir.agent_socket();
        if holder.is_none_or(|holder| must_recover && !holder.recovers) || !socket.exists() {
            return Ok(None);
        }
        // An agent takes the lock before it listens, so only a successful connection shows that it is ready.
        let connection = tokio::time::timeout(CONNECT_TIMEOUT, UnixStream::connect(&socket)).await;
        if !connection.is_ok_and(|connected| connected.is_ok()) {
            return Ok(None);
        }
        Ok(Some(Client::new(&Endpoint::unix(socket))))
    }
}

/// Locates the server for each request of a command.
pub(super) struct Requests(pub(super) Arc<LocalServer>);

impl Locate for Requests {
    fn locate(&self) -> Located<'_> {
        let server = self.0.clone();
        // A separate task, so that becoming the server completes even if the request is cancelled.
        let found = tokio::spawn(async move { server.client().await });
        Box::pin(async {
            let found = found.await.map_err(|panic| TransportError::Locate { source: panic.into() })?;
            found.map_err(|error| TransportError::Locate { source: error.into() })
        })
    }

    fn is_final(&self) -> bool {
        self.0.host().is_some()
    }
}
