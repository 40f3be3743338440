//! The objects that running operations have newly created. A part of one, such as the encryption that comes with a new
//! bucket, may be found before its own create, but was not taken over.
//!
//! They are kept in memory, for the undo of a step. The host decides from its state for later operations.

use crate::value::Value;
use formwork_model::{Json, OperationId, Secret};
use parking_lot::Mutex;
use std::collections::VecDeque;

/// The number of objects that are remembered.
const CAPACITY: usize = 10_000;

#[derive(Default)]
pub(super) struct NewParents(Mutex<VecDeque<NewObject>>);

/// The operation and the target of a create.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Origin {
    operation: Option<OperationId>,
    target_digest: String,
}

struct NewObject {
    origin: Origin,
    /// Its type up to the last word, such as `aws_s3`.
    service: String,
    /// The last word of its type, such as `bucket`.
    kind: String,
    id: String,
    /// The [name](super::existing::Lookup::name) by which it was looked up.
    name: Option<String>,
}

impl Origin {
    pub(super) fn new(operation: Option<OperationId>, target_config: &Secret<Json>) -> Self {
        let target_digest =
            formwork_model::sha256_hex(&formwork_model::canonical_bytes(target_config.expose()));
        Self { operation, target_digest }
    }
}

impl NewParents {
    /// Remembers an object that is known to be new.
    pub(super) fn add(&self, origin: Origin, provider_type: &str, state: &Value, name: Option<String>) {
        let (Some(_), Some((service, kind)), Some(id)) =
            (&origin.operation, provider_type.rsplit_once('_'), state.get("id").as_str())
        else {
            return;
        };
        let mut objects = self.0.lock();
        if objects.len() == CAPACITY {
            objects.pop_front();
        }
        objects.push_back(NewObject {
            origin,
            service: service.to_owned(),
            kind: kind.to_owned(),
            id: id.to_owned(),
            name,
        });
    }

    /// Whether another resource has just created the object with this name, as a repeated declaration does.
    pub(super) fn has_named(&self, origin: &Origin, name: &str) -> bool {
        self.0.lock().iter().any(|new| new.origin == *origin && new.name.as_deref() == Some(name))
    }

    /// Whether a new object has this id, and a type that begins the name of `provider_type`.
    pub(super) fn has(&self, origin: &Origin, provider_type: &str, id: &str) -> bool {
        let is_it = |new: &NewObject| {
            new.origin == *origin
                && new.id == id
                && provider_type.starts_with(&format!("{}_{}_", new.service, new.kind))
        };
        self.0.lock().iter().any(is_it)
    }

    /// Whether an object is a part of a new one: its id includes that one's, which it has in an attribute that is called after
    /// that one's type. They must be of one service, since the `group` of an IAM policy is no log group.
    /// A setting [has](Self::has) the id of its parent. An object of any type is a part of the mount at which its path starts.
    pub(super) fn has_parent_of(&self, origin: &Origin, provider_type: &str, state: &Value) -> bool {
        let own_id = state.get("id").as_str().unwrap_or_default();
        let is_parent = |parent: &NewObject| {
            provider_type.starts_with(&parent.service)
                && formwork_rules::is_in_id(&parent.id, own_id)
                && state.members().any(|(name, value)| {
                    value.as_str() == Some(&parent.id) && name.split('_').any(|word| word == parent.kind)
                })
        };
        let is_mount = |parent: &NewObject| {
            ["mount", "backend"].contains(&parent.kind.as_str())
                && own_id.trim_start_matches("auth/").starts_with(&format!("{}/", parent.id))
        };
        self.has(origin, provider_type, own_id)
            || self.0.lock().iter().any(|new| new.origin == *origin && (is_parent(new) || is_mount(new)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_part_of_an_object_that_the_same_operation_has_created_is_new() {
        let origin = |operation: &str| Origin::new(Some(operation.into()), &Secret::new(Json::Null));
        let object = |attribute: &str| {
            Value::Map(
                ["id", attribute].into_iter().map(|name| (name.to_owned(), Value::text("assets"))).collect(),
            )
        };
        let parents = NewParents::default();
        parents.add(origin("op_1"), "aws_s3_bucket", &object("bucket"), None);
        assert!(parents.has_parent_of(&origin("op_1"), "aws_s3_object", &object("bucket")));
        assert!(!parents.has_parent_of(&origin("op_1"), "aws_lightsail_access", &object("bucket")));
        assert!(!parents.has_parent_of(&origin("op_1"), "aws_s3_object", &object("name")));
        assert!(!parents.has_parent_of(&origin("op_2"), "aws_s3_object", &object("bucket")));
    }
}
