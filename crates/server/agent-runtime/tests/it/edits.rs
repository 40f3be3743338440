//! Deploys and deletes under agents and sessions that are in use.

use crate::generations::{bound, echo_tool, id};
use crate::world::{Answer, World};
use formwork_agent_runtime::generation::fail_abandoned;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::time::Duration;

async fn delete(world: &World, collection: &str, id: &str) -> Answer {
    world.send("DELETE", &format!("{collection}/{id}"), Json::Null).await
}

#[tokio::test]
async fn an_agent_goes_on_without_what_was_deleted_and_says_so() {
    let world = World::new().await;
    let gone = echo_tool(&world, "gone", json!({})).await;
    let kept = echo_tool(&world, "kept", json!({})).await;
    let secret = world.create("/secrets", json!({ "name": "s", "value": "long-enough" })).await;
    let mcp =
        json!({ "url": world.provider.origin(), "headers": { "X-Key": format!("{{{{secret:{secret}}}}}") } });
    let mcp = world.create("/tools", json!({ "name": "m", "type": "mcp", "mcp": mcp })).await;
    let memory = world.create("/memories", json!({ "name": "m" })).await;
    let document = world.create("/documents", json!({ "content": "Hello" })).await;
    let knowledge = json!({ "memory_ids": [memory], "write_memory_id": memory, "document_ids": [document] });
    let agent = json!({ "tool_bindings": bound(&[&gone, &kept, &mcp]), "knowledge_config": knowledge });
    let agent = world.agent(agent).await;
    for (collection, id) in
        [("/tools", &gone), ("/secrets", &secret), ("/memories", &memory), ("/documents", &document)]
    {
        delete(&world, collection, id).await.ok();
    }
    let answer = world.ask(&agent, "Hello").await.ok();
    assert_eq!(world.provider.model_calls()[0].tool_names(), ["kept"]);
    let warnings = &world.get(&format!("/generations/{}", id(&answer, "id"))).await["warnings"];
    assert_eq!(warnings, &answer["warnings"]);
    assert!([secret, memory].iter().all(|id| warnings.to_string().contains(id)), "{warnings}");
}

#[tokio::test]
async fn a_deleted_tool_leaves_no_binding_and_later_inline_tools_keep_their_secrets() {
    let world = World::new().await;
    let gone = echo_tool(&world, "gone", json!({})).await;
    let execute =
        json!({ "url": format!("{}/look", world.provider.origin()), "headers": { "X-Key": "canary-1" } });
    let bindings =
        json!([{ "tool_id": gone }, { "tool": { "name": "look", "execute": execute } }, { "tool_id": gone }]);
    let agent = world.agent(json!({ "tool_bindings": bindings })).await;
    delete(&world, "/tools", &gone).await.ok();
    let shown = world.get(&format!("/agents/{agent}")).await.to_string();
    assert!(!shown.contains(&gone) && !shown.contains("canary-1"), "{shown}");
    world.provider.script([Reply::call("look", json!({}))]);
    world.ask(&agent, "Hello").await.ok();
    assert_eq!(world.provider.requests_to("/look")[0].header("x-key"), "canary-1");
}

#[tokio::test]
async fn deleting_the_only_active_tool_activates_no_other() {
    let world = World::new().await;
    let gone = echo_tool(&world, "gone", json!({})).await;
    let inactive = echo_tool(&world, "inactive", json!({})).await;
    let agent = json!({ "tool_bindings": bound(&[&gone, &inactive]), "active_tool_ids": [gone] });
    let agent = world.agent(agent).await;
    delete(&world, "/tools", &gone).await.ok();
    world.ask(&agent, "Hello").await.ok();
    assert!(world.provider.model_calls()[0].tool_names().is_empty());
}

#[tokio::test]
async fn a_retained_agent_does_not_block_the_teardown_of_its_tool() {
    // An agent that the teardown itself retains keeps its tool. One that has left the formation before loses it.
    for (has_left, bindings) in [(false, 1), (true, 0)] {
        let world = World::new().await;
        let tool = json!({ "type": "tool", "properties": { "name": "ask", "type": "client" } });
        let agent = json!({ "type": "agent", "deletion_policy": "retain", "properties": {
            "ai_provider_id": world.ai_provider().await, "tool_bindings": [{ "tool_id": { "ref": "T" } }],
        } });
        let template = json!({ "resources": { "T": tool, "A": agent } });
        let formation = world.create("/formations", json!({ "name": "f", "template": template })).await;
        if has_left {
            let body = json!({ "template": { "resources": { "T": tool } } });
            world.send("PUT", &format!("/formations/{formation}"), body).await.ok();
        }
        delete(&world, "/formations", &formation).await.ok();
        let agent = &world.get("/agents").await["data"][0];
        assert_eq!(agent["tool_bindings"].as_array().map(Vec::len), Some(bindings));
        assert_eq!(world.get("/tools").await["total"], bindings);
    }
}

#[tokio::test]
async fn a_tool_that_an_agent_must_call_and_a_provider_in_its_release_cannot_be_deleted() {
    let world = World::new().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    let old = world.ai_provider().await;
    let rules = json!([{ "step": 1, "tool_choice": { "type": "tool", "tool_name": "find" } }]);
    let agent = json!({ "ai_provider_id": old, "tool_bindings": bound(&[&tool]), "step_rules": rules });
    let agent = world.agent(agent).await;
    assert_eq!(
        delete(&world, "/tools", &tool).await.refused(409, "TOOL_HAS_DEPENDENTS")["meta"]["agent_id"],
        agent
    );
    let path = format!("/agents/{agent}");
    let new = world.ai_provider().await;
    world.send("PATCH", &path, json!({ "ai_provider_id": new, "step_rules": null })).await.ok();
    let release = json!({ "stable_version": 1, "canary_version": 2, "canary_percent": 10 });
    world.send("PUT", &format!("{path}/release"), release).await.ok();
    delete(&world, "/tools", &tool).await.refused(409, "TOOL_HAS_DEPENDENTS");
    delete(&world, "/ai-providers", &old).await.refused(409, "AI_PROVIDER_HAS_DEPENDENTS");
    world.post(&format!("{path}/release/promote"), json!({})).await.ok();
    delete(&world, "/tools", &tool).await.ok();
    delete(&world, "/ai-providers", &old).await.ok();
    world.ask(&agent, "Hello").await.ok();
}

#[tokio::test]
async fn a_deploy_changes_a_session_in_place_and_replaces_nothing_that_has_history() {
    let world = World::new().await;
    let agent = json!({ "type": "agent", "properties": { "ai_provider_id": world.ai_provider().await } });
    let trigger =
        json!({ "name": "t", "type": "manual", "target_type": "agent", "target_id": { "ref": "A" } });
    let mut template = json!({ "resources": {
        "A": agent, "B": agent,
        "Ada": { "type": "actor", "properties": { "name": "Ada" } },
        "S": { "type": "session", "properties": { "agent_id": { "ref": "A" } } },
        "C": { "type": "conversation", "properties": {} },
        "T": { "type": "trigger", "properties": trigger },
    } });
    let formation = format!(
        "/formations/{}",
        world.create("/formations", json!({ "name": "f", "template": template })).await
    );
    let first = async |collection: &str| world.get(collection).await["data"][0].clone();
    let session = first("/sessions").await;
    let all = world.get("/conversations").await;
    let own = all["data"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|conversation| conversation["id"] != session["conversation_id"]);
    let messages = format!("/sessions/{}/messages", id(&session, "id"));
    world.post(&messages, json!({ "message": "Hi" })).await.ok();
    let said = json!({ "message": "Hi", "role": "user" });
    world.post(&format!("/conversations/{}/messages", id(own.expect("one"), "id")), said).await.ok();
    let fire = format!("/triggers/{}/fire", id(&first("/triggers").await, "id"));
    world.post(&fire, json!({ "input": { "message": "Hi" } })).await.ok();

    template["resources"]["S"]["properties"]["inactivity_ttl_seconds"] = json!(86400);
    template["resources"]["A"]["properties"]["instructions"] = json!("Be brief.");
    assert_eq!(world.send("PUT", &formation, json!({ "template": template })).await.ok()["status"], "active");
    template["resources"]["New"] = agent;
    for (label, property, value, lost) in [
        ("S", "agent_id", json!({ "ref": "B" }), "1 message(s)"),
        ("S", "agent_id", json!({ "ref": "New" }), "1 message(s)"),
        ("C", "actor_id", json!({ "ref": "Ada" }), "1 message(s)"),
        ("T", "type", json!("webhook"), "1 trigger firing(s)"),
    ] {
        let mut next = template.clone();
        next["resources"][label]["properties"][property] = value;
        let error = world
            .send("PUT", &formation, json!({ "template": next }))
            .await
            .refused(400, "VALIDATION_FAILED");
        let error = error.to_string();
        assert!(error.contains(&format!("Replacing `{label}`")) && error.contains(lost), "{error}");
    }
    let now = first("/sessions").await;
    assert_eq!(
        json!([now["id"], now["inactivity_ttl_seconds"], world.get(&messages).await["total"]]),
        json!([session["id"], 86400, 1])
    );
}

#[tokio::test]
async fn a_session_stops_generating_when_its_generation_is_interrupted_or_restored() {
    for restores in [false, true] {
        let mut world = World::new().await;
        let session = world.create("/sessions", json!({ "agent_id": world.agent(json!({})).await })).await;
        let path = format!("/sessions/{session}");
        world.provider.script([Reply::text("late").after(Duration::from_secs(600))]);
        world.post(&format!("{path}/messages"), json!({ "message": "Hi" })).await.ok();
        world.post(&format!("{path}/generate"), json!({})).await.ok();
        assert!(world.get(&path).await["generating_at"].is_string());
        if restores {
            world = world.restored().await;
        } else {
            fail_abandoned(&world.runtime, world.runtime.now().plus(600_000)).await.expect("swept");
        }
        assert_eq!(world.get(&path).await["generating_at"], Json::Null, "{restores}");
    }
}

#[tokio::test]
async fn a_rename_without_an_alias_warns_of_lost_entries_and_is_refused_for_a_used_agent() {
    let world = World::new().await;
    let agent = json!({ "type": "agent", "properties": { "ai_provider_id": world.ai_provider().await } });
    let memory = json!({ "type": "memory", "properties": { "name": "m" } });
    let entry = json!({ "type": "memory_entry", "properties": { "memory_id": { "ref": "M" }, "content": "declared" } });
    let template = json!({ "resources": { "A": agent, "M": memory, "E": entry } });
    let formation = world.create("/formations", json!({ "name": "f", "template": template })).await;
    let first = async |collection: &str| world.get(collection).await["data"][0].clone();
    let learned =
        json!({ "memory_id": first("/memories").await["id"], "content": "Something else entirely" });
    world.post("/memory-entries", learned).await.ok();
    world.ask(id(&first("/agents").await, "id"), "Hi").await.ok();

    let mut renamed = json!({ "resources": { "B": agent, "N": memory } });
    let plan = json!({ "formation_id": formation, "template": renamed });
    let plan = world.post("/formations/plan", plan).await.ok().to_string();
    assert!(
        plan.contains("`M` also deletes 1 memory entry(s)") && plan.contains("AGENT_HAS_DEPENDENTS"),
        "{plan}"
    );
    let path = format!("/formations/{formation}");
    let error =
        world.send("PUT", &path, json!({ "template": renamed })).await.refused(409, "AGENT_HAS_DEPENDENTS");
    assert!(
        ["`alias`", "retain", "--force"].iter().all(|word| id(&error, "message").contains(word)),
        "{error}"
    );
    assert_eq!(world.get("/agents").await["total"], 1);
    renamed["resources"]["B"]["alias"] = json!("A");
    assert_eq!(world.send("PUT", &path, json!({ "template": renamed })).await.ok()["status"], "active");
}
