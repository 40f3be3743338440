//! Runs that wait for approvals.

use super::id_of;
use crate::world::World;
use formwork_agent_runtime::approvals::expire_approvals;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::time::Duration;

impl World {
    /// The tool `pay`, under a guardrail of a class.
    pub(super) async fn guarded_pay(&self, class: &str) -> String {
        let guardrail = self.create("/guardrails", json!({ "name": class, "class": class })).await;
        let execute = json!({ "url": format!("{}/pay", self.provider.origin()) });
        self.create("/tools", json!({ "name": "pay", "execute": execute, "guardrail_ids": [guardrail] }))
            .await
    }

    /// The node `pay`, then `ship`, or a node named after the decision.
    async fn order(&self, mut pay: Json) -> String {
        pay["id"] = json!("pay");
        let mut nodes =
            vec![pay, json!({ "id": "ship", "type": "tool", "tool_id": self.tool_at("/ship").await })];
        let mut edges = vec![json!({ "from": "pay", "to": "ship" })];
        for label in ["rejected", "expired", "blocked"] {
            nodes.push(json!({ "id": label, "type": "transform", "expression": { "var": "nodes.pay" } }));
            edges.push(json!({ "from": "pay", "to": label, "condition": label }));
        }
        self.create("/orchestrations", json!({ "name": "o", "nodes": nodes, "edges": edges })).await
    }

    /// An order of each type of node that can wait for an approval, with how often it pays when it is approved.
    async fn orders(&self) -> [(String, usize); 3] {
        let tool = self.guarded_pay("C").await;
        self.provider.respond(|seen| match &seen.tool_results()[..] {
            [] => Reply::call("pay", json!({ "sum": 5 })),
            _ => Reply::text("Done."),
        });
        let agent = self.agent(json!({ "tool_bindings": [{ "tool_id": tool }] })).await;
        let sum = json!({ "sum": { "+": [2, 3] } });
        [
            (self.order(json!({ "type": "approval", "tool_id": tool, "arguments": sum })).await, 0),
            (self.order(json!({ "type": "tool", "tool_id": tool, "input_mapping": sum })).await, 1),
            (self.order(json!({ "type": "agent", "agent_id": agent })).await, 1),
        ]
    }

    /// Starts a run that waits for an approval. Returns it, and the approval's path.
    async fn held(&self, orchestration: &str) -> (Json, String) {
        let run = self.start_run(orchestration, Json::Null, true).await;
        let action = &run["required_action"];
        assert_eq!(
            (&action["type"], &action["context"]),
            (&json!("approval"), &json!({ "sum": 5 })),
            "{run}"
        );
        let path = format!("/approvals/{}", action["approval_id"].as_str().expect("an approval"));
        (run, path)
    }

    fn calls(&self) -> [usize; 2] {
        ["/pay", "/ship"].map(|path| self.provider.requests_to(path).len())
    }
}

#[tokio::test]
async fn nothing_runs_before_the_approval_and_everything_once_after_it() {
    let first = World::new().await;
    for (order, payments) in first.orders().await {
        let [paid, shipped] = first.calls();
        let (run, approval) = first.held(&order).await;
        let input = format!("/orchestration-runs/{}/human-input", id_of(&run));
        first
            .post(&input, json!({ "node_id": "pay" }))
            .await
            .refused(400, "ORCHESTRATION_HUMAN_NODE_MISMATCH");
        assert_eq!(first.calls(), [paid, shipped]);

        let second = World::over(first.runtime.store.clone(), first.provider.clone(), &[]).await;
        let approve = format!("{approval}/approve");
        second.post(&approve, json!({ "arguments": { "sum": 4 } })).await.ok();
        second.run_reaches(&run, "succeeded").await;
        second.post(&approve, json!({})).await.refused(409, "APPROVAL_ALREADY_RESOLVED");
        assert_eq!(first.calls(), [paid + payments, shipped + 1]);
    }
    assert!(first.provider.requests_to("/pay").iter().all(|seen| seen.body == json!({ "sum": 4 })));
}

#[tokio::test]
async fn a_rejection_an_expiry_and_a_cancel_run_nothing() {
    let world = World::new().await;
    world.take_up_work();
    for (order, _) in world.orders().await {
        let (run, approval) = world.held(&order).await;
        world.post(&format!("{approval}/reject"), json!({ "reason": "No." })).await.ok();
        let told = &world.run_reaches(&run, "succeeded").await["output"]["rejected"]["result"];
        assert_eq!((&told["decision"], &told["reason"]), (&json!("rejected"), &json!("No.")));

        let (run, _) = world.held(&order).await;
        expire_approvals(&world.runtime, world.runtime.now().plus(25 * 3_600_000)).await.expect("swept");
        assert_eq!(
            world.run_reaches(&run, "succeeded").await["output"]["expired"]["result"]["decision"],
            "expired"
        );

        let (run, approval) = world.held(&order).await;
        world.post(&format!("/orchestration-runs/{}/cancel", id_of(&run)), Json::Null).await.ok();
        world.post(&format!("{approval}/approve"), json!({})).await.refused(409, "APPROVAL_EXPIRED");
    }
    assert_eq!(world.calls(), [0, 0]);
}

#[tokio::test]
async fn a_blocked_call_follows_only_its_own_edge() {
    let world = World::new().await;
    let order = world.order(json!({ "type": "tool", "tool_id": world.guarded_pay("D").await })).await;
    let run = world.start_run(&order, Json::Null, true).await;
    assert_eq!(run["output"]["blocked"]["result"]["status"], "blocked", "{run}");
    assert_eq!(world.calls(), [0, 0]);
}

#[tokio::test]
async fn an_approved_call_is_not_sent_again_by_the_process_that_takes_over() {
    let first = World::new().await;
    first.provider.serve("/pay", |_| Reply::json(200, &json!({})).after(Duration::from_secs(600)));
    let (run, approval) = first.held(&first.orders().await[1].0).await;
    let approver = first.clone();
    tokio::spawn(async move { approver.post(&format!("{approval}/approve"), json!({})).await });
    first.called("/pay", 1).await;

    let second = World::over(first.runtime.store.clone(), first.provider.clone(), &[]).await;
    second.make_due(id_of(&run)).await;
    second.take_up_work();
    assert_eq!(second.run_reaches(&run, "failed").await["error"]["code"], "APPROVED_CALL_INTERRUPTED");
    assert_eq!(first.calls(), [1, 0]);
}

#[tokio::test]
async fn a_node_that_was_lost_after_it_asked_finds_its_approval_again() {
    let world = World::new().await;
    for (order, _) in world.orders().await {
        let (run, _) = world.held(&order).await;
        let id = id_of(&run).to_owned();
        // The run as it was stored just before the node filed its approval.
        let lost = world.runtime.write(move |tx| {
            let record =
                tx.raw.get(&id)?.and_then(formwork_agent_runtime::Record::from_object).expect("it exists");
            formwork_platform::work::queue::push(tx.raw, formwork_platform::work::queue::Kind::Run, &id)?;
            let open =
                json!([{ "node": "pay", "attempt": 1, "execution": 0, "sleeps": 0, "step": "running" }]);
            tx.rewrite(&record, |_, system| drop(system.insert("open_nodes".to_owned(), open)))
        });
        lost.await.expect("written");
        let resumed =
            world.post(&format!("/orchestration-runs/{}/resume", id_of(&run)), Json::Null).await.ok();
        assert_eq!(resumed["required_action"], run["required_action"]);
    }
    assert_eq!(world.get("/approvals").await["total"], 3);
}

#[tokio::test]
async fn a_decision_is_noticed_while_another_branch_runs_and_a_failure_withdraws_the_rest() {
    let world = World::new().await;
    world.provider.serve("/slow", |_| Reply::json(200, &json!({})).after(Duration::from_millis(300)));
    let tool = world.tool_at("/slow").await;
    let nodes = json!([
        { "id": "one", "type": "approval", "tool_id": tool },
        { "id": "two", "type": "approval", "tool_id": tool },
        { "id": "slow", "type": "tool", "tool_id": tool },
        { "id": "fail", "type": "transform", "expression": { "throw": "stop" } },
    ]);
    let body = json!({ "name": "o", "nodes": nodes, "edges": [{ "from": "one", "to": "fail" }] });
    world.take_up_work();
    let run = world.start_run(&world.create("/orchestrations", body).await, Json::Null, false).await;
    let filed = world.until("/approvals", |page| page["total"] == 2).await;
    world.called("/slow", 1).await;
    let one = filed["data"].as_array().expect("a page").iter().find(|approval| approval["node_id"] == "one");
    world.post(&format!("/approvals/{}/approve", id_of(one.expect("filed"))), json!({})).await.ok();
    world.run_reaches(&run, "failed").await;
    assert_eq!(world.get("/approvals?status=expired").await["data"][0]["node_id"], "two");
    assert_eq!(world.provider.requests_to("/slow").len(), 1);
}

#[tokio::test]
async fn a_loop_waits_for_the_approvals_of_its_children() {
    let world = World::new().await;
    let nodes = json!([{ "id": "each", "type": "loop", "orchestration_id": world.orders().await[1].0, "collection": [1, 2] }]);
    let run = world.start_run(&world.pipeline(nodes).await, Json::Null, true).await;
    assert_eq!(run["required_action"]["type"], "child_run", "{run}");
    for approval in world.get("/approvals").await["data"].as_array().expect("a page") {
        assert_eq!(
            world.get(&format!("/orchestration-runs/{}", id_of(&run))).await["status"],
            "awaiting_input"
        );
        world.post(&format!("/approvals/{}/approve", id_of(approval)), json!({})).await.ok();
    }
    let ended = world.run_reaches(&run, "succeeded").await;
    assert_eq!(
        (ended["output"]["each"]["results"].as_array().map(Vec::len), world.calls()),
        (Some(2), [2, 2])
    );
}

#[tokio::test]
async fn a_refusal_that_a_child_has_no_edge_for_decides_the_node_of_its_parent() {
    let world = World::new().await;
    let pay = json!({ "id": "pay", "type": "tool", "tool_id": world.guarded_pay("D").await });
    let bare = world.pipeline(json!([pay])).await;
    let handling = world.order(pay).await;
    for (kind, child, last) in
        [("sub_orchestration", &bare, "blocked"), ("loop", &bare, "blocked"), ("loop", &handling, "ship")]
    {
        let order =
            world.order(json!({ "type": kind, "orchestration_id": child, "collection": [1, 2] })).await;
        let run = world.start_run(&order, Json::Null, true).await;
        let ends: Vec<&String> = run["output"].as_object().expect("an output").keys().collect();
        assert_eq!(ends, [last], "{run}");
    }
    assert_eq!(world.calls(), [0, 1]);
}

#[tokio::test]
async fn a_refusal_that_a_run_has_no_edge_for_fails_the_action_of_its_task() {
    let world = World::new().await;
    let pay = json!({ "id": "pay", "type": "tool", "tool_id": world.guarded_pay("D").await });
    let action = json!({
        "dispatch": { "kind": "orchestration", "orchestration_id": world.pipeline(json!([pay])).await },
        "on_complete": [{ "transition": "finish" }], "on_failure": "fail",
    });
    let workflow = world.create("/workflows", super::tasks::flow(&action)).await;
    world.take_up_work();
    world.reaches(&world.working(&workflow, json!({})).await, "failed").await;
}

#[tokio::test]
async fn the_call_of_a_child_cannot_be_approved_once_its_parent_has_failed() {
    let world = World::new().await;
    let nodes = json!([
        { "id": "child", "type": "sub_orchestration", "orchestration_id": world.orders().await[1].0 },
        { "id": "fails", "type": "transform", "expression": { "throw": "no" } },
    ]);
    let parent = world.create("/orchestrations", json!({ "name": "p", "nodes": nodes, "edges": [] })).await;
    assert_eq!(world.start_run(&parent, Json::Null, true).await["status"], "failed");
    let approval = format!("/approvals/{}", id_of(&world.get("/approvals").await["data"][0]));
    world.post(&format!("{approval}/approve"), json!({})).await.refused(409, "ORCHESTRATION_RUN_ENDED");
    world.post(&format!("{approval}/reject"), json!({ "reason": "Too late." })).await.ok();
    assert_eq!(world.calls(), [0, 0]);
}

#[tokio::test]
async fn an_approved_call_that_fails_or_is_blocked_is_not_done() {
    let world = World::new().await;
    world.take_up_work();
    world.provider.serve("/pay", |_| Reply::raw(500, "no"));
    let orders = world.orders().await;
    let guardrail = format!("/guardrails/{}", id_of(&world.get("/guardrails").await["data"][0]));
    for (order, _) in &orders[1..] {
        let (run, approval) = world.held(order).await;
        world.post(&format!("{approval}/approve"), json!({})).await.ok();
        assert_eq!(world.run_reaches(&run, "failed").await["error"]["code"], "TOOL_HTTP_ERROR");

        let (run, approval) = world.held(order).await;
        world.send("PATCH", &guardrail, json!({ "class": "D" })).await.ok();
        world.post(&format!("{approval}/approve"), json!({})).await.ok();
        let ended = world.run_reaches(&run, "succeeded").await;
        assert_eq!(ended["output"]["blocked"]["result"]["status"], "blocked", "{ended}");
        world.send("PATCH", &guardrail, json!({ "class": "C" })).await.ok();
    }
    assert_eq!(world.calls(), [2, 0]);
}

#[tokio::test]
async fn unfit_arguments_and_a_tool_that_leads_elsewhere_leave_the_approval_pending() {
    let world = World::new().await;
    let orders = world.orders().await;
    for (order, payments) in orders {
        let (_, approval) = world.held(&order).await;
        let tool = world.get(&approval).await["proposed_action"]["tool_id"].clone();
        let tool = format!("/tools/{}", tool.as_str().expect("a tool"));
        let parameters = json!({ "type": "object", "properties": { "sum": { "type": "number" } } });
        let execute = json!({ "url": format!("{}/pay", world.provider.origin()) });
        world.send("PATCH", &tool, json!({ "parameters": parameters })).await.ok();
        let approve = format!("{approval}/approve");
        world
            .post(&approve, json!({ "arguments": { "sum": "lots" } }))
            .await
            .refused(400, "VALIDATION_FAILED");
        if payments > 0 {
            let elsewhere = json!({ "url": format!("{}/ship", world.provider.origin()) });
            world.send("PATCH", &tool, json!({ "execute": elsewhere })).await.ok();
            world.post(&approve, json!({})).await.refused(409, "APPROVAL_OUTDATED");
            world.send("PATCH", &tool, json!({ "execute": execute })).await.ok();
        }
        assert_eq!(world.get(&approval).await["status"], "pending");
    }
    assert_eq!(world.calls(), [0, 0]);
}

#[tokio::test]
async fn the_migration_expires_a_held_call_that_does_not_say_where_it_goes() {
    let world = World::new().await;
    for (order, payments) in world.orders().await {
        if payments == 0 {
            continue;
        }
        let (_, approval) = world.held(&order).await;
        let without_destination = |doc: &mut Json| {
            doc["system"]
                .as_object_mut()
                .and_then(|system| system.shift_remove("destination"))
                .expect("it has one");
        };
        world.migrate(&approval["/approvals/".len()..], without_destination).await;
        world.post(&format!("{approval}/approve"), json!({})).await.refused(409, "APPROVAL_EXPIRED");
        assert_eq!(world.get(&approval).await["status"], "expired");
    }
    assert_eq!(world.calls(), [0, 0]);
}

#[tokio::test]
async fn an_agents_approved_call_whose_process_died_is_not_to_be_sent_again() {
    let world = World::new().await;
    world.take_up_work();
    world.provider.serve("/pay", |_| Reply::json(200, &json!({})).after(Duration::from_secs(600)));
    let (run, approval) = world.held(&world.orders().await[2].0).await;
    let approver = world.clone();
    tokio::spawn(async move { approver.post(&format!("{approval}/approve"), json!({})).await });
    world.called("/pay", 1).await;
    let later = world.runtime.now().plus(600_000);
    formwork_agent_runtime::generation::fail_abandoned(&world.runtime, later).await.expect("swept");
    let error = &world.run_reaches(&run, "failed").await["error"];
    assert_eq!(error["code"], "APPROVED_CALL_INTERRUPTED");
    assert_eq!(
        error["meta"]["idempotency_key"],
        world.provider.requests_to("/pay")[0].header("idempotency-key")
    );
}
