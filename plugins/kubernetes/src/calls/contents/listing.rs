//! Finds the kinds of a cluster, and lists their objects.

use crate::calls::apis::index;
use crate::calls::{api_of, list_all, resources_of};
use crate::connection::{Route, Session};
use crate::failure::{Cause, Failure};
use crate::kinds;
use crate::object::{Identity, items, join_version, text};
use formwork_core_model::Json;
use futures_util::future::{join, join_all};
use std::collections::BTreeSet;
use std::time::Duration;

/// The pauses before the repetitions of a list that has failed.
const PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(400)];

/// A kind, and where the server has its objects.
#[derive(Clone)]
pub(super) struct Listable {
    pub(super) kind: String,
    pub(super) api: Route,
}

impl Listable {
    /// A kind of the core group.
    pub(super) fn core(kind: &str) -> Option<Self> {
        Some(Self { kind: kind.to_owned(), api: api_of(kinds::by_manifest("v1", kind)?) })
    }

    /// The kind that a CRD defines; `None` if no version of it is served.
    pub(super) fn defined_by(definition: &Json) -> Option<Self> {
        let spec = &definition["spec"];
        let served = items(&spec["versions"]).iter().filter(|version| version["served"] == true);
        // Prefer the storage version, since any other may need a conversion webhook.
        let version = served.min_by_key(|version| version["storage"] != true)?;
        let api = Route {
            api_version: format!("{}/{}", text(&spec["group"]), text(&version["name"])),
            plural: text(&spec["names"]["plural"]).to_owned(),
            namespaced: spec["scope"] == "Namespaced",
        };
        Some(Self { kind: text(&spec["names"]["kind"]).to_owned(), api })
    }
}

/// The kinds whose objects can go with another object.
#[derive(Default)]
pub(super) struct Kinds {
    pub(super) namespaced: Vec<Listable>,
    pub(super) cluster_wide: Vec<Listable>,
    /// The groups whose kinds could not be determined.
    pub(super) unlisted: Vec<String>,
    /// The failure to determine some of the server's own kinds, if it is transient.
    failure: Option<Failure>,
}

/// Whether a retry would fail too, so that a search has to do without the response.
fn is_permanent(failure: &Failure) -> bool {
    matches!(failure.cause, Cause::Denied | Cause::Invalid | Cause::Missing | Cause::NoKind)
}

impl Kinds {
    /// As [`discover`](Self::discover), but a transient failure is an error: an incomplete list must not allow a
    /// delete.
    pub(super) async fn try_discover(session: &Session) -> Result<Self, Failure> {
        let mut kinds = Self::discover(session).await;
        match kinds.failure.take() {
            Some(failure) => Err(failure),
            None => Ok(kinds),
        }
    }

    /// Records that some kinds could not be discovered. The failure is kept only if it is transient and concerns a
    /// built-in API.
    fn skip(&mut self, description: String, api_version: &str, failure: Failure) {
        self.unlisted.push(description);
        if !is_permanent(&failure) && kinds::has_version(api_version) {
            self.failure = Some(failure);
        }
    }

    /// Asks the server for its kinds. Those that cannot be determined are described in `unlisted`.
    pub(super) async fn discover(session: &Session) -> Self {
        let mut kinds = Self::default();
        let (core, groups) = join(index(session, "/api"), index(session, "/apis")).await;
        // Without aggregated discovery, each API version needs a request of its own.
        let mut versions = Vec::new();
        match core {
            Ok(document) if document["items"].is_array() => kinds.add_aggregated(&document),
            _ => versions.push("v1".to_owned()),
        }
        match groups {
            Ok(document) => {
                kinds.add_aggregated(&document);
                let groups = items(&document["groups"]).iter();
                versions
                    .extend(groups.map(|group| text(&group["preferredVersion"]["groupVersion"]).to_owned()));
            }
            Err(failure) => kinds.skip("the kinds outside the core group".to_owned(), "v1", failure),
        }
        let reads = join_all(versions.iter().map(|version| resources_of(session, version)));
        for (version, document) in versions.iter().zip(reads.await) {
            match document {
                Ok(document) => {
                    for resource in items(&document["resources"]) {
                        let api = Route {
                            api_version: version.clone(),
                            plural: text(&resource["name"]).to_owned(),
                            namespaced: resource["namespaced"] == true,
                        };
                        kinds.add(text(&resource["kind"]), api, &resource["verbs"]);
                    }
                }
                Err(failure) => kinds.skip(format!("the kinds of `{version}`"), version, failure),
            }
        }
        kinds
    }

    /// Adds each kind of an aggregated document in its best version, which comes first.
    fn add_aggregated(&mut self, document: &Json) {
        for group in items(&document["items"]) {
            let mut plurals = BTreeSet::new();
            for version in items(&group["versions"]) {
                let api_version = join_version(text(&group["metadata"]["name"]), text(&version["version"]));
                if version["freshness"] == "Stale" {
                    self.unlisted.push(format!("the kinds of `{api_version}`"));
                    continue;
                }
                for resource in items(&version["resources"]) {
                    let plural = text(&resource["resource"]);
                    if plurals.insert(plural) {
                        let namespaced = resource["scope"] == "Namespaced";
                        let api =
                            Route { api_version: api_version.clone(), plural: plural.to_owned(), namespaced };
                        self.add(text(&resource["responseKind"]["kind"]), api, &resource["verbs"]);
                    }
                }
            }
        }
    }

    /// Adds a kind if its objects can be listed and deleted. Events are left out.
    fn add(&mut self, kind: &str, api: Route, verbs: &Json) {
        let can = |wanted: &str| items(verbs).iter().any(|verb| verb == wanted);
        if can("list") && can("delete") && kind != "Event" {
            let group = if api.namespaced { &mut self.namespaced } else { &mut self.cluster_wide };
            group.push(Listable { kind: kind.to_owned(), api });
        }
    }
}

/// The objects of a kind, each with its metadata.
pub(super) type ListOutcome = Result<Vec<(Identity, Json)>, Failure>;

/// Lists some kinds in a namespace, or in all if that is empty.
pub(super) async fn list_each<'k>(
    session: &Session,
    kinds: &'k [Listable],
    namespace: &str,
) -> Vec<(&'k Listable, ListOutcome)> {
    let listed = join_all(kinds.iter().map(|kind| list(session, kind, namespace))).await;
    kinds.iter().zip(listed).collect()
}

/// Lists the objects of some kinds. A kind is skipped if its list fails permanently, or if it belongs to an extension
/// API that fails and `is_needed` is false for it. Any other failure is an error.
pub(super) async fn search(
    session: &Session,
    kinds: &[Listable],
    namespace: &str,
    is_needed: &(dyn Fn(&Listable) -> bool + Sync),
) -> ListOutcome {
    let mut found = Vec::new();
    for (kind, listed) in list_each(session, kinds, namespace).await {
        match listed {
            Ok(objects) => found.extend(objects),
            Err(failure) if is_permanent(&failure) => {}
            Err(_) if !kinds::has_version(&kind.api.api_version) && !is_needed(kind) => {}
            Err(failure) => {
                let message = format!("cannot search `{}` for marked objects: {failure}", kind.api.plural);
                return Err(Failure { message, ..failure });
            }
        }
    }
    Ok(found)
}

/// Lists the metadata of one kind's objects, and retries after a transient failure.
async fn list(session: &Session, kind: &Listable, namespace: &str) -> ListOutcome {
    let mut listed = list_all(session, &kind.api, namespace).await;
    for pause in PAUSES {
        // A response with `Retry-After` has already been retried by the session.
        if listed.as_ref().is_err_and(|failure| {
            failure.code().may_pass() && failure.retry_after.is_none() && !is_permanent(failure)
        }) {
            tracing::debug!(target: "formwork::wait", wait_ms = pause.as_millis(), "repeating a list");
            tokio::time::sleep(pause).await;
            listed = list_all(session, &kind.api, namespace).await;
        }
    }
    let objects = listed?.into_iter();
    Ok(objects.map(|live| (identity_in_list(&kind.api.api_version, &kind.kind, &live), live)).collect())
}

/// The identity of an item of a list, which does not name its own kind.
pub(super) fn identity_in_list(api_version: &str, kind: &str, live: &Json) -> Identity {
    Identity::new(api_version, kind, text(&live["metadata"]["namespace"]), text(&live["metadata"]["name"]))
}
