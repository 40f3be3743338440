//! Decides whether a namespace stays although a resource of it is deleted. A plan and the delete itself both ask here.
//!
//! Several resources can share a namespace through `createNamespace`. The one that created it is its *owner*, and the
//! others are its users.

use super::listing::{Kinds, search};
use super::{Key, named, use_of};
use crate::calls::find;
use crate::connection::Session;
use crate::failure::Failure;
use crate::helm::phase;
use crate::marks::Mark;
use crate::object::namespace_use::{NamespaceUse, is_created_if_missing, is_left_to_users, users_of};
use crate::object::{Identity, is_applied_by_us, is_terminating, items, text};
use formwork_core_model::Json;
use formwork_plugin::{Contents, ContentsRequest, Fate};
use std::collections::BTreeSet;
use std::fmt;

/// The resources of one namespace that are deleted.
#[derive(Default)]
pub(crate) struct Leaving {
    has_owner: bool,
    users: BTreeSet<String>,
}

impl Leaving {
    /// Adds a deleted resource, as the owner or as a user.
    pub(crate) fn add(&mut self, used: &NamespaceUse) {
        match &used.user {
            Some(user) => _ = self.users.insert(user.clone()),
            None => self.has_owner = true,
        }
    }
}

/// The reason why a namespace stays.
pub(crate) enum Remaining {
    /// It existed before these resources, and its creator has not left it to them.
    Foreign,
    /// Other sources with `createNamespace` use it.
    Users,
    /// Formwork has applied this object in it for someone else.
    Object(Identity),
}

impl fmt::Display for Remaining {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign => formatter.write_str("it existed already"),
            Self::Users => formatter.write_str("another source uses it"),
            Self::Object(identity) => write!(formatter, "Formwork has also applied {identity}"),
        }
    }
}

/// If the namespace of the deleted resource at `index` stays, returns a result that says why. Otherwise `None`.
pub(super) async fn spared(
    session: &Session,
    request: &ContentsRequest,
    index: usize,
    managed: &BTreeSet<Key>,
) -> Result<Option<Contents>, Failure> {
    let object = &request.objects[index];
    let Some(used) = use_of(object) else { return Ok(None) };
    let Some(found) = find(session, &used.namespace).await? else { return Ok(None) };
    // Judge all deletes of this namespace's resources together.
    let mut leaving = Leaving::default();
    for other in request.objects.iter().filter(|other| other.fate != Fate::Remains).filter_map(use_of) {
        if other.namespace.name == used.namespace.name {
            leaving.add(&other);
        }
    }
    let Some(reason) = remaining(session, &found.live, &leaving, managed).await? else { return Ok(None) };
    let mut contents = Contents::of(index);
    // The owner is being replaced by a namespace of the same name, whose create needs the old one to be gone.
    if used.user.is_none() && object.desired_properties["metadata"]["name"] == used.namespace.name {
        contents.refusal =
            Some(format!("the namespace cannot be replaced, since {reason}. Remove that first"));
    } else {
        contents.warnings.push(format!("leaves the namespace in the cluster, since {reason}"));
    }
    Ok(Some(contents))
}

/// The reason why a live namespace outlasts the `leaving` resources; `None` if it is deleted. The `managed` objects are
/// no reason: they are deleted first, or else the plan is rejected.
pub(in crate::calls) async fn remaining(
    session: &Session,
    live: &Json,
    leaving: &Leaving,
    managed: &BTreeSet<Key>,
) -> Result<Option<Remaining>, Failure> {
    let users = users_of(live);
    let is_leaving = |user: &&str| leaving.users.contains(*user);
    // Only the owner may delete the namespace, or a user to which a deleted owner has left it.
    let has_heir = is_left_to_users(live) && users.iter().any(is_leaving);
    if !leaving.has_owner && !has_heir {
        return Ok(Some(Remaining::Foreign));
    }
    if !users.iter().all(is_leaving) {
        return Ok(Some(Remaining::Users));
    }
    // A namespace that is declared by hand is deleted with its unmanaged contents, as its plan says.
    let is_of_sources = is_created_if_missing(live) || !leaving.has_owner;
    if !is_of_sources || is_terminating(live) {
        return Ok(None);
    }
    // Another project may use the namespace without being listed, so look for objects that Formwork has applied in it.
    let kinds = Kinds::try_discover(session).await?;
    let objects = search(session, &kinds.namespaced, text(&live["metadata"]["name"]), &|_| false).await?;
    let other =
        objects.into_iter().find(|(identity, live)| belongs_to_another_project(identity, live, managed));
    Ok(other.map(|(identity, _)| Remaining::Object(identity)))
}

/// Whether an object shows that another project uses its namespace. A marked one rejects the delete instead.
fn belongs_to_another_project(identity: &Identity, live: &Json, managed: &BTreeSet<Key>) -> bool {
    // The garbage collector may not have come to a deleted owner's objects yet.
    let has_owner = !items(&live["metadata"]["ownerReferences"]).is_empty();
    if !is_applied_by_us(live) || has_owner || is_terminating(live) || Mark::against_delete(live).is_some() {
        return false;
    }
    let is_record =
        identity.kind == "Secret" && text(&live["metadata"]["labels"]["owner"]).starts_with("formwork");
    if !is_record {
        return !managed.contains(&Key::of(identity));
    }
    // The records of a release go with its phases.
    identity.name.strip_prefix("formwork.helm.").is_some_and(|name| {
        !managed.contains(&Key::of(&named(phase::API_VERSION, phase::KIND, &identity.namespace, name)))
    })
}
