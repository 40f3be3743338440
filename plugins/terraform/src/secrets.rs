//! The secrets that a call has seen, to keep them out of the provider's messages.

use crate::schema::{Attribute, Block};
use crate::value::{Value, for_each_attribute};
use formwork_core_model::setting_names::{holds_credential, mentions_credential};
use formwork_model::{Json, Path};
use formwork_secret::{Redactor, Secret, for_each_text, repeats_secret};
use std::ffi::OsString;

/// Secret strings. A [`Redactor`] is expensive to build, so that waits until there is a message.
#[derive(Clone, Default)]
pub(crate) struct Secrets(Vec<Secret<String>>);

impl Secrets {
    /// The values of the variables whose names suggest a credential.
    pub(crate) fn of_environment(environment: &[(OsString, OsString)]) -> Self {
        let secret =
            environment.iter().filter(|(name, value)| is_credential(&name.to_string_lossy(), value.to_str()));
        Self(secret.map(|(_, value)| Secret::new(value.to_string_lossy().into_owned())).collect())
    }

    /// Adds the strings at these paths.
    pub(crate) fn add_declared(&mut self, declared: &Json, paths: &[Path]) {
        for secret in paths.iter().filter_map(|path| path.get(declared)) {
            for_each_text(secret, &mut |text| self.add(text));
        }
    }

    /// Adds the strings of the sensitive and write-only attributes.
    pub(crate) fn add_sensitive(&mut self, block: &Block, value: &Value) {
        for_each_attribute(block, value, Attribute::is_secret, &mut |_, secret| self.add_value(secret));
    }

    /// Adds the strings under keys that suggest a credential. Providers do not mark all of their own as sensitive.
    pub(crate) fn add_credentials(&mut self, value: &Value) {
        for (name, member) in value.members() {
            if is_credential(name, member.as_str()) {
                self.add_value(member);
            }
        }
        value.children().for_each(|child| self.add_credentials(child));
    }

    /// Adds all strings in a value, at any depth.
    pub(crate) fn add_value(&mut self, value: &Value) {
        match value.as_str() {
            Some(text) => self.add(text),
            None => value.children().for_each(|child| self.add_value(child)),
        }
    }

    pub(crate) fn add(&mut self, text: &str) {
        if !self.texts().any(|known| known == text) {
            self.0.push(Secret::new(text.to_owned()));
        }
    }

    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|secret| secret.expose().as_str())
    }

    /// Whether a text contains one of the secrets, as far as they are long enough to be recognised.
    pub(crate) fn occur_in(&self, text: &str) -> bool {
        self.texts().any(|secret| repeats_secret(text, secret))
    }

    pub(crate) fn redact(&self, text: &str) -> String {
        let mut redactor = Redactor::new();
        for secret in &self.0 {
            redactor.add(secret);
        }
        redactor.redact(text).into_owned()
    }
}

/// Whether a variable or a setting is taken for a credential. `text` is its value, if that is a string.
fn is_credential(name: &str, text: Option<&str>) -> bool {
    // `KUBECONFIG` and `PWD` hold paths, and `auth` may only name a method.
    let may_be_secret =
        |text: &str| !text.starts_with(['/', '.', '~']) && !text.chars().all(char::is_alphabetic);
    mentions_credential(name) || holds_credential(name) && text.is_some_and(may_be_secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_in_variables_are_redacted_but_not_paths_or_methods() {
        let variables = [
            ("X_PASSPHRASE", "sesame"),
            ("X_HTTP_AUTH", "ada:pin"),
            ("KUBECONFIG", "/etc/kube"),
            ("X_AUTH", "instance"),
        ];
        let secrets = Secrets::of_environment(&variables.map(|(name, value)| (name.into(), value.into())));
        assert_eq!(
            secrets.redact("sesame ada:pin /etc/kube instance"),
            "(secret) (secret) /etc/kube instance"
        );
    }
}
