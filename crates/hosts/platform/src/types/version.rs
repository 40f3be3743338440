//! The records of versions, one type for each versioned type. Restoring one writes it again, as a version of
//! its own.

use super::guardrail::{Guardrail, IN_DOCUMENT};
use crate::definition::{Act, Definition, Env, Extra, LABEL, PlatformType, Versions};
use crate::document::{Document, VERSION};
use crate::draft::{self, WriteInput};
use crate::properties::Completeness;
use crate::route::{RestAction, RestParent, RestRoute};
use crate::types::{integer, object, text};
use crate::versions::{CREATED_BY, PROPERTIES, entry_of};
use crate::view::representation;
use formwork_core_model::{ActorId, Json};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::Map;

/// The routes of one type's versions, below the object that they are versions of.
const fn route(
    type_name: &'static str,
    path: &'static str,
    module: &'static str,
    [list, get]: [&'static str; 2],
    parent: RestParent,
    of: &'static [&'static str],
    restore: &'static [RestAction],
) -> RestRoute {
    RestRoute {
        type_name,
        path,
        id_param: "version_id",
        parent: Some(parent),
        module,
        list,
        get,
        list_filters: of,
        actions: restore,
        ..RestRoute::USUAL
    }
}

/// The action `POST …/restore`.
const fn restore(operation: &'static str) -> RestAction {
    RestAction::post("restore", operation)
}

static AGENT_ROUTE: RestRoute = route(
    "agent_version",
    "/agents/{agent_id}/versions",
    "agents",
    ["ListAgentVersions", "GetAgentVersion"],
    RestParent { type_name: "agent", property: "agent_id" },
    &["agent_id"],
    &[restore("RestoreAgentVersion")],
);

static GUARDRAIL_ROUTE: RestRoute = route(
    "guardrail_version",
    "/guardrails/{guardrail_id}/versions",
    "guardrails",
    ["ListGuardrailVersions", "GetGuardrailVersion"],
    RestParent { type_name: "guardrail", property: "guardrail_id" },
    &["guardrail_id"],
    &[restore("RestoreGuardrailVersion")],
);

static ORCHESTRATION_ROUTE: RestRoute = route(
    "orchestration_version",
    "/orchestrations/{orchestration_id}/versions",
    "orchestrations",
    ["ListOrchestrationVersions", "GetOrchestrationVersion"],
    RestParent { type_name: "orchestration", property: "orchestration_id" },
    &["orchestration_id"],
    &[restore("RestoreOrchestrationVersion")],
);

static WORKFLOW_ROUTE: RestRoute = route(
    "workflow_version",
    "/workflows/{workflow_id}/versions",
    "workflows",
    ["ListWorkflowVersions", "GetWorkflowVersion"],
    RestParent { type_name: "workflow", property: "workflow_id" },
    &["workflow_id"],
    &[restore("RestoreWorkflowVersion")],
);

pub(crate) static AGENT: Versions = Versions {
    title: "agent version",
    noun: "Agent version",
    id_prefix: "agver",
    watched: &[],
    route: &AGENT_ROUTE,
};

pub(crate) static GUARDRAIL: Versions = Versions {
    title: "guardrail version",
    noun: "Guardrail version",
    id_prefix: "guard_ver",
    // Another name decides nothing else.
    watched: IN_DOCUMENT,
    route: &GUARDRAIL_ROUTE,
};

pub(crate) static ORCHESTRATION: Versions = Versions {
    title: "orchestration version",
    noun: "Orchestration version",
    id_prefix: "orch_ver",
    watched: &[],
    route: &ORCHESTRATION_ROUTE,
};

pub(crate) static WORKFLOW: Versions = Versions {
    title: "workflow version",
    noun: "Workflow version",
    id_prefix: "wfl_ver",
    watched: &[],
    route: &WORKFLOW_ROUTE,
};

/// SOAT's names of `properties` and `version_label`, and the eval run that let an agent's version be
/// promoted.
static EXTRAS: [Extra; 3] = [
    Extra::new("config", "object").never_null().computed(|_| Json::Null),
    Extra::new("label", "string").computed(|_| Json::Null),
    Extra::new("eval_run_id", "string"),
];

impl PlatformType for Versions {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let parent = self.route.parent.map_or("", |parent| parent.type_name);
        Definition {
            title: self.title,
            noun: self.noun,
            id_prefix: self.id_prefix,
            doc: "The content after a write that changed it, and its author.",
            properties: vec![
                (self.parent_property(), text("The object that it is a version of.").refers_to(parent)),
                (VERSION, integer("Its number, from 1.")),
                (LABEL, text("The label that its author gave it.").nullable()),
                (CREATED_BY, text("Who wrote it.")),
                (PROPERTIES, object("The written content.")),
            ],
            srn_type: parent,
            // The read-only fields that responses add. Only an agent's version has `eval_run_id`.
            extra_fields: if parent == "agent" { &EXTRAS } else { &EXTRAS[..2] },
            // Access policies address a version by the resource name (SRN) of its object.
            srn_parent: Some(self.parent_property()),
            ..Definition::usual(self.route)
        }
    }

    /// Adds `config` and `label` to a response, as aliases of `properties` and `version_label`.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        let mut config = properties[PROPERTIES].clone();
        // SOAT's clients read a guardrail's version as `config.document`.
        if self.route.type_name == GUARDRAIL.route.type_name
            && let Some(config) = config.as_object_mut()
        {
            Guardrail.add_derived_fields(&properties[PROPERTIES], config);
        }
        members.insert("config".to_owned(), config);
        members.insert("label".to_owned(), properties[LABEL].clone());
    }

    /// Restores this version, and returns the restored object.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        let of = act.object.doc["properties"][self.parent_property()].as_str().unwrap_or_default();
        let object = tx.get(of)?.filter(|object| object.project == act.object.project);
        let object = object.ok_or_else(|| DomainError::NotFound { id: of.to_owned() })?;
        let entry = entry_of(act.env.catalog, &object)?;
        representation(entry, &restore_version(tx, act.env, object, &act.object, act.actor)?)
    }
}

/// Updates an object to the properties of one of its versions. They are validated again, since the objects that they
/// refer to may be gone.
pub fn restore_version(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    object: StoredObject,
    version: &StoredObject,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    let record = Document::from_object(version)?.open_whole(env.key, &version.id)?;
    let properties = record.properties.expose().get(PROPERTIES).cloned().unwrap_or_default();
    let given = WriteInput {
        properties: Secret::new(properties),
        // In the record, each path begins with `properties`.
        secret_paths: record
            .secrets
            .iter()
            .map(|path| path.segments()[1..].iter().cloned().collect())
            .collect(),
        kept_paths: Vec::new(),
        completeness: Completeness::Whole,
        actor: actor.clone(),
    };
    draft::update(tx, env, entry_of(env.catalog, &object)?, object, &given, &[])
}
