//! Describes a place by everything that is known about its target.

use super::{TargetAddress, usual_spelling};
use crate::setting_names::AddressPart;
use crate::target::{CONFIG, PLUGIN_NAMESPACE, TargetView};
use crate::target_config::{Config, Opaque};
use crate::{Digest, Json, Path, PluginHints, Row, Sameness, Segment, Stored, Tree, as_text};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Separates a scope from the name of one of its parts, such as a region.
pub(super) const PART: &str = " > ";

/// The place that a target leads to. It has no secret, and its stored form is part of the digests of reviews.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// In upper case; `None` if only the run knows it.
    pub namespace: Option<String>,
    /// `None` if the plugin reports none, or was not asked.
    pub scope: Option<String>,
    /// The leaves of the configuration, by their dotted keys.
    pub settings: BTreeMap<String, Setting>,
    /// The places of the providers that a target for modules configures.
    pub nested: Vec<Self>,
    /// The target's `place`, if the source is trusted to say where it leads.
    #[serde(skip)]
    pub name: Option<String>,
    /// The address in its provider's variables.
    #[serde(skip)]
    pub variables: TargetAddress,
    /// Whether it is the place of an object that all regions of an account share.
    #[serde(skip)]
    pub(super) is_global: bool,
    /// An id of that object which includes its account.
    #[serde(skip)]
    pub(super) global_id: Option<String>,
}

/// One value of a target's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Setting {
    /// A string, a number or a boolean.
    Text(String),
    /// A secret, with its digest if that is known.
    Secret(Option<Digest>),
    /// Only the run knows it.
    Unknown,
}

impl Setting {
    /// Compares two values, whatever their spellings are.
    pub fn compare(&self, other: &Self) -> Sameness {
        let is_same = match (self, other) {
            (Self::Text(own), Self::Text(theirs)) => usual_spelling(own) == usual_spelling(theirs),
            (Self::Secret(Some(own)), Self::Secret(Some(theirs))) => own == theirs,
            _ => return Sameness::Unknown,
        };
        if is_same { Sameness::Same } else { Sameness::Different }
    }

    /// Its value, if that is readable.
    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Whether both are absolute paths, and this one is the other or inside it.
    pub fn is_inside(&self, other: &Self) -> bool {
        let paths = self.text().zip(other.text());
        paths.is_some_and(|(own, outer)| {
            outer.starts_with('/') && std::path::Path::new(own).starts_with(outer)
        })
    }

    pub(super) fn is_switch(&self) -> bool {
        matches!(self.text(), Some("true" | "false"))
    }
}

impl Place {
    /// The place of a target with these properties. It has no scope or name yet.
    pub fn from_target(target: &Config, hints: &PluginHints) -> Self {
        let mut place = Self::configured(target.text(&[PLUGIN_NAMESPACE]), &target.at(&[CONFIG]));
        if !place.namespace.as_ref().is_some_and(|namespace| hints.nests_targets(namespace)) {
            return place;
        }
        place.settings.clear();
        let targets = target.at(&[CONFIG, "Targets"]);
        // The nested targets are secret or unknown. A place without a namespace may be any other.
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

    /// The place of a stored target, with the name that its source has given it.
    pub fn of_stored(target: &Stored, hints: &PluginHints) -> Self {
        let name = TargetView::new(target).place().map(str::to_owned);
        Self { name, ..Self::from_target(&Config::stored(target), hints) }
    }

    /// The same for the row of a target.
    pub fn of_row(target: &Row, hints: &PluginHints) -> Self {
        target.current.as_ref().map_or_default(|object| Self::of_stored(&object.sent, hints))
    }

    /// The place of one configuration.
    pub fn configured(namespace: Option<String>, config: &Tree<Opaque>) -> Self {
        let mut settings = BTreeMap::new();
        add_settings("", config, &mut settings);
        // This key only names the kind of the configuration, and may be left out.
        settings.remove("Type");
        Self { namespace: namespace.map(|name| name.to_ascii_uppercase()), settings, ..Self::default() }
    }

    /// This place with a plugin's answer about its scope, which may be empty or only an address.
    #[must_use]
    pub fn with_scope(self, scope: &str) -> Self {
        match TargetAddress::in_scope(scope) {
            Some(variables) => Self { scope: None, variables, ..self },
            None => Self { scope: (!scope.is_empty()).then(|| scope.to_owned()), ..self },
        }
    }

    /// This place with the address in its provider's variables.
    #[must_use]
    pub fn with_variables(self, variables: TargetAddress) -> Self {
        Self { variables, ..self }
    }

    /// The place of an object here. For a [global type](PluginHints::is_global), it has no region.
    #[must_use]
    pub fn of_object(mut self, type_name: &str, properties: Option<&Stored>, hints: &PluginHints) -> Self {
        if !hints.is_global(type_name) {
            return self;
        }
        let arn = properties.and_then(|properties| properties.at(&Path::of(["arn"]))?.into_plain());
        self.global_id = arn.as_ref().and_then(Json::as_str).filter(|arn| !arn.is_empty()).map(str::to_owned);
        self.is_global = true;
        self.scope = self.scope.and_then(|scope| Some(scope.split(PART).next()?.to_owned()));
        self.settings.retain(|key, _| AddressPart::named(key) != Some(AddressPart::Region));
        self.variables.remove_region();
        self.nested =
            self.nested.into_iter().map(|nested| nested.of_object(type_name, None, hints)).collect();
        self
    }

    /// Itself, and the places nested in it.
    pub fn with_nested(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.nested)
    }

    /// The address in its settings or else in its variables.
    pub fn address(&self) -> TargetAddress {
        TargetAddress::of_settings(&self.settings).or(self.variables.clone())
    }

    /// Whether it has no scope, and a part of its configuration is known only during the run.
    pub fn is_open(&self) -> bool {
        let is_open = |setting: &Setting| matches!(setting, Setting::Unknown | Setting::Secret(None));
        self.scope.is_none()
            && (self.namespace.is_none()
                || self.settings.values().any(is_open)
                || self.nested.iter().any(Self::is_open))
    }

    /// Its part of a larger place, such as the region of an account, if the other place is known to be another part.
    pub fn part_apart_from(&self, other: &Self) -> Option<&str> {
        let (_, own) = self.scope.as_ref()?.split_once(PART)?;
        let (_, theirs) = other.scope.as_ref()?.split_once(PART)?;
        (own != theirs).then_some(own)
    }

    /// The setting at a dotted key, or the secret or unknown value that contains it.
    pub fn setting(&self, key: &str) -> Option<&Setting> {
        let outer = key.match_indices('.').map(|(end, _)| &key[..end]).chain([""]);
        let mut containers = outer.filter_map(|outer| self.settings.get(outer));
        self.settings.get(key).or_else(|| containers.find(|setting| setting.text().is_none()))
    }
}

/// Flattens a configuration into `settings`, with one dotted key for each leaf.
fn add_settings(key: &str, value: &Tree<Opaque>, settings: &mut BTreeMap<String, Setting>) {
    let below = |name: &str| if key.is_empty() { name.to_owned() } else { format!("{key}.{name}") };
    let setting = match value {
        Tree::Plain(Json::Null) => return,
        Tree::Leaf(Opaque::Secret(digest)) => Setting::Secret(*digest),
        Tree::Leaf(Opaque::Unknown) => Setting::Unknown,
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
