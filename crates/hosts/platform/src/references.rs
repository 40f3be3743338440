//! Finds the ids in an object's properties, and resolves them only within the object's own project.

use crate::findings::Refusal;
use formwork_core_model::{ErrorCode, Json, ProjectId};
use formwork_store_core::{DomainError, DomainTx, Link, StoredObject};

/// The type of object that an id refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefKind {
    Secret,
    AiProvider,
    Tool,
    Memory,
    Document,
    Agent,
    Chat,
    Actor,
    Session,
    Conversation,
    Dataset,
    Trace,
    Generation,
    Guardrail,
    ModelRoute,
    Policy,
    Orchestration,
    ApiKey,
    Eval,
    EvalRun,
    Webhook,
    Trigger,
    Workflow,
    Task,
}

impl RefKind {
    /// The kind for a type that a schema names.
    pub(crate) fn from_type(type_name: &str) -> Option<Self> {
        [
            Self::Secret,
            Self::AiProvider,
            Self::Tool,
            Self::Memory,
            Self::Document,
            Self::Agent,
            Self::Chat,
            Self::Actor,
            Self::Session,
            Self::Conversation,
            Self::Dataset,
            Self::Trace,
            Self::Generation,
            Self::Guardrail,
            Self::ModelRoute,
            Self::Policy,
            Self::Orchestration,
            Self::ApiKey,
            Self::Eval,
            Self::EvalRun,
            Self::Webhook,
            Self::Trigger,
            Self::Workflow,
            Self::Task,
        ]
        .into_iter()
        .find(|kind| kind.type_name() == type_name)
    }

    pub(crate) fn type_name(self) -> &'static str {
        match self {
            Self::Secret => "secret",
            Self::AiProvider => "ai_provider",
            Self::Tool => "tool",
            Self::Memory => "memory",
            Self::Document => "document",
            Self::Agent => "agent",
            Self::Chat => "chat",
            Self::Actor => "actor",
            Self::Session => "session",
            Self::Conversation => "conversation",
            Self::Dataset => "dataset",
            Self::Trace => "trace",
            Self::Generation => "generation",
            Self::Guardrail => "guardrail",
            Self::ModelRoute => "model_route",
            Self::Policy => "policy",
            Self::Orchestration => "orchestration",
            Self::ApiKey => "api_key",
            Self::Eval => "eval",
            Self::EvalRun => "eval_run",
            Self::Webhook => "webhook",
            Self::Trigger => "trigger",
            Self::Workflow => "workflow",
            Self::Task => "task",
        }
    }

    /// The refusal of an id that is not in the project. It says the same of an id that does not
    /// exist and of one that is elsewhere.
    fn missing(self, id: &str) -> Refusal {
        let (code, noun) = match self {
            Self::Secret => (ErrorCode::SecretNotFound, "Secret"),
            Self::AiProvider => (ErrorCode::AiProviderNotFound, "AI provider"),
            Self::Tool => (ErrorCode::ToolNotFound, "Tool"),
            Self::Memory => (ErrorCode::ValidationFailed, "Memory"),
            Self::Document => (ErrorCode::ValidationFailed, "Document"),
            Self::Agent => (ErrorCode::AgentNotFound, "Agent"),
            Self::Chat => (ErrorCode::ChatNotFound, "Chat"),
            Self::Actor => (ErrorCode::ActorNotFound, "Actor"),
            Self::Session => (ErrorCode::ValidationFailed, "Session"),
            Self::Conversation => (ErrorCode::ValidationFailed, "Conversation"),
            Self::Dataset => (ErrorCode::ValidationFailed, "Dataset"),
            Self::EvalRun => (ErrorCode::ValidationFailed, "Eval run"),
            Self::Webhook => (ErrorCode::ValidationFailed, "Webhook"),
            Self::Trace => (ErrorCode::ValidationFailed, "Trace"),
            Self::Generation => (ErrorCode::ValidationFailed, "Generation"),
            Self::Guardrail => (ErrorCode::GuardrailNotFound, "Guardrail"),
            Self::ModelRoute => (ErrorCode::ModelRouteNotFound, "Model route"),
            Self::Policy => (ErrorCode::PolicyNotFound, "Policy"),
            Self::Orchestration => (ErrorCode::ValidationFailed, "Orchestration"),
            Self::ApiKey => (ErrorCode::ValidationFailed, "API key"),
            Self::Eval => (ErrorCode::ValidationFailed, "Eval"),
            Self::Trigger => (ErrorCode::ValidationFailed, "Trigger"),
            Self::Workflow => (ErrorCode::ValidationFailed, "Workflow"),
            Self::Task => (ErrorCode::ValidationFailed, "Task"),
        };
        Refusal::new(code, format!("{noun} not found: {id}"))
    }
}

/// An id that stands in an object's properties.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reference {
    /// The property with all names on the way, without indexes (`knowledge_config.memory_ids`).
    pub(crate) field: String,
    pub(crate) kind: RefKind,
    pub(crate) to: String,
}

impl Reference {
    /// The top-level property it stands in.
    pub(crate) fn property(&self) -> &str {
        self.field.split('.').next().unwrap_or_default()
    }

    /// The refusal of this id if it is not in the project.
    pub(crate) fn missing(&self) -> Refusal {
        self.kind.missing(&self.to)
    }

    /// The reference as an entry of the store's index.
    pub(crate) fn link(&self) -> Link {
        Link { field: self.field.clone(), to: self.to.clone() }
    }
}

/// Collects the ids at `path` into `found`. A list on the way stands for each of its elements.
pub(crate) fn at(properties: &Json, path: &[&str], kind: RefKind, found: &mut Vec<Reference>) {
    let mut here = vec![properties];
    for name in path {
        here = here.into_iter().flat_map(each).filter_map(|value| value.get(name)).collect();
    }
    let field = path.join(".");
    let ids = here.into_iter().flat_map(each).filter_map(Json::as_str);
    found.extend(ids.map(|id| Reference { field: field.clone(), kind, to: id.to_owned() }));
}

/// The elements of an array, or any other value by itself.
fn each(value: &Json) -> std::slice::Iter<'_, Json> {
    match value {
        Json::Array(items) => items.iter(),
        one => std::slice::from_ref(one).iter(),
    }
}

/// The object that a reference names, if it is in the project `home`. A global object is in none.
///
/// # Errors
/// A fault of the store.
pub(crate) fn resolve(
    tx: &mut dyn DomainTx,
    home: Option<&ProjectId>,
    reference: &Reference,
) -> Result<Option<StoredObject>, DomainError> {
    let type_name = reference.kind.type_name();
    let found = tx.get(&reference.to)?;
    Ok(found.filter(|object| object.type_name == type_name && object.project.as_ref() == home))
}
