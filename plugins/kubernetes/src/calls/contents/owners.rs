//! Follows objects up to their owners, to find the deletes that would remove them.
//!
//! Going up from the managed objects needs fewer permissions and requests than listing every kind below an owner.

use super::{Deletes, Key};
use crate::calls::handover::CLAIM;
use crate::calls::{find, list_all, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::object::{Identity, items, text};
use formwork_core_model::Json;
use futures_util::future::try_join_all;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const VOLUME: &str = "PersistentVolume";
/// From this many objects of a kind in a namespace, they are read through a list.
const LIST_FROM: usize = 8;
/// The longest chain of owners that is followed. Owners may form a cycle.
const MAX_DEPTH: usize = 16;

/// The objects whose deletion removes an object.
#[derive(Clone, Default)]
struct Links {
    /// The garbage collector deletes it when all of these are gone.
    owners: Vec<Identity>,
    /// The control plane deletes it with this one, without an owner reference.
    bound_to: Option<Identity>,
}

/// The links of the objects that have been read.
pub(super) struct Owners<'a> {
    session: &'a Session,
    deletes: &'a Deletes,
    /// `None` for an object that does not exist.
    known: BTreeMap<Key, Option<Links>>,
}

impl<'a> Owners<'a> {
    pub(super) fn new(session: &'a Session, deletes: &'a Deletes) -> Self {
        Self { session, deletes, known: BTreeMap::new() }
    }

    /// Reads objects, unless they are known or deleted.
    pub(super) async fn read(&mut self, objects: Vec<Identity>) -> Result<(), Failure> {
        let mut groups: BTreeMap<_, BTreeMap<String, Identity>> = BTreeMap::new();
        for identity in objects {
            let key = Key::from_identity(&identity);
            if !self.known.contains_key(&key) && !self.deletes.by_key.contains_key(&key) {
                groups.entry((key.group, key.kind, key.namespace)).or_default().insert(key.name, identity);
            }
        }
        let mut reads = Vec::new();
        for group in groups.into_values() {
            reads.push(read_group(self.session, group.into_values().collect()));
        }
        for (identity, live) in try_join_all(reads).await?.into_iter().flatten() {
            self.record(&identity, live.as_ref()).await?;
        }
        Ok(())
    }

    /// Records an object that has been read, or that does not exist.
    pub(super) async fn record(&mut self, identity: &Identity, live: Option<&Json>) -> Result<(), Failure> {
        let links = match live {
            Some(live) => Some(Links {
                owners: self.owners_in(identity, live).await?,
                bound_to: bound_to(identity, live),
            }),
            None => None,
        };
        self.known.insert(Key::from_identity(identity), links);
        Ok(())
    }

    /// The deletes that would remove an object through its owners: as it is, or with its `desired` properties.
    pub(super) async fn causes(
        &mut self,
        identity: &Identity,
        prior: &Json,
        desired: &Json,
    ) -> Result<BTreeSet<usize>, Failure> {
        let mut links = self.known.get(&Key::from_identity(identity)).cloned().flatten().unwrap_or_default();
        // Judge the object as it will be after its update: the desired owners replace those declared before.
        if !desired.is_null() {
            let released: Vec<Key> =
                self.owners_in(identity, prior).await?.iter().map(Key::from_identity).collect();
            links.owners.retain(|owner| !released.contains(&Key::from_identity(owner)));
            links.owners.extend(self.owners_in(identity, desired).await?);
            let is_retained = desired["spec"]["persistentVolumeReclaimPolicy"] == "Retain";
            links.bound_to =
                if is_retained { None } else { links.bound_to.or_else(|| bound_to(identity, desired)) };
        }
        // Read the chain of owners level by level, so that `deletes_through` can follow it without requests.
        let mut level: Vec<Identity> = links.all().cloned().collect();
        for _ in 0..MAX_DEPTH {
            self.read(level.clone()).await?;
            let keys: BTreeSet<Key> = level.iter().map(Key::from_identity).collect();
            let above = keys.iter().filter_map(|key| self.known.get(key)?.as_ref());
            level = above.flat_map(Links::all).cloned().collect();
        }
        Ok(self.deletes_through(&identity.kind, &links, MAX_DEPTH))
    }

    /// The deletes that remove an object of a kind through its links. `depth` limits the chain of owners.
    fn deletes_through(&self, kind: &str, links: &Links, depth: usize) -> BTreeSet<usize> {
        let Some(depth) = depth.checked_sub(1) else { return BTreeSet::new() };
        // The deletes that remove one owner: empty if the owner stays, and `None` if it does not exist.
        let of = |owner: &Identity| {
            let key = Key::from_identity(owner);
            let mut causes = self.deletes.containers_of(&key);
            match (self.deletes.by_key.get(&key), self.known.get(&key)) {
                (Some(delete), _) => {
                    // A replaced StatefulSet may leave its claims and pods to its successor.
                    if !delete.handover.keeps(kind) {
                        causes.insert(delete.index);
                    }
                }
                (None, Some(Some(links))) => causes.extend(self.deletes_through(&key.kind, links, depth)),
                (None, _) => return None,
            }
            Some(causes)
        };
        let mut causes = BTreeSet::new();
        for of_owner in links.owners.iter().filter_map(of) {
            if of_owner.is_empty() {
                // One owner that stays keeps the object.
                causes.clear();
                break;
            }
            causes.extend(of_owner);
        }
        causes.extend(links.bound_to.as_ref().and_then(of).unwrap_or_default());
        causes
    }

    /// The owners that an object's metadata names.
    async fn owners_in(&self, identity: &Identity, object: &Json) -> Result<Vec<Identity>, Failure> {
        let mut owners = Vec::new();
        for reference in items(&object["metadata"]["ownerReferences"]) {
            let mut owner = Identity::new(
                text(&reference["apiVersion"]),
                text(&reference["kind"]),
                "",
                text(&reference["name"]),
            );
            if owner.check().is_err() {
                continue;
            }
            // An owner reference has no namespace: a namespaced owner is in that of its dependent.
            match resolve(self.session, &owner).await {
                Ok(api) if api.namespaced => owner.namespace.clone_from(&identity.namespace),
                Ok(_) => {}
                Err(failure) if failure.cause == Cause::NoKind => continue,
                Err(failure) => return Err(failure),
            }
            owners.push(owner);
        }
        Ok(owners)
    }
}

impl Links {
    /// Every linked object.
    fn all(&self) -> impl Iterator<Item = &Identity> {
        self.owners.iter().chain(&self.bound_to)
    }
}

/// The object with which the control plane deletes this one without an owner reference: the claim of a volume, the
/// Service of an `Endpoints`, or the service account of a token Secret.
fn bound_to(identity: &Identity, object: &Json) -> Option<Identity> {
    if identity.api_version != "v1" {
        return None;
    }
    let spec = &object["spec"];
    let bound = match identity.kind.as_str() {
        VOLUME if spec["persistentVolumeReclaimPolicy"] == "Delete" => Identity::new(
            "v1",
            CLAIM,
            spec["claimRef"]["namespace"].as_str()?,
            spec["claimRef"]["name"].as_str()?,
        ),
        "Endpoints" => Identity::new("v1", "Service", &identity.namespace, &identity.name),
        "Secret" => {
            let account = object["metadata"]["annotations"]["kubernetes.io/service-account.name"].as_str()?;
            Identity::new("v1", "ServiceAccount", &identity.namespace, account)
        }
        _ => return None,
    };
    bound.check().is_ok().then_some(bound)
}

/// Reads objects of one kind in one namespace.
pub(super) async fn read_group(
    session: &Session,
    group: Vec<Identity>,
) -> Result<Vec<(Identity, Option<Json>)>, Failure> {
    // A list has only metadata, which does not show a volume's claim.
    if group.len() >= LIST_FROM && group[0].kind != VOLUME {
        let listed =
            async { list_all(session, &resolve(session, &group[0]).await?, &group[0].namespace).await };
        // Without the permission to list, the single reads may still succeed.
        if let Ok(listed) = listed.await {
            let mut by_name: BTreeMap<String, Json> =
                listed.into_iter().map(|live| (text(&live["metadata"]["name"]).to_owned(), live)).collect();
            return Ok(group
                .into_iter()
                .map(|identity| (identity.clone(), by_name.remove(&identity.name)))
                .collect());
        }
    }
    try_join_all(group.into_iter().map(|identity| read_one(session, identity))).await
}

/// Reads one object; `None` if it does not exist.
async fn read_one(session: &Session, identity: Identity) -> Result<(Identity, Option<Json>), Failure> {
    match find(session, &identity).await {
        Ok(found) => Ok((identity, found.map(|found| found.live))),
        Err(failure) => {
            Err(Failure { message: format!("cannot read the owners of {identity}: {failure}"), ..failure })
        }
    }
}
