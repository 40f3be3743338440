//! Finds the allow lists of the agent platform's types that allow everything because they are empty.
//!
//! A forma may not declare one, since a loop over nothing would grant all.

use formwork_core_model::{Json, Leaf, Path, Tree};

/// The members of an agent's `knowledge_config` that choose its sources.
const SOURCES: [&str; 4] = ["memory_ids", "memory_tags", "document_ids", "document_paths"];

/// The paths of such lists in a resource's properties.
pub fn empty_allow_lists<L: Leaf>(type_name: &str, properties: &Tree<L>) -> Vec<Path> {
    let mut lists = match type_name {
        "agent" => vec![Path::of(["active_tool_ids"])],
        "api_key" => vec![Path::of(["policy_ids"])],
        _ => return Vec::new(),
    };
    // A reference or a secret counts as some value.
    let plain = properties.map_leaves::<()>(|_, _| Json::Bool(true).into()).into_plain().unwrap_or_default();
    let is_empty = |list: &Json| list.as_array().is_some_and(Vec::is_empty);
    let rules = plain["step_rules"].as_array().map_or(0, Vec::len);
    lists.extend((0..rules).map(|index| Path::of(["step_rules"]).index(index).key("active_tool_ids")));
    // An agent searches all documents only if it has no source of any kind.
    let knowledge = &plain["knowledge_config"];
    if SOURCES.iter().all(|name| knowledge[name].is_null() || is_empty(&knowledge[name])) {
        lists.extend(SOURCES.map(|name| Path::of(["knowledge_config", name])));
    }
    lists.retain(|path| path.get(&plain).is_some_and(is_empty));
    lists
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Expr;
    use serde_json::json;

    fn found(type_name: &str, properties: Json) -> Vec<String> {
        empty_allow_lists(type_name, &Expr::Plain(properties)).iter().map(Path::to_string).collect()
    }

    #[test]
    fn an_empty_list_that_allows_nothing_or_stands_beside_another_source_is_accepted() {
        assert!(found("tool", json!({ "actions": [], "context_keys": [] })).is_empty());
        let knowledge = json!({ "memory_ids": ["mem_1"], "document_ids": [] });
        let agent = json!({ "tool_bindings": [], "guardrail_ids": [], "knowledge_config": knowledge });
        assert!(found("agent", agent).is_empty());
    }

    #[test]
    fn the_lists_of_steps_and_sources_are_found() {
        let rules = json!([{ "step": 1 }, { "step": 2, "active_tool_ids": [] }]);
        assert_eq!(
            found("agent", json!({ "step_rules": rules, "knowledge_config": { "document_ids": [] } })),
            ["step_rules[1].active_tool_ids", "knowledge_config.document_ids"]
        );
    }
}
