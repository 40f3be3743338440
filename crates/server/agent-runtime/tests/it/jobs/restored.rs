//! The work that a restore pauses, and the work of a process whose key was rotated.

use super::id_of;
use crate::world::World;
use formwork_agent_runtime::egress::Outbound;
use formwork_agent_runtime::generation::fail_abandoned;
use formwork_model::{InstanceKey, Json};
use formwork_platform::records::RUNNING;
use formwork_platform::work::queue;
use formwork_scripted_provider::Reply;
use formwork_store::{InstanceRecord, ObjectChange};
use serde_json::json;
use std::time::Duration;

/// A restored server with a schedule, a delivery, a run and a firing, and their ids in that order.
async fn restored() -> (World, Vec<Json>) {
    let world = World::new().await;
    world.webhook_at("/hook", &["shop.*"]).await;
    let sale = world.pipeline(json!([{ "id": "e", "type": "emit_event", "event_type": "shop.sold" }])).await;
    world.start_run(&sale, Json::Null, true).await;
    let tool = world.tool_at("/tool").await;
    let node = json!({ "id": "t", "type": "tool", "tool_id": tool });
    let orchestration =
        world.create("/orchestrations", json!({ "name": "t", "nodes": [node], "edges": [] })).await;
    world.start_run(&orchestration, Json::Null, false).await;
    let trigger = json!({ "name": "t", "type": "schedule", "cron": "0 0 1 1 *", "target_type": "tool", "target_id": tool });
    let trigger = world.create("/triggers", trigger).await;
    world.post(&format!("/triggers/{trigger}/fire"), json!({ "wait": false })).await.ok();
    world.make_due(&trigger).await;

    let world = world.restored().await;
    world.take_up_work();
    // Work that is started afterwards runs, so the worker has passed over all that was due before it.
    let new =
        json!({ "name": "new", "nodes": [{ "id": "n", "type": "transform", "expression": 1 }], "edges": [] });
    let new = world.create("/orchestrations", new).await;
    world.run_reaches(&world.start_run(&new, Json::Null, false).await, "succeeded").await;
    world.runtime.idle().await;
    assert_eq!(calls(&world), [0, 0]);
    let listed = world.get("/automation/paused").await;
    let member = |name: &str| -> Vec<Json> {
        listed["paused"].as_array().expect("a list").iter().map(|work| work[name].clone()).collect()
    };
    assert_eq!(member("type"), ["trigger", "webhook_delivery", "orchestration_run", "trigger_firing"]);
    (world, member("id"))
}

fn calls(world: &World) -> [usize; 2] {
    ["/hook", "/tool"].map(|path| world.provider.requests_to(path).len())
}

fn path(collection: &str, id: &Json) -> String {
    format!("/{collection}/{}", id.as_str().expect("an id"))
}

/// INV-26.
#[tokio::test]
async fn restored_work_goes_on_only_when_an_admin_resumes_it() {
    let (world, ids) = restored().await;
    let (key, _) = world.keyed(&["*"]).await;
    assert_eq!(key.get("/automation/paused").await, json!({ "paused": [] }));
    for body in [json!({}), json!({ "ids": [ids[0]] })] {
        key.post("/automation/resume", body).await.refused(403, "FORBIDDEN");
    }
    key.post("/automation/discard", json!({ "all": true })).await.refused(403, "FORBIDDEN");
    let resume_run = path("orchestration-runs", &ids[2]) + "/resume";
    key.post(&resume_run, Json::Null).await.refused(409, "ORCHESTRATION_RUN_PAUSED");
    let changed = key.send("PATCH", &path("triggers", &ids[0]), json!({ "cron": "0 0 2 1 *" })).await.ok();
    assert_eq!(changed["paused"], true);

    world.post("/automation/resume", json!({ "ids": [ids[1]] })).await.ok();
    world.called("/hook", 1).await;
    assert_eq!(calls(&world), [1, 0]);
    let resumed = world.post("/automation/resume", json!({})).await.ok();
    assert_eq!(resumed["resumed"].as_array().map(Vec::len), Some(3));
    world.called("/tool", 2).await;
    let next = queue::read(&*world.runtime.reader, id_of(&changed)).await.expect("readable");
    assert!(next.expect("it is scheduled").due > world.runtime.now(), "a missed time is not made up for");
    assert_eq!(world.get("/automation/paused").await, json!({ "paused": [] }));
}

#[tokio::test]
async fn discarded_work_ends_without_running() {
    let (world, ids) = restored().await;
    world.post("/automation/discard", json!({})).await.refused(400, "VALIDATION_FAILED");
    world.post("/automation/discard", json!({ "all": true })).await.ok();
    let trigger = world.get(&path("triggers", &ids[0])).await;
    assert_eq!((&trigger["active"], &trigger["paused"]), (&json!(false), &json!(false)));
    let endings = [
        ("webhook-deliveries", "failed"),
        ("orchestration-runs", "cancelled"),
        ("trigger-firings", "failed"),
    ];
    for ((collection, status), id) in endings.into_iter().zip(&ids[1..]) {
        assert_eq!(world.get(&path(collection, id)).await["status"], status);
    }
    for id in ids.iter().filter_map(Json::as_str) {
        assert_eq!(queue::read(&*world.runtime.reader, id).await.expect("readable"), None);
    }
    assert_eq!((world.get("/automation/paused").await, calls(&world)), (json!({ "paused": [] }), [0, 0]));
}

#[tokio::test]
async fn a_restored_generation_ends_without_an_event() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    world.webhook_at("/hook", &["*"]).await;
    world.provider.respond(|_| Reply::json(200, &json!({})).after(Duration::from_secs(600)));
    let body = json!({ "messages": [{ "role": "user", "content": "hi" }] });
    world.post(&format!("/agents/{agent}/generate"), body).await.ok();
    let id = id_of(&world.get("/generations").await["data"][0]).to_owned();
    let stored = world.runtime.reader.object(&id).await.expect("readable").expect("it exists");
    assert_eq!(stored.doc["system"][RUNNING], true);

    let world = world.restored().await;
    fail_abandoned(&world.runtime, world.runtime.now().plus(3_600_000)).await.expect("swept");
    assert_eq!(world.get(&format!("/generations/{id}")).await["error"]["code"], "GENERATION_INTERRUPTED");
    assert_eq!(world.get("/webhook-deliveries").await["total"], 0);
}

#[tokio::test]
async fn a_process_that_missed_a_rotation_answers_and_sends_nothing() {
    let world = World::new().await;
    let rotated = world.runtime.write(|tx| {
        let doc = json!({ "key_id": InstanceKey::from_bytes([8; 32]).id() });
        let id = InstanceRecord::ID.to_owned();
        Ok(tx.raw.update(ObjectChange {
            id,
            expected_version: None,
            doc,
            keys: Vec::new(),
            links: Vec::new(),
        })?)
    });
    rotated.await.expect("written");
    let url = format!("{}/tool", world.provider.origin()).parse().expect("a URL");
    let sent = world.runtime.egress.send(Outbound::new(formwork_http::Method::POST, url)).await;
    assert!(sent.is_err_and(|error| error.message.contains("key was rotated")));
    assert_eq!(calls(&world), [0, 0]);
    for (method, path) in [("GET", "/projects"), ("POST", "/users/login")] {
        assert_eq!(world.send(method, path, Json::Null).await.status, 503, "{path}");
    }
    assert_eq!(world.get("/health").await["status"], "ok");
}
