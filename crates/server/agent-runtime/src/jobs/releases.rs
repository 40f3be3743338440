//! Canary releases: two versions of an agent serve side by side, until one is made current. A promotion gate is an eval
//! that the canary must pass first.

use super::{evals, schema, set};
use crate::generation::{Release, Versions};
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_platform::work::{find_version, restore_version};
use formwork_store_core::ListQuery;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

const ACTION: &str = "agents:SetAgentRelease";
const PAGE: usize = 200;

#[derive(Deserialize)]
struct Eval {
    agent_id: String,
}

/// Sets or clears the agent's active release.
fn store(tx: &mut Tx<'_>, agent: &Record, active_release: Option<&Release>) -> Result<Record> {
    set(tx, agent, json!({ "active_release": active_release }))
}

pub(super) fn routes() -> Vec<Route> {
    let set = Route::new(
        Method::PUT,
        "/agents/{agent_id}/release",
        "setAgentRelease",
        "Serve two versions of an agent side by side",
        set_release,
    )
    .body(&[
        ("stable_version*", "integer", "The version that serves the rest."),
        ("canary_version*", "integer", "The version on trial."),
        ("canary_percent*", "integer", "The share that the canary serves, from 0 to 100."),
        ("promotion_gate", "string", "An eval that the canary must pass before it is promoted."),
    ]);
    let promote = Route::new(
        Method::POST,
        "/agents/{agent_id}/release/promote",
        "promoteAgentRelease",
        "Make the canary version current and end the release",
        |runtime, call| end(runtime, call, true),
    );
    let abort = Route::new(
        Method::POST,
        "/agents/{agent_id}/release/abort",
        "abortAgentRelease",
        "Make the stable version current and end the release",
        |runtime, call| end(runtime, call, false),
    );
    let finish =
        |route: Route| route.permission(ACTION).answers_with(200, Some(schema("Agent"))).refuses(&[409]);
    [set, promote, abort].map(finish).into()
}

/// Starts or replaces an agent's release.
async fn set_release(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (_, agent, permit) = call.authorise(&runtime, ACTION, "agent").await?;
    let release: Release = call.body()?;
    if release.canary_percent > 100 {
        return Err(Error::invalid("`canary_percent` must be an integer from 0 to 100"));
    }
    if release.stable_version == release.canary_version {
        return Err(Error::invalid("`stable_version` and `canary_version` must differ"));
    }
    let changed = runtime.write(move |tx| {
        let agent = tx.get(&agent.project, "agent", &agent.id)?;
        // Both versions must exist.
        version(tx, &agent, release.stable_version)?;
        version(tx, &agent, release.canary_version)?;
        if let Some(gate) = &release.promotion_gate {
            let eval =
                tx.find(&agent.project, "eval", gate)?.map(|eval| eval.properties::<Eval>()).transpose()?;
            if eval.is_none_or(|eval| eval.agent_id != agent.id) {
                return Err(Error::invalid(format!(
                    "`promotion_gate` '{gate}' is not an eval of this agent"
                )));
            }
        }
        tx.audit(permit)?;
        store(tx, &agent, Some(&release))?.shown()
    });
    Ok(Reply::Json(200, changed.await?))
}

/// Loads a stored version of an agent, or fails with 400.
fn version(tx: &mut Tx<'_>, agent: &Record, number: u64) -> Result<Record> {
    let found = find_version(tx.raw, agent, number)?.and_then(Record::from_object);
    found.ok_or_else(|| Error::invalid(format!("Agent '{}' has no version {number}.", agent.id)))
}

/// Ends the release, and makes the canary (if `promotes`) or the stable version current. A promotion must pass its
/// gate.
async fn end(runtime: Arc<Runtime>, call: Call, promotes: bool) -> Result<Reply> {
    let (caller, agent, permit) = call.authorise(&runtime, ACTION, "agent").await?;
    let changed = runtime.write(move |tx| {
        let agent = tx.get(&agent.project, "agent", &agent.id)?;
        let Versions { version: current, active_release } = agent.system_part()?;
        let release = active_release.ok_or_else(|| {
            let message = format!("Agent '{}' has no release. Start one with `set-agent-release`.", agent.id);
            Error::new(Code::NoActiveRelease, message)
        })?;
        let chosen = if promotes { release.canary_version } else { release.stable_version };
        let gate = if promotes { release.promotion_gate.as_deref() } else { None };
        let passed = gate.map(|gate| passed_run(tx, &agent, gate, chosen)).transpose()?;
        let mut agent = store(tx, &agent, None)?;
        if current != Some(chosen) {
            let chosen = version(tx, &agent, chosen)?;
            agent.object = restore_version(tx.raw, tx.env, agent.object, &chosen, caller.actor())?;
        }
        // Record on the current version which eval run justified its promotion.
        if let Some(run) = passed {
            let current = version(tx, &agent, agent.system_part::<Versions>()?.version.unwrap_or(chosen))?;
            set(tx, &current, json!({ "eval_run_id": run }))?;
        }
        tx.audit(permit)?;
        agent.shown()
    });
    Ok(Reply::Json(200, changed.await?))
}

/// The id of the gate's latest finished run for this version. Fails if there is none, or if that run did not pass.
fn passed_run(tx: &mut Tx<'_>, agent: &Record, gate: &str, version: u64) -> Result<String> {
    let mut query =
        ListQuery::of_type("eval_run").in_project(&agent.project).linked_to("eval_id", gate).page(1, 0);
    let mut end = tx.raw.list(&query)?.total;
    let mut why = format!("Eval '{gate}' has no passed run of version {version}.");
    // Runs are listed oldest first, so search backwards from the last page.
    'runs: while end > 0 {
        query.offset = end.saturating_sub(PAGE);
        query.limit = end - query.offset;
        for run in tx.raw.list(&query)?.items.into_iter().rev().filter_map(Record::from_object) {
            let facts: evals::EvalRunFacts = run.system_part()?;
            if facts.has_finished() && facts.agent_version == Some(version) && facts.agent_id == agent.id {
                if facts.passed {
                    return Ok(run.object.id);
                }
                why = format!("The latest run of version {version}, '{}', did not pass.", run.id);
                break 'runs;
            }
        }
        end = query.offset;
    }
    let message = format!(
        "{why} Run `formwork start-eval-run --eval-id {gate} \
         --agent-version {version} --wait`. A run passes only with a `pass_threshold`, and with no item in error."
    );
    Err(Error::new(Code::PromotionGateUnmet, message)
        .with("promotion_gate", gate)
        .with("agent_version", version))
}
