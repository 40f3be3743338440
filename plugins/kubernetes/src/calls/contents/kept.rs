//! Rejects a delete of a marked object, or a delete that would cascade to one.

use super::listing::{Kinds, Listable, search};
use super::owners::{Owners, VOLUME, read_group};
use super::{Delete, Deletes, Key};
use crate::calls::find;
use crate::calls::handover::{CLAIM, is_stateful_set, template_names};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::phase;
use crate::kinds;
use crate::marks::{Field, Mark};
use crate::object::{Identity, Type, group_of, is_terminating, items, text};
use formwork_core_model::Json;
use futures_util::future::{join_all, try_join_all};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// The kinds to which controllers copy the marks of an owner or of its template. They hold no data.
const DERIVED: [&str; 5] = ["ControllerRevision", "EndpointSlice", "Job", "Pod", "ReplicaSet"];
/// The number of further marked objects that a refusal names.
const MAX_NAMED: usize = 4;

/// Objects, each with its metadata.
type Objects = Vec<(Identity, Json)>;

/// The extent of a search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Every kind in the namespaces of the deletes.
    Dependents,
    /// Only the contents of a namespace or a kind, claims and volumes.
    Contents,
}

/// The findings of a plan.
#[derive(Default)]
pub(super) struct Findings {
    /// The reasons to refuse deletes, by their indices.
    pub(super) refusals: BTreeMap<usize, String>,
    /// A transient failure of the search. Each delete then repeats the search during the apply.
    pub(super) failure: Option<Failure>,
}

/// Finds the deletes of a plan that must be refused because of a mark. Cascades to the `managed` objects are not
/// reported here, since Formwork itself checks those.
pub(super) async fn check_plan(
    session: &Session,
    deletes: &Deletes,
    managed: &BTreeSet<Key>,
) -> Result<Findings, Failure> {
    // First, the marked objects that a delete would cascade to.
    let searched = async {
        cascade_refusals(session, deletes, managed, find_marked(session, deletes, Extent::Dependents).await?)
            .await
    };
    let mut findings = match searched.await {
        Ok(refusals) => Findings { refusals, failure: None },
        Err(failure) if failure.code().may_pass() => {
            Findings { failure: Some(failure), ..Findings::default() }
        }
        Err(failure) => return Err(failure),
    };
    // Then the marks of the deleted objects themselves, whose refusal replaces that of a cascade.
    for (identity, live) in read_deleted(session, deletes).await {
        let Some(Delete { index, .. }) = deletes.by_key.get(&Key::from_identity(&identity)) else { continue };
        if let Some(reason) = own_mark_refusal(&identity, &live) {
            findings.refusals.insert(*index, reason);
        }
        // Remember which deletes have passed a complete search, so that the apply can search less.
        let uid = text(&live["metadata"]["uid"]);
        if findings.failure.is_none() && !findings.refusals.contains_key(index) {
            session.caches().cleared.lock().insert(uid.to_owned());
        } else {
            session.caches().cleared.lock().remove(uid);
        }
    }
    Ok(findings)
}

/// Checks one delete during the apply, and returns the reason to refuse it, if any. `deletes` holds only that delete.
/// Fails if the object cannot be read.
pub(super) async fn check_delete(
    session: &Session,
    deletes: &Deletes,
    identity: &Identity,
) -> Result<Option<String>, Failure> {
    let Some(found) = find(session, identity).await? else { return Ok(None) };
    if let Some(reason) = own_mark_refusal(identity, &found.live) {
        return Ok(Some(reason));
    }
    // If the plan has searched this object's dependants already, a narrower search is enough.
    let is_cleared = session.caches().cleared.lock().contains(text(&found.live["metadata"]["uid"]));
    let objects = if is_cleared {
        find_marked(session, deletes, Extent::Contents).await?
    } else if deletes.namespaces.is_empty() && deletes.definitions.is_empty() && identity.kind != CLAIM {
        find_marked_shared(session, deletes, identity).await?
    } else {
        find_marked(session, deletes, Extent::Dependents).await?
    };
    // The object's own mark was checked above.
    let managed = BTreeSet::from([Key::from_identity(identity)]);
    Ok(cascade_refusals(session, deletes, &managed, objects).await?.into_values().next())
}

/// The marked objects that could depend on an object. Deletes that wait together share the next search.
async fn find_marked_shared(
    session: &Session,
    deletes: &Deletes,
    identity: &Identity,
) -> Result<Objects, Failure> {
    let arrival = Instant::now();
    let place = (identity.namespace.clone(), identity.namespace.is_empty() && may_have_operator(identity));
    // The lock is held for the whole search. A cached result is reused only if its search began after this call did,
    // so it cannot miss a mark that was set before the call.
    let mut searches = session.caches().searches.lock().await;
    if let Some((start, objects)) = searches.get(&place)
        && *start > arrival
    {
        return Ok(objects.clone());
    }
    let start = Instant::now();
    let objects = find_marked(session, deletes, Extent::Dependents).await?;
    searches.insert(place, (start, objects.clone()));
    Ok(objects)
}

/// The reasons to refuse the deletes that would take marked objects along, by their indices.
async fn cascade_refusals(
    session: &Session,
    deletes: &Deletes,
    managed: &BTreeSet<Key>,
    objects: Objects,
) -> Result<BTreeMap<usize, String>, Failure> {
    let mut owners = Owners::new(session, deletes);
    let mut lost: BTreeMap<usize, Vec<(Identity, Mark)>> = BTreeMap::new();
    for (identity, live) in objects {
        let key = Key::from_identity(&identity);
        if managed.contains(&key) {
            continue;
        }
        let Some(mark) = mark_of(&identity, &live) else { continue };
        // An object is lost with its namespace or its CRD, or else through garbage collection.
        let mut causes = deletes.containers_of(&key);
        if causes.is_empty() {
            causes = match through_owners(&mut owners, &identity, &live).await {
                // An owner that the user may not even read is not one that the user deletes.
                Err(failure) if failure.cause == Cause::Denied => continue,
                found => found?,
            };
        }
        for cause in causes {
            lost.entry(cause).or_default().push((identity.clone(), mark));
        }
    }
    let mut refusals = BTreeMap::new();
    for (index, objects) in lost {
        let remedy = "to leave both in the cluster, first apply this one with `retain = true`, which a source takes in a rule";
        refusals.extend(cascade_refusal(&objects, remedy).map(|reason| (index, reason)));
    }
    Ok(refusals)
}

/// The deletes that would remove an object through its owners, by their indices.
async fn through_owners(
    owners: &mut Owners<'_>,
    identity: &Identity,
    metadata: &Json,
) -> Result<BTreeSet<usize>, Failure> {
    if identity.kind == VOLUME {
        // Its metadata does not show its claim.
        owners.read(vec![identity.clone()]).await?;
    } else {
        owners.record(identity, Some(metadata)).await?;
    }
    // The object is unmanaged, so it has neither prior nor desired properties.
    owners.causes(identity, &Json::Null, &Json::Null).await
}

/// Reads the objects that are to be deleted. One that is missing or unreadable is skipped; its delete checks it again.
async fn read_deleted(session: &Session, deletes: &Deletes) -> Objects {
    let mut groups: BTreeMap<_, Vec<Identity>> = BTreeMap::new();
    for (key, Delete { identity, .. }) in &deletes.by_key {
        // The phase of a Helm release is a resource, but not an object of the cluster.
        if identity.api_version != phase::API_VERSION {
            groups.entry((&key.group, &key.kind, &key.namespace)).or_default().push(identity.clone());
        }
    }
    let reads = join_all(groups.into_values().map(|group| read_group(session, group)));
    let read = reads.await.into_iter().flatten().flatten();
    read.filter_map(|(identity, live)| Some((identity, live?))).collect()
}

/// The reason to refuse the delete of an object that has a mark itself.
fn own_mark_refusal(identity: &Identity, live: &Json) -> Option<String> {
    if is_terminating(live) {
        return None;
    }
    let mark = Mark::against_own_delete(live)?;
    Some(format!(
        "it has {mark} in the cluster. To leave it there, first apply it with `retain = true`, which a source takes in a \
         rule. To delete it, first run {}",
        unmark_command(identity, mark)
    ))
}

/// The marked objects that could go with the deletes, as far as the user may list them.
async fn find_marked(session: &Session, deletes: &Deletes, extent: Extent) -> Result<Objects, Failure> {
    let mut lists = Vec::new();
    for (namespace, listables) in searches(session, deletes, extent).await?.0 {
        lists.push(search_in(session, deletes, namespace, listables.into_values().collect()));
    }
    let mut objects: Objects = try_join_all(lists).await?.into_iter().flatten().collect();
    // A volume goes only with its claim. A claim that no delete names or contains goes only with an owner.
    let loses_claims = !deletes.namespaces.is_empty()
        || deletes.by_key.keys().any(|key| key.is("", CLAIM))
        || objects.iter().any(|(identity, live)| identity.kind == CLAIM && has_owner(live));
    if loses_claims {
        let volumes = Vec::from_iter(Listable::core(VOLUME));
        objects.extend(search_in(session, deletes, String::new(), volumes).await?);
    }
    objects.retain(|(identity, live)| mark_of(identity, live).is_some());
    objects.sort_by_cached_key(|(identity, _)| Key::from_identity(identity));
    objects.dedup_by_key(|(identity, _)| Key::from_identity(identity));
    Ok(objects)
}

/// Lists the objects of some kinds in a namespace, or in the whole cluster if `namespace` is empty.
async fn search_in(
    session: &Session,
    deletes: &Deletes,
    namespace: String,
    listables: Vec<Listable>,
) -> Result<Objects, Failure> {
    // If the namespace or the kind's CRD is deleted, a failed list is an error even for an extension API. The cluster
    // needs the same list to complete that delete.
    let is_needed = |listable: &Listable| {
        let defined = (group_of(&listable.api.api_version).to_owned(), listable.kind.clone());
        deletes.namespaces.contains_key(&namespace) || deletes.definitions.contains_key(&defined)
    };
    search(session, &listables, &namespace, &is_needed).await
}

/// The kinds to list in each namespace, by their versions and names. The empty namespace is the whole cluster.
#[derive(Default)]
struct Searches(BTreeMap<String, BTreeMap<(String, String), Listable>>);

impl Searches {
    /// Adds kinds to list in a namespace, each only once.
    fn add(&mut self, namespace: &str, listables: &[Listable]) {
        for listable in listables {
            let key = (listable.api.api_version.clone(), listable.kind.clone());
            self.0.entry(namespace.to_owned()).or_default().entry(key).or_insert_with(|| listable.clone());
        }
    }
}

/// Decides which kinds to list in which namespaces.
async fn searches(session: &Session, deletes: &Deletes, extent: Extent) -> Result<Searches, Failure> {
    let is_wide = extent == Extent::Dependents;
    let identities = deletes.by_key.values().map(|delete| &delete.identity);
    let objects: Vec<&Identity> =
        identities.filter(|identity| identity.api_version != phase::API_VERSION).collect();
    // Discovery is needed only where every kind is listed.
    let kinds = if is_wide && !objects.is_empty() || !deletes.namespaces.is_empty() {
        Kinds::try_discover(session).await?
    } else {
        Kinds::default()
    };
    let claims = Listable::core(CLAIM);
    let mut searches = Searches::default();
    // A deleted namespace takes all its objects with it.
    for namespace in deletes.namespaces.keys() {
        searches.add(namespace, &kinds.namespaced);
        searches.add(namespace, claims.as_slice());
    }
    // A deleted CRD takes the objects of its kind in every namespace.
    for (_, definition) in deletes.definitions.values() {
        searches.add("", Listable::defined_by(definition).as_slice());
    }
    // Any other object takes its dependents. Claims hold data, so even a narrow search lists them for likely owners.
    for identity in objects {
        if is_wide || may_have_operator(identity) || is_stateful_set(identity) {
            searches.add(&identity.namespace, claims.as_slice());
        }
        if !is_wide {
            continue;
        }
        if identity.namespace.is_empty() {
            searches.add("", &kinds.cluster_wide);
        }
        // Listing every kind in every namespace is worth its cost only for the objects of operators.
        if !identity.namespace.is_empty() || may_have_operator(identity) {
            searches.add(&identity.namespace, &kinds.namespaced);
        }
    }
    // Derived kinds, such as pods, have the longest lists. Their marks count only on objects without an owner, and
    // those are lost only with their namespace.
    for (namespace, listables) in &mut searches.0 {
        if !deletes.namespaces.contains_key(namespace) {
            listables.retain(|_, listable| !is_derived(&listable.api.api_version, &listable.kind));
        }
    }
    Ok(searches)
}

/// Whether an operator may manage the object: it is a custom resource or a CRD.
pub(super) fn may_have_operator(identity: &Identity) -> bool {
    matches!(identity.of, Type::Custom) || identity.kind == "CustomResourceDefinition"
}

fn has_owner(live: &Json) -> bool {
    !items(&live["metadata"]["ownerReferences"]).is_empty()
}

/// Whether a kind is one of the built-in [`DERIVED`] kinds.
fn is_derived(api_version: &str, kind: &str) -> bool {
    DERIVED.contains(&kind) && kinds::by_manifest(api_version, kind).is_some()
}

/// The mark of a listed object, unless a controller has copied it there.
fn mark_of(identity: &Identity, live: &Json) -> Option<Mark> {
    let mark = Mark::against_delete(live)?;
    let is_copy = has_owner(live) && is_derived(&identity.api_version, &identity.kind)
        || identity.kind == "Endpoints" && mark.field == Field::Label;
    (!is_copy && !is_terminating(live)).then_some(mark)
}

/// The warning about the claims that the controller deletes after an update of a `StatefulSet`. Fails if one is marked.
pub(crate) async fn scale_down(
    session: &Session,
    set: &Identity,
    prior: &Json,
    desired: &Json,
) -> Result<Option<String>, Failure> {
    // The range of the pods' ordinals.
    let ordinals = |properties: &Json| {
        let start = properties["spec"]["ordinals"]["start"].as_u64().unwrap_or_default();
        Some(start..start + properties["spec"]["replicas"].as_u64()?)
    };
    let Some(after) = ordinals(desired) else { return Ok(None) };
    // The prior properties lack the count if it was not declared.
    let before = ordinals(prior).unwrap_or(0..u64::MAX);
    // A claim is named `TEMPLATE-SET-ORDINAL`.
    let is_scaled_away = |claim: &str| {
        template_names(desired).iter().any(|template| {
            let rest = claim.strip_prefix(format!("{template}-{}-", set.name).as_str());
            let ordinal = rest.and_then(|rest| rest.parse::<u64>().ok());
            ordinal.is_some_and(|ordinal| before.contains(&ordinal) && !after.contains(&ordinal))
        })
    };
    let claims = Listable::core(CLAIM);
    let mut names = Vec::new();
    let mut lost = Vec::new();
    // `|_| true`: the check cannot do without this list.
    for (claim, live) in search(session, claims.as_slice(), &set.namespace, &|_| true).await? {
        if is_scaled_away(&claim.name) {
            names.push(claim.name.clone());
            lost.extend(mark_of(&claim, &live).map(|mark| (claim, mark)));
        }
    }
    match cascade_refusal(&lost, "to keep it, first apply `whenScaled: Retain`") {
        Some(reason) => Err(Failure::invalid("spec.replicas", reason)),
        None => Ok((!names.is_empty()).then(|| format!("deletes its claims {}", names.join(", ")))),
    }
}

/// Whether properties are those of a `StatefulSet` whose controller deletes the claims of the pods that it scales away.
pub(crate) fn deletes_claims_when_scaled(properties: &Json) -> bool {
    text(&properties["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"]) == "Delete"
}

/// The reason to refuse a change that would delete these objects; `None` if there are none.
fn cascade_refusal(objects: &[(Identity, Mark)], remedy: &str) -> Option<String> {
    let ((identity, mark), others) = objects.split_first()?;
    let mut names: Vec<String> = others.iter().take(MAX_NAMED).map(|(other, _)| other.to_string()).collect();
    if others.len() > MAX_NAMED {
        names.push(format!("{} more", others.len() - MAX_NAMED));
    }
    let also = if names.is_empty() { String::new() } else { format!(" Also marked: {}.", names.join(", ")) };
    Some(format!(
        "that would also delete {identity}, which has {mark}.{also} To allow that, first run {}; {remedy}",
        unmark_command(identity, *mark)
    ))
}

/// The command that removes a mark.
fn unmark_command(identity: &Identity, mark: Mark) -> String {
    let Key { group, kind, namespace, name } = Key::from_identity(identity);
    let verb = if mark.field == Field::Label { "label" } else { "annotate" };
    let group = if group.is_empty() { String::new() } else { format!(".{group}") };
    let namespace = if namespace.is_empty() { String::new() } else { format!(" -n {namespace}") };
    format!("`kubectl {verb} {kind}{group} {name}{namespace} {}-`", mark.key)
}
