//! Benchmarks creating, updating and deleting a formation (a deployed template) of 500 resources, in which every
//! built-in type occurs. The binary runs without a server.

use super::{RUNS_OF_DEPLOYS, run_in, seconds};
use crate::{TaskError, root};
use serde_json::{Map, Value, json};
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

const RESOURCES: usize = 500;

/// Measures the three commands; `binary` is a release build.
pub(super) fn measure(report: &mut String, binary: &str) -> Result<(), TaskError> {
    eprintln!("xtask: a formation of {RESOURCES} resources of every type");
    let mut times = [Vec::new(), Vec::new(), Vec::new()];
    for _ in 0..RUNS_OF_DEPLOYS {
        let home = super::home()?;
        for (index, time) in once(binary, home.path())?.into_iter().enumerate() {
            times[index].push(time);
        }
    }
    let _ = write!(
        report,
        "\n### {RESOURCES} resources of all platform types: create, update, delete\n\n| command | median |\n|---|---|\n"
    );
    for (command, mut times) in ["create", "update", "delete"].into_iter().zip(times) {
        times.sort_unstable();
        let _ = writeln!(report, "| `formwork {command}-formation` | {} |", seconds(times[times.len() / 2]));
    }
    Ok(())
}

/// Times one create, update and delete in an empty home.
fn once(binary: &str, home: &Path) -> Result<[Duration; 3], TaskError> {
    let first = home.join("first.json");
    let second = home.join("second.json");
    for (path, release) in [(&first, "1"), (&second, "2")] {
        std::fs::write(path, template(release).to_string())
            .map_err(|source| TaskError::File { path: path.display().to_string(), source })?;
    }
    let first = first.display().to_string();
    let second = second.display().to_string();
    let quiet = ["--progress", "none"];
    let create = ["create-formation", "--name", "all", "--template-file", &first];
    let (made, created) = run_in(Path::new(binary), &[&create[..], &quiet].concat(), &root(), home)?;
    // The update and the delete need the formation's id.
    let made: Value = serde_json::from_slice(&made).unwrap_or_default();
    let id = made["id"].as_str().unwrap_or_default();
    let update = ["update-formation", "--formation-id", id, "--template-file", &second];
    let (_, updated) = run_in(Path::new(binary), &[&update[..], &quiet].concat(), &root(), home)?;
    let delete = ["delete-formation", "--formation-id", id];
    let (_, deleted) = run_in(Path::new(binary), &[&delete[..], &quiet].concat(), &root(), home)?;
    Ok([created, updated, deleted])
}

/// A template of [`RESOURCES`] resources, made of repeated groups. `release` goes into their free-text properties, so
/// that another release causes updates.
fn template(release: &str) -> Value {
    let groups = (0..).flat_map(|number| {
        let named = move |(name, declared): (&str, Value)| (format!("{name}{number}"), declared);
        group(number, release).into_iter().map(named)
    });
    let resources: Map<String, Value> = groups.take(RESOURCES).collect();
    json!({ "resources": resources })
}

/// One resource of every type, with references among them.
fn group(number: usize, release: &str) -> Vec<(&'static str, Value)> {
    let reference = |name: &str| json!({ "ref": format!("{name}{number}") });
    let text = |what: &str| json!(format!("{what} of release {release}"));
    let name = format!("n{number}");
    let declared =
        |type_name: &str, properties: Value| json!({ "type": type_name, "properties": properties });
    vec![
        ("Secret", declared("secret", json!({ "name": name, "value": text("value") }))),
        (
            "Prov",
            declared(
                "ai_provider",
                json!({
                    "name": text("provider"), "provider": "openai", "default_model": "m",
                    "secret_id": reference("Secret"),
                }),
            ),
        ),
        (
            "Route",
            declared(
                "model_route",
                json!({ "name": name, "targets": [{ "ai_provider_id": reference("Prov"), "model": "m" }] }),
            ),
        ),
        ("Memory", declared("memory", json!({ "name": text("memory") }))),
        (
            "Entry",
            declared("memory_entry", json!({ "memory_id": reference("Memory"), "content": text("fact") })),
        ),
        ("Doc", declared("document", json!({ "content": text("page"), "path": format!("/{name}") }))),
        (
            "Tool",
            declared(
                "tool",
                json!({ "name": name, "description": text("tool"), "execute": {
                    "url": "https://x.test", "headers": {
                        "Authorization": { "sub": format!("Bearer {{{{secret:${{Secret{number}}}}}}}") },
                    },
                } }),
            ),
        ),
        ("Guard", declared("guardrail", json!({ "name": name, "class": "B", "description": text("guard") }))),
        (
            "Agent",
            declared(
                "agent",
                json!({
                    "ai_provider_id": reference("Prov"), "instructions": text("instructions"),
                    "tool_bindings": [{ "tool_id": reference("Tool") }], "guardrail_ids": [reference("Guard")],
                    "knowledge_config": { "memory_ids": [reference("Memory")], "document_ids": [reference("Doc")] },
                }),
            ),
        ),
        ("Chat", declared("chat", json!({ "ai_provider_id": reference("Prov"), "name": text("chat") }))),
        ("Actor", declared("actor", json!({ "name": name, "agent_id": reference("Agent") }))),
        ("Talk", declared("conversation", json!({ "name": text("talk"), "actor_id": reference("Actor") }))),
        ("Session", declared("session", json!({ "agent_id": reference("Agent"), "name": text("session") }))),
        ("Cases", declared("dataset", json!({ "name": name, "description": text("cases") }))),
        (
            "Case",
            declared(
                "dataset_item",
                json!({
                    "dataset_id": reference("Cases"), "input": [{ "role": "user", "content": text("question") }],
                }),
            ),
        ),
        (
            "Eval",
            declared(
                "eval",
                json!({
                    "name": name, "agent_id": reference("Agent"), "dataset_id": reference("Cases"),
                    "scorers": [{ "type": "contains", "value": text("answer") }],
                }),
            ),
        ),
        ("File", declared("file", json!({ "prefix": "files", "filename": name, "metadata": "{}" }))),
        (
            "Rule",
            declared(
                "ingestion_rule",
                json!({ "content_type_glob": format!("x-{name}/*"), "agent_id": reference("Agent") }),
            ),
        ),
        (
            "Flow",
            declared(
                "orchestration",
                json!({
                    "name": text("flow"), "edges": [],
                    "nodes": [{ "id": "think", "type": "agent", "agent_id": reference("Agent") }],
                }),
            ),
        ),
        (
            "Desk",
            declared(
                "workflow",
                json!({
                    "name": name, "description": text("desk"), "transitions": [],
                    "states": [{ "name": "new", "initial": true, "terminal": true }],
                }),
            ),
        ),
        (
            "Policy",
            declared(
                "policy",
                json!({
                    "name": text("policy"),
                    "document": { "statement": [{ "effect": "Allow", "action": ["agents:*"] }] },
                }),
            ),
        ),
        ("Key", declared("api_key", json!({ "name": text("key"), "policy_ids": [reference("Policy")] }))),
        (
            "Trigger",
            declared(
                "trigger",
                json!({
                    "name": name, "description": text("trigger"), "type": "schedule", "cron": "0 3 29 2 *",
                    "target_type": "agent", "target_id": reference("Agent"),
                }),
            ),
        ),
        (
            "Hook",
            declared(
                "webhook",
                json!({ "name": text("hook"), "url": "https://x.test", "events": ["no.such"] }),
            ),
        ),
        (
            "Quota",
            declared(
                "quota",
                json!({
                    "scope": "agent", "scope_ref": reference("Agent"), "metric": "tokens", "window": "rolling_1h",
                    "limit": 10,
                }),
            ),
        ),
        (
            "Price",
            declared(
                "project_price",
                json!({
                    "provider": "openai", "model": name, "component": "request", "unit": "request",
                    "unit_price": 1, "effective_from": "2030-01-01T00:00:00Z",
                }),
            ),
        ),
    ]
}
