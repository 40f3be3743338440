//! Returns the objects that the hooks of a failed upgrade have written, such as settings that a migration shares with
//! the application. They are not resources, and the earlier values alone would run no hook, so nothing else would.

use super::hooks::{RUN_ANNOTATION, create, identity, run_of};
use super::record::{Record, Run};
use crate::calls::{collection, delete, find};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::{DISPOSABLE, hooks_of, is_restorable};
use crate::object::{Identity, MANAGER, is_terminating};
use formwork_core_model::Json;
use formwork_core_model::restore::restored_apply;
use formwork_plugin::CallContext;
use formwork_secret::Redactor;
use kube::core::params::PostParams;

/// If a call restores the write of the record `failed`, gives the objects of its hooks their `earlier` manifests.
pub(super) async fn undo(
    session: &Session,
    context: &CallContext,
    namespace: &str,
    failed: &Record,
    earlier: &Record,
) -> Result<(), Failure> {
    let Some(apply) = context.operation.as_ref().and_then(restored_apply) else { return Ok(()) };
    if failed.operation.as_deref() != Some(apply.as_str()) {
        return Ok(());
    }
    let mut secrets = Redactor::new();
    earlier.secrets.iter().for_each(|secret| secrets.add_json(secret));
    let run = Run::new(earlier.spec.stage.rollback_event());
    for written in begun_hooks(failed) {
        let object = identity(written, namespace);
        let is_earlier =
            |hook: &&Json| is_restorable(hook) && identity(hook, namespace).to_string() == object.to_string();
        let Some(hook) = earlier.spec.hooks.iter().find(is_earlier) else { continue };
        if hook == written && find(session, &object).await?.is_some() {
            continue;
        }
        write(session, hook, &identity(hook, namespace), &run).await.map_err(|failure| {
            Failure { message: format!("cannot return the hook {object}: {failure}"), ..failure }
                .shown(&secrets)
        })?;
    }
    Ok(())
}

/// The hooks that the last write of a phase has run, and the one at which it stopped.
fn begun_hooks(record: &Record) -> Vec<&Json> {
    match &record.run {
        Some(run) => hooks_of(&record.spec.hooks, &run.event).into_iter().take(run.done + 1).collect(),
        None => hooks_of(&record.spec.hooks, record.spec.stage.events()[1]),
    }
}

/// Writes a hook's object, in place if the server allows that. An object that no hook has created stays as it is.
async fn write(session: &Session, hook: &Json, object: &Identity, run: &Run) -> Result<(), Failure> {
    if let Some(found) = find(session, object).await? {
        if is_terminating(&found.live) {
            return Err(Failure::new(Cause::Unavailable, "it is still being deleted"));
        }
        if run_of(&found.live).is_none() {
            return Ok(());
        }
        let mut manifest = hook.clone();
        manifest["metadata"]["annotations"][RUN_ANNOTATION] = run.id.as_str().into();
        for field in ["resourceVersion", "finalizers"] {
            manifest["metadata"][field] = found.live["metadata"][field].clone();
        }
        let parameters = PostParams { dry_run: false, field_manager: Some(MANAGER.to_owned()) };
        let objects = collection(&found.api, &object.namespace);
        let request = objects.replace(&object.name, &parameters, manifest.to_string().into_bytes());
        let may_recreate = object.kind == "Secret" || DISPOSABLE.contains(&object.kind.as_str());
        match session.send(request).await {
            // The object or one of its fields is immutable.
            Err(failure) if failure.cause == Cause::Invalid && may_recreate => {}
            // With this cause the call is repeated.
            Err(failure) if failure.cause == Cause::Conflict => {
                return Err(Failure { cause: Cause::Unavailable, ..failure });
            }
            outcome => return outcome.map(drop),
        }
        delete(session, object).await?;
    }
    create(session, hook, object, run).await.map(drop)
}
