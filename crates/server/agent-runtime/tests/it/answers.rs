//! What goes to a model beside text, and answers that are not whole.

use crate::generations::{bound, echo_tool, id};
use crate::tools::key_for;
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

const PNG: &str = "iVBORw0KGgo=";

fn answer(message: &Json, finish_reason: &str) -> Reply {
    let choice = json!({ "message": message, "finish_reason": finish_reason });
    Reply::json(
        200,
        &json!({ "choices": [choice], "usage": { "prompt_tokens": 1, "completion_tokens": 77 } }),
    )
}

fn calling(name: &str) -> Json {
    let call = json!({ "id": "call_1", "type": "function", "function": { "name": name, "arguments": "{}" } });
    json!({ "role": "assistant", "tool_calls": [call], "reasoning_content": format!("Thinking of {name}") })
}

#[tokio::test]
async fn an_answer_that_is_cut_off_filtered_or_empty_fails_and_none_of_its_calls_runs() {
    let world = World::new().await;
    let agent =
        world.agent(json!({ "tool_bindings": bound(&[&echo_tool(&world, "save", json!({})).await]) })).await;
    for (message, finish, code) in [
        (calling("save"), "length", "MODEL_ANSWER_CUT_OFF"),
        (json!({ "content": "The first half" }), "length", "MODEL_ANSWER_CUT_OFF"),
        (calling("save"), "content_filter", "MODEL_ANSWER_FILTERED"),
        (json!({ "content": " " }), "stop", "MODEL_ANSWER_EMPTY"),
    ] {
        world.provider.script([answer(&message, finish)]);
        let error = world.ask(&agent, "Write").await.refused(502, code);
        let kept =
            world.get(&format!("/generations/{}/transcript", id(&error["meta"], "generation_id"))).await;
        assert_eq!(
            json!([kept["status"], kept["steps"][0]["usage"]["output_tokens"]]),
            json!(["failed", 77])
        );
    }
    assert_eq!(world.provider.requests_to("/save").len(), 0);
}

#[tokio::test]
async fn reasoning_goes_back_after_a_pause_and_in_later_turns_and_is_shown_to_nobody() {
    let world = World::new().await;
    let tool = world.create("/tools", json!({ "name": "ask", "type": "client" })).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    let path = format!("/sessions/{}", world.create("/sessions", json!({ "agent_id": agent })).await);
    let last = json!({ "content": "Done.", "reasoning_content": "Thinking last" });
    world.provider.script([answer(&calling("ask"), "tool_calls"), answer(&last, "stop")]);
    let say = async || {
        world.post(&format!("{path}/messages"), json!({ "message": "Hi" })).await.ok();
        world.post(&format!("{path}/generate?wait=true"), json!({})).await.ok()
    };
    let paused = say().await;
    let output = json!({ "tool_call_id": paused["required_action"]["tool_calls"][0]["id"], "output": 1 });
    let body = json!({ "generation_id": paused["generation_id"], "tool_outputs": [output] });
    world.post(&format!("{path}/tool-outputs"), body).await.ok();
    say().await;
    let calls = world.provider.model_calls();
    let sent = |call: usize, turn: usize| calls[call].messages()[turn]["reasoning_content"].clone();
    assert_eq!([sent(1, 1), sent(2, 1), sent(2, 3)], ["Thinking of ask", "Thinking of ask", "Thinking last"]);
    for shown in ["/generations", "/traces", &format!("{path}/messages")] {
        assert!(!world.get(shown).await.to_string().contains("Thinking"), "{shown}");
    }
    world.provider.script([answer(&last, "stop")]);
    assert!(!world.ask(&agent, "Hi").await.text.contains("Thinking"));
}

#[tokio::test]
async fn images_reach_the_model_within_limits_and_the_callers_permissions() {
    let world = World::new().await;
    let path = format!("/agents/{}/generate?wait=true", world.agent(json!({})).await);
    let file = world.create("/files/upload/base64", json!({ "filename": "a.png", "content": PNG })).await;
    let data = format!("data:image/png;base64,{PNG}");
    let url = format!("{}/a.png", world.provider.origin());
    let body = |content: Json| json!({ "messages": [{ "role": "user", "content": content }] });
    let stored = json!({ "type": "image", "file_id": file });
    let parts = json!([
        { "type": "text", "text": "What is it?" },
        { "type": "image", "image": PNG },
        { "type": "image_url", "image_url": { "url": url } },
        { "type": "input_image", "image_url": data },
        stored,
    ]);
    let done = world.post(&path, body(parts)).await.ok();
    let asked = &world.provider.model_calls()[0];
    let sent: Json =
        (1..5).map(|part| asked.messages()[0]["content"][part]["image_url"]["url"].clone()).collect();
    assert_eq!(sent, json!([data, url, data, data]));
    let input = world.get(&format!("/generations/{}", id(&done, "id"))).await["input"].clone();
    assert_eq!(input[0]["images"][0], json!({ "media_type": "image/png", "size": 8 }));

    for refused in [
        json!(vec![&stored; 21]),
        json!([{ "type": "image", "image": "aGk=" }]),
        json!([{ "type": "audio" }]),
    ] {
        world.post(&path, body(refused)).await.refused(400, "VALIDATION_FAILED");
    }
    let (limited, _) = key_for(&world, &["agents:CreateAgentGeneration"]).await;
    limited.post(&path, body(json!([stored]))).await.refused(404, "RESOURCE_NOT_FOUND");
    assert_eq!(world.provider.requests().len(), 1);
}

#[tokio::test]
async fn an_output_path_selects_a_part_of_a_tools_result() {
    let world = World::new().await;
    let agent = world.agent(json!({})).await;
    let tool = echo_tool(&world, "find", json!({})).await;
    for (path, expected) in
        [(".body.q[1]", Some("You said: b")), ("body.q.0", Some("You said: a")), (".body.x", None)]
    {
        let content = json!({ "type": "tool_output", "tool_id": tool, "input": { "q": ["a", "b"] }, "output_path": path });
        let body = json!({ "messages": [{ "role": "user", "content": content }] });
        let answer = world.post(&format!("/agents/{agent}/generate?wait=true"), body).await;
        let status = if expected.is_some() { 200 } else { 400 };
        assert_eq!((answer.status, answer.body["output"]["content"].as_str()), (status, expected), "{path}");
    }
}

#[tokio::test]
async fn a_forced_choice_without_a_stop_condition_holds_for_one_step_and_none_offers_no_tool() {
    let world = World::new().await;
    let tools = bound(&[&echo_tool(&world, "find", json!({})).await]);
    let forced = json!({ "tool_bindings": tools, "tool_choice": { "type": "tool", "tool_name": "find" } });
    world.provider.script([Reply::call("find", json!({}))]);
    assert_eq!(world.ask(&world.agent(forced).await, "Go").await.ok()["stop_reason"], "end_turn");
    world.provider.script([Reply::call("find", json!({}))]);
    world.ask(&world.agent(json!({ "tool_bindings": tools, "tool_choice": "none" })).await, "Go").await.ok();
    let calls = world.provider.model_calls();
    assert_eq!((calls[0].forced_tool(), calls[1].forced_tool()), (Some("find"), None));
    assert_eq!((calls[2].tool_names().len(), world.provider.requests_to("/find").len()), (0, 1));
}

#[tokio::test]
async fn a_traces_file_has_its_steps_for_those_who_may_read_the_trace_until_it_is_purged() {
    let world = World::new().await;
    let path =
        format!("/traces/{}", id(&world.ask(&world.agent(json!({})).await, "Hi").await.ok(), "trace_id"));
    let trace = world.get(&path).await;
    let download = format!("/files/{}/download", id(&trace, "file_id"));
    assert_eq!(world.get(&download).await, trace["steps"]);
    let (limited, _) = key_for(&world, &["files:*"]).await;
    limited.send("GET", &download, Json::Null).await.refused(404, "RESOURCE_NOT_FOUND");
    assert!(world.send("DELETE", &format!("{path}/content"), Json::Null).await.ok()["file_id"].is_null());
    world.send("GET", &download, Json::Null).await.refused(404, "RESOURCE_NOT_FOUND");
}
