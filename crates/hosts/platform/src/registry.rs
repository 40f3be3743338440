//! The list of the platform's types, and the catalogue that is built from it. It is static, so that a
//! template is validated offline.

use crate::definition::{Env, PlatformCatalog, PlatformType, TypeEntry};
use crate::observer::Observer;
use crate::types::{
    actor, agent, ai_provider, api_key, approval, chat, conversation, dataset, dataset_item, document, eval,
    file, generation, guardrail, ingestion_rule, memory, memory_entry, message, model_route, orchestration,
    policy, project_price, quota, secret, session, task, tool, trace, trigger, trigger_firing, version,
    webhook, webhook_delivery, workflow,
};
use formwork_core_model::InstanceKey;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

/// The types that templates can declare, in the order in which messages list them.
const DECLARABLE: &[&dyn PlatformType] = &[
    &ai_provider::AiProvider,
    &tool::Tool { is_callable: |name| ACTIONS.contains(name) },
    &agent::Agent { tool: tool_entry },
    &actor::Actor,
    &api_key::ApiKey,
    &chat::Chat,
    &conversation::Conversation,
    &dataset::Dataset,
    &dataset_item::DatasetItem,
    &document::Document,
    &file::File,
    &guardrail::Guardrail,
    &ingestion_rule::IngestionRule,
    &memory::Memory,
    &memory_entry::MemoryEntry,
    &model_route::ModelRoute,
    &eval::Eval,
    &orchestration::Orchestration,
    &policy::Policy,
    &project_price::ProjectPrice,
    &quota::Quota,
    &secret::Secret,
    &session::Session,
    &webhook::Webhook,
    &trigger::Trigger,
    &workflow::Workflow,
];

/// The record types, which only the routes create: the history of agents' inputs and actions.
const RECORDS: &[&dyn PlatformType] = &[
    &message::Message,
    &generation::Generation,
    &trace::Trace,
    &approval::Approval,
    &trigger_firing::TriggerFiring,
    &orchestration::OrchestrationRun,
    &eval::EvalRun,
    &eval::EvalResult,
    &webhook_delivery::WebhookDelivery,
    &task::Task,
    &task::TaskTransition,
    &version::AGENT,
    &version::GUARDRAIL,
    &version::ORCHESTRATION,
    &version::WORKFLOW,
];

static CATALOG: LazyLock<Arc<PlatformCatalog>> =
    LazyLock::new(|| Arc::new(PlatformCatalog::new(DECLARABLE, RECORDS, &Observer)));
static ACTIONS: LazyLock<BTreeSet<String>> = LazyLock::new(|| tool::callable_actions(catalog()));

/// The catalogue of all types.
pub(crate) fn catalog() -> &'static Arc<PlatformCatalog> {
    &CATALOG
}

impl<'a> Env<'a> {
    /// With all of the platform's types.
    pub fn new(key: &'a InstanceKey) -> Self {
        Self { catalog: catalog(), key }
    }
}

/// The catalogue's entry for `tool`. It is looked up on use, because `Agent` is itself part of the catalogue.
fn tool_entry() -> &'static TypeEntry {
    catalog().entry("tool").expect("`DECLARABLE` lists the type `tool`")
}

/// The names of all operations that a `builtin` tool can call.
pub fn builtin_actions() -> impl Iterator<Item = &'static str> {
    ACTIONS.iter().map(String::as_str)
}
