//! The types of the fake cloud: what each can do, and what it makes of properties.

use formwork_model::{ImmutableRule, Json, LookupRule, NativeId, Path, TypeCapabilities, same};
use serde::{Deserialize, Serialize};
use serde_json::Map;
use std::collections::BTreeMap;

/// The namespace of the types.
pub const NAMESPACE: &str = "FAKE";
/// An object on its own; knows client tokens.
pub const RESOURCE: &str = "FAKE::Test::Resource";
/// An object in a [`RESOURCE`]; is found by its name.
pub const CHILD: &str = "FAKE::Test::Child";
/// An object in a [`CHILD`]; is not found again.
pub const GRAND_CHILD: &str = "FAKE::Test::GrandChild";
/// An object that its user names.
pub const NAMED: &str = "FAKE::Test::Named";
/// An object with properties of every kind; knows client tokens.
pub const SERVICE: &str = "FAKE::Test::Service";

/// How long a call may take: short, since a call that is never answered is waited for.
pub const TIMEOUT_MILLIS: u64 = 1_000;

/// [`TIMEOUT_MILLIS`], unless the plugin's process has `FAKE_CLOUD_TIMEOUT_MILLIS` in its environment.
fn timeout_millis() -> u64 {
    let given = std::env::var("FAKE_CLOUD_TIMEOUT_MILLIS").ok();
    given.and_then(|millis| millis.parse().ok()).unwrap_or(TIMEOUT_MILLIS)
}

/// How long after that an effect may still appear.
pub const SETTLE_MILLIS: u64 = 200;

/// What a type can do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Kind {
    /// Its name.
    pub name: String,
    /// How an object is found whose create was not answered.
    lookup: LookupRule,
    /// What a changed create-only property means.
    on_immutable: ImmutableRule,
    /// The property that is the native id.
    pub named_by: Option<String>,
    /// The property that no two objects share.
    pub unique: Option<String>,
    /// The property that names the object that this one is in.
    pub parent: Option<String>,
    /// Properties that an update may not change.
    pub create_only: Vec<String>,
    /// Properties that are never read back.
    pub write_only: Vec<String>,
    /// Those of them that are lost where an update does not send them.
    pub forgotten: Vec<String>,
    /// Properties that come back in small letters.
    pub respelled: Vec<String>,
    /// Lists that come back in another order.
    pub sorted: Vec<String>,
    /// Texts of JSON that come back written otherwise.
    pub rewritten: Vec<String>,
    /// Properties that are ids of objects, which must be there.
    pub refers: Vec<String>,
    /// What is filled in where nothing was ever sent.
    pub defaults: Vec<(String, Json)>,
    /// Properties whose change makes an update create a new object and return its id. The old object remains.
    pub replaces: Vec<String>,
    /// The number of status requests that a successful write needs to finish. Its effect is immediate.
    pub polls: u32,
    /// Whether reads include a generated id as the property `id`.
    shows_id: bool,
}

/// The types that a test has added to the built-in ones: the contents of `types.json`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CustomKinds {
    pub(crate) defined: BTreeMap<String, Kind>,
    /// Whether an unknown type behaves like [`Kind::new`] instead of being rejected.
    pub(crate) accepts_any: bool,
}

impl CustomKinds {
    /// Returns a custom or built-in type.
    pub(crate) fn get(&self, name: &str) -> Option<Kind> {
        let known = self.defined.get(name).cloned().or_else(|| kind(name));
        known.or_else(|| self.accepts_any.then(|| Kind::new(name)))
    }
}

/// Returns the built-in types, which the plugin's schema declares.
pub fn kinds() -> [Kind; 5] {
    let by_name = || Path::of(["name"]);
    let plain = |name| Kind { create_only: owned(&["name"]), shows_id: true, ..Kind::new(name) };
    let tiered = |name| plain(name).defaults_to("tier", "standard");
    [
        Kind {
            lookup: LookupRule::ByUnique(vec![by_name()]),
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            parent: Some("parentId".into()),
            create_only: owned(&["name", "parentId"]),
            ..tiered(CHILD).unique("name")
        },
        Kind {
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            parent: Some("childId".into()),
            create_only: owned(&["name", "childId"]),
            ..tiered(GRAND_CHILD).write_only(&["password"])
        },
        Kind {
            lookup: LookupRule::ByNativeId(by_name()),
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            create_only: owned(&["name", "zone"]),
            shows_id: false,
            ..plain(NAMED).named_by("name")
        },
        Kind {
            forgotten: owned(&["password"]),
            sorted: owned(&["zones", "notes"]),
            rewritten: owned(&["document"]),
            refers: owned(&["uses", "behind", "runsOn"]),
            ..tiered(SERVICE).tokens().write_only(&["password"])
        },
        Kind { respelled: owned(&["region"]), ..tiered(RESOURCE).tokens().write_only(&["password"]) },
    ]
}

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

/// What a service's settings have as their size where nothing was ever sent.
const DEFAULT_SIZE: u64 = 8;

/// The same JSON in the provider's own writing: over several lines, members in the order of their names.
fn rewritten(text: &str) -> Option<String> {
    let value: Json = serde_json::from_str(text).ok()?;
    serde_json::to_string_pretty(&in_order(value)).ok()
}

fn in_order(value: Json) -> Json {
    match value {
        Json::Object(members) => {
            let members: BTreeMap<String, Json> =
                members.into_iter().map(|(name, member)| (name, in_order(member))).collect();
            Json::Object(members.into_iter().collect())
        }
        Json::Array(items) => items.into_iter().map(in_order).collect(),
        plain => plain,
    }
}

/// Returns the built-in type with this name.
pub fn kind(name: &str) -> Option<Kind> {
    kinds().into_iter().find(|kind| kind.name == name)
}

impl Kind {
    /// Creates a type with generated ids, no idempotency tokens and no special properties.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            lookup: LookupRule::None,
            on_immutable: ImmutableRule::Replace,
            named_by: None,
            unique: None,
            parent: None,
            create_only: Vec::new(),
            write_only: Vec::new(),
            forgotten: Vec::new(),
            respelled: Vec::new(),
            sorted: Vec::new(),
            rewritten: Vec::new(),
            refers: Vec::new(),
            defaults: Vec::new(),
            replaces: Vec::new(),
            polls: 0,
            shows_id: false,
        }
    }

    /// Answers a repeated client token with its first outcome.
    #[must_use]
    pub fn tokens(self) -> Self {
        Self { lookup: LookupRule::Token, ..self }
    }

    /// Uses the value of a property as the native id.
    #[must_use]
    pub fn named_by(self, property: &str) -> Self {
        Self { named_by: Some(property.to_owned()), ..self }
    }

    /// Rejects a second object with the same value of a property.
    #[must_use]
    pub fn unique(self, property: &str) -> Self {
        Self { unique: Some(property.to_owned()), ..self }
    }

    /// Never returns these properties.
    #[must_use]
    pub fn write_only(self, properties: &[&str]) -> Self {
        Self { write_only: owned(properties), ..self }
    }

    /// Creates a new object when an update changes one of these properties.
    #[must_use]
    pub fn replaces(self, properties: &[&str]) -> Self {
        Self { replaces: owned(properties), ..self }
    }

    /// Gives a property a default value.
    #[must_use]
    pub fn defaults_to(mut self, property: &str, value: impl Into<Json>) -> Self {
        self.defaults.push((property.to_owned(), value.into()));
        self
    }

    /// Finishes each successful write only at this status request.
    #[must_use]
    pub fn polls(self, polls: u32) -> Self {
        Self { polls, ..self }
    }

    /// What the engine is told of it.
    pub fn capabilities(&self) -> TypeCapabilities {
        TypeCapabilities {
            lookup: self.lookup.clone(),
            on_immutable: self.on_immutable.clone(),
            timeout_millis: timeout_millis(),
            settle_millis: SETTLE_MILLIS,
            ..TypeCapabilities::of_plugin()
        }
    }

    /// Whether it knows client tokens.
    pub fn knows_tokens(&self) -> bool {
        self.lookup == LookupRule::Token
    }

    /// What the provider makes of what was sent, given what there was.
    pub fn made_of(&self, sent: &Map<String, Json>, before: Option<&Map<String, Json>>) -> Map<String, Json> {
        let mut made: Map<String, Json> = sent
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        for name in &self.respelled {
            if let Some(Json::String(text)) = made.get_mut(name) {
                *text = text.to_lowercase();
            }
        }
        let remembered = self.write_only.iter().filter(|name| !self.forgotten.contains(name));
        let kept = self.defaults.iter().map(|(name, _)| name).chain(remembered);
        for name in kept {
            if let (false, Some(own)) = (made.contains_key(name), before.and_then(|before| before.get(name)))
            {
                made.insert(name.clone(), own.clone());
            }
        }
        for (name, value) in &self.defaults {
            made.entry(name).or_insert_with(|| value.clone());
        }
        for (list, key) in [("tags", "key"), ("rules", "id")] {
            if let Some(Json::Array(entities)) = made.get_mut(list) {
                entities.sort_by_key(|entity| entity[key].to_string());
            }
        }
        for name in &self.sorted {
            if let Some(Json::Array(values)) = made.get_mut(name) {
                values.sort_by_key(ToString::to_string);
            }
        }
        for name in &self.rewritten {
            if let Some(Json::String(text)) = made.get_mut(name) {
                *text = rewritten(text).unwrap_or_else(|| std::mem::take(text));
            }
        }
        if let Some(Json::Object(settings)) = made.get_mut("settings") {
            let before = before.and_then(|before| before.get("settings")?.get("size")).cloned();
            settings.entry("size").or_insert_with(|| before.unwrap_or_else(|| Json::from(DEFAULT_SIZE)));
        }
        made
    }

    /// What reading an object shows: its id as well, if the provider chose it.
    pub fn shown(&self, native_id: &NativeId, properties: &Map<String, Json>) -> Json {
        let shown = properties.iter().filter(|(name, _)| !self.write_only.contains(name));
        let id = self.shows_id.then(|| ("id".to_owned(), Json::from(native_id.as_str())));
        Json::Object(shown.map(|(name, value)| (name.clone(), value.clone())).chain(id).collect())
    }
}

/// Returns the first of these properties whose value differs between two versions of an object.
pub(crate) fn first_changed<'n>(
    names: &'n [String],
    before: &Map<String, Json>,
    after: &Map<String, Json>,
) -> Option<&'n String> {
    names.iter().find(|name| match (before.get(*name), after.get(*name)) {
        (Some(before), Some(after)) => !same(before, after),
        (None, None) => false,
        _ => true,
    })
}
