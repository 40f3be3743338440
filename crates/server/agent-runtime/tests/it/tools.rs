//! Each type of tool, and the rules for what leaves the process.

use crate::generations::{bound, echo_tool, id};
use crate::world::{Answer, World};
use formwork_model::Json;
use formwork_scripted_provider::{Provider, Reply, Seen};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const TOKEN: &str = "tok-5f2c9a71-secret";

async fn call(world: &World, tool: &str, body: Json) -> Answer {
    world.post(&format!("/tools/{tool}/call"), body).await
}

async fn secret(world: &World) -> String {
    format!("{{{{secret:{}}}}}", world.create("/secrets", json!({ "name": "t", "value": TOKEN })).await)
}

async fn world_with(provider: Provider, variables: &[(&str, &str)]) -> World {
    World::over(Arc::new(MemStore::new(MemOptions::default())), Arc::new(provider), variables).await
}

#[tokio::test]
async fn an_http_tool_fills_its_own_texts_and_never_the_arguments() {
    let world = World::new().await;
    let token = secret(&world).await;
    let tool = json!({
        "name": "order",
        "execute": {
            "method": "GET",
            "url": format!("{}/orders/{{id}}?shop=1", world.provider.origin()),
            "headers": { "Authorization": format!("Bearer {token}"), "X-Tenant": "{{context:tenant}}" },
        },
        "context_keys": ["tenant"],
        "preset_parameters": { "scope": "own" },
        "output_mapping": { "cat": [{ "var": "output.method" }, " ", { "var": "input.id" }] },
    });
    let tool = world.create("/tools", tool).await;
    let input = json!({ "id": "a/b", "note": token, "scope": "all", "shop": 2 });
    let context = json!({ "tenant": "acme", "other": "hidden" });
    assert_eq!(call(&world, &tool, json!({ "input": input, "tool_context": context })).await.ok(), "GET a/b");
    let seen = &world.provider.requests()[0];
    assert_eq!(seen.path, "/orders/a%2Fb");
    assert!(
        seen.query.starts_with("shop=1&note=%7B%7Bsecret%3Asec_") && seen.query.ends_with("&scope=own"),
        "{}",
        seen.query
    );
    assert_eq!(
        ["authorization", "x-tenant", "x-soat-context-tenant", "x-soat-context-other"]
            .map(|name| seen.header(name)),
        [&format!("Bearer {TOKEN}"), "acme", "acme", ""]
    );
    call(&world, &tool, json!({ "input": input })).await.refused(400, "MISSING_TOOL_CONTEXT_KEY");
    call(&world, &tool, json!({ "tool_context": context })).await.refused(400, "VALIDATION_FAILED");
    assert_eq!(world.provider.requests().len(), 1);
}

#[tokio::test]
async fn a_delete_tool_sends_its_arguments_in_the_body_and_in_the_query() {
    let world = World::new().await;
    let url = format!("{}/carts/{{cart}}?shop=1", world.provider.origin());
    let tool = json!({ "name": "remove", "execute": { "method": "DELETE", "url": url } });
    let tool = world.create("/tools", tool).await;
    call(&world, &tool, json!({ "input": { "cart": "c", "items": ["a", "b"], "shop": 2 } })).await.ok();
    call(&world, &tool, json!({ "input": { "cart": "c" } })).await.ok();
    let seen = world.provider.requests_to("/carts/c");
    assert_eq!((&*seen[0].query, &seen[0].body), ("shop=1&items=a&items=b", &json!({ "items": ["a", "b"] })));
    assert_eq!((&*seen[1].query, &*seen[1].text), ("shop=1", ""));
}

#[tokio::test]
async fn an_http_tool_has_limits_and_its_errors_say_what_came_back() {
    let world = World::new().await;
    let tool = echo_tool(&world, "find", json!({})).await;
    world.provider.serve("/find", |seen| match seen.body["q"].as_str() {
        Some("text") => Reply::raw(200, "plain words"),
        Some("huge") => Reply::raw(200, "x".repeat(5 << 20)),
        Some("slow") => Reply::raw(200, "late").after(Duration::from_secs(600)),
        _ => Reply::raw(418, "teapot"),
    });
    let with = |q: &str| json!({ "input": { "q": q } });
    assert_eq!(call(&world, &tool, with("text")).await.ok(), "plain words");
    call(&world, &tool, with("huge")).await.refused(502, "UPSTREAM_RESPONSE_TOO_LARGE");
    let error = call(&world, &tool, with("")).await.refused(502, "TOOL_HTTP_ERROR");
    let url = format!("{}/find", world.provider.origin());
    let meta = json!({ "tool_status_code": 418, "tool_response_body": "teapot", "tool_url": url, "tool_method": "POST" });
    assert_eq!(error["meta"], meta);
    let variables = [("SOAT_TOOL_CALL_TIMEOUT_MS", "50")];
    let hasty = World::over(world.runtime.store.clone(), world.provider.clone(), &variables).await;
    call(&hasty, &tool, with("slow")).await.refused(504, "UPSTREAM_TIMEOUT");
}

#[tokio::test]
async fn egress_is_checked_on_the_resolved_address_and_on_each_redirect() {
    let first = Provider::start();
    let second = Provider::start();
    let forbidden = Provider::start();
    for (path, to) in [("/same", &first), ("/other", &second), ("/out", &forbidden)] {
        let location = format!("{}/end", to.origin());
        first.serve(path, move |_| Reply::raw(307, "").header("location", &location));
    }
    first.serve("/loop", |_| Reply::raw(302, "").header("location", "/loop"));
    let allowed = format!("{},{}", first.address(), second.address());
    let world = world_with(first, &[("TOOL_EGRESS_ALLOWED_HOSTS", &allowed)]).await;
    let send = async |url: String| {
        let execute =
            json!({ "url": url, "headers": { "Authorization": "Bearer abcdefgh", "X-Api-Key": "abcdefgh" } });
        call(&world, &world.create("/tools", json!({ "name": "t", "execute": execute })).await, json!({}))
            .await
    };
    let origin = world.provider.origin();
    let credentials = |seen: &Seen| [seen.header("authorization"), seen.header("x-api-key")].concat();
    send(format!("{origin}/same")).await.ok();
    assert_eq!(credentials(&world.provider.requests_to("/end")[0]), "Bearer abcdefghabcdefgh");
    send(format!("{origin}/other")).await.ok();
    assert_eq!(credentials(&second.requests()[0]), "");
    send(format!("{origin}/loop")).await.refused(502, "UPSTREAM_UNREACHABLE");
    for url in
        [format!("{origin}/out"), forbidden.origin(), forbidden.origin().replace("127.0.0.1", "localhost")]
    {
        send(url).await.refused(403, "TOOL_EGRESS_BLOCKED");
    }
    assert!(forbidden.requests().is_empty());
}

/// An API key that may do only these actions.
pub(crate) async fn key_for(world: &World, actions: &[&str]) -> (World, String) {
    let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
    let policy = world.create("/policies", json!({ "name": "p", "document": document })).await;
    let key = world.post("/api-keys", json!({ "name": "k", "policy_ids": [policy] })).await.ok();
    (world.bearing(id(&key, "key")), policy)
}

#[tokio::test]
async fn a_builtin_tool_acts_as_the_caller_of_that_moment_within_the_boundary() {
    let world = World::new().await;
    let document = world.create("/documents", json!({ "content": "old" })).await;
    let tool = json!({
        "name": "doc",
        "type": "builtin",
        "actions": ["get-document", "update-document"],
        "preset_parameters": { "document_id": document },
    });
    let tool = world.create("/tools", tool).await;
    world.provider.respond(|seen| match &seen.tool_results()[..] {
        [] => Reply::call("doc_get-document", json!({}))
            .and_call("doc_update-document", json!({ "content": "new" })),
        results => Reply::text(
            results
                .iter()
                .map(|result| result["error"]["meta"]["tool_status_code"].clone())
                .collect::<Json>()
                .to_string(),
        ),
    });
    let statuses =
        async |world: &World, agent: &str| world.ask(agent, "Go").await.ok()["output"]["content"].clone();
    let boundary = json!({ "statement": [{ "effect": "Allow", "action": ["documents:GetDocument"] }] });
    let bounded = world.agent(json!({ "tool_bindings": bound(&[&tool]), "boundary_policy": boundary })).await;
    let free = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    assert_eq!(statuses(&world, &bounded).await, "[null,403]");
    assert!(!world.provider.model_calls()[0].body["tools"].to_string().contains("document_id"));
    let (weak, _) = key_for(&world, &["agents:CreateAgentGeneration"]).await;
    assert_eq!(statuses(&weak, &free).await, "[404,403]");
    call(&weak, &tool, json!({ "action": "get-document" })).await.refused(403, "FORBIDDEN");
    call(&world, &tool, json!({ "action": "delete-document" })).await.refused(400, "VALIDATION_FAILED");
    assert_eq!(world.get(&format!("/documents/{document}")).await["content"], "old");
    assert_eq!(statuses(&world, &free).await, "[null,null]");
    assert_eq!(world.get(&format!("/documents/{document}")).await["content"], "new");
}

#[tokio::test]
async fn a_pipeline_maps_between_its_steps_and_names_the_one_that_fails() {
    let world = World::new().await;
    let find = echo_tool(&world, "find", json!({})).await;
    let inline = json!({ "name": "save", "execute": { "url": format!("{}/save", world.provider.origin()) } });
    let pipeline = json!({
        "steps": [
            { "id": "one", "tool_id": find, "input": { "q": { "var": "input.topic" } } },
            { "id": "two", "tool": inline, "input": { "from": { "var": "steps.one.body.q" } } },
        ],
        "output": { "saved": { "var": "steps.two.body.from" } },
    });
    let tool = world.create("/tools", json!({ "name": "p", "type": "pipeline", "pipeline": pipeline })).await;
    assert_eq!(
        call(&world, &tool, json!({ "input": { "topic": "tea" } })).await.ok(),
        json!({ "saved": "tea" })
    );
    world.provider.serve("/save", |_| Reply::raw(500, ""));
    assert_eq!(
        call(&world, &tool, json!({})).await.refused(422, "PIPELINE_STEP_FAILED")["meta"]["step_id"],
        "two"
    );
    let itself = json!({ "pipeline": { "steps": [{ "id": "again", "tool_id": tool }] } });
    world.send("PATCH", &format!("/tools/{tool}"), itself).await.ok();
    call(&world, &tool, json!({})).await.refused(422, "PIPELINE_DEPTH_EXCEEDED");
}

/// An MCP server that demands the handshake and its session, and answers calls as server-sent events.
fn mcp_server(seen: &Seen) -> Reply {
    let result = |result: Json| json!({ "jsonrpc": "2.0", "id": seen.body["id"], "result": result });
    let tool =
        |name: &str| json!({ "name": name, "inputSchema": { "type": "object", "properties": { "a": {} } } });
    let params = &seen.body["params"];
    match seen.body["method"].as_str() {
        Some("initialize") => {
            let server = json!({ "name": "test", "version": "1" });
            let info = json!({ "protocolVersion": "2025-06-18", "capabilities": { "tools": {} }, "serverInfo": server });
            Reply::json(200, &result(info)).header("mcp-session-id", "s1")
        }
        _ if seen.header("mcp-session-id") != "s1" || seen.header("mcp-protocol-version") != "2025-06-18" => {
            Reply::raw(400, "no session")
        }
        Some("tools/list") if params["cursor"].is_null() => {
            Reply::json(200, &result(json!({ "tools": [tool("add"), tool("wipe")], "nextCursor": "2" })))
        }
        Some("tools/list") => Reply::json(200, &result(json!({ "tools": [tool("fail")] }))),
        Some("tools/call") => {
            let text = json!({ "got": params["arguments"], "as": seen.header("authorization") }).to_string();
            let done = result(
                json!({ "content": [{ "type": "text", "text": text }], "isError": params["name"] == "fail" }),
            );
            let log = json!({ "jsonrpc": "2.0", "method": "notifications/message", "params": { "level": "info", "data": "…" } });
            Reply::raw(200, format!("data: {log}\n\nevent: message\ndata: {done}\n\n"))
                .header("content-type", "text/event-stream")
        }
        _ => Reply::raw(202, ""),
    }
}

#[tokio::test]
async fn an_mcp_tool_lists_and_calls_within_a_session_and_a_server_that_is_down_fails_the_generation() {
    let world = World::new().await;
    world.provider.serve("/mcp", mcp_server);
    let url = format!("{}/mcp", world.provider.origin());
    let token = secret(&world).await;
    let mcp = json!({ "url": url, "headers": { "Authorization": format!("Bearer {token}") } });
    let tool = json!({ "name": "calc", "type": "mcp", "mcp": mcp, "denied_actions": ["wipe"] });
    let tool = world.create("/tools", tool).await;
    let agent = world.agent(json!({ "tool_bindings": bound(&[&tool]) })).await;
    world.provider.script([Reply::call("calc_add", json!({ "a": 1 })).and_call("calc_fail", json!({}))]);
    world.ask(&agent, "Add").await.ok();
    let asked = &world.provider.model_calls()[1];
    assert_eq!(asked.tool_names(), ["calc_add", "calc_fail"]);
    let results = asked.tool_results();
    assert_eq!(results[0], json!({ "got": { "a": 1 }, "as": "(secret)" }));
    assert_eq!(results[1]["error"]["code"], "MCP_TOOL_ERROR");
    let requests = world.provider.requests_to("/mcp");
    assert!(requests.iter().all(|seen| seen.header("authorization") == format!("Bearer {TOKEN}")));
    assert!(requests.iter().any(|seen| seen.method == "DELETE"));
    call(&world, &tool, json!({ "action": "wipe" })).await.refused(400, "VALIDATION_FAILED");

    world.provider.serve("/mcp", |_| Reply::raw(503, "down"));
    assert_eq!(
        world.ask(&agent, "Add").await.refused(502, "TOOL_HTTP_ERROR")["meta"]["tool_status_code"],
        503
    );
}

#[tokio::test]
async fn an_mcp_stream_that_is_closed_early_is_resumed_and_the_tool_runs_once() {
    let world = World::new().await;
    world.provider.serve("/mcp", |seen| {
        let stream = |text: String| Reply::raw(200, text).header("content-type", "text/event-stream");
        if seen.body["method"] == "tools/call" {
            return stream(format!("id: first-{}\nretry: 1\ndata:\n\n", seen.body["id"]));
        }
        if seen.method != "GET" || seen.header("mcp-session-id") != "s1" {
            return mcp_server(seen);
        }
        let (part, request) = seen.header("last-event-id").split_once('-').expect("an id");
        if part == "first" {
            return stream(format!("id: second-{request}\ndata:\n\nid: cut-{request}\ndata: {{"));
        }
        let result = json!({ "content": [{ "type": "text", "text": part }] });
        stream(format!("data: {{\"jsonrpc\": \"2.0\", \"id\": {request}, \"result\": {result}}}\n\n"))
    });
    let mcp = json!({ "url": format!("{}/mcp", world.provider.origin()) });
    let tool = world.create("/tools", json!({ "name": "calc", "type": "mcp", "mcp": mcp })).await;
    assert_eq!(call(&world, &tool, json!({ "action": "add" })).await.ok(), "second");
    let requests = world.provider.requests_to("/mcp");
    assert_eq!(requests.iter().filter(|seen| seen.body["method"] == "tools/call").count(), 1);

    world.provider.serve("/mcp", |seen| match seen.body["method"].as_str() {
        Some("tools/call") => {
            Reply::raw(200, "id: 1\nretry: 1\n\n").header("content-type", "text/event-stream")
        }
        _ if seen.method == "GET" => Reply::raw(503, "down"),
        _ => mcp_server(seen),
    });
    let error = call(&world, &tool, json!({ "action": "add" })).await.refused(502, "MCP_TOOL_ERROR");
    assert!(id(&error, "message").contains("may have run"), "{error}");
}

#[tokio::test]
async fn a_request_is_signed_with_stored_keys_and_a_body_can_be_multipart() {
    let world = World::new().await;
    let url = format!("{}/put", world.provider.origin());
    let auth = json!({
        "type": "aws_sigv4", "region": "eu-west-1", "service": "execute-api",
        "access_key_id": "AKIDEXAMPLE", "secret_access_key": "long-enough", "session_token": secret(&world).await,
    });
    let signed =
        world.create("/tools", json!({ "name": "s", "execute": { "url": url, "auth": auth } })).await;
    world.provider.serve("/put", |seen| Reply::json(200, &json!(seen.headers)));
    let echoed = call(&world, &signed, json!({ "input": { "n": 1 } })).await.ok().to_string();
    assert!(!echoed.contains(TOKEN) && !echoed.contains("AKIDEXAMPLE"), "{echoed}");
    let execute =
        json!({ "url": url, "body_mode": "multipart", "headers": { "Content-Type": "application/json" } });
    let form = world.create("/tools", json!({ "name": "f", "execute": execute })).await;
    let file = json!({ "data_base64": "aGk=", "filename": "a.txt", "content_type": "text/plain" });
    call(&world, &form, json!({ "input": { "file": file } })).await.ok();

    let seen = world.provider.requests_to("/put");
    let signature = seen[0].header("authorization");
    assert!(signature.contains("Credential=AKIDEXAMPLE/") && signature.contains("/eu-west-1/execute-api/"));
    assert_eq!(seen[0].header("x-amz-security-token"), TOKEN);
    let boundary =
        seen[1].header("content-type").strip_prefix("multipart/form-data; boundary=").expect("a form");
    assert_eq!(
        seen[1].text.replace(boundary, "B").replace("\r\n", "|"),
        "--B|Content-Disposition: form-data; name=\"file\"; filename=\"a.txt\"|Content-Type: text/plain||hi|--B--|"
    );
}

#[tokio::test]
async fn an_inline_tool_runs_keeps_its_headers_secret_and_needs_the_permission_to_create_tools() {
    let world = World::new().await;
    world.provider.serve("/look", |seen| Reply::json(200, &json!(seen.headers)));
    let execute =
        json!({ "url": format!("{}/look", world.provider.origin()), "headers": { "X-Shop": TOKEN } });
    let tool = json!({ "name": "look", "execute": execute, "context_keys": ["author", "authToken"] });
    let bindings = json!({ "tool_bindings": [{ "tool": tool }] });
    let agent = world.agent(bindings.clone()).await;
    world.provider.script([Reply::call("look", json!({}))]);
    let context = json!({ "author": "Ada Lovelace", "authToken": "a-users-token" });
    let body = json!({ "messages": crate::generations::hello(), "tool_context": context });
    world.post(&format!("/agents/{agent}/generate?wait=true"), body).await.ok();
    assert_eq!(world.provider.requests_to("/look")[0].header("x-shop"), TOKEN);
    let told = &world.provider.model_calls()[1].tool_results()[0];
    assert_eq!(
        json!([told["x-shop"], told["x-soat-context-author"], told["x-soat-context-authtoken"]]),
        json!(["(secret)", "Ada Lovelace", "(secret)"])
    );
    let path = format!("/agents/{agent}");
    for shown in [path.clone(), format!("{path}/versions")] {
        assert!(!world.get(&shown).await.to_string().contains(TOKEN), "{shown}");
    }
    let (limited, _) = key_for(&world, &["agents:*"]).await;
    limited.send("PATCH", &path, bindings.clone()).await.refused(403, "FORBIDDEN");
    limited.post("/agents", bindings).await.refused(403, "FORBIDDEN");
    let nameless = json!({ "tool_bindings": [{ "tool": { "execute": execute } }] });
    world.send("PATCH", &path, nameless).await.refused(400, "VALIDATION_FAILED");
}
