//! Finds the data directory's agent. This is repeated for each request, because an agent can stop or be killed. If there
//! is none, this process serves its own command, and no other.
//!
//! The agent listens on a Unix socket in that directory.

use super::host::Host;
use super::lock::{current, open_console, profiles};
use super::need::Need;
use crate::context::Context;
use crate::error::SessionError;
use formwork_api::{Client, Endpoint, Locate, Located, OlderServer, TransportError};
use formwork_config::Settings;
use formwork_core_model::Secret;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::sync::{Mutex, SetOnce};

/// The maximum number of attempts to find or become the server, while another process starts or exits.
const MAX_TRIES: u32 = 500;
/// The pause between two tries.
const PAUSE: Duration = Duration::from_millis(10);
/// How long the agent may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The server of a data directory, which is its agent or this process.
pub(super) struct LocalServer {
    context: Context,
    settings: Settings,
    need: Need,
    /// This process, once it has become the server.
    host: SetOnce<Host>,
    /// Held while a request looks for the server, so that this process opens the store only once.
    searching: Mutex<()>,
}

impl LocalServer {
    pub(super) fn new(context: Context, settings: Settings, need: Need) -> Self {
        Self { context, settings, need, host: SetOnce::new(), searching: Mutex::new(()) }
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

    /// Finds the directory's agent, or else opens the store.
    ///
    /// # Errors
    /// This process cannot open the directory, or another one holds its lock and does not respond.
    pub(super) async fn enter(&self) -> Result<(), SessionError> {
        self.client().await.map(drop)
    }

    /// Fails if the directory's agent has another cloud profile than this process.
    pub(super) fn check_profile(&self) -> Result<(), SessionError> {
        let path = self.settings.data_dir.agent_lock();
        let holder = current(&path).map_err(|source| SessionError::Lock { path, source })?;
        let Some(mut agent) = holder.filter(|_| self.host().is_none()) else { return Ok(()) };
        for (variable, shell) in profiles() {
            if let Some(server) = agent.profiles.remove(&variable).filter(|server| *server != shell) {
                return Err(SessionError::OtherProfile { variable, server, shell });
            }
        }
        Ok(())
    }

    /// This process, if it is the server and its command changes something.
    pub(super) fn writing_host(&self) -> Option<&Host> {
        if self.need.may_write() { self.host() } else { None }
    }

    pub(super) fn need(&self) -> Need {
        self.need
    }

    /// A client of the current server: this process if it is the server already, else the agent, else this process
    /// after it has opened the store.
    async fn client(&self) -> Result<Client, SessionError> {
        let _searching = self.searching.lock().await;
        for _ in 0..MAX_TRIES {
            if let Some(host) = self.host() {
                return Ok(host.client().clone());
            }
            if let Some(client) = self.agent().await? {
                return Ok(client);
            }
            match Host::open(&self.context, &self.settings, self.need).await? {
                // Nothing else can have set it during the search.
                Some(host) => drop(self.host.set(host)),
                // An agent is just starting or leaving.
                None => tokio::time::sleep(PAUSE).await,
            }
        }
        Err(SessionError::Busy { path: self.settings.data_dir.path().to_owned() })
    }

    /// A client of the data directory's agent, if there is one. A console is ignored unless its link is wanted, since its
    /// plugins have its own variables (INV-34).
    async fn agent(&self) -> Result<Option<Client>, SessionError> {
        let path = self.settings.data_dir.agent_lock();
        let mut holder = current(&path).map_err(|source| SessionError::Lock { path, source })?;
        if holder.is_none() && self.need == Need::Console {
            holder = open_console(&self.settings)?;
        }
        let socket = self.settings.data_dir.agent_socket();
        let Some(agent) = holder.filter(|holder| holder.resident && socket.exists()) else { return Ok(None) };
        OlderServer::check(&agent.version).map_err(SessionError::OlderServer)?;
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
    /// Finds the server for one request, which may make this process the server.
    fn locate(&self) -> Located<'_> {
        let server = self.0.clone();
        // A separate task, so that becoming the server completes even if the request is cancelled.
        let found = tokio::spawn(async move { server.client().await });
        Box::pin(async {
            let found = found.await.map_err(|panic| TransportError::Locate { source: panic.into() })?;
            found.map_err(|error| TransportError::Locate { source: error.into() })
        })
    }

    /// Whether the server can no longer change, which is so once it is this process.
    fn is_final(&self) -> bool {
        self.0.host().is_some()
    }
}
