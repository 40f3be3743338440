//! Checks that a plugin's process writes no secret to its output, by sending it random secrets and listening for them.

use super::Contract;
use super::checks::CaseRun;
use super::report::because;
use formwork_model::Json;
use formwork_plugin::OperationStatus;
use formwork_secret::{Secret, hex, random_bytes};

impl CaseRun<'_> {
    /// Checks that the plugin writes no secret to its output, whether it accepts or rejects the call.
    pub(super) async fn check_no_secret_is_written(&mut self) {
        let contract = Contract::SecretsAreNotWritten;
        let Some(listener) = &self.case.listener else {
            return self.not_tried(contract, because::NOBODY_LISTENS);
        };
        // The plugin may accept the first secret and reject the second, or write the second in an escaped form.
        for secret in [plain(), strange()] {
            let with = Secrets::of(self, secret.expose());
            if with.is_empty() {
                return self.not_tried(contract, because::NO_SECRET);
            }
            listener.listen_for(&secret);
            self.live_with(&with).await;
            if let Some(heard) = listener.heard().await {
                return self.broken(contract, format!("it writes one: {heard:?}"));
            }
        }
        self.kept(contract);
    }

    /// Creates, reads, updates and deletes an object with secrets. Failures are ignored: only the output is checked.
    async fn live_with(&mut self, secrets: &Secrets) {
        if let Some(create) = &secrets.create {
            let ended = self.calls.create(create, None).await;
            self.remember(&ended);
            if let Ok(ended) = ended
                && let Some(native_id) = ended.result.native_id
                && ended.result.operation_status == OperationStatus::Success
            {
                let shown = ended.result.resource_properties.unwrap_or_default();
                let _ = self.calls.read(&native_id, false).await;
                let mut latest = native_id.clone();
                if let Some(update) = &secrets.update {
                    let updated = self.calls.update(&native_id, &shown, update).await;
                    self.remember(&updated);
                    latest = updated.ok().and_then(|ended| ended.result.native_id).unwrap_or(latest);
                }
                let _ = self.calls.delete(&latest).await;
            }
        }
        // The secrets of the target's configuration get a create of their own.
        if let Some(target_config) = &secrets.target_config {
            let type_name = &self.case.type_name;
            let ended = self.create_at(type_name, target_config).await;
            self.remember(&ended);
            // If the create succeeded despite the changed configuration, its object must not disturb later checks.
            if let Some(native_id) = ended.ok().and_then(|ended| ended.result.native_id) {
                let _ = self.calls.delete(&native_id).await;
            }
        }
    }
}

/// The inputs of a case, with a secret wherever there may be one; `None` if there is no such place.
struct Secrets {
    create: Option<Json>,
    update: Option<Json>,
    target_config: Option<Json>,
}

impl Secrets {
    /// Puts `secret` into the case's write-only and opaque properties, and its secret configuration.
    fn of(life: &CaseRun<'_>, secret: &str) -> Self {
        let case = life.case;
        let hidden: Vec<&String> = case.write_only.iter().chain(&case.opaque).collect();
        let config: Vec<&String> = case.secret_config.iter().collect();
        Self {
            create: placed(&case.create, &hidden, secret),
            update: case.update.as_ref().and_then(|update| placed(update, &hidden, secret)),
            target_config: placed(&case.target_config, &config, secret),
        }
    }

    fn is_empty(&self) -> bool {
        self.create.is_none() && self.target_config.is_none()
    }
}

/// A copy of `object` with `secret` in place of every string in the members `names`; `None` if they have no string.
fn placed(object: &Json, names: &[&String], secret: &str) -> Option<Json> {
    let mut placed = object.clone();
    let mut count = 0;
    for name in names {
        if let Some(value) = placed.get_mut(name.as_str()) {
            count += put(value, secret);
        }
    }
    (count > 0).then_some(placed)
}

/// Replaces every string in `value` with `secret`, and returns their number.
fn put(value: &mut Json, secret: &str) -> usize {
    match value {
        Json::String(text) => {
            secret.clone_into(text);
            1
        }
        Json::Array(items) => items.iter_mut().map(|item| put(item, secret)).sum(),
        Json::Object(members) => members.values_mut().map(|member| put(member, secret)).sum(),
        Json::Null | Json::Bool(_) | Json::Number(_) => 0,
    }
}

/// An alphanumeric secret that is also valid base64.
fn plain() -> Secret<String> {
    Secret::new(format!("Canary7x{}", hex(&random_bytes::<16>())))
}

/// A secret with characters that most encodings escape.
fn strange() -> Secret<String> {
    Secret::new(format!("Canary \"{}\" \\ 7% ü", hex(&random_bytes::<16>())))
}

#[cfg(test)]
mod tests {
    use super::placed;
    use serde_json::json;

    #[test]
    fn a_secret_takes_the_place_of_texts_and_of_nothing_else() {
        let object =
            json!({ "name": "a", "password": "p", "keys": ["k", { "of": "l", "size": 1 }], "force": true });
        let names = ["password", "keys", "force", "missing"].map(str::to_owned);
        let placed = |names: &[String]| placed(&object, &names.iter().collect::<Vec<_>>(), "S");
        let expected =
            json!({ "name": "a", "password": "S", "keys": ["S", { "of": "S", "size": 1 }], "force": true });
        assert_eq!(placed(&names), Some(expected));
        assert_eq!(placed(&names[2..]), None);
    }
}
