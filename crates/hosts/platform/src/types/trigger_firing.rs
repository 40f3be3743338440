//! `trigger_firing`: the record that a trigger was fired, with its input and its result.

use crate::automation::firings::{self, NewFiring};
use crate::definition::{Act, Definition, Extra, PlatformType};
use crate::marks::{copy_link, copy_links};
use crate::purged::generation_of_firing;
use crate::route::{ActionField, RestRoute};
use crate::types::{object, text};
use crate::view::representation;
use formwork_core_model::{Json, Kind};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct TriggerFiring;

const NAME: &str = "trigger_firing";
/// The operation that fires a trigger.
pub(super) const FIRE: &str = "FireTrigger";
/// The fields of a request to fire a trigger.
pub(super) static FIELDS: [ActionField; 2] = [
    ActionField::optional("input", Kind::Object, "The input, which overrides the trigger's own."),
    ActionField::optional(
        "wait",
        Kind::Boolean,
        "Whether to answer only when the firing has ended (default: true).",
    ),
];

static EXTRAS: [Extra; 4] = [
    Extra::new("result", "object"),
    Extra::new("error", "object"),
    Extra::new("started_at", "string"),
    Extra::new("completed_at", "string"),
];

static ROUTE: RestRoute = RestRoute {
    type_name: NAME,
    path: "/trigger-firings",
    id_param: "firing_id",
    module: "triggers",
    list: "ListTriggerFirings",
    get: "GetTriggerFiring",
    list_filters: &["project_id", "trigger_id", "status"],
    ..RestRoute::USUAL
};

impl PlatformType for TriggerFiring {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "trigger firing",
            noun: "Trigger firing",
            id_prefix: "trg_fire",
            doc: "One firing of a trigger, with its input.",
            properties: vec![
                ("trigger_id", text("The trigger.").required().refers_to("trigger")),
                (
                    "source",
                    text("The source of the firing.")
                        .one_of(&["manual", "schedule", "webhook", "event"])
                        .default("manual"),
                ),
                (
                    "status",
                    text("How far it is.")
                        .one_of(&["pending", "running", "succeeded", "failed"])
                        .default("pending"),
                ),
                ("input", object("The input for its target.").nullable()),
                ("fired_by", text("Who fired it.").nullable()),
            ],
            srn_type: "trigger",
            extra_fields: &EXTRAS,
            // Access policies address a firing by the resource name (SRN) of its trigger.
            srn_parent: Some("trigger_id"),
            is_queued: true,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Indexes an event's firing under its trigger and minute, which the rate limit counts, and any firing under
    /// the generations whose content it repeats: its event's, and its agent's.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        let mut links = super::queued::links(system, &[firings::MINUTE]);
        links.extend(copy_links(system));
        links.extend(generation_of_firing(system).map(copy_link));
        links
    }
}

/// `POST …/fire` of a server without a runtime: the firing is recorded and stays `pending`.
pub(super) fn fire(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let input = act.body.get("input").unwrap_or(&Json::Null);
    let firing = NewFiring { id: None, source: "manual", input, fired_by: act.actor };
    let firing = firing.record(tx, act.env, &act.object)?;
    let entry = act.env.catalog.entry(NAME);
    representation(entry.ok_or_else(|| DomainError::NotFound { id: firing.id.clone() })?, &firing)
}
