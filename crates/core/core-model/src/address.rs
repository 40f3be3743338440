//! The address of a target: those of its settings, and of its provider's variables, that say where it leads.
//!
//! It is the evidence about a place where a plugin reports no scope. No schema marks these settings, so they are
//! recognised by their whole names. One that is missed leaves a doubt, which the source can settle.

use crate::reserved::TARGET_ADDRESS;
use crate::setting_names::{AddressPart, OTHER_BLOCKS};
use crate::sha256_hex;
use crate::{Json, is_digest};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The length of a value's digest.
const DIGITS: usize = 16;

/// The digests of the values of each part, since a URL may contain a credential. A part that is secret has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetAddress(BTreeMap<AddressPart, BTreeSet<String>>);

impl TargetAddress {
    /// The address in a target's configuration.
    pub fn of_config(config: &Json) -> Self {
        let mut address = Self::default();
        for (name, value) in config.as_object().into_iter().flatten() {
            match AddressPart::named(name) {
                Some(part) => address.add(part, value),
                None if OTHER_BLOCKS.iter().any(|word| name.to_ascii_lowercase().contains(word)) => {}
                None => address.add_blocks(value),
            }
        }
        address
    }

    /// The address in environment variables, whose names are given without their provider's prefix.
    pub fn of_variables<'a>(variables: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let mut address = Self::default();
        for (part, value) in variables.filter_map(|(name, value)| Some((AddressPart::named(name)?, value))) {
            address.add_text(part, value);
        }
        address
    }

    /// The address that a plugin has reported among an object's properties; empty if there is none.
    pub fn reported_in(properties: &Json) -> Self {
        Self::deserialize(&properties[TARGET_ADDRESS]).unwrap_or_default()
    }

    /// This address, with the parts that it lacks taken from the variables.
    #[must_use]
    pub fn or(self, mut variables: Self) -> Self {
        variables.0.extend(self.0);
        variables
    }

    /// Whether it has no part.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether both name the same server or account, and all other parts are equal too.
    pub fn is_same_as(&self, other: &Self) -> bool {
        self == other
            && [AddressPart::Host, AddressPart::Account].iter().any(|part| self.0.contains_key(part))
            && self.0.values().all(|values| !values.is_empty())
    }

    /// Whether both have a part, with different values. An unset part has a default, which may be any value.
    pub fn is_apart_from(&self, other: &Self) -> bool {
        let mut known =
            self.0.iter().filter(|(part, own)| **part != AddressPart::Database && !own.is_empty());
        known.any(|(part, own)| {
            other.0.get(part).is_some_and(|theirs| !theirs.is_empty() && own.is_disjoint(theirs))
        })
    }

    /// Adds the parts in nested blocks that name a server. The region or the namespace of any other is its own.
    fn add_blocks(&mut self, value: &Json) {
        for block in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            let nested = Self::of_config(block).0;
            if [AddressPart::Host, AddressPart::Port, AddressPart::Context]
                .iter()
                .any(|part| nested.contains_key(part))
            {
                for (part, values) in nested {
                    self.0.entry(part).or_default().extend(values);
                }
            }
        }
    }

    fn add(&mut self, part: AddressPart, value: &Json) {
        match value {
            Json::Null | Json::Bool(_) => {}
            Json::String(text) => self.add_text(part, text),
            Json::Number(number) => self.add_text(part, &number.to_string()),
            Json::Array(items) => items.iter().for_each(|item| self.add(part, item)),
            _ if is_digest(value) => {
                self.0.entry(part).or_default();
            }
            Json::Object(members) if members.keys().any(|key| AddressPart::named(key).is_some()) => {
                self.add_blocks(value);
            }
            Json::Object(members) => members.values().for_each(|member| self.add(part, member)),
        }
    }

    fn add_text(&mut self, part: AddressPart, text: &str) {
        let mut text = usual_spelling(text);
        if part == AddressPart::Host {
            let (authority, path) = text.split_at(text.find('/').unwrap_or(text.len()));
            let host = match authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()) {
                Some((host, port)) => {
                    self.add_text(AddressPart::Port, port);
                    host
                }
                None => authority,
            };
            text = format!("{host}{path}");
        }
        if !text.is_empty() {
            self.0.entry(part).or_default().insert(sha256_hex(text.as_bytes())[..DIGITS].to_owned());
        }
    }
}

/// The usual spelling of a host, a URL or a path: without a scheme, a login, a query or a default port.
pub fn usual_spelling(address: &str) -> String {
    let text = address.to_lowercase();
    let rest = text.split_once("://").map_or(&*text, |(_, url)| {
        let url = url.split('?').next().unwrap_or_default();
        url.split_once('@').filter(|(login, _)| !login.contains('/')).map_or(url, |(_, rest)| rest)
    });
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let host = host.strip_suffix(":443").or_else(|| host.strip_suffix(":80")).unwrap_or(host);
    let host = if host == "::1" { "localhost" } else { host.trim_end_matches('.') };
    let mut parts = vec![host.replace("[::1]", "localhost").replace("127.0.0.1", "localhost")];
    for part in path.split('/').filter(|part| !["", "."].contains(part)) {
        if part == ".." && parts.len() > 1 {
            parts.pop();
        } else {
            parts.push(part.to_owned());
        }
    }
    parts.retain(|part| !part.is_empty());
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn verdict(one: &TargetAddress, other: &TargetAddress) -> &'static str {
        match (one.is_same_as(other), one.is_apart_from(other)) {
            (true, false) => "same",
            (false, true) => "apart",
            (false, false) => "unknown",
            (true, true) => "both",
        }
    }

    #[test]
    fn only_addresses_are_evidence() {
        let cases = json!([
            [{ "address": "http://a:8200" }, { "address": "http://a:8202" }, "apart"],
            [{ "base_url": "https://a/x" }, { "base_url": "https://b/x" }, "apart"],
            [{ "update": [{ "server": "a", "port": 53 }] }, { "update": [{ "server": "a", "port": 54 }] }, "apart"],
            [{ "address": "a", "namespace": "dev" }, { "address": "a", "namespace": "prod" }, "apart"],
            [{ "address": "https://u:p@A:443/", "token": "1" }, { "address": "a", "token": "2" }, "same"],
            [{ "Host": "127.0.0.1:5432" }, { "Host": "localhost", "Port": 5432 }, "same"],
            [{ "host": "a", "proxy_url": "p" }, { "host": "a", "proxy_url": "q" }, "same"],
            [{ "url": "a", "auth_login": { "namespace": "x" } }, { "url": "a", "auth_login": { "namespace": "y" } }, "same"],
            [{ "host": "a", "database": "x" }, { "host": "a", "database": "y" }, "unknown"],
            [{ "host": "a", "port": 5432 }, { "host": "a" }, "unknown"],
            [{ "host": { "\0digest": "1" } }, { "host": "a" }, "unknown"],
            [{ "default_labels": { "host": "a" } }, { "default_labels": { "host": "b" } }, "unknown"],
            [{ "region": "north" }, { "region": "north" }, "unknown"],
            [{}, {}, "unknown"],
        ]);
        for case in cases.as_array().expect("a list") {
            let [one, other] = [0, 1].map(|at| TargetAddress::of_config(&case[at]));
            assert_eq!(verdict(&one, &other), case[2], "{case}");
        }
    }

    #[test]
    fn a_setting_wins_over_a_variable() {
        let variables = |url| TargetAddress::of_variables([("HTTP_ADDR", url), ("TOKEN", "t")].into_iter());
        let configured = TargetAddress::of_config(&json!({ "address": "a" })).or(variables("b"));
        assert_eq!(verdict(&configured, &variables("http://a")), "same");
        assert_eq!(verdict(&configured, &variables("b")), "apart");
    }
}
