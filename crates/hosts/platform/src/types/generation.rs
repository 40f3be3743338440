//! `generation`: what an agent was asked and answered.

use super::reported::{self, purge};
use crate::definition::{Act, Definition, Extra, PlatformType, WriteContext};
use crate::document::Document;
use crate::findings::Refusal;
use crate::marks::{PURGED, RUNNING, marks};
use crate::types::{array, text};
use formwork_core_model::{ErrorCode, Json, Kind, ProjectId, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::{Map, json};

pub(crate) struct Generation;

/// The properties that hold the conversation's content.
pub(super) const CONTENT: &[&str] = &["input", "output", "error"];

static EXTRAS: [Extra; 18] = [
    Extra::new(PURGED, "string"),
    reported::REDACTED,
    Extra::new(reported::PURGER_TYPE, "string"),
    Extra::new(reported::PURGER_ID, "string"),
    Extra::new("agent_version", "integer"),
    Extra::new("started_by_principal_type", "string"),
    Extra::new("started_by_principal_id", "string"),
    Extra::new("trigger_id", "string"),
    Extra::new("orchestration_run_id", "string"),
    Extra::new("node_id", "string"),
    Extra::new("session_id", "string"),
    Extra::new("action_id", "string"),
    Extra::new("routing", "object"),
    Extra::new("extraction", "object"),
    Extra::new("approval_ids", "array"),
    Extra::new("warnings", "array"),
    Extra::new("started_at", "string"),
    Extra::new("completed_at", "string"),
];

impl PlatformType for Generation {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc).nullable();
        Definition {
            title: "generation",
            noun: "Generation",
            id_prefix: "gen",
            doc: "The input and output of one run of an agent.",
            properties: vec![
                ("agent_id", text("The agent; cannot change.").required().refers_to("agent").create_only()),
                (
                    "trace_id",
                    text("The trace of its steps; cannot change.")
                        .nullable()
                        .refers_to("trace")
                        .create_only(),
                ),
                (
                    "initiator_generation_id",
                    text("The generation that called for it; cannot change.")
                        .nullable()
                        .refers_to("generation")
                        .create_only(),
                ),
                (
                    "status",
                    text("How far it is.")
                        .one_of(&["in_progress", "requires_action", "completed", "failed"])
                        .default("in_progress"),
                ),
                (
                    "stop_reason",
                    text("Why it ended.").nullable().one_of(&[
                        "end_turn",
                        "max_steps",
                        "stop_condition",
                        "no_executor",
                        "stream_response_started",
                        "depth_limit",
                        "pending_approval",
                    ]),
                ),
                ("input", array("The messages that it was given.").nullable()),
                ("output", object("The output: `content`, and `object` if a schema was requested.")),
                ("error", object("Why it failed.")),
                ("metadata", object("Anything else about it.")),
            ],
            srn_type: "generation",
            extra_fields: &EXTRAS,
            ..Definition::usual(&reported::GENERATION)
        }
    }

    /// Purges the content, or returns the transcript.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        match act.operation {
            reported::PURGE_GENERATION => purge(tx, &act, CONTENT),
            _ => transcript(tx, &act),
        }
    }

    /// Removes input, output and error before the write, if the project or the agent stores no content.
    fn drop_unretained_content(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &mut Map<String, Json>,
    ) -> Result<(), DomainError> {
        reported::withhold(tx, project, properties, CONTENT)
    }

    /// Marks the generation as purged if its content is not stored, and removes that mark if it has content.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        reported::mark(tx, context, CONTENT)
    }

    /// Indexes the generation as unpurged, running or paused, where each applies.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        reported::links(system)
            .into_iter()
            .chain(marks(system, RUNNING))
            .chain(marks(system, crate::marks::PAUSED))
            .collect()
    }
}

/// Builds a generation's transcript: its input, the steps of its trace, and its answer, with secrets masked.
fn transcript(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let id = &act.object.id;
    let document = Document::from_object(&act.object)?;
    if document.system.contains_key(PURGED) {
        let message = format!("The content of generation '{id}' was purged.");
        return Err(Refusal::new(ErrorCode::GenerationContentUnavailable, message).into());
    }
    let shown = document.masked();
    let mut messages = shown.get("input").and_then(Json::as_array).cloned().unwrap_or_default();
    if let Some(content) = shown.get("output").and_then(|output| output.get("content")) {
        messages.push(json!({ "role": "assistant", "content": content }));
    }
    // Without a trace the transcript has no steps.
    let trace = shown["trace_id"].as_str().map(|id| tx.get(id)).transpose()?.flatten();
    let trace = trace.as_ref().map(Document::from_object).transpose()?.map_or_default(|trace| trace.masked());
    let steps = trace["steps"].as_array().map_or(&[][..], Vec::as_slice);
    let mut transcript = json!({
        "generation_id": id,
        "status": shown["status"],
        "messages": messages,
        "project_id": act.object.project,
        "step_count": steps.len(),
        "steps": steps,
    });
    for name in ["trace_id", "agent_id", "stop_reason", "input", "output", "error"] {
        transcript[name] = shown[name].clone();
    }
    for name in ["agent_version", "started_at", "completed_at"] {
        transcript[name] = document.system.get(name).cloned().unwrap_or_default();
    }
    Ok(transcript)
}
