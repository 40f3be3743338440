//! Guardrails on tool calls, and approvals.

use crate::generations::{bound, echo_tool, hello, id};
use crate::tools::key_for;
use crate::world::World;
use formwork_agent_runtime::approvals::expire_approvals;
use formwork_agent_runtime::generation::fail_abandoned;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

/// An agent with the tool `refund`, which runs below 100, needs an approval below 1000, and is blocked above.
async fn refunds(world: &World, mut agent: Json) -> (String, String) {
    let below = |limit: u32| json!({ "<": [{ "var": "args.amount" }, limit] });
    let class = json!({ "if": [below(100), "A", below(1000), "C", "D"] });
    let guardrail = world.create("/guardrails", json!({ "name": "g", "class": class })).await;
    let tool = echo_tool(world, "refund", json!({ "guardrail_ids": [guardrail] })).await;
    agent["tool_bindings"] = bound(&[&tool]);
    (world.agent(agent).await, tool)
}

fn refund(amount: u32) -> Reply {
    Reply::call("refund", json!({ "amount": amount }))
}

fn sent(world: &World) -> Json {
    world.provider.requests_to("/refund").iter().map(|seen| seen.body["amount"].clone()).collect()
}

#[tokio::test]
async fn arguments_of_another_type_do_not_slip_past_a_guardrail() {
    let world = World::new().await;
    let (agent, tool) = refunds(&world, json!({})).await;
    let schema =
        json!({ "type": "object", "properties": { "amount": { "type": "number" } }, "required": ["amount"] });
    world.send("PATCH", &format!("/tools/{tool}"), json!({ "parameters": schema })).await.ok();
    for arguments in [json!({ "amount": true }), json!({ "amout": 5000 })] {
        world.provider.script([Reply::call("refund", arguments)]);
        let answer = world.ask(&agent, "Refund").await.ok();
        assert!(answer.to_string().contains("do not follow the `parameters` of `refund`"), "{answer}");
    }
    world.provider.script([refund(5)]);
    world.ask(&agent, "Refund").await.ok();
    assert_eq!(sent(&world), json!([5]));
}

/// Makes an agent ask for an approval, and returns the approval's path.
async fn pending(world: &World, agent: &str) -> String {
    world.provider.script([refund(500)]);
    let answer = world.ask(agent, "Refund").await.ok();
    let told = &answer["output"]["response_messages"][1]["content"];
    assert_eq!(
        (&answer["stop_reason"], &told["status"]),
        (&json!("pending_approval"), &json!("pending_approval"))
    );
    format!("/approvals/{}", id(told, "approval_id"))
}

async fn follow_up(world: &World, approval: &Json) -> Json {
    let path = format!("/generations/{}", id(approval, "follow_up_generation_id"));
    world.until(&path, |generation| generation["status"] != "in_progress").await
}

#[tokio::test]
async fn a_call_runs_or_is_blocked_by_its_class_whoever_makes_it() {
    let world = World::new().await;
    let (agent, tool) = refunds(&world, json!({})).await;
    world.provider.script([refund(5), refund(5000)]);
    assert_eq!(world.ask(&agent, "Refund").await.ok()["stop_reason"], "end_turn");
    assert_eq!(world.provider.model_calls()[2].tool_results()[1]["status"], "blocked");
    let steps = json!({ "steps": [{ "id": "s", "tool_id": tool, "input": { "amount": 5000 } }] });
    let pipeline =
        world.create("/tools", json!({ "name": "p", "type": "pipeline", "pipeline": steps })).await;
    for (tool, amount, status, code) in [
        (&tool, 5000, 403, "GUARDRAIL_BLOCKED"),
        (&tool, 500, 409, "GUARDRAIL_APPROVAL_REQUIRED"),
        (&pipeline, 0, 422, "PIPELINE_STEP_FAILED"),
    ] {
        world
            .post(&format!("/tools/{tool}/call"), json!({ "input": { "amount": amount } }))
            .await
            .refused(status, code);
    }
    assert_eq!(sent(&world), json!([5]));
}

#[tokio::test]
async fn a_guard_reads_the_requests_context_below_that_of_its_tool() {
    let world = World::new().await;
    let limits = echo_tool(&world, "limits", json!({})).await;
    world.provider.serve("/limits", |_| Reply::json(200, &json!({ "limit": 10 })));
    let guard = json!({ "and": [{ "var": "context.open" }, { "<": [{ "var": "args.amount" }, { "var": "context.limit" }] }] });
    let guardrail = json!({ "name": "g", "class": "B", "guard": guard, "context_tool_id": limits });
    let (agent, _) =
        refunds(&world, json!({ "guardrail_ids": [world.create("/guardrails", guardrail).await] })).await;
    for (amount, context, expected) in [
        (1, json!({ "open": true }), Json::Null),
        (2, json!({}), json!("tripwire")),
        (50, json!({ "open": true, "limit": 99 }), json!("tripwire")),
        (500, json!({ "open": true }), json!("tripwire")),
    ] {
        world.provider.script([refund(amount)]);
        let body = json!({ "messages": hello(), "guardrail_context": context });
        let answer = world.post(&format!("/agents/{agent}/generate?wait=true"), body).await.ok();
        assert_eq!(answer["output"]["response_messages"][1]["content"]["status"], expected, "{amount}");
    }
    assert_eq!(sent(&world), json!([1]));
}

#[tokio::test]
async fn an_approved_call_runs_once_as_its_first_caller_and_the_agent_goes_on() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({})).await;
    let (asker, _) = key_for(&world, &["agents:CreateAgentGeneration"]).await;
    let path = pending(&asker, &agent).await;
    let approval = world.get(&path).await;
    assert_eq!(
        (&approval["proposed_action"]["arguments"], sent(&world)),
        (&json!({ "amount": 500 }), json!([]))
    );
    let approve = format!("{path}/approve");
    asker.post(&approve, json!({})).await.refused(403, "FORBIDDEN");
    let own = world
        .create("/tools", json!({ "name": "a", "type": "builtin", "actions": ["approve-approval"] }))
        .await;
    let by_tool = world
        .post(&format!("/tools/{own}/call"), json!({ "input": { "approval_id": approval["id"] } }))
        .await;
    assert_eq!(by_tool.refused(502, "TOOL_HTTP_ERROR")["meta"]["tool_status_code"], 403);

    let edited = json!({ "arguments": { "amount": 400 } });
    let (one, two) = tokio::join!(world.post(&approve, edited.clone()), world.post(&approve, edited));
    let (won, lost) = if one.status == 200 { (one, two) } else { (two, one) };
    lost.refused(409, "APPROVAL_ALREADY_RESOLVED");
    let next = follow_up(&world, &won.ok()).await;
    assert_eq!(
        json!([
            next["stop_reason"],
            next["initiator_generation_id"],
            next["started_by_principal_type"],
            sent(&world)
        ]),
        json!(["end_turn", approval["generation_id"], "api_key", [400]])
    );
    assert_eq!(world.provider.model_calls()[1].tool_results()[1]["body"]["amount"], 400);

    let path = pending(&world, &agent).await;
    let raised =
        world.post(&format!("{path}/approve"), json!({ "arguments": { "amount": 5000 } })).await.ok();
    follow_up(&world, &raised).await;
    assert_eq!(sent(&world), json!([400]), "an approval does not lift a block");
}

#[tokio::test]
async fn a_call_does_not_run_if_it_is_rejected_or_expired_or_its_caller_is_gone() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({})).await;
    let path = pending(&world, &agent).await;
    let rejected = world.post(&format!("{path}/reject"), json!({ "reason": "Too much." })).await.ok();
    assert!(id(&follow_up(&world, &rejected).await["output"], "content").ends_with("The reason: Too much."));

    let (asker, _) = key_for(&world, &["agents:CreateAgentGeneration"]).await;
    let path = pending(&asker, &agent).await;
    let key = world.get("/api-keys").await["data"][0].clone();
    world.send("DELETE", &format!("/api-keys/{}", id(&key, "id")), Json::Null).await.ok();
    world.post(&format!("{path}/approve"), json!({})).await.refused(409, "APPROVAL_CALLER_UNAVAILABLE");

    for (hours, status) in [(23, "pending"), (25, "expired")] {
        expire_approvals(&world.runtime, world.runtime.now().plus(hours * 3_600_000)).await.expect("swept");
        assert_eq!(world.get(&path).await["status"], status);
    }
    world.post(&format!("{path}/approve"), json!({})).await.refused(409, "APPROVAL_EXPIRED");
    assert_eq!(
        (world.get(&path).await["follow_up_generation_id"].clone(), sent(&world)),
        (Json::Null, json!([]))
    );
}

#[tokio::test]
async fn an_agent_that_reacts_to_expiry_by_asking_again_comes_to_an_end() {
    let world = World::new().await;
    let limit = json!([{ "type": "maxChainGenerations", "max_generations": 3 }]);
    let agent = json!({ "on_approval_expiry": "react", "stop_conditions": limit, "max_steps": 2 });
    let (agent, _) = refunds(&world, agent).await;
    world.provider.respond(|_| refund(500));
    pending(&world, &agent).await;
    for _ in 0..4 {
        expire_approvals(&world.runtime, world.runtime.now().plus(48 * 3_600_000)).await.expect("swept");
        world.runtime.idle().await;
    }
    let totals = json!([
        world.get("/generations").await["total"],
        world.get("/approvals?status=expired").await["total"]
    ]);
    assert_eq!((totals, sent(&world)), (json!([3, 2]), json!([])));
}

#[tokio::test]
async fn a_restored_approval_expires_only_after_it_is_resumed() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({ "on_approval_expiry": "react" })).await;
    let paths = [pending(&world, &agent).await, pending(&world, &agent).await];
    let world = world.restored().await;
    let sweep = async || {
        expire_approvals(&world.runtime, world.runtime.now().plus(48 * 3_600_000)).await.expect("swept");
        world.runtime.idle().await;
        world.get("/generations").await["total"].clone()
    };
    assert_eq!(sweep().await, 2);
    let first = world.get(&paths[0]).await;
    world.post("/automation/discard", json!({ "ids": [first["id"]] })).await.ok();
    world.post("/automation/resume", json!({})).await.ok();
    assert_eq!(sweep().await, 3, "the agent reacts only to the one that was resumed");
    assert_eq!(world.get("/approvals?status=expired").await["total"], 2);
}

#[tokio::test]
async fn a_sessions_model_sees_what_came_of_each_approval() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({})).await;
    let session = format!("/sessions/{}", world.create("/sessions", json!({ "agent_id": agent })).await);
    let say = async |text: &str| {
        world.post(&format!("{session}/messages"), json!({ "message": text })).await.ok();
        world.post(&format!("{session}/generate?wait=true"), json!({})).await.ok()
    };
    let held = async |amount: u32| {
        world.provider.script([refund(amount)]);
        format!("/approvals/{}", say("Refund").await["approval_ids"][0].as_str().expect("an id"))
    };
    let approved = held(101).await;
    let failing = held(102).await;
    let rejected = held(103).await;
    held(104).await;
    say("Meanwhile").await;
    follow_up(&world, &world.post(&format!("{approved}/approve"), json!({})).await.ok()).await;
    assert!(world.provider.model_calls().pop().expect("a call").text.contains("Meanwhile"));
    world.provider.script([Reply::error(400, "no")]);
    let failed = follow_up(&world, &world.post(&format!("{failing}/approve"), json!({})).await.ok()).await;
    assert_eq!(failed["status"], "failed");
    follow_up(
        &world,
        &world.post(&format!("{rejected}/reject"), json!({ "reason": "Too much." })).await.ok(),
    )
    .await;
    expire_approvals(&world.runtime, world.runtime.now().plus(48 * 3_600_000)).await.expect("swept");

    say("And?").await;
    let asked = world.provider.model_calls().pop().expect("a call");
    let results = asked.tool_results();
    assert_eq!(
        json!([results[3]["status"], results[4]["body"], results[5]["body"], sent(&world)]),
        json!(["expired", { "amount": 101 }, { "amount": 102 }, [101, 102]])
    );
    assert!(asked.text.contains("The reason: Too much."));
}

#[tokio::test]
async fn the_approval_of_an_agent_that_was_called_counts_for_its_caller() {
    let world = World::new().await;
    let (inner, _) = refunds(&world, json!({})).await;
    let tool = json!({ "name": "ask", "type": "builtin", "actions": ["create-agent-generation"] });
    let outer = world.agent(json!({ "tool_bindings": bound(&[&world.create("/tools", tool).await]) })).await;
    let delegate =
        Reply::call("ask_create-agent-generation", json!({ "agent_id": inner, "messages": hello() }));
    world.provider.script([delegate, refund(500)]);
    let answer = world.ask(&outer, "Refund").await.ok();
    assert_eq!(answer["approval_ids"], json!([world.get("/approvals").await["data"][0]["id"]]));
}

#[tokio::test]
async fn a_limit_on_activity_holds_for_calls_at_the_same_time_and_can_be_tried_out() {
    let Some(world) = World::on_postgres().await else { return };
    let guard = json!({ "<": [{ "var": "runtime.activity.actions_1h" }, 2] });
    let guardrail = world.create("/guardrails", json!({ "name": "g", "class": "B", "guard": guard })).await;
    let (agent, _) = refunds(&world, json!({ "guardrail_ids": [guardrail] })).await;
    let evaluate = format!("/guardrails/{guardrail}/evaluate");
    let tried = async || {
        let tried = world.post(&evaluate, json!({})).await.ok();
        json!([
            tried["decision"],
            tried["guard_result"],
            tried["context_snapshot"]["runtime.activity.actions_1h"]
        ])
    };
    assert_eq!(tried().await, json!(["execute", true, 0]));
    let small = json!({ "amount": 1 });
    world
        .provider
        .script([refund(5000), refund(1).and_call("refund", small.clone()).and_call("refund", small)]);
    world.ask(&agent, "Refund").await.ok();
    assert_eq!((sent(&world), tried().await), (json!([1, 1]), json!(["tripwire", false, 2])));
    key_for(&world, &["guardrails:GetGuardrail"])
        .await
        .0
        .post(&evaluate, json!({}))
        .await
        .refused(403, "FORBIDDEN");
}

#[tokio::test]
async fn a_guardrail_reads_the_calls_and_the_attempt_of_its_own_run() {
    let world = World::new().await;
    let guard = json!({ "and": [
        { "<": [{ "var": "runtime.run.tool_calls" }, 1] }, { "==": [{ "var": "runtime.run.node_attempt" }, 1] },
    ] });
    let guardrail = world.create("/guardrails", json!({ "name": "g", "class": "B", "guard": guard })).await;
    let (agent, _) = refunds(&world, json!({ "guardrail_ids": [guardrail] })).await;
    let graph =
        json!({ "name": "o", "nodes": [{ "id": "a", "type": "agent", "agent_id": agent }], "edges": [] });
    let start = json!({ "orchestration_id": world.create("/orchestrations", graph).await, "wait": true });
    for first in [1, 3] {
        world.provider.script([refund(first), refund(first + 1)]);
        world.post("/orchestration-runs", start.clone()).await.ok();
    }
    world.provider.script([refund(5)]);
    world.ask(&agent, "Outside a run").await.ok();
    assert_eq!(sent(&world), json!([1, 3]));
}

#[tokio::test]
async fn a_session_is_told_of_an_approved_call_whose_process_died() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({})).await;
    let session = format!("/sessions/{}", world.create("/sessions", json!({ "agent_id": agent })).await);
    world.provider.serve("/refund", |_| Reply::raw(200, "").after(std::time::Duration::from_secs(600)));
    world.provider.script([refund(500)]);
    world.post(&format!("{session}/messages"), json!({ "message": "Refund" })).await.ok();
    let generate = format!("{session}/generate?wait=true");
    let held = world.post(&generate, json!({})).await.ok();
    let approval = held["approval_ids"][0].as_str().expect("an id");
    world.post(&format!("/approvals/{approval}/approve"), json!({})).await.ok();
    fail_abandoned(&world.runtime, world.runtime.now().plus(600_000)).await.expect("swept");
    world.post(&generate, json!({})).await.ok();
    let told = &world.provider.model_calls()[1].tool_results()[0];
    assert!(told["status"] == "approved" && id(told, "note").contains("may have had its effect"), "{told}");
}

#[tokio::test]
async fn trying_a_guardrail_out_needs_the_permissions_for_what_it_reads() {
    let world = World::new().await;
    let tool = echo_tool(&world, "facts", json!({})).await;
    let guard = json!({ "<": [{ "var": "runtime.usage.tokens_24h" }, 9] });
    let guardrail = json!({ "name": "g", "class": "B", "guard": guard, "context_tool_id": tool });
    let path = format!("/guardrails/{}/evaluate", world.create("/guardrails", guardrail).await);
    let tried = async |actions: &[&str]| {
        let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
        let policy =
            world.create("/policies", json!({ "name": actions.join(" "), "document": document })).await;
        let key = world.post("/api-keys", json!({ "name": "k", "policy_ids": [policy] })).await.ok();
        world.bearing(id(&key, "key")).post(&path, json!({})).await
    };
    tried(&["guardrails:*", "usage:GetUsage"]).await.refused(403, "FORBIDDEN");
    tried(&["guardrails:*", "tools:CallTool"]).await.refused(403, "FORBIDDEN");
    assert!(world.provider.requests_to("/facts").is_empty());
    tried(&["guardrails:*", "tools:CallTool", "usage:GetUsage"]).await.ok();
    assert_eq!(world.provider.requests_to("/facts").len(), 1);
}

#[tokio::test]
async fn a_stream_names_its_approvals_also_through_a_route_whose_counts_are_written_as_floats() {
    let world = World::new().await;
    let target = json!({ "ai_provider_id": world.ai_provider().await, "model": "small", "max_retries": 1.0 });
    let route =
        json!({ "name": "r", "targets": [target], "failure_threshold": 2.0, "cooldown_seconds": 5.0 });
    let route = world.create("/model-routes", route).await;
    let (agent, _) = refunds(&world, json!({ "model_route_id": route })).await;
    world.provider.script([refund(500)]);
    let body = json!({ "messages": hello(), "stream": true });
    let frames = world.post(&format!("/agents/{agent}/generate"), body).await.frames();
    let approval = &world.get("/approvals").await["data"][0]["id"];
    assert_eq!(frames[frames.len() - 2]["generation"]["approval_ids"], json!([approval]));
}

#[tokio::test]
async fn the_call_of_a_deleted_session_cannot_be_approved() {
    let world = World::new().await;
    let (agent, _) = refunds(&world, json!({})).await;
    let session = format!("/sessions/{}", world.create("/sessions", json!({ "agent_id": agent })).await);
    world.provider.script([refund(500)]);
    world.post(&format!("{session}/messages"), json!({ "message": "Refund" })).await.ok();
    let held = world.post(&format!("{session}/generate?wait=true"), json!({})).await.ok();
    let approval = format!("/approvals/{}", held["approval_ids"][0].as_str().expect("an id"));
    world.send("DELETE", &session, Json::Null).await.ok();
    world.post(&format!("{approval}/approve"), json!({})).await.refused(409, "APPROVAL_OUTDATED");
    world.post(&format!("{approval}/reject"), json!({ "reason": "Gone." })).await.ok();
    assert_eq!(sent(&world), json!([]));
}
