//! Finds the ids in an object's properties, and resolves them only within the object's own project.

use crate::findings::Refusal;
use formwork_core_model::{ErrorCode, Json, ProjectId, TypeName};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, StoredObject};

/// An id that stands in an object's properties.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reference {
    /// The property with all names on the way, without indexes (`knowledge_config.memory_ids`).
    pub(crate) field: String,
    pub(crate) type_name: TypeName,
    pub(crate) to: String,
}

impl Reference {
    /// The top-level property it stands in.
    pub(crate) fn property(&self) -> &str {
        self.field.split('.').next().unwrap_or_default()
    }

    /// The usual refusal of an id that is not in the project. It says the same of an id that does not exist and of
    /// one that is elsewhere. `noun` is that of its type.
    pub(crate) fn missing(&self, noun: &str) -> Refusal {
        let code = match self.type_name.as_str() {
            "actor" => ErrorCode::ActorNotFound,
            "agent" => ErrorCode::AgentNotFound,
            "ai_provider" => ErrorCode::AiProviderNotFound,
            "chat" => ErrorCode::ChatNotFound,
            "guardrail" => ErrorCode::GuardrailNotFound,
            "model_route" => ErrorCode::ModelRouteNotFound,
            "policy" => ErrorCode::PolicyNotFound,
            "secret" => ErrorCode::SecretNotFound,
            "tool" => ErrorCode::ToolNotFound,
            _ => ErrorCode::ValidationFailed,
        };
        Refusal::new(code, format!("{noun} not found: {}", self.to))
    }

    /// The reference as an entry of the store's index.
    pub(crate) fn link(&self) -> Link {
        Link { field: self.field.clone(), to: self.to.clone() }
    }
}

/// Collects the ids at `path` into `found`. A list on the way stands for each of its elements.
pub(crate) fn at(properties: &Json, path: &[&str], type_name: &str, found: &mut Vec<Reference>) {
    let mut here = vec![properties];
    for name in path {
        here = here.into_iter().flat_map(each).filter_map(|value| value.get(name)).collect();
    }
    let field = path.join(".");
    let ids = here.into_iter().flat_map(each).filter_map(Json::as_str);
    found.extend(ids.map(|id| Reference {
        field: field.clone(),
        type_name: type_name.into(),
        to: id.to_owned(),
    }));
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
    let type_name = reference.type_name.as_str();
    let found = tx.get(&reference.to)?;
    Ok(found.filter(|object| object.type_name == type_name && object.project.as_ref() == home))
}

/// The objects of a type whose `field` refers to `object`. A reference never leaves its project.
pub(crate) fn referrers(type_name: &str, field: &str, object: &StoredObject) -> ListQuery {
    let projects = object.project.iter().cloned().collect();
    ListQuery { projects, ..ListQuery::of_type(type_name).linked_to(field, &object.id) }
}
