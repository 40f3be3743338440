//! `webhook`: a URL that receives signed events.

use super::{event_pattern_problem, url_problem};
use crate::automation::{audit_cursor, names, subscriber};
use crate::definition::{Act, Definition, Dependents, Extra, PlatformType, WriteContext};
use crate::findings::Findings;
use crate::node::Node;
use crate::pause;
use crate::route::{RestAction, RestRoute, UpdateMode};
use crate::signing;
use crate::types::{array, boolean, text};
use formwork_core_model::{ErrorCode, Json, Path};
use formwork_store_core::{DomainError, DomainTx};
use serde_json::json;

/// The shortest part of a path that is taken for a token.
const SHORTEST_TOKEN: usize = 20;

pub(crate) struct Webhook;

static ROUTE: RestRoute = RestRoute {
    type_name: "webhook",
    path: "/webhooks",
    id_param: "webhook_id",
    module: "webhooks",
    create: Some("CreateWebhook"),
    list: "ListWebhooks",
    get: "GetWebhook",
    update: Some("UpdateWebhook"),
    delete: Some("DeleteWebhook"),
    update_modes: &[UpdateMode::Put],
    actions: &[
        RestAction::reveal("secret", "GetWebhookSecret"),
        RestAction::post("rotate-secret", "RotateWebhookSecret"),
    ],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("webhook_delivery", &["webhook_id"])];

static EXTRAS: [Extra; 2] = [
    Extra::new("paused", "boolean").never_null().computed(|system| pause::is_paused(system).into()),
    Extra::new(pause::PAUSED_EVENTS, "array")
        .never_null()
        .computed(|system| system.get(pause::PAUSED_EVENTS).cloned().unwrap_or(json!([]))),
];

impl PlatformType for Webhook {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let active = boolean("Whether events are sent.").default(true);
        let policy = text("The policy that filters its events.");
        Definition {
            title: "webhook",
            noun: "Webhook",
            id_prefix: "wh",
            doc: "Where events are sent, signed with a secret of its own.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("description", text("Its purpose.").nullable()),
                ("url", text("Where events are sent.").required()),
                (
                    "events",
                    array("Which events: `*`, `agents.*`, or exact names.").required().shaped(super::texts()),
                ),
                (
                    "format",
                    text("The form of the body; `json` if not set.")
                        .one_of(&["json", "slack", "github", "gitlab"])
                        .nullable(),
                ),
            ],
            srn_type: "webhook",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // Adds `active` and `policy_id`, which the REST API accepts and templates cannot declare.
            rest_properties: vec![("active", active), ("policy_id", policy.nullable().refers_to("policy"))],
            // Its audit feed is in the work queue.
            is_queued: true,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Has the URL stored encrypted if it is a credential, as that of a Slack webhook is.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        if has_secret_url(properties) { vec![Path::of(["url"])] } else { Vec::new() }
    }

    /// Every webhook gets a generated signing secret.
    fn needs_signing_secret(&self) -> Option<fn(&Json) -> bool> {
        Some(|_| true)
    }

    /// Reads or rotates the signing secret.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        match act.operation {
            "GetWebhookSecret" => signing::read(&act),
            _ => signing::rotate(tx, &act),
        }
    }

    /// Records whose permissions decide what the webhook receives, and starts or ends its feed of audit entries.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        subscriber::note_subscriber(context);
        audit_cursor::update_feed(tx, context.id, context.after, context.system)
    }

    /// Checks the URL and the event patterns.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        if let Some(problem) = properties.member("url").and_then(url_problem) {
            findings.error(ErrorCode::InvalidValue, Path::of(["url"]), format!("`url` {problem}"));
        }
        if let Some(example) = expected_url(properties) {
            let message = format!(
                "with this `format`, `url` must have a token and name one repository, as in `{example}`"
            );
            findings.error(ErrorCode::InvalidValue, Path::of(["url"]), message);
        }
        let Some(events) = properties.member("events").filter(|events| events.is_array()) else { return };
        let at = Path::of(["events"]);
        if events.items().is_empty() {
            findings.error(ErrorCode::InvalidValue, at.clone(), "`events` must name at least one event");
        }
        for (index, event) in events.items().into_iter().enumerate() {
            let path = at.index(index);
            if let Some(problem) = event_pattern_problem(event) {
                findings.error(ErrorCode::InvalidValue, path.clone(), format!("`{path}` {problem}"));
            } else if event.text().is_some_and(names::is_misspelt) {
                let message =
                    format!("`{path}` matches no event. Choose from {}", names::OF_STACKS.join(", "));
                findings.error(ErrorCode::InvalidValue, path, message);
            }
        }
    }
}

/// Whether the URL of a webhook is a secret: whoever knows it can post to the receiver.
/// A whole reference or parameter says that for itself.
fn has_secret_url(webhook: Node<'_>) -> bool {
    let Some(url) = webhook.member("url") else { return false };
    let text = url.known_text();
    if url.is_expression() && !url.is_formula() && text.is_none() {
        return false;
    }
    // A format that is not known yet may be Slack's.
    let may_be_slack = webhook.member("format").is_some_and(|format| format.text() != Some("json"));
    may_be_slack || text.is_some_and(|text| has_credential(&text))
}

/// An example of the URL that a webhook for commit statuses needs, if its own does not have that form.
fn expected_url(webhook: Node<'_>) -> Option<&'static str> {
    let (route, example) = match webhook.member("format")?.text()? {
        "github" => ("/repos/", "https://token:TOKEN@api.github.com/repos/OWNER/NAME"),
        "gitlab" => ("/projects/", "https://token:TOKEN@gitlab.com/api/v4/projects/GROUP%2FNAME"),
        _ => return None,
    };
    let url = webhook.member("url")?;
    let (_, rest) = url.text()?.split_once("://")?;
    let is_complete = rest.split_once('@').is_some_and(|(credential, address)| {
        credential.split_once(':').is_some_and(|(_, token)| !token.is_empty()) && address.contains(route)
    });
    (!is_complete).then_some(example)
}

/// Whether a URL has a user, a query, the host of a service for incoming hooks, or a token in its path.
fn has_credential(url: &str) -> bool {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let host = authority.to_ascii_lowercase();
    let is_of_service =
        ["hooks.slack.com", "hooks.slack-gov.com", "hooks.zapier.com"].contains(&host.as_str());
    authority.contains('@') || rest.contains('?') || is_of_service || path.split('/').any(is_token)
}

/// Whether a part of a path looks random. Words in one case, such as `deployment-notifications`, do not.
fn is_token(segment: &str) -> bool {
    let has = |class: fn(&u8) -> bool| segment.as_bytes().iter().any(class);
    segment.len() >= SHORTEST_TOKEN
        && (has(u8::is_ascii_digit) || (has(u8::is_ascii_lowercase) && has(u8::is_ascii_uppercase)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_url_is_secret_for_slack_and_where_it_carries_a_credential() {
        for (url, format, expected) in [
            ("https://chat.example/a", Some("slack"), true),
            ("https://hooks.slack.com/services/T0/B0/x", None, true),
            ("https://ada:pw@example.com/events", None, true),
            ("https://example.com/events?token=t", Some("json"), true),
            ("https://discord.com/api/webhooks/1/aBcDeFgHiJkLmNoPqRsTuVwX", None, true),
            ("https://example.com/3f2a9c1e-7b4d-4e0a-9c55-0d1e2f3a4b5c", None, true),
            ("https://hooks.example.com/v1/deployment-notifications", Some("json"), false),
            ("http://127.0.0.1:8787", None, false),
        ] {
            assert_eq!(
                has_secret_url(Node::Plain(&json!({ "url": url, "format": format }))),
                expected,
                "{url}"
            );
        }
    }
}
