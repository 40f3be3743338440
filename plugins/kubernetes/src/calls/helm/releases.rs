//! Helm's own records of a release. Helm finds them by the label `owner=helm`, so changing that label hides the release from
//! `helm uninstall` and loses nothing.

use super::identity_of;
use super::record::{put, unpacked};
use crate::calls::{collection, delete, escaped, find, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::phase::{Spec, described};
use crate::object::{Identity, MANAGER, items, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use kube::core::params::{ListParams, Patch, PatchParams};
use serde_json::json;

const HELM: &str = "helm";
const OURS: &str = "formwork";
/// The owner of a Secret that only holds the name of a release's first record.
const GUARD: &str = "formwork-guard";

/// The record of one revision.
struct Revision {
    identity: Identity,
    number: u64,
    status: String,
}

/// The records of a release that have an owner, oldest first.
async fn revisions(
    session: &Session,
    namespace: &str,
    release: &str,
    owner: &str,
) -> Result<Vec<Revision>, Failure> {
    let mut found = Vec::new();
    let parameters = ListParams::default().labels(&format!("owner={owner},name={release}"));
    // Helm stores them in one or the other.
    for kind in ["Secret", "ConfigMap"] {
        let api = resolve(session, &identity_of("v1", kind, namespace, release)).await?;
        let list = match session.send(collection(&api, namespace).list_metadata(&parameters)).await {
            Err(failure) if failure.cause == Cause::Denied && kind == "ConfigMap" => continue,
            listed => listed?.body,
        };
        found.extend(items(&list["items"]).iter().map(|item| &item["metadata"]).map(|metadata| Revision {
            identity: identity_of("v1", kind, namespace, text(&metadata["name"])),
            number: text(&metadata["labels"]["version"]).parse().unwrap_or_default(),
            status: text(&metadata["labels"]["status"]).to_owned(),
        }));
    }
    found.sort_by_key(|revision| revision.number);
    Ok(found)
}

async fn latest(session: &Session, namespace: &str, release: &str) -> Result<Option<Revision>, Failure> {
    Ok(revisions(session, namespace, release, HELM).await?.pop().filter(|it| it.status != "uninstalled"))
}

/// Whether Helm has the release installed.
pub(super) async fn is_helms(session: &Session, namespace: &str, release: &str) -> Result<bool, Failure> {
    Ok(latest(session, namespace, release).await?.is_some())
}

/// [`is_helms`], but `false` for a user who may not list Helm's records.
pub(super) async fn is_seen_as_helms(
    session: &Session,
    namespace: &str,
    release: &str,
) -> Result<bool, Failure> {
    match is_helms(session, namespace, release).await {
        Err(failure) if failure.cause == Cause::Denied => Ok(false),
        other => other,
    }
}

/// The warnings about taking a release over; `None` if Helm does not have it. It fails if it may not be taken over.
pub(super) async fn check(
    session: &Session,
    namespace: &str,
    spec: &Spec,
) -> Result<Option<Vec<String>>, Failure> {
    let revision = match latest(session, namespace, &spec.release).await {
        Err(failure) if failure.cause == Cause::Denied && spec.take_over.is_none() => None,
        found => found?,
    };
    let Some(Revision { identity, status, .. }) = revision else { return Ok(None) };
    let subject = format!("Helm's release `{}` in `{namespace}`", spec.release);
    let refusal = |reason: String| Failure::new(Cause::Invalid, format!("{subject} {reason}"));
    let Some(declared) = &spec.take_over else {
        return Err(refusal("exists: to take it over, set `adopt = true`".to_owned()));
    };
    if status != "deployed" && status != "failed" {
        return Err(refusal(format!("is `{status}`: let Helm finish, or run `helm rollback`")));
    }
    let live = find(session, &identity).await?.map(|found| found.live).unwrap_or_default();
    let stored = text(&live["data"]["release"]);
    let record: Option<Json> = match &*identity.kind {
        "Secret" => STANDARD.decode(stored).ok().and_then(|inner| unpacked(&inner)),
        _ => unpacked(stored.as_bytes()),
    };
    let record = record.ok_or_else(|| refusal(format!("has a record that cannot be read: {identity}")))?;
    let chart = &record["chart"]["metadata"];
    let chart = format!("{} {}", text(&chart["name"]), text(&chart["version"]));
    // An upgrade needs its hooks, and the removal of the objects and fields that only the old version has.
    if chart != spec.chart {
        let advice = "take it over at its own version first, and then upgrade";
        return Err(refusal(format!("has the chart {chart}, not {}: {advice}", spec.chart)));
    }
    let mut warnings =
        vec![format!("takes over {subject}. No hook runs, and Helm no longer lists the release")];
    match crate::manifests::read("release", text(&record["manifest"])) {
        Ok(objects) => warnings.extend(
            (objects.iter().map(|it| described(&it.object)).filter(|it| !declared.contains(it))).map(|it| {
                format!("leaves {it} unmanaged: Helm installed it, but these values do not render it")
            }),
        ),
        Err(_) => warnings.push("cannot tell whether Helm installed further objects".to_owned()),
    }
    Ok(Some(warnings))
}

async fn relabel(session: &Session, revisions: &[Revision], owner: &str) -> Result<(), Failure> {
    let parameters = PatchParams { field_manager: Some(MANAGER.to_owned()), ..PatchParams::default() };
    let patch = Patch::Merge(json!({"metadata": {"labels": {"owner": owner}}}));
    for Revision { identity, .. } in revisions {
        let records = collection(&resolve(session, identity).await?, &identity.namespace);
        session.send(records.patch(&escaped(&identity.name), &parameters, &patch)).await?;
    }
    Ok(())
}

/// Hides a release from Helm.
pub(super) async fn set_aside(session: &Session, namespace: &str, release: &str) -> Result<(), Failure> {
    // `helm upgrade --install` would take the objects back, but fails while this name is taken. Helm prunes old records.
    let first = identity_of("v1", "Secret", namespace, &format!("sh.helm.release.v1.{release}.v1"));
    if find(session, &first).await?.is_none() {
        put(session, &first, json!({"owner": GUARD, "name": release}), json!({})).await?;
    }
    relabel(session, &revisions(session, namespace, release, HELM).await?, OURS).await
}

/// Undoes [`set_aside`].
pub(super) async fn give_back(session: &Session, namespace: &str, release: &str) -> Result<(), Failure> {
    relabel(session, &revisions(session, namespace, release, OURS).await?, HELM).await?;
    remove(session, namespace, release).await
}

/// Deletes the records that were set aside.
pub(super) async fn remove(session: &Session, namespace: &str, release: &str) -> Result<(), Failure> {
    for owner in [OURS, GUARD] {
        for revision in revisions(session, namespace, release, owner).await? {
            delete(session, &revision.identity).await?;
        }
    }
    Ok(())
}
