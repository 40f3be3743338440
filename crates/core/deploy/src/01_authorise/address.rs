//! Compares the configurations of targets, to find a new target that leads where another one does.
//!
//! No plugin is called, because that call is what the comparison must prevent. It therefore sees only what the
//! configurations spell out: two names for one server are two addresses. Only the usual spellings of one name, and
//! links in the file system, are recognised.

use crate::shared::secrets::is_secret;
use formwork_core_model::target::TargetView;
use formwork_core_model::{Catalog, Expr, Json, Planned, PlannedLeaf, Segment, Stored, Tree, as_text};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The key that only names the kind of a configuration.
const KIND: &str = "Type";

/// The namespace of the targets for Terraform code, and their key with the targets of its providers.
const MODULE_NAMESPACE: &str = "TERRAFORM";
const NESTED_TARGETS: &str = "Targets";

/// The keys that name the identity with which a target connects.
const USERS: [&str; 2] = ["User", "Username"];

/// A target's configuration without its secrets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetAddress {
    namespace: String,
    /// The create-only keys, which say where the target leads.
    place: BTreeMap<String, Setting>,
    /// The other keys, such as the user.
    others: BTreeMap<String, Setting>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Setting {
    Text(String),
    Secret,
    /// It comes from a reference that is not resolved yet.
    Unknown,
    /// It is known only when the plan runs.
    Any,
}

impl Setting {
    /// Classifies a configuration value. Returns `None` for a null, which is the same as no setting.
    fn of(has_secret: bool, value: Option<&Json>) -> Option<Self> {
        match value {
            _ if has_secret => Some(Self::Secret),
            None => Some(Self::Unknown),
            Some(Json::Null) => None,
            Some(value) => Some(Self::Text(as_text(value))),
        }
    }

    /// Whether two settings may name one place. A secret may be anything, and a directory includes those in it.
    fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Unknown, _) | (_, Self::Unknown) => false,
            (Self::Secret | Self::Any, _) | (_, Self::Secret | Self::Any) => true,
            (Self::Text(one), Self::Text(other)) => {
                let left = std::path::Path::new(one);
                let right = std::path::Path::new(other);
                let is_nested = left.starts_with(right) || right.starts_with(left);
                is_spelling_of(one, other) || left.has_root() && right.has_root() && is_nested
            }
        }
    }
}

impl TargetAddress {
    /// The address in a target's declaration.
    pub(super) fn declared(properties: &Expr, catalog: &dyn Catalog) -> Self {
        Self::of(properties, catalog, |value| Setting::of(has_leaf(value, is_secret), value.as_plain()))
    }

    /// The address that a plan gives a target.
    pub(super) fn planned(properties: &Planned, catalog: &dyn Catalog) -> Self {
        let is_secret = |leaf: &PlannedLeaf| !matches!(leaf, PlannedLeaf::Unknown { secret: false, .. });
        let mut address =
            Self::of(properties, catalog, |value| Setting::of(has_leaf(value, is_secret), value.as_plain()));
        // Nothing compares it again during the run, so an unknown value may be any.
        for setting in address.place.values_mut().chain(address.others.values_mut()) {
            if *setting == Setting::Unknown {
                *setting = Setting::Any;
            }
        }
        address
    }

    /// The address of a stored target.
    pub(super) fn stored(properties: &Stored, catalog: &dyn Catalog) -> Self {
        Self::of(properties, catalog, |value| {
            Setting::of(has_leaf(value, |leaf| leaf.digest().is_some()), Some(&value.masked()))
        })
    }

    /// Splits a target's configuration into create-only and other keys. `setting` converts each value.
    fn of<L: Clone>(
        properties: &Tree<L>,
        catalog: &dyn Catalog,
        setting: impl Fn(&Tree<L>) -> Option<Setting>,
    ) -> Self {
        let target = TargetView::of(properties);
        let namespace = target.namespace().unwrap_or_default().to_ascii_uppercase();
        // A root configures its own providers, so its target has no address. Only its label identifies it.
        let config = target.config().filter(|config| namespace != MODULE_NAMESPACE || !is_of_root(config));
        let members = config.and_then(|config| config.members());
        let settings = (members.into_iter().flatten())
            .filter(|(key, _)| &**key != KIND)
            .filter_map(|(key, value)| Some((key.to_string(), setting(&value)?)));
        let (others, place) = settings.partition(|(key, _)| catalog.config_may_change(&namespace, key));
        Self { namespace, place, others }
    }

    /// Whether a create-only key is not known to stay as it was.
    pub(super) fn may_move_from(&self, before: &Self) -> bool {
        self.place != before.place
    }

    /// Whether this address reaches no more than `before` did. A wider directory, another place or another user
    /// reaches more.
    pub(super) fn stays_within(&self, before: &Self) -> bool {
        let now = self.resolved();
        let was = before.resolved();
        let stays = |own: &Setting, old: Option<&Setting>| match (own, old) {
            (Setting::Any, _) => false,
            (Setting::Text(own), Some(Setting::Text(old))) => {
                own.eq_ignore_ascii_case(old)
                    || old.starts_with('/') && std::path::Path::new(own).starts_with(old)
            }
            _ => true,
        };
        let mut users =
            now.others.iter().filter(|(key, _)| USERS.iter().any(|name| key.eq_ignore_ascii_case(name)));
        now.place.iter().all(|(key, own)| stays(own, was.place.get(key)))
            && users.all(|(key, own)| stays(own, was.others.get(key)))
    }

    /// The same address, with the links in its absolute paths resolved.
    pub(super) fn resolved(&self) -> Self {
        let mut resolved = self.clone();
        for setting in resolved.place.values_mut() {
            let Setting::Text(text) = setting else { continue };
            let path = std::path::Path::new(text.as_str());
            // The last parts may not exist yet.
            let found = path.ancestors().filter(|ancestor| ancestor.has_root()).find_map(|start| {
                let rest = path.strip_prefix(start).ok()?;
                let start = start.canonicalize().ok()?;
                Some(if rest.as_os_str().is_empty() { start } else { start.join(rest) })
            });
            if let Some(found) = found {
                *text = found.display().to_string();
            }
        }
        resolved
    }

    /// The [resolved](Self::resolved) address, if it is another one.
    pub(super) fn behind_links(&self) -> Option<Self> {
        Some(self.resolved()).filter(|resolved| resolved != self)
    }

    /// [`reaches`](Self::reaches), also through links.
    pub(super) fn leads_to(&self, stored: &Self) -> bool {
        self.reaches(stored)
            || self.namespace == stored.namespace && self.resolved().reaches(&stored.resolved())
    }

    /// Whether a target with this configuration would act at a stored target's place without an identity of its own.
    /// It has one if it brings a secret and names another user, or differs in another setting where there are no users.
    pub(super) fn reaches(&self, stored: &Self) -> bool {
        let has_plain_text = |settings: &BTreeMap<String, Setting>| {
            settings.values().any(|setting| matches!(setting, Setting::Text(_)))
        };
        let user =
            stored.others.iter().find(|(key, _)| USERS.iter().any(|name| key.eq_ignore_ascii_case(name)));
        // Compare only the user if the stored target names one and has a readable place, and otherwise all other keys.
        let is_alike = match user {
            Some((key, user)) if has_plain_text(&stored.place) => {
                self.others.get(key).is_none_or(|own| own.overlaps(user))
            }
            _ => overlap(&self.others, &stored.others),
        };
        let has_secret = self.others.values().any(|setting| *setting == Setting::Secret);
        let lacks_own_identity = if has_plain_text(&stored.place) {
            is_alike || !has_secret
        } else {
            is_alike && has_plain_text(&stored.others)
        };
        self.namespace == stored.namespace && overlap(&self.place, &stored.place) && lacks_own_identity
    }
}

/// Whether a configuration is that of a target for Terraform code which configures no provider.
fn is_of_root<L: Clone>(config: &Tree<L>) -> bool {
    let nested = config.child(&Segment::Key(NESTED_TARGETS.into()));
    nested.and_then(|targets| targets.members()).is_some_and(|targets| targets.is_empty())
}

/// Whether two texts differ only as `localhost` and `127.0.0.1` do, or in case, a scheme or a final dot.
fn is_spelling_of(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|text| serde_json::json!({ "address": text }));
    !formwork_engine::addresses_differ(&one, &other, false)
}

/// Whether all settings overlap. A secret that only one side has makes no difference.
fn overlap(one: &BTreeMap<String, Setting>, other: &BTreeMap<String, Setting>) -> bool {
    let keys: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    keys.into_iter().all(|key| match (one.get(key), other.get(key)) {
        (Some(one), Some(other)) => one.overlaps(other),
        (one, other) => one.or(other) == Some(&Setting::Secret),
    })
}

/// Whether any leaf of a tree satisfies the predicate.
pub(super) fn has_leaf<L>(value: &Tree<L>, predicate: impl Fn(&L) -> bool) -> bool {
    let mut found = false;
    value.for_each_leaf(&mut |_, leaf| found |= predicate(leaf));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `place` and `others` are lists of `key=value`, where `!` is a secret.
    fn address(place: &str, others: &str) -> TargetAddress {
        let settings = |list: &str| {
            let setting =
                |value: &str| if value == "!" { Setting::Secret } else { Setting::Text(value.into()) };
            let pairs = list.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.map(|(key, value)| (key.to_owned(), setting(value))).collect()
        };
        TargetAddress { namespace: "A".to_owned(), place: settings(place), others: settings(others) }
    }

    #[test]
    fn a_directory_reaches_those_in_it_and_around_it() {
        let stored = address("root=/srv/prod", "");
        for (root, reaches) in [
            ("/srv/prod/", true),
            ("/srv//prod/./logs", true),
            ("/srv", true),
            ("!", true),
            ("/srv/production", false),
        ] {
            assert_eq!(address(&format!("root={root}"), "").reaches(&stored), reaches, "{root}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn a_link_leads_to_its_directory() {
        let folder = tempfile::tempdir().expect("a folder");
        let prod = folder.path().join("prod");
        let link = folder.path().join("link");
        std::fs::create_dir(&prod).expect("it is created");
        std::os::unix::fs::symlink(&prod, &link).expect("it is linked");
        let [stored, linked] =
            [prod, link.join("new")].map(|root| address(&format!("root={}", root.display()), ""));
        assert!(linked.leads_to(&stored) && !linked.reaches(&stored));
    }

    #[test]
    fn only_another_identity_may_share_a_server() {
        let stored = address("host=db port=1", "user=admin password=!");
        for (place, others, reaches) in [
            ("host=DB port=1", "user=admin password=!", true),
            ("host=db port=1", "user=admin", true),
            ("host=db port=1", "user=admin password=! timeout=5", true),
            ("host=db port=1", "user=dev", true),
            ("host=db port=1", "user=dev password=!", false),
            ("host=db port=2", "user=admin", false),
        ] {
            assert_eq!(address(place, others).reaches(&stored), reaches, "{place} {others}");
        }
    }

    #[test]
    fn another_spelling_of_a_host_reaches_it() {
        let at = |host: &str| address(&format!("host={host}"), "user=admin password=!");
        for (host, stored) in
            [("localhost", "127.0.0.1"), ("::1", "LOCALHOST."), ("db.example.", "db.example")]
        {
            assert!(at(host).reaches(&at(stored)), "{host}");
        }
        assert!(!at("127.0.0.2").reaches(&at("127.0.0.1")));
    }

    #[test]
    fn a_configuration_that_spells_nothing_out_is_no_place() {
        assert!(!address("", "").reaches(&address("", "")));
        assert!(!address("token=!", "").reaches(&address("token=!", "")));
        assert!(address("", "context=prod").reaches(&address("", "context=prod")));
        assert!(!address("", "context=dev").reaches(&address("", "context=prod")));
    }
}
