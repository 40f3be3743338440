//! `webhook`: a URL that receives signed events.

use super::{event_pattern_problem, url_problem, webhook_url};
use crate::automation::{audit_cursor, names, queue, subscriber};
use crate::definition::{Act, Definition, DependentRule, Dependents, Extra, PlatformType, WriteContext};
use crate::findings::Findings;
use crate::node::Node;
use crate::pause;
use crate::route::{RestAction, RestRoute, UpdateMode};
use crate::signing;
use formwork_core_model::{ErrorCode, ImmutableRule, Json, Kind, Path, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::json;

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

static DEPENDENTS: [Dependents; 1] =
    [Dependents { type_name: "webhook_delivery", fields: &["webhook_id"], rule: DependentRule::Cascade }];

static EXTRAS: [Extra; 2] = [
    Extra::new("paused", "boolean").never_null().computed(|system| pause::is_paused(system).into()),
    Extra::new(pause::PAUSED_EVENTS, "array")
        .never_null()
        .computed(|system| system.get(pause::PAUSED_EVENTS).cloned().unwrap_or(json!([]))),
];

impl PlatformType for Webhook {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc);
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
                    PropertySchema::new(Kind::Array, "Which events: `*`, `agents.*`, or exact names.")
                        .required()
                        .shaped(super::texts()),
                ),
                (
                    "format",
                    text("The form of the body; `json` if not set.")
                        .one_of(&["json", "slack", "github", "gitlab"])
                        .nullable(),
                ),
            ],
            // Nothing of it is fixed, so the rule never applies.
            on_immutable: ImmutableRule::Replace,
            srn_type: "webhook",
            dependents: &DEPENDENTS,
            route: &ROUTE,
        }
    }

    /// Adds `active` and `policy_id`, which the REST API accepts and templates cannot declare.
    fn rest_properties(&self) -> Vec<(&'static str, PropertySchema)> {
        let active = PropertySchema::new(Kind::Boolean, "Whether events are sent.").default(true);
        let policy = PropertySchema::new(Kind::String, "The policy that filters its events.");
        vec![("active", active), ("policy_id", policy.nullable().refers_to("policy"))]
    }

    /// Has the URL stored encrypted if it is a credential, as that of a Slack webhook is.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        if webhook_url::is_secret(properties) { vec![Path::of(["url"])] } else { Vec::new() }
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

    /// Removes the deleted webhook's audit feed from the work queue.
    fn clean_up_after_delete(&self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
        queue::remove(tx, &object.id)
    }

    /// The read-only fields that REST responses add to the properties.
    fn list_extra_fields(&self) -> &'static [Extra] {
        &EXTRAS
    }

    /// Checks the URL and the event patterns.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        if let Some(problem) = properties.member("url").and_then(url_problem) {
            findings.error(ErrorCode::InvalidValue, Path::of(["url"]), format!("`url` {problem}"));
        }
        if let Some(example) = webhook_url::expected_form(properties) {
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
