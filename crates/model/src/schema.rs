//! The schema of a resource type: its properties, and the hints that tell the planner how to compare each.

use crate::{EdgeKind, Json, Path, Segment, TypeName};
use indexmap::IndexMap;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};

/// A resource type's properties.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Schema {
    /// The type.
    pub type_name: TypeName,
    /// One sentence on what the type is.
    pub doc: Arc<str>,
    /// Its properties by wire name, in the order in which messages list them.
    pub properties: IndexMap<Arc<str>, PropertySchema>,
}

/// One property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PropertySchema {
    /// The JSON type.
    pub kind: Kind,
    /// Whether an explicit null is a value.
    #[serde(default)]
    pub nullable: bool,
    /// The allowed values; empty is any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed: Vec<Json>,
    /// The value's structure as a JSON Schema, for documentation and editors. The type validates values by its own
    /// rules, because they may contain expressions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<Json>,
    /// The types whose native id the property holds (or its elements, for an array).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refers_to: Vec<TypeName>,
    /// The provider's default, used if the property is not declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default: Option<Json>,
    /// How the planner treats it.
    #[serde(default)]
    pub hint: FieldHint,
    /// The hints of its nested keys. With `None`, nested values have no hints and their arrays are ordered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within: Option<Box<NestedHints>>,
    /// One sentence for the reference page.
    #[serde(default)]
    pub doc: Arc<str>,
}

/// The JSON type of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Text.
    String,
    /// True or false.
    Boolean,
    /// A whole number.
    Integer,
    /// A number.
    Number,
    /// A list.
    Array,
    /// A bag of members.
    Object,
    /// Anything.
    Any,
}

impl Kind {
    /// The type as JSON Schema spells it; `None` for anything.
    pub fn name(self) -> Option<&'static str> {
        match self {
            Self::String => Some("string"),
            Self::Boolean => Some("boolean"),
            Self::Integer => Some("integer"),
            Self::Number => Some("number"),
            Self::Array => Some("array"),
            Self::Object => Some("object"),
            Self::Any => None,
        }
    }

    /// The type as messages name it: `a string`.
    pub fn in_words(self) -> &'static str {
        match self {
            Self::String => "a string",
            Self::Boolean => "a boolean",
            Self::Integer => "an integer",
            Self::Number => "a number",
            Self::Array => "an array",
            Self::Object => "an object",
            Self::Any => "a value",
        }
    }
}

/// How the planner treats a property. The names match `FieldHint` in `@formae`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags mirror the hints of `@formae`")]
pub struct FieldHint {
    /// Must be declared.
    pub required: bool,
    /// Must be declared when the resource is created.
    pub required_on_create: bool,
    /// Must be sent with every update.
    pub required_on_update: bool,
    /// Cannot change in place; what happens instead is the type's [`ImmutableRule`](crate::ImmutableRule).
    pub create_only: bool,
    /// Never read back.
    pub write_only: bool,
    /// The provider sets it where nothing is declared; ceasing to declare it is no removal.
    pub has_provider_default: bool,
    /// A secret, whatever declares it.
    pub opaque: bool,
    /// The text is itself of this format (`json`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub format: Option<Arc<str>>,
    /// How a collection compares.
    pub update_method: UpdateMethod,
    /// The effect of the references in it on the order of steps.
    pub edge_kind: EdgeKind,
}

/// How a collection is compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpdateMethod {
    /// Element by element, in order.
    #[default]
    Array,
    /// As a set of values.
    Set,
    /// As a set of entities, each found by a field.
    EntitySet(IndexBy),
    /// As one value.
    Atomic,
}

/// The field that tells the entities of a set apart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IndexBy(pub Path);

/// The hints of an object's keys, or of the keys of each object in an array (paths have no indices). A key without a
/// hint is plain, and its arrays are unordered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NestedHints {
    /// Keys by name.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub named: IndexMap<Arc<str>, NestedKey>,
    /// Any other key: those of a mapping.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub any: Option<Box<NestedKey>>,
}

/// The hint of a nested key, and the hints of the keys below it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NestedKey {
    /// The key's own hint.
    pub hint: FieldHint,
    /// The hints of the keys in its value.
    pub within: NestedHints,
}

impl NestedKey {
    /// The hints of a key that has none declared.
    pub fn plain() -> &'static Self {
        static PLAIN: LazyLock<NestedKey> = LazyLock::new(|| NestedKey {
            hint: FieldHint { update_method: UpdateMethod::Set, ..FieldHint::default() },
            within: NestedHints::default(),
        });
        &PLAIN
    }
}

impl NestedHints {
    /// The hints of a key: its own, those for any key of a mapping, or the defaults.
    pub fn key(&self, name: &str) -> &NestedKey {
        match self.named.get(name).or(self.any.as_deref()) {
            Some(key) => key,
            None => NestedKey::plain(),
        }
    }

    /// Sets the hint of the key that `names` lead to. `*` stands for any key of a mapping.
    pub fn insert<'k>(&mut self, names: impl IntoIterator<Item = &'k str>, hint: FieldHint) {
        let mut names = names.into_iter();
        let Some(name) = names.next() else { return };
        let mut key = self.entry(name);
        for name in names {
            key = key.within.entry(name);
        }
        key.hint = hint;
    }

    /// The hints of a key, which are added with their defaults if it has none.
    fn entry(&mut self, name: &str) -> &mut NestedKey {
        let new = || NestedKey::plain().clone();
        match name {
            "*" => self.any.get_or_insert_with(|| Box::new(new())),
            name => self.named.entry(name.into()).or_insert_with(new),
        }
    }

    /// Whether the hint of any key, at any depth, satisfies a predicate.
    pub fn has(&self, is: &impl Fn(&FieldHint) -> bool) -> bool {
        let mut keys = self.named.values().chain(self.any.as_deref());
        keys.any(|key| is(&key.hint) || key.within.has(is))
    }
}

impl Schema {
    /// The property of this name.
    pub fn property(&self, name: &str) -> Option<&PropertySchema> {
        self.properties.get(name)
    }

    /// The edge kind of references at a path: the property's, or else that of the first key along the path that sets
    /// one. It applies to everything below that key.
    pub fn edge_kind(&self, path: &Path) -> EdgeKind {
        let mut names = path.segments().iter().filter_map(|segment| match segment {
            Segment::Key(name) => Some(&**name),
            Segment::Index(_) => None,
        });
        let Some(property) = names.next().and_then(|name| self.property(name)) else {
            return EdgeKind::Dependency;
        };
        let mut kind = property.hint.edge_kind;
        let mut within = property.within.as_deref();
        while kind == EdgeKind::Dependency
            && let (Some(hints), Some(name)) = (within, names.next())
        {
            let key = hints.key(name);
            kind = key.hint.edge_kind;
            within = Some(&key.within);
        }
        kind
    }

    /// The hint of each key along a path, outermost first. It is empty for a property that the type lacks.
    pub fn hints_along(&self, path: &Path) -> Vec<&FieldHint> {
        let mut keys = path.keys();
        let Some(property) = keys.next().and_then(|name| self.property(name)) else { return Vec::new() };
        let mut hints = vec![&property.hint];
        let Some(mut within) = property.within.as_deref() else { return hints };
        for name in keys {
            let key = within.key(name);
            hints.push(&key.hint);
            within = &key.within;
        }
        hints
    }

    /// Whether any property or nested key gives its references this edge kind.
    pub fn has_edges(&self, kind: EdgeKind) -> bool {
        let is = |hint: &FieldHint| hint.edge_kind == kind;
        let mut properties = self.properties.values();
        properties.any(|property| {
            is(&property.hint) || property.within.as_ref().is_some_and(|within| within.has(&is))
        })
    }

    /// The names of all properties, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.properties.keys().map(|name| &**name)
    }
}

impl PropertySchema {
    /// A property of some JSON type, without any hint.
    pub fn new(kind: Kind, doc: impl Into<Arc<str>>) -> Self {
        Self {
            kind,
            nullable: false,
            allowed: Vec::new(),
            shape: None,
            refers_to: Vec::new(),
            default: None,
            hint: FieldHint::default(),
            within: None,
            doc: doc.into(),
        }
    }

    /// Required on create.
    #[must_use]
    pub fn required(mut self) -> Self {
        self.hint.required_on_create = true;
        self
    }

    /// An explicit null is a value.
    #[must_use]
    pub fn nullable(mut self) -> Self {
        self.nullable = true;
        self
    }

    /// One of these texts.
    #[must_use]
    pub fn one_of(mut self, allowed: &[&str]) -> Self {
        self.allowed = allowed.iter().map(|text| Json::from(*text)).collect();
        self
    }

    /// Sets the JSON Schema of its value.
    #[must_use]
    pub fn shaped(mut self, schema: Json) -> Self {
        self.shape = Some(schema);
        self
    }

    /// Holds the native id of a resource of this type.
    #[must_use]
    pub fn refers_to(mut self, type_name: &str) -> Self {
        self.refers_to.push(type_name.into());
        self
    }

    /// Cannot change in place.
    #[must_use]
    pub fn create_only(mut self) -> Self {
        self.hint.create_only = true;
        self
    }

    /// Never read back, and secret.
    #[must_use]
    pub fn write_only(mut self) -> Self {
        self.hint.write_only = true;
        self.hint.opaque = true;
        self
    }

    /// Sets the provider's default.
    #[must_use]
    pub fn default(mut self, value: impl Into<Json>) -> Self {
        self.default = Some(value.into());
        self.hint.has_provider_default = true;
        self
    }
}
