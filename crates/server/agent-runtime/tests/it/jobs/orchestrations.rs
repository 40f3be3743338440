//! What each type of node does, and who a run acts as.

use super::id_of;
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};

fn statuses(run: &Json) -> Vec<String> {
    let executions = run["node_executions"].as_array().expect("executions").iter();
    executions
        .map(|execution| format!("{} {}", execution["node_id"], execution["status"]).replace('"', ""))
        .collect()
}

#[tokio::test]
async fn a_condition_picks_a_branch_and_a_tool_gets_its_key_and_the_context() {
    let world = World::new().await;
    let tool = world.tool_at("/charge").await;
    let nodes = json!([
        { "id": "big", "type": "condition", "expression": { ">": [{ "var": "input.amount" }, 100] } },
        { "id": "ask", "type": "human" },
        { "id": "pay", "type": "tool", "tool_id": tool, "input_mapping": { "sumDue": { "var": "input.amount" } },
          "state_mapping": { "state.paid.sum": { "var": "output.body.sumDue" } } },
    ]);
    let edges = json!([{ "from": "big", "to": "ask", "condition": "true" }, { "from": "big", "to": "pay", "condition": "false" }]);
    let orchestration =
        world.create("/orchestrations", json!({ "name": "o", "nodes": nodes, "edges": edges })).await;
    let body = json!({ "orchestration_id": orchestration, "input": { "amount": 7 }, "tool_context": { "tenant": "t1" }, "wait": true });
    let run = world.post("/orchestration-runs", body).await.ok();
    assert_eq!((&run["status"], &run["state"]["paid"]), (&json!("succeeded"), &json!({ "sum": 7 })), "{run}");
    assert_eq!(statuses(&run), ["big completed", "pay completed", "ask skipped"]);
    assert_eq!(run["output"], json!({ "pay": run["artifacts"]["pay"] }));
    let seen = &world.provider.requests_to("/charge")[0];
    assert_eq!(seen.header("idempotency-key"), format!("{}:pay:1", id_of(&run)));
    assert_eq!(seen.header("x-soat-context-tenant"), "t1");
}

#[tokio::test]
async fn a_waiting_run_keeps_its_version_and_takes_one_answer() {
    let world = World::new().await;
    let nodes = |word: &str| {
        json!([
            { "id": "ask", "type": "human", "prompt": "OK?" },
            { "id": "end", "type": "transform", "expression": { "cat": [word, { "var": "nodes.ask.say" }] } },
        ])
    };
    let orchestration = world.pipeline(nodes("old ")).await;
    let run = world.start_run(&orchestration, Json::Null, true).await;
    assert_eq!((&run["status"], &run["active_nodes"]), (&json!("awaiting_input"), &json!(["ask"])));
    world
        .send("PATCH", &format!("/orchestrations/{orchestration}"), json!({ "nodes": nodes("new ") }))
        .await
        .ok();
    let path = format!("/orchestration-runs/{}/human-input", id_of(&run));
    world.post(&path, json!({ "node_id": "end" })).await.refused(400, "ORCHESTRATION_HUMAN_NODE_MISMATCH");
    let (reader, _) = world.keyed(&["orchestrations:GetRun"]).await;
    let answer = json!({ "node_id": "ask", "output": { "say": "yes" } });
    reader.post(&path, answer.clone()).await.refused(403, "FORBIDDEN");
    assert_eq!(
        world.post(&path, answer.clone()).await.ok()["output"],
        json!({ "end": { "result": "old yes" } })
    );
    world.post(&path, answer).await.refused(409, "ORCHESTRATION_RUN_NOT_AWAITING_INPUT");
}

#[tokio::test]
async fn a_5xx_is_retried_under_a_new_key_and_a_4xx_is_not() {
    let world = World::new().await;
    let calls = AtomicUsize::new(0);
    world.provider.serve("/flaky", move |_| {
        Reply::raw(if calls.fetch_add(1, Ordering::SeqCst) < 2 { 503 } else { 200 }, "ok")
    });
    world.provider.serve("/wrong", |_| Reply::raw(400, "no"));
    let retry = json!({ "max_attempts": 5, "backoff": { "delay_ms": 10 } });
    let nodes = json!([
        { "id": "a", "type": "tool", "tool_id": world.tool_at("/flaky").await, "retry": retry },
        { "id": "b", "type": "tool", "tool_id": world.tool_at("/wrong").await, "retry": retry },
    ]);
    let run = world.start_run(&world.pipeline(nodes).await, Json::Null, true).await;
    assert_eq!(statuses(&run), ["a failed", "a failed", "a completed", "b failed"]);
    assert_eq!((&run["error"]["code"], &run["error"]["node_id"]), (&json!("TOOL_HTTP_ERROR"), &json!("b")));
    assert!(world.provider.requests_to("/flaky")[2].header("idempotency-key").ends_with(":a:3"));
}

#[tokio::test]
async fn delays_polls_loops_and_child_runs_need_no_agent_process() {
    let world = World::new().await;
    let calls = AtomicUsize::new(1);
    world
        .provider
        .serve("/job", move |_| Reply::json(200, &json!({ "n": calls.fetch_add(1, Ordering::SeqCst) })));
    let double =
        json!([{ "id": "x", "type": "transform", "expression": { "*": [{ "var": "input.n" }, 2] } }]);
    let double = world.pipeline(double).await;
    let nodes = json!([
        { "id": "nap", "type": "delay", "duration": "20ms" },
        { "id": "poll", "type": "poll", "tool_id": world.tool_at("/job").await, "interval": "PT0.01S",
          "exit_condition": { "==": [{ "var": "response.n" }, 3] } },
        { "id": "one", "type": "sub_orchestration", "orchestration_id": double, "input_mapping": { "n": 21 } },
        { "id": "each", "type": "loop", "orchestration_id": double, "collection": { "var": "input.all" },
          "item_variable": "n", "parallelism": 2 },
    ]);
    let run = world.start_run(&world.pipeline(nodes).await, json!({ "all": [1, 2, 3] }), true).await;
    let doubled = |n: u64| json!({ "x": { "result": n } });
    let expected = json!({
        "nap": { "waited": "20ms" },
        "poll": { "result": { "n": 3 }, "attempts": 3, "conditionMet": true, "timedOut": false },
        "one": doubled(42),
        "each": { "results": [doubled(2), doubled(4), doubled(6)] },
    });
    assert_eq!(run["artifacts"], expected, "{run}");
}

#[tokio::test]
async fn an_orchestration_that_starts_itself_ends() {
    let world = World::new().await;
    let id = world.pipeline(json!([{ "id": "a", "type": "human" }])).await;
    let nodes = json!([{ "id": "a", "type": "sub_orchestration", "orchestration_id": id }]);
    world.send("PATCH", &format!("/orchestrations/{id}"), json!({ "nodes": nodes })).await.ok();
    let run = world.start_run(&id, Json::Null, true).await;
    assert!(
        run["error"]["message"].as_str().is_some_and(|message| message.contains("nested too deeply")),
        "{run}"
    );
    assert_eq!(world.get("/orchestration-runs").await["total"], 10);
}

#[tokio::test]
async fn a_run_has_the_permissions_that_its_starter_has_at_each_call() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let nodes = json!([{ "id": "ask", "type": "human" }, { "id": "call", "type": "tool", "tool_id": tool }]);
    let orchestration = world.pipeline(nodes).await;
    let (narrow, _) = world.keyed(&["orchestrations:StartRun"]).await;
    let (revoked, key) = world.keyed(&["orchestrations:StartRun", "tools:CallTool"]).await;
    let runs = [
        (narrow.start_run(&orchestration, Json::Null, true).await, "FORBIDDEN"),
        (revoked.start_run(&orchestration, Json::Null, true).await, "UNAUTHORIZED"),
    ];
    world.send("DELETE", &format!("/api-keys/{key}"), Json::Null).await.ok();
    for (run, code) in runs {
        let path = format!("/orchestration-runs/{}/human-input", id_of(&run));
        assert_eq!(world.post(&path, json!({ "node_id": "ask" })).await.ok()["error"]["code"], code);
    }
    assert!(world.provider.requests_to("/t").is_empty());
}

#[tokio::test]
async fn a_bad_request_starts_nothing() {
    let world = World::new().await;
    let graph = json!({ "name": "o", "nodes": [], "edges": [], "input_schema": { "required": ["topic"] } });
    let orchestration = world.create("/orchestrations", graph).await;
    for (body, status, code) in [
        (json!({ "orchestration_id": "orch_none" }), 404, "ORCHESTRATION_NOT_FOUND"),
        (json!({ "orchestration_id": orchestration }), 400, "VALIDATION_FAILED"),
        (json!({ "orchestration_id": orchestration, "input": [1] }), 400, "VALIDATION_FAILED"),
        (
            json!({ "orchestration_id": orchestration, "input": { "topic": 1 }, "wait": "yes" }),
            400,
            "VALIDATION_FAILED",
        ),
    ] {
        world.post("/orchestration-runs", body).await.refused(status, code);
    }
    assert_eq!(world.get("/orchestration-runs").await["total"], 0);
}

#[tokio::test]
async fn a_run_that_an_agent_starts_stays_within_its_boundary() {
    let world = World::new().await;
    let nodes = json!([{ "id": "call", "type": "tool", "tool_id": world.tool_at("/t").await }]);
    let presets = json!({ "orchestration_id": world.pipeline(nodes).await, "wait": true });
    let tool =
        json!({ "name": "go", "type": "builtin", "actions": ["start-run"], "preset_parameters": presets });
    let bindings = json!([{ "tool_id": world.create("/tools", tool).await }]);
    world.provider.respond(|seen| match &seen.tool_results()[..] {
        [] => Reply::call("go_start-run", json!({})),
        [run, ..] => Reply::text(run["status"].as_str().unwrap_or_default().to_owned()),
    });
    for (actions, status) in [
        (json!(["orchestrations:StartRun"]), "failed"),
        (json!(["orchestrations:StartRun", "tools:CallTool"]), "succeeded"),
    ] {
        let boundary = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
        let agent = world.agent(json!({ "tool_bindings": bindings, "boundary_policy": boundary })).await;
        assert_eq!(world.ask(&agent, "Go").await.ok()["output"]["content"], status);
    }
}

#[tokio::test]
async fn lists_tags_and_filters_pass_between_nodes_as_in_soat() {
    let world = World::new().await;
    world.provider.serve("/list", |_| Reply::json(200, &json!([{ "id": 3 }, { "id": 4 }])));
    let memory = world.create("/memories", json!({ "name": "m" })).await;
    let ids = json!({ "map": [{ "var": "nodes.list" }, { "var": "id" }] });
    let nodes = json!([
        { "id": "list", "type": "tool", "tool_id": world.tool_at("/list").await, "state_mapping": {
            "first": { "var": "output.0.id" }, "second": { "var": "output.result.1.id" }, "count": { "var": "output.length" } } },
        { "id": "keep", "type": "memory_write", "memory_id": memory, "input_mapping": {
            "content": { "tea": { "reduce": [ids, { "+": [{ "var": "current" }, { "var": "accumulator" }] }, 0] } },
            "tags": { "who": "ada" }, "metadata": { "kept": { "preserve": { "var": "x" } } } } },
        { "id": "find", "type": "knowledge", "input_mapping": { "query": "tea", "memoryTags": ["who:*"] } },
    ]);
    let run = world.start_run(&world.pipeline(nodes).await, Json::Null, true).await;
    assert_eq!(["first", "second", "count"].map(|name| &run["state"][name]), [3, 4, 2], "{run}");
    assert_eq!(run["output"]["find"]["results"][0]["content"], r#"{"tea":7}"#, "{run}");
    let entry = &world.get(&format!("/memory-entries?memory_id={memory}")).await["data"][0];
    assert_eq!(
        (&entry["tags"], &entry["metadata"]),
        (&json!(["who:ada"]), &json!({ "kept": { "var": "x" } }))
    );
}

#[tokio::test]
async fn a_state_schema_is_enforced_once_this_release_has_written_it() {
    let world = World::new().await;
    let nodes =
        json!([{ "id": "a", "type": "transform", "expression": "x", "state_mapping": { "n": "canary" } }]);
    let schema = json!({ "properties": { "n": { "type": "integer" } } });
    let body = json!({ "name": "o", "nodes": nodes, "edges": [], "state_schema": schema });
    let id = world.create("/orchestrations", body).await;
    let error = &world.start_run(&id, Json::Null, true).await["error"];
    assert_eq!((&error["code"], &error["node_id"]), (&json!("ORCHESTRATION_STATE_INVALID"), &json!("a")));
    assert!(!error.to_string().contains("canary"), "{error}");

    let stored = id.clone();
    let aged = world.runtime.write(move |tx| {
        let record =
            tx.raw.get(&stored)?.and_then(formwork_agent_runtime::Record::from_object).expect("it exists");
        tx.rewrite(&record, |_, system| drop(system.shift_remove("checks_state")))
    });
    aged.await.expect("written");
    assert_eq!(world.start_run(&id, Json::Null, true).await["status"], "succeeded");
}

#[tokio::test]
async fn a_graph_is_validated_without_a_project_by_one_who_may_in_all() {
    let world = World::new().await;
    for name in ["one", "two"] {
        world.create("/projects", json!({ "name": name })).await;
    }
    let nodes = json!([{ "id": "a", "type": "approval", "tool_id": "tool_1", "instructions": "Check it." }]);
    let found = world.post("/orchestrations/validate", json!({ "nodes": nodes, "edges": [] })).await.ok();
    assert_eq!((&found["valid"], &found["warnings"]), (&json!(true), &json!([])));
}
