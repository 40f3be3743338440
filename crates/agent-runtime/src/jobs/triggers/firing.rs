//! Carrying a firing out, as the creator of its trigger.

use crate::generation::{self, Request};
use crate::jobs::lease::Lease;
use crate::jobs::limits::abridged;
use crate::jobs::worker::attend;
use crate::jobs::{ask, call_tool, demand, derived_id, evals, runs};
use crate::tools::Invocation;
use crate::{Caller, Error, Lineage, Record, Result, Runtime, StoredCaller, egress};
use formwork_model::{Json, Path, WireCode};
use formwork_platform::records::iso;
use formwork_platform::work::queue;
use formwork_secret::Redactor;
use serde::Deserialize as _;
use serde_json::{Map, json};
use std::time::Duration;

/// A run that sleeps for longer counts as paused, which ends the firing.
const PATIENCE: Duration = Duration::from_secs(60);

/// What a target did.
struct Fired {
    result_id: Option<String>,
    status: Json,
    output: Json,
    /// Why the target failed, or null.
    error: Json,
}

fn invalid_input(message: impl Into<String>) -> Error {
    Error::new(400, "TRIGGER_INPUT_INVALID", message)
}

/// Refuses a firing that could only fail, before it is recorded. `given` is an object or null.
pub(super) async fn check(runtime: &Runtime, trigger: &Record, given: &Json) -> Result<()> {
    let properties = runtime.open(trigger)?;
    if properties.expose()["active"] == false {
        return Err(Error::wire(
            WireCode::TriggerNotActive,
            format!("Trigger '{}' is not active.", trigger.id),
        ));
    }
    creator(runtime, trigger).await?;
    let parts = [&properties.expose()["input"], given].into_iter().filter_map(Json::as_object);
    let input = Json::Object(parts.flat_map(Map::clone).collect());
    match trigger.text("target_type") {
        Some("agent") => messages(&input).map(drop),
        Some("orchestration") => check_schema(runtime, &target(runtime, trigger).await?, &input),
        _ => Ok(()),
    }
}

fn check_schema(runtime: &Runtime, orchestration: &Record, input: &Json) -> Result<()> {
    let checked = runs::check_input(runtime, orchestration, input);
    checked.map_err(|error| Error { meta: error.meta, ..invalid_input(error.message) })
}

async fn target(runtime: &Runtime, trigger: &Record) -> Result<Record> {
    let text = |name: &str| trigger.text(name).unwrap_or_default();
    runtime.get(&trigger.project, text("target_type"), text("target_id")).await
}

/// Whoever last set what the trigger does, within its policy.
async fn creator(runtime: &Runtime, trigger: &Record) -> Result<Caller> {
    let actor = trigger.system("created_by").as_str().unwrap_or_default();
    let policy = runtime.open(trigger)?.expose()["policy_id"].as_str().map(str::to_owned);
    let lineage = Lineage {
        policy_ids: policy.into_iter().collect(),
        trigger_id: Some(trigger.id.clone()),
        ..Lineage::default()
    };
    let stored = StoredCaller { actor: actor.into(), project: trigger.project.clone(), lineage };
    runtime.restore(&stored).await.map_err(|error| match error.status {
        401 => {
            let message = format!(
                "Trigger '{}' acts as '{actor}', who no longer exists or has no access. Recreate the trigger, or \
                 change its input, with the credential that it should use.",
                trigger.id
            );
            Error::new(409, "TRIGGER_CREATOR_UNAVAILABLE", message)
        }
        _ => error,
    })
}

/// What an agent is asked: `messages`, else `message`, else the whole input as JSON.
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
            properties["status"] = json!("running");
            system.entry("started_at").or_insert(json!(now));
        })
    });
    let firing = begun.await?;
    let trigger =
        runtime.get(&firing.project, "trigger", firing.text("trigger_id").unwrap_or_default()).await?;
    let (result, error) = match start_target(runtime, &trigger, &firing).await {
        Err(_) if runtime.stopping.is_triggered() => return lease.release(runtime).await,
        Err(error) => (Json::Null, error.to_json()),
        Ok(Fired { result_id, status, output, error }) => {
            let (target_type, output) = (trigger.get("target_type"), abridged(output));
            (
                json!({ "target_type": target_type, "result_id": result_id, "status": status, "output": output }),
                error,
            )
        }
    };
    lease
        .write(runtime, move |tx, firing| {
            queue::remove(tx.raw, &firing.id)?;
            let now = iso(tx.now()?);
            let ended = tx.rewrite(&firing, |properties, system| {
                properties["status"] = json!(if error.is_null() { "succeeded" } else { "failed" });
                system.insert("result".to_owned(), result);
                system.insert("error".to_owned(), error);
                system.insert("completed_at".to_owned(), json!(now));
            });
            ended.map(drop)
        })
        .await
}

async fn start_target(runtime: &Runtime, trigger: &Record, firing: &Record) -> Result<Fired> {
    let caller = creator(runtime, trigger).await?;
    let target = target(runtime, trigger).await?;
    if target.type_name == "tool" {
        return call(runtime, &caller, trigger, firing).await;
    }
    if firing.doc.get("sealed").is_some() {
        return Err(invalid_input(
            "The trigger's input holds a secret, which only a tool may receive: a model would see it, and a run would \
             store it. Put it in a `secret` resource and refer to it from the tool that needs it.",
        ));
    }
    let input = firing.get("input");
    match &*target.type_name {
        "agent" => {
            let messages =
                generation::read_messages(runtime, &caller, &firing.project, &messages(input)?).await?;
            let request =
                Request { messages, idempotency_key: Some(firing.id.clone()), ..Request::default() };
            let outcome = ask(runtime, &caller, &target, request).await?;
            let (status, output) = (json!(outcome.status()), json!(outcome.content));
            Ok(Fired { result_id: Some(outcome.generation_id), status, output, error: Json::Null })
        }
        "eval" => {
            let permit = demand(runtime, &caller, evals::RUN, &target).await?;
            let id = Some(derived_id(&runtime.key, "evrun", &firing.id));
            let options = json!({ "agent_version": input["agent_version"], "baseline_run_id": input["baseline_run_id"] });
            let run = evals::start(runtime, &caller, &target, (id, options), permit).await?;
            let status = run.system("status").clone();
            Ok(Fired { result_id: Some(run.object.id), status, output: Json::Null, error: Json::Null })
        }
        _ => {
            let permit = demand(runtime, &caller, runs::START, &target).await?;
            check_schema(runtime, &target, input)?;
            let id = derived_id(&runtime.key, "orch_run", &firing.id);
            let new = runs::NewRun { id, properties: json!({ "input": input }), parent: None, permit };
            let run = runs::start(runtime, &caller, &target, new).await?;
            let run = attend(runtime, &run, PATIENCE).await?.record;
            if runtime.stopping.is_triggered() {
                return Err(Error::wire(WireCode::ShuttingDown, "The server is shutting down."));
            }
            let [status, output, error] = ["status", "output", "error"].map(|name| run.system(name).clone());
            Ok(Fired { result_id: Some(run.object.id), status, output, error })
        }
    }
}

/// Calls a tool. Its result is stored, so the secrets of the input are taken out of it.
async fn call(runtime: &Runtime, caller: &Caller, trigger: &Record, firing: &Record) -> Result<Fired> {
    let opened = runtime.open(firing)?;
    let mut secrets = Redactor::new();
    for path in Vec::<Path>::deserialize(&firing.doc["sealed"]).unwrap_or_default() {
        secrets.add_json(path.get(opened.expose()).unwrap_or(&Json::Null));
    }
    let invocation = Invocation {
        action: trigger.text("action").map(str::to_owned),
        input: opened.expose()["input"].clone(),
        idempotency_key: Some(firing.id.clone()),
    };
    let tool = (&firing.project, trigger.text("target_id").unwrap_or_default());
    let mut output =
        call_tool(runtime, caller, tool, invocation).await.map_err(|error| error.redacted(&secrets))?;
    egress::redact(&secrets, &mut output);
    Ok(Fired { result_id: None, status: json!("completed"), output, error: Json::Null })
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
