//! Finds the plaintexts of secrets that were sent for an object, so that a restore can send them again.

use crate::reads::observe::Observer;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Digest, InstanceKey, Json, Ref, Row, Secret, digest_of};

/// The search for values with certain digests.
struct DigestSearch<'a> {
    key: &'a InstanceKey,
    missing: Vec<Digest>,
    found: Vec<(Digest, Secret<Json>)>,
}

impl Observer {
    /// The `wanted` secrets that a row stores, or that a read of its object returns.
    pub(crate) async fn sent_secrets(&self, row: &Row, wanted: Vec<Digest>) -> Vec<(Digest, Secret<Json>)> {
        let mut search = DigestSearch { key: &self.shared.key, missing: wanted, found: Vec::new() };
        let stored = self.shared.row_slots(&row.id, |_| true).await.unwrap_or_default();
        for secret in stored.values() {
            search.offer(secret.expose());
        }
        if !search.missing.is_empty()
            && let Some(properties) = self.read_with_secrets(row).await
        {
            search.look_through(&properties);
        }
        search.found
    }

    /// Reads a row's object with its secrets in plaintext; `None` if that fails.
    async fn read_with_secrets(&self, row: &Row) -> Option<Json> {
        let object = row.current.as_ref()?;
        let location = self.locate(row, object).await.ok()?;
        let reference = Ref::native_id(row.label.clone());
        let choice = self.shared.versions().for_reading(&row.stack).await;
        choice.scope(self.read_unredacted(row, object, &location, &reference)).await.ok()
    }
}

impl DigestSearch<'_> {
    /// Offers every part of a value. A provider may return a secret at another path than it was sent at, and encoded.
    fn look_through(&mut self, value: &Json) {
        if self.missing.is_empty() {
            return;
        }
        self.offer(value);
        match value {
            Json::Object(members) => members.values().for_each(|member| self.look_through(member)),
            Json::Array(items) => items.iter().for_each(|item| self.look_through(item)),
            Json::String(text) => {
                if let Some(decoded) =
                    STANDARD.decode(text).ok().and_then(|bytes| String::from_utf8(bytes).ok())
                {
                    self.offer(&decoded.into());
                }
            }
            Json::Null | Json::Bool(_) | Json::Number(_) => {}
        }
    }

    /// Keeps a value if its digest is one of the missing ones.
    fn offer(&mut self, value: &Json) {
        let digest = digest_of(self.key, value);
        if self.missing.contains(&digest) {
            self.missing.retain(|missing| *missing != digest);
            self.found.push((digest, Secret::new(value.clone())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_secret_is_found_at_any_path_and_in_base64() {
        let key = InstanceKey::from_bytes([7; 32]);
        let missing = ["plain", "hunter2", "absent"].map(|text| digest_of(&key, &text.into())).to_vec();
        let mut search = DigestSearch { key: &key, missing, found: Vec::new() };
        search.look_through(&json!({ "list": [{ "a": "plain" }], "data": { "b": "aHVudGVyMg==" } }));
        let mut found: Vec<_> =
            search.found.iter().filter_map(|(_, secret)| secret.expose().as_str()).collect();
        found.sort_unstable();
        assert_eq!(found, ["hunter2", "plain"]);
    }
}
