//! The namespaces of `createNamespace`, which sources share. No I/O.
//!
//! The resource that creates such a namespace is an ordinary one. A resource that finds it there only uses it, and has
//! an id of its own.

use super::{Identity, text};
use crate::kinds;
use formwork_core_model::{Json, NativeId, TypeName};
use std::collections::BTreeSet;

pub(crate) const NAMESPACE_TYPE: &str = "K8S::Core::Namespace";
/// With the value [`IF_MISSING`], the create of a namespace that exists only uses it.
pub(crate) const CREATE_ANNOTATION: &str = "formwork/create";
pub(crate) const IF_MISSING: &str = "if-missing";
/// The start of the annotations in which a namespace that Formwork has created lists its users.
pub(crate) const USER_ANNOTATION: &str = "formwork/user-";
/// Set when the resource that created a namespace is deleted before its users. The last of them deletes it.
pub(crate) const LEFT_ANNOTATION: &str = "formwork/left-to-users";
/// The text between the namespace and the user in an id.
const USED_BY: &str = "/used-by/";

/// Whether a declared or live object is a namespace that is created only if it is missing.
pub(crate) fn is_created_if_missing(object: &Json) -> bool {
    object["metadata"]["annotations"][CREATE_ANNOTATION] == IF_MISSING
}

/// Whether an annotation records the users of a namespace.
pub(super) fn is_about_users(key: &str) -> bool {
    key.starts_with(USER_ANNOTATION) || key == LEFT_ANNOTATION
}

/// The users that a live namespace lists.
pub(crate) fn users_of(live: &Json) -> BTreeSet<&str> {
    let annotations = live["metadata"]["annotations"].as_object().into_iter().flatten();
    annotations.filter_map(|(key, _)| key.strip_prefix(USER_ANNOTATION)).collect()
}

/// Whether a live namespace has lost its creator.
pub(crate) fn is_left_to_users(live: &Json) -> bool {
    text(&live["metadata"]["annotations"][LEFT_ANNOTATION]) == "true"
}

/// A resource's relation to its namespace.
#[derive(Clone, Debug)]
pub(crate) struct NamespaceUse {
    pub(crate) namespace: Identity,
    /// `None` for the resource that has created or adopted the namespace.
    pub(crate) user: Option<String>,
}

impl NamespaceUse {
    /// `None` for an id of another type, or an invalid one.
    pub(crate) fn from_id(type_name: &TypeName, id: &NativeId) -> Option<Self> {
        if type_name.as_str() != NAMESPACE_TYPE {
            return None;
        }
        let (name, user) = match id.as_str().split_once(USED_BY) {
            Some((name, user)) => (name, Some(user.to_owned())),
            None => (id.as_str(), None),
        };
        let namespace = Identity::built_in(kinds::by_type(NAMESPACE_TYPE)?, "", name);
        namespace.check().is_ok().then_some(Self { namespace, user })
    }

    /// As [`from_id`](Self::from_id), but only for a resource that does not own the namespace.
    pub(crate) fn of_user(type_name: &TypeName, id: &NativeId) -> Option<Self> {
        Self::from_id(type_name, id).filter(|found| found.user.is_some())
    }

    pub(crate) fn native_id(&self) -> NativeId {
        match &self.user {
            Some(user) => format!("{}{USED_BY}{user}", self.namespace.name).into(),
            None => self.namespace.native_id(),
        }
    }
}
