//! Lists the unmanaged objects that go with a delete. A failure to list them is a warning.

use super::kept::may_have_operator;
use super::listing::{Kinds, Listable, identity_in_list, list_each};
use super::owners::Owners;
use super::{Delete, Deletes, Key};
use crate::calls::handover::{CLAIM, Handover, claims_api, is_stateful_set, template_names};
use crate::calls::list_all;
use crate::calls::write::OWNERS_OF_PODS;
use crate::connection::Session;
use crate::failure::Failure;
use crate::object::{Identity, items, text};
use formwork_core_model::Json;
use formwork_core_model::wording::name_few;
use formwork_plugin::{Contents, ContentsRequest};
use std::collections::{BTreeMap, BTreeSet};

/// The number of claims, and of kinds that could not be listed, that a warning names.
const MAX_NAMED: usize = 5;

/// Adds the objects that are not `managed` to the contents of namespaces, definitions and owners of claims.
pub(super) async fn add(
    session: &Session,
    deletes: &Deletes,
    owners: &mut Owners<'_>,
    request: &ContentsRequest,
    managed: &BTreeSet<Key>,
    all: &mut BTreeMap<usize, Contents>,
) {
    // Claims come first, since a list is cut.
    add_owned_claims(session, deletes, owners, request, managed, all).await;
    if !deletes.namespaces.is_empty() {
        let Kinds { namespaced: kinds, unlisted, .. } = Kinds::discover(session).await;
        for (namespace, index) in &deletes.namespaces {
            let Some(contents) = all.get_mut(index) else { continue };
            add_listed(session, &kinds, unlisted.clone(), namespace, managed, contents).await;
        }
    }
    for (index, definition) in deletes.definitions.values() {
        let Some(contents) = all.get_mut(index) else { continue };
        let (kinds, unlisted) = match Listable::defined_by(definition) {
            Some(kind) => (vec![kind], Vec::new()),
            None => (Vec::new(), vec!["its kind, of which no version is served".to_owned()]),
        };
        add_listed(session, &kinds, unlisted, "", managed, contents).await;
    }
}

/// Adds the claims that go with their owners. Unlike other dependents, they hold data.
async fn add_owned_claims(
    session: &Session,
    deletes: &Deletes,
    owners: &mut Owners<'_>,
    request: &ContentsRequest,
    managed: &BTreeSet<Key>,
    all: &mut BTreeMap<usize, Contents>,
) {
    // The empty namespace is the whole cluster.
    let mut holders: BTreeMap<&str, Vec<&Delete>> = BTreeMap::new();
    for (key, delete) in &deletes.by_key {
        let may_own = if key.namespace.is_empty() {
            may_have_operator(&delete.identity)
        } else {
            // The claims of other workloads last only as long as a pod.
            is_stateful_set(&delete.identity)
                || may_have_operator(&delete.identity)
                || !OWNERS_OF_PODS.contains(&key.kind.as_str())
        };
        if may_own && !deletes.namespaces.contains_key(&key.namespace) {
            holders.entry(&key.namespace).or_default().push(delete);
        }
    }
    let mut known = managed.clone();
    for (namespace, holders) in holders {
        // Report the claims that are lost, and then warn about those that a replaced StatefulSet keeps.
        let claims = add_claims(session, deletes, owners, namespace, &mut known, all).await;
        for delete in holders.into_iter().filter(|delete| is_stateful_set(&delete.identity)) {
            let Some(contents) = all.get_mut(&delete.index) else { continue };
            contents.warnings.extend(match &claims {
                Ok(claims) => {
                    handover_warning(delete, &request.objects[delete.index].prior_properties, claims)
                }
                Err(_) if delete.handover != Handover::Nothing => {
                    Some("keeps its claims, with their size and class".to_owned())
                }
                Err(failure) => Some(format!("may delete its claims, which could not be listed: {failure}")),
            });
        }
    }
}

/// Adds the objects of some kinds in a namespace, or in all if that is empty.
async fn add_listed(
    session: &Session,
    kinds: &[Listable],
    mut unlisted: Vec<String>,
    namespace: &str,
    managed: &BTreeSet<Key>,
    contents: &mut Contents,
) {
    let mut found = Vec::new();
    for (kind, listed) in list_each(session, kinds, namespace).await {
        let Ok(listed) = listed else {
            unlisted.push(format!("`{}`", kind.api.plural));
            continue;
        };
        for (identity, live) in listed {
            let is_noise = !namespace.is_empty() && is_generated(&identity, &live);
            if !is_noise && !managed.contains(&Key::from_identity(&identity)) {
                found.push(identity);
            }
        }
    }
    found.sort_by_key(super::data_first);
    for identity in found {
        contents.add_unmanaged(identity.to_string());
    }
    if !unlisted.is_empty() {
        contents
            .warnings
            .push(format!("also deletes objects that could not be listed: {}", truncated_list(&unlisted)));
    }
}

/// Adds a namespace's claims that are not `known` to the deletes of their owners. Returns the names of all its claims.
async fn add_claims(
    session: &Session,
    deletes: &Deletes,
    owners: &mut Owners<'_>,
    namespace: &str,
    known: &mut BTreeSet<Key>,
    all: &mut BTreeMap<usize, Contents>,
) -> Result<Vec<String>, Failure> {
    let mut names = Vec::new();
    for live in list_all(session, &claims_api(), namespace).await? {
        let claim = identity_in_list("v1", CLAIM, &live);
        if !deletes.namespaces.contains_key(&claim.namespace) && !known.contains(&Key::from_identity(&claim))
        {
            owners.record(&claim, Some(&live)).await?;
            for cause in owners.causes(&claim, &Json::Null, &Json::Null).await? {
                all.entry(cause).and_modify(|contents| contents.add_unmanaged(claim.to_string()));
            }
            known.insert(Key::from_identity(&claim));
        }
        names.push(claim.name);
    }
    Ok(names)
}

/// The warning that a replaced `StatefulSet` keeps its existing claims, which are named `TEMPLATE-SET-ORDINAL`.
fn handover_warning(delete: &Delete, set: &Json, claims: &[String]) -> Option<String> {
    let pods = match delete.handover {
        Handover::Nothing => return None,
        Handover::Claims => "deletes its pods and keeps",
        Handover::PodsAndClaims => "keeps its pods and",
    };
    let prefixes: Vec<String> =
        template_names(set).iter().map(|template| format!("{template}-{}-", delete.identity.name)).collect();
    let is_own = |claim: &&String| {
        prefixes
            .iter()
            .filter_map(|prefix| claim.strip_prefix(prefix.as_str()))
            .any(|rest| rest.parse::<u32>().is_ok())
    };
    let own: Vec<String> = claims.iter().filter(is_own).map(|claim| format!("`{claim}`")).collect();
    (!own.is_empty()).then(|| {
        format!(
            "{pods} its claims: {}. A changed claim template applies only to new claims; resize these with `kubectl edit pvc`",
            truncated_list(&own)
        )
    })
}

/// Whether an object of a namespace is made by the control plane or by its owner, and holds no data of its own.
fn is_generated(identity: &Identity, live: &Json) -> bool {
    match (identity.kind.as_str(), identity.name.as_str()) {
        (CLAIM, _) => false,
        // The records of a release go with its phases.
        ("Secret", _) if text(&live["metadata"]["labels"]["owner"]).starts_with("formwork") => true,
        ("ServiceAccount", "default") | ("ConfigMap", "kube-root-ca.crt") | ("Endpoints", _) => true,
        _ => !items(&live["metadata"]["ownerReferences"]).is_empty(),
    }
}

/// Joins the first [`MAX_NAMED`] names, and counts the rest.
pub(super) fn truncated_list(names: &[String]) -> String {
    name_few(names, MAX_NAMED)
}
