//! Deliveries: what is sent, how often, and to whom.

use super::{hmac_hex, id_of};
use crate::world::World;
use formwork_agent_runtime::jobs::send_due_deliveries;
use formwork_model::Json;
use formwork_platform::work::queue::{self, Kind};
use formwork_scripted_provider::{Provider, Reply};
use formwork_store::{MemOptions, MemStore};
use formwork_store_core::ListQuery;
use serde_json::json;
use std::sync::Arc;

impl World {
    /// Runs an orchestration that emits `shop.sold`.
    async fn sell(&self, n: u64) -> Json {
        let node = json!({ "id": "e", "type": "emit_event", "event_type": "shop.sold", "input_mapping": { "n": n } });
        self.start_run(&self.pipeline(json!([node])).await, Json::Null, true).await
    }

    /// The newest delivery of a webhook, once it is no longer pending.
    async fn settled_delivery(&self, webhook: &Json) -> Json {
        let path = format!("/webhook-deliveries?webhook_id={}", id_of(webhook));
        self.until(&path, |page| page["data"][0]["status"] != "pending").await["data"][0].clone()
    }
}

#[tokio::test]
async fn a_delivery_is_stored_with_its_cause_and_signed_both_ways() {
    let world = World::new().await;
    let webhook = world.webhook_at("/hook", &["shop.*"]).await;
    let run = world.sell(1).await;
    let stored = world.get("/webhook-deliveries").await;
    assert_eq!((&stored["total"], &stored["data"][0]["status"]), (&json!(1), &json!("pending")));

    world.take_up_work();
    let delivery = world.settled_delivery(&webhook).await;
    assert_eq!(
        (&delivery["status"], &delivery["status_code"], &delivery["attempts"]),
        (&json!("success"), &json!(200), &json!(1))
    );
    let seen = &world.provider.requests_to("/hook")[0];
    let secret = webhook["secret"].as_str().expect("a secret");
    assert_eq!(seen.body, delivery["payload"]);
    assert_eq!((&seen.body["resource_id"], &seen.body["data"]), (&run["id"], &json!({ "n": 1 })));
    assert_eq!(
        (seen.header("x-soat-event"), seen.header("x-soat-delivery")),
        ("shop.sold", id_of(&delivery))
    );
    assert_eq!(seen.header("x-soat-signature"), format!("sha256={}", hmac_hex(secret, &seen.text)));
    let (time, digest) = seen.header("x-soat-signature-v2")[2..].split_once(",v1=").expect("two parts");
    assert_eq!(digest, hmac_hex(secret, &format!("{time}.{}", seen.text)));
}

#[tokio::test]
async fn twelve_attempts_then_a_redelivery_and_no_redirect_is_followed() {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let short_pauses = [("FORMWORK_TEST_WEBHOOK_PAUSE_MS", "20")];
    let world = World::over(store, Arc::new(Provider::start()), &short_pauses).await;
    world.provider.serve("/hook", |_| Reply::raw(302, "moved").header("location", "/elsewhere"));
    let webhook = world.webhook_at("/hook", &["shop.sold"]).await;
    world.take_up_work();
    world.sell(1).await;
    let failed = world.settled_delivery(&webhook).await;
    assert_eq!(
        (&failed["status"], &failed["attempts"], &failed["response_body"]),
        (&json!("failed"), &json!(12), &json!("moved"))
    );
    assert_eq!(world.provider.requests().len(), 12);

    world.provider.serve("/hook", |_| Reply::raw(204, ""));
    let again = world.post(&format!("/webhook-deliveries/{}/redeliver", id_of(&failed)), Json::Null).await;
    assert_eq!((again.status, &again.body["payload"]), (202, &failed["payload"]));
    let delivered = world.settled_delivery(&webhook).await;
    assert_eq!((&delivered["id"], &delivered["status"]), (&again.body["id"], &json!("success")));
}

#[tokio::test]
async fn a_failed_delivery_waits_in_the_store_for_ever_longer_and_holds_up_no_other() {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let world = World::over(store.clone(), Arc::new(Provider::start()), &[]).await;
    world.provider.serve("/down", |_| Reply::raw(503, "later"));
    let webhook = world.webhook_at("/down", &["shop.sold"]).await;
    world.sell(1).await;
    let deliveries = format!("/webhook-deliveries?webhook_id={}", id_of(&webhook));
    let id = id_of(&world.get(&deliveries).await["data"][0]).to_owned();
    for _ in 0..9 {
        world.make_due(&id).await;
        send_due_deliveries(&world.runtime).await;
    }
    let waiting = world.get(&deliveries).await["data"][0].clone();
    assert_eq!(json!([waiting["status"], waiting["attempts"]]), json!(["pending", 9]));
    let retries = queue::earliest(&*world.runtime.reader, Kind::DeliveryRetry, 2).await.expect("readable");
    assert!(retries[0].0.since(world.runtime.now()) > 3_600_000, "{retries:?}");
    assert_eq!(queue::earliest(&*world.runtime.reader, Kind::Delivery, 1).await.expect("readable"), []);

    let restarted = World::over(store, world.provider.clone(), &[]).await;
    restarted.provider.serve("/down", |_| Reply::raw(200, ""));
    restarted.make_due(&id).await;
    restarted.take_up_work();
    assert_eq!(restarted.settled_delivery(&webhook).await["status"], "success");
}

#[tokio::test]
async fn the_url_of_slack_is_secret_also_if_an_earlier_release_stored_it() {
    const TOKEN: &str = "xQ7rT2mK9vB4";
    let world = World::new().await;
    let path = format!("/services/{TOKEN}");
    world.provider.serve(&path, |_| Reply::raw(200, format!("no channel for {TOKEN}")));
    let url = format!("{}{path}", world.provider.origin());
    let properties =
        json!({ "name": "w", "url": { "param": "Url" }, "events": ["shop.sold"], "format": "slack" });
    let template = json!({
        "parameters": { "Url": { "type": "string" } },
        "resources": { "Chat": { "type": "webhook", "properties": properties } },
    });
    let parameters = json!({ "Url": url });
    let formation = json!({ "name": "s", "template": template, "parameters": parameters });
    let formation = world.post("/formations", formation).await.ok();
    let again = json!({ "template": template, "parameters": parameters, "formation_id": formation["id"] });
    let plan = world.post("/formations/plan", again).await.ok();
    assert_eq!(plan["changes"][0]["action"], "no-op");

    let earlier = world.webhook_at(&path, &["shop.sold"]).await;
    world
        .migrate(id_of(&earlier), |doc| {
            doc["properties"]["format"] = json!("slack");
            doc["system"]["live"] = json!(true);
        })
        .await;
    let listed = world.get("/webhooks").await;

    world.take_up_work();
    world.sell(1).await;
    let delivery = world.settled_delivery(&earlier).await;
    assert_eq!(delivery["status"], "success");
    world.called(&path, 2).await;
    let stored = world.runtime.reader.objects(&ListQuery::of_type("webhook")).await.expect("readable");
    let stored: Vec<Json> = stored.items.into_iter().map(|webhook| webhook.doc).collect();
    for shown in [formation, plan, listed, delivery, json!(stored), world.get("/audit").await] {
        assert!(!shown.to_string().contains(TOKEN), "{shown}");
    }
}

#[tokio::test]
async fn an_address_that_is_not_allowed_gets_nothing() {
    let world = World::new().await;
    let other = Provider::start();
    let webhook = json!({ "name": "w", "url": other.origin(), "events": ["shop.sold"] });
    let webhook = world.post("/webhooks", webhook).await.ok();
    world.take_up_work();
    world.sell(1).await;
    let delivery = world.settled_delivery(&webhook).await;
    assert!(
        delivery["response_body"].as_str().is_some_and(|body| body.starts_with("TOOL_EGRESS_BLOCKED")),
        "{delivery}"
    );
    assert!(other.requests().is_empty());
}

#[tokio::test]
async fn patterns_activity_and_a_policy_decide_who_is_told_and_the_newest_is_listed_first() {
    let world = World::new().await;
    let all = world.webhook_at("/all", &["*"]).await;
    world.webhook_at("/other", &["shops.*"]).await;
    let only_agents =
        json!({ "statement": [{ "effect": "Allow", "action": ["*"], "resource": ["srn:*:agent:*"] }] });
    let policy = world.create("/policies", json!({ "name": "p", "document": only_agents })).await;
    for change in [json!({ "active": false }), json!({ "policy_id": policy })] {
        let webhook = world.webhook_at("/silent", &["*"]).await;
        world.send("PUT", &format!("/webhooks/{}", id_of(&webhook)), change).await.ok();
    }
    world.sell(1).await;
    for (query, expected) in [
        ("limit=2", &["orchestration_runs.succeeded", "shop.sold"][..]),
        ("limit=2&offset=2", &["orchestration_runs.started"]),
        ("offset=3", &[]),
    ] {
        let page = world.get(&format!("/webhook-deliveries?{query}")).await;
        let events: Vec<&Json> =
            page["data"].as_array().expect("a page").iter().map(|delivery| &delivery["event_type"]).collect();
        assert_eq!(json!([events, page["total"]]), json!([expected, 3]), "{query}");
    }
    world.send("DELETE", &format!("/webhooks/{}", id_of(&all)), Json::Null).await.ok();
    assert_eq!(world.get("/webhook-deliveries").await["total"], 0);
}
