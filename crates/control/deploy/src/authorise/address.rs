//! Finds out whether a new target leads where another one does, without a login of its own.
//!
//! No plugin is called, because that call is what the comparison must prevent. It therefore sees only what the
//! configurations spell out: two names for one server are two addresses. Only the usual spellings of one name, and
//! links in the file system, are recognised.

use crate::shared::roots::Root;
use crate::shared::secrets::is_secret;
use formwork_core_model::setting_names::is_in_address;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::target_config::{Config, Opaque};
use formwork_core_model::{Catalog, Evidence, Expr, Place, Planned, Sameness, Setting, Stored, Tree};
use std::cmp::Ordering;
use std::collections::BTreeSet;

/// The keys that name the identity with which a target connects.
const USERS: [&str; 2] = ["User", "Username"];

/// Stands for a reference in a declaration. It equals no value, since the plan is checked once it has resolved that.
const UNRESOLVED: &str = "\0unresolved";

/// Where a target connects, and as whom. A secret in it may have any value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Connection {
    place: Place,
    /// The keys of the settings that say where it leads. The others, such as the user, say how it logs in.
    address_keys: BTreeSet<String>,
}

/// Any order will do for a set of effects.
impl Ord for Connection {
    fn cmp(&self, other: &Self) -> Ordering {
        let [own, theirs] = [self, other].map(|connection| serde_json::json!(connection.place).to_string());
        own.cmp(&theirs)
    }
}

impl PartialOrd for Connection {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Connection {
    /// The connection in a target's declaration.
    pub(super) fn declared(properties: &Expr, catalog: &dyn Catalog) -> Self {
        let convert = |leaf: &_| {
            if is_secret(leaf) { Tree::Leaf(Opaque::Secret(None)) } else { Tree::Plain(UNRESOLVED.into()) }
        };
        Self::from_target(&Config::converted(properties, convert), catalog)
    }

    /// The connection that a plan gives a target. Nothing compares it during the run, so an unknown value may be any.
    pub(super) fn planned(properties: &Planned, catalog: &dyn Catalog) -> Self {
        Self::from_target(&Config::planned(properties), catalog)
    }

    /// The connection of a stored target.
    pub(super) fn stored(properties: &Stored, catalog: &dyn Catalog) -> Self {
        Self::from_target(&Config::stored(properties), catalog)
    }

    fn from_target(target: &Config, catalog: &dyn Catalog) -> Self {
        let namespace = target.text(&[PLUGIN_NAMESPACE]).unwrap_or_default().to_ascii_uppercase();
        // A root configures its own providers, so its target has no address. Only its label identifies it.
        let is_root = target.at(&[CONFIG, "Targets"]) == Tree::empty_object();
        let config = if is_root { Tree::empty_object() } else { target.at(&[CONFIG]) };
        let mut place = Place::configured(Some(namespace.clone()), &config);
        let mut address_keys = BTreeSet::new();
        for (key, setting) in &mut place.settings {
            if let Setting::Secret(digest) = setting {
                *digest = None;
            }
            let name = key.split('.').next().unwrap_or_default();
            if is_in_address(name) || !catalog.config_may_change(&namespace, name) {
                address_keys.insert(key.clone());
            }
        }
        Self { place, address_keys }
    }

    /// The settings that are, or are not, a part of its address.
    fn settings(&self, of_address: bool) -> impl Iterator<Item = (&String, &Setting)> {
        self.place.settings.iter().filter(move |(key, _)| self.address_keys.contains(*key) == of_address)
    }

    /// Whether its address is not known to stay as it was.
    pub(super) fn may_move_from(&self, before: &Self) -> bool {
        self.settings(true).ne(before.settings(true))
    }

    /// Whether it reaches no more than `before` did. A wider directory, another place or another user reaches more.
    pub(super) fn stays_within(&self, before: &Self) -> bool {
        let [now, was] = [self, before].map(Self::resolved);
        let users = now.settings(false).filter(|(key, _)| is_user(key));
        now.settings(true).chain(users).all(|(key, own)| {
            let stays = |old: &Setting| own.compare(old) != Sameness::Different || own.is_inside(old);
            *own != Setting::Unknown && was.place.settings.get(key).is_none_or(stays)
        })
    }

    /// The same connection, with the links in the absolute paths of its address resolved.
    fn resolved(&self) -> Self {
        let mut resolved = self.clone();
        for (key, setting) in &mut resolved.place.settings {
            if let Setting::Text(path) = setting
                && path.starts_with('/')
                && self.address_keys.contains(key)
            {
                *path = Root::new(path, &[]).directory.display().to_string();
            }
        }
        resolved
    }

    /// The [resolved](Self::resolved) connection, if it is another one.
    pub(super) fn behind_links(&self) -> Option<Self> {
        Some(self.resolved()).filter(|resolved| resolved != self)
    }

    /// [`reaches`](Self::reaches), also through links.
    pub(super) fn leads_to(&self, stored: &Self) -> bool {
        self.reaches(stored)
            || self.place.namespace == stored.place.namespace && self.resolved().reaches(&stored.resolved())
    }

    /// Whether a target with this configuration would act at a stored target's place without a login of its own. It has
    /// one if it brings a secret and names another user, or differs in another setting where there are no users.
    pub(super) fn reaches(&self, stored: &Self) -> bool {
        let [here, there] = [&self.place, &stored.place];
        let places = here.compare(there, &|_, key| stored.address_keys.contains(key));
        // Whether another login means another account is judged below.
        let may_be_there =
            places.may_be_same() || places.evidence == Evidence::Guess && here.address() == there.address();
        let is_secret = |setting: &Setting| matches!(setting, Setting::Secret(_));
        let agrees = |key: &String| match (here.settings.get(key), there.settings.get(key)) {
            (Some(own), Some(theirs)) => own.compare(theirs) != Sameness::Different,
            (own, theirs) => own.or(theirs).is_some_and(is_secret),
        };
        let spells = |of_address| stored.settings(of_address).any(|(_, setting)| setting.text().is_some());
        let is_alike = match stored.settings(false).find(|(key, _)| is_user(key)) {
            Some((user, _)) if spells(true) => !here.settings.contains_key(user) || agrees(user),
            _ => self.settings(false).chain(stored.settings(false)).all(|(key, _)| agrees(key)),
        };
        let has_secret = self.settings(false).any(|(_, setting)| is_secret(setting));
        let lacks_own_login = if spells(true) { is_alike || !has_secret } else { is_alike && spells(false) };
        here.namespace == there.namespace && may_be_there && lacks_own_login
    }
}

fn is_user(key: &str) -> bool {
    USERS.iter().any(|name| key.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `place` and `others` are lists of `key=value`, where `!` is a secret.
    fn address(place: &str, others: &str) -> Connection {
        let mut connection = Connection::default();
        connection.place.namespace = Some("A".to_owned());
        for (list, is_address) in [(place, true), (others, false)] {
            for (key, value) in list.split(' ').filter_map(|pair| pair.split_once('=')) {
                let setting = if value == "!" { Setting::Secret(None) } else { Setting::Text(value.into()) };
                connection.place.settings.insert(key.to_owned(), setting);
                connection.address_keys.extend(is_address.then(|| key.to_owned()));
            }
        }
        connection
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
