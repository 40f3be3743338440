//! Writes the records of a generation: the generation itself, and the trace with its steps.
//!
//! A generation without tool calls takes two transactions. A record has properties, and a `system` part that only the
//! server writes. The mark `PURGED` there means that the record must hold no message content.

use super::afterwards::{EndState, Unfulfilled, interrupted};
use super::state::State;
use super::{messages, thread, unfinished};
use crate::events;
use crate::models::as_text;
use crate::records::shown_without;
use crate::usage::{self, Attribution, ModelUse};
use crate::{Caller, Code, Error, Record, Result, Runtime, Tx};
use formwork_model::{Json, ProjectId};
use formwork_platform::records::{self, PAUSED, PURGED, RUNNING, UNFINISHED, iso, marked};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;

pub(super) const GENERATION: &str = "generation";
const TRACE: &str = "trace";
/// How often a running generation shows that its process is alive.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(30);
/// After how many milliseconds without a sign of life a generation counts as interrupted.
const ABANDONED_AFTER_MS: u64 = 120_000;

/// How far a generation is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    #[default]
    InProgress,
    RequiresAction,
    Completed,
    Failed,
}

/// The agent and session of a stored generation, and its state if it is paused.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Origin {
    pub(crate) agent_id: String,
    pub(crate) initiator_generation_id: Option<String>,
    pub(crate) session_id: Option<String>,
    pub(super) status: Status,
    /// The encrypted state, if the generation is paused for a client's tool outputs.
    pub(super) paused: Option<String>,
}

impl Origin {
    pub(crate) fn has_failed(&self) -> bool {
        self.status == Status::Failed
    }

    /// Reads the fields from both the properties and the `system` part of a generation.
    pub(crate) fn from_generation(generation: &Record) -> Result<Self> {
        let Self { session_id, paused, .. } = generation.system_part()?;
        Ok(Self { session_id, paused, ..generation.properties()? })
    }
}

/// The records to make for a new generation.
pub(super) struct Opening {
    project: ProjectId,
    /// The ids of the generation and of its trace.
    ids: (String, String),
    actor: formwork_model::ActorId,
    session_id: Option<String>,
    trace: Json,
    generation: Json,
    system: Json,
}

impl Opening {
    /// Builds the initial trace and generation, linked to the work that started them.
    pub(super) fn new(caller: &Caller, state: &State, metadata: &Json) -> Self {
        let Attribution { caller: stored, agent_id, session_id, action_id, .. } = &state.settings.attribution;
        let lineage = &stored.lineage;
        Self {
            project: stored.project.clone(),
            ids: (state.generation_id.clone(), state.trace_id.clone()),
            actor: stored.actor.clone(),
            session_id: session_id.clone(),
            trace: json!({
                "agent_id": agent_id,
                "parent_trace_id": lineage.parent_trace_id,
                "root_trace_id": lineage.root_trace_id,
                "steps": [],
            }),
            generation: json!({
                "agent_id": agent_id,
                "trace_id": state.trace_id,
                "initiator_generation_id": lineage.generation_id,
                "input": state.input.iter().map(messages::shown).collect::<Json>(),
                "metadata": metadata,
            }),
            system: json!({
                "agent_version": state.agent_version,
                "started_by_principal_type": caller.kind(),
                "started_by_principal_id": stored.actor,
                "trigger_id": lineage.trigger_id,
                "orchestration_run_id": lineage.orchestration_run_id,
                "node_id": lineage.node_id,
                "session_id": session_id,
                "action_id": action_id,
            }),
        }
    }

    /// Notes that the generation runs the call of this approval.
    pub(super) fn approved_by(&mut self, approval_id: &str) {
        self.system["approved_by"] = json!(approval_id);
    }

    /// Creates the trace and the generation, marked as running. With `supersedes`, the session waits for this
    /// generation's reply instead of an earlier one's.
    pub(super) fn write(self, tx: &mut Tx<'_>, supersedes: bool) -> Result<()> {
        let Self {
            project,
            ids: (generation_id, trace_id),
            actor,
            session_id,
            mut trace,
            mut generation,
            system,
        } = self;
        if tx.raw.get(&trace_id)?.is_some() {
            return Err(Error::invalid(format!(
                "The trace '{trace_id}' exists already. Leave `trace_id` out."
            )));
        }
        // The parent trace and generation may have been deleted with their agent, such as while an approval was
        // pending.
        for field in ["parent_trace_id", "root_trace_id"] {
            forget_if_gone(tx, &project, TRACE, &mut trace[field])?;
        }
        forget_if_gone(tx, &project, GENERATION, &mut generation["initiator_generation_id"])?;
        tx.create(&project, TRACE, Some(&trace_id), trace, &actor)?;
        let generation = tx.create(&project, GENERATION, Some(&generation_id), generation, &actor)?;
        let now = iso(tx.now()?);
        tx.rewrite(&generation, |_, kept| {
            kept.extend(system.as_object().cloned().unwrap_or_default());
            kept.extend([("started_at".to_owned(), json!(now)), (RUNNING.to_owned(), json!(true))]);
        })?;
        let session = if supersedes { session_id } else { None };
        session.map_or(Ok(()), |session| thread::expect_reply(tx, &project, &session, &generation_id, true))
    }
}

/// Sets `id` to null if the object that it names does not exist.
fn forget_if_gone(tx: &mut Tx<'_>, project: &ProjectId, type_name: &str, id: &mut Json) -> Result<()> {
    if let Some(named) = id.as_str()
        && tx.find(project, type_name, named)?.is_none()
    {
        *id = Json::Null;
    }
    Ok(())
}

/// The steps so far, and the model calls that have no usage event yet.
pub(super) struct Steps {
    attribution: Attribution,
    trace_id: String,
    shown: Json,
    used: Vec<ModelUse>,
}

impl Steps {
    pub(super) fn new(state: &State, used: Vec<ModelUse>) -> Self {
        let attribution = state.settings.attribution.clone();
        let trace_id = state.trace_id.clone();
        Self { attribution, trace_id, shown: state.shown_steps(), used }
    }

    /// Records the usage, and replaces the steps of the trace if it still exists.
    pub(super) fn write(self, tx: &mut Tx<'_>) -> Result<()> {
        for used in &self.used {
            usage::record(tx, &self.attribution, used)?;
        }
        let Some(trace) = tx.find(&self.attribution.caller.project, TRACE, &self.trace_id)? else {
            return Ok(());
        };
        tx.rewrite(&trace, |properties, system| {
            system.insert("step_count".to_owned(), json!(self.shown.as_array().map_or(0, Vec::len)));
            if !system.contains_key(PURGED) {
                properties["steps"] = self.shown;
            }
        })?;
        Ok(())
    }
}

/// How a generation ends or pauses.
#[derive(Default)]
pub(super) struct Closing {
    pub(super) status: Status,
    pub(super) stop_reason: Option<String>,
    pub(super) output: Json,
    pub(super) error: Json,
    pub(super) routing: Json,
    /// The encrypted state of one that pauses.
    pub(super) paused: Option<String>,
    /// The details of the end that go into the `system` part.
    pub(super) left: EndState,
}

impl Closing {
    pub(super) fn failed(error: &Error) -> Self {
        Self {
            status: Status::Failed,
            error: error.to_json(),
            routing: error.meta["routing"].clone(),
            ..Self::default()
        }
    }

    /// Stores the end or pause on the generation, and emits `agents.generation.<status>`.
    pub(super) fn write(self, tx: &mut Tx<'_>, generation: &Record) -> Result<()> {
        let now = iso(tx.now()?);
        // The trace gets the error too, unless either record must hold no content.
        if !self.error.is_null()
            && let Some(trace_id) = generation.text("trace_id")
            && let Some(trace) = tx.find(&generation.project, TRACE, trace_id)?
            && trace.system(PURGED).is_null()
            && generation.system(PURGED).is_null()
        {
            tx.rewrite(&trace, |properties, _| properties["error"] = self.error.clone())?;
        }
        let closed = tx.rewrite(generation, |properties, system| {
            properties["status"] = json!(self.status);
            let keeps_content = !system.contains_key(PURGED);
            let stated = [
                ("stop_reason", json!(self.stop_reason), true),
                ("output", self.output, keeps_content),
                ("error", self.error, keeps_content),
            ];
            for (name, value, _) in stated.into_iter().filter(|(_, value, kept)| *kept && !value.is_null()) {
                properties[name] = value;
            }
            if !self.routing.is_null() {
                system.insert("routing".to_owned(), self.routing);
            }
            // The encrypted copy of the output is needed only if the output itself is not stored.
            crate::records::merge(
                system,
                &EndState { awaited: if keeps_content { None } else { self.left.awaited }, ..self.left },
            );
            system.shift_remove(RUNNING);
            system.shift_remove(UNFINISHED);
            match self.paused {
                Some(state) => system.insert(PAUSED.to_owned(), json!(state)),
                None => system.insert("completed_at".to_owned(), json!(now)),
            };
        })?;
        records::end_reply(tx.raw, tx.env, &closed)?;
        let data = shown_without(&closed, "input")?;
        let name = format!("agents.generation.{}", as_text(&json!(self.status)));
        events::emit_about(tx, &closed, &name, &data)
    }
}

/// Marks a paused generation as running. Of two concurrent requests, the second fails, as the paused state has changed.
pub(super) fn reopen(tx: &mut Tx<'_>, generation: &Record) -> Result<()> {
    let current = tx.get(&generation.project, GENERATION, &generation.id)?;
    let Origin { paused, session_id, .. } = Origin::from_generation(&current)?;
    if paused != Origin::from_generation(generation)?.paused {
        return Err(not_paused(&current));
    }
    tx.rewrite(&current, |properties, system| {
        properties["status"] = json!(Status::InProgress);
        if let Some(members) = properties.as_object_mut() {
            members.shift_remove("output");
        }
        system.shift_remove(PAUSED);
        system.insert(RUNNING.to_owned(), json!(true));
    })?;
    // `false`: a resumed generation does not take the session back from a newer one.
    session_id
        .map_or(Ok(()), |session| thread::expect_reply(tx, &current.project, &session, &current.id, false))
}

/// The error for tool outputs that are submitted to a generation which is not waiting for them.
pub(super) fn not_paused(generation: &Record) -> Error {
    let message = format!("Generation '{}' is not waiting for tool outputs.", generation.id);
    let status = Origin::from_generation(generation).ok().map(|origin| origin.status);
    Error::new(Code::GenerationNotAwaitingOutputs, message).with("status", json!(status))
}

/// Touches the generation's record at each heartbeat, so that it is not taken for abandoned. Never returns.
pub(super) async fn keep_alive(runtime: &Runtime, project: &ProjectId, id: &str) {
    loop {
        tokio::time::sleep(HEARTBEAT).await;
        let project = project.clone();
        let id = id.to_owned();
        let touched = runtime.write(move |tx| {
            let generation = tx.get(&project, GENERATION, &id)?;
            tx.rewrite(&generation, |_, _| {})
        });
        if let Err(error) = touched.await {
            tracing::warn!(%error, "cannot mark a generation as running");
        }
    }
}

/// Fails the generations whose process has died. Their tool calls may have had effects, so they are not run again.
pub async fn fail_abandoned(runtime: &Runtime, now: formwork_model::Timestamp) -> Result<()> {
    let running = runtime.reader.objects(&marked(GENERATION, RUNNING, 200)).await?.items;
    let silent = running.into_iter().filter(|object| now.since(object.updated_at) > ABANDONED_AFTER_MS);
    for seen in silent.filter_map(Record::from_object).collect::<Vec<_>>() {
        let handle = runtime.handle();
        let failing = runtime.write(move |tx| {
            // A new version means that the generation has had a heartbeat, or has ended, since it was listed.
            if tx
                .find(&seen.project, GENERATION, &seen.id)?
                .is_none_or(|current| current.version != seen.version)
            {
                return Ok(());
            }
            unfinished::add_calls(tx, &handle, &seen)?;
            if let Some(approval) = seen.system_part::<EndState>()?.approved_by {
                let error = interrupted(&approval);
                let unfulfilled = Some(Unfulfilled::Failed(error.code.clone()));
                let left = EndState { unfulfilled, ..EndState::default() };
                return Closing { left, ..Closing::failed(&error) }.write(tx, &seen);
            }
            let message = "The process that ran this generation stopped. Send the request again.";
            Closing::failed(&Error::new(Code::GenerationInterrupted, message)).write(tx, &seen)
        });
        failing.await?;
    }
    Ok(())
}
