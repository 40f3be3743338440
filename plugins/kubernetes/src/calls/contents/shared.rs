//! Decides whether a namespace stays although a resource of it is deleted. A plan and the delete itself both ask here.
//!
//! Several resources can share a namespace through `createNamespace`. The one that created it is its owner, and the
//! others are its users.

use super::leftovers::{Going, leftovers};
use super::unmanaged::truncated_list;
use super::use_of;
use crate::calls::find;
use crate::connection::Session;
use crate::failure::Failure;
use crate::object::namespace_use::{NamespaceUse, is_created_if_missing, is_left_to_users, users_of};
use crate::object::{Identity, is_terminating, text};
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
    /// These objects in it outlast the sources.
    Objects(Vec<Identity>),
    /// The objects with this plural name could not be listed.
    Unlisted(String),
}

impl fmt::Display for Remaining {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign => formatter.write_str("it existed already"),
            Self::Users => formatter.write_str("another source uses it"),
            Self::Objects(objects) => {
                let names: Vec<String> = objects.iter().map(ToString::to_string).collect();
                write!(formatter, "it holds {}", truncated_list(&names))
            }
            Self::Unlisted(plural) => write!(formatter, "its `{plural}` could not be listed"),
        }
    }
}

/// If the namespace of the deleted resource at `index` stays, returns a result that says why. Otherwise `None`.
pub(super) async fn spared(
    session: &Session,
    request: &ContentsRequest,
    index: usize,
    going: &Going,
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
    let Some(reason) = remaining(session, &found.live, &leaving, going).await? else { return Ok(None) };
    let mut contents = Contents::of(index);
    // The owner is being replaced by a namespace of the same name, whose create needs the old one to be gone.
    if used.user.is_none() && object.desired_properties["metadata"]["name"] == used.namespace.name {
        contents.refusal =
            Some(format!("the namespace cannot be replaced, since {reason}. Remove that first"));
    } else {
        contents.stays = true;
        contents.warnings.push(format!("leaves the namespace in the cluster, since {reason}"));
    }
    Ok(Some(contents))
}

/// The reason why a live namespace outlasts the `leaving` resources; `None` if it is deleted.
pub(in crate::calls) async fn remaining(
    session: &Session,
    live: &Json,
    leaving: &Leaving,
    going: &Going,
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
    let left = leftovers(session, text(&live["metadata"]["name"]), going).await?;
    Ok(if left.objects.is_empty() {
        left.unlisted.map(Remaining::Unlisted)
    } else {
        Some(Remaining::Objects(left.objects))
    })
}
