//! Creates and updates by server-side apply, and deletes.

use super::autoscalers::{Count, resolve_count};
use super::helm::stored_manifests;
use super::{LiveObject, collection, find, no_kind, patch, resolve};
use crate::connection::{ApiResponse, Route, Session};
use crate::failure::{Cause, Failure};
use crate::marks::Mark;
use crate::object::replicas::hold_count;
use crate::object::{
    DeclaredObject, Identity, MANAGER, TOKEN_ANNOTATION, Type, check_overwrite,
    clear_removed_service_account, group_of, is_aggregation_remnant, is_terminating, is_unwritten,
    managed_fields_for_removal, managers_of, manifest_of, record_helms_keys, text, unknown_fields,
};
use formwork_core_model::Json;
use formwork_plugin::CallContext;
use kube::core::params::{DeleteParams, Patch, PatchParams, Preconditions};
use serde_json::json;
use std::time::Duration;
use tokio::time::Instant;

/// How often an update starts again when another write comes between its requests.
const MAX_CONFLICTS: usize = 8;
/// How much longer each attempt of a create waits for a custom kind. Six attempts wait for about a minute in all.
const KIND_WAIT: Duration = Duration::from_secs(4);
/// How long a custom resource that does not fit its schema waits for a change of its definition.
const SCHEMA_WAIT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(250);

/// The kinds whose deletion includes that of their pods.
pub(super) const OWNERS_OF_PODS: [&str; 7] =
    ["CronJob", "DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"];

/// Whether a write is only tried.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Write,
    DryRun,
}

/// Creates an object, and returns it. An object that exists is never changed.
pub(crate) async fn create(
    session: &Session,
    context: &CallContext,
    declared: &mut DeclaredObject,
) -> Result<Json, Failure> {
    let token = context.token.map(|token| token.to_string());
    if let Some(token) = &token {
        declared.annotate(TOKEN_ANNOTATION, token);
    }
    let started = Instant::now();
    let failure = loop {
        match try_create(session, declared, Mode::Write).await {
            Ok(answer) => return Ok(answer.body),
            Err(failure) if waits_for_definition(session, &declared.identity, &failure, started, context) => {
                tracing::debug!(target: "formwork::wait", wait_ms = PAUSE.as_millis(), "repeating a create");
                tokio::time::sleep(PAUSE).await;
            }
            Err(failure) => break failure,
        }
    };
    if failure.cause == Cause::Missing {
        // Admission needs another object that does not exist, such as the role of a binding. A conflict is retried.
        return Err(Failure { cause: Cause::Conflict, ..failure });
    }
    // Admission comes before the check for a conflict, and may reject a repetition of what it has admitted.
    if failure.cause != Cause::Conflict && (token.is_none() || failure.cause == Cause::Unknown) {
        return Err(failure);
    }
    let identity = &declared.identity;
    // The name may be taken. The existing object shows whether an earlier attempt of this call created it.
    let live = match find(session, identity).await {
        Ok(Some(found)) => found.live,
        Ok(None) => return Err(failure),
        Err(unread) => return Err(if failure.cause == Cause::Conflict { unread } else { failure }),
    };
    if is_aggregation_remnant(&live, &declared.manifest) {
        // A controller has recreated this deleted cluster role. Delete it, since an apply over it would keep its rules.
        delete(session, identity).await?;
        return try_create(session, declared, Mode::Write).await.map(|answer| answer.body);
    }
    if is_terminating(&live) {
        return Err(Failure::new(Cause::Terminating, format!("{identity} is still being deleted")));
    }
    // The object has this call's token, so an earlier attempt created it.
    if token.is_some_and(|token| live["metadata"]["annotations"][TOKEN_ANNOTATION] == token) {
        return Ok(live);
    }
    if let Some(mark) = Mark::against_pruning(&live) {
        let message = format!(
            "{identity} already exists, and stays since it has {mark}. Adopt it; or to replace it, first apply it unchanged \
             with a rule that has `retain = false`"
        );
        return Err(Failure::new(Cause::Exists, message));
    }
    let message = format!(
        "{identity} already exists; to manage it, adopt it, or run `formwork discover` and `formwork extract`"
    );
    Err(Failure::new(Cause::Exists, message))
}

/// Sends one create, as a server-side apply with a resource version that no object has, which either creates the object
/// or conflicts. Unlike a POST, it leaves a single field manager, so that later applies can remove fields.
pub(super) async fn try_create(
    session: &Session,
    declared: &mut DeclaredObject,
    mode: Mode,
) -> Result<ApiResponse, Failure> {
    let api = resolve(session, &declared.identity).await?;
    // The identity gets the namespace that the object will really have.
    if !api.namespaced {
        declared.identity.namespace.clear();
    } else if declared.identity.namespace.is_empty() {
        session.default_namespace().clone_into(&mut declared.identity.namespace);
    }
    let mut manifest = declared.manifest.clone();
    manifest["metadata"]["resourceVersion"] = "1".into();
    apply(session, &api, &declared.identity, manifest, mode).await
}

/// Updates an object, and returns it.
pub(crate) async fn update(
    session: &Session,
    context: &CallContext,
    identity: &Identity,
    prior: &Json,
    declared: &mut DeclaredObject,
) -> Result<Json, Failure> {
    let started = Instant::now();
    let mut conflicts = 0;
    loop {
        let outcome = async {
            let mut found = find_for_update(session, identity, declared).await?;
            // Secret fields whose changes are ignored keep their live values.
            declared.take_kept_from(&found.live);
            // Repeat the check that an adoption overwrites no Secret value: the plan may not have known all values.
            if is_unwritten(identity.of, &found.live, Some(prior)) {
                let stored = stored_manifests(session, &found.live).await?;
                record_helms_keys(&mut found.live, &stored);
                check_overwrite(identity, &found.live, &declared.manifest)?;
            }
            let prior = manifest_of(identity.of, prior);
            let count = resolve_count(session, &found.live, &prior, declared).await?;
            // Adjust `managedFields` first, so that the apply leaves an autoscaler's count alone, and removes the
            // undeclared fields that other managers own.
            let managers = managers_of(&found.live).to_vec();
            let mut entries = None;
            if count == Count::Left && hold_count(&mut found.live) {
                entries = found.live["metadata"]["managedFields"].as_array().cloned();
            }
            let Some(entries) =
                managed_fields_for_removal(&found.live, &prior, &declared.manifest).or(entries)
            else {
                return try_update(session, &found, &prior, declared, Mode::Write).await;
            };
            let adjusted = set_managers(session, identity, &found, &entries).await?;
            let updated = try_update(session, &found, &prior, declared, Mode::Write).await;
            if updated.as_ref().is_err_and(|failure| failure.cause != Cause::Unknown) {
                // The update's own failure is the one to report.
                _ = return_managers(session, &declared.identity, &managers, &adjusted).await;
            }
            updated
        };
        match outcome.await {
            Ok(answer) => return Ok(answer.body),
            Err(failure) if failure.cause == Cause::Conflict && conflicts < MAX_CONFLICTS => conflicts += 1,
            Err(failure) if waits_for_definition(session, identity, &failure, started, context) => {}
            Err(failure) => return Err(failure),
        }
        tracing::debug!(target: "formwork::wait", wait_ms = PAUSE.as_millis(), "repeating an update");
        tokio::time::sleep(PAUSE).await;
    }
}

/// The object that a declaration is to update, read in the declared version.
pub(super) async fn find_for_update(
    session: &Session,
    identity: &Identity,
    declared: &mut DeclaredObject,
) -> Result<LiveObject, Failure> {
    let wanted = &mut declared.identity;
    if group_of(&wanted.api_version) != group_of(&identity.api_version) {
        let message = format!("{identity} cannot move to another API group; declare it under a new label");
        return Err(Failure::invalid("apiVersion", message));
    }
    if (&wanted.kind, &wanted.name) != (&identity.kind, &identity.name) {
        return Err(Failure::invalid("metadata.name", format!("{identity} cannot be renamed")));
    }
    wanted.namespace.clone_from(&identity.namespace);
    let found = find(session, wanted).await?;
    let found = found.ok_or_else(|| Failure::new(Cause::Missing, format!("{identity} does not exist")))?;
    // `find` falls back to another version if the declared one is not served.
    if found.api.api_version != wanted.api_version {
        return Err(no_kind(session, wanted));
    }
    // The server would accept the apply.
    if is_terminating(&found.live) {
        return Err(Failure::new(Cause::Invalid, format!("{identity} is being deleted")));
    }
    Ok(found)
}

/// Sends one update. With the uid as a precondition, the apply cannot recreate an object that has just been deleted.
pub(super) async fn try_update(
    session: &Session,
    found: &LiveObject,
    prior: &Json,
    declared: &mut DeclaredObject,
    mode: Mode,
) -> Result<ApiResponse, Failure> {
    let metadata = &found.live["metadata"];
    // An apply would remove the create's token unless it repeats it.
    if let Some(token) = metadata["annotations"][TOKEN_ANNOTATION].as_str() {
        declared.annotate(TOKEN_ANNOTATION, token);
    }
    let mut manifest = declared.manifest.clone();
    manifest["metadata"]["uid"] = text(&metadata["uid"]).into();
    clear_removed_service_account(&mut manifest, prior);
    apply(session, &found.api, &declared.identity, manifest, mode).await
}

/// Sends a server-side apply.
async fn apply(
    session: &Session,
    api: &Route,
    identity: &Identity,
    manifest: Json,
    mode: Mode,
) -> Result<ApiResponse, Failure> {
    let parameters = PatchParams { dry_run: mode == Mode::DryRun, ..PatchParams::apply(MANAGER).force() };
    let request =
        collection(api, &identity.namespace).patch(&identity.name, &parameters, &Patch::Apply(&manifest));
    session.send(request).await.map_err(|failure| match failure.cause {
        Cause::NoKind => no_kind(session, identity),
        Cause::Malformed => match unknown_fields::explained(&failure.message, &manifest) {
            Some(message) => Failure { message, ..failure },
            None => failure,
        },
        _ => failure,
    })
}

/// Replaces an object's `managedFields`, unless the object has changed since it was read. Returns the object.
async fn set_managers(
    session: &Session,
    identity: &Identity,
    found: &LiveObject,
    entries: &[Json],
) -> Result<Json, Failure> {
    let version = &found.live["metadata"]["resourceVersion"];
    let changes = json!({"metadata": {"resourceVersion": version, "managedFields": entries}});
    patch(session, &found.api, identity, &Patch::Merge(changes)).await
}

/// Gives an object its `earlier` managers again after a rejected update. Reads would show the fields that were taken
/// from them as drift. The entries that others have written since the object was `adjusted` stay.
async fn return_managers(
    session: &Session,
    identity: &Identity,
    earlier: &[Json],
    adjusted: &Json,
) -> Result<(), Failure> {
    let is_same_manager = |one: &Json, other: &Json| {
        ["manager", "operation", "apiVersion", "subresource"].iter().all(|key| one[key] == other[key])
    };
    for _ in 0..MAX_CONFLICTS {
        let found = find(session, identity).await?;
        let Some(found) = found.filter(|found| found.live["metadata"]["uid"] == adjusted["metadata"]["uid"])
        else {
            break;
        };
        let mut entries = earlier.to_vec();
        for newer in managers_of(&found.live).iter().filter(|entry| !managers_of(adjusted).contains(entry)) {
            entries.retain(|entry| !is_same_manager(entry, newer));
            entries.push(newer.clone());
        }
        // The server ignores an empty list.
        if entries.is_empty() {
            entries.push(json!({}));
        }
        match set_managers(session, identity, &found, &entries).await {
            Err(failure) if failure.cause == Cause::Conflict => {}
            outcome => return outcome.map(drop),
        }
    }
    Ok(())
}

/// Whether to try a custom resource again in this call. Its declaration does not depend on its CRD, which another step
/// may be creating or changing.
fn waits_for_definition(
    session: &Session,
    identity: &Identity,
    failure: &Failure,
    started: Instant,
    context: &CallContext,
) -> bool {
    let max_wait = match failure.cause {
        _ if !matches!(identity.of, Type::Custom) => return false,
        Cause::NoKind => KIND_WAIT * context.attempt.saturating_sub(1) + SCHEMA_WAIT,
        Cause::Malformed | Cause::Invalid => SCHEMA_WAIT,
        _ => return false,
    };
    started.elapsed() < max_wait && Instant::now() + SCHEMA_WAIT < session.deadline
}

/// Starts a deletion, and returns the object if it is still there.
pub(crate) async fn delete(session: &Session, identity: &Identity) -> Result<Option<Json>, Failure> {
    // Without a policy, a Job's pods would be orphaned.
    let owns_pods = matches!(identity.of, Type::BuiltIn(kind) if OWNERS_OF_PODS.contains(&kind.kind));
    let policy = if owns_pods { DeleteParams::foreground() } else { DeleteParams::background() };
    delete_with(session, identity, policy).await
}

/// [`delete`], with a policy for the object's dependents.
pub(super) async fn delete_with(
    session: &Session,
    identity: &Identity,
    policy: DeleteParams,
) -> Result<Option<Json>, Failure> {
    let Some(LiveObject { api, live }) = find(session, identity).await? else { return Ok(None) };
    if is_terminating(&live) {
        return Ok(Some(live));
    }
    // With the uid, a request that arrives late cannot delete the object's replacement.
    let uid = Some(text(&live["metadata"]["uid"]).to_owned());
    let parameters = policy.preconditions(Preconditions { uid, resource_version: None });
    match session.send(collection(&api, &identity.namespace).delete(&identity.name, &parameters)).await {
        Ok(answer) => Ok(Some(answer.body).filter(is_terminating)),
        Err(failure) if matches!(failure.cause, Cause::Missing | Cause::NoNamespace | Cause::NoKind) => {
            Ok(None)
        }
        Err(failure) => Err(failure),
    }
}
