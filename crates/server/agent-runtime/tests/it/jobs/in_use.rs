//! Nothing is deleted that unfinished work needs.

use super::id_of;
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

impl World {
    async fn assert_needed(&self, path: &str, by: &str) {
        let error = self.send("DELETE", path, Json::Null).await.refused(409, "STILL_REFERENCED");
        assert!(error["message"].as_str().is_some_and(|message| message.contains(by)), "{path}: {error}");
    }

    async fn remove(&self, path: &str) {
        self.send("DELETE", path, Json::Null).await.ok();
    }
}

fn template(tool: &str) -> Json {
    let nodes = json!([{ "id": "review", "type": "human" }, { "id": "send", "type": "tool", "tool_id": { "ref": tool } }]);
    json!({ "resources": {
        tool: { "type": "tool", "properties": { "name": tool, "type": "client" } },
        "Flow": { "type": "orchestration", "properties": { "name": "o", "nodes": nodes, "edges": super::chain(&nodes) } },
    } })
}

#[tokio::test]
async fn a_plan_an_update_and_a_teardown_name_the_waiting_run() {
    let world = World::new().await;
    let formation = world.create("/formations", json!({ "name": "f", "template": template("Old") })).await;
    let path = format!("/formations/{formation}");
    let flow = world.get("/orchestrations").await["data"][0].clone();
    let run = world.start_run(id_of(&flow), Json::Null, true).await;

    let plan = world
        .post("/formations/plan", json!({ "formation_id": formation, "template": template("New") }))
        .await;
    let message = plan.ok()["refusals"][0]["message"].as_str().expect("a refusal").to_owned();
    let tool = id_of(&world.get("/tools").await["data"][0]).to_owned();
    assert_eq!(
        message.replace(id_of(&run), "RUN").replace(&tool, "TOOL"),
        "`Old`: Tool 'TOOL' cannot be deleted, because unfinished work needs it: orchestration run 'RUN'. Try again when that has ended, or end a run with `formwork cancel-run`."
    );
    let update = || world.send("PUT", &path, json!({ "template": template("New") }));
    assert_eq!(update().await.refused(409, "STILL_REFERENCED")["meta"]["needed_by"], json!([run["id"]]));
    world.assert_needed(&path, id_of(&run)).await;
    assert_eq!(world.get("/orchestrations").await["data"][0], flow, "nothing was changed");

    world.post(&format!("/orchestration-runs/{}/cancel", id_of(&run)), Json::Null).await.ok();
    assert_eq!(update().await.ok()["status"], "active");
}

async fn a_run_needs_what_lies_ahead(world: World) {
    let behind = world.tool_at("/behind").await;
    let ahead = world.tool_at("/ahead").await;
    let agent = world.agent(json!({ "tool_bindings": [{ "tool_id": ahead }] })).await;
    let child = world.pipeline(json!([{ "id": "a", "type": "agent", "agent_id": agent }])).await;
    let nodes = json!([
        { "id": "a", "type": "tool", "tool_id": behind },
        { "id": "b", "type": "human" },
        { "id": "c", "type": "sub_orchestration", "orchestration_id": child },
    ]);
    let flow = format!("/orchestrations/{}", world.pipeline(nodes).await);
    let run = world.start_run(&flow["/orchestrations/".len()..], Json::Null, true).await;
    world.send("PATCH", &flow, json!({ "nodes": [], "edges": [] })).await.ok();
    for path in
        [flow, format!("/orchestrations/{child}"), format!("/agents/{agent}"), format!("/tools/{ahead}")]
    {
        world.assert_needed(&path, id_of(&run)).await;
    }
    world.remove(&format!("/tools/{behind}")).await;
}

#[tokio::test]
async fn a_run_needs_what_lies_ahead_in_its_own_version() {
    a_run_needs_what_lies_ahead(World::new().await).await;
    if let Some(world) = World::on_postgres().await {
        a_run_needs_what_lies_ahead(world).await;
    }
}

#[tokio::test]
async fn generations_approvals_evals_and_firings_keep_what_they_need() {
    let world = World::new().await;
    let client = world.create("/tools", json!({ "name": "ask", "type": "client" })).await;
    let pay = world.guarded_pay("C").await;
    world.provider.respond(|seen| {
        Reply::call(if seen.body.to_string().contains("\"ask\"") { "ask" } else { "pay" }, json!({}))
    });
    let asker = world.agent(json!({ "tool_bindings": [{ "tool_id": client }] })).await;
    let paused = world.ask(&asker, "Go").await.ok();
    world.send("PATCH", &format!("/agents/{asker}"), json!({ "tool_bindings": [] })).await.ok();
    world.assert_needed(&format!("/tools/{client}"), id_of(&paused)).await;

    let payer = world.agent(json!({ "tool_bindings": [{ "tool_id": pay }] })).await;
    world.ask(&payer, "Go").await.ok();
    world.assert_needed(&format!("/tools/{pay}"), id_of(&world.get("/approvals").await["data"][0])).await;

    let dataset = world.create("/datasets", json!({ "name": "d" })).await;
    let item = json!({ "input": [{ "role": "user", "content": "Hi" }] });
    world.create(&format!("/datasets/{dataset}/items"), item).await;
    let eval = json!({ "name": "e", "agent_id": asker, "dataset_id": dataset, "scorers": [{ "type": "exact_match" }] });
    let eval = world.create("/evals", eval).await;
    let run = world.create(&format!("/evals/{eval}/runs"), json!({})).await;
    world.assert_needed(&format!("/datasets/{dataset}"), &run).await;
    world.post(&format!("/evals/{eval}/runs/{run}/cancel"), Json::Null).await.ok();
    world.remove(&format!("/datasets/{dataset}")).await;

    let target = world.tool_at("/target").await;
    let trigger = json!({ "name": "t", "type": "manual", "target_type": "tool", "target_id": target });
    let trigger = world.create("/triggers", trigger).await;
    let firing = world.create(&format!("/triggers/{trigger}/fire"), json!({ "wait": false })).await;
    world.assert_needed(&format!("/tools/{target}"), &firing).await;
    world.assert_needed(&format!("/triggers/{trigger}"), &firing).await;
}

#[tokio::test]
async fn a_waiting_run_of_an_earlier_release_is_found_after_the_migration() {
    let world = World::new().await;
    let flow = world.pipeline(json!([{ "id": "a", "type": "human" }])).await;
    let run = world.start_run(&flow, Json::Null, true).await;
    world.migrate(id_of(&run), |_| {}).await;
    world.assert_needed(&format!("/orchestrations/{flow}"), id_of(&run)).await;
}

#[tokio::test]
async fn an_open_task_keeps_what_its_version_of_the_workflow_dispatches_to() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let states = |work: Json| json!([{ "name": "new", "initial": true }, work]);
    let dispatching =
        json!({ "name": "work", "on_enter": { "dispatch": { "kind": "agent", "agent_id": agent } } });
    let transitions = json!([{ "name": "go", "from": ["new"], "to": "work" }]);
    let workflow = json!({ "name": "w", "states": states(dispatching), "transitions": transitions });
    let workflow = world.create("/workflows", workflow).await;
    let task = world.create("/tasks", json!({ "workflow_id": workflow })).await;
    let without = json!({ "states": states(json!({ "name": "work" })) });
    world.send("PATCH", &format!("/workflows/{workflow}"), without).await.ok();
    world.assert_needed(&format!("/agents/{agent}"), &task).await;
}
