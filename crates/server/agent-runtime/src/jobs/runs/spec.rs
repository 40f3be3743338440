//! The declaration of a node of an orchestration. The platform validated it when the orchestration was stored.

use formwork_model::Json;
use formwork_rules::Backoff;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Map;
use std::time::Duration;

/// JSON Logic expressions, by the name of the value that each computes.
pub(super) type Mapping = Map<String, Json>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Agent,
    Tool,
    #[default]
    Transform,
    Knowledge,
    MemoryWrite,
    Condition,
    Human,
    Approval,
    Loop,
    Poll,
    Delay,
    Webhook,
    EmitEvent,
    SubOrchestration,
}

/// The fields of all types of node. Those that the platform does not check count as absent if their type is wrong.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Node {
    pub(super) id: String,
    #[serde(rename = "type")]
    pub(super) kind: Kind,
    #[serde(deserialize_with = "lenient")]
    pub(super) agent_id: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) tool_id: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) memory_id: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) orchestration_id: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) event_type: String,
    pub(super) operation_id: Option<String>,
    pub(super) expression: Json,
    pub(super) exit_condition: Json,
    pub(super) collection: Json,
    pub(super) prompt: Json,
    pub(super) instructions: Json,
    pub(super) options: Json,
    pub(super) reasoning: Json,
    pub(super) evidence: Json,
    pub(super) predicted_impact: Json,
    pub(super) output_schema: Option<Json>,
    #[serde(deserialize_with = "lenient")]
    pub(super) input_mapping: Mapping,
    #[serde(deserialize_with = "lenient")]
    pub(super) state_mapping: Mapping,
    #[serde(deserialize_with = "lenient")]
    pub(super) arguments: Mapping,
    #[serde(deserialize_with = "lenient")]
    pub(super) interval: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) duration: String,
    #[serde(deserialize_with = "lenient")]
    pub(super) item_variable: Option<String>,
    #[serde(deserialize_with = "lenient")]
    pub(super) fail_on_timeout: bool,
    #[serde(deserialize_with = "count")]
    pub(super) parallelism: Option<u64>,
    #[serde(deserialize_with = "count")]
    pub(super) max_iterations: Option<u64>,
    #[serde(deserialize_with = "count")]
    pub(super) expires_in: Option<u64>,
    #[serde(deserialize_with = "lenient")]
    retry: Retry,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Retry {
    #[serde(deserialize_with = "count")]
    max_attempts: Option<u64>,
    #[serde(deserialize_with = "lenient")]
    backoff: Pauses,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Pauses {
    strategy: Option<Strategy>,
    #[serde(deserialize_with = "count")]
    delay_ms: Option<u64>,
    #[serde(deserialize_with = "count")]
    max_delay_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Strategy {
    Fixed,
    Exponential,
}

/// Reads a value, or takes the default if it has another type.
pub(super) fn lenient<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    from: D,
) -> Result<T, D::Error> {
    Json::deserialize(from).map(|value| T::deserialize(value).unwrap_or_default())
}

/// Reads a number, rounded up and at least 0.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn count<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    Json::deserialize(from).map(|value| value.as_f64().map(|number| number.ceil() as u64))
}

impl Node {
    /// Whether it only computes, so that running it again after a crash changes nothing outside the run.
    pub(super) fn is_pure(&self) -> bool {
        matches!(self.kind, Kind::Transform | Kind::Condition | Kind::Delay | Kind::Human | Kind::Webhook)
    }

    /// The pause after a failed attempt; `None` if it was the last.
    pub(super) fn pause_after(&self, attempt: u32) -> Option<Duration> {
        let Retry { max_attempts, backoff } = &self.retry;
        if u64::from(attempt) >= max_attempts.unwrap_or(1) {
            return None;
        }
        let doublings = if backoff.strategy == Some(Strategy::Exponential) { attempt - 1 } else { 0 };
        let first = backoff.delay_ms.unwrap_or(1000);
        Some(Backoff::from_millis(first, backoff.max_delay_ms.unwrap_or(300_000).max(first)).delay(doublings))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_exponential_backoff_doubles_up_to_its_cap_which_is_at_least_the_delay() {
        let pauses = |max_delay_ms: u64| {
            let backoff =
                json!({ "strategy": "exponential", "delay_ms": 100.0, "max_delay_ms": max_delay_ms });
            let spec = json!({ "agent_id": null, "retry": { "max_attempts": 4, "backoff": backoff } });
            let node = Node::deserialize(spec).expect("a node");
            [1, 2, 3, 4].map(|attempt| node.pause_after(attempt).map(|pause| pause.as_millis()))
        };
        assert_eq!(pauses(300), [Some(100), Some(200), Some(300), None]);
        assert_eq!(pauses(10), [Some(100), Some(100), Some(100), None]);
    }
}
