//! Sessions, conversations and chats.

use crate::world::{Answer, World};
use formwork_agent_runtime::generation::fail_abandoned;
use formwork_model::Json;
use formwork_platform::records::UNFINISHED;
use formwork_scripted_provider::Reply;
use serde_json::json;
use std::time::Duration;

async fn say(world: &World, session: &str, text: &str) -> Json {
    world.post(&format!("/sessions/{session}/messages"), json!({ "message": text })).await.ok()
}

async fn reply(world: &World, session: &str, body: Json) -> Answer {
    world.post(&format!("/sessions/{session}/generate?wait=true"), body).await
}

fn contents(messages: &[Json]) -> Vec<&str> {
    messages.iter().map(|message| message["content"].as_str().unwrap_or_default()).collect()
}

async fn stored(world: &World, session: &str, count: usize) -> Vec<Json> {
    let page = world.until(&format!("/sessions/{session}/messages"), |page| page["total"] == count).await;
    page["data"].as_array().expect("a list").clone()
}

#[tokio::test]
async fn a_session_remembers_replies_and_tool_calls_and_names_itself_to_tools() {
    let Some(world) = World::on_postgres().await else { return };
    let tool = json!({ "name": "look", "execute": { "url": format!("{}/look", world.provider.origin()) } });
    let tool = world.create("/tools", tool).await;
    let agent =
        world.agent(json!({ "instructions": "Be brief.", "tool_bindings": [{ "tool_id": tool }] })).await;
    let actor = world.create("/actors", json!({ "name": "Ada", "instructions": "Answer in French." })).await;
    let session = json!({ "agent_id": agent, "actor_id": actor, "tool_context": { "tenant": "t1" } });
    let session = world.create("/sessions", session).await;
    reply(&world, &session, json!({})).await.refused(400, "VALIDATION_FAILED");
    say(&world, &session, "one").await;
    world.provider.script([Reply::call("look", json!({})), Reply::text("first")]);
    let answer = reply(&world, &session, json!({})).await.ok();
    assert_eq!(answer["message"], json!({ "role": "assistant", "content": "first", "model": "small" }));
    let call = world.provider.requests_to("/look").remove(0);
    let context = ["tenant", "sessionid", "actorid", "actorexternalid"]
        .map(|key| call.header(&format!("x-soat-context-{key}")));
    assert_eq!(context, ["t1", &session, &actor, ""]);

    say(&world, &session, "two").await;
    reply(&world, &session, json!({ "model": "large" })).await.ok();
    let asked = world.provider.model_calls().pop().expect("a call");
    let roles: Json = asked.messages().iter().map(|message| message["role"].clone()).collect();
    assert_eq!(roles, json!(["system", "user", "assistant", "tool", "assistant", "user"]));
    assert!(asked.instructions().contains("Be brief.") && asked.instructions().contains("Answer in French."));
    assert_eq!(asked.body["model"], "large");
    assert_eq!(contents(&stored(&world, &session, 4).await), ["one", "first", "two", "You said: two"]);

    world.send("PATCH", &format!("/sessions/{session}"), json!({ "status": "closed" })).await.ok();
    reply(&world, &session, json!({})).await.refused(409, "SESSION_CLOSED");
}

#[tokio::test]
async fn a_new_request_cancels_the_running_one() {
    let world = World::new().await;
    let session = world.create("/sessions", json!({ "agent_id": world.agent(json!({})).await })).await;
    say(&world, &session, "one").await;
    world.provider.script([Reply::text("late").after(Duration::from_secs(600))]);
    let first = world.post(&format!("/sessions/{session}/generate"), json!({})).await;
    assert_eq!((first.status, &first.body["session_id"]), (202, &json!(session)));
    let path = format!("/sessions/{session}");
    world
        .until(&path, |shown| shown["generating_at"].is_string() && world.provider.model_calls().len() == 1)
        .await;
    reply(&world, &session, json!({})).await.ok();
    let generation = format!("/generations/{}", first.body["generation_id"].as_str().expect("an id"));
    world.until(&generation, |generation| generation["status"] == "failed").await;
    assert_eq!(contents(&stored(&world, &session, 2).await), ["one", "You said: one"]);
    assert!(world.get(&path).await["generating_at"].is_null());
}

#[tokio::test]
async fn auto_generate_answers_each_message_or_waits_for_silence() {
    let world = World::new().await;
    let agent = world.agent(json!({ "max_context_messages": 1 })).await;
    let session = world.create("/sessions", json!({ "agent_id": agent, "auto_generate": true })).await;
    assert!(say(&world, &session, "one").await["reply_generation_id"].is_string());
    assert_eq!(contents(&stored(&world, &session, 2).await), ["one", "You said: one"]);
    let path = format!("/sessions/{session}");
    for (delay, text) in [(3000, "two"), (1, "three")] {
        world.send("PATCH", &path, json!({ "message_delay_seconds": delay })).await.ok();
        say(&world, &session, text).await;
    }
    // It would take 3000 s if the first wait went on.
    world.runtime.idle().await;
    assert_eq!(contents(&stored(&world, &session, 5).await)[2..], ["two", "three", "You said: three"]);
    assert_eq!(contents(world.provider.model_calls()[1].messages()), ["three"]);
}

#[tokio::test]
async fn a_session_pauses_for_a_client_tool() {
    let world = World::new().await;
    let tool = world.create("/tools", json!({ "name": "ask", "type": "client" })).await;
    let agent = world.agent(json!({ "tool_bindings": [{ "tool_id": tool }] })).await;
    let session = world.create("/sessions", json!({ "agent_id": agent })).await;
    let other = world.create("/sessions", json!({ "agent_id": agent })).await;
    say(&world, &session, "one").await;
    world.provider.script([Reply::call("ask", json!({})), Reply::text("thanks")]);
    let paused = reply(&world, &session, json!({})).await.ok();
    let output = json!({ "tool_call_id": paused["required_action"]["tool_calls"][0]["id"], "output": "42" });
    let body = json!({ "generation_id": paused["generation_id"], "tool_outputs": [output] });
    world
        .post(&format!("/sessions/{other}/tool-outputs"), body.clone())
        .await
        .refused(404, "RESOURCE_NOT_FOUND");
    world.post(&format!("/sessions/{session}/tool-outputs"), body).await.ok();
    assert_eq!(contents(&stored(&world, &session, 2).await), ["one", "thanks"]);
    say(&world, &session, "two").await;
    reply(&world, &session, json!({})).await.ok();
    assert_eq!(world.provider.model_calls()[2].tool_results(), [json!(42)]);
}

#[tokio::test]
async fn a_session_remembers_the_calls_of_a_paused_reply_that_is_replaced() {
    let world = World::new().await;
    let look = json!({ "name": "look", "execute": { "url": format!("{}/look", world.provider.origin()) } });
    let mut bindings = Vec::new();
    for tool in [look, json!({ "name": "ask", "type": "client" })] {
        bindings.push(json!({ "tool_id": world.create("/tools", tool).await }));
    }
    let agent = world.agent(json!({ "tool_bindings": bindings })).await;
    let session = world.create("/sessions", json!({ "agent_id": agent })).await;
    world.provider.serve("/look", |_| Reply::json(200, &json!({ "seen": 1 })));
    world.provider.script([Reply::call("look", json!({})), Reply::call("ask", json!({}))]);
    say(&world, &session, "one").await;
    assert!(reply(&world, &session, json!({})).await.ok()["required_action"].is_object());
    // The second round shows that the calls are added once.
    for text in ["two", "three"] {
        say(&world, &session, text).await;
        reply(&world, &session, json!({})).await.ok();
        let results = world.provider.model_calls().pop().expect("a call").tool_results();
        assert_eq!((results.len(), &results[0]), (2, &json!({ "seen": 1 })), "{results:?}");
        assert!(results[1].to_string().contains("may have had its effect"), "{results:?}");
    }
    assert_eq!(world.get(&format!("/sessions/{session}/messages")).await["total"], 6);
}

#[tokio::test]
async fn in_a_conversation_others_speak_under_their_names() {
    let world = World::new().await;
    let poet = world.agent(json!({ "name": "Poet" })).await;
    let critic = world.agent(json!({})).await;
    let actor = world.create("/actors", json!({ "name": "Ada" })).await;
    let path = format!("/conversations/{}", world.create("/conversations", json!({})).await);
    world
        .create(
            &format!("{path}/messages"),
            json!({ "role": "user", "message": "A verse!", "actor_id": actor }),
        )
        .await;
    world.provider.script([Reply::text("Roses"), Reply::text("Trite")]);
    let answer = world.post(&format!("{path}/generate?wait=true"), json!({ "agent_id": poet })).await.ok();
    assert_eq!((&answer["content"], &answer["message"]["agent_id"]), (&json!("Roses"), &json!(poet)));
    let streamed =
        world.post(&format!("{path}/generate"), json!({ "agent_id": critic, "stream": true })).await;
    assert_eq!(streamed.frames().last(), Some(&json!("[DONE]")));
    assert_eq!(contents(world.provider.model_calls()[1].messages()), ["[Ada]: A verse!", "[Poet]: Roses"]);
    assert_eq!(world.get(&format!("{path}/messages")).await["data"][2]["content"], "Trite");
}

#[tokio::test]
async fn a_chat_completes_with_its_instructions_or_the_requests() {
    let world = World::new().await;
    let provider = world.ai_provider().await;
    let chat = world.create("/chats", json!({ "ai_provider_id": provider, "instructions": "Stored." })).await;
    let complete = async |mut body: Json| {
        body["messages"] = json!([{ "role": "user", "content": "hi" }]);
        world.post("/chat/completions", body).await
    };
    let answer = complete(json!({ "chat_id": chat })).await.ok();
    assert_eq!(answer["choices"][0]["message"], json!({ "role": "assistant", "content": "You said: hi" }));
    let frames =
        complete(json!({ "chat_id": chat, "instructions": "Given.", "stream": true })).await.frames();
    let text: String =
        frames.iter().filter_map(|frame| frame["choices"][0]["delta"]["content"].as_str()).collect();
    assert_eq!((text.as_str(), frames.last()), ("You said: hi", Some(&json!("[DONE]"))));
    let instructions: Vec<String> =
        world.provider.model_calls().iter().map(formwork_scripted_provider::Seen::instructions).collect();
    assert_eq!(instructions, ["Stored.", "Given."]);
    world.provider.script([Reply::text("cut in the middle").cut()]);
    let frames = complete(json!({ "ai_provider_id": provider, "stream": true })).await.frames();
    assert!(frames.last().expect("a frame")["error"].is_string(), "{frames:?}");
    complete(json!({ "chat_id": chat, "ai_provider_id": provider })).await.refused(400, "VALIDATION_FAILED");
}

#[tokio::test]
async fn a_session_remembers_the_calls_of_a_reply_that_failed_or_was_canceled() {
    let world = World::new().await;
    let tool = json!({ "name": "look", "execute": { "url": format!("{}/look", world.provider.origin()) } });
    let agent =
        world.agent(json!({ "tool_bindings": [{ "tool_id": world.create("/tools", tool).await }] })).await;
    world.provider.serve("/look", |_| Reply::json(200, &json!({ "seen": 1 })));
    let never = Reply::text("late").after(Duration::from_secs(600));
    for (fails, second) in [(true, Reply::error(400, "no")), (false, never)] {
        let session = world.create("/sessions", json!({ "agent_id": agent })).await;
        say(&world, &session, "one").await;
        let before = world.provider.model_calls().len();
        world.provider.script([Reply::call("look", json!({})), second]);
        let path = format!("/sessions/{session}");
        world.post(&format!("{path}/generate?wait={fails}"), json!({})).await;
        world.until(&path, |_| world.provider.model_calls().len() == before + 2).await;
        reply(&world, &session, json!({})).await.ok();
        assert_eq!(world.provider.model_calls()[before + 2].tool_results(), [json!({ "seen": 1 })]);
    }
}

/// Waits until a running generation has stored a result of the tool `look`.
async fn until_result_is_stored(world: &World, generation: &str) {
    let waiting = async {
        loop {
            let stored = world.runtime.reader.object(generation).await.expect("read").expect("it exists");
            assert!(!stored.doc["system"].to_string().contains("the sight"), "{}", stored.doc);
            let opened = stored.doc["system"][UNFINISHED]
                .as_str()
                .map(|sealed| world.runtime.unseal(generation, sealed));
            if opened.is_some_and(|unsealed| unsealed.expect("it opens").to_string().contains("the sight")) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), waiting).await.expect("it is stored");
}

#[tokio::test]
async fn a_session_remembers_the_calls_of_a_reply_whose_process_died() {
    let never = Duration::from_secs(600);
    let seen = json!({ "seen": "the sight" });
    for (is_in_call, is_swept) in [(false, false), (false, true), (true, false), (true, true)] {
        // It never gets further, which is all that another process sees of a dead one.
        let stuck = World::new().await;
        let mut bindings = Vec::new();
        for name in ["look", "slow"] {
            let tool =
                json!({ "name": name, "execute": { "url": format!("{}/{name}", stuck.provider.origin()) } });
            bindings.push(json!({ "tool_id": stuck.create("/tools", tool).await }));
        }
        let agent = stuck.agent(json!({ "tool_bindings": bindings })).await;
        let session = stuck.create("/sessions", json!({ "agent_id": agent })).await;
        let found = seen.clone();
        stuck.provider.serve("/look", move |_| Reply::json(200, &found));
        stuck.provider.serve("/slow", move |_| Reply::raw(200, "").after(never));
        let look = Reply::call("look", json!({}));
        let script = if is_in_call {
            vec![look.and_call("slow", json!({}))]
        } else {
            vec![look, Reply::text("late").after(never)]
        };
        let asked = script.len();
        stuck.provider.script(script);
        say(&stuck, &session, "one").await;
        let path = format!("/sessions/{session}");
        let accepted = stuck.post(&format!("{path}/generate"), json!({})).await.ok();
        until_result_is_stored(&stuck, accepted["generation_id"].as_str().expect("an id")).await;
        stuck.until(&path, |_| stuck.provider.model_calls().len() == asked).await;

        let next = World::over(stuck.runtime.store.clone(), stuck.provider.clone(), &[]).await;
        if is_swept {
            fail_abandoned(&next.runtime, next.runtime.now().plus(600_000)).await.expect("swept");
            assert_eq!(next.get(&format!("{path}/messages")).await["total"], 2);
        }
        // The second reply cancels the first process's generation, which then adds its calls too.
        for world in [&next, &stuck] {
            reply(world, &session, json!({})).await.ok();
            let results = world.provider.model_calls().pop().expect("a call").tool_results();
            assert_eq!((results.len(), &results[0]), (1 + usize::from(is_in_call), &seen), "{results:?}");
            assert!(results[1..].iter().all(|result| result.to_string().contains("may have had its effect")));
        }
    }
}
