//! Creates, reads, updates and deletes the phases of a Helm release.
//!
//! A write only saves a [`Record`] of the work to do. Polls do the work, so that a hook survives a restart.

mod copies;
mod earlier;
mod generated;
mod hook_objects;
mod hooks;
mod next_run;
mod queries;
mod record;
mod releases;
mod renames;

pub(crate) use copies::note_changed_sources;
pub(crate) use earlier::settle_update;
pub(crate) use generated::{generated_warning, settle, try_settle};
pub(crate) use queries::{answer, values};
pub(crate) use releases::stored_manifests;
pub(crate) use renames::renames;

use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::hooks_of;
use crate::helm::phase::{self, Spec, Stage};
use crate::helm::planned::{self, Announcement, UNFINISHED, Unfinished};
use crate::object::{DeclaredObject, Identity, Secrets, Type, items};
use crate::sources::UNINSTALL;
use formwork_core_model::reserved::{ANNOUNCED_HOOKS, LEAVES_OBJECTS};
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{Json, NativeId, OperationErrorCode, Path, Secret};
use formwork_plugin::{CallContext, DeleteRequest, Operation, Opinion, ProgressResult, PropertyChange};
use formwork_secret::Redactor;
use hooks::Progress;
use record::{Record, Run};
use serde::Deserialize as _;

/// The start of a request id, which continues with the call's kind and the phase's id.
const REQUEST: &str = "helm ";
/// The event of the run that sets Helm's records aside.
const TAKE_OVER: &str = "take-over";

/// Parses the `spec` of a phase's properties.
fn spec_of(properties: &Json) -> Result<Spec, Failure> {
    // The error could quote a secret.
    let invalid = |_| {
        Failure::invalid("spec", "this is not the `spec` of a release's phase; check the chart's `rules`")
    };
    Spec::deserialize(&properties["spec"]).map_err(invalid)
}

/// Checks a write against the release that Helm may have under its name, the last write, and the objects in its hooks'
/// way.
pub(crate) async fn dry_run(session: &Session, properties: &Json, is_new: bool) -> Result<Opinion, Failure> {
    let mut known = properties.clone();
    // The hooks may have values that are not known yet, so the rest is parsed without them.
    known["spec"].as_object_mut().into_iter().for_each(|spec| spec.retain(|key, _| key != "hooks"));
    // Tells the plan which hooks the write will run.
    let mut announced = None;
    let checked = async {
        let spec = spec_of(&known)?;
        let Some(namespace) = known["metadata"]["namespace"].as_str() else { return Ok(None) };
        // A takeover runs no hook.
        announced = Some(Announcement::default());
        if is_new && spec.stage == Stage::Before {
            let warnings = releases::check(session, namespace, &spec).await?;
            if warnings.is_some() {
                return Ok(warnings);
            }
        } else if is_new && releases::is_visibly_owned_by_helm(session, namespace, &spec.release).await? {
            return Ok(None);
        }
        // Decide on the run as `write` would, but save nothing.
        let old = Record::load(session, &phase_of(namespace, &spec.release, spec.stage)).await?;
        old.iter().try_for_each(|old| check_has_templates(&old.spec, &spec))?;
        old.iter().try_for_each(|old| queries::check_history_was_read(&old.spec, &spec))?;
        let mut record = Record::new(Spec { hooks: items(&properties["spec"]["hooks"]).to_vec(), ..spec });
        match old {
            Some(old) => record.follow(old),
            None => start_unrecorded(session, namespace, &mut record).await?,
        }
        let Some(run) = &record.run else { return Ok(None) };
        let event = record.spec.stage.events().iter().position(|event| *event == run.event);
        announced = Some(Announcement { event, done: run.done });
        let hooks = hooks_of(&record.spec.hooks, &run.event);
        hooks::check_names_are_free(
            session,
            namespace,
            &run.event,
            &hooks[run.done.min(hooks.len())..],
            Some(run),
        )
        .await
        .map(|()| None)
    };
    let checked = checked.await;
    let change = |announced: Announcement| {
        PropertyChange::new(Path::of([ANNOUNCED_HOOKS]), None, Some(serde_json::json!(announced)))
    };
    let opinion = announced.map(change).into_iter().fold(Opinion::default(), Opinion::change);
    match checked {
        Ok(warnings) => Ok(warnings.into_iter().flatten().fold(opinion, Opinion::warn)),
        Err(failure) if failure.cause == Cause::Invalid => {
            Ok(Opinion::default().reject(Path::root(), failure.message))
        }
        Err(failure) => Err(failure),
    }
}

/// Starts the write of a phase that has no record. If the last phase has one, the release is not installed again.
async fn start_unrecorded(session: &Session, namespace: &str, record: &mut Record) -> Result<(), Failure> {
    if record.spec.stage == Stage::Before {
        let last = phase_of(namespace, &record.spec.release, Stage::After);
        record.is_installed = Record::load(session, &last).await?.is_some();
    }
    record.start_write();
    Ok(())
}

/// Rejects a release whose templates no longer render anything. Its CRDs keep it from counting as empty.
fn check_has_templates(old: &Spec, new: &Spec) -> Result<(), Failure> {
    if old.only_definitions || !new.only_definitions {
        return Ok(());
    }
    let message = format!(
        "the chart now has no objects but those in `crds/`, so the plan would delete all others of the release `{}`. \
         Check its `templates/` and its values. To delete them, {UNINSTALL}; then add it again",
        new.release
    );
    Err(Failure::new(Cause::Invalid, message))
}

/// The identity of one of a release's two phases.
fn phase_of(namespace: &str, release: &str, stage: Stage) -> Identity {
    Identity::new(phase::API_VERSION, phase::KIND, namespace, &stage.name(release))
}

/// A phase's record; `None` if it has none, or one that is left over from before Helm got the release back.
async fn current(session: &Session, identity: &Identity) -> Result<Option<Record>, Failure> {
    let Some(record) = Record::load(session, identity).await? else { return Ok(None) };
    let namespace = &identity.namespace;
    let release = &record.spec.release;
    if !releases::is_visibly_owned_by_helm(session, namespace, release).await? {
        return Ok(Some(record));
    }
    // Helm also has the release during a takeover, which the last phase completes.
    let last = Record::load(session, &phase_of(namespace, release, Stage::After)).await?;
    let is_left_over = last.is_some_and(|last| last.run.is_none_or(|run| run.event != TAKE_OVER));
    Ok(if is_left_over { None } else { Some(record) })
}

/// Creates or updates a phase.
pub(crate) async fn write(
    session: &Session,
    context: &CallContext,
    operation: Operation,
    properties: &Json,
    secret_paths: &[Path],
) -> Result<ProgressResult, Failure> {
    let identity = DeclaredObject::new(Type::Custom, properties, &[])?.identity;
    // The properties that are returned to Formwork have their secrets taken out.
    let mut answer = properties.clone();
    let secrets = secret_paths.iter().filter_map(|path| Some(path.get_mut(&mut answer)?.take())).collect();
    let mut record = Record {
        answer,
        secrets,
        token: context.token.map(|token| token.to_string()),
        operation: context.operation.as_ref().map(ToString::to_string),
        ..Record::new(spec_of(properties)?)
    };
    let last_write = current(session, &identity).await?;
    if let Some(old) = &last_write {
        hook_objects::undo(session, context, &identity.namespace, old, &record).await?;
    }
    match last_write {
        // A record of another create. A repetition of this create would have the same token.
        Some(old) if operation == Operation::Create && old.token != record.token && !old.is_replaced => {
            let message = format!(
                "Formwork has already installed the release `{}` in `{}`; to take it over, set `adopt = true`",
                record.spec.release, identity.namespace
            );
            return Err(Failure::new(Cause::Exists, message));
        }
        Some(old) if is_restore(context) => record.restore(old),
        Some(old) => {
            check_has_templates(&old.spec, &record.spec)?;
            queries::check_history_was_read(&old.spec, &record.spec)?;
            record.follow(old);
        }
        None if operation == Operation::Update => {
            return Err(Failure::new(Cause::Missing, format!("{identity} does not exist")));
        }
        // Helm has installed the release, so it is taken over, and no hook runs.
        None if releases::check(session, &identity.namespace, &record.spec).await?.is_some() => {
            // The record of an earlier takeover would make this one look complete.
            let last = phase_of(&identity.namespace, &record.spec.release, Stage::After);
            Record::remove(session, &last).await?;
            record.is_installed = true;
            record.taken_over_in.clone_from(&record.operation);
            record.run = (record.spec.stage == Stage::After).then(|| Run::new(TAKE_OVER));
        }
        None => start_unrecorded(session, &identity.namespace, &mut record).await?,
    }
    // The last phase exists again, so clear any note that its delete left on the first.
    if operation == Operation::Create && record.spec.stage == Stage::After {
        note_left_objects(session, &identity.namespace, &record.spec.release, None).await?;
    }
    record.save(session, &identity).await?;
    Ok(match &record.run {
        Some(run) => in_progress(operation, identity.native_id(), format!("starting {}", run.event)),
        None => ProgressResult::success(operation, identity.native_id(), record.answer),
    })
}

/// Whether the call is part of a restore: the rollback of a failed apply.
fn is_restore(context: &CallContext) -> bool {
    context.operation.as_ref().and_then(restored_apply).is_some()
}

/// Sets [`Record::left_objects_in`] of a release's first phase. Only the last one knows the objects, so a later plan
/// could not find them.
async fn note_left_objects(
    session: &Session,
    namespace: &str,
    release: &str,
    operation: Option<String>,
) -> Result<(), Failure> {
    let first = phase_of(namespace, release, Stage::Before);
    match Record::load(session, &first).await? {
        Some(record) if record.left_objects_in != operation => {
            Record { left_objects_in: operation, ..record }.save(session, &first).await
        }
        _ => Ok(()),
    }
}

/// A target's configuration without the member that tells a delete to run no hooks; `None` if it lacks that.
pub(crate) fn without_leave_objects_flag(config: &Secret<Json>) -> Option<Secret<Json>> {
    config.expose().get(LEAVES_OBJECTS)?;
    let mut members = config.expose().as_object()?.clone();
    members.shift_remove(LEAVES_OBJECTS);
    Some(Secret::new(members.into()))
}

/// A result that asks to be polled, with a request id that [`request`] can parse.
fn in_progress(operation: Operation, id: NativeId, note: String) -> ProgressResult {
    let request = format!("{REQUEST}{}", serde_json::json!([operation, id]));
    ProgressResult { status_message: Some(note), ..ProgressResult::in_progress(operation, request, Some(id)) }
}

/// The call and the phase that a request id names; `None` if it is that of another resource.
pub(crate) fn request(request_id: &str) -> Option<(Operation, NativeId)> {
    serde_json::from_str(request_id.strip_prefix(REQUEST)?).ok()
}

/// The properties of a phase, which has nothing that could drift; `None` if its record is gone or left over.
pub(crate) async fn read(
    session: &Session,
    context: &CallContext,
    id: &NativeId,
    prior: Option<&Json>,
    secrets: Secrets,
) -> Result<Option<Json>, Failure> {
    let identity = Identity::parse(Type::Custom, id)?;
    let Some(record) = current(session, &identity).await? else { return Ok(None) };
    let spec = &record.spec;
    let mut properties = prior.filter(|prior| prior["spec"].is_object()).unwrap_or(&record.answer).clone();
    // A restore sends the secrets again that this read has given before the apply.
    if secrets == Secrets::Show {
        properties["spec"] = serde_json::json!(spec);
    }
    // A note that this operation has made itself does not count: the operation must find the first phase as its plan
    // did, although it has deleted the last phase since.
    let has_left_objects = record.left_objects_in.is_some()
        && record.left_objects_in != context.operation.as_ref().map(ToString::to_string);
    let is_owned_by_helm = record.taken_over_in.is_some()
        && releases::is_visibly_owned_by_helm(session, &identity.namespace, &spec.release).await?;
    let runs_delete_hooks = record.is_installed && !has_left_objects && !is_owned_by_helm;
    // If a run is unfinished, or a delete would run no hooks, say so, so that a plan names the right hooks.
    if let Some(members) = properties.as_object_mut() {
        members.shift_remove(UNFINISHED);
        if record.run.is_some() || !runs_delete_hooks {
            let hooks = if runs_delete_hooks { &spec.hooks[..] } else { &[] };
            let delete_hooks = planned::named(hooks, spec.stage.events()[2]);
            let state = Unfinished { is_installed: record.is_installed, delete_hooks };
            members.insert(UNFINISHED.to_owned(), serde_json::json!(state));
        }
    }
    Ok(Some(properties))
}

/// Starts the delete of a phase. `successor` has the properties of its replacement, if it has one.
pub(crate) async fn delete(
    session: &Session,
    context: &CallContext,
    request: &DeleteRequest,
    successor: &Json,
) -> Result<ProgressResult, Failure> {
    let id = &request.native_id;
    let identity = Identity::parse(Type::Custom, id)?;
    let deleted = Ok(ProgressResult::deleted(id.clone()));
    let Some(mut record) = Record::load(session, &identity).await? else { return deleted };
    let metadata = &successor["metadata"];
    let namespace = &identity.namespace;
    // The release stays installed, so its delete hooks must not run.
    if metadata["name"] == identity.name
        && metadata["namespace"].as_str().is_none_or(|wanted| wanted == namespace)
    {
        record.is_replaced = true;
        return record.save(session, &identity).await.and(deleted);
    }
    let operation = context.operation.as_ref().map(ToString::to_string);
    let restored = context.operation.as_ref().and_then(restored_apply).map(|apply| apply.to_string());
    if record.taken_over_in.is_some() {
        // This delete rolls back the takeover, so Helm gets the release back.
        if record.taken_over_in == operation || record.taken_over_in == restored {
            releases::return_to_helm(session, namespace, &record.spec.release).await?;
        }
        // A release that Helm has again is not uninstalled.
        if releases::is_owned_by_helm(session, namespace, &record.spec.release).await? {
            return Record::remove(session, &identity).await.and(deleted);
        }
    }
    // If the release's objects stay, no delete hook runs. Objects that hooks have left stay too, since the others may
    // use them.
    if request.target_config.expose()[LEAVES_OBJECTS] == true || record.left_objects_in.is_some() {
        if record.spec.stage == Stage::After {
            note_left_objects(session, namespace, &record.spec.release, operation).await?;
        }
        return forget(session, &identity, &record).await.and(deleted);
    }
    // The phase's delete event: `pre-delete` or `post-delete`.
    let event = record.spec.stage.events()[2];
    // Helm's uninstall of a failed release runs the delete hooks, even if the install hooks have failed.
    record.is_installed |= restored.is_some() && record.run.as_ref().is_none_or(|run| run.event != event);
    // Resume an interrupted run of the delete hooks, but start a failed one again.
    let unfinished = record.run.take().filter(|run| run.event == event && run.failure.is_none());
    record.run = Some(unfinished.map_or_else(|| Run::new(event), Run::resumed));
    record.save(session, &identity).await?;
    poll(session, context, Operation::Delete, id.clone()).await
}

/// Deletes the record of a phase. With the first phase of a release that was taken over, also deletes Helm's records.
async fn forget(session: &Session, identity: &Identity, record: &Record) -> Result<(), Failure> {
    if record.spec.stage == Stage::Before && record.taken_over_in.is_some() {
        releases::remove(session, &identity.namespace, &record.spec.release).await?;
    }
    Record::remove(session, identity).await
}

/// Takes a phase's run as far as it can go without waiting.
pub(crate) async fn poll(
    session: &Session,
    context: &CallContext,
    operation: Operation,
    id: NativeId,
) -> Result<ProgressResult, Failure> {
    let identity = Identity::parse(Type::Custom, &id)?;
    let Some(mut record) = Record::load(session, &identity).await? else {
        return match operation {
            Operation::Delete => Ok(ProgressResult::deleted(id)),
            _ => Err(Failure::new(Cause::Invalid, format!("the record of {identity} was deleted"))),
        };
    };
    let Some(mut run) = record.run.clone() else {
        return Ok(ProgressResult::success(operation, id, record.answer));
    };
    let mut secrets = Redactor::new();
    record.secrets.iter().for_each(|secret| secrets.add_json(secret));
    let spec = &record.spec;
    let namespace = identity.namespace.as_str();
    let progress = match operation {
        _ if run.event == TAKE_OVER => {
            releases::hide_from_helm(session, namespace, &spec.release).await.map(|()| Progress::Done)
        }
        // No delete hook runs if the install hooks never succeeded, or if the delete hooks have already finished.
        Operation::Delete if !record.is_installed => Ok(Progress::Done),
        _ => hooks::advance(session, namespace, spec, &mut run).await,
    };
    if matches!(progress, Ok(Progress::Done)) && operation == Operation::Delete {
        // If the rest fails, the hooks do not run again.
        record.is_installed = false;
        record.save(session, &identity).await?;
        // As with Helm, the hook that made an installation fail stays, with its logs.
        if !is_restore(context) {
            hooks::remove_leftovers(session, namespace, &record.spec).await?;
        }
        return forget(session, &identity, &record).await.map(|()| ProgressResult::deleted(id));
    }
    // Save any progress. A finished run is removed from the record, and marks the release as installed.
    let run = if matches!(progress, Ok(Progress::Done)) { None } else { Some(run) };
    if run != record.run {
        record.is_installed |= run.is_none();
        record.run = run;
        record.save(session, &identity).await?;
    }
    // Redacts and shortens a message.
    let shown = |message: String| Failure::new(Cause::Invalid, message).shown(&secrets).message;
    Ok(match progress.map_err(|failure| failure.shown(&secrets))? {
        Progress::Done => ProgressResult::success(operation, id, record.answer),
        Progress::Waiting(note) => in_progress(operation, id, shown(note)),
        Progress::Failed(reason) if operation == Operation::Delete => {
            let advice = "to go on without it, apply the chart with `disableHooks = true` first";
            let message = format!("{}; {advice}", shown(reason));
            ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, message)
        }
        // With this code, the next apply updates the phase, which runs its hooks again.
        Progress::Failed(reason) => ProgressResult {
            native_id: Some(id),
            failure_code: Some(formwork_core_model::Failure::NOT_READY.to_owned()),
            ..ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, shown(reason))
        },
    })
}
