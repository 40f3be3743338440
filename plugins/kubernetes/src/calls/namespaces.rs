//! Creates a namespace if it is missing, and deletes it when its creator and its last user are gone and it holds no data.
//!
//! Its users may be in other projects, with other states, so the namespace lists them in annotations. A namespace that
//! Formwork did not create lists no users, and is never written.

use super::contents::{Going, Leaving, Remaining, check_unmarked, remaining};
use super::write::{Mode, try_create};
use super::{LiveObject, collection, find, patch};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::object::namespace_use::{
    LEFT_ANNOTATION, NAMESPACE_TYPE, NamespaceUse, USER_ANNOTATION, is_created_if_missing, is_left_to_users,
    users_of,
};
use crate::object::{DeclaredObject, Identity, TOKEN_ANNOTATION, is_terminating, text};
use formwork_core_model::{Json, Path, sha256_hex};
use formwork_plugin::{CallContext, Operation, Opinion, PlanChangeRequest, ProgressResult};
use kube::core::params::{DeleteParams, Patch, Preconditions};
use serde_json::json;

/// How often a call starts again when another user's write comes between its requests.
const MAX_CONFLICTS: usize = 16;
const NOT_OWNED: &str = "this resource only uses its namespace, which `createNamespace` found there. To manage the \
    namespace, run `formwork state rm` for the resource, and import it";

/// The outcome of a create.
pub(crate) enum Created {
    /// The namespace was missing. This is the live object.
    New(Json),
    /// The namespace existed.
    Used(Box<ProgressResult>),
}

/// Whether properties are those of a namespace that is created only if it is missing.
pub(crate) fn is_declared(type_name: &str, properties: &Json) -> bool {
    type_name == NAMESPACE_TYPE && is_created_if_missing(properties)
}

/// The plan's view of a write that leaves an existing namespace alone; `None` for any other write.
pub(crate) async fn dry_run(
    session: &Session,
    request: &PlanChangeRequest,
    identity: &Identity,
) -> Result<Option<Opinion>, Failure> {
    let is_shared = is_declared(request.resource_type.as_str(), request.properties.expose());
    let is_only_used = match &request.native_id {
        Some(id) => NamespaceUse::of_user(&request.resource_type, id).is_some(),
        None => is_shared && find(session, identity).await?.is_some_and(|found| !is_terminating(&found.live)),
    };
    if !is_only_used {
        return Ok(None);
    }
    Ok(Some(if is_shared {
        Opinion::default().warn(format!("{identity} exists already, so it is only used, and stays as it is"))
    } else {
        Opinion::default().reject(Path::root(), NOT_OWNED)
    }))
}

/// Creates a namespace, or becomes a user of the existing one.
pub(crate) async fn create(
    session: &Session,
    context: &CallContext,
    declared: &mut DeclaredObject,
) -> Result<Created, Failure> {
    // A repeated create has the same token, and so finds its own namespace or its own entry.
    let random = || formwork_secret::hex(&formwork_secret::random_bytes::<16>());
    let token = context.token.map_or_else(random, |token| token.to_string());
    declared.annotate(TOKEN_ANNOTATION, &token);
    let namespace = declared.identity.clone();
    let user = sha256_hex(token.as_bytes())[..12].to_owned();
    for _ in 0..MAX_CONFLICTS {
        // Reading comes first, since a user of an existing namespace need not be allowed to create one.
        let Some(found) = find(session, &namespace).await? else {
            match try_create(session, declared, Mode::Write).await {
                Err(failure) if failure.cause == Cause::Conflict => continue,
                created => return created.map(|answer| Created::New(answer.body)),
            }
        };
        if is_terminating(&found.live) {
            return Err(Failure::new(Cause::Terminating, format!("{namespace} is still being deleted")));
        }
        let creator = &found.live["metadata"]["annotations"][TOKEN_ANNOTATION];
        if *creator == token {
            return Ok(Created::New(found.live));
        }
        // Formwork has created the namespace for another resource, so list this one among its users.
        if creator.is_string() {
            let entry = json!({ format!("{USER_ANNOTATION}{user}"): "true" });
            match annotate(session, &found, &entry).await {
                Err(failure) if matches!(failure.cause, Cause::Conflict | Cause::NoNamespace) => continue,
                // A tenant may not change its namespace. Its objects still show that it is in use.
                Err(failure) if failure.cause != Cause::Denied => return Err(failure),
                _ => {}
            }
        }
        let id = NamespaceUse { namespace, user: Some(user) }.native_id();
        let result = ProgressResult::success(Operation::Create, id, answer(&found.live));
        return Ok(Created::Used(Box::new(result)));
    }
    Err(contended(&namespace))
}

/// The properties of a user's resource, which has nothing that could drift; `None` if the namespace is gone.
pub(crate) async fn read(session: &Session, used: &NamespaceUse) -> Result<Option<Json>, Failure> {
    Ok(find(session, &used.namespace).await?.map(|found| answer(&found.live)))
}

/// The update of a user's resource, which changes nothing.
pub(crate) async fn update(
    session: &Session,
    used: &NamespaceUse,
    properties: &Json,
) -> Result<ProgressResult, Failure> {
    if !is_created_if_missing(properties) {
        return Err(Failure::new(Cause::Invalid, NOT_OWNED));
    }
    let missing = || Failure::new(Cause::Missing, format!("{} does not exist", used.namespace));
    let properties = read(session, used).await?.ok_or_else(missing)?;
    Ok(ProgressResult::success(Operation::Update, used.native_id(), properties))
}

/// Ends a resource's use of its namespace, and deletes the namespace if it is unused. Returns the namespace while it is
/// being deleted.
pub(crate) async fn delete(session: &Session, used: &NamespaceUse) -> Result<Option<Json>, Failure> {
    let mut leaving = Leaving::default();
    leaving.add(used);
    for _ in 0..MAX_CONFLICTS {
        let Some(found) = find(session, &used.namespace).await? else { return Ok(None) };
        // The objects that the plan deletes are gone by this time.
        let stays = remaining(session, &found.live, &leaving, &Going::default()).await?;
        if is_terminating(&found.live) {
            return Ok(stays.is_none().then_some(found.live));
        }
        let outcome = match stays {
            Some(Remaining::Foreign) if !is_listed(&found.live, used) => return Ok(None),
            Some(_) => leave(session, &found, used).await.map(|()| None),
            None => remove(session, &found, &used.namespace).await,
        };
        // Another resource has changed or deleted the namespace since it was read, so decide again.
        match outcome {
            Err(failure) if matches!(failure.cause, Cause::Conflict | Cause::NoNamespace) => {}
            other => return other,
        }
    }
    Err(contended(&used.namespace))
}

/// Whether the namespace's annotations list this resource as a user.
fn is_listed(live: &Json, used: &NamespaceUse) -> bool {
    used.user.as_deref().is_some_and(|user| users_of(live).contains(user))
}

/// Records that a resource has gone from a namespace that stays.
async fn leave(session: &Session, found: &LiveObject, used: &NamespaceUse) -> Result<(), Failure> {
    let mut others = users_of(&found.live);
    let mut changes = serde_json::Map::new();
    if let Some(user) = &used.user
        && others.remove(user.as_str())
    {
        changes.insert(format!("{USER_ANNOTATION}{user}"), Json::Null);
    }
    // A namespace that outlasts all its users has no owner, so a later user may not delete it.
    let was_left = is_left_to_users(&found.live);
    let is_left = !others.is_empty() && (was_left || used.user.is_none());
    if is_left != was_left {
        changes.insert(LEFT_ANNOTATION.to_owned(), is_left.then_some("true").into());
    }
    if changes.is_empty() { Ok(()) } else { annotate(session, found, &Json::Object(changes)).await }
}

/// Deletes the namespace, and returns it if it is still terminating. With the resource version as a precondition, the
/// delete fails if a user has come since the namespace was read.
async fn remove(session: &Session, found: &LiveObject, identity: &Identity) -> Result<Option<Json>, Failure> {
    // The namespace has no successor, so no properties are passed.
    check_unmarked(session, identity, &Json::Null, &Json::Null).await?;
    let metadata = &found.live["metadata"];
    let parameters = DeleteParams::background().preconditions(Preconditions {
        uid: Some(text(&metadata["uid"]).to_owned()),
        resource_version: Some(text(&metadata["resourceVersion"]).to_owned()),
    });
    let answer = session.send(collection(&found.api, "").delete(&identity.name, &parameters)).await?;
    Ok(Some(answer.body).filter(is_terminating))
}

/// Changes annotations, unless the namespace has changed since it was read.
async fn annotate(session: &Session, found: &LiveObject, annotations: &Json) -> Result<(), Failure> {
    let version = &found.live["metadata"]["resourceVersion"];
    let changes = json!({"metadata": {"resourceVersion": version, "annotations": annotations}});
    patch(session, &found.api, &Identity::from_manifest(&found.live), &Patch::Merge(changes)).await.map(drop)
}

/// The properties that are returned for a user's resource: only the namespace's identity.
fn answer(live: &Json) -> Json {
    let metadata = &live["metadata"];
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": metadata["name"]}, "uid": metadata["uid"]})
}

/// The failure after [`MAX_CONFLICTS`] conflicting writes.
fn contended(namespace: &Identity) -> Failure {
    Failure::new(Cause::Conflict, format!("{namespace} keeps changing"))
}
