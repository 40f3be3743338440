//! Decides whether two targets lead to the same place.
//!
//! It compares their scopes and their configurations. No plugin is called.

use crate::locate::roots::Root;
use formwork_core_model::setting_names::is_common_in_addresses;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::{Catalog as _, Digest, Json, PluginHints, Segment, Tree, as_text};
use formwork_plugin::Scope;
use formwork_services::host::host_config::{Config, Opaque};
use formwork_services::types::catalog::TypeCatalog;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The description of a place. It has no secret, so it can be stored.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PlaceDescription {
    /// In upper case; `None` if only the run knows it.
    namespace: Option<String>,
    /// `None` if the plugin reports none, or was not asked.
    pub(crate) scope: Option<String>,
    /// The leaves of the configuration, by their dotted keys.
    settings: BTreeMap<String, Setting>,
    /// The places of the providers that a target for modules configures.
    nested: Vec<Self>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Setting {
    Text(String),
    Secret(Digest),
    /// Only the run knows it.
    Unknown,
}

/// The local directories in which a place's objects are kept.
#[derive(Default)]
pub(crate) struct Roots<'h> {
    pub(crate) known: Vec<Root<'h>>,
    /// Whether the path of one is secret, or known only during the run.
    pub(crate) has_unknown: bool,
}

impl PlaceDescription {
    /// The place of a target with these properties. It has no scope yet.
    pub(crate) fn of(target: &Config, hints: &PluginHints) -> Self {
        let mut place = Self::configured(target.text(&[PLUGIN_NAMESPACE]), &target.at(&[CONFIG]));
        if !place.nests_targets(hints) {
            return place;
        }
        place.settings.clear();
        let targets = target.at(&[CONFIG, "Targets"]);
        // The nested targets are secret or unknown. A place without a namespace matches every other.
        if matches!(targets, Tree::Leaf(_)) {
            place.nested.push(Self::default());
        }
        for (name, _) in targets.members().into_iter().flatten() {
            let namespace = target.text(&[CONFIG, "Targets", &name, "Namespace"]);
            let nested = Self::configured(namespace, &target.at(&[CONFIG, "Targets", &name, "Config"]));
            // Nearly every module has a provider without settings, such as one for random values.
            if !nested.settings.is_empty() {
                place.nested.push(nested);
            }
        }
        place
    }

    /// A place with the flattened settings of one configuration, and no scope or nested places.
    fn configured(namespace: Option<String>, config: &Tree<Opaque>) -> Self {
        let mut settings = BTreeMap::new();
        add_settings("", config, &mut settings);
        // This key only names the kind of the configuration, and may be left out.
        settings.remove("Type");
        let namespace = namespace.map(|namespace| namespace.to_ascii_uppercase());
        Self { namespace, scope: None, settings, nested: Vec::new() }
    }

    /// The place without its secrets, so that a new password leaves it equal. Without a scope they stay, since one of
    /// them may be the address.
    pub(crate) fn without_credentials(mut self) -> Self {
        if self.scope.is_some() {
            self.settings.retain(|_, setting| !matches!(setting, Setting::Secret(_)));
        }
        self
    }

    /// Whether it has no scope, and a part of its configuration is known only during the run.
    pub(crate) fn is_open(&self) -> bool {
        self.scope.is_none()
            && (self.namespace.is_none()
                || self.settings.values().any(|setting| *setting == Setting::Unknown)
                || self.nested.iter().any(Self::is_open))
    }

    /// Its scope, unless that stands for every target of a provider with nothing to configure.
    pub(crate) fn distinguishing_scope(&self) -> Option<Scope> {
        self.scope.clone().map(Scope::new).filter(|scope| !scope.is_only_place())
    }

    /// Its part of a larger place, such as the region of an account, if the other place is known to be another part.
    pub(crate) fn part_apart_from(&self, other: &Self) -> Option<&str> {
        let (_, own) = self.scope.as_ref()?.split_once(" > ")?;
        let (_, theirs) = other.scope.as_ref()?.split_once(" > ")?;
        (own != theirs).then_some(own)
    }

    /// The directories that its settings name as roots.
    pub(crate) fn roots<'h>(&self, hints: &'h PluginHints) -> Roots<'h> {
        let mut roots = Roots::default();
        let Some(namespace) = &self.namespace else { return roots };
        for setting in hints.host_settings(namespace).iter().filter(|setting| !setting.root_of.is_empty()) {
            match self.setting(&setting.key) {
                Some(Setting::Text(path)) => roots.known.push(Root::new(path, &setting.root_of)),
                Some(_) => roots.has_unknown = true,
                None => {}
            }
        }
        roots
    }

    /// Whether it is known to be the other place, or only the run could show that it is not. Nested roots are not
    /// compared.
    pub(crate) fn leads_to(&self, other: &Self, catalog: &TypeCatalog) -> bool {
        let others = || std::iter::once(other).chain(&other.nested);
        let mut own = std::iter::once(self).chain(&self.nested);
        own.any(|own| others().any(|other| own.is_same(other, catalog)))
    }

    /// Whether some object here could be at the other place, or on the way to it.
    pub(crate) fn overlaps(&self, other: &Self, catalog: &TypeCatalog) -> bool {
        let own = self.roots(catalog.hints());
        // One of our roots is inside theirs, or the path to theirs passes through ours.
        let meets = |theirs: &Root<'_>| {
            own.has_unknown
                || own.known.iter().any(|root| {
                    root.directory.starts_with(&theirs.directory)
                        || theirs.route.iter().any(|entry| entry.starts_with(&root.directory))
                })
        };
        self.leads_to(other, catalog) || other.roots(catalog.hints()).known.iter().any(meets)
    }

    /// Whether two places may be the same one. Scopes decide where both have one; otherwise addresses do.
    fn is_same(&self, other: &Self, catalog: &TypeCatalog) -> bool {
        let hints = catalog.hints();
        let Some(namespace) = &self.namespace else { return true };
        let has_one_namespace = self.namespace == other.namespace;
        if [self, other].iter().any(|place| place.scope.is_some() && place.distinguishing_scope().is_none()) {
            return false;
        }
        if let Some((own, theirs)) = self.distinguishing_scope().zip(other.distinguishing_scope()) {
            // Two plugins can reach one cluster, and each may put its own name before the cluster's id.
            let is_apart = if has_one_namespace {
                own.is_apart_from(&theirs)
            } else {
                without_prefix(&own).is_apart_from(&without_prefix(&theirs))
            };
            // Marking a server as a copy changes its scope, and anybody could mark the original as one. Different
            // scopes then prove nothing, so the addresses are compared below.
            if !is_apart || !(self.names_copy(hints) || other.names_copy(hints)) {
                return !is_apart;
            }
        }
        // The addresses of roots are compared object by object.
        let has_roots = hints.host_settings(namespace).iter().any(|setting| !setting.root_of.is_empty());
        // A setting is part of the address if it cannot be changed in place.
        let is_address =
            |key: &str| !catalog.config_may_change(namespace, key.split('.').next().unwrap_or_default());
        has_one_namespace
            && !has_roots
            && !self.nests_targets(hints)
            && self.has_address_of(other, is_address)
    }

    /// Whether two configurations have one address or, where they have none, the same settings or the same credential.
    fn has_address_of(&self, other: &Self, is_address: impl Fn(&str) -> bool) -> bool {
        let keys: BTreeSet<&String> = self.settings.keys().chain(other.settings.keys()).collect();
        let mut has_one_address = false;
        let mut has_one_secret = false;
        let mut has_difference = false;
        let mut has_addition = false;
        for key in keys {
            let is_common = is_common_in_addresses(key);
            let own = self.setting(key);
            let theirs = other.setting(key);
            let agrees = match (own, theirs) {
                (Some(Setting::Unknown), _) | (_, Some(Setting::Unknown)) => true,
                (Some(Setting::Text(own)), Some(Setting::Text(theirs))) => {
                    let agrees = is_spelling_of(own, theirs);
                    if !agrees && is_address(key) {
                        return false;
                    }
                    agrees
                }
                (Some(Setting::Secret(own)), Some(Setting::Secret(theirs))) => {
                    has_one_secret |= own == theirs;
                    own == theirs
                }
                // A secret may hide the other's address.
                (Some(_), Some(_)) => is_address(key),
                _ => {
                    has_addition = true;
                    continue;
                }
            };
            has_difference |= !agrees;
            has_one_address |= agrees && !is_common && is_address(key);
        }
        has_one_address || !has_difference && (has_one_secret || !has_addition)
    }

    /// The setting at a dotted key, or the secret or unknown value that contains it.
    fn setting(&self, key: &str) -> Option<&Setting> {
        let outer = key.match_indices('.').map(|(end, _)| &key[..end]).chain([""]);
        let mut containers = outer.filter_map(|outer| self.settings.get(outer));
        self.settings.get(key).or_else(|| containers.find(|setting| !matches!(setting, Setting::Text(_))))
    }

    /// Whether the configuration contains other targets, as that of a target for Terraform modules does.
    fn nests_targets(&self, hints: &PluginHints) -> bool {
        self.namespace.as_ref().is_some_and(|namespace| hints.nests_targets(namespace))
    }

    /// Whether its configuration says that its server is a copy of another.
    fn names_copy(&self, hints: &PluginHints) -> bool {
        hints.clone_settings().any(|(namespace, setting)| {
            self.namespace.as_deref() == Some(namespace)
                && self.settings.keys().any(|key| key.eq_ignore_ascii_case(setting))
        })
    }
}

/// Flattens a configuration into `settings`, with one dotted key for each leaf.
fn add_settings(key: &str, value: &Tree<Opaque>, settings: &mut BTreeMap<String, Setting>) {
    let below = |name: &str| if key.is_empty() { name.to_owned() } else { format!("{key}.{name}") };
    let setting = match value {
        Tree::Plain(Json::Null) => return,
        Tree::Leaf(Opaque::Secret(Some(digest))) => Setting::Secret(*digest),
        Tree::Leaf(_) => Setting::Unknown,
        Tree::Plain(plain) if !plain.is_object() && !plain.is_array() => Setting::Text(as_text(plain)),
        _ => {
            for (name, member) in value.members().into_iter().flatten() {
                add_settings(&below(&name), &member, settings);
            }
            for (index, item) in (0..).map_while(|index| value.child(&Segment::Index(index))).enumerate() {
                add_settings(&below(&index.to_string()), &item, settings);
            }
            return;
        }
    };
    settings.insert(key.to_owned(), setting);
}

/// Whether two strings are spellings of one address.
fn is_spelling_of(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|text| serde_json::json!({ "address": text }));
    !formwork_engine::addresses_differ(&one, &other, false)
}

/// A scope without the plugin's name before its first colon.
fn without_prefix(scope: &Scope) -> Scope {
    Scope::new(scope.as_str().split_once(':').map_or(scope.as_str(), |(_, id)| id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{InstanceKey, digest_of};

    /// A place from a list of `key=value`, where `!value` is a secret and `?` is unknown.
    fn place(list: &str) -> PlaceDescription {
        let setting = |value: &str| match value.strip_prefix('!') {
            Some(secret) => Setting::Secret(digest_of(&InstanceKey::from_bytes([1; 32]), &secret.into())),
            None if value == "?" => Setting::Unknown,
            None => Setting::Text(value.to_owned()),
        };
        let pairs = list.split(' ').filter_map(|pair| pair.split_once('='));
        PlaceDescription {
            settings: pairs.map(|(key, value)| (key.to_owned(), setting(value))).collect(),
            ..PlaceDescription::default()
        }
    }

    #[test]
    fn without_scopes_an_address_the_settings_or_a_credential_shows_the_place() {
        let server = "host=localhost port=1 user=admin password=!a";
        for (guarded, other, is_same) in [
            (server, "host=127.0.0.1 port=1 user=dev password=!b database=x", true),
            (server, "host=localhost user=dev", true),
            (server, "host=? port=1", true),
            (server, "host=!localhost port=1", true),
            (server, "=?", true),
            (server, "host=localhost port=2 user=admin password=!a", false),
            (server, "host=dev port=1 user=admin password=?", false),
            ("region=eu token=!a", "region=eu token=!a retries=3", true),
            ("region=eu token=!a", "region=eu token=!b", false),
            ("region=eu profile=prod", "region=eu profile=prod", true),
            ("region=eu profile=prod", "region=eu", false),
            ("owner=prod token=!a", "owner=dev token=!a", false),
            ("", "", true),
        ] {
            let is_address = |key: &str| ["host", "port", "region", ""].contains(&key);
            assert_eq!(place(other).has_address_of(&place(guarded), is_address), is_same, "{other}");
        }
    }
}
