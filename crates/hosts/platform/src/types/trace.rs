//! `trace`: the steps that an agent took in one generation.

use super::reported::{self, purge};
use crate::definition::{Act, Definition, Extra, PlatformType, WriteContext};
use crate::marks::PURGED;
use crate::types::{array, object, text};
use formwork_core_model::{Json, ProjectId};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct Trace;

/// The properties that hold the trace's content.
pub(super) const CONTENT: &[&str] = &["steps", "error"];

static EXTRAS: [Extra; 6] = [
    Extra::new(PURGED, "string"),
    reported::REDACTED,
    Extra::new(reported::PURGER_TYPE, "string"),
    Extra::new(reported::PURGER_ID, "string"),
    Extra::new("step_count", "integer"),
    Extra::new("file_id", "string"),
];

impl PlatformType for Trace {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "trace",
            noun: "Trace",
            id_prefix: "trace",
            doc: "The steps that an agent took in one generation.",
            properties: vec![
                ("agent_id", text("The agent.").required().refers_to("agent")),
                ("parent_trace_id", text("The trace it was called from.").nullable().refers_to("trace")),
                ("root_trace_id", text("The trace that all began with.").nullable().refers_to("trace")),
                ("steps", array("The steps, in order.").nullable()),
                ("error", object("Why its generation failed.").nullable()),
                ("metadata", object("Anything else about it.").nullable()),
            ],
            srn_type: "trace",
            extra_fields: &EXTRAS,
            ..Definition::usual(&reported::TRACE)
        }
    }

    /// Purges the content.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        purge(tx, &act, CONTENT)
    }

    /// Removes steps and error before the write, if the project or the agent stores no content.
    fn drop_unretained_content(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        properties: &mut Map<String, Json>,
    ) -> Result<(), DomainError> {
        reported::withhold(tx, project, properties, CONTENT)
    }

    /// Marks the trace as purged if its content is not stored, and removes that mark if it has content.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        reported::mark(tx, context, CONTENT)
    }

    /// Indexes the trace as unpurged, so that the retention sweep finds it.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        reported::links(system)
    }

    /// Adds `file_id` to a response, and `step_count` if none is stored, as for a trace that another runtime
    /// reported. No file has that id: the download routes serve the steps under it.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        let id = if properties["steps"].is_array() { members.get("id").and_then(Json::as_str) } else { None };
        members.insert("file_id".to_owned(), id.map(|id| format!("file_{id}")).into());
        if members.get("step_count").is_none_or(Json::is_null) {
            members
                .insert("step_count".to_owned(), properties["steps"].as_array().map_or(0, Vec::len).into());
        }
    }
}
