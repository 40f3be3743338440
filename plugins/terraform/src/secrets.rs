//! The secrets that a call has seen, to keep them out of the provider's messages.

use crate::schema::{Attribute, Block};
use crate::value::{Value, for_each_attribute};
use formwork_core_model::setting_names::{holds_credential, mentions_credential};
use formwork_model::{Json, Path};
use formwork_secret::{Redactor, Secret, for_each_text, may_be_word, repeats_secret};
use std::ffi::OsString;
use std::net::IpAddr;
use std::sync::Arc;

/// Secret strings. A [`Redactor`] is expensive to build, so that waits until there is a message.
#[derive(Clone, Default)]
pub(crate) struct Secrets {
    values: Vec<Secret<String>>,
    /// Those of them that are also recognised as a whole value, even a short one or a number.
    whole: Vec<Secret<String>>,
    /// The texts that a module's source has in the clear. A secret that is a part of one is not revealed by it.
    public: Arc<[String]>,
}

impl Secrets {
    /// The values of the variables whose names suggest a credential.
    pub(crate) fn of_environment(environment: &[(OsString, OsString)]) -> Self {
        let secret =
            environment.iter().filter(|(name, value)| is_credential(&name.to_string_lossy(), value.to_str()));
        let values = secret.map(|(_, value)| Secret::new(value.to_string_lossy().into_owned())).collect();
        Self { values, ..Self::default() }
    }

    /// Adds the strings at these paths.
    pub(crate) fn add_declared(&mut self, declared: &Json, paths: &[Path]) {
        for secret in paths.iter().filter_map(|path| path.get(declared)) {
            self.add_texts(secret);
        }
    }

    /// Adds the strings of the sensitive and write-only attributes.
    pub(crate) fn add_sensitive(&mut self, block: &Block, value: &Value) {
        for_each_attribute(block, value, Attribute::is_secret, &mut |secret| self.add_value(secret));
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
            self.values.push(Secret::new(text.to_owned()));
        }
    }

    pub(crate) fn add_all(&mut self, texts: impl IntoIterator<Item: AsRef<str>>) {
        texts.into_iter().for_each(|text| self.add(text.as_ref()));
    }

    /// Adds all strings in a JSON value, at any depth.
    pub(crate) fn add_texts(&mut self, value: &Json) {
        for_each_text(value, &mut |text| self.add(text));
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        self.add_all(other.texts());
        other.whole_texts().for_each(|text| self.add_whole(text));
    }

    /// Adds a secret that is also recognised as a whole string or number, however short it is.
    pub(crate) fn add_whole(&mut self, text: &str) {
        self.add(text);
        if !self.has_whole(text) {
            self.whole.push(Secret::new(text.to_owned()));
        }
    }

    pub(crate) fn whole_texts(&self) -> impl Iterator<Item = &str> {
        self.whole.iter().map(|secret| secret.expose().as_str())
    }

    fn has_whole(&self, text: &str) -> bool {
        self.whole_texts().any(|known| known == text)
    }

    /// Whether a number is one of the secrets that are recognised as a whole.
    pub(crate) fn has_number(&self, number: &serde_json::Number) -> bool {
        !self.whole.is_empty() && self.has_whole(&number.to_string())
    }

    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|secret| secret.expose().as_str())
    }

    /// Sets the texts that the source has in the clear.
    pub(crate) fn set_public(&mut self, texts: Vec<String>) {
        self.public = texts.into();
    }

    /// Takes those texts from other secrets.
    pub(crate) fn share_public(&mut self, other: &Self) {
        self.public = Arc::clone(&other.public);
    }

    /// The texts in the clear that contain a secret. The others make no difference.
    pub(crate) fn public_with_secrets(&self) -> Vec<String> {
        self.public.iter().filter(|text| self.are_spelled_in(text)).cloned().collect()
    }

    /// Whether a text contains one of the secrets, as far as they are long enough to be recognised, outside the texts that the
    /// source has in the clear.
    pub(crate) fn occur_in(&self, text: &str) -> bool {
        if self.has_whole(text) {
            return true;
        }
        self.texts().any(|secret| {
            repeats_secret(text, secret)
                && text.match_indices(secret).any(|(at, _)| !self.is_public_at(text, at, secret))
        })
    }

    /// Whether a text contains a secret, but only within texts that the source has in the clear.
    pub(crate) fn are_public_in(&self, text: &str) -> bool {
        !self.public.is_empty() && self.are_spelled_in(text) && !self.occur_in(text)
    }

    fn are_spelled_in(&self, text: &str) -> bool {
        self.texts().any(|secret| repeats_secret(text, secret))
    }

    /// Whether the occurrence of a secret at an offset lies within a text that the source has in the clear.
    fn is_public_at(&self, text: &str, at: usize, secret: &str) -> bool {
        self.public.iter().any(|public| {
            // A literal that is just the secret may be its origin, so it must not exempt every copy.
            if public == secret {
                return text == secret && (may_be_word(secret) || is_network(secret));
            }
            let mut starts = public.match_indices(secret).filter_map(|(offset, _)| at.checked_sub(offset));
            starts.any(|start| text.as_bytes()[start..].starts_with(public.as_bytes()))
        })
    }

    pub(crate) fn redact(&self, text: &str) -> String {
        self.redactor().redact(text).into_owned()
    }

    pub(crate) fn redactor(&self) -> Redactor {
        let mut redactor = Redactor::new();
        for secret in &self.values {
            redactor.add(secret);
        }
        redactor
    }
}

/// Whether a text is a CIDR block. Unrelated rules name the same ones, and a policy must see an open `0.0.0.0/0`.
fn is_network(text: &str) -> bool {
    text.split_once('/')
        .is_some_and(|(address, bits)| address.parse::<IpAddr>().is_ok() && bits.parse::<u8>().is_ok())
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
    fn a_secret_is_exempt_only_within_a_text_that_the_source_has() {
        let mut secrets = Secrets::default();
        secrets.add("postgres");
        secrets.add("postgres.internal-9f8e");
        secrets.set_public(["shop-postgres.internal", "postgres"].map(str::to_owned).into());
        for public in ["postgres", "tcp://shop-postgres.internal:5432"] {
            assert!(secrets.are_public_in(public), "{public}");
        }
        for secret in ["user=postgres", "postgres@shop-postgres.internal", "shop-postgres.internal-9f8e"] {
            assert!(secrets.occur_in(secret), "{secret}");
        }
    }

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
