//! `trigger_firing`: the record that a trigger was fired, with its input and its result.

use super::queued::shown;
use crate::{
    Act, ActionField, Completeness, Definition, Extra, PlatformCatalog, PlatformType, Refusal, RestRoute,
    document::Document,
    draft::{self, WriteInput},
    ids::new_id,
    view::representation,
    work,
};
use formwork_core_model::{ActorId, ImmutableRule, InstanceKey, Json, Kind, PropertySchema, WireCode};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, Link, StoredObject};
use serde_json::{Map, json};

pub(super) struct TriggerFiring;

const NAME: &str = "trigger_firing";
/// The operation that fires a trigger.
pub(super) const FIRE: &str = "FireTrigger";
/// The fields of a request to fire a trigger.
pub(super) static FIELDS: [ActionField; 2] = [
    ActionField {
        name: "input",
        kind: Kind::Object,
        required: false,
        doc: "The input, which overrides the trigger's own.",
    },
    ActionField {
        name: "wait",
        kind: Kind::Boolean,
        required: false,
        doc: "Whether to answer only when the firing has ended (default: true).",
    },
];

static EXTRAS: [Extra; 4] = [
    shown!("result", "object"),
    shown!("error", "object"),
    shown!("started_at", "string"),
    shown!("completed_at", "string"),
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
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc);
        Definition {
            name: NAME,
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
                ("input", PropertySchema::new(Kind::Object, "The input for its target.").nullable()),
                ("fired_by", text("Who fired it.").nullable()),
            ],
            // A firing is never changed, so the rule never applies.
            on_immutable: ImmutableRule::Replace,
            srn_type: "trigger",
            dependents: &[],
            route: &ROUTE,
        }
    }

    fn srn_parent(&self) -> Option<&'static str> {
        Some("trigger_id")
    }

    fn depart(&self, tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
        work::queue::remove(tx, &object.id)
    }

    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        super::queued::links(system, &[work::MINUTE])
    }

    fn extras(&self) -> &'static [Extra] {
        &EXTRAS
    }
}

/// `POST …/fire` of a server without a runtime: the firing is recorded and stays `pending`.
pub(super) fn fire(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let input = act.body.get("input").unwrap_or(&Json::Null);
    let firing = NewFiring { id: None, source: "manual", input, fired_by: act.actor };
    let firing = firing.record(tx, act.key, &act.object)?;
    let entry = PlatformCatalog::shared().entry(NAME);
    representation(entry.ok_or_else(|| DomainError::NotFound { id: firing.id.clone() })?, &firing)
}

/// A firing that is to be recorded.
#[derive(Clone, Copy, Debug)]
pub struct NewFiring<'a> {
    /// Its id; `None` for a random one.
    pub id: Option<&'a str>,
    /// `manual`, `schedule`, `webhook` or `event`.
    pub source: &'a str,
    /// An object that is merged over the trigger's input, or null.
    pub input: &'a Json,
    /// Who fired it.
    pub fired_by: &'a ActorId,
}

impl NewFiring<'_> {
    /// Records the firing as `pending`. It is not queued.
    ///
    /// # Errors
    /// `TRIGGER_NOT_ACTIVE`, or a fault of the store.
    pub fn record(
        &self,
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        object: &StoredObject,
    ) -> Result<StoredObject, DomainError> {
        let trigger = Document::of(object)?.open_whole(key, &object.id)?;
        let properties = trigger.properties.expose();
        if properties.get("active") == Some(&Json::Bool(false)) {
            let message = format!("Trigger '{}' is not active.", object.id);
            return Err(Refusal::new(WireCode::TriggerNotActive, message).into());
        }
        let entry = PlatformCatalog::shared().entry(NAME);
        let (Some(entry), Some(project)) = (entry, object.project.as_ref()) else {
            return Err(DomainError::NotFound { id: object.id.clone() });
        };
        let members = |value: &Json| value.as_object().cloned().unwrap_or_default();
        let mut input: Map<String, Json> = members(&properties["input"]);
        input.extend(members(self.input));
        let given = WriteInput {
            properties: Secret::new(json!({
                "trigger_id": object.id,
                "source": self.source,
                "input": input,
                "fired_by": self.fired_by,
            })),
            // What is secret in the trigger is secret in its firing.
            secret_paths: trigger
                .secrets
                .iter()
                .filter(|path| path.get(&json!({ "input": input })).is_some())
                .cloned()
                .collect(),
            kept_paths: Vec::new(),
            completeness: Completeness::Whole,
            actor: self.fired_by.clone(),
        };
        let id = self.id.map_or_else(|| new_id(entry.definition().id_prefix), str::to_owned);
        Ok(draft::create(tx, entry, key, &id, Some(project), &given)?.object)
    }
}
