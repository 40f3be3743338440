//! Warnings about settings that can be deployed but that the agent runtime does not run. They are listed for users in
//! `docs/concepts/agent-limits.md`.

use crate::{Findings, Node};
use formwork_model::{DiagnosticCode, Path};

/// Adds a warning for each such setting in an object's properties.
pub(crate) fn warn(type_name: &str, properties: Node<'_>, findings: &mut Findings) {
    let mut warn = |path: Path, what: &str, then: &str| {
        let message = format!("Formwork does not run {what}: {then}");
        findings.warning(DiagnosticCode::InvalidValue, path, message);
    };
    let items = |name: &'static str| {
        let all = properties.member(name).map(Node::items).unwrap_or_default();
        all.into_iter().enumerate().map(move |(index, item)| (Path::of([name]).index(index), item))
    };
    match type_name {
        "ai_provider" => of_provider(properties, &mut warn),
        "tool" => {
            crate::types::for_each_tool(properties, &mut |at, tool| {
                let execute = |name: &str| tool.member("execute")?.member(name);
                if execute("auth").is_some() {
                    warn(at.key("execute").key("auth"), "`execute.auth`", "the tool's calls will fail");
                }
                if execute("body_mode").and_then(Node::text) == Some("multipart") {
                    warn(
                        at.key("execute").key("body_mode"),
                        "multipart bodies",
                        "the tool's calls will fail",
                    );
                }
            });
            let is_builtin = properties.member("type").and_then(Node::text) == Some("builtin");
            for (at, action) in items("actions").filter(|_| is_builtin) {
                if let Some(name) = action.text().filter(|name| crate::types::is_absent_action(name)) {
                    warn(at, &format!("the action `{name}`"), "an agent with this tool will fail");
                }
            }
        }
        "ingestion_rule" => {
            let then = "`ingest-document` will fail. Convert the file yourself and create a `document`";
            warn(Path::root(), "ingestion rules", then);
        }
        "workflow" => {
            for (at, state) in items("states") {
                if state.member("on_enter").is_some() {
                    warn(
                        at.key("on_enter"),
                        "`on_enter`",
                        "a task waits in this state until a client moves it",
                    );
                }
                if state.member("stalled_after").is_some() {
                    warn(at.key("stalled_after"), "`stalled_after`", "no event is sent for a stalled task");
                }
            }
            for (at, transition) in items("transitions") {
                if transition.member("requires_approval").and_then(Node::json).is_some_and(|it| *it == true) {
                    warn(
                        at.key("requires_approval"),
                        "approvals of transitions",
                        "this transition is rejected",
                    );
                }
            }
        }
        "trigger" if properties.member("type").and_then(Node::text) == Some("event") => {
            warn(Path::of(["type"]), "triggers of type `event`", "this one fires only with `fire-trigger`");
        }
        "orchestration" => {
            for (at, node) in items("nodes") {
                if node.member("type").and_then(Node::text) == Some("approval") {
                    warn(
                        at.key("type"),
                        "`approval` nodes",
                        "a run that reaches it will fail. Use a `human` node",
                    );
                }
            }
            if properties.member("state_schema").is_some() {
                warn(
                    Path::of(["state_schema"]),
                    "`state_schema`",
                    "the state of a run is not checked against it",
                );
            }
        }
        "webhook" => {
            for (at, pattern) in items("events") {
                if let Some(name) = pattern.text().filter(|name| is_never_sent(name)) {
                    warn(at, &format!("the source of `{name}` events"), "none will be delivered");
                }
            }
        }
        _ => {}
    }
}

fn of_provider(properties: Node<'_>, warn: &mut impl FnMut(Path, &str, &str)) {
    let provider = properties.member("provider").and_then(Node::text);
    if let Some(name @ ("google" | "azure" | "bedrock" | "vertex")) = provider {
        let then = "its calls will fail. Use `custom` with the `base_url` of an OpenAI-compatible endpoint";
        warn(Path::of(["provider"]), &format!("the provider `{name}`"), then);
    }
    let settings = properties.member("config").map(Node::members).unwrap_or_default();
    for (name, _) in settings.into_iter().filter(|(name, _)| *name != "max_tokens") {
        warn(Path::of(["config", name]), &format!("`config.{name}`"), "the provider's calls will fail");
    }
}

/// Whether a pattern matches only events of SOAT that Formwork does not send.
fn is_never_sent(pattern: &str) -> bool {
    matches!(
        pattern.split_once('.'),
        Some(
            ("agents", "created" | "updated" | "deleted")
                | ("documents" | "files" | "sessions" | "conversations" | "tasks", _)
        )
    )
}
