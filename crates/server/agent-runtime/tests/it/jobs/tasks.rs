//! Workflows: actions, stalls and approvals.

use super::id_of;
use crate::world::World;
use formwork_agent_runtime::approvals::expire_approvals;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::time::Duration;

/// An action that calls a tool, and goes to `done` or to `failed`.
pub(super) fn calling(tool: &str) -> Json {
    routed(json!({ "kind": "tool", "tool_id": tool }))
}

fn routed(dispatch: Json) -> Json {
    let mut action =
        json!({ "on_complete": [{ "when": true, "transition": "finish" }], "on_failure": "fail" });
    action["dispatch"] = dispatch;
    action
}

/// A workflow whose state `work` has this action.
pub(super) fn flow(on_enter: &Json) -> Json {
    json!({
        "name": formwork_platform::records::new_id("w"),
        "states": [
            { "name": "new", "initial": true }, { "name": "work", "on_enter": on_enter }, { "name": "failed" },
            { "name": "done", "terminal": true },
        ],
        "transitions": [
            { "name": "start", "from": ["new", "work"], "to": "work" },
            { "name": "finish", "from": ["work"], "to": "done" },
            { "name": "fail", "from": ["work"], "to": "failed" },
            { "name": "sign", "from": ["new"], "to": "work", "requires_approval": true,
              "guard": { "var": "task.payload.ready" } },
        ],
    })
}

impl World {
    /// Creates a task in the state `work`, and returns its path.
    pub(super) async fn working(&self, workflow: &str, mut task: Json) -> String {
        task["workflow_id"] = json!(workflow);
        task["state"] = json!("work");
        format!("/tasks/{}", self.create("/tasks", task).await)
    }

    async fn task_of(&self, workflow: Json) -> String {
        self.working(&self.create("/workflows", workflow).await, json!({})).await
    }

    pub(super) async fn reaches(&self, task: &str, state: &str) -> Json {
        self.until(task, |task| task["state"] == state).await
    }

    async fn take(&self, task: &str, transition: &str) -> crate::world::Answer {
        self.post(&format!("{task}/transitions"), json!({ "transition": transition })).await
    }

    /// One member of each entry of a task's whole history.
    async fn history(&self, task: &str, member: &str) -> Json {
        let history = self.get(&format!("{task}/transitions")).await;
        history.as_array().expect("a list").iter().map(|entry| entry[member].clone()).collect()
    }

    /// The `data` of the deliveries of an event, newest first.
    pub(super) async fn told(&self, event: &str) -> Vec<Json> {
        let page = self.get(&format!("/webhook-deliveries?event_type={event}")).await;
        page["data"]
            .as_array()
            .expect("a page")
            .iter()
            .map(|delivery| delivery["payload"]["data"].clone())
            .collect()
    }

    /// An agent whose tool `pay` needs an approval.
    pub(super) async fn asking_agent(&self) -> String {
        let guardrail = self.create("/guardrails", json!({ "name": "g", "class": "C" })).await;
        let tool = self.tool_at("/pay").await;
        self.agent(json!({ "tool_bindings": [{ "tool_id": tool }], "guardrail_ids": [guardrail] })).await
    }

    async fn pending_approval(&self) -> String {
        let page = self.until("/approvals?status=pending", |page| page["total"] == 1).await;
        format!("/approvals/{}", id_of(&page["data"][0]))
    }
}

async fn three_kinds_of_action(world: World) {
    let agent = world.agent(json!({})).await;
    let tool = world.tool_at("/t").await;
    world.send("PATCH", &format!("/tools/{tool}"), json!({ "context_keys": ["Token"] })).await.ok();
    world.provider.script([Reply::text("a poem")]);
    world.provider.serve("/t", |_| Reply::json(200, &json!({ "n": 7 })));
    let node = json!({ "id": "x", "type": "transform", "expression": { "+": [{ "var": "input.n" }, 1] } });
    let run = world.pipeline(json!([{ "id": "nap", "type": "delay", "duration": "50ms" }, node])).await;
    let state = |name: &str, dispatch: Json, when: Json| {
        let routes = json!([{ "when": false, "transition": "to_b" }, { "when": when, "transition": format!("from_{name}") }]);
        json!({ "name": name, "initial": name == "a", "on_enter": { "dispatch": dispatch, "on_complete": routes } })
    };
    let prompt = json!({ "prompt": { "cat": ["On ", { "var": "task.payload.theme" }] } });
    let workflow = json!({
        "name": "w",
        "states": [
            state("a", json!({ "kind": "agent", "agent_id": agent, "input_mapping": prompt,
                "payload_writes": { "poem": { "var": "result.content" } } }), json!(true)),
            state("b", json!({ "kind": "tool", "tool_id": tool,
                "input_mapping": { "text": { "var": "task.last_result.content" } } }), json!({ "var": "result.n" })),
            state("c", json!({ "kind": "orchestration", "orchestration_id": run,
                "input_mapping": { "n": { "var": "task.last_result.n" } } }), json!(true)),
            { "name": "done", "terminal": true },
        ],
        "transitions": [
            { "name": "to_b", "from": ["c"], "to": "b" }, { "name": "from_a", "from": ["a"], "to": "b" },
            { "name": "from_b", "from": ["b"], "to": "c" },
            { "name": "from_c", "from": ["c"], "to": "done", "guard": { "==": [{ "var": "task.last_result.nodes.x.result" }, 8] } },
        ],
    });
    world.webhook_at("/hook", &["tasks.*"]).await;
    let workflow = world.create("/workflows", workflow).await;
    let task = json!({ "workflow_id": workflow, "payload": { "theme": "seas" }, "tool_context": { "Token": "canary-1" } });
    let task = world.post("/tasks", task).await.ok();
    assert_eq!(task["automation_status"], "running");
    world.take_up_work();
    let path = format!("/tasks/{}", id_of(&task));
    let done = world.reaches(&path, "done").await;
    assert_eq!(
        (&done["payload"], &done["automation_chain_depth"]),
        (&json!({ "theme": "seas", "poem": "a poem" }), &json!(3))
    );
    assert_eq!(world.provider.model_calls()[0].last_user_text(), "On seas");
    let called = &world.provider.requests_to("/t")[0];
    assert_eq!(
        (&called.body, called.header("x-soat-context-token")),
        (&json!({ "text": "a poem" }), "canary-1")
    );
    assert_eq!(
        world.history(&path, "principal_kind").await,
        json!(["user", "automation", "automation", "automation"])
    );
    assert_eq!(world.history(&path, "tool_id").await, json!([null, null, tool, null]));
    assert!(world.history(&path, "generation_id").await[1].is_string());
    assert!(world.history(&path, "orchestration_run_id").await[3].is_string());
    assert_eq!(
        (world.told("tasks.transitioned").await.len(), world.told("tasks.closed").await.len()),
        (3, 1)
    );
    assert!(!world.get("/webhook-deliveries").await.to_string().contains("canary"));
}

#[tokio::test]
async fn each_kind_of_action_passes_its_result_to_the_next_state() {
    three_kinds_of_action(World::new().await).await;
    if let Some(world) = World::on_postgres().await {
        three_kinds_of_action(world).await;
    }
}

#[tokio::test]
async fn a_failure_is_retried_and_then_routed() {
    let world = World::new().await;
    world.webhook_at("/hook", &["tasks.automation_retrying"]).await;
    world.provider.serve("/t", |_| Reply::raw(500, "down"));
    let mut action = calling(&world.tool_at("/t").await);
    action["retry"] = json!({ "max_attempts": 3, "backoff_seconds": 0.02, "backoff_multiplier": 2 });
    world.take_up_work();
    let task = world.task_of(flow(&action)).await;
    world.reaches(&task, "failed").await;
    let calls = world.provider.requests_to("/t");
    let keys: std::collections::BTreeSet<_> =
        calls.iter().map(|seen| seen.header("idempotency-key")).collect();
    assert_eq!((calls.len(), keys.len()), (3, 3));
    let told = world.told("tasks.automation_retrying").await;
    let attempts: Json = told.iter().map(|data| json!([data["attempt"], data["max_attempts"]])).collect();
    assert_eq!(attempts, json!([[2, 3], [1, 3]]));
    assert!(
        world.history(&task, "note").await[1]
            .as_str()
            .is_some_and(|note| note.starts_with("TOOL_HTTP_ERROR"))
    );

    action["on_failure"] = Json::Null;
    let stays = world.task_of(flow(&action)).await;
    let stays = world.until(&stays, |task| task["automation_status"] == "failed").await;
    assert_eq!((&stays["state"], &stays["active_dispatch"]["attempt"]), (&json!("work"), &json!(3)));
}

#[tokio::test]
async fn a_result_without_a_way_on_is_announced_and_a_cycle_ends() {
    let world = World::new().await;
    world.webhook_at("/hook", &["tasks.automation_unrouted", "tasks.automation_rejected"]).await;
    let mut action = calling(&world.tool_at("/t").await);
    world.take_up_work();
    action["on_complete"] = json!([{ "when": false, "transition": "finish" }]);
    world.until(&world.task_of(flow(&action)).await, |task| task["automation_status"] == "completed").await;
    assert_eq!(world.told("tasks.automation_unrouted").await.len(), 1);

    action["on_complete"] = json!([{ "transition": "start" }]);
    let cycle = world.task_of(flow(&action)).await;
    let stopped = world.until(&cycle, |task| task["automation_status"] == "unrouted").await;
    assert_eq!(world.told("tasks.automation_rejected").await[0]["errorCode"], "TASK_AUTOMATION_CHAIN_LIMIT");
    assert_eq!(
        (&stopped["automation_chain_depth"], world.provider.requests_to("/t").len()),
        (&json!(50), 52)
    );
    assert_eq!(world.take(&cycle, "finish").await.ok()["automation_chain_depth"], 0);
}

#[tokio::test]
async fn a_task_waits_for_its_run_and_cancels_it_when_it_leaves() {
    let world = World::new().await;
    let asks = world.pipeline(json!([{ "id": "h", "type": "human" }])).await;
    let mut action = routed(json!({ "kind": "orchestration", "orchestration_id": asks }));
    action["retry"] = json!({ "max_attempts": 2 });
    let workflow = world.create("/workflows", flow(&action)).await;
    world.take_up_work();
    let waiting = async || {
        let task = world.working(&workflow, json!({})).await;
        world.until("/orchestration-runs?status=awaiting_input", |page| page["total"] == 1).await;
        let shown = world.get(&task).await;
        assert_eq!(shown["automation_status"], "running");
        (task, format!("/orchestration-runs/{}", id_of(&shown["active_dispatch"])))
    };
    let (task, run) = waiting().await;
    world.post(&format!("{run}/human-input"), json!({ "node_id": "h" })).await.ok();
    world.reaches(&task, "done").await;
    let (task, run) = waiting().await;
    world.take(&task, "fail").await.ok();
    assert_eq!(world.get(&run).await["status"], "cancelled");
    let (task, run) = waiting().await;
    world.send("DELETE", &task, Json::Null).await.ok();
    assert_eq!(world.get(&run).await["status"], "cancelled");
    let (task, run) = waiting().await;
    world.post(&format!("{run}/cancel"), Json::Null).await.ok();
    world.reaches(&task, "failed").await;
    assert_eq!(world.get("/orchestration-runs").await["total"], 4, "a cancelled run is not retried");
}

#[tokio::test]
async fn a_stall_is_announced_once_even_during_an_action_which_another_process_repeats() {
    let world = World::new().await;
    world.webhook_at("/hook", &["tasks.stalled"]).await;
    world.provider.serve("/t", |_| Reply::json(200, &json!({})).after(Duration::from_secs(600)));
    let mut workflow = flow(&calling(&world.tool_at("/t").await));
    workflow["states"][1]["stalled_after"] = json!(0.3);
    workflow["states"][0]["stalled_after"] = json!(0.01);
    let workflow = world.create("/workflows", workflow).await;
    world.take_up_work();
    let task = world.working(&workflow, json!({})).await;
    world.create("/tasks", json!({ "workflow_id": workflow })).await;
    world.called("/hook", 2).await;
    world.called("/t", 1).await;

    world.provider.serve("/t", |_| Reply::json(200, &json!({})));
    world.make_due(&task["/tasks/".len()..]).await;
    world.reaches(&task, "done").await;
    let calls = world.provider.requests_to("/t");
    assert_eq!(calls[0].header("idempotency-key"), calls[1].header("idempotency-key"));
    assert_eq!(world.told("tasks.stalled").await.len(), 2);
}

#[tokio::test]
async fn a_gated_transition_waits_for_a_decision_and_then_runs_as_its_requester() {
    let world = World::new().await;
    world.webhook_at("/hook", &["tasks.approval_failed"]).await;
    let workflow = world.create("/workflows", flow(&calling(&world.tool_at("/t").await))).await;
    let task = format!("/tasks/{}", world.create("/tasks", json!({ "workflow_id": workflow })).await);
    let (clerk, _) = world.keyed(&["tasks:*"]).await;
    let ready = json!({ "transition": "sign", "payload": { "ready": true } });
    let ask = async |body: &Json| {
        let held = clerk.post(&format!("{task}/transitions"), body.clone()).await.ok();
        assert_eq!(
            json!([held["state"], held["pending_transition"], held["payload"]]),
            json!(["new", "sign", {}])
        );
        world.pending_approval().await
    };
    let approval = ask(&ready).await;
    world.take(&task, "start").await.refused(409, "TASK_TRANSITION_CONFLICT");
    world.post(&format!("{approval}/reject"), json!({ "reason": "no" })).await.ok();
    ask(&ready).await;
    expire_approvals(&world.runtime, world.runtime.now().plus(25 * 3_600_000)).await.expect("swept");
    world.post(&format!("{}/approve", ask(&json!({ "transition": "sign" })).await), json!({})).await.ok();
    assert_eq!(world.told("tasks.approval_failed").await[0]["errorCode"], "TASK_GUARD_REJECTED");
    world.post(&format!("{}/approve", ask(&ready).await), json!({})).await.ok();
    assert_eq!(world.history(&task, "transition").await, json!([null, null, null, null, "sign"]));

    // The approver could call the tool, and the clerk cannot.
    world.take_up_work();
    world.reaches(&task, "failed").await;
    assert!(
        world.history(&task, "note").await[5].as_str().is_some_and(|note| note.contains("tools:CallTool"))
    );
    assert!(world.provider.requests_to("/t").is_empty());

    let doomed = format!("/tasks/{}", world.create("/tasks", json!({ "workflow_id": workflow })).await);
    world.take(&doomed, "sign").await.ok();
    let approval = world.pending_approval().await;
    world.send("DELETE", &doomed, Json::Null).await.ok();
    assert_eq!(world.get(&approval).await["status"], "expired");
}

#[tokio::test]
async fn a_task_does_not_outrun_the_approval_of_its_agents_call() {
    let world = World::new().await;
    let agent = world.asking_agent().await;
    world.provider.script([Reply::call("pay", json!({})), Reply::text("paid")]);
    world.take_up_work();
    let task = world.task_of(flow(&routed(json!({ "kind": "agent", "agent_id": agent })))).await;
    let approval = world.pending_approval().await;
    let waiting =
        world.until(&task, |task| task["active_dispatch"]["id"].is_string() || task["state"] != "work").await;
    assert_eq!((&waiting["state"], &waiting["automation_status"]), (&json!("work"), &json!("running")));
    world.post(&format!("{approval}/approve"), json!({})).await.ok();
    assert_eq!(world.reaches(&task, "done").await["last_result"]["content"], "paid");
    assert_eq!(world.provider.requests_to("/pay").len(), 1);
}

#[tokio::test]
async fn a_tool_that_creates_a_task_does_not_escape_its_triggers_policy() {
    let world = World::new().await;
    let workflow = world.create("/workflows", flow(&calling(&world.tool_at("/t").await))).await;
    let api =
        world.create("/tools", json!({ "name": "api", "type": "builtin", "actions": ["create-task"] })).await;
    let statements = json!([
        { "effect": "Allow", "action": ["tasks:CreateTask", "tasks:TransitionTask"], "resource": ["*"] },
        { "effect": "Allow", "action": ["tools:CallTool"], "resource": [format!("srn:*:tool:{api}")] },
    ]);
    let policy =
        world.create("/policies", json!({ "name": "p", "document": { "statement": statements } })).await;
    let trigger = json!({
        "name": "t", "type": "manual", "target_type": "tool", "target_id": api, "action": "create-task",
        "policy_id": policy, "input": { "workflow_id": workflow, "state": "work" },
    });
    let trigger = world.create("/triggers", trigger).await;
    let fired = world.post(&format!("/triggers/{trigger}/fire"), json!({})).await.ok();
    world.take_up_work();
    world.reaches(&format!("/tasks/{}", id_of(&fired["result"]["output"])), "failed").await;
    assert!(world.provider.requests_to("/t").is_empty());
    let nowhere = world.post("/tasks", json!({ "workflow_id": workflow, "state": "nowhere" })).await;
    nowhere.refused(400, "TASK_STATE_NOT_FOUND");
    assert_eq!(world.get("/tasks").await["total"], 1);
}

#[tokio::test]
async fn a_secret_in_an_action_reaches_only_a_tool() {
    let world = World::new().await;
    world.provider.serve("/t", |seen| Reply::json(200, &seen.body));
    let tool = world.tool_at("/t").await;
    let agent = world.agent(json!({})).await;
    let resource = |mut dispatch: Json| {
        dispatch["input_mapping"] = json!({ "prompt": { "param": "Key" } });
        json!({ "type": "workflow", "properties": flow(&routed(dispatch)) })
    };
    let template = json!({
        "parameters": { "Key": { "type": "string", "no_echo": true } },
        "resources": {
            "T": resource(json!({ "kind": "tool", "tool_id": tool })),
            "A": resource(json!({ "kind": "agent", "agent_id": agent })),
        },
        "outputs": { "T": { "ref": "T" }, "A": { "ref": "A" } },
    });
    let body = json!({ "name": "f", "template": template, "parameters": { "Key": "canary-secret-2" } });
    let outputs = &world.post("/formations", body).await.ok()["outputs"];
    world.take_up_work();
    for (workflow, state) in [("T", "done"), ("A", "failed")] {
        let task = world.working(outputs[workflow].as_str().expect("an id"), json!({})).await;
        assert!(!world.reaches(&task, state).await.to_string().contains("canary"));
    }
    assert_eq!(world.provider.requests_to("/t")[0].body["prompt"], "canary-secret-2");
    assert!(world.provider.model_calls().is_empty());
}

#[tokio::test]
async fn a_restore_pauses_a_tasks_action_until_it_is_resumed_or_discarded() {
    let world = World::new().await;
    let workflow = world.create("/workflows", flow(&calling(&world.tool_at("/t").await))).await;
    let kept = world.working(&workflow, json!({})).await;
    let dropped = world.working(&workflow, json!({})).await;
    let world = world.restored().await;
    world.take_up_work();
    world.reaches(&world.working(&workflow, json!({})).await, "done").await;
    assert_eq!(world.provider.requests_to("/t").len(), 1);
    world.post("/automation/discard", json!({ "ids": [&dropped["/tasks/".len()..]] })).await.ok();
    world.post("/automation/resume", json!({})).await.ok();
    world.reaches(&kept, "done").await;
    let dropped = world.get(&dropped).await;
    assert_eq!((&dropped["state"], &dropped["automation_status"]), (&json!("work"), &json!("failed")));
    assert_eq!(world.provider.requests_to("/t").len(), 2);
}

#[tokio::test]
async fn a_deleted_task_withdraws_a_restored_approval_without_an_event() {
    let world = World::new().await;
    world.webhook_at("/hook", &["approvals.expired"]).await;
    let workflow = world.create("/workflows", flow(&Json::Null)).await;
    let task = json!({ "workflow_id": workflow, "payload": { "ready": true } });
    let task = format!("/tasks/{}", world.create("/tasks", task).await);
    world.take(&task, "sign").await.ok();
    let approval = world.pending_approval().await;
    let world = world.restored().await;
    world.send("DELETE", &task, Json::Null).await.ok();
    assert_eq!(world.get(&approval).await["status"], "expired");
    assert_eq!(world.get("/webhook-deliveries").await["total"], 0);
}

#[tokio::test]
async fn a_guard_cannot_be_skipped_by_starting_behind_it() {
    let world = World::new().await;
    let workflow = json!({
        "name": "w", "states": [{ "name": "new", "initial": true }, { "name": "paid", "terminal": true }],
        "transitions": [{ "name": "pay", "from": ["new"], "to": "paid", "guard": { "==": [1, 2] } }],
    });
    let task = json!({ "workflow_id": world.create("/workflows", workflow).await, "state": "paid" });
    world.post("/tasks", task).await.refused(409, "TASK_TRANSITION_CONFLICT");
}

#[tokio::test]
async fn an_approval_cannot_be_skipped_or_given_for_another_payload() {
    let world = World::new().await;
    let mut workflow = flow(&Json::Null);
    workflow["transitions"][0]["from"] = json!(["work"]);
    let workflow = world.create("/workflows", workflow).await;
    let at = |state: &str| json!({ "workflow_id": workflow, "state": state });
    for state in ["work", "done"] {
        world.post("/tasks", at(state)).await.refused(409, "TASK_TRANSITION_CONFLICT");
    }
    world.keyed(&["tasks:CreateTask"]).await.0.post("/tasks", at("new")).await.refused(403, "FORBIDDEN");

    let task = format!("/tasks/{}", world.create("/tasks", at("new")).await);
    let payload = |amount: u32| json!({ "payload": { "ready": true, "amount": amount } });
    world.send("PATCH", &task, payload(10)).await.ok();
    world.take(&task, "sign").await.ok();
    world.send("PATCH", &task, payload(9000)).await.refused(409, "TASK_TRANSITION_CONFLICT");
    world.send("PATCH", &task, json!({ "assignee": "Ada" })).await.ok();
    world.post(&format!("{}/approve", world.pending_approval().await), json!({})).await.ok();
    assert_eq!(world.reaches(&task, "work").await["payload"]["amount"], 10);
    world.send("PATCH", &task, payload(11)).await.ok();

    let tool = json!({ "name": "api", "type": "builtin", "actions": ["get-task-history"] });
    let call = format!("/tools/{}/call", world.create("/tools", tool).await);
    let page = world.post(&call, json!({ "input": { "task_id": task["/tasks/".len()..] } })).await.ok();
    assert_eq!(page["data"][0]["transition"], "sign");
}

#[tokio::test]
async fn a_task_that_leaves_its_state_withdraws_the_approval_of_a_follow_up() {
    let world = World::new().await;
    let agent = world.asking_agent().await;
    world.provider.script([Reply::call("pay", json!({})), Reply::call("pay", json!({}))]);
    world.take_up_work();
    let task = world.task_of(flow(&routed(json!({ "kind": "agent", "agent_id": agent })))).await;
    world.post(&format!("{}/approve", world.pending_approval().await), json!({})).await.ok();
    let second = world.pending_approval().await;
    let id = &task["/tasks/".len()..];
    loop {
        let stored = world.runtime.reader.object(id).await.expect("read").expect("it exists");
        if stored.doc["system"]["approvals"][1].is_string() {
            break;
        }
        assert!(world.runtime.now().since(stored.created_at) < 60_000, "{}", stored.doc);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    world.take(&task, "fail").await.ok();
    world.post(&format!("{second}/approve"), json!({})).await.refused(409, "APPROVAL_EXPIRED");
    assert_eq!(world.provider.requests_to("/pay").len(), 1);
}

#[tokio::test]
async fn a_task_fails_with_its_agents_approved_call() {
    let world = World::new().await;
    let agent = world.asking_agent().await;
    world.provider.script([Reply::call("pay", json!({})), Reply::text("paid")]);
    world.provider.serve("/pay", |_| Reply::raw(500, "no"));
    world.take_up_work();
    let task = world.task_of(flow(&routed(json!({ "kind": "agent", "agent_id": agent })))).await;
    world.post(&format!("{}/approve", world.pending_approval().await), json!({})).await.ok();
    world.reaches(&task, "failed").await;
}
