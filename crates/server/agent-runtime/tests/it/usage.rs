//! Usage events, prices and quotas. Each scripted answer has 10 input tokens, 4 cached ones and 5 of output.

use crate::knowledge::key_with;
use crate::world::World;
use formwork_model::Json;
use serde_json::json;

fn price(component: &str, unit_price: f64) -> Json {
    json!({ "provider": "custom", "model": "small", "component": component, "unit": "token", "unit_price": unit_price })
}

fn quota(scope: &str, metric: &str, limit: u32) -> Json {
    json!({ "scope": scope, "metric": metric, "limit": limit, "window": "calendar_month" })
}

#[tokio::test]
async fn a_call_costs_what_the_nearest_price_said_at_its_time() {
    let Some(world) = World::on_postgres().await else { return };
    let provider = world.ai_provider().await;
    let agent = world.agent(json!({ "ai_provider_id": provider })).await;
    let cost = async || {
        let generation = world.ask(&agent, "hi").await.ok();
        let id = generation["id"].as_str().expect("an id");
        world.get(&format!("/usage/receipt?generation_id={id}")).await["total_cost_usd"].clone()
    };
    assert_eq!(cost().await, Json::Null);
    let mut future = price("input_tokens", 99.0);
    future["effective_from"] = json!("2999-01-01T00:00:00Z");
    let book = json!({ "prices": [price("input_tokens", 1.0), price("output_tokens", 2.0), future] });
    world.send("PUT", "/usage/prices", book.clone()).await.ok();
    assert_eq!(cost().await, 24.0, "cached tokens cost what input does");
    world.create("/project-prices", price("cached_tokens", 0.5)).await;
    world.create("/project-prices", price("output_tokens", 4.0)).await;
    assert_eq!(cost().await, 32.0);
    let own = json!({ "prices": [price("output_tokens", 8.0)] });
    world.send("PUT", &format!("/ai-providers/{provider}/prices"), own).await.ok();
    assert_eq!(cost().await, 52.0);

    let sum = world.get("/usage?group_by=agent").await;
    let group = &sum["groups"][0];
    assert_eq!(
        json!([
            group["key"],
            group["input_tokens"],
            group["cached_tokens"],
            group["output_tokens"],
            sum["totals"]["cost_usd"]
        ]),
        json!([agent, 40, 16, 20, 108.0])
    );
    assert_eq!(world.get("/usage?from=2999-01-01").await["groups"], json!([]));
    let meters = world.get(&format!("/usage/meters?agent_id={agent}&limit=2&offset=1")).await;
    assert_eq!(
        json!([meters["total"], meters["data"][0]["cost_usd"], meters["data"][1]["cost_usd"]]),
        json!([4, 32.0, 24.0])
    );

    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["agents:*"] }])).await;
    assert_eq!(key.get("/usage/meters").await["total"], 0);
    key.send("GET", "/usage", Json::Null).await.refused(403, "FORBIDDEN");
    key.send("PUT", "/usage/prices", book).await.refused(403, "FORBIDDEN");
}

#[tokio::test]
async fn a_token_quota_counts_earlier_use_and_stops_the_next_generation() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let hook = json!({ "name": "w", "url": format!("{}/hook", world.provider.origin()), "events": ["quota.exceeded"] });
    let hook = world.create("/webhooks", hook).await;
    world.ask(&agent, "one").await.ok();
    let id = world.create("/quotas", quota("project", "tokens", 30)).await;
    world.ask(&agent, "two").await.ok();
    let refused = world.ask(&agent, "three").await;
    assert!(refused.headers.contains_key("retry-after"));
    assert_eq!(refused.refused(429, "QUOTA_EXCEEDED")["meta"]["quota_id"], json!(id));
    assert_eq!(world.provider.model_calls().len(), 2);
    let path = format!("/quotas/{id}");
    assert_eq!(world.get(&path).await["current_usage"], 38);
    world.send("PATCH", &path, json!({ "mode": "monitor" })).await.ok();
    world.ask(&agent, "four").await.ok();
    assert_eq!(world.get(&format!("/webhook-deliveries?webhook_id={hook}")).await["total"], 1);
}

#[tokio::test]
async fn each_actor_has_a_budget_of_its_own() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    world.create("/quotas", quota("actor", "tokens", 10)).await;
    for name in ["Ada", "Bob"] {
        let actor = world.create("/actors", json!({ "name": name })).await;
        let session = world.create("/sessions", json!({ "agent_id": agent, "actor_id": actor })).await;
        world.create(&format!("/sessions/{session}/messages"), json!({ "message": "hi" })).await;
        let path = format!("/sessions/{session}/generate?wait=true");
        world.post(&path, json!({})).await.ok();
        world.post(&path, json!({})).await.refused(429, "QUOTA_EXCEEDED");
    }
    world.ask(&agent, "no actor").await.ok();
}

#[tokio::test]
async fn a_cost_cap_over_unpriced_use_refuses_unless_told_otherwise() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let id = world.create("/quotas", quota("project", "cost_usd", 5)).await;
    world.ask(&agent, "one").await.ok();
    world.ask(&agent, "two").await.refused(409, "QUOTA_UNENFORCEABLE");
    world.send("PATCH", &format!("/quotas/{id}"), json!({ "on_unpriced": "allow" })).await.ok();
    world.ask(&agent, "three").await.ok();
}

#[tokio::test]
async fn a_request_quota_counts_keys_and_no_logins() {
    let world = World::new().await;
    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["*"] }])).await;
    let id = world.create("/quotas", quota("project", "requests", 2)).await;
    key.get("/agents").await;
    key.get("/agents").await;
    key.send("GET", "/agents", Json::Null).await.refused(429, "QUOTA_EXCEEDED");
    assert_eq!(world.get("/quotas").await["data"][0]["current_usage"], 2);
    world.send("DELETE", &format!("/quotas/{id}"), Json::Null).await.ok();
    key.get("/agents").await;
}

#[tokio::test]
async fn unpriced_use_is_one_exception_until_it_is_resolved() {
    let Some(world) = World::on_postgres().await else { return };
    let agent = world.agent(json!({})).await;
    let hook = json!({ "name": "w", "url": world.provider.origin(), "events": ["exceptions.created"] });
    let hook = world.create("/webhooks", hook).await;
    world.create("/quotas", quota("project", "cost_usd", 5)).await;
    for _ in 0..3 {
        world.ask(&agent, "hi").await;
    }
    let open = world.get("/exceptions?kind=quota_unpriced&status=open").await;
    assert_eq!(json!([open["total"], open["data"][0]["occurrence_count"]]), json!([1, 2]));
    let resolve = format!("/exceptions/{}/resolve", open["data"][0]["id"].as_str().expect("an id"));
    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["agents:*"] }])).await;
    assert_eq!(key.get("/exceptions").await["total"], 0);
    key.post(&resolve, json!({})).await.refused(403, "FORBIDDEN");
    assert_eq!(world.post(&resolve, json!({ "note": "Priced" })).await.ok()["resolution_note"], "Priced");
    world.post(&resolve, json!({})).await.refused(409, "EXCEPTION_ALREADY_RESOLVED");
    world.ask(&agent, "hi").await;
    assert_eq!(world.get(&format!("/webhook-deliveries?webhook_id={hook}")).await["total"], 2);
}

#[tokio::test]
async fn a_threshold_and_a_monitored_quota_report_once_and_refuse_nothing() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let hook = json!({ "name": "w", "url": world.provider.origin(), "events": ["usage.threshold_crossed"] });
    let sent = format!("/webhook-deliveries?webhook_id={}", world.create("/webhooks", hook).await);
    let threshold =
        |level: i32| json!({ "metric": "tokens", "window": "calendar_month", "threshold": level });
    world.post("/usage/thresholds", threshold(0)).await.refused(400, "VALIDATION_FAILED");
    let id = world.create("/usage/thresholds", threshold(30)).await;
    let mut monitored = quota("project", "tokens", 1);
    monitored["mode"] = json!("monitor");
    let monitored = world.create("/quotas", monitored).await;
    for expected in [0, 1, 1] {
        world.ask(&agent, "hi").await.ok();
        assert_eq!(world.get(&sent).await["total"], expected);
    }
    let breaches = world.get("/audit-log?action=quotas:MonitorBreach").await;
    assert_eq!(json!([breaches["total"], breaches["data"][0]["resource_public_id"]]), json!([1, monitored]));
    let key = key_with(&world, json!([{ "effect": "Allow", "action": ["usage:ListThresholds"] }])).await;
    let path = format!("/usage/thresholds/{id}");
    assert_eq!(key.get("/usage/thresholds").await["total"], 1);
    key.send("DELETE", &path, Json::Null).await.refused(403, "FORBIDDEN");
    world.send("DELETE", &path, Json::Null).await.ok();
    assert_eq!(key.get("/usage/thresholds").await["total"], 0);
}

#[tokio::test]
async fn the_price_book_needs_no_grant_but_can_be_denied() {
    let world = World::new().await;
    let allow = json!({ "effect": "Allow", "action": ["agents:*"] });
    let key = key_with(&world, json!([allow])).await;
    assert_eq!(key.get("/usage/prices").await["prices"], json!([]));
    let key = key_with(&world, json!([allow, { "effect": "Deny", "action": ["usage:GetPriceBook"] }])).await;
    key.send("GET", "/usage/prices", Json::Null).await.refused(403, "FORBIDDEN");
}
