//! `webhook_delivery`: one event for one webhook, and the attempts to send it. Only events create it.

use super::queued;
use crate::automation::events;
use crate::definition::{Act, Definition, Extra, PlatformType};
use crate::marks::copy_links;
use crate::route::{RestAction, RestRoute};
use crate::types::object;
use crate::view::representation;
use formwork_core_model::{Json, Kind, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct WebhookDelivery;

static ROUTE: RestRoute = RestRoute {
    type_name: "webhook_delivery",
    path: "/webhook-deliveries",
    id_param: "delivery_id",
    module: "webhooks",
    list: "ListWebhookDeliveries",
    get: "GetWebhookDelivery",
    list_filters: &["project_id", "webhook_id", "event_type", "status"],
    actions: &[RestAction::post("redeliver", "RedeliverWebhookDelivery").answering(202).reading()],
    ..RestRoute::USUAL
};

static EXTRAS: [Extra; 6] = [
    queued::SHOWN,
    Extra::new("status_code", "integer"),
    Extra::new("attempts", "integer"),
    Extra::new("last_attempt_at", "string"),
    Extra::new("next_attempt_at", "string"),
    Extra::new("response_body", "string"),
];

impl PlatformType for WebhookDelivery {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc).required();
        Definition {
            title: "webhook delivery",
            noun: "Webhook delivery",
            id_prefix: "wh_deliv",
            doc: "One event for one webhook, and the attempts to send it.",
            properties: vec![
                ("webhook_id", text("The webhook.").refers_to("webhook")),
                ("event_type", text("The name of the event.")),
                ("payload", object("The body that is sent.").required()),
            ],
            srn_type: "webhook",
            extra_fields: &EXTRAS,
            // Access policies address a delivery by the resource name (SRN) of its webhook.
            srn_parent: Some("webhook_id"),
            // Lists begin with the latest delivery.
            newest_first: true,
            is_queued: true,
            system_filters: &[queued::STATUS],
            ..Definition::usual(&ROUTE)
        }
    }

    /// Queues the same payload as a new delivery.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        representation(act.entry, &events::redeliver(tx, &act.object)?)
    }

    /// Indexes it under the generation whose content it repeats.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        copy_links(system)
    }
}
