//! Sending webhook deliveries.

use super::lease::{Lease, after};
use super::{limits, set, signature, slack};
use crate::egress::Outbound;
use crate::{Error, Record, Result, Runtime, Tx};
use formwork_http::{Method, Url};
use formwork_model::Json;
use formwork_platform::records::{self, iso};
use formwork_platform::work::notifications::{PrivateBody, private_body};
use formwork_platform::work::queue::{self, Kind};
use formwork_secret::Redactor;
use serde_json::json;
use std::time::Duration;

/// The pauses between attempts. There is one attempt more than there are pauses.
const PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];
/// The variable with which tests replace each pause, in milliseconds.
const TEST_PAUSE: &str = "FORMWORK_TEST_WEBHOOK_PAUSE_MS";
/// The variable with the address for links to the console.
const PUBLIC_URL: &str = "FORMWORK_PUBLIC_URL";
const TIMEOUT: Duration = Duration::from_secs(10);
/// How many characters of a response are stored.
const KEPT: usize = 2000;
/// How many bytes are read: enough that a secret which begins in the stored part is seen whole.
const READ: usize = 64 << 10;

/// Makes one attempt and stores its outcome. If the process dies in between, the attempt is made again.
pub(super) async fn attempt(runtime: &Runtime, lease: &Lease, delivery: Record) -> Result<()> {
    let webhook = delivery.text("webhook_id").unwrap_or_default();
    let Some(webhook) = runtime.reader.object(webhook).await?.and_then(Record::of) else {
        // It was deleted while the end of an operation was being stored, so this delivery did not go with it.
        let discard = |tx: &mut Tx<'_>, delivery: Record| {
            queue::remove(tx.raw, &delivery.id)?;
            Ok(tx.raw.delete(&delivery.id).map(drop)?)
        };
        return lease.write(runtime, discard).await;
    };
    let (status_code, body, may_pass_later) = match send(runtime, &webhook, &delivery).await {
        Ok((status, body)) => (Some(status), body, true),
        Err(error) => (None, error.to_string(), error.transient),
    };
    let test_pause =
        runtime.variable(TEST_PAUSE).and_then(|text| text.parse().ok()).map(Duration::from_millis);
    lease
        .write(runtime, move |tx, delivery| {
            let (now, made) = (tx.now()?, delivery.system("attempts").as_u64().unwrap_or(0));
            let succeeded = status_code.is_some_and(|status| (200..300).contains(&status));
            let pause = usize::try_from(made).ok().and_then(|made| PAUSES.get(made));
            let next = pause
                .filter(|_| may_pass_later && !succeeded)
                .map(|pause| after(now, test_pause.unwrap_or(*pause)));
            match next {
                Some(due) => queue::put(tx.raw, Kind::Delivery, &delivery.id, due)?,
                None => queue::remove(tx.raw, &delivery.id)?,
            }
            let status = match (succeeded, next) {
                (true, _) => "success",
                (false, Some(_)) => "pending",
                (false, None) => "failed",
            };
            let outcome = json!({
                "status": status,
                "status_code": status_code,
                "attempts": made + 1,
                "last_attempt_at": iso(now),
                "next_attempt_at": next.map(iso),
                "response_body": limits::cut(&body, KEPT),
            });
            set(tx, &delivery, outcome).map(drop)
        })
        .await
}

/// The status and the start of the body of the receiver's response, without the webhook's secrets.
async fn send(runtime: &Runtime, webhook: &Record, delivery: &Record) -> Result<(u16, String)> {
    let properties = runtime.open(webhook)?;
    if properties.expose()["active"] == false {
        return Err(Error::new(409, "WEBHOOK_NOT_ACTIVE", "The webhook is not active, so nothing was sent"));
    }
    let secret = records::signing_secret(&runtime.key, webhook).ok_or_else(|| {
        let message = "The signing secret cannot be decrypted. Run `formwork rotate-webhook-secret`.";
        Error::wire(formwork_model::WireCode::SecretNotDecryptable, message)
    })?;
    let url = properties.expose()["url"].as_str().and_then(|url| Url::parse(url).ok());
    let url = url.ok_or_else(|| Error::invalid("The webhook's `url` is not a valid URL"))?;
    let mut secrets = Redactor::new();
    secrets.add(&secret);
    let url_is_secret = webhook.text("url").is_none();
    if url_is_secret {
        // A receiver may quote any part of it.
        let parts = url.as_str().split(['/', '?', '&', '=', '@', ':', '#']).chain([url.as_str()]);
        secrets.add_json(&parts.collect::<Json>());
    }
    let (payload, is_private) = match private_body(webhook, delivery) {
        PrivateBody::None => (delivery.get("payload"), false),
        PrivateBody::Is(body) => (body, true),
        PrivateBody::Withheld => {
            let message = "Someone else has changed the webhook since this event, so nothing was sent";
            return Err(Error::wire(formwork_model::WireCode::Forbidden, message));
        }
    };
    let message = (properties.expose()["format"] == "slack")
        .then(|| slack::message(payload, is_private, runtime.variable(PUBLIC_URL).as_deref()));
    let request = Outbound::new(Method::POST, url).json(message.as_ref().unwrap_or(payload));
    let body = request.body.clone();
    let request = request
        .header("X-Soat-Event", delivery.text("event_type").unwrap_or_default())?
        .header("X-Soat-Delivery", &delivery.id)?
        .header("Idempotency-Key", &delivery.id)?
        .header(signature::TIMED, &signature::timed(&secret, runtime.now().0 / 1000, &body))?
        .header(signature::PLAIN, &signature::plain(&secret, &body))?;
    // A redirect would drop the body or the signature, and its 200 would hide that the event was lost.
    let request = Outbound { timeout: TIMEOUT, follows_redirects: false, ..request };
    let mut answer = runtime.egress.open(request).await.map_err(|error| error.redacted(&secrets))?;
    if is_private {
        // The response may quote the body, which those who read deliveries must not see.
        return Ok((answer.status.as_u16(), String::new()));
    }
    let mut read = Vec::new();
    // The status decides; a body that breaks off changes nothing.
    while read.len() < READ
        && let Ok(Some(piece)) = answer.next().await
    {
        read.extend_from_slice(&piece);
    }
    Ok((answer.status.as_u16(), secrets.redact(&String::from_utf8_lossy(&read)).into_owned()))
}
