//! Finds the objects that keep a namespace of `createNamespace`: those that outlast a plan's deletes, and may hold data.

use super::listing::{Kinds, list_each};
use super::{Deletes, Key, identity_of};
use crate::calls::handover::CLAIM;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::{DISPOSABLE, events};
use crate::helm::phase;
use crate::kinds;
use crate::marks::Mark;
use crate::object::{Identity, group_of, is_applied_by_us, is_terminating, items, text};
use formwork_core_model::Json;
use formwork_plugin::{ContentsRequest, Fate};
use std::collections::{BTreeMap, BTreeSet};

/// The built-in kinds that clusters and controllers add to a namespace, and that hold no data.
const WITHOUT_DATA: [&str; 9] = [
    "EndpointSlice",
    "Endpoints",
    "Lease",
    "LimitRange",
    "NetworkPolicy",
    "ResourceQuota",
    "Role",
    "RoleBinding",
    "ServiceAccount",
];
/// The longest chain of owners that is followed. Owners may form a cycle.
const MAX_DEPTH: usize = 8;

/// The objects that a plan deletes before their namespace. The delete of the namespace itself has none.
#[derive(Default)]
pub(crate) struct Going {
    objects: BTreeSet<Key>,
    /// The group and the kind of each deleted CRD.
    kinds: BTreeSet<(String, String)>,
}

impl Going {
    pub(super) fn from_request(request: &ContentsRequest, deletes: &Deletes) -> Self {
        let deleted = request.objects.iter().filter(|object| object.fate != Fate::Remains);
        let mut objects: BTreeSet<Key> =
            deleted.filter_map(identity_of).map(|identity| Key::from_identity(&identity)).collect();
        // No delete is sent for an object that a remaining resource also has.
        for (_, object) in request.with_fate(Fate::Remains).filter(|(_, object)| object.native_id.is_some()) {
            if let Some(identity) = identity_of(object) {
                objects.remove(&Key::from_identity(&identity));
            }
        }
        Self { objects, kinds: deletes.definitions.keys().cloned().collect() }
    }

    fn has(&self, identity: &Identity) -> bool {
        let key = Key::from_identity(identity);
        self.objects.contains(&key) || self.kinds.contains(&(key.group, key.kind))
    }
}

/// The reasons to keep a namespace.
#[derive(Default)]
pub(super) struct Leftovers {
    /// The objects, claims first.
    pub(super) objects: Vec<Identity>,
    /// The plural name of a kind that may hold data, and could not be listed.
    pub(super) unlisted: Option<String>,
}

/// Searches a namespace. Fails if the server cannot list one of its own kinds for the moment.
pub(super) async fn leftovers(
    session: &Session,
    namespace: &str,
    going: &Going,
) -> Result<Leftovers, Failure> {
    let kinds = Kinds::try_discover(session).await?;
    let mut found = Leftovers::default();
    let mut listing = Listing { by_uid: BTreeMap::new(), kinds: BTreeSet::new(), going };
    for (kind, listed) in list_each(session, &kinds.namespaced, namespace).await {
        match listed {
            Ok(objects) => {
                listing.kinds.insert((group_of(&kind.api.api_version), kind.kind.as_str()));
                for (identity, live) in objects {
                    listing.by_uid.insert(text(&live["metadata"]["uid"]).to_owned(), (identity, live));
                }
            }
            // Its CRD has just been deleted.
            Err(failure) if matches!(failure.cause, Cause::Missing | Cause::NoKind) => {}
            Err(failure) if failure.code().may_pass() && kinds::has_version(&kind.api.api_version) => {
                return Err(failure);
            }
            Err(_) => found.unlisted = Some(kind.api.plural.clone()),
        }
    }
    if !listing.kinds.contains(&("", CLAIM)) {
        found.unlisted = Some("persistentvolumeclaims".to_owned());
    }
    for (identity, live) in listing.by_uid.values() {
        if is_worth_keeping(identity, live) && listing.outlasts(identity, live, MAX_DEPTH) {
            found.objects.push(identity.clone());
        }
    }
    found.objects.sort_by_key(super::data_first);
    Ok(found)
}

/// The objects of a namespace, each with its metadata.
struct Listing<'a> {
    by_uid: BTreeMap<String, (Identity, Json)>,
    /// The group and the name of each kind that was listed.
    kinds: BTreeSet<(&'a str, &'a str)>,
    going: &'a Going,
}

impl Listing<'_> {
    /// Whether an object is still there once the deletes and the garbage collector have finished.
    fn outlasts(&self, identity: &Identity, live: &Json, depth: usize) -> bool {
        if is_terminating(live) || self.going.has(identity) || self.goes_with_release(identity, live) {
            return false;
        }
        let owners = items(&live["metadata"]["ownerReferences"]);
        owners.is_empty() || depth == 0 || owners.iter().any(|owner| self.owner_outlasts(owner, depth - 1))
    }

    fn owner_outlasts(&self, reference: &Json, depth: usize) -> bool {
        if let Some((identity, live)) = self.by_uid.get(text(&reference["uid"])) {
            return self.outlasts(identity, live, depth);
        }
        // An owner of a listed kind is gone. Any other has no namespace.
        let [api_version, kind, name] = ["apiVersion", "kind", "name"].map(|field| text(&reference[field]));
        !self.kinds.contains(&(group_of(api_version), kind))
            && !self.going.has(&Identity::new(api_version, kind, "", name))
    }

    /// Whether an object is a record or a hook that is deleted with a phase. If that phase stays, so does its record.
    fn goes_with_release(&self, identity: &Identity, live: &Json) -> bool {
        if identity.kind == "Secret" && text(&live["metadata"]["labels"]["owner"]).starts_with("formwork") {
            let phase = |name| Identity::new(phase::API_VERSION, phase::KIND, &identity.namespace, name);
            return identity
                .name
                .strip_prefix("formwork.helm.")
                .is_none_or(|name| self.going.has(&phase(name)));
        }
        events(live).is_some() && is_built_in_among(identity, &DISPOSABLE) && !is_claimed(live)
    }
}

/// Whether an object is a resource of some project, or is marked to be kept.
fn is_claimed(live: &Json) -> bool {
    is_applied_by_us(live) || Mark::against_delete(live).is_some()
}

fn is_worth_keeping(identity: &Identity, live: &Json) -> bool {
    let is_root_certificate = identity.kind == "ConfigMap" && identity.name == "kube-root-ca.crt";
    is_claimed(live) || !is_root_certificate && !is_built_in_among(identity, &WITHOUT_DATA)
}

fn is_built_in_among(identity: &Identity, names: &[&str]) -> bool {
    names.contains(&identity.kind.as_str())
        && kinds::by_manifest(&identity.api_version, &identity.kind).is_some()
}
