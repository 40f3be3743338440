//! Firings: by hand, on a schedule and from outside.

use super::{hmac_hex, id_of};
use crate::world::{Answer, World};
use axum::http::Request;
use formwork_model::Json;
use serde_json::json;

impl World {
    pub(super) async fn trigger(
        &self,
        kind: &str,
        target_type: &str,
        target_id: &str,
        mut more: Json,
    ) -> Json {
        more["name"] = json!(formwork_platform::records::new_id("t"));
        more["type"] = json!(kind);
        more["target_type"] = json!(target_type);
        more["target_id"] = json!(target_id);
        self.post("/triggers", more).await.ok()
    }

    pub(super) async fn fire(&self, trigger: &Json, body: Json) -> Answer {
        self.post(&format!("/triggers/{}/fire", id_of(trigger)), body).await
    }

    async fn knock(&self, trigger: &Json, header: &str, value: &str, body: &str) -> Answer {
        let request = Request::post(format!("/hooks/triggers/{}", id_of(trigger))).header(header, value);
        self.answer(request.body(body.to_owned().into()).expect("a request")).await
    }
}

#[tokio::test]
async fn each_kind_of_target_gets_the_merged_input() {
    let world = World::new().await;
    let own = || json!({ "input": { "a": 1, "message": "own" } });
    let given = || json!({ "input": { "message": "given" } });
    let tool = world.trigger("manual", "tool", &world.tool_at("/t").await, own()).await;
    let fired = world.fire(&tool, given()).await.ok();
    assert_eq!(fired["result"]["output"]["body"], json!({ "a": 1, "message": "given" }), "{fired}");
    assert_eq!(world.provider.requests_to("/t")[0].header("idempotency-key"), id_of(&fired));

    let agent = world.trigger("manual", "agent", &world.agent(json!({})).await, own()).await;
    let fired = world.fire(&agent, given()).await.ok();
    assert_eq!(
        (&fired["status"], &fired["result"]["output"]),
        (&json!("succeeded"), &json!("You said: given"))
    );

    let pausing = world.pipeline(json!([{ "id": "ask", "type": "human" }])).await;
    let trigger = world.trigger("manual", "orchestration", &pausing, own()).await;
    let fired = world.fire(&trigger, json!({})).await.ok();
    assert_eq!(
        (&fired["status"], &fired["result"]["status"]),
        (&json!("succeeded"), &json!("awaiting_input"))
    );
    let run = world.get("/orchestration-runs").await["data"][0].clone();
    assert_eq!((&run["id"], &run["trigger_id"]), (&fired["result"]["result_id"], &trigger["id"]));
}

#[tokio::test]
async fn a_firing_that_could_only_fail_is_refused() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let empty = world.trigger("manual", "agent", &agent, json!({})).await;
    world.fire(&empty, json!({})).await.refused(400, "TRIGGER_INPUT_INVALID");
    world.fire(&empty, json!({ "input": [1] })).await.refused(400, "VALIDATION_FAILED");
    let off = world.trigger("manual", "agent", &agent, json!({ "active": false })).await;
    world.fire(&off, json!({})).await.refused(409, "TRIGGER_NOT_ACTIVE");
    let (creator, key) = world.keyed(&["*"]).await;
    let orphan = creator.trigger("manual", "agent", &agent, json!({ "input": { "a": 1 } })).await;
    world.send("DELETE", &format!("/api-keys/{key}"), Json::Null).await.ok();
    world.fire(&orphan, json!({})).await.refused(409, "TRIGGER_CREATOR_UNAVAILABLE");
    assert_eq!(world.get("/trigger-firings").await["total"], 0);
}

#[tokio::test]
async fn a_policy_narrows_all_that_a_firing_starts_and_a_firing_cannot_fire() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let orchestration = world.pipeline(json!([{ "id": "a", "type": "tool", "tool_id": tool }])).await;
    let policy = json!({ "policy_id": world.policy_of(&["orchestrations:StartRun"]).await });
    let narrowed = world.trigger("manual", "orchestration", &orchestration, policy).await;
    let fired = world.fire(&narrowed, json!({})).await.ok();
    assert_eq!(
        (&fired["status"], &fired["error"]["code"]),
        (&json!("failed"), &json!("FORBIDDEN")),
        "{fired}"
    );

    let inner = world.trigger("manual", "tool", &tool, json!({})).await;
    let firing = world
        .create("/tools", json!({ "name": "fire", "type": "builtin", "actions": ["fire-trigger"] }))
        .await;
    let more = json!({ "action": "fire-trigger", "input": { "trigger_id": inner["id"] } });
    let outer = world.trigger("manual", "tool", &firing, more).await;
    let fired = world.fire(&outer, json!({})).await.ok();
    assert!(fired["error"].to_string().contains("TRIGGER_RECURSION_FORBIDDEN"), "{fired}");
    assert!(world.provider.requests_to("/t").is_empty());
}

#[tokio::test]
async fn missed_times_give_one_firing_among_several_processes() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let trigger = world.trigger("schedule", "tool", &tool, json!({ "cron": "0 0 29 2 *" })).await;
    world.make_due(id_of(&trigger)).await;
    world.take_up_work();
    World::over(world.runtime.store.clone(), world.provider.clone(), &[]).await.take_up_work();
    let page = world.until("/trigger-firings", |page| page["data"][0]["status"] == "succeeded").await;
    assert_eq!((&page["total"], &page["data"][0]["source"]), (&json!(1), &json!("schedule")));
    let entry = formwork_platform::work::queue::read(&*world.runtime.reader, id_of(&trigger)).await;
    let due = entry.expect("readable").expect("it stays scheduled").due;
    assert_eq!(formwork_platform::records::iso(due), trigger["next_fire_at"]);
}

#[tokio::test]
async fn an_inbound_request_needs_its_signature_and_a_timed_one_cannot_be_replayed() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let trigger = world.trigger("webhook", "tool", &tool, json!({})).await;
    let secret = trigger["secret"].as_str().expect("a secret");
    let body = r#"{"n":1}"#;
    let plain = |body: &str| format!("sha256={}", hmac_hex(secret, body));
    let timed = |at: i64| format!("t={at},v1={}", hmac_hex(secret, &format!("{at}.{body}")));
    let v1 = "x-soat-signature";
    let v2 = "x-soat-signature-v2";
    let now = world.runtime.now().0 / 1000;

    let manual = world.trigger("manual", "tool", &tool, json!({})).await;
    world.knock(&manual, v1, &plain(body), body).await.refused(404, "RESOURCE_NOT_FOUND");
    world.knock(&trigger, v1, &plain("{}"), body).await.refused(401, "UNAUTHORIZED");
    world.knock(&trigger, v2, &timed(now - 600), body).await.refused(401, "UNAUTHORIZED");
    world.knock(&trigger, v1, &plain("{"), "{").await.refused(400, "VALIDATION_FAILED");
    assert_eq!(world.knock(&trigger, v1, "x", &" ".repeat((1 << 20) + 1)).await.status, 413);
    assert_eq!(world.knock(&trigger, v1, &plain(body), body).await.status, 202);

    let first = world.knock(&trigger, v2, &timed(now), body).await.ok();
    assert_eq!(world.knock(&trigger, v2, &timed(now), body).await.ok(), first);
    world.knock(&trigger, v1, &plain(body), body).await.refused(401, "UNAUTHORIZED");
    world.take_up_work();
    world.until("/trigger-firings?status=succeeded", |page| page["total"] == 2).await;
    assert_eq!(
        world.provider.requests_to("/t").iter().map(|seen| &*seen.text).collect::<Vec<_>>(),
        [body; 2]
    );
}
