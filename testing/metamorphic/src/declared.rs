//! What a forma declares, before it is written down.

use formwork_plugin_fake_cloud::{CHILD, GRAND_CHILD, NAMED, RESOURCE, SERVICE};
use std::collections::BTreeSet;

/// How many stacks and targets there are.
pub(crate) const PLACES: u8 = 2;

/// Which kind of resource. One refers only to those of a lower kind, or of its own with a lower number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Sort {
    /// On its own.
    Resource,
    /// In a resource.
    Child,
    /// In a child.
    GrandChild,
    /// Named by its user.
    Named,
    /// With properties of every kind.
    Service,
}

/// Which resource, whatever it is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// Its kind.
    pub sort: Sort,
    /// Its number among those of its kind.
    pub slot: u8,
}

/// A text, plain or not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Text {
    /// As it is.
    Plain(u8),
    /// The id of another.
    Id(Key),
    /// The name of another.
    Name(Key),
    /// Text with the id of another in it.
    Around(Key),
    /// The secret of a service.
    SecretOf(Key),
    /// A value of its own.
    Value(Value),
}

/// A value with what must be known to handle it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value {
    /// Which.
    pub number: u8,
    /// Whether it is said to be a secret.
    pub opaque: bool,
    /// Whether it is written once.
    pub once: bool,
}

/// A resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    /// Which.
    pub key: Key,
    /// Whether it goes by its second label, and says that it had the first.
    pub renamed: bool,
    /// The number of its stack.
    pub stack: u8,
    /// The number of its target.
    pub target: u8,
    /// What of it can't change: another is another object.
    pub version: u8,
    /// Its value.
    pub value: Option<Text>,
    /// Its region.
    pub region: Option<u8>,
    /// Its tier.
    pub tier: Option<u8>,
    /// Its tags.
    pub tags: Option<Vec<u8>>,
    /// Its password.
    pub password: Option<Value>,
    /// What it is in.
    pub parent: Option<Key>,
    /// Its group.
    pub group: Option<u8>,
    /// Whether its successor is made before it goes.
    pub create_first: bool,
    /// What only a service has.
    pub service: Option<Box<Service>>,
}

/// What only a service has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Service {
    /// Nested.
    pub settings: Option<Settings>,
    /// Entities.
    pub rules: Option<Vec<Rule>>,
    /// In order.
    pub ports: Option<Vec<u8>>,
    /// A set that says so.
    pub zones: Option<Vec<u8>>,
    /// A set that doesn't.
    pub notes: Option<Vec<u8>>,
    /// One value.
    pub policy: Option<u8>,
    /// JSON.
    pub document: Option<u8>,
    /// A secret that is read back.
    pub secret: Option<Value>,
    /// What it needs.
    pub uses: Option<Key>,
    /// What it is reached through.
    pub behind: Option<Key>,
    /// What it needs at run time.
    pub runs_on: Option<Key>,
    /// Anything.
    pub text: Option<Text>,
}

/// What is nested in a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// With a default of the provider's.
    pub size: Option<u8>,
    /// Which can't change.
    pub engine: Option<u8>,
    /// JSON.
    pub document: Option<u8>,
    /// A mapping.
    pub labels: Vec<u8>,
}

/// An entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Which.
    pub id: u8,
    /// What it does.
    pub action: Option<u8>,
    /// In order.
    pub ports: Option<Vec<u8>>,
    /// A set.
    pub zones: Option<Vec<u8>>,
}

/// All that a forma declares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declaration {
    /// What each target's calls show.
    pub tokens: [u8; PLACES as usize],
    /// The resources.
    pub resources: Vec<Declared>,
}

/// Two formae, one to be applied over the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pair {
    /// Where it comes from.
    pub seed: u64,
    /// What is applied first.
    pub first: Declaration,
    /// What is applied over it.
    pub second: Declaration,
}

impl Sort {
    /// All of them, lowest first.
    pub const ALL: [Self; 5] = [Self::Resource, Self::Child, Self::GrandChild, Self::Named, Self::Service];

    /// The name of the type.
    pub fn type_name(self) -> &'static str {
        match self {
            Self::Resource => RESOURCE,
            Self::Child => CHILD,
            Self::GrandChild => GRAND_CHILD,
            Self::Named => NAMED,
            Self::Service => SERVICE,
        }
    }

    /// The class in the schema.
    pub(crate) fn class(self) -> &'static str {
        self.type_name().rsplit("::").next().unwrap_or_default()
    }

    /// The property that refers to the parent, and the parent's kind.
    pub(crate) fn parent(self) -> Option<(&'static str, Self)> {
        match self {
            Self::Child => Some(("parentId", Self::Resource)),
            Self::GrandChild => Some(("childId", Self::Child)),
            Self::Resource | Self::Named | Self::Service => None,
        }
    }

    fn letter(self) -> char {
        match self {
            Self::Resource => 'R',
            Self::Child => 'C',
            Self::GrandChild => 'G',
            Self::Named => 'N',
            Self::Service => 'S',
        }
    }
}

impl Key {
    /// The label under which it is first known.
    pub(crate) fn label(self) -> String {
        format!("{}{}", self.sort.letter(), self.slot)
    }
}

impl Text {
    /// The resource that it refers to.
    pub(crate) fn key(&self) -> Option<Key> {
        match self {
            Self::Id(key) | Self::Name(key) | Self::Around(key) | Self::SecretOf(key) => Some(*key),
            Self::Plain(_) | Self::Value(_) => None,
        }
    }
}

impl Declared {
    /// The label that it is declared under.
    pub fn label(&self) -> String {
        if self.renamed { format!("{}-again", self.key.label()) } else { self.key.label() }
    }

    /// Its name at the provider, which tells it from all others of its type there.
    pub fn name(&self) -> String {
        let version = if self.key.sort == Sort::Named { 0 } else { self.version };
        format!("s{}t{}-{}-{version}", self.stack, self.target, self.key.label())
    }

    /// The resources that must be there before it, but for those that it is only reached through. Of a secret text the
    /// ledger does not keep what stands in it, so that it adds nothing to a reference of another kind.
    pub(crate) fn needs(&self) -> BTreeSet<Key> {
        let service = self.service.iter().flat_map(|service| [service.uses, service.runs_on]).flatten();
        let texts = [self.value.as_ref(), self.service.as_ref().and_then(|service| service.text.as_ref())];
        let referred =
            texts.into_iter().flatten().filter_map(Text::key).filter(|key| self.behind() != Some(*key));
        self.parent.into_iter().chain(service).chain(referred).collect()
    }

    fn behind(&self) -> Option<Key> {
        self.service.as_ref().and_then(|service| service.behind)
    }
}

impl Declaration {
    /// A resource.
    pub fn find(&self, key: Key) -> Option<&Declared> {
        self.resources.iter().find(|resource| resource.key == key)
    }

    /// Takes out what can't be declared: what is in something that isn't declared, and references to nothing.
    #[must_use]
    pub(crate) fn possible(mut self) -> Self {
        let mut seen = BTreeSet::new();
        self.resources.retain(|resource| seen.insert(resource.key));
        loop {
            let keys: BTreeSet<Key> = self.resources.iter().map(|resource| resource.key).collect();
            let before = self.resources.len();
            self.resources.retain(|resource| match resource.key.sort.parent() {
                Some(_) => resource.parent.is_some_and(|parent| keys.contains(&parent)),
                None => true,
            });
            if self.resources.len() == before {
                break;
            }
        }
        let keys: BTreeSet<Key> = self.resources.iter().map(|resource| resource.key).collect();
        let with_secret: BTreeSet<Key> = self
            .resources
            .iter()
            .filter(|resource| resource.service.as_ref().is_some_and(|service| service.secret.is_some()))
            .map(|resource| resource.key)
            .collect();
        for resource in &mut self.resources {
            let own = resource.key;
            let is_there = |key: &Key| *key < own && keys.contains(key);
            let can_be = |text: &Text| match text {
                Text::SecretOf(key) => *key < own && with_secret.contains(key),
                text => text.key().is_none_or(|key| is_there(&key)),
            };
            resource.value = resource.value.take().filter(can_be);
            if let Some(service) = &mut resource.service {
                service.uses = service.uses.filter(is_there);
                service.behind = service.behind.filter(is_there);
                service.runs_on = service.runs_on.filter(is_there);
                service.text = service.text.take().filter(can_be);
            }
        }
        self
    }

    /// Which must be there before which, as pairs; `behind` says which way the last kind of reference goes.
    pub(crate) fn reached(&self) -> impl Iterator<Item = (Key, Key)> {
        self.resources.iter().filter_map(|resource| Some((resource.key, resource.behind()?)))
    }
}
