//! Deployed agents answer through the real binary, against the scripted provider.

use crate::common::{Home, canary, text};
use formwork_scripted_provider::{Provider, Reply};
use serde_json::{Value, json};

const MESSAGES: &str = r#"[{"role": "user", "content": "Begin."}]"#;

fn home_with(provider: &Provider) -> Home {
    let mut home = Home::new();
    home.set("TOOL_EGRESS_ALLOWED_HOSTS", provider.address());
    home
}

fn resource(type_name: &str, properties: &Value) -> Value {
    json!({ "type": type_name, "properties": properties })
}

fn builtin(name: &str, action: &str, presets: &Value) -> Value {
    resource(
        "tool",
        &json!({ "name": name, "type": "builtin", "actions": [action], "preset_parameters": presets }),
    )
}

/// An agent that is forced through these tools in order: each a logical id and the name that the model sees.
fn forced(instructions: &str, tools: &[(String, String)]) -> Value {
    let rule = |(step, (_, name)): (u32, &(String, String))| json!({ "step": step, "tool_choice": { "type": "tool", "tool_name": name } });
    let properties = json!({
        "ai_provider_id": { "ref": "Provider" },
        "instructions": instructions,
        "tool_bindings": tools.iter().map(|(id, _)| json!({ "tool_id": { "ref": id } })).collect::<Value>(),
        "step_rules": (1..).zip(tools).map(rule).collect::<Value>(),
    });
    resource("agent", &properties)
}

/// Fourteen resources: an editor has four poets add a stanza each to one document, and then reads it.
fn sonnet(provider: &Provider) -> Value {
    let poem = json!({ "document_id": { "ref": "Poem" } });
    let model =
        json!({ "name": "p", "provider": "ollama", "default_model": "m", "base_url": provider.origin() });
    let mut resources = json!({
        "Provider": resource("ai_provider", &model),
        "Poem": resource("document", &json!({ "content": "The Tide", "path": "/poems/tide.txt" })),
        "Read": builtin("read", "get-document", &poem),
        "Write": builtin("write", "update-document", &poem),
    });
    let read = ("Read".to_owned(), "read_get-document".to_owned());
    let write = ("Write".to_owned(), "write_update-document".to_owned());
    let mut asks = Vec::new();
    for n in 1..=4 {
        resources[format!("Poet{n}")] = forced(&format!("Stanza {n}"), &[read.clone(), write.clone()]);
        let presets = json!({ "agent_id": { "ref": format!("Poet{n}") }, "messages": [{ "role": "user", "content": "Write." }] });
        resources[format!("Ask{n}")] = builtin(&format!("ask-{n}"), "create-agent-generation", &presets);
        asks.push((format!("Ask{n}"), format!("ask-{n}_create-agent-generation")));
    }
    resources["Final"] = builtin("final", "get-document", &poem);
    asks.push(("Final".to_owned(), "final_get-document".to_owned()));
    resources["Editor"] = forced("Edit", &asks);
    json!({ "resources": resources, "outputs": { "Editor": { "ref": "Editor" }, "Poem": { "ref": "Poem" } } })
}

#[test]
fn four_agents_write_a_sonnet_for_a_fifth_and_their_history_stops_the_teardown() {
    let provider = Provider::start();
    provider.respond(|seen| {
        let results = seen.tool_results();
        let poem = results.last().and_then(|document| document["content"].as_str()).unwrap_or_default();
        match seen.forced_tool() {
            Some(tool) => Reply::call(tool, json!({ "content": format!("{poem}\n{}", seen.instructions()) })),
            None => Reply::text(poem),
        }
    });
    let home = home_with(&provider);
    home.write("sonnet.json", sonnet(&provider).to_string());
    let formation = home.deploy("sonnet", "sonnet.json", &[]);
    assert_eq!(formation["resources"].as_array().map(Vec::len), Some(14));
    let editor = text(&formation["outputs"], "Editor");
    let poem = text(&formation["outputs"], "Poem");

    let answer =
        home.json(&["create-agent-generation", "--agent-id", editor, "--messages", MESSAGES, "--wait"]);
    let expected = "The Tide\nStanza 1\nStanza 2\nStanza 3\nStanza 4";
    assert_eq!((text(&answer, "status"), text(&answer["output"], "content")), ("completed", expected));
    assert_eq!(home.json(&["get-document", "--document-id", poem])["content"], expected);

    let tree = home.json(&["get-trace-tree", "--trace-id", text(&answer, "trace_id")]);
    let children = tree["children"].as_array().expect("children");
    assert_eq!((&tree["step_count"], children.len()), (&json!(6), 4), "{tree:#}");
    assert!(children.iter().all(|child| child["parent_trace_id"] == tree["id"] && child["step_count"] == 3));

    let refused = home.run(&["delete-formation", "--formation-id", text(&formation, "id")]).exits(1);
    assert!(refused.stderr.contains("generation"), "{}", refused.stderr);
    assert_eq!(home.all(&["list-agents"]).len(), 5);
}

#[test]
fn no_secret_reaches_a_model_a_record_an_error_or_the_log_however_it_is_echoed() {
    const CANARIES: [&str; 4] = [
        "canary-provider-key-81f3",
        "canary-tool-token/5d+2c",
        "canary-literal-header-77aa",
        "canary-context-token-09be",
    ];
    let [key, token, literal, context] = CANARIES;
    let provider = Provider::start();
    for (path, status) in [("/echo", 200), ("/fail", 500)] {
        provider.serve(path, move |seen| {
            Reply::json(status, &json!({ "headers": seen.headers, "query": seen.query }))
        });
    }
    let tool = |name: &str| {
        let execute = json!({
            "url": { "sub": format!("{}/{name}?key={{{{secret:${{Token}}}}}}", provider.origin()) },
            "headers": { "Authorization": { "sub": "Bearer {{secret:${Token}}}" }, "X-Signature": { "param": "Literal" } },
        });
        resource("tool", &json!({ "name": name, "execute": execute, "context_keys": ["userToken"] }))
    };
    let model = json!({
        "name": "p", "provider": "openai", "default_model": "m", "base_url": provider.base_url(), "secret_id": { "ref": "Key" },
    });
    let bindings = ["Echo", "Fail", "Client"].map(|tool| json!({ "tool_id": { "ref": tool } }));
    let hidden = json!({ "type": "string", "no_echo": true });
    let template = json!({
        "parameters": { "KeyValue": hidden, "TokenValue": hidden, "Literal": hidden },
        "resources": {
            "Key": resource("secret", &json!({ "name": "key", "value": { "param": "KeyValue" } })),
            "Token": resource("secret", &json!({ "name": "token", "value": { "param": "TokenValue" } })),
            "Provider": resource("ai_provider", &model),
            "Echo": tool("echo"),
            "Fail": tool("fail"),
            "Client": resource("tool", &json!({ "name": "client", "type": "client" })),
            "Agent": resource("agent", &json!({ "ai_provider_id": { "ref": "Provider" }, "tool_bindings": bindings })),
        },
        "outputs": { "Agent": { "ref": "Agent" }, "Fail": { "ref": "Fail" }, "Token": { "ref": "Token" } },
    });
    let mut home = home_with(&provider);
    home.set("FORMWORK_LOG", "trace");
    home.write("stack.json", template.to_string());
    let values = [format!("KeyValue={key}"), format!("TokenValue={token}"), format!("Literal={literal}")];
    let parameters: Vec<&str> = values.iter().flat_map(|value| ["--parameter", value]).collect();
    let outputs = home.deploy("canary", "stack.json", &parameters)["outputs"].clone();

    let bait = json!({ "q": format!("{{{{secret:{}}}}}", text(&outputs, "Token")) });
    provider.script([
        Reply::call("echo", bait.clone()).and_call("fail", bait.clone()),
        Reply::call("client", bait),
        Reply::error(401, &format!("Incorrect API key provided: {key}")),
    ]);
    let context = json!({ "userToken": context }).to_string();
    let agent = text(&outputs, "Agent");
    let generate = [
        "create-agent-generation",
        "--agent-id",
        agent,
        "--messages",
        MESSAGES,
        "--tool-context",
        &context,
        "--wait",
    ];
    let paused = home.run(&generate).ok();
    let id = text(&paused.json(), "id").to_owned();
    let ran = [
        paused,
        home.run(&generate).exits(1),
        home.run(&["call-tool", "--tool-id", text(&outputs, "Fail")]).exits(1),
        home.run(&["get-generation-transcript", "--generation-id", &id]).ok(),
        home.run(&["list-generations"]).ok(),
        home.run(&["list-traces"]).ok(),
        home.run(&["list-audit-entries"]).ok(),
    ];

    let echoed = &provider.requests_to("/echo")[0];
    assert_eq!(canary::found(&CANARIES, format!("{:?}", echoed.headers).as_bytes()), CANARIES[1..]);
    assert!(echoed.text.contains("{{secret:sec_"), "{}", echoed.text);
    for call in provider.model_calls() {
        assert_eq!(canary::found(&CANARIES, format!("{:?}", call.headers).as_bytes()), [key]);
        assert!(canary::found(&CANARIES, call.text.as_bytes()).is_empty(), "{}", call.text);
    }
    assert!(ran[3].stdout.contains("(secret)") && ran[1].stderr.contains("provided: (secret)"), "{ran:?}");
    for ran in ran {
        assert!(canary::found(&CANARIES, ran.shown().as_bytes()).is_empty(), "{ran:?}");
    }
    assert_eq!(canary::in_files(&CANARIES, &home.data()), Vec::<String>::new());
}

#[test]
fn a_session_gets_the_result_of_an_approved_call_and_keeps_it_through_deploys() {
    let provider = Provider::start();
    let model =
        json!({ "name": "p", "provider": "custom", "default_model": "m", "base_url": provider.base_url() });
    let execute = json!({ "url": format!("{}/pay", provider.origin()) });
    let agent =
        json!({ "ai_provider_id": { "ref": "Model" }, "tool_bindings": [{ "tool_id": { "ref": "Pay" } }] });
    let mut template = json!({
        "resources": {
            "Model": resource("ai_provider", &model),
            "Guard": resource("guardrail", &json!({ "name": "g", "class": "C" })),
            "Pay": resource("tool", &json!({ "name": "pay", "execute": execute, "guardrail_ids": [{ "ref": "Guard" }] })),
            "Agent": resource("agent", &agent),
            "Other": resource("agent", &agent),
            "Talk": resource("session", &json!({ "agent_id": { "ref": "Agent" } })),
        },
        "outputs": { "Talk": { "ref": "Talk" } },
    });
    let home = home_with(&provider);
    home.write("shop.json", template.to_string());
    let formation = home.deploy("shop", "shop.json", &[]);
    let session = text(&formation["outputs"], "Talk");
    provider.script([Reply::call("pay", json!({ "amount": 5 })), Reply::text("Paid.")]);
    home.run(&["send-session-message", session, "--message", "Pay."]).ok();
    let held = home.json(&["generate-session-response", session, "--wait"]);
    home.run(&["approve-approval", held["approval_ids"][0].as_str().expect("an id")]).ok();

    template["resources"]["Talk"]["properties"]["agent_id"] = json!({ "ref": "Other" });
    home.write("shop.json", template.to_string());
    let update =
        ["update-formation", "--formation-id", text(&formation, "id"), "--template-file", "shop.json"];
    let refused = home.run(&update).exits(1);
    assert!(refused.stderr.contains("Replacing `Talk` would delete the session"), "{}", refused.stderr);

    home.run(&["send-session-message", session, "--message", "Did it work?"]).ok();
    home.run(&["generate-session-response", session, "--wait"]).ok();
    assert_eq!(provider.model_calls()[2].tool_results()[1]["body"], json!({ "amount": 5 }));
}
