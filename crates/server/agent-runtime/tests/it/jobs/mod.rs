//! Durable work: runs, evals, triggers and webhooks.

mod approvals;
mod durability;
mod evals;
mod events;
mod in_use;
mod ingestions;
mod notifications;
mod orchestrations;
mod restored;
mod tasks;
mod triggers;
mod webhooks;

use crate::world::World;
use formwork_model::Json;
use formwork_platform::work::queue;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::json;

fn id_of(value: &Json) -> &str {
    value["id"].as_str().expect("an id")
}

fn hmac_hex(secret: &str, text: &str) -> String {
    let mut mac = Hmac::<sha2::Sha256>::new_from_slice(secret.as_bytes()).expect("a key");
    mac.update(text.as_bytes());
    formwork_secret::hex(&mac.finalize().into_bytes())
}

/// Edges that run the nodes one after another.
fn chain(nodes: &Json) -> Json {
    let nodes = nodes.as_array().expect("nodes");
    nodes.windows(2).map(|pair| json!({ "from": pair[0]["id"], "to": pair[1]["id"] })).collect()
}

impl World {
    /// Makes this process an agent process, until the test ends.
    fn take_up_work(&self) {
        let runtime = self.runtime.clone();
        tokio::spawn(async move { runtime.serve().await });
    }

    /// Makes a record's queue entry due and unclaimed, as when its time has come or its lease has run out.
    async fn make_due(&self, id: &str) {
        let id = id.to_owned();
        let written = self.runtime.write(move |tx| {
            let entry = queue::get(tx.raw, &id)?.expect("it is queued");
            tx.wake();
            Ok(queue::put(tx.raw, entry.kind, &id, formwork_model::Timestamp(1))?)
        });
        written.await.expect("written");
    }

    /// A tool that posts to a path of the scripted provider.
    async fn tool_at(&self, path: &str) -> String {
        let url = format!("{}{path}", self.provider.origin());
        self.create("/tools", json!({ "name": path.trim_start_matches('/'), "execute": { "url": url } }))
            .await
    }

    /// An orchestration whose nodes run one after another.
    async fn pipeline(&self, nodes: Json) -> String {
        self.create("/orchestrations", json!({ "name": "o", "edges": chain(&nodes), "nodes": nodes })).await
    }

    async fn start_run(&self, orchestration: &str, input: Json, wait: bool) -> Json {
        let body = json!({ "orchestration_id": orchestration, "input": input, "wait": wait });
        self.post("/orchestration-runs", body).await.ok()
    }

    async fn run_reaches(&self, run: &Json, status: &str) -> Json {
        self.until(&format!("/orchestration-runs/{}", id_of(run)), |run| run["status"] == status).await
    }

    /// A webhook at a path of the scripted provider, with its secret.
    async fn webhook_at(&self, path: &str, events: &[&str]) -> Json {
        let url = format!("{}{path}", self.provider.origin());
        self.post("/webhooks", json!({ "name": "w", "url": url, "events": events })).await.ok()
    }

    /// A policy that allows these actions on everything.
    async fn policy_of(&self, actions: &[&str]) -> String {
        let statement = json!({ "effect": "Allow", "action": actions, "resource": ["*"] });
        self.create(
            "/policies",
            json!({ "name": actions.join(" "), "document": { "statement": [statement] } }),
        )
        .await
    }

    /// The same server with a new API key that may do these actions, and the key's id.
    async fn keyed(&self, actions: &[&str]) -> (Self, String) {
        let body = json!({ "name": "k", "policy_ids": [self.policy_of(actions).await] });
        let key = self.post("/api-keys", body).await.ok();
        (self.bearing(key["key"].as_str().expect("a key")), id_of(&key).to_owned())
    }

    /// Waits until a path of the scripted provider has had so many requests.
    async fn called(&self, path: &str, times: usize) {
        self.until("/projects", |_| self.provider.requests_to(path).len() >= times).await;
    }
}
