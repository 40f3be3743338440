//! Deletes a `StatefulSet` that is replaced, so that its successor takes over its claims and, if it can, its pods.

use super::write::{delete, delete_with};
use super::{LiveObject, api_of, find, list_all, patch};
use crate::connection::{Route, Session};
use crate::failure::{Cause, Failure};
use crate::kinds;
use crate::object::{Identity, is_terminating, items, text};
use formwork_core_model::{Json, same};
use kube::core::params::{DeleteParams, Patch};
use serde_json::json;
use std::time::Duration;
use tokio::time::Instant;

pub(super) const CLAIM: &str = "PersistentVolumeClaim";
/// How long one attempt waits for the controller to see a change.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// The dependents that a deleted object leaves for its successor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Handover {
    Nothing,
    Claims,
    PodsAndClaims,
}

impl Handover {
    /// Decides which dependents a deleted object hands over. `desired` has the successor's properties, with `null` for
    /// a value that is not known yet, and is itself `null` if there is no successor.
    pub(super) fn from_change(identity: &Identity, prior: &Json, desired: &Json) -> Self {
        let names = [("name", &identity.name), ("namespace", &identity.namespace)];
        let is_renamed = names
            .iter()
            .any(|(field, old)| desired["metadata"][field].as_str().is_some_and(|new| new != *old));
        if !is_stateful_set(identity) || desired.is_null() || is_renamed {
            return Self::Nothing;
        }
        let is_unchanged = |field: &str| same(&prior["spec"][field], &desired["spec"][field]);
        // Pods cannot change these, and would hold the names that the successor needs for its own.
        let pods_fit = names.iter().all(|(field, _)| desired["metadata"][field].is_string())
            && is_unchanged("selector")
            && is_unchanged("serviceName")
            && template_names(prior) == template_names(desired);
        // Pods are kept only if one of these immutable fields forces the replacement. Otherwise the user asked for it,
        // or the create failed, and new pods are the point of it.
        let is_forced = !is_unchanged("volumeClaimTemplates") || !is_unchanged("podManagementPolicy");
        if pods_fit && is_forced { Self::PodsAndClaims } else { Self::Claims }
    }

    /// Whether dependents of a kind outlive their owner.
    pub(super) fn keeps(self, kind: &str) -> bool {
        self == Self::PodsAndClaims || self == Self::Claims && kind == CLAIM
    }
}

pub(super) fn is_stateful_set(identity: &Identity) -> bool {
    identity.kind == "StatefulSet" && identity.api_version == "apps/v1"
}

/// The names of a set's claim templates.
pub(super) fn template_names(set: &Json) -> Vec<&str> {
    items(&set["spec"]["volumeClaimTemplates"])
        .iter()
        .map(|template| text(&template["metadata"]["name"]))
        .collect()
}

/// The API route of persistent volume claims.
pub(super) fn claims_api() -> Route {
    api_of(kinds::by_manifest("v1", CLAIM).expect("claims are a built-in kind"))
}

/// Starts the deletion of an object that is then created again, and returns it if it is still there.
pub(crate) async fn delete_replaced(
    session: &Session,
    identity: &Identity,
    prior: &Json,
    desired: &Json,
) -> Result<Option<Json>, Failure> {
    match Handover::from_change(identity, prior, desired) {
        Handover::Nothing => {}
        Handover::PodsAndClaims => return delete_with(session, identity, DeleteParams::orphan()).await,
        Handover::Claims => {
            if let Some(set) = find(session, identity).await?.filter(|set| !is_terminating(&set.live)) {
                release_claims(session, identity, &set).await?;
            }
        }
    }
    delete(session, identity).await
}

/// Removes a set from the owners of its claims. A repetition after a crash completes it.
async fn release_claims(session: &Session, identity: &Identity, set: &LiveObject) -> Result<(), Failure> {
    // First stop the controller from making the set an owner of its claims.
    let deletes_claims = set.live["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete";
    if deletes_claims {
        let retain = json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}});
        patch(session, &set.api, identity, &Patch::Merge(retain)).await?;
    }
    // A set that retains its claims needs no permission to list them.
    let claims = match list_all(session, &claims_api(), &identity.namespace).await {
        Err(failure) if failure.cause == Cause::Denied && !deletes_claims => return Ok(()),
        listed => listed?,
    };
    let uid = &set.live["metadata"]["uid"];
    let is_owned =
        |claim: &&Json| items(&claim["metadata"]["ownerReferences"]).iter().any(|owner| owner["uid"] == *uid);
    let owned: Vec<&Json> = claims.iter().filter(is_owned).collect();
    if deletes_claims || !owned.is_empty() {
        // Until the controller has seen the `Retain` policy, it would put the owner references back.
        wait_until_observed(session, identity).await?;
    }
    let release =
        Patch::Strategic(json!({"metadata": {"ownerReferences": [{"$patch": "delete", "uid": uid}]}}));
    for claim in owned {
        let claim = Identity::new("v1", CLAIM, &identity.namespace, text(&claim["metadata"]["name"]));
        match patch(session, &claims_api(), &claim, &release).await {
            Err(failure) if failure.cause != Cause::Missing => return Err(failure),
            _ => {}
        }
    }
    Ok(())
}

/// Waits until the controller has seen a set's latest change, if it has seen the set at all.
async fn wait_until_observed(session: &Session, identity: &Identity) -> Result<(), Failure> {
    let started = Instant::now();
    while let Some(LiveObject { live, .. }) = find(session, identity).await? {
        let observed = live["status"]["observedGeneration"].as_u64();
        if observed.is_none() || observed >= live["metadata"]["generation"].as_u64() {
            break;
        }
        if started.elapsed() > OBSERVE_TIMEOUT {
            let message = format!("the controller has not released the claims of {identity} yet");
            return Err(Failure::new(Cause::Conflict, message));
        }
        tracing::debug!(target: "formwork::wait", wait_ms = PAUSE.as_millis(), "waiting for a controller");
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_are_kept_only_if_they_fit_a_successor_of_the_same_name() {
        let identity =
            Identity::built_in(kinds::by_manifest("apps/v1", "StatefulSet").unwrap(), "shop", "db");
        let set = |name: Json, service: &str, claim: &str, size: &str| {
            let templates = json!([{"metadata": {"name": claim}, "spec": {"size": size}}]);
            json!({
                "metadata": {"name": name, "namespace": "shop"},
                "spec": {"serviceName": service, "volumeClaimTemplates": templates},
            })
        };
        let prior = set(json!("db"), "db", "data", "1Gi");
        for (desired, expected) in [
            (set(json!("db"), "db", "data", "2Gi"), Handover::PodsAndClaims),
            (set(json!("db"), "other", "data", "2Gi"), Handover::Claims),
            (set(json!("db"), "db", "logs", "1Gi"), Handover::Claims),
            (set(Json::Null, "db", "data", "2Gi"), Handover::Claims),
            (prior.clone(), Handover::Claims),
            (set(json!("db2"), "db", "data", "2Gi"), Handover::Nothing),
            (Json::Null, Handover::Nothing),
        ] {
            assert_eq!(Handover::from_change(&identity, &prior, &desired), expected, "{desired}");
        }
    }
}
