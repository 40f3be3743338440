//! The records that an eval run reads and writes.
//!
//! An eval tests an agent on each item of a dataset. The `system` part of a record holds the fields that the server
//! writes.

use crate::StoredCaller;
use formwork_model::Json;
use formwork_secret::Wipe;
use serde::{Deserialize, Serialize};
use serde_json::Map;

/// The properties of an eval.
#[derive(Deserialize)]
pub(super) struct Eval {
    pub(super) dataset_id: String,
    pub(super) scorers: Vec<Scorer>,
    pub(super) pass_threshold: Option<f64>,
}

impl Wipe for Eval {
    fn wipe(&mut self) {
        for scorer in &mut self.scorers {
            match scorer {
                Scorer::Contains { value: text, .. } | Scorer::LlmJudge { prompt: text, .. } => text.wipe(),
                Scorer::JsonLogic { expression: value } | Scorer::OutputSchema { schema: Some(value) } => {
                    value.wipe();
                }
                Scorer::Tool { preset_parameters: Some(presets), .. } => {
                    presets.values_mut().for_each(Wipe::wipe);
                }
                _ => {}
            }
        }
    }
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Scorer {
    ExactMatch,
    Contains {
        value: String,
        case_sensitive: Option<bool>,
    },
    JsonLogic {
        expression: Json,
    },
    OutputSchema {
        schema: Option<Json>,
    },
    EmbeddingSimilarity {
        pass_threshold: f64,
    },
    LlmJudge {
        prompt: String,
        pass_threshold: f64,
        ai_provider_id: Option<String>,
        model: Option<String>,
    },
    Tool {
        name: String,
        tool_id: String,
        action: Option<String>,
        preset_parameters: Option<Map<String, Json>>,
        pass_threshold: Option<f64>,
    },
}

impl Scorer {
    /// The scorer's name in results: its `name` if it is a tool, else its type.
    pub(super) fn name(&self) -> &str {
        match self {
            Self::ExactMatch => "exact_match",
            Self::Contains { .. } => "contains",
            Self::JsonLogic { .. } => "json_logic",
            Self::OutputSchema { .. } => "output_schema",
            Self::EmbeddingSimilarity { .. } => "embedding_similarity",
            Self::LlmJudge { .. } => "llm_judge",
            Self::Tool { name, .. } => name,
        }
    }
}

/// The properties of a run.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct EvalRunProperties {
    pub(super) eval_id: Option<String>,
    pub(super) agent_version: Option<u64>,
    pub(super) baseline_run_id: Option<String>,
    pub(super) wait: Option<bool>,
}

/// The system part of a run.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(in crate::jobs) struct EvalRunFacts {
    pub(in crate::jobs) agent_id: String,
    pub(in crate::jobs) agent_version: Option<u64>,
    pub(super) item_count: usize,
    pub(super) completed_count: u64,
    pub(super) errored_count: u64,
    pub(super) started_at: Option<String>,
    pub(super) caller: Option<StoredCaller>,
    pub(in crate::jobs) passed: bool,
    status: String,
}

impl EvalRunFacts {
    /// Whether the run has come to a verdict. A canceled one has not.
    pub(in crate::jobs) fn has_finished(&self) -> bool {
        matches!(self.status.as_str(), "completed" | "failed")
    }
}

/// The members of the system part that change while a run goes on.
#[derive(Serialize)]
#[serde(tag = "status", rename_all = "snake_case")]
pub(super) enum Change {
    Running { started_at: Option<String>, completed_count: u64, errored_count: u64 },
    Completed { passed: Option<bool>, aggregate_scores: Json, item_count: usize },
    Failed { error: Json },
}

/// The properties of a dataset item.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Item {
    pub(super) input: Json,
    pub(super) expected_output: Json,
    pub(super) metadata: Json,
}

/// The input of a scorer: a dataset item and the agent's answer to it.
#[derive(Default, Serialize)]
pub(super) struct Case {
    pub(super) input: Json,
    pub(super) output: String,
    pub(super) expected: Option<String>,
    pub(super) item: ItemMetadata,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) object: Option<Json>,
}

#[derive(Default, Serialize)]
pub(super) struct ItemMetadata {
    pub(super) metadata: Json,
}

/// One scorer's verdict on one answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(clippy::struct_field_names, reason = "the names that results show")]
pub(super) struct Score {
    pub(super) scorer: String,
    pub(super) score: f64,
    pub(super) passed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) reasoning: Option<String>,
}

/// The properties of an item's result. Its content is not read back, since sums do not need it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ItemResult {
    pub(super) eval_id: String,
    pub(super) eval_run_id: String,
    pub(super) dataset_item_id: String,
    #[serde(skip_deserializing)]
    pub(super) input: Option<Json>,
    #[serde(skip_deserializing)]
    pub(super) expected_output: Option<String>,
    pub(super) generation_id: Option<String>,
    #[serde(skip_deserializing)]
    pub(super) output: Option<String>,
    pub(super) scores: Vec<Score>,
    pub(super) passed: bool,
    pub(super) error: Option<String>,
}
