//! `mcp`, and the saved plan of a destroy. `cargo xtask test --suite mcp` has more, with the official clients.

use crate::common::{Agent, Home, wait_for};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{ChildStdin, ChildStdout, Stdio};

pub(super) struct Client {
    pub(super) input: ChildStdin,
    pub(super) output: BufReader<ChildStdout>,
}

impl Client {
    /// Sends a message, and returns the next one.
    pub(super) fn exchange(&mut self, mut message: Value) -> Value {
        message["jsonrpc"] = "2.0".into();
        writeln!(self.input, "{message}").expect("sent");
        let mut line = String::new();
        self.output.read_line(&mut line).expect("a line");
        serde_json::from_str(&line).expect("nothing but messages")
    }

    /// The document of a tool's result or error. The person answers a question with `content`.
    pub(super) fn call(&mut self, name: &str, arguments: &Value, content: &Value) -> Value {
        let mut message = self.exchange(
            json!({ "id": 1, "method": "tools/call", "params": { "name": name, "arguments": arguments } }),
        );
        if message["method"] == "elicitation/create" {
            message = self.exchange(
                json!({ "id": message["id"], "result": { "action": "accept", "content": content } }),
            );
        }
        serde_json::from_str(message["result"]["content"][0]["text"].as_str().expect("a result"))
            .expect("JSON")
    }

    fn apply(&mut self, plan: &Value, content: &Value) -> Value {
        let planned = self.call("plan", plan, &Value::Null);
        assert!(planned["plan_id"].is_string(), "{planned}");
        // A call waits only briefly for its operation. Repeating it starts nothing new.
        let mut applied = Value::Null;
        wait_for("the apply to end", || {
            applied = self.call("apply", &json!({ "plan_id": planned["plan_id"] }), content);
            !matches!(applied["status"].as_str(), Some("waiting" | "running"))
        });
        applied
    }
}

#[test]
fn an_assistant_applies_with_consent_and_submits_where_a_review_is_required() {
    let home = Home::new();
    home.run(&["init", "site"]).ok();
    let mut child =
        home.command(&["mcp", "site", "--allow-apply"]).stdin(Stdio::piped()).spawn().expect("it starts");
    let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("pipes");
    let server = Agent::from(child);
    let mut client = Client { input, output: BufReader::new(output) };
    let about = json!({ "name": "editor", "version": "1" });
    let handshake = json!({ "protocolVersion": "2025-11-25", "capabilities": { "elicitation": {} }, "clientInfo": about });
    client.exchange(json!({ "id": 0, "method": "initialize", "params": handshake }));

    let starter = std::fs::read_to_string(home.path().join("site/main.pkl")).expect("it exists");
    home.write("site/unset.pkl", starter.replace(r#" = "Hello from Formwork""#, ""));
    let checked = client.call("validate", &json!({ "file": "unset.pkl" }), &Value::Null);
    assert!(checked["warnings"].to_string().contains("needs a value for `greeting`"), "{checked}");

    let applied = client.apply(&json!({}), &json!({ "apply": true }));
    assert_eq!(applied["status"], "succeeded", "{applied}");
    let history = client.call("history", &json!({}), &Value::Null);
    assert_eq!(history["operations"][0]["mcp_client"], "editor", "{history}");
    let audit = home.json(&["list-audit-entries"]);
    assert_eq!(audit["data"][0]["detail"]["mcp_client"], "editor", "{audit}");

    home.run(&["review", "require", "--stack", "site"]).ok();
    let submitted = client.apply(&json!({ "destroy": true }), &Value::Null);
    assert_eq!(submitted["review_status"], "pending", "{submitted}");
    assert!(home.path().join("site/files/hello.txt").exists());
    drop(client);
    assert_eq!(server.ended(), Some(0));
}

const TEMPLATE: &str = r#"
parameters:
  Root: { type: string }
  Word: { type: string, no_echo: true }
resources:
  Here: { type: target, properties: { namespace: LOCAL, config: { Root: { param: Root } } } }
  Page: { type: LOCAL::FS::File, target: Here, properties: { path: page, content: { sub: "x${Word}" } } }
"#;

#[test]
fn an_assistant_finds_a_formation_and_no_variable_gets_a_value_that_nobody_gave() {
    let home = Home::new();
    home.run(&["init", "site"]).ok();
    home.write("site/t.yaml", TEMPLATE);
    let mut command = home.command(&["mcp", "site", "--allow-apply"]);
    let mut child =
        command.env("FORMWORK_VAR_greeting", "real").stdin(Stdio::piped()).spawn().expect("it starts");
    let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("pipes");
    let _server = Agent::from(child);
    let mut client = Client { input, output: BufReader::new(output) };
    let about = json!({ "name": "editor", "version": "1" });
    let handshake = json!({ "protocolVersion": "2025-11-25", "capabilities": { "elicitation": {} }, "clientInfo": about });
    client.exchange(json!({ "id": 0, "method": "initialize", "params": handshake }));

    let root = home.path().join("site");
    let plan =
        json!({ "file": "t.yaml", "formation": "web", "variables": { "Root": root, "Word": "secret" } });
    assert_eq!(client.apply(&plan, &json!({ "apply": true }))["status"], "succeeded");
    assert_eq!(
        client.call("get_resource", &json!({ "address": "Page" }), &Value::Null)["properties"]["path"],
        "page"
    );
    home.write("site/page", "by hand");
    // A root outside the project is allowed once a person has applied it.
    let outside = format!("Root={}", home.path().display());
    home.run(&["apply", "site/t.yaml", "--stack", "far", "-p", &outside, "-p", "Word=w", "--yes"]).ok();
    let far = |name| json!({ "file": "t.yaml", "formation": name, "variables": { "Root": home.path(), "Word": "w" } });
    for (tool, arguments, expected) in [
        ("list_resources", json!({ "query": "stack:web" }), "web/LOCAL::FS::File/Page"),
        ("get_resource", json!({ "address": "web/Page" }), r#""sha256":{"no_echo":true}"#),
        ("get_resource", json!({ "address": "Page" }), "ambiguous"),
        ("plan", far("far"), "plan_id"),
        ("plan", far("web"), "FORBIDDEN"),
        ("drift", json!({ "stack": "web" }), r#""stack":"web""#),
        ("history", json!({ "stack": "wbe" }), "no such stack"),
        ("plan", json!({}), "`--env FORMWORK_VAR_greeting`"),
        ("plan", json!({ "variables": { "greeting": null } }), "is null"),
        ("plan", json!({ "variables": { "greeting": { "a": 1 } } }), "must be a string"),
    ] {
        let result = client.call(tool, &arguments, &Value::Null).to_string();
        assert!(result.contains(expected), "{tool}: {result}");
    }
}

#[test]
fn a_saved_destroy_runs_only_as_it_was_planned() {
    let home = Home::new();
    home.run(&["init", "site"]).ok();
    let apply = |greeting: &str| home.run(&["apply", "site", "--yes", "-p", greeting]).ok();
    let file = home.path().join("site/files/hello.txt");
    apply("greeting=one");
    home.run(&["destroy", "site", "--plan-out", "old.plan"]).ok();
    apply("greeting=two");
    home.run(&["apply", "--plan", "old.plan", "--yes"]).exits(3);
    home.run(&["destroy", "site", "--plan-out", "new.plan"]).ok();
    assert!(file.exists());
    home.run(&["apply", "--plan", "new.plan", "--yes"]).ok();
    assert!(!file.exists());
}
