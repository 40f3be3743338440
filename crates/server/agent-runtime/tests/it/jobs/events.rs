//! The events of resources, the triggers that they fire, and the pause after an upgrade.

use super::id_of;
use super::tasks::{calling, flow};
use crate::world::World;
use formwork_agent_runtime::approvals::expire_approvals;
use formwork_agent_runtime::events::{Event, emit};
use formwork_model::{Json, ProjectId};
use formwork_platform::records;
use formwork_platform::work::EVENTS_PER_MINUTE;
use formwork_scripted_provider::Reply;
use serde_json::json;

impl World {
    /// The names of all deliveries' events, oldest first.
    async fn events(&self) -> Vec<String> {
        let page = self.get("/webhook-deliveries?limit=100").await;
        let all = page["data"].as_array().expect("a page").iter().rev();
        all.filter_map(|delivery| delivery["event_type"].as_str().map(str::to_owned)).collect()
    }

    async fn on_event(&self, pattern: &str, kind: &str, id: &str, mut more: Json) -> String {
        more["name"] = json!(records::new_id("t"));
        more["type"] = json!("event");
        more["event_pattern"] = json!(pattern);
        more["target_type"] = json!(kind);
        more["target_id"] = json!(id);
        self.create("/triggers", more).await
    }

    /// A trigger's firings, once so many have ended.
    async fn firings(&self, trigger: &str, count: usize) -> Vec<Json> {
        let path = format!("/trigger-firings?trigger_id={trigger}");
        let ended = |page: &Json| {
            page["data"]
                .as_array()
                .map_or(0, |all| all.iter().filter(|firing| !firing["completed_at"].is_null()).count())
        };
        self.until(&path, |page| ended(page) >= count).await["data"].as_array().expect("a page").clone()
    }

    async fn document(&self) -> String {
        self.create("/documents", json!({ "content": "canary-text" })).await
    }
}

#[tokio::test]
async fn a_deploy_a_route_and_a_cascade_emit_the_same_events_without_secrets() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    world.webhook_at("/hook", &["*"]).await;
    let template = json!({
        "parameters": { "Key": { "type": "string", "no_echo": true } },
        "resources": { "A": { "type": "agent", "properties": { "ai_provider_id": provider, "instructions": { "param": "Key" } } } },
        "outputs": { "A": { "ref": "A" } },
    });
    let body = json!({ "name": "f", "template": template, "parameters": { "Key": "canary-secret" } });
    let agent = world.post("/formations", body).await.ok()["outputs"]["A"].clone();
    let session = world
        .create("/sessions", json!({ "agent_id": agent, "tool_context": { "Token": "canary-token" } }))
        .await;
    world.send("PUT", &format!("/sessions/{session}/tags"), json!({ "a": "b" })).await.ok();
    world
        .post(
            &format!("/sessions/{session}/messages"),
            json!({ "message": "hi", "tool_context": { "T": "canary" } }),
        )
        .await
        .ok();
    world.send("DELETE", &format!("/sessions/{session}"), Json::Null).await.ok();
    let document = format!("/documents/{}", world.document().await);
    for _unchanged_the_second_time in 0..2 {
        world.send("PATCH", &document, json!({ "title": "t" })).await.ok();
    }
    world.send("DELETE", &document, Json::Null).await.ok();
    let file = world.create("/files", json!({ "filename": "a.txt" })).await;
    world.send("DELETE", &format!("/files/{file}"), Json::Null).await.ok();
    assert!(world.post("/sessions", json!({ "agent_id": agent, "tags": { "a": 1 } })).await.status >= 400);
    assert_eq!(
        world.events().await.join(" "),
        "agents.created conversations.created sessions.created sessions.tags.updated sessions.updated \
         conversations.message.created sessions.deleted conversations.message.deleted conversations.deleted \
         documents.created documents.updated documents.deleted files.created files.deleted"
    );
    assert!(!world.get("/webhook-deliveries").await.to_string().contains("canary"));
}

#[tokio::test]
async fn a_sessions_reply_a_tripwire_and_a_purge_are_announced() {
    let world = World::new().await;
    let client = world.create("/tools", json!({ "name": "look", "type": "client" })).await;
    let agent = world.agent(json!({ "tool_bindings": [{ "tool_id": client }] })).await;
    let session = format!("/sessions/{}", world.create("/sessions", json!({ "agent_id": agent })).await);
    world.post(&format!("{session}/messages"), json!({ "message": "hi" })).await.ok();
    let events = [
        "sessions.generation.*",
        "conversations.message.generated",
        "guardrail.*",
        "exceptions.*",
        "traces.*",
        "generations.*",
    ];
    world.webhook_at("/hook", &events).await;
    world.provider.script([Reply::call("look", json!({})), Reply::text("seen")]);
    let asked = world.post(&format!("{session}/generate?wait=true"), json!({})).await.ok();
    let outputs = json!([{ "tool_call_id": asked["required_action"]["tool_calls"][0]["id"], "output": "x" }]);
    let body = json!({ "generation_id": asked["generation_id"], "tool_outputs": outputs });
    world.post(&format!("{session}/tool-outputs"), body).await.ok();
    for (collection, id) in [("generations", "generation_id"), ("traces", "trace_id")] {
        let path = format!("/{collection}/{}/content", asked[id].as_str().expect("an id"));
        world.send("DELETE", &path, Json::Null).await.ok();
    }
    let guardrail = json!({ "name": "g", "class": "B", "guard": { "var": "args.safe" } });
    let guardrail = world.create("/guardrails", guardrail).await;
    let tool = world.tool_at("/t").await;
    world.send("PATCH", &format!("/tools/{tool}"), json!({ "guardrail_ids": [guardrail] })).await.ok();
    world.post(&format!("/tools/{tool}/call"), json!({})).await.refused(403, "GUARDRAIL_BLOCKED");
    assert_eq!(
        world.events().await.join(" "),
        "sessions.generation.started sessions.generation.requires_action sessions.generation.started \
         conversations.message.generated sessions.generation.completed generations.content_purged \
         traces.content_purged guardrail.tripwire exceptions.created"
    );
}

#[tokio::test]
async fn audit_entries_reach_only_a_webhook_that_names_them_and_whose_subscriber_may_read_them() {
    let world = World::new().await;
    let (limited, _) = world.keyed(&["webhooks:*"]).await;
    limited.webhook_at("/limited", &["audit.*"]).await;
    world.webhook_at("/star", &["*"]).await;
    world.webhook_at("/audit", &["audit.entry_created"]).await;
    let mut tools = Vec::new();
    for index in 0..3 {
        tools.push(world.tool_at(&format!("/t{index}")).await);
    }
    let told = || -> Vec<String> {
        let all = world.provider.requests_to("/audit").into_iter().map(|seen| seen.body["data"].clone());
        let created = all.filter(|entry| entry["action"] == "tools:CreateTool");
        created.filter_map(|entry| entry["subject"].as_str().map(str::to_owned)).collect()
    };
    world.take_up_work();
    world.until("/projects", |_| told().len() == 3).await;
    tools.push(world.tool_at("/later").await);
    world.until("/projects", |_| told().len() >= 4).await;
    let mut told = told();
    told.sort();
    tools.sort();
    assert_eq!(told, tools);
    assert!(
        world.provider.requests_to("/limited").is_empty() && world.provider.requests_to("/star").is_empty()
    );
    assert!(!limited.get("/webhook-deliveries").await.to_string().contains("CreateTool"));
}

#[tokio::test]
async fn an_event_fires_a_trigger_whose_creator_may_read_its_subject() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let trigger = world.on_event("documents.*", "tool", &tool, json!({ "input": { "own": 1 } })).await;
    let (limited, _) = world.keyed(&["triggers:*", "tools:CallTool"]).await;
    let blind = limited.on_event("*", "tool", &tool, json!({})).await;
    world.on_event("documents.*", "tool", &tool, json!({ "active": false })).await;
    let document = world.create("/documents", json!({ "title": "canary-title", "content": "x" })).await;
    assert_eq!(world.get("/trigger-firings?status=pending").await["total"], 2);
    assert!(!limited.get("/trigger-firings").await.to_string().contains("canary"));
    world.take_up_work();
    let firing = &world.firings(&trigger, 1).await[0];
    let sent = &world.provider.requests_to("/t")[0].body;
    assert_eq!(
        json!([firing["source"], firing["status"], firing["input"]]),
        json!(["event", "succeeded", sent])
    );
    assert_eq!(
        json!([sent["own"], sent["event"], sent["data"]["id"]]),
        json!([1, "documents.created", document])
    );
    let refused = &limited.firings(&blind, 1).await[0];
    assert_eq!((&refused["error"]["code"], &refused["input"]["data"]), (&json!("FORBIDDEN"), &Json::Null));
    assert_eq!(world.get("/triggers?type=event&target_type=tool").await["total"], 3);
}

#[tokio::test]
async fn a_trigger_does_not_fire_for_what_it_caused() {
    let world = World::new().await;
    let api = json!({ "name": "api", "type": "builtin", "actions": ["create-document"] });
    let api = world.create("/tools", api).await;
    let node = json!({ "id": "n", "type": "tool", "tool_id": api, "operation_id": "create-document", "input_mapping": { "content": "x" } });
    let writes = world.pipeline(json!([node])).await;
    let agent = world.agent(json!({})).await;
    let through_a_route = world.on_event("documents.created", "orchestration", &writes, json!({})).await;
    let through_the_runtime = world.on_event("agents.generation.*", "agent", &agent, json!({})).await;
    world.take_up_work();
    world.document().await;
    world.ask(&agent, "hi").await.ok();
    for trigger in [through_a_route, through_the_runtime] {
        let firings = world.firings(&trigger, 2).await;
        assert_eq!((firings.len(), &firings[0]["status"]), (2, &json!("succeeded")), "{firings:?}");
        let error = &firings[1]["error"];
        assert_eq!(
            (&error["code"], &error["meta"]["causation_chain"]),
            (&json!("TRIGGER_CAUSATION_LIMIT"), &json!([trigger]))
        );
    }
}

#[tokio::test]
async fn a_chain_of_triggers_ends_after_five() {
    let world = World::new().await;
    let mut emitters = Vec::new();
    let mut last = String::new();
    for hop in 0..7 {
        let nodes = json!([{ "id": "e", "type": "emit_event", "event_type": format!("hop.n{hop}") }]);
        emitters.push(
            world
                .create("/orchestrations", json!({ "name": format!("o{hop}"), "nodes": nodes, "edges": [] }))
                .await,
        );
    }
    for (hop, next) in emitters[1..].iter().enumerate() {
        last = world.on_event(&format!("hop.n{hop}"), "orchestration", next, json!({})).await;
    }
    world.take_up_work();
    world.start_run(&emitters[0], Json::Null, true).await;
    assert_eq!(world.firings(&last, 1).await[0]["error"]["meta"]["reason"], "depth");
    assert_eq!(world.get("/orchestration-runs").await["total"], 6);
}

#[tokio::test]
async fn queued_firings_for_events_do_not_keep_their_formation_from_being_deleted() {
    let world = World::new().await;
    let trigger = json!({
        "name": "t", "type": "event", "event_pattern": "documents.*", "target_type": "tool", "target_id": { "ref": "T" },
    });
    let resources = json!({
        "T": { "type": "tool", "properties": { "name": "t", "execute": { "url": world.provider.origin() } } },
        "On": { "type": "trigger", "properties": trigger },
        "D": { "type": "document", "depends_on": ["On"], "properties": { "content": "x" } },
    });
    let body = json!({ "name": "f", "template": { "resources": resources } });
    let formation = world.create("/formations", body).await;
    assert_eq!(world.get("/trigger-firings?status=pending").await["total"], 1);
    world.send("DELETE", &format!("/formations/{formation}"), Json::Null).await.ok();
    assert_eq!(world.get("/triggers").await["total"], 0);
}

#[tokio::test]
async fn a_flood_is_cut_off_and_counted() {
    let world = World::new().await;
    let trigger = world.on_event("shop.sold", "tool", &world.tool_at("/t").await, json!({})).await;
    let project = ProjectId::from(
        world.get(&format!("/triggers/{trigger}")).await["project_id"].as_str().expect("an id"),
    );
    // Enough for the limit of two minutes, in case one ends meanwhile.
    let sent = 2 * EVENTS_PER_MINUTE + 10;
    let flood = world.runtime.write(move |tx| {
        let event = Event {
            project: &project,
            name: "shop.sold",
            resource_type: "tool",
            resource_id: "x",
            data: &json!({}),
        };
        (0..sent).try_for_each(|_| emit(tx, &event))
    });
    flood.await.expect("written");
    let queued =
        world.get("/trigger-firings?status=pending&limit=1").await["total"].as_u64().expect("a count");
    let failed = world.get("/trigger-firings?status=failed").await;
    let failed = failed["data"].as_array().expect("a page");
    let dropped: u64 = failed.iter().filter_map(|firing| firing["error"]["meta"]["dropped"].as_u64()).sum();
    assert!(failed.len() <= 2 && dropped >= 10, "{failed:?}");
    assert_eq!(queued + dropped, sent as u64);
}

#[tokio::test]
async fn what_was_inert_stays_paused_after_an_upgrade() {
    let world = World::new().await;
    let tool = world.tool_at("/t").await;
    let hook =
        id_of(&world.webhook_at("/hook", &["documents.created", "orchestration_runs.succeeded"]).await)
            .to_owned();
    let untouched = id_of(&world.webhook_at("/other", &["shop.*"]).await).to_owned();
    let trigger = world.on_event("documents.created", "tool", &tool, json!({})).await;
    let workflow = world.create("/workflows", flow(&calling(&tool))).await;
    for id in [&hook, &untouched, &trigger, &workflow] {
        world.migrate(id, |doc| doc["system"]["live"] = json!(true)).await;
    }
    for path in [format!("/triggers/{trigger}"), format!("/workflows/{workflow}")] {
        assert_eq!(world.send("PATCH", &path, json!({ "description": "d" })).await.ok()["paused"], true);
    }
    let shown = world.get(&format!("/webhooks/{hook}")).await;
    assert_eq!((&shown["paused"], &shown["paused_events"]), (&json!(false), &json!(["documents.created"])));
    let widened =
        world.send("PUT", &format!("/webhooks/{untouched}"), json!({ "events": ["files.*"] })).await.ok();
    assert_eq!(widened["paused_events"], json!([]));

    world.take_up_work();
    world.document().await;
    let held = world.working(&workflow, json!({})).await;
    assert_eq!(world.get(&held).await["automation_error"]["code"], "AUTOMATION_PAUSED");
    let gated = world.create("/tasks", json!({ "workflow_id": workflow })).await;
    let refused = world.post(&format!("/tasks/{gated}/transitions"), json!({ "transition": "sign" })).await;
    assert!(refused.refused(409, "TASK_TRANSITION_CONFLICT").to_string().contains("resume-automation"));
    let nothing = world.pipeline(json!([{ "id": "n", "type": "transform", "expression": 1 }])).await;
    world.start_run(&nothing, Json::Null, true).await;
    assert_eq!(world.events().await, ["orchestration_runs.succeeded"]);
    assert_eq!(world.get("/trigger-firings").await["total"], 0);

    let resumed = world.post("/automation/resume", json!({})).await.ok();
    let resumed: Vec<_> = resumed["resumed"].as_array().expect("a list").iter().map(id_of).collect();
    assert_eq!(resumed, [&trigger, &hook, &workflow]);
    world.document().await;
    world.firings(&trigger, 1).await;
    world.reaches(&world.working(&workflow, json!({})).await, "done").await;
    assert_eq!(
        (world.told("documents.created").await.len(), &world.get(&held).await["state"]),
        (1, &json!("work"))
    );
    world.post("/automation/resume", json!({ "ids": [&held["/tasks/".len()..]] })).await.ok();
    world.reaches(&held, "done").await;
}

#[tokio::test]
async fn whoever_changes_a_triggers_pattern_must_be_allowed_to_read_its_events() {
    let world = World::new().await;
    let trigger = world.on_event("files.*", "tool", &world.tool_at("/t").await, json!({})).await;
    let (limited, _) = world.keyed(&["triggers:*"]).await;
    limited.send("PATCH", &format!("/triggers/{trigger}"), json!({ "event_pattern": "*" })).await.ok();
    world.create("/documents", json!({ "title": "canary-title", "content": "x" })).await;
    world.take_up_work();
    let firing = &limited.firings(&trigger, 1).await[0];
    assert_eq!((&firing["error"]["code"], &firing["input"]["data"]), (&json!("FORBIDDEN"), &Json::Null));
}

#[tokio::test]
async fn a_trigger_does_not_fire_for_the_expiry_of_an_approval_that_it_caused() {
    let world = World::new().await;
    let agent = world.asking_agent().await;
    let trigger = world.on_event("approvals.expired", "agent", &agent, json!({})).await;
    world.provider.script([Reply::call("pay", json!({})), Reply::call("pay", json!({}))]);
    world.ask(&agent, "Pay").await.ok();
    let tomorrow = world.runtime.now().plus(25 * 3_600_000);
    expire_approvals(&world.runtime, tomorrow).await.expect("swept");
    world.take_up_work();
    world.firings(&trigger, 1).await;
    expire_approvals(&world.runtime, tomorrow).await.expect("swept");
    assert_eq!(world.firings(&trigger, 2).await[1]["error"]["code"], "TRIGGER_CAUSATION_LIMIT");
}

#[tokio::test]
async fn a_run_or_a_conversation_cannot_pose_as_a_session() {
    let world = World::new().await;
    let context = json!({ "actorId": "actor_other" });
    let orchestration = world.pipeline(json!([{ "id": "h", "type": "human" }])).await;
    let run = json!({ "orchestration_id": orchestration, "tool_context": context });
    world.post("/orchestration-runs", run).await.refused(400, "INVALID_TOOL_CONTEXT_KEY");
    let path = format!("/conversations/{}/generate", world.create("/conversations", json!({})).await);
    let reply = json!({ "agent_id": world.agent(json!({})).await, "tool_context": context });
    world.post(&path, reply).await.refused(400, "INVALID_TOOL_CONTEXT_KEY");
}
