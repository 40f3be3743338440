//! The types of the fake cloud: what each can do, and what it makes of properties.

use formwork_model::{ImmutableRule, Json, LookupRule, NativeId, Path, TypeCapabilities, same};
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
/// How long after that an effect may still appear.
pub const SETTLE_MILLIS: u64 = 200;

/// What a type can do.
#[derive(Clone, Debug)]
pub struct Kind {
    /// Its name.
    pub name: &'static str,
    /// How an object is found whose create was not answered.
    lookup: LookupRule,
    /// What a changed create-only property means.
    on_immutable: ImmutableRule,
    /// The property that is the native id.
    pub named_by: Option<&'static str>,
    /// The property that no two objects share.
    pub unique: Option<&'static str>,
    /// The property that names the object that this one is in.
    pub parent: Option<&'static str>,
    /// Properties that an update may not change.
    pub create_only: &'static [&'static str],
    /// Properties that are never read back.
    pub write_only: &'static [&'static str],
    /// Those of them that are lost where an update does not send them.
    pub forgotten: &'static [&'static str],
    /// Properties that come back in small letters.
    pub respelled: &'static [&'static str],
    /// Lists that come back in another order.
    pub sorted: &'static [&'static str],
    /// Texts of JSON that come back written otherwise.
    pub rewritten: &'static [&'static str],
    /// Properties that are ids of objects, which must be there.
    pub refers: &'static [&'static str],
    /// What is filled in where nothing was ever sent.
    pub defaults: &'static [(&'static str, &'static str)],
}

/// The types.
pub fn kinds() -> [Kind; 5] {
    let tier = &[("tier", "standard")];
    let by = |name: &str| Path::of([name]);
    let plain = Kind {
        name: RESOURCE,
        lookup: LookupRule::Token,
        on_immutable: ImmutableRule::Replace,
        named_by: None,
        unique: None,
        parent: None,
        create_only: &["name"],
        write_only: &["password"],
        forgotten: &[],
        respelled: &["region"],
        sorted: &[],
        rewritten: &[],
        refers: &[],
        defaults: tier,
    };
    [
        Kind {
            name: CHILD,
            lookup: LookupRule::ByUnique(vec![by("name")]),
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            unique: Some("name"),
            parent: Some("parentId"),
            create_only: &["name", "parentId"],
            write_only: &[],
            respelled: &[],
            ..plain.clone()
        },
        Kind {
            name: GRAND_CHILD,
            lookup: LookupRule::None,
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            parent: Some("childId"),
            create_only: &["name", "childId"],
            respelled: &[],
            ..plain.clone()
        },
        Kind {
            name: NAMED,
            lookup: LookupRule::ByNativeId(by("name")),
            on_immutable: ImmutableRule::ReplaceDeleteFirst,
            named_by: Some("name"),
            create_only: &["name", "zone"],
            write_only: &[],
            respelled: &[],
            defaults: &[],
            ..plain.clone()
        },
        Kind {
            name: SERVICE,
            forgotten: &["password"],
            respelled: &[],
            sorted: &["zones", "notes"],
            rewritten: &["document"],
            refers: &["uses", "behind", "runsOn"],
            ..plain.clone()
        },
        plain,
    ]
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

/// A type by its name.
pub fn kind(name: &str) -> Option<Kind> {
    kinds().into_iter().find(|kind| kind.name == name)
}

impl Kind {
    /// What the engine is told of it.
    pub fn capabilities(&self) -> TypeCapabilities {
        TypeCapabilities {
            lookup: self.lookup.clone(),
            on_immutable: self.on_immutable.clone(),
            timeout_millis: TIMEOUT_MILLIS,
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
        for name in self.respelled {
            if let Some(Json::String(text)) = made.get_mut(*name) {
                *text = text.to_lowercase();
            }
        }
        let remembered = self.write_only.iter().filter(|name| !self.forgotten.contains(name));
        let kept = self.defaults.iter().map(|(name, _)| name).chain(remembered);
        for name in kept {
            if let (false, Some(own)) =
                (made.contains_key(*name), before.and_then(|before| before.get(*name)))
            {
                made.insert((*name).to_owned(), own.clone());
            }
        }
        for (name, value) in self.defaults {
            made.entry(*name).or_insert_with(|| Json::from(*value));
        }
        for (list, key) in [("tags", "key"), ("rules", "id")] {
            if let Some(Json::Array(entities)) = made.get_mut(list) {
                entities.sort_by_key(|entity| entity[key].to_string());
            }
        }
        for name in self.sorted {
            if let Some(Json::Array(values)) = made.get_mut(*name) {
                values.sort_by_key(ToString::to_string);
            }
        }
        for name in self.rewritten {
            if let Some(Json::String(text)) = made.get_mut(*name) {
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
        let shown = properties.iter().filter(|(name, _)| !self.write_only.contains(&name.as_str()));
        let id = self.named_by.is_none().then(|| ("id".to_owned(), Json::from(native_id.as_str())));
        Json::Object(shown.map(|(name, value)| (name.clone(), value.clone())).chain(id).collect())
    }

    /// The create-only property that two states differ in.
    pub fn changed_for_good(
        &self,
        before: &Map<String, Json>,
        after: &Map<String, Json>,
    ) -> Option<&'static str> {
        let differs = |name: &&&str| match (before.get(**name), after.get(**name)) {
            (Some(before), Some(after)) => !same(before, after),
            (None, None) => false,
            _ => true,
        };
        self.create_only.iter().find(differs).copied()
    }
}
