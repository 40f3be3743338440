//! Warnings about settings that can be deployed but that the agent runtime does not run. They are listed for users in
//! `docs/reference/soat.md`.

use crate::findings::Findings;
use crate::node::Node;
use formwork_core_model::{ErrorCode, Path};

/// Operations of SOAT that no tool can call here. They are accepted, so that a template written for SOAT
/// deploys.
const ABSENT_ACTIONS: &str = "bootstrap-user complete-ingestion-callback create-presigned-url \
    export-audit-entries get-audit-entry get-queue-stats list-activity list-ai-provider-models \
    list-approval-recurrences login-user remove-conversation-message upload-file \
    upload-file-with-token";

/// Whether this is the name of an operation that no tool can call.
pub(crate) fn is_absent_action(name: &str) -> bool {
    ABSENT_ACTIONS.split(' ').any(|absent| absent == name)
}

/// Adds a warning for each such setting in an object's properties.
pub(crate) fn warn(type_name: &str, properties: Node<'_>, findings: &mut Findings) {
    let mut warn = |path: Path, what: &str, then: &str| {
        let message = format!("Formwork does not run {what}: {then}");
        findings.warning(ErrorCode::InvalidValue, path, message);
    };
    let items = |name: &'static str| {
        let all = properties.member(name).map_or_default(Node::items);
        all.into_iter().enumerate().map(move |(index, item)| (Path::of([name]).index(index), item))
    };
    match type_name {
        "agent" => {
            let is_off = |caching: Node<'_>| {
                caching.member("enabled").and_then(Node::json).is_some_and(|enabled| enabled == false)
            };
            if properties.member("prompt_caching").is_some_and(|caching| !is_off(caching)) {
                let then = "prompts are cached only if the provider does so by itself";
                warn(Path::of(["prompt_caching"]), "`prompt_caching`", then);
            }
        }
        "tool" if properties.member("type").and_then(Node::text) == Some("builtin") => {
            for (at, action) in items("actions") {
                if let Some(name) = action.text().filter(|name| is_absent_action(name)) {
                    warn(
                        at,
                        &format!("the action `{name}`"),
                        "an agent is not offered it, and a call of it fails",
                    );
                }
            }
        }
        "ingestion_rule" if properties.member("agent_id").is_some() => {
            let glob = properties.member("content_type_glob").and_then(Node::text);
            if glob.is_some_and(|glob| glob.starts_with("audio/") || glob.starts_with("video/")) {
                warn(
                    Path::of(["agent_id"]),
                    "agents on audio or video",
                    "such a file fails. Convert it with a tool",
                );
            }
        }
        "project_price" => {
            // These are the only components of usage that are metered.
            let is_counted = |name: &&str| ["input_tokens", "output_tokens", "cached_tokens"].contains(name);
            if let Some(name) =
                properties.member("component").and_then(Node::text).filter(|name| !is_counted(name))
            {
                let then =
                    "this price is never charged. Price `input_tokens`, `output_tokens` or `cached_tokens`";
                warn(Path::of(["component"]), &format!("a meter for `{name}`"), then);
            }
        }
        "trigger" => {
            let pattern = properties.member("event_pattern").and_then(Node::text);
            if let Some(name) =
                pattern.filter(|pattern| pattern.starts_with("stacks.") || pattern.starts_with("audit."))
            {
                let then = "only a webhook can receive these events";
                warn(Path::of(["event_pattern"]), &format!("triggers on `{name}`"), then);
            }
        }
        _ => {}
    }
}
