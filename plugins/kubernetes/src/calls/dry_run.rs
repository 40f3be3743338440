//! Checks each planned create and update with a server-side dry run. The result is an [`Opinion`]: the plugin's
//! warnings, rejections and corrections for the plan.

use super::autoscalers::{Count, resolve_count};
use super::helm::stored_manifests;
use super::wait::dropped_note;
use super::write::{Mode, find_for_update, try_create, try_update};
use super::{collection, find, has_expired, resolve};
use crate::connection::{ApiResponse, Session};
use crate::failure::{Cause, Failure};
use crate::marks::Mark;
use crate::object::claims::{shrink_refusal, size_path};
use crate::object::namespace_use::NamespaceUse;
use crate::object::replicas::replicas;
use crate::object::{
    DeclaredObject, Identity, MANAGER, Secrets, Type, check_overwrite, guarded_fields,
    is_aggregation_remnant, is_applied_by_us, is_unwritten, managed_fields_for_removal, manifest_of,
    properties, record_helms_keys,
};
use crate::{kinds, schema};
use formwork_core_model::reserved::UNCHANGED;
use formwork_core_model::{Json, Path, TypeName};
use formwork_plugin::{CallContext, Opinion, PlanChangeRequest, PropertyChange};
use kube::core::params::PostParams;
use serde_json::json;

/// The kinds that decide whether another object is authorised and admitted.
const GATEKEEPERS: [&str; 15] = [
    "ClusterRole",
    "ClusterRoleBinding",
    "LimitRange",
    "MutatingWebhookConfiguration",
    "Namespace",
    "PriorityClass",
    "ResourceQuota",
    "Role",
    "RoleBinding",
    "RuntimeClass",
    "ServiceAccount",
    "StorageClass",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
];

/// Tries a create or an update. It fails if the server cannot be asked.
pub(crate) async fn dry_run(
    session: &Session,
    request: &PlanChangeRequest,
    declared: &mut DeclaredObject,
) -> Result<Opinion, Failure> {
    // A resource that only uses an existing namespace writes nothing, so there is nothing to try.
    if let Some(opinion) = super::namespaces::dry_run(session, request, &declared.identity).await? {
        return Ok(opinion);
    }
    let mut opinion = Opinion::default();
    let tried = match &request.native_id {
        None if has_new_namespace(request) => validate_elsewhere(session, declared).await.map(|()| None),
        None => create(session, declared, &mut opinion).await,
        Some(id) => {
            let identity = Identity::parse(declared.identity.of, id)?;
            update(session, &identity, request.prior_properties.as_ref(), declared, &mut opinion).await
        }
    };
    let of = declared.identity.of;
    let sent = request.properties.expose();
    match tried {
        Ok(None) => {}
        Ok(Some(ApiResponse { body, warnings })) => {
            // The server has accepted the write. Warn about the fields that it dropped, and pass on its own warnings.
            let answer = properties(of, &body, Some(sent), Secrets::Omit);
            opinion.warnings.extend(dropped_note(&declared.identity, sent, &answer));
            let redacted =
                |warning: &String| format!("the server warns: {}", declared.secrets.redact(warning));
            opinion.warnings.extend(warnings.iter().map(redacted));
        }
        Err(failure) => {
            return opinion_on_failure(opinion, &declared.identity, sent, failure.shown(&declared.secrets));
        }
    }
    Ok(opinion)
}

/// Rejects an adoption that changes a Secret's values, or returns a warning if it may. It compares those that are
/// known.
pub(crate) async fn check_adoption(
    session: &Session,
    context: &CallContext,
    of: Type,
    request: &PlanChangeRequest,
) -> Result<Opinion, Failure> {
    let Some(id) = &request.native_id else { return Ok(Opinion::default()) };
    if NamespaceUse::of_user(&request.resource_type, id).is_some() {
        return Ok(Opinion::default());
    }
    let identity = Identity::parse(of, id)?;
    if identity.kind != "Secret" {
        return Ok(Opinion::default());
    }
    // The dry run reports a failure, and the update checks again.
    let Ok(Some(mut found)) = find(session, &identity).await else { return Ok(Opinion::default()) };
    let is_first_write = is_unwritten(of, &found.live, request.prior_properties.as_ref());
    // A resource with a row (a record in the state) is checked only until it has written the Secret. One that is being
    // adopted has no row and is always checked, even if an earlier resource wrote the Secret.
    if context.row.is_some() && !is_first_write {
        return Ok(Opinion::default());
    }
    let stored = stored_manifests(session, &found.live).await.unwrap_or_default();
    record_helms_keys(&mut found.live, &stored);
    let manifest = manifest_of(of, request.properties.expose());
    let warning = check_overwrite(&identity, &found.live, &manifest)?;
    let mut opinion = warning.into_iter().fold(Opinion::default(), Opinion::warn);
    // The values of a takeover from Helm may not be known yet, but its write fails rather than change one.
    if !stored.is_empty() && is_first_write {
        for field in guarded_fields(&found.live, &manifest) {
            opinion.changes.push(PropertyChange::new(Path::of([UNCHANGED, field]), None, None));
        }
    }
    Ok(opinion)
}

/// Tries a create, and adds any warnings to `opinion`. Returns the server's response, or `None` if the name is taken
/// and the object could only be validated.
async fn create(
    session: &Session,
    declared: &mut DeclaredObject,
    opinion: &mut Opinion,
) -> Result<Option<ApiResponse>, Failure> {
    match try_create(session, declared, Mode::DryRun).await {
        Err(failure) if failure.cause == Cause::Conflict => {}
        Err(failure) if failure.cause == Cause::NoNamespace => {
            return validate_elsewhere(session, declared).await.and(Err(failure));
        }
        other => return other.map(Some),
    }
    // The plan may delete the object first, as a replacement does.
    let identity = &declared.identity;
    if let Some(found) = find(session, identity).await? {
        // This is no rejection, since the repetition of a create with an unknown outcome finds its own object too.
        if let Some(mark) = Mark::against_pruning(&found.live) {
            opinion.warnings.push(format!(
                "{identity} already exists and has {mark}, so it stays, and the create fails. Adopt it; or to replace it, \
                 first apply it unchanged with a rule that has `retain = false`"
            ));
        } else if !is_applied_by_us(&found.live) && !is_aggregation_remnant(&found.live, &declared.manifest) {
            opinion
                .warnings
                .push(format!("{identity} already exists, so the create fails unless it is deleted first"));
        }
    }
    validate_alone(session, declared).await.map(|()| None)
}

/// Validates a declaration regardless of the object that has its name.
async fn validate_alone(session: &Session, declared: &DeclaredObject) -> Result<(), Failure> {
    let identity = &declared.identity;
    // A POST is validated before its name is found to be taken.
    let parameters = PostParams { dry_run: true, field_manager: Some(MANAGER.to_owned()) };
    let objects = collection(&resolve(session, identity).await?, &identity.namespace);
    match session.send(objects.create(&parameters, declared.manifest.to_string().into_bytes())).await {
        Err(failure) if failure.cause != Cause::Conflict => Err(failure),
        _ => Ok(()),
    }
}

/// Whether a request is for a create that is known but for its namespace, which the plan creates.
pub(crate) fn has_new_namespace(request: &PlanChangeRequest) -> bool {
    request.native_id.is_none() && request.unknown_paths == [Path::of(["metadata", "namespace"])]
}

/// Tries an object of a namespace that does not exist yet in the default one. Only what would be invalid in any
/// namespace counts. A Secret is not shown to the webhooks of another namespace.
async fn validate_elsewhere(session: &Session, declared: &DeclaredObject) -> Result<(), Failure> {
    if declared.identity.kind == "Secret" {
        return Ok(());
    }
    let mut moved = declared.clone();
    moved.identity.namespace.clear();
    moved.manifest["metadata"]["namespace"] = session.default_namespace().into();
    let Err(failure) = try_create(session, &mut moved, Mode::DryRun).await else { return Ok(()) };
    match failure.cause {
        Cause::Malformed | Cause::Credentials | Cause::Unavailable | Cause::Target => Err(failure),
        // A policy's denial names no field.
        Cause::Invalid if failure.field.is_some() => Err(failure),
        _ => Ok(()),
    }
}

/// Tries an update, and adds its warnings and corrections to `opinion`. Returns the server's response, or `None` if the
/// dry run can show nothing.
async fn update(
    session: &Session,
    identity: &Identity,
    prior: Option<&Json>,
    declared: &mut DeclaredObject,
    opinion: &mut Opinion,
) -> Result<Option<ApiResponse>, Failure> {
    let found = match find_for_update(session, identity, declared).await {
        // There is nothing left to update, so the changed Job runs again.
        Err(failure)
            if failure.cause == Cause::Missing && prior.is_some_and(|prior| has_expired(identity, prior)) =>
        {
            opinion.replace_paths.push(Path::root());
            return Ok(None);
        }
        other => other?,
    };
    // Warn about a Flux mark against updates only if it is not declared: a source warns about declared marks itself.
    if let Some(mark) = Mark::against_update(&found.live)
        && Mark::against_update(&declared.manifest).is_none()
    {
        opinion.warnings.push(format!("is changed although it has {mark} in the cluster"));
    }
    let prior = manifest_of(identity.of, prior.unwrap_or(&Json::Null));
    let count = resolve_count(session, &found.live, &prior, declared).await?;
    if let Some(reason) = shrink_refusal(&found.live, &declared.manifest) {
        return Err(Failure::invalid(size_path().to_string(), reason));
    }
    // Whether the update removes fields that another field manager owns.
    let keeps_removed_fields = managed_fields_for_removal(&found.live, &prior, &declared.manifest).is_some();
    let answer = match try_update(session, &found, &prior, declared, Mode::DryRun).await {
        // A dry run cannot take fields from their managers, and what is left may be invalid beside the new ones.
        Err(failure) if failure.cause == Cause::Invalid && keeps_removed_fields => {
            let is_own = validate_alone(session, declared).await.is_err_and(|alone| alone == failure);
            return if is_own { Err(failure) } else { Ok(None) };
        }
        other => other?,
    };
    // Warn where the replica count will not be simply the declared one.
    if let Some(current) = replicas(&found.live) {
        let is_dropped = replicas(&declared.manifest).is_none();
        opinion.warnings.extend(match (count, replicas(&answer.body)) {
            (Count::Left, _) => Some(format!("leaves `spec.replicas` at {current}, for its autoscaler")),
            (Count::TakenBack, Some(after)) if after != current => {
                Some(format!("sets `spec.replicas` from its autoscaler's {current} to {after}"))
            }
            (Count::Declared, Some(after)) if is_dropped && current > after => Some(format!(
                "`spec.replicas` stays at {current} if the plan creates a HorizontalPodAutoscaler for it, and otherwise \
                 becomes {after}"
            )),
            (Count::Declared, Some(after)) if is_dropped && current < after => {
                Some(format!("resets `spec.replicas` from {current} to {after}"))
            }
            _ => None,
        });
    }
    let accepted = accepted_in_place(&found.live, &prior, declared);
    opinion.changes.extend(accepted.into_iter().map(|path| PropertyChange::new(path, None, None)));
    Ok(Some(answer))
}

/// The immutable fields that need no replacement, given that the server has accepted an update. It does so if only a
/// default or a spelling differs, or if its version can change the field.
fn accepted_in_place(live: &Json, prior: &Json, declared: &DeclaredObject) -> Vec<Path> {
    let manifest = &declared.manifest;
    // The server accepts this, and leaves the Service headless.
    if live["spec"]["clusterIP"] == "None" && manifest["spec"]["clusterIP"] != "None" {
        return Vec::new();
    }
    let tried = |dotted: &&str| {
        // The schema has paths into the containers of a Pod, whose changes have indices.
        let names: Vec<&str> = dotted.split('.').take(2).collect();
        let path = names.iter().fold(Path::root(), |path, name| path.key(*name));
        // A dry run leaves the fields of other managers, so it proves nothing about their removal.
        let value = path.get(prior).cloned().unwrap_or_default();
        let only = names.iter().rev().fold(value, |value, name| json!({ *name: value }));
        managed_fields_for_removal(live, &only, manifest).is_none().then_some(path)
    };
    schema::immutable_paths(&declared.identity.kind).iter().filter_map(tried).collect()
}

/// Turns a failed dry run into a rejection, or into a warning if the apply may still succeed. Fails if the server
/// could not judge the change.
fn opinion_on_failure(
    opinion: Opinion,
    identity: &Identity,
    sent: &Json,
    failure: Failure,
) -> Result<Opinion, Failure> {
    let is_custom = matches!(identity.of, Type::Custom);
    // The kinds whose change in the same plan could remove the cause, and so lifts the rejection.
    let remedies: &[&str] = match failure.cause {
        Cause::Target | Cause::Unavailable | Cause::Throttled | Cause::Unknown => return Err(failure),
        // An operator that the plan installs may define the kind, and a delete may free the quota or the port.
        Cause::NoKind => return Ok(opinion.warn(format!("could not be checked: {failure} yet"))),
        Cause::NoWebhook => {
            return Ok(opinion.warn(format!("could not be checked, and the apply will wait: {failure}")));
        }
        _ if ["exceeded quota", "already allocated"].iter().any(|text| failure.message.contains(text)) => {
            return Ok(opinion.warn(format!("fails unless this changes first: {failure}")));
        }
        Cause::Conflict | Cause::Exists | Cause::Terminating => return Ok(opinion),
        Cause::NoNamespace => &["Namespace"],
        Cause::Malformed | Cause::Invalid if is_custom => &["CustomResourceDefinition"],
        Cause::Denied | Cause::Missing => &GATEKEEPERS,
        Cause::Credentials | Cause::Malformed | Cause::Invalid => &[],
    };
    let mut opinion = opinion.reject(DeclaredObject::path_of(identity.of, sent, &failure), failure.message);
    let remedies = kinds::all().iter().filter(|kind| remedies.contains(&kind.kind));
    opinion.unless_changed = remedies.map(|kind| TypeName::from(kind.type_name.as_str())).collect();
    Ok(opinion)
}
