//! [`Runtime`], the shared context of everything that runs agents in one process: the store, the key, outbound HTTP and
//! background tasks.

use crate::egress;
use formwork_control::{Control, PlatformDirectory};
use formwork_identity::Authenticator;
use formwork_model::{InstanceKey, Json, OwnerId, Secret, Timestamp};
use formwork_platform::Platform;
use formwork_server::{ServerOptions, Shutdown};
use formwork_store_core::{Clock as _, Reader, Store, SystemClock};
use futures_util::future::BoxFuture;
use std::any::{Any, TypeId};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

/// Reads an environment variable.
pub type Variables = Box<dyn Fn(&str) -> Option<Secret<String>> + Send + Sync>;

/// The dependencies of a [`Runtime`].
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
    pub(crate) authenticator: Authenticator,
    pub(crate) api: Api,
    states: elsa::sync::FrozenMap<TypeId, Box<dyn Any + Send + Sync>>,
    variables: Variables,
    /// How many tasks of [`spawn`](Self::spawn) are running.
    tasks: Arc<watch::Sender<usize>>,
    router: OnceLock<axum::Router>,
    this: Weak<Self>,
}

/// The whole API, which built-in tools call. It is passed in, because its routes are above the tools.
pub(crate) struct Api {
    pub(crate) options: fn(&Runtime) -> ServerOptions,
    pub(crate) document: fn() -> Json,
}

/// Counts a task for as long as it lives.
struct Counted(Arc<watch::Sender<usize>>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Runtime {
    /// Builds the runtime from its dependencies and the API that built-in tools call.
    pub(crate) fn assemble(parts: RuntimeParts, api: Api) -> Arc<Self> {
        let RuntimeParts { control, store, key, owner, http, variables } = parts;
        let reader = store.reader();
        let directory = Arc::new(PlatformDirectory(Platform::new(store.clone(), key.clone())));
        let allowed = variables(egress::ALLOWED_HOSTS).map_or_default(Secret::into_exposed);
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
            api,
            states: elsa::sync::FrozenMap::new(),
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

    /// The runtime's single value of type `T`, created on first use. Modules keep their in-memory state this way.
    pub(crate) fn state<T: Any + Default + Send + Sync>(&self) -> &T {
        let state = self.states.insert_with(TypeId::of::<T>(), || Box::new(T::default()));
        state.downcast_ref().expect("a state is stored under its own type")
    }

    /// The router of the whole API, for built-in tools. Requests through it do not get the rights of the data
    /// directory's owner.
    pub fn router(&self) -> axum::Router {
        self.router
            .get_or_init(|| formwork_server::router(self.control.clone(), (self.api.options)(self)))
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
        tokio::spawn(crate::causes::scope(crate::causes::current(), async move {
            let _counted = counted;
            work.await
        }))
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

    /// Tells all work to stop, and waits up to `grace` for it.
    pub fn stop(&self, grace: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.stopping.trigger();
            let _ = tokio::time::timeout(grace, self.idle()).await;
        })
    }
}
