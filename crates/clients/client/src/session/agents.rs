//! The runtime of deployed AI agents, in the server that this process hosts. Without the `agents` feature, a stub with
//! the same methods does nothing.

#[cfg(feature = "agents")]
pub(super) use present::Agents;

#[cfg(not(feature = "agents"))]
pub(super) use absent::Agents;

#[cfg(feature = "agents")]
mod present {
    use formwork_agent_runtime::{Runtime, RuntimeParts, jobs};
    use formwork_config::Environment;
    use formwork_control::Control;
    use formwork_core_model::{InstanceKey, OwnerId};
    use formwork_http::{Client, Roots};
    use formwork_server::ServerOptions;
    use formwork_store::Store;
    use std::sync::Arc;
    use std::time::Duration;

    pub(crate) struct Agents(Arc<Runtime>);

    impl Agents {
        pub(crate) fn new(
            control: &Arc<Control>,
            store: Arc<dyn Store>,
            key: InstanceKey,
            owner: OwnerId,
        ) -> Self {
            let environment = Environment::from_process();
            let http =
                Client::new(crate::settings::proxies(&environment).except_loopback(), Roots::default());
            let variables = Box::new(move |name: &str| environment.secret(environment.preferred(name)));
            Self(Runtime::new(RuntimeParts { control: control.clone(), store, key, owner, http, variables }))
        }

        /// The server's options with this runtime's parts filled in.
        pub(crate) fn server_options(&self) -> ServerOptions {
            self.0.server_options()
        }

        /// Whether work that a request started is still running.
        pub(crate) fn is_busy(&self) -> bool {
            self.0.is_busy()
        }

        /// Processes queued work, and never returns.
        pub(crate) async fn serve(&self) {
            self.0.serve().await;
        }

        /// Makes one attempt at the webhook deliveries that a command caused.
        pub(crate) async fn send_deliveries(&self) {
            jobs::send_due_deliveries(&self.0).await;
        }

        pub(crate) async fn stop(&self, grace: Duration) {
            self.0.stop(grace).await;
        }
    }
}

#[cfg(not(feature = "agents"))]
#[allow(clippy::unused_self, clippy::unused_async, reason = "the same methods as with the feature")]
mod absent {
    use formwork_control::Control;
    use formwork_core_model::{InstanceKey, OwnerId};
    use formwork_server::ServerOptions;
    use formwork_store::Store;
    use std::sync::Arc;
    use std::time::Duration;

    pub(crate) struct Agents;

    impl Agents {
        pub(crate) fn new(_: &Arc<Control>, _: Arc<dyn Store>, _: InstanceKey, _: OwnerId) -> Self {
            Self
        }

        pub(crate) fn server_options(&self) -> ServerOptions {
            ServerOptions::default()
        }

        pub(crate) fn is_busy(&self) -> bool {
            false
        }

        pub(crate) async fn serve(&self) {
            std::future::pending::<()>().await;
        }

        pub(crate) async fn send_deliveries(&self) {}

        pub(crate) async fn stop(&self, _grace: Duration) {}
    }
}
