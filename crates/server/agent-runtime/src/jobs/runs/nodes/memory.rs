//! Executes the `knowledge` and `memory_write` nodes of an orchestration run.

use super::execution::Execution;
use crate::jobs::runs::spec::lenient;
use crate::knowledge::{self, Details};
use crate::usage::Attribution;
use crate::{Error, Result, logic};
use formwork_model::Json;
use serde::Deserialize;
use serde_json::{Map, json};

/// The filter names that nodes accept for compatibility with SOAT, each with the name in a search request.
const SPELLINGS: [(&str, &str); 2] = [("memoryIds", "memory_ids"), ("memoryTags", "memory_tags")];
const SOURCES: [&str; 4] = ["manual", "agent", "extraction", "orchestration"];

/// The input of a `memory_write` node.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    content: Json,
    tags: Json,
    #[serde(deserialize_with = "lenient")]
    metadata: Option<Map<String, Json>>,
    #[serde(rename = "sourceType", alias = "source_type", deserialize_with = "lenient")]
    source_type: String,
}

impl Execution<'_> {
    /// Searches documents and memories, with the node's input as the search request.
    pub(super) async fn search(&self) -> Result<Json> {
        let mut search = self.task.input.clone();
        for (theirs, ours) in SPELLINGS {
            if search[ours].is_null() {
                search[ours] = self.task.input[theirs].clone();
            }
        }
        let results =
            knowledge::search(self.runtime, &self.caller().await?, &self.run.project, &search).await?;
        Ok(json!({ "results": results }))
    }

    /// Writes the node's input to its memory, and reports whether an entry was created or skipped as a duplicate.
    pub(super) async fn remember(&self) -> Result<Json> {
        let entry = Entry::deserialize(&self.task.input).map_err(|_| {
            Error::invalid("`input_mapping` may have only one of `sourceType` and `source_type`")
        })?;
        let content = match entry.content {
            Json::Null => return Err(Error::invalid("`input_mapping.content` has no value")),
            Json::String(text) => text,
            other => other.to_string(),
        };
        let source = SOURCES.into_iter().find(|known| *known == entry.source_type).unwrap_or("orchestration");
        let details = Details { tags: tags(&entry.tags), metadata: entry.metadata };
        let caller = self.caller().await?;
        let attribution = Attribution::new(&caller, &self.run.project);
        let memory_id = &*self.node.memory_id;
        let action =
            knowledge::write_entry(self.runtime, &caller, &attribution, memory_id, source, &content, details)
                .await?;
        Ok(json!({ "action": action }))
    }
}

/// The strings of a list, or `key:value` for each member of an object.
fn tags(given: &Json) -> Option<Vec<String>> {
    Some(match given {
        Json::Array(items) => items.iter().filter_map(Json::as_str).map(str::to_owned).collect(),
        Json::Object(members) => {
            members.iter().map(|(key, value)| format!("{key}:{}", logic::text(value))).collect()
        }
        _ => return None,
    })
}
