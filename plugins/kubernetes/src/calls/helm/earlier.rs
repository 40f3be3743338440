//! Lets a restore (the rollback of a failed apply) bring back a release's generated values, such as random passwords.
//! No declaration has them, so each update of their Secret also stores the previous values of the keys that it changes.

use super::settle;
use crate::calls::find;
use crate::connection::Session;
use crate::failure::Failure;
use crate::helm::generated_values::SECRET_TYPE;
use crate::object::{DeclaredObject, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use formwork_core_model::restore::restored_apply;
use formwork_plugin::CallContext;
use serde::{Deserialize, Serialize};
use serde_json::Map;

/// The Secret's key that holds its [`Earlier`].
const EARLIER: &str = "earlier";

type Data = Map<String, Json>;

/// The keys that the last update changed.
#[derive(Serialize, Deserialize)]
struct Earlier {
    operation: String,
    /// Their values before that operation; null for a key that it added.
    values: Data,
}

/// Fills the Secret of generated values for an update, as [`settle`] does, and records the values that it replaces. In
/// a restore, the Secret instead gets the data that it had before the failed apply.
pub(crate) async fn settle_update(
    session: &Session,
    context: &CallContext,
    declared: &mut DeclaredObject,
) -> Result<(), Failure> {
    let holds_values = declared.identity.kind == "Secret" && declared.manifest["type"] == SECRET_TYPE;
    if !holds_values {
        return settle(session, declared).await;
    }
    let Some(operation) = context.operation.as_ref() else {
        return settle(session, declared).await;
    };
    let found = find(session, &declared.identity).await?;
    let stored = found.and_then(|found| found.live["data"].as_object().cloned()).unwrap_or_default();
    // If this operation is a restore, the id of the apply that it rolls back.
    let apply = restored_apply(operation);
    let before = data_before(stored, apply.as_ref().unwrap_or(operation).as_str());
    if apply.is_some() {
        declared.manifest["data"] = with_declared_keys(before, &declared.manifest["data"]).into();
    } else {
        settle(session, declared).await?;
        let after = declared.manifest["data"].as_object().cloned().unwrap_or_default();
        declared.manifest["data"][EARLIER] = note(&before, &after, operation.as_str()).into();
    }
    // These values were not in the declaration, so the redactor does not know them yet.
    declared.secrets.add_json(&declared.manifest["data"]);
    Ok(())
}

/// Adds an empty value for each declared key that `data` lacks, since a missing key is drift. A key that only the state
/// had recorded is stored empty anyway.
fn with_declared_keys(mut data: Data, declared: &Json) -> Data {
    for key in declared.as_object().into_iter().flat_map(Map::keys) {
        data.entry(key.as_str()).or_insert_with(|| "".into());
    }
    data
}

/// The data of the Secret before an operation, which may not have written it.
fn data_before(mut data: Data, operation: &str) -> Data {
    let noted = data.shift_remove(EARLIER).and_then(|noted| STANDARD.decode(text(&noted)).ok());
    let earlier = noted.and_then(|bytes| serde_json::from_slice::<Earlier>(&bytes).ok());
    if let Some(earlier) = earlier.filter(|earlier| earlier.operation == operation) {
        data.extend(earlier.values);
        data.retain(|_, value| !value.is_null());
    }
    data
}

/// The Secret with the data that it had before its last update; `None` if that is not recorded.
pub(super) fn before_last_update(secret: &Json) -> Option<Json> {
    let earlier: Earlier =
        serde_json::from_slice(&STANDARD.decode(text(&secret["data"][EARLIER])).ok()?).ok()?;
    let data = data_before(secret["data"].as_object()?.clone(), &earlier.operation);
    Some(serde_json::json!({ "data": data }))
}

/// Encodes the value of [`EARLIER`] for an update: the previous values of the keys that differ.
fn note(before: &Data, after: &Data, operation: &str) -> String {
    let changed = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
    let values = changed.map(|key| (key.clone(), before.get(key).cloned().unwrap_or_default())).collect();
    STANDARD.encode(serde_json::json!(Earlier { operation: operation.to_owned(), values }).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_operation_that_changed_the_values_gets_them_back() {
        let data = |members: Json| members.as_object().cloned().unwrap();
        let before = data(json!({"same": "1", "renewed": "2", "dropped": "3"}));
        let after = data(json!({"same": "1", "renewed": "4", "added": "5"}));
        let mut stored = after.clone();
        stored.insert(EARLIER.to_owned(), note(&before, &after, "failed").into());
        assert_eq!(data_before(stored.clone(), "failed"), before);
        assert_eq!(data_before(stored, "later"), after);
    }

    #[test]
    fn a_key_that_was_never_written_returns_empty() {
        let before = json!({"index": "1"}).as_object().cloned().unwrap();
        let restored = with_declared_keys(before, &json!({"index": "2", "patterns-0": "3"}));
        assert_eq!(Json::Object(restored), json!({"index": "1", "patterns-0": ""}));
    }
}
