//! Compares two places by their scopes, else by the names that the source gives them, else by their settings.

use super::place::PART;
use super::{Comparison, Evidence, Place, Sameness, Setting};
use crate::setting_names::{AddressPart, is_common_in_addresses};
use std::collections::BTreeSet;

/// Says of a namespace and a dotted key whether that setting is part of the address, although its name does not show it.
type IsAddress<'a> = &'a dyn Fn(&str, &str) -> bool;

/// What the settings of two targets show, apart from the addresses that are recognised by their names.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
struct Findings {
    /// Both have a setting of the address, which is or may be equal.
    shares_address: bool,
    shares_secret: bool,
    /// A setting of the address is not known to be equal.
    has_open_address: bool,
    has_difference: bool,
    /// Only one of them has a setting.
    has_addition: bool,
    has_unknown: bool,
}

impl Place {
    /// Whether this place and another are the same.
    pub fn compare(&self, other: &Self, is_address: IsAddress<'_>) -> Comparison {
        if let Some((own, theirs)) = self.scope.as_deref().zip(other.scope.as_deref()) {
            return compare_scopes([own, theirs], self.namespace == other.namespace);
        }
        let by_id = self.global_id.as_ref().zip(other.global_id.as_ref()).map(|(own, theirs)| own == theirs);
        // The regions of one account may have different names.
        if let Some((own, theirs)) = self.name.as_ref().zip(other.name.as_ref())
            && (own == theirs || by_id != Some(true))
        {
            return Comparison::new(own == theirs, Evidence::Name);
        }
        let mut found = self.compare_providers(other, is_address);
        // One endpoint serves many accounts.
        if self.is_global && found == Comparison::new(true, Evidence::Address) {
            found = Comparison::unknown(Evidence::Address);
        }
        match by_id {
            Some(is_same) if found.proven() == Sameness::Unknown => Comparison::new(is_same, Evidence::Id),
            _ => found,
        }
    }

    /// Whether a target without a scope no longer leads to the place that it led to `before`. A part of the address that
    /// is set or unset counts too, since its default is not known.
    pub fn has_left(&self, before: &Self) -> bool {
        if self.name.is_some() && self.name == before.name {
            return false;
        }
        before.with_nested().any(|old| {
            let mut successors = self.with_nested().filter(|new| new.namespace == old.namespace).peekable();
            successors.peek().is_some()
                && successors.all(|new| {
                    new.compare_settings(old, &|_, _| false).proven() == Sameness::Different
                        || !new.is_open() && new.address().has_other_parts_than(&old.address())
                        || new.has_other_secret_host(old)
                })
        })
    }

    /// Compares the settings of each provider that both targets configure. One that differs decides.
    fn compare_providers(&self, other: &Self, is_address: IsAddress<'_>) -> Comparison {
        let [own, theirs] = [self, other]
            .map(|place| if place.nested.is_empty() { std::slice::from_ref(place) } else { &place.nested });
        let of_provider = |provider: &Self| {
            let [own, theirs] =
                [own, theirs].map(|all| all.iter().filter(|one| one.namespace == provider.namespace));
            let pairs = own.flat_map(|one| theirs.clone().map(move |other| (one, other)));
            pairs
                .map(|(one, other)| one.compare_settings(other, is_address))
                .min_by_key(|found| found.proven())
        };
        let found = own.iter().filter_map(of_provider).max_by_key(|found| found.proven());
        found.unwrap_or_else(|| self.compare_settings(other, is_address))
    }

    /// Compares two configurations by their addresses or, where they have none, by all settings.
    fn compare_settings(&self, other: &Self, is_address: IsAddress<'_>) -> Comparison {
        let [here, there] = [self, other].map(Self::address);
        if here.is_apart_from(&there) {
            return Comparison::new(false, Evidence::Address);
        }
        let is_one_plugin = self.namespace == other.namespace;
        let mut found = Findings { shares_address: here.meets(&there), ..Findings::default() };
        let keys: BTreeSet<&String> = self.settings.keys().chain(other.settings.keys()).collect();
        for key in keys.into_iter().filter(|_| is_one_plugin) {
            let is_address = is_address(self.namespace.as_deref().unwrap_or_default(), key);
            if let Some(decided) = found.add(key, [self.setting(key), other.setting(key)], is_address) {
                return decided;
            }
        }
        let is_alike = is_one_plugin && !found.has_difference;
        if is_alike && here == there && !found.has_addition && !found.has_unknown {
            // Settings that name neither a place nor a login leave both to files and variables.
            let is_complete = found.shares_secret || found.shares_address || !here.is_empty();
            let sameness = if is_complete { Sameness::Same } else { Sameness::Unknown };
            Comparison { sameness, evidence: Evidence::Settings }
        } else if is_one_plugin && here.is_same_as(&there) && !found.has_open_address {
            Comparison::new(true, Evidence::Address)
        } else if found.shares_address {
            Comparison::unknown(Evidence::Address)
        } else if is_alike && (found.shares_secret || !found.has_addition) || self.namespace.is_none() {
            Comparison::unknown(Evidence::Guess)
        } else {
            Comparison::new(false, Evidence::Guess)
        }
    }

    /// Whether both keep their server in a secret, and the secrets differ.
    fn has_other_secret_host(&self, other: &Self) -> bool {
        self.settings.iter().any(|(key, own)| {
            AddressPart::named(key) == Some(AddressPart::Host)
                && own.text().is_none()
                && other.settings.get(key).is_some_and(|theirs| own.compare(theirs) == Sameness::Different)
        })
    }
}

impl Findings {
    /// Adds the two values of a setting. Returns the comparison if they decide it.
    fn add(&mut self, key: &str, values: [Option<&Setting>; 2], is_address: bool) -> Option<Comparison> {
        let [Some(own), Some(theirs)] = values else {
            self.has_addition = true;
            self.has_open_address |= is_address;
            return None;
        };
        let is_address = is_address && !own.is_switch();
        let sameness = own.compare(theirs);
        if sameness == Sameness::Different && is_address && own.text().is_some() {
            let is_nested = own.is_inside(theirs) || theirs.is_inside(own);
            return Some(if is_nested {
                Comparison::unknown(Evidence::Part)
            } else {
                Comparison::new(false, Evidence::Address)
            });
        }
        let is_shown = own.text().is_some() || theirs.text().is_some();
        self.shares_address |= is_address && is_shown && !is_common_in_addresses(key);
        self.shares_secret |= sameness == Sameness::Same && !is_shown;
        self.has_open_address |= is_address && sameness != Sameness::Same;
        self.has_difference |= sameness == Sameness::Different;
        self.has_unknown |= sameness == Sameness::Unknown;
        None
    }
}

/// Compares two scopes. Two plugins can reach one server, and each puts its own name before the server's id.
fn compare_scopes(scopes: [&str; 2], is_one_plugin: bool) -> Comparison {
    let [one, other] =
        scopes.map(|scope| scope.split_once(':').filter(|_| !is_one_plugin).map_or(scope, |(_, id)| id));
    if one != other && one.split(PART).next() == other.split(PART).next() {
        Comparison::unknown(Evidence::Part)
    } else {
        Comparison::new(one == other, Evidence::Scope)
    }
}

#[cfg(test)]
mod tests;
