//! The runtime of one process: what it is made of, how it starts and stops.

use crate::route::Served;
use crate::{conversations, egress, generation, jobs, knowledge, models, usage};
use formwork_control::{Control, PlatformDirectory};
use formwork_identity::Authenticator;
use formwork_model::{InstanceKey, OwnerId, Secret, Timestamp};
use formwork_platform::Platform;
use formwork_server::{Extensions, ServerOptions, Shutdown};
use formwork_store_core::{Clock as _, Reader, Store, SystemClock};
use futures_util::future::BoxFuture;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

/// Reads an environment variable.
pub type Variables = Box<dyn Fn(&str) -> Option<Secret<String>> + Send + Sync>;

/// What a [`Runtime`] is made of.
pub struct RuntimeParts {
    /// The use cases over the same store.
    pub control: Arc<Control>,
    /// The store.
    pub store: Arc<dyn Store>,
    /// The key that the store's secrets are encrypted with.
    pub key: InstanceKey,
    /// This process, as the holder of leases.
    pub owner: OwnerId,
    /// The client for all outbound requests.
    pub http: formwork_http::Client,
    /// The operator's settings.
    pub variables: Variables,
}

/// Runs deployed agents over one store. Creating one does no I/O.
pub struct Runtime {
    /// The use cases over the same store.
    pub control: Arc<Control>,
    /// The store. Prefer [`write`](Self::write).
    pub store: Arc<dyn Store>,
    /// The reading side of the store.
    pub reader: Arc<dyn Reader>,
    /// The key that the store's secrets are encrypted with.
    pub key: InstanceKey,
    /// This process, as the holder of leases.
    pub owner: OwnerId,
    /// Triggered when the process is told to stop.
    pub stopping: Shutdown,
    /// Notified after a transaction that called [`Tx::wake`](crate::Tx::wake) is committed.
    pub wake: Notify,
    /// The egress rule and the HTTP client.
    pub egress: egress::Egress,
    /// What [`models`] keeps in memory.
    pub models: models::State,
    /// What [`generation`] keeps in memory.
    pub generations: generation::State,
    /// What [`jobs`] keeps in memory.
    pub jobs: jobs::State,
    /// What [`knowledge`] keeps in memory.
    pub knowledge: knowledge::State,
    /// What [`usage`] keeps in memory.
    pub usage: usage::State,
    /// What [`conversations`] keeps in memory.
    pub conversations: conversations::State,
    pub(crate) authenticator: Authenticator,
    variables: Variables,
    /// How many tasks of [`spawn`](Self::spawn) are running.
    tasks: Arc<watch::Sender<usize>>,
    router: OnceLock<axum::Router>,
    this: Weak<Self>,
}

/// Counts a task for as long as it lives.
struct Counted(Arc<watch::Sender<usize>>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Runtime {
    /// A runtime that answers requests. It takes up queued work only in [`serve`](Self::serve).
    pub fn new(RuntimeParts { control, store, key, owner, http, variables }: RuntimeParts) -> Arc<Self> {
        let reader = store.reader();
        let directory = Arc::new(PlatformDirectory(Platform::new(store.clone(), key.clone())));
        let allowed = variables(egress::ALLOWED_HOSTS).map(Secret::into_exposed).unwrap_or_default();
        let egress = egress::Egress::new(http, &allowed, control.clone());
        Arc::new_cyclic(|this| Self {
            authenticator: Authenticator::new(reader.clone(), key.clone(), directory),
            control,
            store,
            reader,
            key,
            owner,
            stopping: Shutdown::new(),
            wake: Notify::new(),
            egress,
            models: models::State::default(),
            generations: generation::State::default(),
            jobs: jobs::State::default(),
            knowledge: knowledge::State::default(),
            usage: usage::State::default(),
            conversations: conversations::State::default(),
            variables,
            tasks: Arc::new(watch::Sender::new(0)),
            router: OnceLock::new(),
            this: this.clone(),
        })
    }

    /// Another handle of this runtime, for a task.
    pub fn handle(&self) -> Arc<Self> {
        self.this.upgrade().expect("a runtime exists only inside its Arc")
    }

    /// The options of a server that serves the runtime's routes too, for as long as the runtime lives.
    pub fn server_options(&self) -> ServerOptions {
        let extensions = Extensions::default()
            .with(Arc::new(Served(self.this.clone())))
            .expect("the runtime's fixed routes fit the server's");
        ServerOptions { extensions, ..ServerOptions::default() }
    }

    /// The whole API, for built-in tools. A request through it is not the data directory owner's.
    pub fn router(&self) -> axum::Router {
        self.router
            .get_or_init(|| formwork_server::router(self.control.clone(), self.server_options()))
            .clone()
    }

    /// An environment variable that is no secret. An empty one counts as unset.
    pub fn variable(&self, name: &str) -> Option<String> {
        self.secret_variable(name).map(Secret::into_exposed)
    }

    /// An environment variable. An empty one counts as unset.
    pub fn secret_variable(&self, name: &str) -> Option<Secret<String>> {
        (self.variables)(name).filter(|value| !value.expose().is_empty())
    }

    /// This machine's time. Leases use the store's: [`Tx::now`](crate::Tx::now).
    pub fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    /// Runs work that outlives its request. A command that serves itself waits for it before it exits.
    pub fn spawn<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.tasks.send_modify(|count| *count += 1);
        let counted = Counted(self.tasks.clone());
        tokio::spawn(async move {
            let _counted = counted;
            work.await
        })
    }

    /// Whether a task of [`spawn`](Self::spawn) is running.
    pub fn is_busy(&self) -> bool {
        *self.tasks.borrow() > 0
    }

    /// Waits until no task of [`spawn`](Self::spawn) is running.
    pub fn idle(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // The sender lives in `self`, so the channel cannot close.
            let _ = self.tasks.subscribe().wait_for(|count| *count == 0).await;
        })
    }

    /// The background work of an agent process. It never returns.
    pub fn serve(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::join!(jobs::serve(self), generation::serve(self));
            std::future::pending::<()>().await;
        })
    }

    /// Tells all work to stop, and waits up to `grace` for it.
    pub fn stop(&self, grace: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stopping.trigger();
            let _ = tokio::time::timeout(grace, self.idle()).await;
        })
    }
}
