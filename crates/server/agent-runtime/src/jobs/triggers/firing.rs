//! Runs a firing with the permissions of the trigger's creator.
//!
//! A trigger's target is the agent, tool, orchestration or eval that it starts. The lease is this process's exclusive
//! claim on the firing.

use super::types::{Fired, Firing, HeldEvent, Queued, Started, Status, TargetType, Trigger, TriggerState};
use crate::generation::{self, Request};
use crate::jobs::lease::Lease;
use crate::jobs::limits::abridged;
use crate::jobs::worker::wait_for_work;
use crate::jobs::{ask, authorise_work, call_tool, derived_id, evals, is_purged, runs};
use crate::tools::Invocation;
use crate::{Caller, Code, Error, Lineage, Record, Result, Runtime, StoredCaller, egress, usage};
use formwork_model::{ActorId, ErrorCode, Json, Path, ProjectId, Secret};
use formwork_platform::purged::{generation_of_firing, purge_firing};
use formwork_platform::records::iso;
use formwork_platform::work::queue;
use formwork_platform::{Platform, rest_routes, work};
use formwork_secret::Redactor;
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use std::time::Duration;

/// A run that sleeps for longer counts as paused, which ends the firing.
const PATIENCE: Duration = Duration::from_secs(60);
/// The property of triggers and firings that holds users' own data.
const INPUT: &str = "input";

/// The members of the input that an eval takes.
#[derive(Serialize, Deserialize)]
struct EvalOptions {
    agent_version: Option<Json>,
    baseline_run_id: Option<Json>,
}

fn invalid_input(message: impl Into<String>) -> Error {
    Error::new(Code::TriggerInputInvalid, message)
}

fn ensure_active(record: &Record, trigger: &Trigger) -> Result<()> {
    if trigger.active == Some(false) {
        return Err(Error::wire(
            ErrorCode::TriggerNotActive,
            format!("Trigger '{}' is not active.", record.id),
        ));
    }
    Ok(())
}

/// Refuses a firing that could only fail, before it is recorded. `given` is an object or null.
pub(super) async fn check(runtime: &Runtime, record: &Record, given: &Json) -> Result<()> {
    let trigger: Trigger = runtime.open_as(record)?;
    let opened = runtime.open(record)?;
    ensure_active(record, &trigger)?;
    // The creator must still have access. The given input overrides the trigger's own, member by member.
    creator(runtime, record, Lineage::default()).await?;
    let parts = [&opened.expose()[INPUT], given].into_iter().filter_map(Json::as_object);
    let input = Json::Object(parts.flat_map(Map::clone).collect());
    match trigger.target_type {
        TargetType::Agent => messages(&input).map(drop),
        TargetType::Orchestration => check_schema(runtime, &target(runtime, record, &trigger).await?, &input),
        TargetType::Tool | TargetType::Eval => Ok(()),
    }
}

/// Validates an input against the orchestration's `input_schema`, with the trigger's error code.
fn check_schema(runtime: &Runtime, orchestration: &Record, input: &Json) -> Result<()> {
    let checked = runs::check_input(runtime, orchestration, input);
    checked.map_err(|error| Error { meta: error.meta, ..invalid_input(error.message) })
}

/// Loads the object that the trigger starts.
async fn target(runtime: &Runtime, record: &Record, trigger: &Trigger) -> Result<Record> {
    runtime.get(&record.project, trigger.target_type.type_name(), &trigger.target_id).await
}

/// Restores the caller that a trigger acts as: the credential that last changed its behaviour.
async fn creator(runtime: &Runtime, trigger: &Record, lineage: Lineage) -> Result<Caller> {
    let actor = trigger.system_part::<TriggerState>()?.created_by.unwrap_or_else(|| "".into());
    let stored = StoredCaller { actor: actor.clone(), project: trigger.project.clone(), lineage };
    runtime.restore(&stored).await.map_err(|error| match error.status {
        401 => {
            let message = format!(
                "Trigger '{}' acts as '{actor}', who no longer exists or has no access. Recreate the trigger, or \
                 change its input, with the credential that it should use.",
                trigger.id
            );
            Error::new(Code::TriggerCreatorUnavailable, message)
        }
        _ => error,
    })
}

/// The messages for an agent: `messages`, else `message`, else the whole input as JSON.
fn messages(input: &Json) -> Result<Json> {
    if input["messages"].as_array().is_some_and(|messages| !messages.is_empty()) {
        return Ok(input["messages"].clone());
    }
    let content = match input["message"].as_str().filter(|message| !message.is_empty()) {
        Some(message) => message.to_owned(),
        None if input.as_object().is_none_or(Map::is_empty) => {
            return Err(invalid_input("The input for an agent is empty. Give `message` or `messages`."));
        }
        None => input.to_string(),
    };
    Ok(json!([{ "role": "user", "content": content }]))
}

/// Starts the target of a claimed firing and stores what came of it.
pub(in crate::jobs) async fn carry_out(runtime: &Runtime, lease: &Lease) -> Result<()> {
    let begun = lease.write(runtime, |tx, firing| {
        let now = iso(tx.now()?);
        tx.rewrite(&firing, |properties, system| {
            properties["status"] = json!(Status::Running);
            system.entry("started_at").or_insert(json!(now));
        })
    });
    let (result, error) = match Box::pin(start_target(runtime, lease, begun.await?)).await {
        // The shutdown may have caused the failure, so leave the firing to another process.
        Err(_) if runtime.stopping.is_triggered() => return lease.release(runtime).await,
        Err(error) => (Json::Null, error.to_json()),
        Ok(mut fired) => {
            fired.started.output = abridged(fired.started.output);
            (json!(fired), fired.started.error)
        }
    };
    lease
        .write(runtime, move |tx, firing| {
            queue::remove(tx.raw, &firing.id)?;
            let status = if error.is_null() { Status::Succeeded } else { Status::Failed };
            let mut outcome = Map::from_iter([("result".to_owned(), result), ("error".to_owned(), error)]);
            if let Some(generation) = generation_of_firing(&outcome)
                && is_purged(tx, &firing.project, generation)?
            {
                purge_firing(&mut outcome);
            }
            let now = iso(tx.now()?);
            let ended = tx.rewrite(&firing, |properties, system| {
                properties["status"] = json!(status);
                system.shift_remove("event");
                system.extend(outcome);
                system.insert("completed_at".to_owned(), json!(now));
            });
            ended.map(drop)
        })
        .await
}

/// Decrypts a firing's input. For an event, adds the event's data after checking that the creator may read it.
async fn admitted_input(
    runtime: &Runtime,
    lease: &Lease,
    record: &Record,
    trigger: &Trigger,
    firing: &Record,
) -> Result<Secret<Json>> {
    let mut input = runtime.open(firing)?.expose()[INPUT].clone();
    if let Some(held) = firing.system_part::<Queued>()?.event {
        // Making a trigger inactive must stop a flood that is already queued.
        ensure_active(record, trigger)?;
        let creator = creator(runtime, record, Lineage::default()).await?;
        admit_event(runtime, &creator, &record.project, &record.id, &held).await?;
        input["data"] = held.data;
        let shown = lease.write(runtime, |tx, firing| {
            // An input that is encrypted as a whole has no such member.
            tx.rewrite(&firing, |properties, system| {
                if let Some(data) = properties[INPUT].get_mut("data") {
                    // It is read again, since a purge may have come in between.
                    *data = system.get("event").map_or(Json::Null, |event| event["data"].clone());
                }
            })
        });
        shown.await?;
    }
    Ok(Secret::new(input))
}

/// Starts the trigger's target as its creator, and waits for the result unless the target is an eval.
async fn start_target(runtime: &Runtime, lease: &Lease, firing: Record) -> Result<Fired> {
    let record = runtime.get(&firing.project, "trigger", &firing.properties::<Firing>()?.trigger_id).await?;
    let trigger: Trigger = runtime.open_as(&record)?;
    let input = admitted_input(runtime, lease, &record, &trigger, &firing).await?;
    let lineage = Lineage {
        policy_ids: trigger.policy_id.iter().cloned().collect(),
        trigger_id: Some(record.id.clone()),
        causes: firing.system_part::<Queued>()?.causes,
        ..Lineage::default()
    };
    let caller = creator(runtime, &record, lineage).await?;
    let target = target(runtime, &record, &trigger).await?;
    let target_type = trigger.target_type;
    let input = input.expose();
    let fired = |result_id, started| Fired { target_type, result_id, started };
    match target_type {
        TargetType::Tool => {
            let output = call(runtime, &caller, &trigger, &firing, input).await?;
            Ok(fired(None, Started { status: "completed".to_owned(), output, error: Json::Null }))
        }
        // `sealed` lists the encrypted values of a record.
        _ if firing.doc.get("sealed").is_some() => Err(invalid_input(
            "The trigger's input holds a secret, which only a tool may receive: a model would see it, and a run would \
             store it. Put it in a `secret` resource and refer to it from the tool that needs it.",
        )),
        TargetType::Agent => {
            let messages =
                generation::read_messages(runtime, &caller, &firing.project, &messages(input)?).await?;
            let request =
                Request { messages, idempotency_key: Some(firing.id.clone()), ..Request::default() };
            let outcome = ask(runtime, &caller, &target, request).await?;
            let status = outcome.status().to_owned();
            let output = json!(outcome.content);
            Ok(fired(Some(outcome.generation_id), Started { status, output, error: Json::Null }))
        }
        TargetType::Eval => {
            let permit = authorise_work(runtime, &caller, evals::RUN, &target).await?;
            let id = Some(derived_id(&runtime.key, "evrun", &firing.id));
            let options = json!(firing.parse::<EvalOptions>(input)?);
            let run = evals::start(runtime, &caller, &target, id, options, permit).await?;
            let started = Started { output: Json::Null, error: Json::Null, ..run.system_part()? };
            Ok(fired(Some(run.object.id), started))
        }
        TargetType::Orchestration => {
            let permit = authorise_work(runtime, &caller, runs::START, &target).await?;
            check_schema(runtime, &target, input)?;
            // The id is derived from the firing, so a firing that is repeated after a crash finds its run.
            let id = derived_id(&runtime.key, "orch_run", &firing.id);
            let new = runs::NewRun { id, properties: json!({ "input": input }), parent: None, permit };
            let run = runs::start(runtime, &caller, &target, new).await?;
            let run = wait_for_work(runtime, &run, PATIENCE).await?.record;
            if runtime.stopping.is_triggered() {
                return Err(Error::wire(ErrorCode::ShuttingDown, "The server is shutting down."));
            }
            Ok(fired(Some(run.id.clone()), run.system_part()?))
        }
    }
}

/// Calls a tool. Its result is stored, so the secrets of the input are taken out of it.
async fn call(
    runtime: &Runtime,
    caller: &Caller,
    trigger: &Trigger,
    firing: &Record,
    input: &Json,
) -> Result<Json> {
    let opened = runtime.open(firing)?;
    let mut secrets = Redactor::new();
    for path in Vec::<Path>::deserialize(&firing.doc["sealed"]).unwrap_or_default() {
        crate::redaction::add_all(&mut secrets, path.get(opened.expose()).unwrap_or(&Json::Null));
    }
    let invocation = Invocation {
        action: trigger.action.clone(),
        input: input.clone(),
        idempotency_key: Some(firing.id.clone()),
    };
    let called = call_tool(runtime, caller, &firing.project, &trigger.target_id, invocation).await;
    let mut output = called.map_err(|error| error.redacted(&secrets))?;
    egress::redact(&secrets, &mut output);
    Ok(output)
}

/// The permission for reading an event's subject, and the subject's type as policies name it.
fn read_permission(resource_type: &str) -> Option<(String, &'static str)> {
    let type_name = match resource_type {
        "exception" => return Some(("exceptions:GetException".to_owned(), "exception")),
        "usage_threshold" => return Some(("usage:ListThresholds".to_owned(), "usage")),
        work::MESSAGE => "conversation",
        other => other,
    };
    let route = rest_routes().iter().find(|route| route.type_name == type_name)?;
    Some((route.permission(route.get), Platform::srn_type(&type_name.into())?))
}

/// Checks that the trigger's creator may read the event's subject, and counts the firing against the project's request
/// quota. The trigger's policy restricts actions, not which events it receives, so `creator` comes without that policy.
async fn admit_event(
    runtime: &Runtime,
    creator: &Caller,
    project: &ProjectId,
    trigger: &str,
    event: &HeldEvent,
) -> Result<()> {
    let HeldEvent { resource_type, resource_id, data } = event;
    // A message is authorised through its conversation.
    let id = if resource_type == work::MESSAGE { data["conversationId"].as_str() } else { None };
    let subject = runtime.record(id.unwrap_or(resource_id)).await?;
    let unknown = || Error::internal(format!("no permission covers events about a {resource_type}"));
    let (action, srn_type) = read_permission(resource_type).ok_or_else(unknown)?;
    let is_named =
        |subject: &Record| Platform::srn_type(&subject.type_name.as_str().into()) == Some(srn_type);
    // If the subject is deleted or is not a platform object, the permission is needed for its whole type.
    let may = match subject.filter(is_named) {
        Some(subject) => creator.may(&action, &subject),
        None => creator.may_any(&action, project, srn_type),
    };
    if !may {
        let message = format!(
            "The trigger acts as '{}', who needs {action} to be told of this event.",
            creator.actor()
        );
        return Err(Error::wire(ErrorCode::Forbidden, message));
    }
    usage::count_request(runtime, project.clone(), ActorId::from(trigger)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_gets_messages_else_the_message_else_the_json() {
        let user = |content: &str| json!([{ "role": "user", "content": content }]);
        assert_eq!(messages(&json!({ "messages": user("a"), "message": "b" })), Ok(user("a")));
        assert_eq!(messages(&json!({ "messages": [], "message": "b" })), Ok(user("b")));
        assert_eq!(messages(&json!({ "n": 1 })), Ok(user(r#"{"n":1}"#)));
        assert_eq!(messages(&json!({})).expect_err("empty").code, "TRIGGER_INPUT_INVALID");
    }
}
