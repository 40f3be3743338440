//! Claims, takeovers, cancellation, and what an upgrade leaves alone.

use super::id_of;
use crate::world::World;
use formwork_model::Json;
use formwork_platform::work::queue::{self, Kind};
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Makes the first request for a path hang.
fn hang_once(world: &World, path: &str) {
    let is_first = AtomicBool::new(true);
    world.provider.serve(path, move |_| {
        let seconds = if is_first.swap(false, Ordering::SeqCst) { 600 } else { 0 };
        Reply::json(200, &json!({})).after(Duration::from_secs(seconds))
    });
}

async fn queued(world: &World) -> usize {
    let mut count = 0;
    for kind in Kind::ALL {
        count += queue::earliest(&*world.runtime.reader, kind, 100).await.expect("readable").len();
    }
    count
}

async fn tools(world: &World, paths: &[&str]) -> String {
    let mut nodes = Vec::new();
    for path in paths {
        nodes.push(json!({ "id": path[1..], "type": "tool", "tool_id": world.tool_at(path).await }));
    }
    world.pipeline(nodes.into()).await
}

#[tokio::test]
async fn another_process_repeats_only_the_unfinished_node_and_under_the_same_key() {
    let first = World::new().await;
    hang_once(&first, "/b");
    let orchestration = tools(&first, &["/a", "/b", "/c"]).await;
    let waiting = first.clone();
    let started = orchestration.clone();
    let waiting = tokio::spawn(async move { waiting.start_run(&started, Json::Null, true).await });
    first.called("/b", 1).await;

    let second = World::over(first.runtime.store.clone(), first.provider.clone(), &[]).await;
    let run = second.get("/orchestration-runs").await["data"][0].clone();
    second.make_due(id_of(&run)).await;
    second.take_up_work();
    let ended = second.run_reaches(&run, "succeeded").await;
    let keys = |path| -> Vec<String> {
        first
            .provider
            .requests_to(path)
            .iter()
            .map(|seen| seen.header("idempotency-key").to_owned())
            .collect()
    };
    assert_eq!((keys("/a").len(), keys("/c").len()), (1, 1));
    assert_eq!(keys("/b"), vec![format!("{}:b:1", id_of(&run)); 2]);
    // The first process notices that its claim is gone, writes nothing, and answers with the other's result.
    assert_eq!(waiting.await.expect("no panic"), ended);
    assert_eq!(queued(&second).await, 0, "ended work leaves nothing in the queue");
}

#[tokio::test]
async fn cancelling_ends_a_run_and_its_children() {
    let world = World::new().await;
    hang_once(&world, "/slow");
    let child = tools(&world, &["/slow", "/never"]).await;
    let parent =
        world.pipeline(json!([{ "id": "a", "type": "sub_orchestration", "orchestration_id": child }])).await;
    world.take_up_work();
    let run = world.start_run(&parent, Json::Null, false).await;
    assert_eq!((&run["status"], &run["node_executions"]), (&json!("queued"), &json!([])));
    world.called("/slow", 1).await;
    world.post(&format!("/orchestration-runs/{}/cancel", id_of(&run)), Json::Null).await.ok();
    world.runtime.idle().await;
    assert_eq!(world.get("/orchestration-runs?status=cancelled").await["total"], 2);
    assert_eq!((world.provider.requests_to("/never").len(), queued(&world).await), (0, 0));
}

#[tokio::test]
async fn a_project_runs_no_more_than_its_limit_at_once() {
    let world = World::new().await;
    hang_once(&world, "/slow");
    let orchestration = tools(&world, &["/slow"]).await;
    world.take_up_work();
    let first = world.start_run(&orchestration, Json::Null, false).await;
    world.called("/slow", 1).await;
    let project = format!("/projects/{}", first["project_id"].as_str().expect("a project"));
    world.send("PATCH", &project, json!({ "max_concurrent_runs": 1 })).await.ok();
    let second = world.start_run(&orchestration, Json::Null, false).await;
    // Postponing it is the worker's answer to finding it due.
    loop {
        let entry = queue::read(&*world.runtime.reader, id_of(&second)).await.expect("readable");
        let entry = entry.filter(|entry| entry.claim.is_none()).expect("it stays queued");
        if entry.due > world.runtime.now() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    world.post(&format!("/orchestration-runs/{}/cancel", id_of(&first)), Json::Null).await.ok();
    world.run_reaches(&second, "succeeded").await;
}

#[tokio::test]
async fn a_long_delay_is_only_a_record() {
    let world = World::new().await;
    let orchestration = world.pipeline(json!([{ "id": "nap", "type": "delay", "duration": "2h" }])).await;
    let run = world.start_run(&orchestration, Json::Null, true).await;
    assert_eq!((&run["status"], world.runtime.is_busy()), (&json!("sleeping"), false));
    world.post(&format!("/orchestration-runs/{}/cancel", id_of(&run)), Json::Null).await.ok();
    assert_eq!(queued(&world).await, 0);
}

/// Migrates a webhook or trigger that release 0.1.0 stored and did not run.
async fn age(world: &World, id: &str) {
    world.migrate(id, |_| {}).await;
    let id = id.to_owned();
    world.runtime.write(move |tx| Ok(queue::remove(tx.raw, &id)?)).await.expect("written");
}

#[tokio::test]
async fn an_upgrade_starts_nothing_until_it_is_resumed() {
    let world = World::new().await;
    // The routes without the runtime are those of the earlier release.
    let router = formwork_server::local_router(
        world.runtime.control.clone(),
        formwork_server::ServerOptions::default(),
    );
    let earlier = World { router, ..world.clone() };
    let orchestration = tools(&world, &["/t"]).await;
    let hook = world.webhook_at("/hook", &["*"]).await;
    let trigger = json!({ "name": "t", "type": "schedule", "cron": "0 0 1 1 *", "target_type": "orchestration", "target_id": orchestration });
    let trigger = world.create("/triggers", trigger).await;
    age(&world, id_of(&hook)).await;
    age(&world, &trigger).await;
    let old = earlier.start_run(&orchestration, Json::Null, false).await;
    earlier.post(&format!("/triggers/{trigger}/fire"), json!({})).await.ok();
    let changed =
        world.send("PATCH", &format!("/triggers/{trigger}"), json!({ "cron": "0 0 2 1 *" })).await.ok();
    assert_eq!((&changed["paused"], queued(&world).await), (&json!(true), 0), "an update resumes nothing");

    world.take_up_work();
    world.run_reaches(&world.start_run(&orchestration, Json::Null, false).await, "succeeded").await;
    assert_eq!(world.get("/webhook-deliveries").await["total"], 0);
    let listed = world.get("/automation/paused").await;
    assert_eq!([&listed["paused"][0]["id"], &listed["paused"][1]["id"]], [&json!(trigger), &hook["id"]]);
    world
        .post("/automation/discard", json!({ "ids": [hook["id"]] }))
        .await
        .refused(404, "RESOURCE_NOT_FOUND");

    let (reader, _) = world.keyed(&["webhooks:GetWebhook"]).await;
    assert_eq!(reader.get("/automation/paused").await, json!({ "paused": [] }));
    reader.post("/automation/resume", json!({})).await.refused(403, "FORBIDDEN");
    assert_eq!(
        world.post("/automation/resume", json!({})).await.ok()["resumed"].as_array().map(Vec::len),
        Some(2)
    );
    assert_eq!((world.get("/automation/paused").await, queued(&world).await), (json!({ "paused": [] }), 1));
    assert_eq!(world.get("/trigger-firings").await["data"][0]["status"], "pending");
    assert_eq!(world.get(&format!("/orchestration-runs/{}", id_of(&old))).await["status"], "queued");

    let resumed = world.post(&format!("/orchestration-runs/{}/resume", id_of(&old)), Json::Null).await.ok();
    assert_eq!(resumed["status"], "succeeded");
    world.called("/hook", 2).await;
}
