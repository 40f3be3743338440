//! The tool calls of a running reply. Its generation stores them, encrypted, before and after they run, so that its
//! session or conversation gets them even if the process dies, or a new reply replaces it while it waits for a client.

use super::run::Run;
use super::store::GENERATION;
use super::thread::{Added, Reply};
use crate::{Code, Record, Result, Runtime, Tx};
use formwork_model::ProjectId;
use formwork_platform::records::{PAUSED, RUNNING, UNFINISHED};
use serde_json::json;

/// The reply that a generation would add if it were cut off now.
pub(super) struct Unfinished {
    project: ProjectId,
    generation_id: String,
    sealed: String,
}

impl Unfinished {
    /// Stores the encrypted reply on its generation, if that is still running or paused.
    pub(super) fn write(self, tx: &mut Tx<'_>) -> Result<()> {
        let generation = tx.find(&self.project, GENERATION, &self.generation_id)?;
        // The write of a canceled generation may arrive after its end.
        let is_open =
            |record: &Record| [RUNNING, PAUSED].iter().any(|mark| record.doc["system"].get(*mark).is_some());
        if let Some(generation) = generation.filter(is_open) {
            tx.rewrite(&generation, |_, system| {
                system.insert(UNFINISHED.to_owned(), json!(self.sealed));
            })?;
        }
        Ok(())
    }

    /// Stores the reply of a generation that has just paused. If a newer reply has replaced it, the generation cannot
    /// resume, so its calls go to the session at once.
    pub(super) fn write_paused(self, tx: &mut Tx<'_>, runtime: &Runtime, added: &Added) -> Result<()> {
        let project = self.project.clone();
        let id = self.generation_id.clone();
        self.write(tx)?;
        if *added == Added::Superseded { hand_over(tx, runtime, &project, &id) } else { Ok(()) }
    }
}

impl Run {
    /// Takes a snapshot of the reply so far, in which running calls count as interrupted. `None` without a session or
    /// conversation, or before the first step.
    pub(super) fn unfinished(&self) -> Option<Unfinished> {
        let settings = &self.state.settings;
        settings.attribution.session_id.as_ref().or(settings.conversation_id.as_ref())?;
        let mut state = self.state.clone();
        state.steps.last_mut()?.interrupt(self.finished.lock().clone(), Code::GenerationInterrupted.as_str());
        // Built as the reply of a failed generation: calls, but no answer.
        let reply = Reply::new(&state, None, true)?;
        let sealed = self.runtime.seal(&state.generation_id, &json!(reply));
        Some(Unfinished { project: self.project().clone(), generation_id: state.generation_id, sealed })
    }

    /// Stores the results so far. The generation goes on if that fails, since its end stores them too.
    pub(super) async fn keep_results(&self) {
        let Some(unfinished) = self.unfinished() else { return };
        if let Err(error) = self.runtime.write(move |tx| unfinished.write(tx)).await {
            tracing::warn!(%error, "cannot store the results of a generation's tool calls");
        }
    }
}

/// Adds the calls that a generation has stored to its session or conversation. The caller removes them from its record.
pub(super) fn add_calls(tx: &mut Tx<'_>, runtime: &Runtime, generation: &Record) -> Result<()> {
    let Some(sealed) = generation.doc["system"][UNFINISHED].as_str() else { return Ok(()) };
    let opened = runtime.unseal(&generation.id, sealed).ok();
    let Some(reply) = opened.and_then(|json| serde_json::from_value::<Reply>(json).ok()) else {
        // An error would block the session, and the search for other interrupted generations, for ever.
        tracing::error!(
            generation = generation.id.as_str(),
            "cannot read the tool calls of an interrupted reply"
        );
        return Ok(());
    };
    reply.write(tx).map(drop)
}

/// Adds the calls of the generation that a new reply replaces, unless it has ended and added them itself. Its process
/// may have died a moment ago, or may still run it, or it may wait for a client.
pub(crate) async fn add_calls_of_replaced(runtime: &Runtime, project: &ProjectId, id: &str) -> Result<()> {
    let seen = runtime.find(project, GENERATION, id).await?;
    if seen.is_none_or(|record| record.doc["system"].get(UNFINISHED).is_none()) {
        return Ok(());
    }
    let handle = runtime.handle();
    let project = project.clone();
    let id = id.to_owned();
    runtime.write(move |tx| hand_over(tx, &handle, &project, &id)).await
}

/// Moves the calls that a generation has stored to its session.
fn hand_over(tx: &mut Tx<'_>, runtime: &Runtime, project: &ProjectId, id: &str) -> Result<()> {
    let Some(generation) = tx.find(project, GENERATION, id)? else { return Ok(()) };
    add_calls(tx, runtime, &generation)?;
    tx.rewrite(&generation, |_, system| drop(system.shift_remove(UNFINISHED))).map(drop)
}
