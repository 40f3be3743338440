//! Guardrails on tool calls, and approvals.

use crate::generations::{bound, echo_tool, hello, id};
use crate::tools::key_for;
use crate::world::World;
use formwork_agent_runtime::guardrails::expire_approvals;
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
    world.until(&path, |it| it["status"] != "in_progress").await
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
