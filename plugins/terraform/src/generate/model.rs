//! Turns a provider's schema into the classes and properties of one Pkl module. The other files write their syntax.

use super::syntax::{camel_case, description, pascal_case};
use crate::naming::{DEPENDS_ON_KEY, LIFECYCLE_KEY, TypeKind, TypeNames, WORKING_DIRECTORY_KEY};
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting, Type};
use formwork_core_model::setting_names::is_secret_in_schemas;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The properties of `formae.Resource` and `formae.Resolvable`, and those that every type gets.
#[rustfmt::skip]
pub(super) const RESOURCE_PROPERTIES: &[&str] = &[
    "alias", "dependsOn", "formwork", "group", "ignoreChanges", "keepStored", "label", "managed", "opaque",
    "property", "replaceOrder", "res", "stack", "target", "type", "visibility",
];
/// The properties of `formae.SubResource`.
pub(super) const NESTED_PROPERTIES: &[&str] = &["keepStored"];
/// The classes of Pkl's base module that generated modules name.
pub(super) const BASE_CLASSES: &[&str] =
    &["Any", "Boolean", "Deprecated", "Listing", "Mapping", "Number", "String"];
/// The most dotted paths of a type that lists them all.
const MAX_PATHS: usize = 1_000;

/// The values of a property.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Shape {
    String,
    Number,
    Bool,
    Any,
    List(Box<Shape>),
    Set(Box<Shape>),
    Map(Box<Shape>),
    /// An object of the nested class with this index.
    Object(usize),
    /// A reference, and nothing else.
    Reference,
}

/// Whether a property must be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Presence {
    Required,
    Optional,
    /// Optional; otherwise the provider chooses.
    Defaulted,
}

/// Whether a value may be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Secrecy {
    Plain,
    Sensitive,
    WriteOnly,
}

/// A property that can be set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Member {
    /// The provider's name.
    pub(super) key: String,
    /// The name in Pkl.
    pub(super) name: String,
    pub(super) doc: String,
    /// The message of a deprecated property, which may be empty.
    pub(super) deprecation: Option<String>,
    pub(super) shape: Shape,
    pub(super) presence: Presence,
    pub(super) secrecy: Secrecy,
    /// Whether a reference can stand for the whole value. It cannot for a block.
    pub(super) takes_reference: bool,
}

/// An attribute that a reference can name.
#[derive(Clone, Debug)]
pub(super) struct Output {
    pub(super) key: String,
    pub(super) name: String,
    pub(super) doc: String,
    pub(super) kind: OutputKind,
    pub(super) is_sensitive: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutputKind {
    Scalar,
    Listing,
    Mapping,
}

/// The class of nested objects.
#[derive(Clone, Debug)]
pub(super) struct Nested {
    pub(super) name: String,
    pub(super) members: Vec<Member>,
    /// The number of dotted paths below an object.
    paths: usize,
    /// Whether an object can have a secret at any depth.
    pub(super) holds_secret: bool,
}

/// A resource or configuration class, with one nested class for each distinct shape of block.
#[derive(Debug, Default)]
pub(super) struct Classes {
    pub(super) doc: String,
    pub(super) is_deprecated: bool,
    pub(super) members: Vec<Member>,
    pub(super) outputs: Vec<Output>,
    pub(super) nested: Vec<Nested>,
    by_members: HashMap<Vec<Member>, usize>,
    class_names: BTreeSet<String>,
    is_config: bool,
}

impl Shape {
    /// The class of the objects in a value, and whether they are in a map.
    pub(super) fn class(&self) -> Option<(usize, bool)> {
        match self {
            Self::Object(index) => Some((*index, false)),
            Self::List(element) | Self::Set(element) => element.class(),
            Self::Map(element) => element.class().map(|(index, _)| (index, true)),
            _ => None,
        }
    }

    /// How the planner compares two values, if they are collections of elements.
    pub(super) fn update_method(&self) -> Option<&'static str> {
        match self {
            Self::List(_) => Some("Array"),
            Self::Set(_) => Some("Set"),
            _ => None,
        }
    }
}

impl Member {
    pub(super) fn optional(key: &str, name: &str, doc: &str, shape: Shape) -> Self {
        Self {
            key: key.to_owned(),
            name: name.to_owned(),
            doc: description(doc),
            deprecation: None,
            shape,
            presence: Presence::Optional,
            secrecy: Secrecy::Plain,
            takes_reference: false,
        }
    }
}

impl Classes {
    /// The classes of a resource type or data source.
    pub(super) fn of_type(names: &TypeNames, block: &Block) -> Self {
        let class = names.class();
        let mut classes = Self::named(&[class, &format!("{class}Resolvable")], block);
        let property_names = names_in_pkl(keys(block), Level::Resource);
        classes.members = classes.members_of(block, &property_names, class);
        if names.kind == TypeKind::Resource {
            // The old provider SDK makes these optional, although only the provider may set them.
            let is_providers = |member: &Member| {
                member.presence == Presence::Defaulted && ["id", "tags_all"].contains(&&*member.key)
            };
            classes.members.retain(|member| !is_providers(member));
        }
        classes.outputs = property_names.iter().filter_map(|(key, name)| output(block, key, name)).collect();
        let doc = "Resources that must exist before this one, as in `dependsOn { bucket.res }`.";
        classes.members.push(Member::optional(
            DEPENDS_ON_KEY,
            "dependsOn",
            doc,
            Shape::Set(Shape::Reference.into()),
        ));
        if names.kind == TypeKind::Resource {
            let doc = "Paths that keep their live value after the creation, such as `\"tags.Owner\"`, or `\"all\"`.";
            classes.members.push(Member::optional(
                LIFECYCLE_KEY,
                "ignoreChanges",
                doc,
                Shape::Set(Shape::String.into()),
            ));
        }
        classes
    }

    /// The classes of a provider's configuration.
    pub(super) fn of_config(block: &Block) -> Self {
        let mut classes = Self { is_config: true, ..Self::named(&["Config"], block) };
        let names = names_in_pkl(keys(block), Level::Config);
        classes.members = classes.members_of(block, &names, "Config");
        let doc = "The directory in which the provider resolves relative paths.";
        classes.members.push(Member::optional(
            WORKING_DIRECTORY_KEY,
            WORKING_DIRECTORY_KEY,
            doc,
            Shape::String,
        ));
        classes
    }

    /// Whether the type's schema has every nested path. Some types have millions, and then have only those of secrets.
    pub(super) fn lists_nested_fields(&self) -> bool {
        self.paths(&self.members) <= MAX_PATHS
    }

    /// Whether the value of one of these members is or contains a secret.
    pub(super) fn holds_secret(&self, members: &[Member], key: &str, value: &serde_json::Value) -> bool {
        let Some(member) = members.iter().find(|member| member.key == key) else { return false };
        let is_within = |(index, is_map): (usize, bool)| {
            let objects: Vec<_> = match value {
                serde_json::Value::Array(items) => items.iter().collect(),
                serde_json::Value::Object(entries) if is_map => entries.values().collect(),
                one => vec![one],
            };
            let mut inner = objects.into_iter().filter_map(serde_json::Value::as_object).flatten();
            inner.any(|(key, value)| self.holds_secret(&self.nested[index].members, key, value))
        };
        member.secrecy != Secrecy::Plain || member.shape.class().is_some_and(is_within)
    }

    /// An empty set of classes with a block's description. No nested class will get one of the `own` names.
    pub(super) fn named(own: &[&str], block: &Block) -> Self {
        Self {
            doc: description(&block.description),
            is_deprecated: block.deprecated,
            class_names: own.iter().chain(BASE_CLASSES).map(|&name| name.to_owned()).collect(),
            ..Self::default()
        }
    }

    /// The number of dotted paths of some members, nested ones included.
    fn paths(&self, members: &[Member]) -> usize {
        let below = |member: &Member| member.shape.class().map_or(0, |(index, _)| self.nested[index].paths);
        members.iter().map(below).fold(members.len(), usize::saturating_add)
    }

    /// The properties for a block's settable attributes and nested blocks. `names` has their names in Pkl, and `owner`
    /// is the prefix for a nested class whose short name is taken.
    fn members_of(&mut self, block: &Block, names: &BTreeMap<&str, String>, owner: &str) -> Vec<Member> {
        let member = |(&key, name): (&&str, &String)| match block.attributes.get(key) {
            Some(attribute) => attribute.is_settable().then(|| self.attribute(key, name, attribute, owner)),
            None => block.blocks.get(key).map(|nested| self.block(key, name, nested, owner)),
        };
        names.iter().filter_map(member).collect()
    }

    /// The property for an attribute.
    fn attribute(&mut self, key: &str, name: &str, attribute: &Attribute, owner: &str) -> Member {
        let shape = match &attribute.kind {
            AttributeKind::Plain(value_type) => self.shape(value_type, key, owner),
            AttributeKind::Nested(nested) => self.nested_shape(nested, key, owner),
        };
        let looks_secret = self.is_config && shape == Shape::String && is_secret_in_schemas(key);
        Member {
            deprecation: attribute.deprecated.then(|| description(&attribute.deprecation_message)),
            presence: match (attribute.required, attribute.computed) {
                (true, _) => Presence::Required,
                (false, true) => Presence::Defaulted,
                (false, false) => Presence::Optional,
            },
            secrecy: match (attribute.write_only, attribute.sensitive || looks_secret) {
                (true, _) => Secrecy::WriteOnly,
                (false, true) => Secrecy::Sensitive,
                (false, false) => Secrecy::Plain,
            },
            takes_reference: true,
            ..Member::optional(key, name, &attribute.description, shape)
        }
    }

    /// The property for a nested block.
    fn block(&mut self, key: &str, name: &str, nested: &NestedBlock, owner: &str) -> Member {
        Member {
            deprecation: nested.block.deprecated.then(String::new),
            presence: if nested.min_items > 0 { Presence::Required } else { Presence::Optional },
            ..Member::optional(key, name, &nested.block.description, self.nested_shape(nested, key, owner))
        }
    }

    /// The shape of a nested block, whose class is added if it is new.
    fn nested_shape(&mut self, nested: &NestedBlock, key: &str, owner: &str) -> Shape {
        let names = property_names(keys(&nested.block), NESTED_PROPERTIES);
        let members = self.members_of(&nested.block, &names, key);
        let object = self.object(members, key, owner);
        match nested.nesting {
            _ if nested.is_one_object() => object,
            Nesting::Set => Shape::Set(object.into()),
            Nesting::Map => Shape::Map(object.into()),
            _ => Shape::List(object.into()),
        }
    }

    /// The shape of a plain type. Classes are added for the object types in it.
    fn shape(&mut self, value_type: &Type, key: &str, owner: &str) -> Shape {
        match value_type {
            Type::String => Shape::String,
            Type::Number => Shape::Number,
            Type::Bool => Shape::Bool,
            Type::Dynamic => Shape::Any,
            Type::List(element) => Shape::List(self.shape(element, key, owner).into()),
            Type::Set(element) => Shape::Set(self.shape(element, key, owner).into()),
            Type::Map(element) => Shape::Map(self.shape(element, key, owner).into()),
            Type::Tuple(_) => Shape::List(Shape::Any.into()),
            // The members of an object type have no flags. Those that are left out are sent as null.
            Type::Object(types) => {
                let names = property_names(types.keys().map(String::as_str), NESTED_PROPERTIES);
                let member = |(&inner, name): (&&str, &String)| Member {
                    takes_reference: true,
                    ..Member::optional(inner, name, "", self.shape(&types[inner], inner, key))
                };
                let members = names.iter().map(member).collect();
                self.object(members, key, owner)
            }
        }
    }

    /// Finds or adds the nested class with these members. It is named after the first key that has it.
    pub(super) fn object(&mut self, members: Vec<Member>, key: &str, owner: &str) -> Shape {
        if let Some(index) = self.by_members.get(&members) {
            return Shape::Object(*index);
        }
        let short = pascal_case(key);
        let long = pascal_case(&format!("{owner}_{key}"));
        let numbered = (2..=self.class_names.len() + 2).map(|number| format!("{long}{number}"));
        let mut names = [short, long.clone()].into_iter().chain(numbered);
        let name = names.find(|name| !self.class_names.contains(name)).unwrap_or_default();
        self.class_names.insert(name.clone());
        let holds_secret = members.iter().any(|member| {
            member.secrecy != Secrecy::Plain
                || member.shape.class().is_some_and(|(index, _)| self.nested[index].holds_secret)
        });
        self.nested.push(Nested {
            name,
            paths: self.paths(&members),
            holds_secret,
            members: members.clone(),
        });
        self.by_members.insert(members, self.nested.len() - 1);
        Shape::Object(self.nested.len() - 1)
    }
}

/// The kind of class that has a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// That of a resource or a data source.
    Resource,
    /// That of an object inside one.
    Nested,
    /// That of a provider's configuration.
    Config,
    /// That of an object inside it.
    InConfig,
}

/// The name in Pkl of each key of a class.
pub fn names_in_pkl<'a>(keys: impl Iterator<Item = &'a str>, level: Level) -> BTreeMap<&'a str, String> {
    match level {
        Level::Resource => property_names(
            keys.filter(|key| ![DEPENDS_ON_KEY, LIFECYCLE_KEY].contains(key)),
            RESOURCE_PROPERTIES,
        ),
        Level::Config => {
            property_names(keys.filter(|key| *key != WORKING_DIRECTORY_KEY), &[WORKING_DIRECTORY_KEY])
        }
        Level::Nested | Level::InConfig => property_names(keys, NESTED_PROPERTIES),
    }
}

/// The names of a block's attributes and nested blocks.
fn keys(block: &Block) -> impl Iterator<Item = &str> {
    block.names().map(String::as_str)
}

/// The name in Pkl of each key. One that is reserved, taken or another key gets underscores at its end.
pub(super) fn property_names<'a>(
    keys: impl Iterator<Item = &'a str>,
    reserved: &[&str],
) -> BTreeMap<&'a str, String> {
    let keys: BTreeSet<&str> = keys.collect();
    let mut taken = BTreeSet::new();
    let name = |&key: &&'a str| {
        let mut name = camel_case(key);
        while reserved.contains(&&*name)
            || name != key && keys.contains(&*name)
            || !taken.insert(name.clone())
        {
            name.push('_');
        }
        (key, name)
    };
    keys.iter().map(name).collect()
}

/// Describes an attribute or block as the target of a reference; `None` if it is write-only.
fn output(block: &Block, key: &str, name: &str) -> Option<Output> {
    let of_nested = |nested: &NestedBlock| match nested.nesting {
        Nesting::List | Nesting::Set if !nested.is_one_object() => OutputKind::Listing,
        _ => OutputKind::Mapping,
    };
    let (doc, kind, is_sensitive) = match block.attributes.get(key) {
        Some(attribute) if attribute.write_only => return None,
        Some(attribute) => {
            let kind = match &attribute.kind {
                AttributeKind::Nested(nested) => of_nested(nested),
                AttributeKind::Plain(Type::String | Type::Number | Type::Bool) => OutputKind::Scalar,
                AttributeKind::Plain(Type::List(_) | Type::Set(_) | Type::Tuple(_)) => OutputKind::Listing,
                AttributeKind::Plain(Type::Map(_) | Type::Object(_) | Type::Dynamic) => OutputKind::Mapping,
            };
            (&attribute.description, kind, attribute.sensitive)
        }
        None => block.blocks.get(key).map(|nested| (&nested.block.description, of_nested(nested), false))?,
    };
    Some(Output { key: key.to_owned(), name: name.to_owned(), doc: description(doc), kind, is_sensitive })
}
