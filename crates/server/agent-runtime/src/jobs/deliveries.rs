//! Sends webhook deliveries, and schedules their retries. A delivery is the record of one event for one webhook. The
//! worker holds a lease, an exclusive claim on the delivery, while it sends.

use super::commit_status::Forge;
use super::lease::{Lease, after};
use super::{limits, set, signature, slack};
use crate::egress::Outbound;
use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_http::{Method, Url};
use formwork_model::Json;
use formwork_platform::records::{self, iso};
use formwork_platform::work::notifications::{PrivateBody, private_body};
use formwork_platform::work::queue::{self, Kind};
use formwork_secret::Redactor;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;

/// The pauses between attempts, in seconds: about twelve hours in all. There is one attempt more than there are pauses.
const PAUSES: [u64; 11] = [1, 2, 10, 60, 300, 900, 1800, 3600, 7200, 14_400, 14_400];
/// The variable with which tests replace each pause, in milliseconds.
const TEST_PAUSE: &str = "FORMWORK_TEST_WEBHOOK_PAUSE_MS";
/// The variable with the address for links to the console.
const PUBLIC_URL: &str = "FORMWORK_PUBLIC_URL";
/// The time that a receiver has to respond.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// How many characters of a response are stored.
const MAX_STORED_CHARS: usize = 2000;
/// How many bytes are read: enough that a secret which begins in the stored part is seen whole.
const MAX_READ_BYTES: usize = 64 << 10;

/// The properties of a delivery.
#[derive(Deserialize)]
struct Delivery {
    webhook_id: String,
    event_type: String,
    payload: Json,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    #[default]
    Pending,
    Success,
    Failed,
}

/// The system part of a delivery.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Attempts {
    status: Status,
    status_code: Option<u16>,
    #[serde(rename = "attempts")]
    count: usize,
    last_attempt_at: Option<String>,
    next_attempt_at: Option<String>,
    response_body: String,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Format {
    Json,
    Slack,
    Github,
    Gitlab,
}

/// The properties of a webhook, without its URL.
#[derive(Deserialize)]
struct Webhook {
    active: Option<bool>,
    format: Option<Format>,
}

/// The URL of a webhook, from its decrypted properties.
#[derive(Deserialize)]
struct Address {
    url: String,
}

/// Makes one attempt and stores its outcome. If the process dies in between, the attempt is made again.
pub(super) async fn attempt(
    runtime: &Runtime,
    lease: &Lease,
    delivery: Record,
    timeout: Duration,
) -> Result<()> {
    let properties: Delivery = delivery.properties()?;
    let Some(webhook) = runtime.record(&properties.webhook_id).await? else {
        // The webhook was deleted while an operation was storing this delivery, so the delivery was left behind.
        let discard = |tx: &mut Tx<'_>, delivery: Record| {
            queue::remove(tx.raw, &delivery.id)?;
            Ok(tx.raw.delete(&delivery.id).map(drop)?)
        };
        return lease.write(runtime, discard).await;
    };
    // Any HTTP status can be retried. An error without a response is retried only if it is transient.
    let (status_code, body, is_retryable) =
        match send(runtime, &webhook, &delivery, &properties, timeout).await {
            Ok((status, body)) => (Some(status), body, true),
            Err(error) => (None, error.to_string(), error.transient),
        };
    let test_pause =
        runtime.variable(TEST_PAUSE).and_then(|text| text.parse().ok()).map(Duration::from_millis);
    lease
        .write(runtime, move |tx, delivery| {
            let now = tx.now()?;
            let made = delivery.system_part::<Attempts>()?.count;
            let succeeded = status_code.is_some_and(|status| (200..300).contains(&status));
            let retry_pause = if is_retryable && !succeeded { PAUSES.get(made) } else { None };
            let next = retry_pause.map(|pause| after(now, test_pause.unwrap_or(Duration::from_secs(*pause))));
            match next {
                Some(due) => queue::put(tx.raw, Kind::DeliveryRetry, &delivery.id, due)?,
                None => queue::remove(tx.raw, &delivery.id)?,
            }
            let status = match (succeeded, next) {
                (true, _) => Status::Success,
                (false, Some(_)) => Status::Pending,
                (false, None) => Status::Failed,
            };
            let outcome = json!(Attempts {
                status,
                status_code,
                count: made + 1,
                last_attempt_at: Some(iso(now)),
                next_attempt_at: next.map(iso),
                response_body: limits::cut(&body, MAX_STORED_CHARS).to_owned(),
            });
            set(tx, &delivery, outcome).map(drop)
        })
        .await
}

/// Signs and posts a delivery. Returns the response's status and the start of its body, with secrets redacted.
async fn send(
    runtime: &Runtime,
    webhook: &Record,
    delivery: &Record,
    event: &Delivery,
    timeout: Duration,
) -> Result<(u16, String)> {
    let opened = runtime.open(webhook)?;
    let Webhook { active, format } = webhook.parse(opened.expose())?;
    if active == Some(false) {
        return Err(Error::new(Code::WebhookNotActive, "The webhook is not active, so nothing was sent"));
    }
    let secret = records::signing_secret(&runtime.key, webhook).ok_or_else(|| {
        let message = "The signing secret cannot be decrypted. Run `formwork rotate-webhook-secret`.";
        Error::wire(formwork_model::ErrorCode::SecretNotDecryptable, message)
    })?;
    let url = Url::parse(&webhook.parse::<Address>(opened.expose())?.url).ok();
    let url = url.ok_or_else(|| Error::invalid("The webhook's `url` is not a valid URL"))?;
    let mut secrets = Redactor::new();
    secrets.add(&secret);
    if !records::shown(webhook)?["url"].is_string() {
        // The URL is a secret, and the receiver's response may quote any part of it.
        crate::redaction::add_all(&mut secrets, &Json::from(url.as_str()));
    }
    // Some events have a private body, which is sent in place of the payload that readers of deliveries see.
    let (payload, is_private) = match private_body(webhook, delivery) {
        PrivateBody::None => (&event.payload, false),
        PrivateBody::Is(body) => (body, true),
        PrivateBody::Withheld => {
            let message = "Someone else has changed the webhook since this event, so nothing was sent";
            return Err(Error::wire(formwork_model::ErrorCode::Forbidden, message));
        }
    };
    let forge = match format {
        Some(Format::Github) => Some(Forge::GitHub),
        Some(Format::Gitlab) => Some(Forge::GitLab),
        _ => None,
    };
    if let Some(forge) = forge {
        // Anyone can emit an event with a review's name, but only the server's own has a private body.
        let event = if is_private { payload } else { &Json::Null };
        return forge
            .update_status(runtime, url, event, timeout)
            .await
            .map_err(|error| error.redacted(&secrets));
    }
    let message = (format == Some(Format::Slack))
        .then(|| slack::message(payload, is_private, runtime.variable(PUBLIC_URL).as_deref()));
    let request = Outbound::new(Method::POST, url).json(message.as_ref().unwrap_or(payload));
    let body = request.body.clone();
    let request = request
        .header("X-Soat-Event", &event.event_type)?
        .header("X-Soat-Delivery", &delivery.id)?
        .header("Idempotency-Key", &delivery.id)?
        .header(signature::TIMED, &signature::timed(&secret, runtime.now().0 / 1000, &body))?
        .header(signature::PLAIN, &signature::plain(&secret, &body))?;
    // A redirect would drop the body or the signature, and its 200 would hide that the event was lost.
    let request = Outbound { timeout, follows_redirects: false, ..request };
    let mut answer = runtime.egress.open(request).await.map_err(|error| error.redacted(&secrets))?;
    if is_private {
        // The response may quote the body, which those who read deliveries must not see.
        return Ok((answer.status.as_u16(), String::new()));
    }
    let mut read = Vec::new();
    // The status decides; a body that breaks off changes nothing.
    while read.len() < MAX_READ_BYTES
        && let Ok(Some(piece)) = answer.next().await
    {
        read.extend_from_slice(&piece);
    }
    Ok((answer.status.as_u16(), secrets.redact(&String::from_utf8_lossy(&read)).into_owned()))
}
