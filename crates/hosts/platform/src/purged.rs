//! What a firing or an eval result keeps of a generation that must hold no content. An error keeps its code, since its
//! message may quote the prompt or the answer.

use formwork_core_model::Json;
use serde_json::{Map, json};

/// The generation whose answer or error is in a firing's system part.
pub fn generation_of_firing(system: &Map<String, Json>) -> Option<&str> {
    match system.get("result") {
        None | Some(Json::Null) => system.get("error")?["meta"]["generation_id"].as_str(),
        Some(result) => result["result_id"].as_str().filter(|_| result["target_type"] == "agent"),
    }
}

/// Removes that answer or the details of that error.
pub fn purge_firing(system: &mut Map<String, Json>) {
    if let Some(output) = system.get_mut("result").and_then(|result| result.get_mut("output")) {
        *output = Json::Null;
    }
    if let Some(error) = system.get_mut("error").filter(|error| error.is_object()) {
        error["message"] =
            json!("The generation keeps no content, so the details of its error are not kept.");
        error["meta"] = json!({ "generation_id": error["meta"]["generation_id"] });
    }
}

/// Shortens an eval result's error, `CODE: MESSAGE`, to its code.
pub fn keep_only_code(error: &mut String) {
    error.truncate(error.find(':').unwrap_or(error.len()));
}
