//! The routes of generations and traces, and the purge of what was said, which both have. The agent runtime writes
//! these records, and another runtime may report them through the routes.

use crate::caller::CallerKind;
use crate::definition::{Act, Env, Extra, WriteContext};
use crate::document::Document;
use crate::draft::CHANGED_BY;
use crate::marks::{PAUSED, PURGED, UNFINISHED, copy_link};
use crate::project::{ProjectSettings, TraceContentMode};
use crate::purged::{generation_of_firing, keep_only_code, purge_firing};
use crate::rewrite::{clear, rewrite};
use crate::route::{RelatedList, RestAction, RestRoute, UpdateMode};
use crate::view::{iso, representation};
use formwork_core_model::{Json, ProjectId, Timestamp};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::{Map, json};

pub(super) const PURGE_GENERATION: &str = "PurgeGenerationContent";
pub(super) const PURGE_TRACE: &str = "PurgeTraceContent";
/// Who purged a record: a `user`, an `api_key` or the `system`, and which.
pub(super) const PURGER_TYPE: &str = "content_redacted_by_principal_type";
pub(super) const PURGER_ID: &str = "content_redacted_by_principal_id";
/// The link of what may still have content.
const KEPT: &str = "content";
/// How many records are purged in one transaction.
pub(crate) const PURGED_AT_ONCE: usize = 200;
const TRANSCRIPT: &str = "GetGenerationTranscript";
/// Reporting takes what producing one would take.
const REPORT: &str = "agents:CreateAgentGeneration";

/// The routes of a record that is reported, as far as both are alike.
const fn reported(
    [type_name, path, id_param, module]: [&'static str; 4],
    [create, list, get]: [&'static str; 3],
) -> RestRoute {
    RestRoute { type_name, path, id_param, module, create: Some(create), list, get, ..RestRoute::USUAL }
}

pub(super) static GENERATION: RestRoute = RestRoute {
    update: Some("UpdateGeneration"),
    update_modes: &[UpdateMode::Patch],
    gated_as: &[("RecordGeneration", REPORT), (TRANSCRIPT, "generations:GetGeneration")],
    list_filters: &["project_id", "agent_id", "trace_id", "initiator_generation_id", "status"],
    actions: &[RestAction::delete("content", PURGE_GENERATION), RestAction::get("transcript", TRANSCRIPT)],
    ..reported(
        ["generation", "/generations", "generation_id", "generations"],
        ["RecordGeneration", "ListGenerations", "GetGeneration"],
    )
};

/// The traces of what an agent called, and of what that called.
const CALLED_FROM: RelatedList = RelatedList { type_name: "trace", field: "parent_trace_id", as_tree: true };

pub(super) static TRACE: RestRoute = RestRoute {
    gated_as: &[("RecordTrace", REPORT)],
    actions: &[
        RestAction::list("tree", "GetTraceTree", CALLED_FROM),
        RestAction::delete("content", PURGE_TRACE),
    ],
    ..reported(["trace", "/traces", "trace_id", "traces"], ["RecordTrace", "ListTraces", "GetTrace"])
};

/// SOAT's name of the time of the purge.
pub(super) const REDACTED: Extra = Extra::new("content_redacted_at", "string")
    .computed(|system| system.get(PURGED).cloned().unwrap_or_default());

/// Removes the `content` properties from a record, and keeps its metadata. A second purge changes only copies
/// that were made since.
pub(super) fn purge(tx: &mut dyn DomainTx, act: &Act<'_>, content: &[&str]) -> Result<Json, DomainError> {
    purge_copies(tx, act.env, &act.object.id, content)?;
    if Document::from_object(&act.object)?.system.contains_key(PURGED) {
        return representation(act.entry, &act.object);
    }
    let now = iso(tx.now()?);
    let kind = match act.actor_kind {
        CallerKind::User => "user",
        CallerKind::ApiKey => "api_key",
    };
    let purged = rewrite(tx, act.env, &act.object, |document| {
        take_out(document, content, &Purge { at: &now, kind, by: act.actor.as_str() });
        document.system.insert(CHANGED_BY.to_owned(), act.actor.as_str().into());
    })?;
    representation(act.entry, &purged)
}

/// Removes a record's `content` from the deliveries and firings of its events, and its answer or error from its eval
/// result and from the firing that asked for it.
fn purge_copies(tx: &mut dyn DomainTx, env: Env<'_>, id: &str, content: &[&str]) -> Result<(), DomainError> {
    for (copy, ..) in tx.links_to(&copy_link(id).to, usize::MAX)? {
        let Some(copy) = tx.get(&copy)? else { continue };
        let holder = if copy.type_name == "trigger_firing" { "input" } else { "payload" };
        rewrite(tx, env, &copy, |document| {
            // The event of the firing that asked is about something else, and stays.
            if generation_of_firing(&document.system) == Some(id) {
                purge_firing(&mut document.system);
                return;
            }
            clear(document, "output");
            if let Some(Json::String(error)) = document.properties.get_mut("error") {
                keep_only_code(error);
            }
            for name in content {
                let shown = document.properties.pointer_mut(&format!("/{holder}/data/{name}"));
                let held =
                    document.system.get_mut("event").and_then(|event| event.get_mut("data")?.get_mut(*name));
                for value in shown.into_iter().chain(held) {
                    *value = Json::Null;
                }
            }
            // A scorer's reasons quote the answer.
            let scores = document.properties.get_mut("scores").and_then(Json::as_array_mut);
            for score in scores.into_iter().flatten().filter_map(Json::as_object_mut) {
                score.shift_remove("reasoning");
            }
        })?;
    }
    Ok(())
}

/// When and by whom content was purged.
struct Purge<'a> {
    at: &'a str,
    kind: &'a str,
    by: &'a str,
}

impl Purge<'_> {
    /// Records the purge in a system part.
    fn note(&self, system: &mut Map<String, Json>) {
        for (name, value) in [(PURGED, self.at), (PURGER_TYPE, self.kind), (PURGER_ID, self.by)] {
            system.insert(name.to_owned(), json!(value));
        }
    }
}

/// Removes the `content` properties from a document, and records the purge.
fn take_out(document: &mut Document, content: &[&str], purge: &Purge<'_>) {
    for name in content {
        clear(document, name);
    }
    // The saved state of a paused or running generation is content too.
    document.system.shift_remove(PAUSED);
    document.system.shift_remove(UNFINISHED);
    purge.note(&mut document.system);
}

/// Removes the `content` properties before a write, if the project or the agent stores no content.
pub(super) fn withhold(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    properties: &mut Map<String, Json>,
    content: &[&str],
) -> Result<(), DomainError> {
    if keeps_none(tx, project, properties.get("agent_id"))? {
        properties.retain(|name, _| !content.contains(&name.as_str()));
    }
    Ok(())
}

/// Whether the project or the agent has the `trace_content_mode` `none`.
fn keeps_none(tx: &mut dyn DomainTx, project: &ProjectId, agent: Option<&Json>) -> Result<bool, DomainError> {
    if ProjectSettings::within(tx, project)?.trace_content_mode == TraceContentMode::None {
        return Ok(true);
    }
    let agent = agent.and_then(Json::as_str).map(|id| tx.get(id)).transpose()?.flatten();
    Ok(agent.is_some_and(|agent| agent.doc["properties"]["trace_content_mode"] == "none"))
}

/// Marks a record as purged if its content is not stored. A record that has content loses the mark.
pub(super) fn mark(
    tx: &mut dyn DomainTx,
    context: &mut WriteContext<'_>,
    content: &[&str],
) -> Result<(), DomainError> {
    let has_content = content.iter().any(|name| context.after.get(*name).is_some());
    if has_content {
        for name in [PURGED, PURGER_TYPE, PURGER_ID] {
            context.system.shift_remove(name);
        }
    } else if !context.system.contains_key(PURGED)
        && keeps_none(tx, context.project, context.after.get("agent_id"))?
    {
        let now = iso(tx.now()?);
        Purge { at: &now, kind: "system", by: "zero_retention" }.note(context.system);
    }
    Ok(())
}

/// The link (index entry) of a record that is not purged, by which the retention sweep finds it.
pub(super) fn links(system: &Map<String, Json>) -> Vec<Link> {
    let kept = Link { field: KEPT.to_owned(), to: KEPT.to_owned() };
    (!system.contains_key(PURGED)).then_some(kept).into_iter().collect()
}

/// Purges one page of a project's records from before a time, and returns their number. If that is less than
/// [`PURGED_AT_ONCE`], none is left.
///
/// # Errors
/// A fault of the store.
pub(crate) fn purge_before(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    type_name: &str,
    content: &[&str],
    project: &ProjectId,
    before: Timestamp,
) -> Result<usize, DomainError> {
    let page = tx.list(&crate::marks::marked(type_name, KEPT, PURGED_AT_ONCE).in_project(project))?;
    let now = iso(tx.now()?);
    let sweep = Purge { at: &now, kind: "system", by: "retention_sweep" };
    let mut purged = 0;
    // The oldest come first.
    for record in page.items.iter().take_while(|record| record.created_at < before) {
        purge_copies(tx, env, &record.id, content)?;
        rewrite(tx, env, record, |document| take_out(document, content, &sweep))?;
        purged += 1;
    }
    Ok(purged)
}

/// The types of what is reported, with the properties that hold content.
pub(crate) const REPORTED: [(&str, &[&str]); 2] =
    [("generation", super::generation::CONTENT), ("trace", super::trace::CONTENT)];
