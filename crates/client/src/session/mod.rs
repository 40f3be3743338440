//! Where a command's requests go: to a server elsewhere, to the agent of the data directory, or to
//! this process, which becomes that agent for as long as it is needed (architecture, "Edges").

mod agents;
mod background;
mod host;
mod jobs;
pub mod keys;
mod locator;
mod lock;
mod need;
pub mod plugins;
mod recovery;
pub mod remote;
mod schema_source;
pub mod stores;
pub mod telemetry;

pub use host::Host;
pub use lock::{DataLock, Holder, current};
pub use need::Need;

use crate::context::{BoxFuture, Context};
use crate::error::SessionError;
use formwork_api::Client;
use formwork_config::{Connection, ConnectionRequest, Environment, Profiles, Settings};
use locator::{Requests, Site};
use std::sync::Arc;

/// A connection to a server. Call [`Session::leave`] before dropping it, or its operations are interrupted.
pub struct Session {
    client: Client,
    place: Place,
}

enum Place {
    /// A server that somebody else runs.
    Elsewhere,
    /// The data directory: its agent, another command's process, or this one.
    Here(Arc<Site>),
}

impl Session {
    /// Connects as the configuration says.
    ///
    /// # Errors
    /// The configuration can't be used, or this process can't serve itself.
    pub fn connect(context: &Context, need: Need) -> BoxFuture<'_, Result<Self, SessionError>> {
        Box::pin(Self::open(context, need))
    }

    async fn open(context: &Context, need: Need) -> Result<Self, SessionError> {
        let environment = Environment::from_process();
        let profiles = Profiles::read(&environment)?;
        let request = ConnectionRequest { profile: context.profile.as_deref() };
        let token = match Connection::resolve(request, &environment, &profiles)? {
            Connection::Remote { base_url, token, ca_cert } => {
                let client = remote::Remote::new(&base_url, token, ca_cert.as_deref(), &environment)?.client;
                return Ok(Self::new(client, Place::Elsewhere));
            }
            Connection::Local { token } => token,
        };
        let settings = Settings::from_environment(&environment)?;
        let site = Arc::new(Site::new(context.clone(), settings, need));
        site.enter().await?;
        let client = Client::located(Arc::new(Requests(site.clone()))).with_bearer(site.token(token)?);
        Ok(Self::new(client, Place::Here(site)))
    }

    fn new(client: Client, place: Place) -> Self {
        let client = client.with_traceparent(telemetry::traceparent());
        Self { client, place }
    }

    /// The client that sends the session's requests.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Whether there is no store: what was planned in it can't be carried out elsewhere.
    pub fn keeps_nothing(&self) -> bool {
        self.host().is_some_and(Host::keeps_nothing)
    }

    /// Whether this process carries out what it asks for.
    pub fn is_embedded(&self) -> bool {
        self.host().is_some()
    }

    /// What this process serves, if it does.
    fn host(&self) -> Option<&Host> {
        match &self.place {
            Place::Elsewhere => None,
            Place::Here(site) => site.host(),
        }
    }

    /// Waits until this process gives an operation up that it carries out; for ever if it ends, or
    /// is carried out elsewhere.
    pub async fn given_up(&self, operation: &str) -> SessionError {
        match &self.place {
            Place::Elsewhere => std::future::pending().await,
            Place::Here(site) => site.hosting().await.given_up(operation).await,
        }
        SessionError::GivenUp { operation: operation.to_owned() }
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
