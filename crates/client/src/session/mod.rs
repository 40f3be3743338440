//! Routes a command's requests: to a remote server, to the agent of the data directory, or to this process, which
//! serves the directory for as long as it is needed.

mod admin_token;
mod agents;
mod background;
mod device_sign_in;
mod host;
mod job_login;
mod jobs;
pub mod keys;
mod locator;
mod lock;
mod need;
pub mod plugins;
mod recovery;
pub mod remote;
pub mod restored;
mod schema_source;
mod sign_on;
pub mod stores;
pub mod telemetry;

pub use device_sign_in::DeviceSignIn;
pub use host::Host;
pub use lock::{DataLock, Holder, current};
pub use need::Need;

use crate::context::{BoxFuture, Context};
use crate::error::SessionError;
use formwork_api::Client;
use formwork_config::{Connection, ConnectionRequest, Environment, Profiles, Settings};
use locator::{LocalServer, Requests};
use std::sync::Arc;

/// A connection to a server. Call [`Session::leave`] before dropping it, or its operations are interrupted.
pub struct Session {
    client: Client,
    location: Server,
}

enum Server {
    /// A server at a configured address.
    Remote,
    /// The data directory: its agent, another command's process, or this one.
    Local(Arc<LocalServer>),
}

impl Session {
    /// Connects to the configured server, or else to that of the data directory.
    ///
    /// # Errors
    /// The configuration cannot be used, or this process cannot serve the data directory.
    pub fn connect(context: &Context, need: Need) -> BoxFuture<'_, Result<Self, SessionError>> {
        Box::pin(Self::open(context, need))
    }

    async fn open(context: &Context, need: Need) -> Result<Self, SessionError> {
        let environment = Environment::from_process();
        let profiles = Profiles::read(&environment)?;
        let request = ConnectionRequest { profile: context.profile.as_deref() };
        let token = match Connection::resolve(request, &environment, &profiles)? {
            Connection::Remote { base_url, token, ca_cert } => {
                let client =
                    remote::Remote::new(context, &base_url, token, ca_cert.as_deref(), &environment)?.client;
                return Ok(Self::new(client, Server::Remote));
            }
            Connection::Local { token } => token,
        };
        let settings = Settings::from_environment(&environment)?;
        let server = Arc::new(LocalServer::new(context.clone(), settings, need));
        server.enter().await?;
        let client = Client::located(Arc::new(Requests(server.clone()))).with_bearer(server.token(token)?);
        Ok(Self::new(client, Server::Local(server)))
    }

    fn new(client: Client, location: Server) -> Self {
        let client = client.with_traceparent(telemetry::traceparent());
        Self { client, location }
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

    /// The server in this process, if there is one.
    fn host(&self) -> Option<&Host> {
        match &self.location {
            Server::Remote => None,
            Server::Local(server) => server.host(),
        }
    }

    /// Waits until this process abandons an operation that it runs. It never returns if the operation ends, or runs in
    /// another process.
    pub async fn given_up(&self, operation: &str) -> SessionError {
        match &self.location {
            Server::Remote => std::future::pending().await,
            Server::Local(server) => server.hosting().await.given_up(operation).await,
        }
        SessionError::GivenUp { operation: operation.to_owned() }
    }

    /// If this process is the server, resumes the operations whose process has died since the session began. An agent
    /// does that by itself.
    ///
    /// # Errors
    /// The store can't be read or written.
    pub fn recover(&self) -> BoxFuture<'_, Result<(), SessionError>> {
        Box::pin(async move {
            match &self.location {
                Server::Remote => Ok(()),
                Server::Local(server) => server.recover().await,
            }
        })
    }

    /// Ends the session. If this process is the server, it first finishes its operations and those of other clients.
    pub async fn leave(&self) {
        if let Some(host) = self.host() {
            host.leave().await;
        }
    }

    /// Ends the session as soon as the running steps have ended. Unfinished operations are left to be recovered.
    pub async fn stop(&self) {
        if let Some(host) = self.host() {
            host.stop().await;
        }
    }
}
