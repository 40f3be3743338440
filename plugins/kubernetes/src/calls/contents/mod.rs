//! Finds the objects that a delete cascades to, which are called its contents: those in a namespace, those of a
//! CRD's kind, and those that the garbage collector removes with their owners.

mod kept;
mod leftovers;
mod listing;
mod owners;
mod shared;
mod unmanaged;

pub(crate) use kept::{deletes_claims_when_scaled, scale_down};
pub(super) use leftovers::Going;
pub(super) use shared::{Leaving, Remaining, remaining};

use super::find;
use super::handover::{CLAIM, Handover};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::object::namespace_use::NamespaceUse;
use crate::object::{Identity, Type, group_of, text};
use formwork_core_model::Json;
use formwork_plugin::{Contents, ContentsRequest, Fate, ManagedObject};
use owners::Owners;
use std::collections::{BTreeMap, BTreeSet};

/// The identity of an object, independent of the API version and the resource type that it is declared with.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    group: String,
    kind: String,
    namespace: String,
    name: String,
}

impl Key {
    fn from_identity(identity: &Identity) -> Self {
        let Identity { api_version, kind, namespace, name, .. } = identity.clone();
        Self { group: group_of(&api_version).to_owned(), kind, namespace, name }
    }

    fn is(&self, group: &str, kind: &str) -> bool {
        self.group == group && self.kind == kind
    }
}

/// The order of a list that may be cut: the objects that no manifest can create again come first.
fn data_first(identity: &Identity) -> (bool, bool, Key) {
    (identity.kind != CLAIM, identity.kind != "Secret", Key::from_identity(identity))
}

/// A deleted object.
struct Delete {
    /// Its index in the request.
    index: usize,
    identity: Identity,
    handover: Handover,
}

/// The deletes of a request. The numbers are indices into the request.
#[derive(Default)]
struct Deletes {
    by_key: BTreeMap<Key, Delete>,
    /// The existing namespaces among them, by name.
    namespaces: BTreeMap<String, usize>,
    /// The existing CRDs among them, with their live objects, by the group and the kind that they define.
    definitions: BTreeMap<(String, String), (usize, Json)>,
    /// The answers for the resources of namespaces that stay, or that another delete stands for.
    spared: Vec<Contents>,
}

impl Deletes {
    /// Collects the deletes of a request, and sets aside those of namespaces that will stay.
    async fn read(session: &Session, request: &ContentsRequest) -> Result<Self, Failure> {
        let mut deletes = Self::default();
        let mut namespaces = Vec::new();
        for (index, object) in request.objects.iter().enumerate() {
            if object.fate != Fate::Deleted {
                continue;
            }
            if let Some(used) = use_of(object) {
                namespaces.push((index, used.namespace));
            } else if let Some(identity) = identity_of(object) {
                let handover =
                    Handover::from_change(&identity, &object.prior_properties, &object.desired_properties);
                deletes.add(session, Delete { index, identity, handover }).await?;
            }
        }
        // Whether a namespace stays depends on the other deletes.
        let going = Going::from_request(request, &deletes);
        for (index, identity) in namespaces {
            // Several resources may share one namespace. Only the first of them stands for its deletion.
            if deletes.by_key.contains_key(&Key::from_identity(&identity)) {
                deletes.spared.push(Contents::of(index));
            } else if let Some(contents) = shared::spared(session, request, index, &going).await? {
                deletes.spared.push(contents);
            } else {
                deletes.add(session, Delete { index, identity, handover: Handover::Nothing }).await?;
            }
        }
        Ok(deletes)
    }

    /// Adds a delete. A namespace or a CRD is also read, and indexed as a container if it exists.
    async fn add(&mut self, session: &Session, delete: Delete) -> Result<(), Failure> {
        let key = Key::from_identity(&delete.identity);
        if key.is("", "Namespace") {
            if find(session, &delete.identity).await?.is_some() {
                self.namespaces.insert(key.name.clone(), delete.index);
            }
        } else if key.is("apiextensions.k8s.io", "CustomResourceDefinition")
            && let Some(found) = find(session, &delete.identity).await?
        {
            let spec = &found.live["spec"];
            let defined = (text(&spec["group"]).to_owned(), text(&spec["names"]["kind"]).to_owned());
            self.definitions.insert(defined, (delete.index, found.live));
        }
        self.by_key.insert(key, delete);
        Ok(())
    }

    /// The deletes of an object's namespace and of its kind's definition.
    fn containers_of(&self, key: &Key) -> BTreeSet<usize> {
        let definition = self.definitions.get(&(key.group.clone(), key.kind.clone())).map(|(index, _)| index);
        self.namespaces.get(&key.namespace).into_iter().chain(definition).copied().collect()
    }
}

/// The contents of each deleted object. It fails if the owners of a remaining object cannot be read.
pub(crate) async fn contents(session: &Session, request: &ContentsRequest) -> Result<Vec<Contents>, Failure> {
    let managed: BTreeSet<Key> = request
        .objects
        .iter()
        .filter_map(identity_of)
        .map(|identity| Key::from_identity(&identity))
        .collect();
    let deletes = Deletes::read(session, request).await?;
    // Start with an empty result for each delete.
    let mut all: BTreeMap<usize, Contents> =
        deletes.spared.iter().map(|contents| (contents.deleted, contents.clone())).collect();
    for (key, Delete { index, .. }) in &deletes.by_key {
        let mut contents = Contents::of(*index);
        if !key.is("", "Namespace") {
            let defines = deletes.definitions.values().any(|(definition, _)| definition == index);
            contents.relation = String::from(if defines { "defines" } else { "owns" });
        }
        all.insert(*index, contents);
    }
    // Refuse the deletes that would remove an object that is marked to be kept.
    let findings = kept::check_plan(session, &deletes, &managed).await?;
    if let Some(failure) = findings.failure
        && let Some(first) = deletes.by_key.values().next()
        && let Some(contents) = all.get_mut(&first.index)
    {
        let warning =
            format!("is checked for marked objects only in the apply, like the other deletes: {failure}");
        contents.warnings.push(warning);
    }
    for (index, reason) in findings.refusals {
        all.entry(index).or_insert_with(|| Contents::of(index)).refusal = Some(reason);
    }
    // Refuse the deletes that would uninstall a Helm release only because it is renamed.
    for (index, reason) in super::helm::renames(session, request).await? {
        all.entry(index).or_insert_with(|| Contents::of(index)).refusal = Some(reason);
    }

    // Find the managed objects that should remain, but would be lost. `exposed` collects those that could be lost
    // through an owner. An owner is in its dependent's namespace, or is cluster-scoped. The only cluster-scoped object
    // that depends on a namespaced one is a volume.
    let namespaces: BTreeSet<&str> = deletes.by_key.keys().map(|key| key.namespace.as_str()).collect();
    let mut exposed = Vec::new();
    for (index, object) in request.with_fate(Fate::Remains) {
        let Some(identity) = identity_of(object) else { continue };
        let key = Key::from_identity(&identity);
        let mut containers = deletes.containers_of(&key);
        // One object has another id in each API version, and another type as a custom resource.
        let is_same_under_another_id = |delete: &usize| {
            let deleted = &request.objects[*delete];
            object.native_id.is_some()
                && (&deleted.resource_type, &deleted.native_id) != (&object.resource_type, &object.native_id)
        };
        containers
            .extend(deletes.by_key.get(&key).map(|delete| delete.index).filter(is_same_under_another_id));
        let may_have_deleted_owner = namespaces.contains("")
            || namespaces.contains(key.namespace.as_str())
            || key.is("", owners::VOLUME);
        if containers.is_empty() && may_have_deleted_owner {
            exposed.push((index, object, identity));
        }
        add_managed(&mut all, &containers, index);
    }
    let mut owners = Owners::new(session, &deletes);
    let existing = exposed.iter().filter(|(_, object, _)| object.native_id.is_some());
    let existing: Vec<Identity> = existing.map(|(.., identity)| identity.clone()).collect();
    owners.read(existing).await?;
    for (index, object, identity) in exposed {
        let causes = owners.causes(&identity, &object.prior_properties, &object.desired_properties).await?;
        add_managed(&mut all, &causes, index);
    }

    // Finally, the objects that no resource declares.
    unmanaged::add(session, &deletes, &mut owners, request, &managed, &mut all).await;
    Ok(all.into_values().collect())
}

/// Rejects the delete of a marked object, or one that cascades to a marked object. A rollback has no plan that could
/// find them, and a hook may set a mark. `desired` has the properties of the object's successor, or is `null`.
pub(crate) async fn check_unmarked(
    session: &Session,
    identity: &Identity,
    prior: &Json,
    desired: &Json,
) -> Result<(), Failure> {
    let mut deletes = Deletes::default();
    let handover = Handover::from_change(identity, prior, desired);
    deletes.add(session, Delete { index: 0, identity: identity.clone(), handover }).await?;
    match kept::check_delete(session, &deletes, identity).await? {
        Some(reason) => Err(Failure::new(Cause::Invalid, format!("{identity} was not deleted: {reason}"))),
        None => Ok(()),
    }
}

/// How a resource relates to its namespace, as creator or as user; `None` unless it is an existing namespace resource.
fn use_of(object: &ManagedObject) -> Option<NamespaceUse> {
    NamespaceUse::from_id(&object.resource_type, object.native_id.as_ref()?)
}

/// Adds the managed object at an index of the request to the contents of each of these deletes.
fn add_managed(all: &mut BTreeMap<usize, Contents>, deletes: &BTreeSet<usize>, object: usize) {
    for delete in deletes {
        all.entry(*delete).and_modify(|contents| contents.managed.push(object));
    }
}

/// The identity of an existing object, or as much as is known of that of a planned one.
fn identity_of(object: &ManagedObject) -> Option<Identity> {
    let of = Type::named(&object.resource_type).ok()?;
    if let Some(id) = &object.native_id {
        return Identity::parse(of, id).ok();
    }
    let desired = &object.desired_properties;
    let namespace = text(&desired["metadata"]["namespace"]);
    let name = text(&desired["metadata"]["name"]);
    Some(match of {
        Type::BuiltIn(kind) => Identity::built_in(kind, if kind.namespaced { namespace } else { "" }, name),
        Type::Custom => Identity::from_manifest(desired),
    })
}
