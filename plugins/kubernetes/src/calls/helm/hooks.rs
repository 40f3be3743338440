//! Runs a chart's hooks as Helm does: one after another, each as a new object, and deleted by its policy. A run is
//! one pass through the hooks of an event, such as `pre-install`.

use super::record::Run;
use crate::calls::wait::{now, trouble_of_pods};
use crate::calls::{collection, delete, find, finished_jobs, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::{BEFORE_CREATION, DISPOSABLE, events, hooks_of, is_deleted_at, is_kept};
use crate::helm::phase::Spec;
use crate::object::{
    Identity, MANAGER, Readiness, deletion_status, is_applied_by_us, is_terminating, readiness, text,
};
use formwork_core_model::Json;
use kube::core::params::PostParams;
use std::time::Duration;
use tokio::time::Instant;

/// Holds the id of the run that created a hook.
pub(super) const RUN_ANNOTATION: &str = "formwork/hook-run";
/// The time that a poll leaves itself for saving its progress.
const MARGIN: Duration = Duration::from_secs(8);

/// The state of a hook, or of a run of all the hooks of one event.
pub(super) enum Progress {
    Done,
    Waiting(String),
    Failed(String),
}

/// The identity of a hook's object. `default` is its namespace if it names none.
pub(super) fn identity(hook: &Json, default: &str) -> Identity {
    let metadata = &hook["metadata"];
    let namespace =
        metadata["namespace"].as_str().filter(|namespace| !namespace.is_empty()).unwrap_or(default);
    Identity::new(text(&hook["apiVersion"]), text(&hook["kind"]), namespace, text(&metadata["name"]))
}

/// The id of the run that created a live hook object.
pub(super) fn run_of(live: &Json) -> Option<&str> {
    live["metadata"]["annotations"][RUN_ANNOTATION].as_str()
}

/// Whether an object has a hook's name, and the hook may not replace it.
fn is_in_the_way(hook: &Json, live: &Json) -> bool {
    // The name of such a hook may be a generated one, which stays the same.
    let ran_earlier = run_of(live).is_some() && matches!(text(&hook["kind"]), "Job" | "Pod");
    // Hooks are created, never applied. So such an object is a resource, as in YAML that Helm has rendered.
    let is_hook = events(live).is_some() && !is_applied_by_us(live);
    let may_go = is_hook && (ran_earlier || is_deleted_at(hook, BEFORE_CREATION));
    !may_go && !is_terminating(live) && hook["kind"] != "CustomResourceDefinition"
}

/// Rejects the hooks of an event if an existing object has the name of one and may not be replaced. A plan that deletes
/// that object does so only after the hooks. Objects created by the `unfinished` run do not count.
pub(super) async fn check_names_are_free(
    session: &Session,
    namespace: &str,
    event: &str,
    hooks: &[&Json],
    unfinished: Option<&Run>,
) -> Result<(), Failure> {
    for hook in hooks {
        let identity = identity(hook, namespace);
        // Its name may not be known yet. That, and any failure, is left to the run.
        if identity.check().is_ok()
            && let Ok(Some(found)) = find(session, &identity).await
            && unfinished.is_none_or(|run| run_of(&found.live) != Some(&run.id))
            && is_in_the_way(hook, &found.live)
        {
            let message = format!(
                "the {event} hook {identity} may not replace the existing object of that name. If an earlier version of \
                 the chart or another source had that object, first apply a rule with `omit = true` for it, which deletes it. Otherwise \
                 delete it yourself"
            );
            return Err(Failure::new(Cause::Invalid, message));
        }
    }
    Ok(())
}

/// Continues a run until a hook has to be awaited.
pub(super) async fn advance(
    session: &Session,
    namespace: &str,
    spec: &Spec,
    run: &mut Run,
) -> Result<Progress, Failure> {
    let hooks = hooks_of(&spec.hooks, &run.event);
    while run.failure.is_none()
        && let Some(hook) = hooks.get(run.done)
    {
        let identity = identity(hook, namespace);
        let subject = format!("the {} hook {identity}", run.event);
        // A rejection fails the hook. Any other error is retried at the next poll, until the hook's timeout.
        let progress =
            step(session, hook, &identity, run).await.unwrap_or_else(|failure| match failure.cause {
                Cause::Credentials | Cause::Denied | Cause::Invalid | Cause::Malformed => {
                    Progress::Failed(failure.message)
                }
                _ => Progress::Waiting(failure.message),
            });
        match progress {
            Progress::Done => {
                run.done += 1;
                run.uid = None;
                run.since = now();
            }
            Progress::Failed(reason) => run.failure = Some(format!("{subject} failed: {reason}")),
            Progress::Waiting(note) if now().saturating_sub(run.since) > spec.timeout_seconds => {
                let limit = spec.timeout_seconds;
                run.failure =
                    Some(format!("{subject} did not finish in {limit} s (`timeoutSeconds`): {note}"));
            }
            Progress::Waiting(note) => return Ok(Progress::Waiting(format!("{subject}: {note}"))),
        }
        // Stop while the caller still has time to save the progress.
        if Instant::now() + MARGIN > session.deadline {
            return Ok(Progress::Waiting(format!("running the {} hooks", run.event)));
        }
    }
    // The run is over: apply the delete policies of the hooks that ran, last first.
    for (at, hook) in hooks.iter().enumerate().take(run.done + 1).rev() {
        if is_deleted_at(hook, if at < run.done { "hook-succeeded" } else { "hook-failed" }) {
            remove(session, &identity(hook, namespace), |live| run_of(live) == Some(&run.id)).await?;
        }
    }
    Ok(run.failure.clone().map_or(Progress::Done, Progress::Failed))
}

/// Creates a hook's object in place of an earlier one, and reports its progress.
async fn step(
    session: &Session,
    hook: &Json,
    identity: &Identity,
    run: &mut Run,
) -> Result<Progress, Failure> {
    identity.check()?;
    let live = find(session, identity).await?.map(|found| found.live);
    let live = match (live, &run.uid) {
        // This run has created the object in an earlier poll.
        (Some(live), _) if run_of(&live) == Some(&run.id) => live,
        // A Job may be removed as soon as it ends.
        (_, Some(uid)) => {
            return Ok(match finished_jobs::outcome(session, identity, uid).await {
                Some(Readiness::Ready) => Progress::Done,
                Some(Readiness::Failed(reason)) => Progress::Failed(reason),
                _ => Progress::Failed("it was deleted before it was seen to finish".to_owned()),
            });
        }
        // An existing CRD is never replaced, since deleting it would delete its objects.
        (Some(_), None) if identity.kind == "CustomResourceDefinition" => return Ok(Progress::Done),
        (Some(live), None) => {
            if is_in_the_way(hook, &live) {
                let reason =
                    "an object of that name exists, and the hook may not replace it: delete it first";
                return Ok(Progress::Failed(reason.to_owned()));
            }
            match delete(session, identity).await? {
                Some(left) => return Ok(Progress::Waiting(deletion_status(&left))),
                None => create(session, hook, identity, run).await?,
            }
        }
        (None, None) => create(session, hook, identity, run).await?,
    };
    run.uid = Some(text(&live["metadata"]["uid"]).to_owned());
    // Only a Job or a Pod is awaited. Any other hook is done once it exists.
    Ok(match (&*identity.api_version, &*identity.kind, readiness(&live)) {
        ("v1", "Pod", Readiness::Ready) if live["status"]["phase"] != "Succeeded" => {
            Progress::Waiting("waiting for the pod to end".to_owned())
        }
        ("batch/v1", "Job", Readiness::Failed(reason)) | ("v1", "Pod", Readiness::Failed(reason)) => {
            Progress::Failed(reason + &trouble_of_pods(session, identity, &live).await.unwrap_or_default())
        }
        ("batch/v1", "Job", Readiness::Waiting(note)) | ("v1", "Pod", Readiness::Waiting(note)) => {
            Progress::Waiting(note)
        }
        _ => Progress::Done,
    })
}

/// Creates a hook's object, annotated with the id of the run, and returns it.
pub(super) async fn create(
    session: &Session,
    hook: &Json,
    identity: &Identity,
    run: &Run,
) -> Result<Json, Failure> {
    let mut manifest = hook.clone();
    // It has annotations, or it would not be a hook.
    manifest["metadata"]["annotations"][RUN_ANNOTATION] = run.id.as_str().into();
    let parameters = PostParams { dry_run: false, field_manager: Some(MANAGER.to_owned()) };
    let objects = collection(&resolve(session, identity).await?, &identity.namespace);
    Ok(session.send(objects.create(&parameters, manifest.to_string().into_bytes())).await?.body)
}

/// Deletes an object if it exists and `is_ours` accepts it.
async fn remove(
    session: &Session,
    identity: &Identity,
    is_ours: impl Fn(&Json) -> bool,
) -> Result<(), Failure> {
    if identity.check().is_ok() && find(session, identity).await?.is_some_and(|found| is_ours(&found.live)) {
        delete(session, identity).await?;
    }
    Ok(())
}

/// Deletes the hooks that their policies have left behind, unless they may hold data.
pub(super) async fn remove_leftovers(session: &Session, namespace: &str, spec: &Spec) -> Result<(), Failure> {
    for hook in spec.hooks.iter().rev() {
        let is_built_in = crate::kinds::by_manifest(text(&hook["apiVersion"]), text(&hook["kind"])).is_some();
        if is_built_in && DISPOSABLE.contains(&text(&hook["kind"])) {
            remove(session, &identity(hook, namespace), |live| events(live).is_some() && !is_kept(live))
                .await?;
        }
    }
    Ok(())
}
