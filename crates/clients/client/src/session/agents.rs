//! The runtime of deployed AI agents, in the server that this process hosts. Without the `agents` feature, a stub with
//! the same methods does nothing.

#[cfg(feature = "agents")]
pub(super) use present::{Agents, send_due_deliveries, start};

#[cfg(not(feature = "agents"))]
pub(super) use absent::{Agents, send_due_deliveries, start};

#[cfg(feature = "agents")]
mod present {
    use formwork_agent_runtime::{Runtime, RuntimeParts};
    use formwork_config::Environment;
    use formwork_control::Control;
    use formwork_core_model::{InstanceKey, OwnerId};
    use formwork_http::{Client, Roots};
    use formwork_store::Store;
    use std::sync::Arc;

    pub(crate) use formwork_agent_runtime::jobs::send_due_deliveries;

    pub(crate) type Agents = Arc<Runtime>;

    pub(crate) fn start(
        control: &Arc<Control>,
        store: Arc<dyn Store>,
        key: InstanceKey,
        owner: OwnerId,
    ) -> Agents {
        let environment = Environment::from_process();
        let http = Client::new(crate::settings::proxies(&environment).except_loopback(), Roots::default());
        let variables = Box::new(move |name: &str| environment.secret(environment.preferred(name)));
        Runtime::new(RuntimeParts { control: control.clone(), store, key, owner, http, variables })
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

    pub(crate) fn start(_: &Arc<Control>, _: Arc<dyn Store>, _: InstanceKey, _: OwnerId) -> Agents {
        Agents
    }

    pub(crate) async fn send_due_deliveries(_: &Agents) {}

    impl Agents {
        pub(crate) fn server_options(&self) -> ServerOptions {
            ServerOptions::default()
        }

        pub(crate) fn is_busy(&self) -> bool {
            false
        }

        pub(crate) async fn serve(&self) {
            std::future::pending::<()>().await;
        }

        pub(crate) async fn stop(&self, _grace: Duration) {}
    }
}
