//! Fills the Secret that holds a release's generated values: those that a chart renders differently each time, such
//! as random passwords. To settle them is to choose between the stored, the live and the newly generated value.

use super::copies::Originals;
use super::earlier::before_last_update;
use super::record::Record;
use super::{phase_of, releases};
use crate::calls::{collection, find, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::{events, is_kept, runs_at};
use crate::helm::generated_values::copies::{Copies, Source};
use crate::helm::generated_values::settle::{self, Known, Settled};
use crate::helm::generated_values::{
    DRAWN, DRAWN_PATTERNS, Entry, INDEX, SECRET_TYPE, requests_of, secret_name,
};
use crate::helm::phase::Stage;
use crate::helm::render_context::{Address, ReleaseName};
use crate::object::{DeclaredObject, Identity, Type, is_applied_by_us, is_our_data, items, manifest_of};
use crate::schema::DECODED_DATA;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::reserved::UNCHANGED;
use formwork_core_model::{Json, Path};
use formwork_plugin::{Opinion, PlanChangeRequest, PropertyChange};
use kube::core::params::ListParams;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::collections::BTreeSet;

/// Decodes a Secret's base64 value as UTF-8 text.
fn decoded(value: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(value).ok()?).ok()
}

/// Decodes a Secret's base64 value as JSON.
fn parsed<T: DeserializeOwned>(value: &Json) -> Option<T> {
    serde_json::from_str(&decoded(value.as_str()?)?).ok()
}

/// The Secret's contents before and after a write.
struct Filled {
    /// The entries as they are declared.
    entries: Vec<Entry>,
    known: Known,
    settled: Settled,
}

/// Puts the values to keep into such a Secret's manifest. Other objects stay as they are.
pub(crate) async fn settle(session: &Session, declared: &mut DeclaredObject) -> Result<(), Failure> {
    fill(session, declared).await.map(drop)
}

/// [`settle`] for a dry run. The opinion has the warnings about the values, and names those that stay.
pub(crate) async fn try_settle(session: &Session, declared: &mut DeclaredObject) -> Result<Opinion, Failure> {
    let Some(Filled { entries, known, settled }) = fill(session, declared).await? else {
        return Ok(Opinion::default());
    };
    // An entry is edited if the write changes its stored value.
    let is_edited = |entry: &&Entry| {
        known.stored.get(&entry.key).is_some_and(|stored| Some(stored) != settled.values.get(&entry.key))
    };
    if let Some(edited) = entries.iter().find(is_edited) {
        check_hooks_run(session, &declared.identity, edited).await?;
    }
    let mut opinion = settled.warnings.iter().cloned().fold(Opinion::default(), Opinion::warn);
    // The other values keep their generated parts, whatever happens to the text around those.
    let mut stays = entries.iter().any(|entry| is_edited(&entry))
        && !settled.warnings.iter().any(|own| own.contains("generates "));
    let is_as_before = |read: (&Source, &String)| match entries.iter().find(|own| own.is_place_of(read.0)) {
        Some(original) => !is_edited(&original),
        None => {
            known.earlier.iter().flat_map(|old| &old.copies).flat_map(Copies::read).any(|old| old == read)
        }
    };
    let has_new_part =
        |entry: &&Entry| entry.is_mixed() || !entry.copies.iter().flat_map(Copies::read).all(is_as_before);
    for entry in entries.iter().filter(is_edited).filter(has_new_part).filter(|entry| !entry.path.is_empty())
    {
        opinion = opinion.warn(format!("changes {}", entry.shown()));
        stays = false;
    }
    if stays {
        opinion = opinion
            .warn("keeps the generated values, and updates the fields that are made from them".to_owned());
    }
    let mut copied: BTreeSet<String> =
        known.earlier.iter().flat_map(Entry::foreign_sources).map(Source::shown).collect();
    for entry in &entries {
        for source in entry.foreign_sources() {
            if copied.insert(source.shown()) {
                let place = if entry.path.is_empty() { "the chart".to_owned() } else { entry.shown() };
                opinion = opinion.warn(format!("copies {} into {place}", source.shown()));
            }
        }
    }
    // The chart generates new values at each rendering, so tell the planner which of them will not be written.
    let unchanged = |path: Path| PropertyChange::new(Path::of([UNCHANGED]).join(&path), None, None);
    // A restore would not take back a new revision that only the state has. Release 0.2.0 had none.
    let has_revision = entries.iter().any(|entry| entry.revision.is_some())
        && known.earlier.iter().any(|old| old.pattern.is_some());
    if known.has(&settled) && !has_revision {
        opinion.changes.push(unchanged(Path::of(["stringData"])));
    }
    for (key, value) in &settled.values {
        if known.stored.get(key) == Some(value) {
            opinion.changes.push(unchanged(Path::of([DECODED_DATA, key])));
        }
    }
    Ok(opinion)
}

/// Rejects the edit of a generated field if the release has upgrade hooks, and nothing else changes that would run
/// them.
async fn check_hooks_run(session: &Session, secret: &Identity, edited: &Entry) -> Result<(), Failure> {
    let Some((revision, release)) = edited.revision.as_ref().zip(release_of(secret)) else { return Ok(()) };
    let mut has_hooks = false;
    for stage in [Stage::Before, Stage::After] {
        let record = Record::load(session, &phase_of(&secret.namespace, release, stage)).await?;
        let is_hook = |hook: &Json| runs_at(hook, &["-upgrade"]);
        let Some(record) = record.filter(|record| record.spec.hooks.iter().any(is_hook)) else { continue };
        // A new revision or an unfinished run makes the hooks run anyway.
        if record.spec.revision != *revision || record.run.is_some() {
            return Ok(());
        }
        has_hooks = true;
    }
    if !has_hooks {
        return Ok(());
    }
    let message = format!(
        "{} has a generated part, so its change alone would not run the chart's upgrade hooks. To apply it and run \
         them, also set the chart's `rerun` to a new text",
        edited.shown()
    );
    Err(Failure::new(Cause::Invalid, message))
}

/// The name of the release to which a Secret of generated values belongs.
fn release_of(secret: &Identity) -> Option<&str> {
    secret.name.strip_prefix("formwork.helm.")?.strip_suffix(".generated")
}

/// Chooses each generated value, and writes it into the manifest. `None` unless the object is a release's Secret of
/// generated values.
async fn fill(session: &Session, declared: &mut DeclaredObject) -> Result<Option<Filled>, Failure> {
    let DeclaredObject { identity, manifest, secrets, .. } = declared;
    if identity.kind != "Secret" || manifest["type"] != SECRET_TYPE || identity.namespace.is_empty() {
        return Ok(None);
    }
    let invalid = || Failure::new(Cause::Invalid, format!("{identity} has no valid `{INDEX}`"));
    let mut entries: Vec<Entry> = parsed(&manifest["data"][INDEX]).ok_or_else(invalid)?;
    let is_owned_by_helm = match release_of(identity) {
        Some(release) => releases::is_visibly_owned_by_helm(session, &identity.namespace, release).await?,
        None => false,
    };
    // Helm may have generated other values since it got the release back.
    let found = if is_owned_by_helm { None } else { find(session, identity).await? };
    let stored = found.map_or_default(|found| found.live);
    // A request to regenerate can be withdrawn until an object has got one of its values.
    let withdrawn = before_unused_renewal(session, &stored).await?;
    let withdrawn = withdrawn.filter(|before| requests_of(&entries_in(before)) == requests_of(&entries));
    let mut known = candidates(withdrawn.as_ref().unwrap_or(&stored), manifest);
    // A value that is not stored yet may already be in use in the cluster, as after an installation by Helm.
    for entry in &entries {
        if !known.stored.contains_key(&entry.key)
            && let Some(live) = live_object(session, entry).await?
        {
            known.live.extend(live_value(entry, &live).map(|value| (entry.key.clone(), value)));
            if is_owned_by_helm || !is_applied_by_us(&live) {
                known.foreign.insert(entry.key.clone());
            }
        }
    }
    for old in &known.earlier {
        if old.kind == "Secret" && entries.iter().all(|entry| entry.key != old.key) {
            let stays = |live: Json| {
                let is_declared = entries.iter().any(|entry| entry.is_in(&Address::from_object(&live)));
                !is_declared && (is_kept(&live) || events(&live).is_some())
            };
            if live_object(session, old).await?.is_some_and(stays) {
                known.left_behind.insert(old.key.clone());
            }
        }
    }
    let originals = Originals::read(session, &entries).await?;
    for entry in &mut entries {
        originals.fill(entry, &mut known)?;
    }
    let settled = settle::settle(&entries, &known).map_err(|reason| Failure::new(Cause::Invalid, reason))?;
    if withdrawn.is_some() {
        // The Secret does not have the values that were settled on.
        known.stored.clear();
    }
    // Write the chosen values and their index, and have both forms of each redacted from messages.
    let index = json!(settled.entries).to_string();
    for (key, value) in
        settled.values.iter().map(|(key, value)| (key.as_str(), value)).chain([(INDEX, &index)])
    {
        let encoded = STANDARD.encode(value);
        secrets.add_json(&json!([encoded, value]));
        manifest["data"][key] = encoded.into();
    }
    Ok(Some(Filled { entries, known, settled }))
}

/// The values of the stored Secret, and the newly generated ones, which it takes out of the manifest.
fn candidates(stored: &Json, manifest: &mut Json) -> Known {
    let mut known = Known { earlier: entries_in(stored), ..Known::default() };
    for Entry { key, .. } in &known.earlier {
        known.stored.extend(stored["data"][key].as_str().and_then(decoded).map(|value| (key.clone(), value)));
    }
    for (key, value) in manifest["data"].as_object_mut().into_iter().flatten() {
        if key.starts_with(DRAWN) {
            known.drawn = parsed(&std::mem::replace(value, "".into())).unwrap_or_default();
            known.were_drawn_sent = !stored["data"][key].is_null();
        } else if key.starts_with(DRAWN_PATTERNS) {
            known.drawn_patterns = parsed(&std::mem::replace(value, "".into())).unwrap_or_default();
        }
    }
    known
}

/// The object of a field in the cluster, as after an installation by Helm.
async fn live_object(session: &Session, entry: &Entry) -> Result<Option<Json>, Failure> {
    let identity = Identity::new(&entry.api_version, &entry.kind, &entry.namespace, &entry.name);
    if identity.check().is_err() {
        return Ok(None);
    }
    Ok(find(session, &identity).await?.map(|found| found.live))
}

/// The value of a generated field in its live object. The server stores a Secret's `stringData` encoded, in `data`.
fn live_value(entry: &Entry, live: &Json) -> Option<String> {
    match &entry.path[..] {
        [field, key] if entry.kind == "Secret" && field == "stringData" => {
            live["data"][key].as_str().and_then(decoded)
        }
        _ => entry.value_in(live),
    }
}

/// A release's Secret of generated values; null if it has none.
pub(super) async fn stored_secret(session: &Session, release: &ReleaseName) -> Result<Json, Failure> {
    let identity = Identity::new("v1", "Secret", &release.namespace, &secret_name(&release.name));
    Ok(find(session, &identity).await?.map_or_default(|found| found.live))
}

pub(super) fn entries_in(secret: &Json) -> Vec<Entry> {
    parsed(&secret["data"][INDEX]).unwrap_or_default()
}

/// The Secret before its last update, if that has regenerated values and the objects still have the earlier ones.
pub(super) async fn before_unused_renewal(session: &Session, secret: &Json) -> Result<Option<Json>, Failure> {
    let Some(before) = before_last_update(secret) else { return Ok(None) };
    let entries = entries_in(&before);
    if requests_of(&entries_in(secret)).is_subset(&requests_of(&entries)) {
        return Ok(None);
    }
    let mut is_unused = false;
    for entry in &entries {
        let earlier = &before["data"][&entry.key];
        if *earlier != secret["data"][&entry.key]
            && entry.kind != "Job"
            && let Some(live) = live_object(session, entry).await?
        {
            if live_value(entry, &live) != earlier.as_str().and_then(decoded) {
                return Ok(None);
            }
            is_unused = true;
        }
    }
    Ok(is_unused.then_some(before))
}

/// Whether a manifest has a value that an earlier apply has regenerated, and that the live object has not got yet.
async fn is_pending_renewal(session: &Session, secret: &Json, entry: &Entry, manifest: &Json) -> bool {
    let stored = secret["data"][&entry.key].as_str().and_then(decoded);
    let declared = entry.value_in(manifest).or_else(|| live_value(entry, manifest));
    if entry.requests.is_empty() || entry.copies.is_some() || declared != stored {
        return false;
    }
    let Ok(Some(live)) = live_object(session, entry).await else { return false };
    let is_edited = entry.kind == "Secret" && entry.path.last().is_some_and(|key| !is_our_data(&live, key));
    !is_edited && live_value(entry, &live).is_some_and(|value| Some(value) != stored)
}

/// The warning that the update of an object keeps the times that its chart has generated, which Helm would renew, or
/// completes a `regenerate` whose apply has failed.
pub(crate) async fn generated_warning(
    session: &Session,
    of: Type,
    request: &PlanChangeRequest,
) -> Option<String> {
    let identity = Identity::parse(of, request.native_id.as_ref()?).ok()?;
    let manifest = manifest_of(of, request.properties.expose());
    // A generated field is a secret.
    if request.secret_paths.is_empty() || manifest["type"] == SECRET_TYPE {
        return None;
    }
    let api = resolve(session, &Identity::new("v1", "Secret", "", "")).await.ok()?;
    let parameters = ListParams::default().fields(&format!("type={SECRET_TYPE}"));
    let list = session.send(collection(&api, &identity.namespace).list(&parameters)).await.ok()?.body;
    let mut remarks = Vec::new();
    for secret in items(&list["items"]) {
        let entries = entries_in(secret);
        for entry in entries.iter().filter(|entry| entry.kind == identity.kind && entry.name == identity.name)
        {
            if is_pending_renewal(session, secret, entry, &manifest).await {
                remarks.push(format!("regenerates {}", entry.shown()));
            } else if let Some(stored) = secret["data"][&entry.key].as_str().and_then(decoded)
                && entry.pattern.as_ref().is_some_and(|pattern| pattern.has_time(&stored))
                && entry.value_in(&manifest) == Some(stored)
            {
                let field = entry.path.join(".");
                remarks
                    .push(format!("keeps the time in `{field}`. To renew it, {}", entry.regenerate_hint()));
            }
        }
    }
    (!remarks.is_empty()).then(|| remarks.join(". It also "))
}
