//! Keeps Formwork and an autoscaler from fighting over a workload's replica count. The declared count is written only
//! when it changes, or when the autoscaler is deleted.

use super::{collection, delete, find, patch};
use crate::connection::{Route, Session};
use crate::failure::{Cause, Failure};
use crate::object::replicas::{
    COUNT_ANNOTATION, ScaleTarget, is_autoscaler, is_marked_autoscaled, replicas, was_scaled_by,
};
use crate::object::{DeclaredObject, Identity, is_terminating, items, text};
use formwork_core_model::Json;
use kube::core::params::{ListParams, Patch};
use serde_json::json;

/// A kind of autoscaler.
struct AutoscalerKind {
    api_version: &'static str,
    plural: &'static str,
    /// The start of the name under which its controller writes.
    manager: &'static str,
    /// The field with its least count, and that field's default.
    minimum: &'static str,
    default_minimum: u64,
}

const KINDS: [AutoscalerKind; 2] = [
    AutoscalerKind {
        api_version: "autoscaling/v2",
        plural: "horizontalpodautoscalers",
        manager: "kube-controller-manager",
        minimum: "minReplicas",
        default_minimum: 1,
    },
    AutoscalerKind {
        api_version: "keda.sh/v1alpha1",
        plural: "scaledobjects",
        manager: "keda",
        minimum: "minReplicaCount",
        default_minimum: 0,
    },
];

/// The effect of an update on a workload's count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Count {
    /// It is applied like any other field.
    Declared,
    /// It stays, since an autoscaler decides it.
    Left,
    /// It is set, although an autoscaler still exists.
    TakenBack,
}

/// Whether an active autoscaler targets a workload. One that never scales to zero is inactive at zero replicas.
async fn has_autoscaler(session: &Session, live: &Json) -> Result<bool, Failure> {
    for kind in &KINDS {
        let api = Route {
            api_version: kind.api_version.to_owned(),
            plural: kind.plural.to_owned(),
            namespaced: true,
        };
        let request = collection(&api, text(&live["metadata"]["namespace"])).list(&ListParams::default());
        let is_active = |autoscaler: &Json| {
            let spec = &autoscaler["spec"];
            let reaches_zero = spec[kind.minimum].as_u64().unwrap_or(kind.default_minimum) == 0
                || spec["idleReplicaCount"] == 0;
            !is_terminating(autoscaler)
                && ScaleTarget::from_autoscaler(autoscaler).is(live)
                && (reaches_zero || replicas(live) != Some(0))
        };
        // Without permission to list autoscalers, go by the field manager that last set the count.
        let is_found = match session.send(request).await {
            Ok(list) => items(&list.body["items"]).iter().any(is_active),
            Err(failure) if failure.cause == Cause::Denied => was_scaled_by(live, kind.manager),
            Err(failure) if matches!(failure.cause, Cause::NoKind | Cause::Missing) => false,
            Err(failure) => return Err(failure),
        };
        if is_found {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether an autoscaler decides a workload's count: `manifest` is annotated as autoscaled and the workload is not
/// at zero, or the cluster has an active autoscaler for it.
async fn is_autoscaled(session: &Session, live: &Json, manifest: &Json) -> Result<bool, Failure> {
    Ok(is_marked_autoscaled(manifest) && replicas(live) != Some(0) || has_autoscaler(session, live).await?)
}

/// Keeps autoscaling from showing as drift: if an autoscaler decides the live count, puts the prior count into
/// `shown`, the properties that a read returns.
pub(crate) async fn hide_scaling(
    session: &Session,
    live: &Json,
    prior: Option<&Json>,
    shown: &mut Json,
) -> Result<(), Failure> {
    if let Some(before) = prior.and_then(replicas)
        && replicas(shown).is_some_and(|current| current != before)
        && is_autoscaled(session, live, live).await?
    {
        shown["spec"]["replicas"] = before.into();
    }
    Ok(())
}

/// Decides the effect of an update on the count, and changes the declaration for it.
pub(super) async fn resolve_count(
    session: &Session,
    live: &Json,
    prior: &Json,
    declared: &mut DeclaredObject,
) -> Result<Count, Failure> {
    let Some(current) = replicas(live) else { return Ok(Count::Declared) };
    let before = replicas(prior);
    let is_marked = is_marked_autoscaled(&declared.manifest);
    let may_stay = match replicas(&declared.manifest) {
        // The declaration has dropped its count.
        None => before.is_some(),
        // The declaration has gained a count, or has lost its autoscaled annotation.
        Some(wanted) if !is_marked && (before.is_none() || is_marked_autoscaled(prior)) => {
            if !has_autoscaler(session, live).await? {
                return Ok(Count::Declared);
            }
            // Record the count, so that `reset_count` can write it again when the autoscaler is deleted.
            declared.annotate(COUNT_ANNOTATION, &wanted.to_string());
            return Ok(Count::TakenBack);
        }
        // The declared count is unchanged, and something else has scaled the workload.
        Some(wanted) => before == Some(wanted) && current != wanted,
    };
    if may_stay && is_autoscaled(session, live, &declared.manifest).await? {
        if let Some(Json::Object(spec)) = declared.manifest.get_mut("spec") {
            spec.shift_remove("replicas");
        }
        return Ok(Count::Left);
    }
    Ok(Count::Declared)
}

/// [`delete`] for an object that is not being replaced. If it is an autoscaler, its workload's declared count is then
/// written again, because the autoscaler may have scaled it since the update that set the count.
pub(crate) async fn delete_permanently(
    session: &Session,
    identity: &Identity,
) -> Result<Option<Json>, Failure> {
    // The autoscaler names its workload, so it must be read before it is deleted.
    let workload = workload_of(session, identity).await?;
    let left = delete(session, identity).await?;
    if let Some(workload) = workload {
        // A failure is ignored: the autoscaler has been deleted anyway, and a wrong count shows as drift.
        _ = reset_count(session, &workload, identity).await;
    }
    Ok(left)
}

/// The workload of an object that is an autoscaler.
async fn workload_of(session: &Session, identity: &Identity) -> Result<Option<Identity>, Failure> {
    if !is_autoscaler(&identity.api_version, &identity.kind) {
        return Ok(None);
    }
    let Some(found) = find(session, identity).await? else { return Ok(None) };
    let target = ScaleTarget::from_autoscaler(&found.live);
    let workload = Identity::new(target.api_version, target.kind, &identity.namespace, target.name);
    Ok(workload.check().is_ok().then_some(workload))
}

/// Scales a workload to the count in its [`COUNT_ANNOTATION`], if it has one, and removes the annotation. `deleted` is
/// the autoscaler that has just been deleted.
async fn reset_count(session: &Session, workload: &Identity, deleted: &Identity) -> Result<(), Failure> {
    let Some(found) = find(session, workload).await? else { return Ok(()) };
    let Ok(count) = text(&found.live["metadata"]["annotations"][COUNT_ANNOTATION]).parse::<u64>() else {
        return Ok(());
    };
    // Leave the count if another autoscaler has taken over. The check is skipped for a KEDA ScaledObject, whose own
    // HorizontalPodAutoscaler lingers and would be mistaken for a successor.
    if deleted.kind != "ScaledObject" && has_autoscaler(session, &found.live).await? {
        return Ok(());
    }
    let changes = json!({"metadata": {"annotations": {COUNT_ANNOTATION: null}}, "spec": {"replicas": count}});
    patch(session, &found.api, workload, &Patch::Merge(changes)).await.map(drop)
}
