//! `/ready`, and who may read `/metrics`.

use crate::people::allow;
use crate::world::World;
use formwork_control::InstanceMetrics;
use formwork_server::{OpenRequest, RequestMonitor, ServerOptions};
use formwork_store::Fault;
use serde_json::json;
use std::sync::Arc;

/// Shows the ledger's unfinished operations, and nothing else.
#[derive(Debug)]
struct Unfinished;

impl RequestMonitor for Unfinished {
    fn arrived(&self, _: &str, _: &str, _: Option<&str>) -> Box<dyn OpenRequest> {
        Box::new(Self)
    }

    fn metrics(&self, instance_metrics: &InstanceMetrics) -> String {
        format!("{} unfinished, {} here", instance_metrics.unfinished, instance_metrics.running)
    }
}

impl OpenRequest for Unfinished {
    fn traceparent(&self) -> Option<String> {
        None
    }

    fn answered(self: Box<Self>, _: u16) {}
}

fn monitored() -> ServerOptions {
    ServerOptions { monitor: Some(Arc::new(Unfinished)), ..ServerOptions::default() }
}

#[tokio::test]
async fn a_server_is_ready_until_its_store_fails_or_it_stops() {
    let world = World::new().await;
    assert_eq!(world.bearing("").get("/ready").await.body, json!({ "status": "ready" }));
    world.store.fail_next(Fault::Torn);
    world.post("/projects", json!({ "name": "p" })).await;
    assert_eq!(world.bearing("").get("/ready").await.status, 503);
    assert_eq!(world.bearing("").get("/health").await.status, 200);

    let options = ServerOptions::default();
    options.shutdown.trigger();
    assert_eq!(World::with(options).await.get("/ready").await.message(), "The server is stopping");
}

#[tokio::test]
async fn metrics_need_their_permission_in_the_default_project() {
    let world = World::with(monitored()).await;
    let scraper = world.person("scraper", &[allow(&["metrics:GetMetrics"], &["*"])]).await;
    assert_eq!(scraper.world.get("/metrics").await.status, 200);
    let deployer = world.person("deployer", &[allow(&["stacks:*"], &["*"])]).await;
    assert_eq!(deployer.world.get("/metrics").await.outcome(), (403, "FORBIDDEN"));
    let (_, tenant) = world.scoped("tenant").await;
    assert_eq!(tenant.get("/metrics").await.outcome(), (403, "FORBIDDEN"));
}

#[tokio::test]
async fn metrics_show_the_operations_of_other_processes() {
    let (world, _) = World::interrupted(monitored()).await;
    assert_eq!(world.get("/metrics").await.text, "1 unfinished, 0 here");
}
