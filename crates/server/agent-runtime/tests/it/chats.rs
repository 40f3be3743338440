//! `/chat/completions`, as OpenAI's clients call it.

use crate::generations::{hello, id};
use crate::world::World;
use formwork_model::Json;
use formwork_scripted_provider::Reply;
use serde_json::json;

const PATH: &str = "/chat/completions";

fn tools() -> Json {
    json!([{ "type": "function", "function": { "name": "look", "parameters": { "type": "object" }, "strict": true } }])
}

#[tokio::test]
async fn the_usual_arguments_reach_the_provider_that_the_model_names() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let chat = world.create("/chats", json!({ "ai_provider_id": provider, "instructions": "Stored." })).await;
    let messages = json!([
        { "role": "developer", "content": [{ "type": "text", "text": "Given." }] },
        { "role": "user", "content": [{ "type": "text", "text": "Hi" }], "name": "ada" },
    ]);
    let passed = json!({
        "temperature": 0.5, "top_p": 0.9, "max_tokens": 7, "stop": ["."], "seed": 1, "presence_penalty": 0.1,
        "response_format": { "type": "json_object" },
    });
    for (model, asked, instructions) in [
        (chat, "small", "Stored.\n\nGiven."),
        (format!("{provider}/org/large"), "org/large", "Given."),
        ("other".to_owned(), "other", "Given."),
    ] {
        let mut body = passed.clone();
        body["model"] = json!(model);
        body["messages"] = messages.clone();
        body["user"] = json!("u");
        let answer = world.post(PATH, body).await.ok();
        assert!(
            answer["id"].is_string() && answer["created"].is_u64() && answer["model"] == asked,
            "{answer}"
        );
        let seen = world.provider.model_calls().pop().expect("a call");
        assert_eq!((seen.instructions().as_str(), &seen.body["model"]), (instructions, &json!(asked)));
        for (name, value) in passed.as_object().expect("an object") {
            assert_eq!(&seen.body[name], value, "{name}");
        }
    }
    world.ai_provider().await;
    world
        .post(PATH, json!({ "model": "small", "messages": hello() }))
        .await
        .refused(400, "VALIDATION_FAILED");
}

#[tokio::test]
async fn a_client_runs_the_calls_and_carries_the_reasoning_without_reading_it() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let call =
        json!({ "id": "c", "type": "function", "function": { "name": "look", "arguments": "{\"q\":1}" } });
    let message = json!({ "reasoning_content": "Let me look", "tool_calls": [call] });
    world
        .provider
        .script([Reply::json(200, &json!({ "choices": [{ "message": message, "finish_reason": "stop" }] }))]);
    let mut body = json!({ "model": provider, "messages": hello(), "tools": tools(), "stream": true });
    body["stream_options"] = json!({ "include_usage": true });
    let streamed = world.post(PATH, body.clone()).await;
    let frames = streamed.frames();
    let message = frames[0]["choices"][0]["delta"].clone();
    assert_eq!(
        (&message["role"], &message["tool_calls"][0]["function"]),
        (&json!("assistant"), &call["function"])
    );
    assert_eq!(frames[1]["choices"][0]["finish_reason"], "tool_calls");
    assert!(frames[2]["usage"].is_object() && !streamed.text.contains("Let me look"), "{frames:?}");

    body["messages"] =
        json!([hello()[0], message, { "role": "tool", "tool_call_id": "c", "content": "Found." }]);
    body["stream"] = json!(false);
    world.post(PATH, body).await.ok();
    let seen = world.provider.model_calls().pop().expect("a call");
    assert_eq!(
        (&seen.messages()[1]["reasoning_content"], seen.tool_results()),
        (&json!("Let me look"), vec![json!("Found.")])
    );
    assert_eq!(
        (&seen.messages()[1]["tool_calls"], &seen.body["tools"][0]["function"]["strict"]),
        (&json!([call]), &json!(true))
    );
}

#[tokio::test]
async fn a_cut_off_answer_says_so_without_its_calls_and_an_empty_one_fails() {
    let world = World::new().await;
    let body = json!({ "model": world.ai_provider().await, "messages": hello(), "tools": tools() });
    let call = json!({ "id": "c", "function": { "name": "look", "arguments": "{}" } });
    let choice = json!({ "message": { "content": "Half", "tool_calls": [call] }, "finish_reason": "length" });
    world.provider.script([Reply::json(200, &json!({ "choices": [choice] })), Reply::text("")]);
    let message = json!({ "role": "assistant", "content": "Half" });
    let expected = json!([{ "index": 0, "message": message, "finish_reason": "length" }]);
    assert_eq!(world.post(PATH, body.clone()).await.ok()["choices"], expected);
    world.post(PATH, body).await.refused(502, "MODEL_ANSWER_EMPTY");
}

#[tokio::test]
async fn what_cannot_be_done_is_refused_before_a_model_is_asked() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let call = json!({ "id": "c", "function": { "name": "look", "arguments": "{}" } });
    for (name, value, named) in [
        ("n", json!(2), "`n`"),
        ("temperature", json!(3), "`temperature`"),
        ("tool_choice", json!("required"), "`tool_choice`"),
        ("stop", json!(1), "`stop`"),
        ("tools", json!([tools()[0], tools()[0]]), "`tools[1].function.name`"),
        ("messages", json!([{ "role": "system", "content": "Only this." }]), "`messages`"),
        (
            "messages",
            json!([{ "role": "tool", "tool_call_id": "c", "content": "" }]),
            "`messages[0].tool_call_id`",
        ),
        ("messages", json!([{ "role": "assistant", "tool_calls": [call] }]), "`c`"),
    ] {
        let mut body = json!({ "model": provider, "messages": hello() });
        body[name] = value;
        let error = world.post(PATH, body).await.refused(400, "VALIDATION_FAILED");
        assert!(id(&error, "message").contains(named), "{error}");
    }
    assert!(world.provider.requests().is_empty());
}
