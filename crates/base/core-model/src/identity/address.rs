//! The address of a target: those of its settings, and of its provider's variables, that say where it leads.
//!
//! It is the evidence about a place where a plugin reports no scope. No schema marks these settings, so they are
//! recognised by their whole names. One that is missed leaves a doubt, which the source can settle.

use super::Setting;
use crate::reserved::TARGET_ADDRESS;
use crate::setting_names::{AddressPart, OTHER_BLOCKS};
use crate::{Json, Path, Stored, sha256_hex};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The length of a value's digest.
const DIGITS: usize = 16;
/// The start of the scope with which a provider that has none reports its variables.
const IN_SCOPE: &str = "address:";

/// The digests of the values of each part, since a URL may contain a credential. A part that is secret has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetAddress(BTreeMap<AddressPart, BTreeSet<String>>);

impl TargetAddress {
    /// The address in a target's settings. The region or the namespace in a block counts only beside a server.
    pub(super) fn of_settings(settings: &BTreeMap<String, Setting>) -> Self {
        let paths = settings.iter().map(|(key, setting)| {
            (key.split('.').filter(|name| name.parse::<usize>().is_err()).collect::<Vec<_>>(), setting)
        });
        let paths: Vec<_> = paths.filter(|(names, _)| !is_in_other_block(names)).collect();
        let with_server = paths.iter().filter_map(|(names, _)| {
            let (name, block) = names.split_last()?;
            AddressPart::named(name)?.is_of_server().then_some(block)
        });
        let blocks: BTreeSet<&[&str]> = with_server.chain([&[] as &[&str]]).collect();
        let mut address = Self::default();
        for (names, setting) in &paths {
            let Some((name, block)) = names.split_last() else { continue };
            // All members of a map such as `endpoints` are values of that part.
            let name = if blocks.contains(block) { name } else { &block[0] };
            match (AddressPart::named(name), setting) {
                (Some(part), Setting::Text(text)) if !setting.is_switch() => address.add(part, text),
                (Some(part), Setting::Secret(_) | Setting::Unknown) => _ = address.0.entry(part).or_default(),
                _ => {}
            }
        }
        address
    }

    /// The address in environment variables, whose names are given without their provider's prefix. A variable does
    /// not count if one of `settings` takes its place.
    pub fn of_variables<'a>(variables: impl Iterator<Item = (&'a str, &'a str)>, settings: &Self) -> Self {
        let mut address = Self::default();
        for (part, value) in variables.filter_map(|(name, value)| Some((AddressPart::named(name)?, value))) {
            if !settings.0.contains_key(&part) {
                address.add(part, value);
            }
        }
        address
    }

    /// The address that a plugin has reported among an object's properties.
    pub fn reported_in(properties: &Stored) -> Option<Self> {
        Self::deserialize(properties.at(&Path::of([TARGET_ADDRESS]))?.comparable()).ok()
    }

    /// The address that a plugin has reported in place of a scope.
    pub fn in_scope(scope: &str) -> Option<Self> {
        serde_json::from_str(scope.strip_prefix(IN_SCOPE)?).ok()
    }

    /// The text that [`in_scope`](Self::in_scope) reads.
    pub fn to_scope(&self) -> String {
        let parts: Json = serde_json::json!(self);
        format!("{IN_SCOPE}{parts}")
    }

    /// This address, with the parts that it lacks taken from the variables.
    pub(super) fn or(self, mut variables: Self) -> Self {
        variables.0.extend(self.0);
        variables
    }

    pub(super) fn remove_region(&mut self) {
        self.0.remove(&AddressPart::Region);
    }

    /// Whether it has no part.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether both name the same server or account, and all other parts are equal too.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self == other
            && [AddressPart::Host, AddressPart::Account].iter().any(|part| self.0.contains_key(part))
            && self.0.values().all(|values| !values.is_empty())
    }

    /// Whether both have a part, with different values. An unset part has a default, which may be any value.
    pub(super) fn is_apart_from(&self, other: &Self) -> bool {
        let mut known =
            self.0.iter().filter(|(part, own)| **part != AddressPart::Database && !own.is_empty());
        known.any(|(part, own)| {
            other.0.get(part).is_some_and(|theirs| !theirs.is_empty() && own.is_disjoint(theirs))
        })
    }

    /// Whether both name a server, a context or an account, and at least one shows which.
    pub(super) fn meets(&self, other: &Self) -> bool {
        [AddressPart::Host, AddressPart::Context, AddressPart::Account].iter().any(|part| {
            let values = self.0.get(part).zip(other.0.get(part));
            values.is_some_and(|(own, theirs)| !own.is_empty() || !theirs.is_empty())
        })
    }

    /// Whether one leaves a part to its default and the other does not. A port is often spelt out for clarity alone.
    pub(super) fn has_other_parts_than(&self, other: &Self) -> bool {
        let counts = |part: &&AddressPart| !matches!(part, AddressPart::Port | AddressPart::Database);
        self.0.keys().filter(counts).ne(other.0.keys().filter(counts))
    }

    fn add(&mut self, part: AddressPart, text: &str) {
        let mut text = usual_spelling(text);
        if part == AddressPart::Host {
            let (authority, path) = text.split_at(text.find('/').unwrap_or(text.len()));
            let host = match authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()) {
                Some((host, port)) => {
                    self.add(AddressPart::Port, port);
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

/// Whether a setting is inside a block whose hosts are not the target's own, such as that of a proxy.
fn is_in_other_block(names: &[&str]) -> bool {
    let mut blocks = names.iter().rev().skip(1).map(|name| name.to_ascii_lowercase());
    blocks.any(|name| OTHER_BLOCKS.iter().any(|word| name.contains(word)))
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
