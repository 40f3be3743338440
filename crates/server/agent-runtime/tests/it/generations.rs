//! The loop of an agent, and its records.

use crate::world::World;
use formwork_agent_runtime::generation::fail_abandoned;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::time::Duration;

pub(crate) fn hello() -> Json {
    json!([{ "role": "user", "content": "Hello" }])
}

pub(crate) fn id<'j>(of: &'j Json, name: &str) -> &'j str {
    of[name].as_str().unwrap_or_else(|| panic!("no `{name}` in {of}"))
}

/// An `http` tool that the scripted provider answers with an echo, at `/<name>`.
pub(crate) async fn echo_tool(world: &World, name: &str, mut more: Json) -> String {
    more["name"] = json!(name);
    more["execute"] = json!({ "url": format!("{}/{name}", world.provider.origin()) });
    more["parameters"] = json!({ "type": "object", "properties": { "q": { "type": "string" } } });
    world.create("/tools", more).await
}

pub(crate) fn bound(tools: &[&str]) -> Json {
    tools.iter().map(|tool| json!({ "tool_id": tool })).collect()
}

#[tokio::test]
async fn an_answer_after_tool_calls_is_recorded_with_its_steps() {
    let world = World::new().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    let agent = json!({ "instructions": "Be brief.", "temperature": 0.5, "tool_bindings": bound(&[&tool]) });
    let agent = world.agent(agent).await;
    let calls =
        Reply::call("find", json!({ "q": "a" })).and_call("nope", json!({})).and_call("find", json!("{oops"));
    world.provider.script([calls, Reply::text("Found.")]);

    let answer = world.ask(&agent, "Hello").await.ok();
    assert_eq!(
        json!([
            answer["status"],
            answer["stop_reason"],
            answer["output"]["content"],
            answer["output"]["model"]
        ]),
        json!(["completed", "end_turn", "Found.", "small"])
    );
    let asked = &world.provider.model_calls()[1];
    assert_eq!((asked.instructions().as_str(), &asked.body["temperature"]), ("Be brief.", &json!(0.5)));
    let results = asked.tool_results();
    assert_eq!(
        json!([results[0]["body"], results[1]["error"]["code"], results[2]["error"]["code"]]),
        json!([{ "q": "a" }, "TOOL_NOT_FOUND", "VALIDATION_FAILED"])
    );
    assert_eq!(world.provider.requests_to("/find").len(), 1);

    let path = format!("/generations/{}", id(&answer, "id"));
    let record = world.get(&path).await;
    assert_eq!(
        json!([record["status"], record["agent_version"], record["started_by_principal_type"]]),
        json!(["completed", 1, "user"])
    );
    let transcript = world.get(&format!("{path}/transcript")).await;
    assert_eq!((&transcript["input"], &transcript["output"]["content"]), (&hello(), &json!("Found.")));
    assert_eq!(transcript["steps"][0]["tool_results"][0]["result"]["path"], "/find");
    assert_eq!(
        transcript["steps"][1]["usage"],
        json!({ "input_tokens": 14, "output_tokens": 5, "total_tokens": 19 })
    );
    assert_eq!(world.get(&format!("/traces/{}", id(&answer, "trace_id"))).await["step_count"], 2);
}

#[tokio::test]
async fn without_wait_the_record_exists_at_once_and_a_refusal_leaves_none() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let path = format!("/agents/{agent}/generate");
    for (body, status, code) in [
        (json!({ "messages": [{ "role": "system", "content": "x" }] }), 400, "SYSTEM_MESSAGE_NOT_ALLOWED"),
        (json!({ "messages": [] }), 400, "VALIDATION_FAILED"),
        (json!({ "messages": hello(), "mesages": 1 }), 400, "VALIDATION_FAILED"),
        (json!({ "messages": hello(), "trace_id": "user_1" }), 400, "VALIDATION_FAILED"),
        (
            json!({ "messages": hello(), "tool_context": { "sessionid": "s" } }),
            400,
            "INVALID_TOOL_CONTEXT_KEY",
        ),
        (json!({ "messages": hello(), "max_call_depth": 0 }), 409, "CALL_DEPTH_EXCEEDED"),
    ] {
        world.post(&path, body).await.refused(status, code);
    }
    world.bearing("sk_unknown").ask(&agent, "Hello").await.refused(401, "UNAUTHORIZED");
    assert_eq!(
        (world.get("/generations").await["total"].as_u64(), world.provider.requests().len()),
        (Some(0), 0)
    );

    let accepted = world.post(&path, json!({ "messages": hello() })).await;
    assert_eq!((accepted.status, &accepted.body["status"]), (202, &json!("accepted")));
    let record = format!("/generations/{}", id(&accepted.body, "generation_id"));
    let done = world.until(&record, |generation| generation["status"] == "completed").await;
    assert_eq!(done["output"]["content"], "You said: Hello");
}

#[tokio::test]
async fn the_loop_says_whether_it_ran_out_of_steps_or_met_its_stop_condition() {
    let world = World::new().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    world.provider.respond(|_| Reply::call("find", json!({})));
    let stop = json!([{ "type": "hasToolCall", "tool_name": "find" }]);
    for (conditions, reason, calls) in [(Json::Null, "max_steps", 3), (stop, "stop_condition", 4)] {
        let agent =
            json!({ "tool_bindings": bound(&[&tool]), "max_steps": 3, "stop_conditions": conditions });
        let agent = world.agent(agent).await;
        assert_eq!(world.ask(&agent, "Go").await.ok()["stop_reason"], reason);
        assert_eq!(world.provider.requests_to("/find").len(), calls);
    }
}

#[tokio::test]
async fn step_rules_hold_with_a_server_that_ignores_tool_choice() {
    let world = World::new().await;
    let find = echo_tool(&world, "find", json!({})).await;
    let save = echo_tool(&world, "save", json!({})).await;
    let rules = json!([
        { "step": 1, "tool_choice": { "type": "tool", "tool_name": "save" }, "active_tool_ids": [find, save] },
    ]);
    let agent =
        json!({ "tool_bindings": bound(&[&find, &save]), "active_tool_ids": [find], "step_rules": rules });
    let agent = world.agent(agent).await;
    let again = Reply::call("save", json!({}));
    world.provider.script([
        Reply::text("Sure!"),
        Reply::text("{\"q\": \"it\"}"),
        again,
        Reply::text("Done."),
    ]);
    assert_eq!(world.ask(&agent, "Go").await.ok()["output"]["content"], "Done.");
    let calls = world.provider.model_calls();
    assert_eq!((calls[0].tool_names(), calls[0].forced_tool()), (vec!["save"], Some("save")));
    assert_eq!(
        calls[1].body["response_format"]["json_schema"]["schema"]["properties"]["q"]["type"],
        "string"
    );
    assert_eq!(calls[2].tool_names(), ["find"]);
    let saved: Vec<Json> = world.provider.requests_to("/save").into_iter().map(|seen| seen.body).collect();
    assert_eq!(saved, [json!({ "q": "it" })], "the tool is not active at the second step");
}

#[tokio::test]
async fn a_client_tool_pauses_the_generation_and_another_process_takes_it_up() {
    let world = World::new().await;
    let find = echo_tool(&world, "find", json!({})).await;
    let client = json!({ "name": "locate", "type": "client", "preset_parameters": { "unit": "km" } });
    let client = world.create("/tools", client).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&find, &client]) })).await;
    world.provider.script([Reply::call("locate", json!({ "who": "me" })).and_call("find", json!({}))]);
    let paused = world.ask(&agent, "Where?").await.ok();
    let call = &paused["required_action"]["tool_calls"][0];
    assert_eq!(
        (&paused["status"], &call["args"]),
        (&json!("requires_action"), &json!({ "who": "me", "unit": "km" }))
    );
    world.post(&format!("/tools/{client}/call"), json!({})).await.refused(422, "TOOL_CALL_NOT_SUPPORTED");

    let other = World::over(world.runtime.store.clone(), world.provider.clone(), &[]).await;
    let path = format!("/agents/{agent}/generate/{}/tool-outputs", id(&paused, "id"));
    let outputs = |id: &Json| json!({ "tool_outputs": [{ "tool_call_id": id, "output": "Lisbon" }] });
    other.post(&path, outputs(&json!("call_x"))).await.refused(400, "VALIDATION_FAILED");
    let done = other.post(&path, outputs(&call["id"])).await.ok();
    assert_eq!((&done["id"], &done["status"]), (&paused["id"], &json!("completed")));
    assert_eq!(done["output"]["response_messages"].as_array().map(Vec::len), Some(4));
    assert_eq!(world.provider.model_calls()[1].tool_results()[0], "Lisbon");
    assert!(!world.provider.model_calls()[1].text.contains("unit"), "presets are hidden from the model");
    assert_eq!(world.provider.requests_to("/find").len(), 1);
    other.post(&path, outputs(&call["id"])).await.refused(409, "GENERATION_NOT_AWAITING_OUTPUTS");
}

#[tokio::test]
async fn an_output_schema_is_sent_checked_and_asked_for_again_after_tools() {
    let world = World::new().await;
    let schema = json!({ "type": "object", "required": ["n"], "properties": { "n": { "type": "integer" } } });
    let agent = world.agent(json!({ "output_schema": schema })).await;
    world.provider.script([Reply::text("```json\n{\"n\": 3}\n```"), Reply::text("{\"n\": \"three\"}")]);
    assert_eq!(world.ask(&agent, "Count").await.ok()["output"]["object"], json!({ "n": 3 }));
    assert_eq!(world.provider.model_calls()[0].body["response_format"]["json_schema"]["schema"], schema);
    world.ask(&agent, "Count").await.refused(502, "OUTPUT_SCHEMA_VALIDATION_FAILED");
    let streamed = json!({ "messages": hello(), "stream": true });
    world
        .post(&format!("/agents/{agent}/generate"), streamed)
        .await
        .refused(400, "OUTPUT_SCHEMA_STREAMING_UNSUPPORTED");

    let tool = echo_tool(&world, "find", json!({})).await;
    let agent = world.agent(json!({ "output_schema": schema, "tool_bindings": bound(&[&tool]) })).await;
    world.provider.script([Reply::text("Four."), Reply::text("{\"n\": 4}")]);
    assert_eq!(world.ask(&agent, "Count").await.ok()["output"]["object"], json!({ "n": 4 }));
    world.provider.script([Reply::text("{\"name\": \"find\", \"arguments\": {}}")]);
    world.ask(&agent, "Count").await.refused(502, "TEXT_ENCODED_TOOL_CALL");
}

#[tokio::test]
async fn an_agent_that_calls_itself_stops_at_the_depth_and_leaves_a_tree() {
    let world = World::new().await;
    let tool = json!({ "name": "ask", "type": "builtin", "actions": ["create-agent-generation"] });
    let tool = world.create("/tools", tool).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    let args = json!({ "agent_id": agent, "messages": hello(), "max_call_depth": 10, "wait": false });
    world.provider.respond(move |seen| match seen.tool_results().first() {
        None => Reply::call("ask_create-agent-generation", args.clone()),
        Some(result) => Reply::text(result.to_string()),
    });
    let body = json!({ "messages": hello(), "max_call_depth": 3 });
    let answer = world.post(&format!("/agents/{agent}/generate?wait=true"), body).await.ok();
    assert!(id(&answer["output"], "content").contains("CALL_DEPTH_EXCEEDED"), "{answer}");
    let generations = world.get("/generations").await;
    assert_eq!(
        (&generations["total"], &generations["data"][1]["initiator_generation_id"]),
        (&json!(3), &answer["id"])
    );
    let tree = world.get(&format!("/traces/{}/tree", id(&generations["data"][1], "trace_id"))).await;
    assert_eq!((&tree["id"], &tree["total"]), (&answer["trace_id"], &json!(2)));
    let leaf = &tree["children"][0]["children"][0];
    assert_eq!((&leaf["root_trace_id"], &leaf["children"]), (&answer["trace_id"], &json!([])));
}

#[tokio::test]
async fn a_nul_from_a_model_or_a_tool_is_not_stored() {
    let world = World::new().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    world.provider.serve("/find", |_| Reply::raw(200, "binary\0"));
    let calls = Reply::call("find", json!({ "\0": "\0" })).and_call("\0", json!({}));
    world.provider.script([calls, Reply::text("a\0b")]);
    assert_eq!(world.ask(&agent, "Go").await.ok()["output"]["content"], "a\u{fffd}b");
    let traces = world.get("/traces").await.to_string();
    assert!(traces.contains("binary\u{fffd}") && !traces.contains("u0000"), "{traces}");
}

#[tokio::test]
async fn an_agent_that_keeps_no_content_stores_none() {
    let world = World::new().await;
    let agent = world.agent(json!({ "trace_content_mode": "none" })).await;
    let answer = world.ask(&agent, "confidential").await.ok();
    assert_eq!(answer["output"]["content"], "You said: confidential");
    for name in ["id", "trace_id"] {
        let stored = world.runtime.reader.object(id(&answer, name)).await.expect("read").expect("it exists");
        assert!(!stored.doc.to_string().contains("confidential"), "{}", stored.doc);
    }
    assert_eq!(world.get("/traces").await["data"][0]["step_count"], 1);
}

#[tokio::test]
async fn a_document_or_a_tools_output_can_be_a_message() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let tool = echo_tool(&world, "find", json!({})).await;
    let document = world.create("/documents", json!({ "content": "The minutes." })).await;
    let messages = json!([
        { "role": "user", "content": { "type": "document", "document_id": document } },
        { "role": "user", "content": { "type": "tool_output", "tool_id": tool, "input": { "q": "x" } } },
    ]);
    world.post(&format!("/agents/{agent}/generate?wait=true"), json!({ "messages": messages })).await.ok();
    let asked = &world.provider.model_calls()[0];
    assert_eq!(asked.messages()[0]["content"], "The minutes.");
    assert!(asked.last_user_text().contains("\"q\":\"x\""), "{}", asked.text);
}

#[tokio::test]
async fn a_generation_without_a_sign_of_life_is_failed() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let reported = world.create("/generations", json!({ "agent_id": agent })).await;
    world.provider.delay(Duration::from_secs(600));
    let accepted =
        world.post(&format!("/agents/{agent}/generate"), json!({ "messages": hello() })).await.ok();
    let path = format!("/generations/{}", id(&accepted, "generation_id"));
    for (later, status) in [(0, "in_progress"), (600_000, "failed")] {
        fail_abandoned(&world.runtime, world.runtime.now().plus(later)).await.expect("swept");
        assert_eq!(world.get(&path).await["status"], status);
    }
    assert_eq!(world.get(&path).await["error"]["code"], "GENERATION_INTERRUPTED");
    assert_eq!(world.get(&format!("/generations/{reported}")).await["status"], "in_progress");
}
