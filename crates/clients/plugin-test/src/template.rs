//! Reads the declarations of a scenario's template. A part that is missing is null.

use formwork_core_model::Json;

/// The name of a declaration's type.
pub(crate) fn type_of(declaration: &Json) -> &str {
    declaration["type"].as_str().unwrap_or_default()
}

/// The configuration of the target that a resource names, as the template says it.
pub(crate) fn target_config(template: &Json, label: &str) -> Json {
    let resources = &template["resources"];
    let target = resources[label]["target"].as_str();
    let config = target.and_then(|target| resources[target]["properties"].get("config"));
    config.cloned().unwrap_or_else(|| Json::Object(serde_json::Map::new()))
}
