//! Turns the calls that Formwork makes to the plugin (create, read, update, delete and the checks of a plan) into
//! requests to a cluster. This file has the shared part: finding a kind's URL, and reading and listing objects.

mod apis;
mod autoscalers;
mod contents;
mod dry_run;
mod finished_jobs;
mod handover;
pub(crate) mod helm;
mod list;
pub(crate) mod namespaces;
mod preflight;
mod review;
mod wait;
mod write;

pub(crate) use apis::{check_not_removed, discover};
pub(crate) use autoscalers::{delete_permanently, hide_scaling};
pub(crate) use contents::{check_unmarked, contents};
pub(crate) use dry_run::{check_adoption, dry_run, has_new_namespace};
pub(crate) use finished_jobs::has_expired;
pub(crate) use handover::delete_replaced;
pub(crate) use list::list;
pub(crate) use preflight::{live_minor, preflight, untested};
pub(crate) use review::{check_claims_stay, needs_cluster, review};
pub(crate) use wait::{Waits, mark_not_ready};
pub(crate) use write::{create, delete, update};

use crate::connection::{Route, Session};
use crate::failure::{Cause, Failure};
use crate::kinds::{self, Kind};
use crate::object::{Identity, MANAGER, Type, group_of, items, text};
use formwork_core_model::Json;
use kube::core::params::{GetParams, ListParams, Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject, Request, Resource as _};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// `kube` encodes only the name of an object, and puts the rest of a path into the URL as it is.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');

/// The size of a page of metadata, and the most objects that are read through one list.
const PAGE: u32 = 500;
const MAX_LISTED: usize = 50_000;

/// Percent-encodes a part of a URL path.
fn escaped(name: &str) -> String {
    utf8_percent_encode(name, ESCAPED).to_string()
}

/// Reads the document that lists the kinds of an API version.
async fn resources_of(session: &Session, api_version: &str) -> Result<Json, Failure> {
    let root = if group_of(api_version).is_empty() { "api" } else { "apis" };
    session.get(&format!("/{root}/{}", escaped(api_version))).await
}

/// The API route of a built-in kind.
fn api_of(kind: &Kind) -> Route {
    Route {
        api_version: kind.api_version.to_owned(),
        plural: kind.plural.to_owned(),
        namespaced: kind.namespaced,
    }
}

/// A request builder for the objects of an API in one namespace, or in all if that is empty.
fn collection(api: &Route, namespace: &str) -> Request {
    let resource = ApiResource {
        group: group_of(&api.api_version).to_owned(),
        version: String::new(),
        api_version: escaped(&api.api_version),
        kind: String::new(),
        plural: escaped(&api.plural),
    };
    let namespace = (api.namespaced && !namespace.is_empty()).then(|| escaped(namespace));
    Request::new(DynamicObject::url_path(&resource, namespace.as_deref()))
}

/// Finds the API route of an object's kind: in the built-in table, in the session's cache, or by asking the server.
async fn resolve(session: &Session, identity: &Identity) -> Result<Route, Failure> {
    let Identity { api_version, kind, .. } = identity;
    if let Some(kind) = kinds::by_manifest(api_version, kind) {
        return Ok(api_of(kind));
    }
    let key = (api_version.clone(), kind.clone());
    if let Some(api) = session.caches().apis.lock().get(&key) {
        return Ok(api.clone());
    }
    let document = match resources_of(session, api_version).await {
        Err(failure) if matches!(failure.cause, Cause::NoKind | Cause::Missing) => Json::Null,
        other => other?,
    };
    // A name with a slash is a subresource, which may have the same kind.
    let mut resources = items(&document["resources"]).iter();
    let found =
        resources.find(|resource| resource["kind"] == **kind && !text(&resource["name"]).contains('/'));
    let found = found.ok_or_else(|| no_kind(session, identity))?;
    let plural = text(&found["name"]).to_owned();
    let namespaced = found["namespaced"] == true;
    let api = Route { api_version: api_version.clone(), plural, namespaced };
    session.caches().apis.lock().insert(key, api.clone());
    Ok(api)
}

/// The failure for a kind that the server does not have. Also removes the kind's route from the session's cache.
fn no_kind(session: &Session, identity: &Identity) -> Failure {
    let Identity { api_version, kind, .. } = identity;
    session.caches().apis.lock().remove(&(api_version.clone(), kind.clone()));
    let message = format!("the server has no kind `{kind}` in `{api_version}`");
    match identity.of {
        Type::Custom => Failure { field: Some("kind".to_owned()), ..Failure::new(Cause::NoKind, message) },
        Type::BuiltIn(_) => {
            Failure::new(Cause::Invalid, format!("{message}; check the target's address and version"))
        }
    }
}

/// A live object, and where it is.
pub(crate) struct LiveObject {
    api: Route,
    pub(crate) live: Json,
}

/// Reads an object; `None` if it does not exist.
pub(crate) async fn find(session: &Session, identity: &Identity) -> Result<Option<LiveObject>, Failure> {
    let unserved = match find_in_version(session, identity).await {
        Err(failure) if failure.cause == Cause::NoKind => failure,
        other => return other,
    };
    // The object outlives a version that is no longer served, but not its kind.
    let groups =
        session.get("/apis").await.map_err(|failure| Failure { cause: Cause::Unavailable, ..failure })?;
    let Some(groups) = groups["groups"].as_array() else { return Err(unserved) };
    let group = groups.iter().find(|group| group["name"] == group_of(&identity.api_version));
    for version in group.map_or_default(|group| items(&group["versions"])) {
        match find_in_version(session, &identity.clone().in_version(version["groupVersion"].as_str())).await {
            Err(failure) if failure.cause == Cause::NoKind => {}
            other => return other,
        }
    }
    Ok(None)
}

/// Reads an object in exactly the API version of its identity; `None` if it does not exist.
async fn find_in_version(session: &Session, identity: &Identity) -> Result<Option<LiveObject>, Failure> {
    let api = resolve(session, identity).await?;
    let request = collection(&api, &identity.namespace).get(&identity.name, &GetParams::default());
    match session.send(request).await {
        Ok(answer) => Ok(Some(LiveObject { api, live: answer.body })),
        Err(failure) => match failure.cause {
            Cause::Missing | Cause::NoNamespace => Ok(None),
            Cause::NoKind => Err(no_kind(session, identity)),
            _ => Err(failure),
        },
    }
}

/// Patches an object as Formwork's field manager, and returns it.
async fn patch(
    session: &Session,
    api: &Route,
    identity: &Identity,
    changes: &Patch<Json>,
) -> Result<Json, Failure> {
    let parameters = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
    let request = collection(api, &identity.namespace).patch(&identity.name, &parameters, changes);
    Ok(session.send(request).await?.body)
}

/// The metadata of all objects of an API in one namespace, or in all if that is empty.
async fn list_all(session: &Session, api: &Route, namespace: &str) -> Result<Vec<Json>, Failure> {
    let mut all = Vec::new();
    let mut parameters = ListParams::default().limit(PAGE);
    loop {
        let mut page = session.send(collection(api, namespace).list_metadata(&parameters)).await?.body;
        if let Some(Json::Array(items)) = page.get_mut("items") {
            all.append(items);
        }
        match text(&page["metadata"]["continue"]) {
            "" => return Ok(all),
            _ if all.len() >= MAX_LISTED => {
                return Err(Failure::new(
                    Cause::Invalid,
                    format!("there are over {MAX_LISTED} `{}`", api.plural),
                ));
            }
            token => parameters.continue_token = Some(token.to_owned()),
        }
    }
}

/// The identity of a cluster: the uid of `kube-system`, which lasts as long as the cluster. It is empty for a user
/// who may not read that namespace.
pub(crate) async fn scope(session: &Session) -> Result<String, Failure> {
    match session.get("/api/v1/namespaces/kube-system").await {
        Ok(namespace) => Ok(text(&namespace["metadata"]["uid"]).to_owned()),
        Err(failure) if failure.cause == Cause::Denied => Ok(String::new()),
        Err(failure) => Err(failure),
    }
}
