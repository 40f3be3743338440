//! Helm's own records of a release. Helm finds them by the label `owner=helm`, so changing that label hides the release
//! from `helm uninstall` and loses nothing.

use super::record::{packed, put, unpacked};
use crate::calls::{collection, delete, find, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::phase::{Spec, described};
use crate::manifests::read_rendered;
use crate::object::{Identity, group_of, items, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use formwork_core_model::Json;
use kube::core::params::{ListParams, Patch};
use serde_json::json;

const HELM: &str = "helm";
const OURS: &str = "formwork";
/// The owner of a Secret that only holds the name of a release's first record.
const GUARD: &str = "formwork-guard";
/// The most records whose objects are remembered. Each object of a release needs them, and parsing them is costly.
const MAX_CACHED_RECORDS: usize = 32;

/// The record of one revision.
struct Revision {
    identity: Identity,
    uid: String,
    number: u64,
    status: String,
}

/// The records of a release whose `owner` label has this value, oldest first.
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
        let api = resolve(session, &Identity::new("v1", kind, namespace, release)).await?;
        let list = match session.send(collection(&api, namespace).list_metadata(&parameters)).await {
            Err(failure) if failure.cause == Cause::Denied && kind == "ConfigMap" => continue,
            listed => listed?.body,
        };
        found.extend(items(&list["items"]).iter().map(|item| &item["metadata"]).map(|metadata| Revision {
            identity: Identity::new("v1", kind, namespace, text(&metadata["name"])),
            uid: text(&metadata["uid"]).to_owned(),
            number: text(&metadata["labels"]["version"]).parse().unwrap_or_default(),
            status: text(&metadata["labels"]["status"]).to_owned(),
        }));
    }
    found.sort_by_key(|revision| revision.number);
    Ok(found)
}

/// Helm's newest record of a release; `None` if Helm has none, or has uninstalled the release.
async fn latest(session: &Session, namespace: &str, release: &str) -> Result<Option<Revision>, Failure> {
    Ok(revisions(session, namespace, release, HELM)
        .await?
        .pop()
        .filter(|revision| revision.status != "uninstalled"))
}

/// The number of the last revision that Helm has made of a release, before or without a takeover.
pub(super) async fn last_number(session: &Session, namespace: &str, release: &str) -> Result<u64, Failure> {
    for owner in [HELM, OURS] {
        if let Some(last) = revisions(session, namespace, release, owner).await?.pop() {
            return Ok(last.number);
        }
    }
    Ok(1)
}

/// Whether Helm has the release installed.
pub(super) async fn is_owned_by_helm(
    session: &Session,
    namespace: &str,
    release: &str,
) -> Result<bool, Failure> {
    Ok(latest(session, namespace, release).await?.is_some())
}

/// [`is_owned_by_helm`], but `false` for a user who may not list Helm's records.
pub(super) async fn is_visibly_owned_by_helm(
    session: &Session,
    namespace: &str,
    release: &str,
) -> Result<bool, Failure> {
    match is_owned_by_helm(session, namespace, release).await {
        Err(failure) if failure.cause == Cause::Denied => Ok(false),
        other => other,
    }
}

/// The content of a record; `None` if it is gone or cannot be read.
async fn load(session: &Session, identity: &Identity) -> Result<Option<Json>, Failure> {
    let live = find(session, identity).await?.map_or_default(|found| found.live);
    let stored = text(&live["data"]["release"]);
    // Helm encodes its record in base64, and a Secret encodes that again.
    Ok(match &*identity.kind {
        "Secret" => STANDARD.decode(stored).ok().and_then(|inner| unpacked(&inner)),
        _ => unpacked(stored.as_bytes()),
    })
}

/// The manifests that Helm has stored of a live object: that of the deployed revision, and those of failed upgrades
/// since. There are none if Helm does not have its release, or if the user may not read the records.
pub(crate) async fn stored_manifests(session: &Session, live: &Json) -> Result<Vec<Json>, Failure> {
    // Helm names the release in the annotations of each object that it installs.
    let annotations = &live["metadata"]["annotations"];
    let release = text(&annotations["meta.helm.sh/release-name"]);
    let namespace = text(&annotations["meta.helm.sh/release-namespace"]);
    if !crate::kinds::is_word(release) || !crate::kinds::is_word(namespace) {
        return Ok(Vec::new());
    }
    let all = match revisions(session, namespace, release, HELM).await {
        Err(failure) if failure.cause == Cause::Denied => return Ok(Vec::new()),
        listed => listed?,
    };
    let deployed = all.iter().rposition(|revision| revision.status == "deployed").unwrap_or(0);
    let is_same_object = |stored: &&Json| {
        let own_namespace = stored["metadata"]["namespace"].as_str().filter(|name| !name.is_empty());
        stored["kind"] == live["kind"]
            && group_of(text(&stored["apiVersion"])) == group_of(text(&live["apiVersion"]))
            && stored["metadata"]["name"] == live["metadata"]["name"]
            && live["metadata"]["namespace"]
                .as_str()
                .is_none_or(|name| name == own_namespace.unwrap_or(namespace))
    };
    // The parsed objects of each record are cached by the record's uid.
    let mut known = session.caches().stored_objects.lock().await;
    let mut manifests = Vec::new();
    for revision in &all[deployed..] {
        if revision.status != "deployed" && revision.status != "failed" {
            continue;
        }
        if !known.contains_key(&revision.uid) {
            // `check` reports a record that cannot be read.
            let record = match load(session, &revision.identity).await {
                Err(failure) if failure.cause == Cause::Denied => None,
                loaded => loaded?,
            };
            let Some(record) = record else { continue };
            let objects = read_rendered("release", text(&record["manifest"])).unwrap_or_default();
            if known.len() >= MAX_CACHED_RECORDS {
                known.clear();
            }
            known.insert(revision.uid.clone(), objects.into_iter().map(|manifest| manifest.object).collect());
        }
        manifests.extend(known[&revision.uid].iter().filter(is_same_object).cloned());
    }
    Ok(manifests)
}

/// The warnings about taking a release over; `None` if Helm does not have it. It fails if it may not be taken over.
pub(super) async fn check(
    session: &Session,
    namespace: &str,
    spec: &Spec,
) -> Result<Option<Vec<String>>, Failure> {
    // Permission to list Helm's records is required only if a takeover is requested.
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
    let record = load(session, &identity).await?;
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
    // Warn about each object that Helm installed and that is not declared.
    match read_rendered("release", text(&record["manifest"])) {
        Ok(objects) => warnings.extend(
            (objects
                .iter()
                .map(|manifest| described(&manifest.object))
                .filter(|name| !declared.contains(name)))
            .map(|name| {
                format!("leaves {name} unmanaged: Helm installed it, but these values do not render it")
            }),
        ),
        Err(_) => warnings.push("cannot tell whether Helm installed further objects".to_owned()),
    }
    Ok(Some(warnings))
}

/// Sends a merge patch to one of Helm's records.
async fn patch(session: &Session, record: &Identity, changes: Json) -> Result<(), Failure> {
    crate::calls::patch(session, &resolve(session, record).await?, record, &Patch::Merge(changes))
        .await
        .map(drop)
}

/// Sets the `owner` label of these records.
async fn relabel(session: &Session, revisions: &[Revision], owner: &str) -> Result<(), Failure> {
    for revision in revisions {
        patch(session, &revision.identity, json!({"metadata": {"labels": {"owner": owner}}})).await?;
    }
    Ok(())
}

/// Makes Helm 4 continue from a revision as Helm 3 does, if it gets the release back. Its server-side apply would
/// conflict with each field that Formwork has written, and could not remove any.
async fn prefer_client_side_apply(session: &Session, identity: &Identity) -> Result<(), Failure> {
    let Some(mut record) = load(session, identity).await? else { return Ok(()) };
    if record["apply_method"] != "ssa" {
        return Ok(());
    }
    record["apply_method"] = "csa".into();
    let mut stored = packed(&record, Compression::best())?;
    if identity.kind == "Secret" {
        stored = STANDARD.encode(stored);
    }
    patch(session, identity, json!({"data": {"release": stored}})).await
}

/// Hides a release from Helm.
pub(super) async fn hide_from_helm(session: &Session, namespace: &str, release: &str) -> Result<(), Failure> {
    // `helm upgrade --install` would take the objects back, but fails while this name is taken. Helm prunes old
    // records.
    let first = Identity::new("v1", "Secret", namespace, &format!("sh.helm.release.v1.{release}.v1"));
    if find(session, &first).await?.is_none() {
        put(session, &first, json!({"owner": GUARD, "name": release}), json!({})).await?;
    }
    let helms = revisions(session, namespace, release, HELM).await?;
    for revision in &helms {
        prefer_client_side_apply(session, &revision.identity).await?;
    }
    relabel(session, &helms, OURS).await
}

/// Undoes [`hide_from_helm`].
pub(super) async fn return_to_helm(session: &Session, namespace: &str, release: &str) -> Result<(), Failure> {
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
