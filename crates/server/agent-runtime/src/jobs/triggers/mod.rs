//! Fires triggers from API requests, signed webhook requests and schedules.
//!
//! The platform creates the firings for events, and [`firing`] runs them all.

mod firing;
mod types;

pub(super) use firing::carry_out;

use super::lease::Lease;
use super::worker::wait_for_work;
use super::{derived_id, schema, set, signature};
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{ActorId, ErrorCode, Json};
use formwork_platform::records;
use formwork_platform::work::queue::{self, Kind};
use formwork_platform::work::{self, NewFiring};
use serde::Deserialize;
use serde_json::{Map, json};
use std::sync::Arc;
use std::time::Duration;
use types::{Firing, TriggerState};

const FIRE: &str = "triggers:FireTrigger";
/// The largest body of an inbound request.
const LARGEST: usize = 1 << 20;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new(Method::POST, "/triggers/{trigger_id}/fire", "fireTrigger", "Fire a trigger", fire)
            .permission(FIRE)
            .body(&[
                ("input", "object", "The input, which overrides the trigger's own."),
                ("wait", "boolean", "Whether to answer only when the firing has ended (default: true)."),
            ])
            .answers_with(202, Some(schema("TriggerFiring")))
            .refuses(&[409])
            .patient(),
        Route::new(
            Method::POST,
            "/hooks/triggers/{trigger_id}",
            "receiveTriggerHook",
            "Fire a webhook trigger with a signed request",
            receive,
        )
        .answers(202)
        .refuses(&[409, 413])
        .for_strangers(),
    ]
}

/// Creates a firing of the trigger, and queues it.
fn enqueue(tx: &mut Tx<'_>, trigger: &Record, firing: &NewFiring<'_>) -> Result<Record> {
    let object = firing.record(tx.raw, tx.env, trigger)?;
    queue::push(tx.raw, Kind::Firing, &object.id)?;
    Ok(Record { object, project: trigger.project.clone() })
}

/// Handles `POST /triggers/{id}/fire`. By default it waits for the firing to end.
async fn fire(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    #[derive(Deserialize)]
    struct Body {
        input: Option<Map<String, Json>>,
        wait: Option<bool>,
    }
    let (caller, trigger, permit) = call.authorise(&runtime, FIRE, "trigger").await?;
    if let Some(first) = &caller.lineage.trigger_id {
        let message = format!("Work that trigger '{first}' started cannot fire a trigger.");
        return Err(Error::new(Code::TriggerRecursionForbidden, message));
    }
    let Body { input, wait } = call.body()?;
    let input = input.map_or(Json::Null, Json::Object);
    let wait = wait.unwrap_or(true);
    firing::check(&runtime, &trigger, &input).await?;
    let actor = caller.actor().clone();
    let queued = runtime.write(move |tx| {
        let trigger = tx.get(&trigger.project, "trigger", &trigger.id)?;
        tx.audit(permit)?;
        // A request that waits runs the firing itself, so the worker need not be woken.
        if !wait {
            tx.wake();
        }
        enqueue(tx, &trigger, &NewFiring { id: None, source: "manual", input: &input, fired_by: &actor })
    });
    let mut firing = queued.await?;
    if wait {
        firing = wait_for_work(&runtime, &firing, Duration::MAX).await?.record;
    }
    Ok(Reply::Json(202, firing.shown()?))
}

/// Records one firing for a schedule that is due, however many times it missed, and moves it to its next time.
pub(super) async fn fire_scheduled(runtime: &Runtime, lease: &Lease) -> Result<()> {
    lease
        .write(runtime, |tx, trigger| {
            let input = &Json::Null;
            let fired_by = &ActorId::from(&*trigger.id);
            match enqueue(tx, &trigger, &NewFiring { id: None, source: "schedule", input, fired_by }) {
                // A refusal wrote nothing, and would be the same at every new attempt.
                Err(error) if error.status < 500 => {
                    tracing::warn!(trigger = trigger.id, %error, "a schedule cannot fire");
                }
                other => drop(other?),
            }
            tx.wake();
            Ok(work::reschedule(tx.raw, tx.env.key, &trigger)?)
        })
        .await
}

/// Handles an inbound webhook request, which is authenticated by its signature instead of a token.
async fn receive(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let found = runtime.record(call.id(0)).await?;
    // The `type` of a trigger is never encrypted.
    let trigger = found.filter(|found| found.type_name == "trigger" && found.text("type") == Some("webhook"));
    let trigger = trigger.ok_or_else(|| Error::not_found("trigger", call.id(0)))?;
    if call.request.raw.len() > LARGEST {
        return Err(Error::new(Code::PayloadTooLarge, format!("The body may have at most {LARGEST} bytes")));
    }
    let timed = verify(&runtime, &trigger, &call)?;
    let input = input_of(&call.request.raw)?;
    firing::check(&runtime, &trigger, &input).await?;
    // A timestamped signature determines the firing's id, so a replayed request finds the earlier firing.
    let id = timed.map(|signed| derived_id(&runtime.key, "trg_fire", &format!("{}:{signed}", trigger.id)));
    let queued = runtime.write(move |tx| {
        let sealed = trigger.system_part::<TriggerState>()?.signing_secret;
        let mut trigger = tx.get(&trigger.project, "trigger", &trigger.id)?;
        if let Some(id) = &id {
            if let Some(earlier) = tx.find(&trigger.project, "trigger_firing", id)? {
                return Ok(earlier);
            }
            // Remember that the sender uses timestamps with this secret. `verify` then refuses plain signatures.
            if trigger.system_part::<TriggerState>()?.timed_signatures_of != sealed {
                trigger = set(
                    tx,
                    &trigger,
                    json!(TriggerState { timed_signatures_of: sealed, ..TriggerState::default() }),
                )?;
            }
        }
        tx.wake();
        let fired_by = &ActorId::from(&*trigger.id);
        enqueue(tx, &trigger, &NewFiring { id: id.as_deref(), source: "webhook", input: &input, fired_by })
    });
    let firing = queued.await?;
    let Firing { trigger_id, status } = firing.properties()?;
    Ok(Reply::Json(202, json!({ "firing_id": firing.id, "trigger_id": trigger_id, "status": status })))
}

/// Verifies the signature of a request, and returns it if it is timestamped. A plain signature can be replayed, so it
/// is refused once the sender has used a timestamped one with the current secret.
fn verify<'c>(runtime: &Runtime, trigger: &Record, call: &'c Call) -> Result<Option<&'c str>> {
    let header = |name: &str| call.request.headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let refused = |message: String| Err(Error::wire(ErrorCode::Unauthorized, message));
    let body = &*call.request.raw;
    let seconds = runtime.now().0 / 1000;
    let secret = records::signing_secret(&runtime.key, trigger);
    match (secret, header(signature::TIMED), header(signature::PLAIN)) {
        (Some(secret), Some(given), _) if signature::is_timed(&secret, given, seconds, body) => {
            Ok(Some(given))
        }
        (Some(secret), None, Some(given)) if signature::is_plain(&secret, given, body) => {
            let kept: TriggerState = trigger.system_part()?;
            if kept.timed_signatures_of == kept.signing_secret {
                return refused(format!(
                    "This trigger requires {} until its secret is rotated",
                    signature::TIMED
                ));
            }
            Ok(None)
        }
        _ => refused(format!(
            "The signature is missing, wrong or older than five minutes. Send {} or {}.",
            signature::TIMED,
            signature::PLAIN
        )),
    }
}

/// The input that a body gives: an object as it is, any other JSON as `{payload}`, and none for an empty body.
fn input_of(body: &[u8]) -> Result<Json> {
    if body.trim_ascii().is_empty() {
        return Ok(Json::Null);
    }
    match serde_json::from_slice::<Json>(body) {
        Ok(value) if formwork_model::depth(&value) >= super::limits::DEEPEST => {
            Err(Error::invalid("The body is nested too deeply"))
        }
        Ok(object @ Json::Object(_)) => Ok(object),
        Ok(other) => Ok(json!({ "payload": other })),
        Err(error) => Err(Error::invalid(format!("The body is not valid JSON: {error}"))),
    }
}
