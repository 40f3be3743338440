//! The objects that an agent needs, beyond the ids in its current properties: a tool that its `tool_choice` demands,
//! and the models and guardrails of the versions in its release.

use crate::definition::PlatformCatalog;
use crate::findings::Refusal;
use crate::node::Node;
use formwork_core_model::{ErrorCode, Json};
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject, UniqueKey};
use std::collections::BTreeSet;

/// Why deleting an object would stop an agent. Agents that are `leaving` do not count.
///
/// # Errors
/// A fault of the store.
pub(crate) fn needed_by_agent(
    tx: &mut dyn DomainTx,
    catalog: &PlatformCatalog,
    object: &StoredObject,
    leaving: &BTreeSet<&str>,
) -> Result<Option<Refusal>, DomainError> {
    let (code, noun) = match object.type_name.as_str() {
        "tool" => (ErrorCode::ToolHasDependents, "Tool"),
        "ai_provider" => (ErrorCode::AiProviderHasDependents, "AI provider"),
        "model_route" => (ErrorCode::ModelRouteHasDependents, "Model route"),
        "guardrail" => (ErrorCode::GuardrailHasReferences, "Guardrail"),
        _ => return Ok(None),
    };
    let projects = object.project.iter().cloned().collect();
    let query =
        ListQuery { type_name: "agent".to_owned(), projects, linked: None, limit: usize::MAX, offset: 0 };
    let refusal = |agent: &StoredObject, why: &str, advice: &str| {
        let name = agent.doc["properties"]["name"].as_str().map_or_default(|name| format!(" ({name})"));
        let id = &object.id;
        let agent = &agent.id;
        let message =
            format!("{noun} '{id}' {why} agent '{agent}'{name}, so it cannot be deleted. {advice} first.");
        Ok(Some(Refusal::new(code, message).meta(serde_json::json!({ "agent_id": agent }))))
    };
    for agent in tx.list(&query)?.items.iter().filter(|agent| !leaving.contains(agent.id.as_str())) {
        if object.type_name == "tool" && demands(&agent.doc["properties"], object) {
            return refusal(agent, "is forced by the `tool_choice` of", "Change the agent");
        }
        // A release runs stored versions, which may refer to objects that the current properties do not.
        for side in ["stable_version", "canary_version"] {
            let Some(version) = agent.doc["system"]["active_release"][side].as_u64() else { continue };
            let key = UniqueKey { key: "version".to_owned(), value: format!("{}:{version}", agent.id) };
            let version = tx.find(agent.project.as_ref(), "agent_version", &key)?;
            if version.is_some_and(|version| needs(catalog, &version.doc["properties"]["properties"], object))
            {
                return refusal(agent, "is used by the release of", "Promote or abort the release");
            }
        }
    }
    Ok(None)
}

/// Whether an agent with these properties cannot run without an object.
fn needs(catalog: &PlatformCatalog, agent: &Json, object: &StoredObject) -> bool {
    if object.type_name == "tool" {
        return demands(agent, object);
    }
    let references = catalog.entry("agent").map(|entry| entry.references(agent));
    references.into_iter().flatten().any(|reference| reference.to == object.id)
}

/// Whether some step of an agent must call this tool.
fn demands(agent: &Json, tool: &StoredObject) -> bool {
    let items = |name: &str| Node::Plain(&agent[name]).items().into_iter().filter_map(Node::json);
    if !items("tool_bindings").any(|binding| binding["tool_id"] == tool.id) {
        return false;
    }
    // Names are compared in the form that providers accept, which a rule may use.
    let fitted =
        |name: &str| name.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-', "_");
    let name = fitted(tool.doc["properties"]["name"].as_str().unwrap_or_default());
    let has_actions = matches!(tool.doc["properties"]["type"].as_str(), Some("builtin" | "mcp"));
    std::iter::once(agent).chain(items("step_rules")).any(|rule| {
        let choice = &rule["tool_choice"];
        let active = [&rule["active_tool_ids"], &agent["active_tool_ids"]].map(Json::as_array);
        // `required` forces this tool only if it is the only active one. A step's list overrides the agent's.
        let is_alone = match active.into_iter().flatten().find(|ids| !ids.is_empty()) {
            Some(ids) => ids.iter().all(|id| *id == tool.id),
            None => items("tool_bindings").count() == 1,
        };
        match choice["tool_name"].as_str().map(fitted) {
            // The model sees each action of such a tool as `TOOL_ACTION`.
            Some(forced) if has_actions => {
                forced.strip_prefix(&name).is_some_and(|rest| rest.starts_with('_'))
            }
            Some(forced) => forced == name,
            None => choice == "required" && is_alone,
        }
    })
}
