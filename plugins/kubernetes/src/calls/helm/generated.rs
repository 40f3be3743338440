//! Fills the Secret that holds a release's generated values.

use super::{identity_of, releases};
use crate::calls::find;
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::generated::settle::{self, Known};
use crate::helm::generated::{DRAWN, Entry, INDEX, SECRET_TYPE};
use crate::object::Declared;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use serde::de::DeserializeOwned;

fn decoded(value: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(value).ok()?).ok()
}

fn parsed<T: DeserializeOwned>(value: &Json) -> Option<T> {
    serde_json::from_str(&decoded(value.as_str()?)?).ok()
}

/// Puts the values to keep into such a Secret's manifest, and returns the warnings about them. Other objects stay as they are.
pub(crate) async fn settle(session: &Session, declared: &mut Declared) -> Result<Vec<String>, Failure> {
    let Declared { identity, manifest, secrets, .. } = declared;
    if identity.kind != "Secret" || manifest["type"] != SECRET_TYPE || identity.namespace.is_empty() {
        return Ok(Vec::new());
    }
    let invalid = || Failure::new(Cause::Invalid, format!("{identity} has no valid `{INDEX}`"));
    let entries: Vec<Entry> = parsed(&manifest["data"][INDEX]).ok_or_else(invalid)?;
    let mut stored = find(session, identity).await?.map(|found| found.live).unwrap_or_default();
    // Helm may have generated other values since it got the release back.
    let release = identity.name.strip_prefix("formwork.helm.").and_then(|it| it.strip_suffix(".generated"));
    if let Some(release) = release.filter(|_| !stored.is_null())
        && releases::is_seen_as_helms(session, &identity.namespace, release).await?
    {
        stored = Json::Null;
    }
    let mut known = Known { earlier: parsed(&stored["data"][INDEX]).unwrap_or_default(), ..Known::default() };
    for (_, value) in
        manifest["data"].as_object_mut().into_iter().flatten().filter(|it| it.0.starts_with(DRAWN))
    {
        known.drawn = parsed(&std::mem::replace(value, "".into())).unwrap_or_default();
    }
    for entry in &entries {
        let value = match stored["data"][&entry.key].as_str() {
            Some(value) => decoded(value),
            None => live_value(session, entry).await?,
        };
        known.in_use.extend(value.map(|value| (entry.key.clone(), value)));
    }
    let (values, warnings) =
        settle::settle(&entries, &known).map_err(|it| Failure::new(Cause::Invalid, it))?;
    for (key, value) in values {
        let encoded = STANDARD.encode(&value);
        secrets.add_json(&serde_json::json!([encoded, value]));
        manifest["data"][key] = encoded.into();
    }
    Ok(warnings)
}

/// The value that a field has in the cluster, as after an installation by Helm.
async fn live_value(session: &Session, entry: &Entry) -> Result<Option<String>, Failure> {
    let identity = identity_of(&entry.api_version, &entry.kind, &entry.namespace, &entry.name);
    if identity.check().is_err() {
        return Ok(None);
    }
    let Some(found) = find(session, &identity).await? else { return Ok(None) };
    Ok(match &entry.path[..] {
        [field, key] if entry.kind == "Secret" && field == "stringData" => {
            found.live["data"][key].as_str().and_then(decoded)
        }
        path => Entry::at(path, &found.live).map(str::to_owned),
    })
}
