//! Renders a provider's state as Formwork's JSON properties, and a configuration as a declaration.

use super::paths::SecretPatterns;
use super::{Value, nested};
use crate::schema::{Attribute, Block, NestedBlock, Nesting, Type};
use formwork_model::{Json, Path, Segment};
use serde_json::Map;

/// The form in which a value is rendered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    /// Properties without their secrets.
    Redacted,
    /// Properties with their secrets.
    Unredacted,
    /// A declaration with its secrets. Null and empty stay distinct.
    Declaration,
}

/// A rendered value, and the paths of its secrets.
pub(crate) struct Rendered {
    pub(crate) json: Json,
    pub(crate) secret_paths: Vec<Path>,
}

/// Renders the object of a block. Null and unknown members are left out.
pub(crate) fn render(block: &Block, value: &Value, hidden: &SecretPatterns, view: View) -> Rendered {
    render_at(Shape::Object(block), value, hidden, view, Path::root())
}

/// Renders the part of an object that is at `path`.
pub(crate) fn render_at(
    shape: Shape<'_>,
    value: &Value,
    hidden: &SecretPatterns,
    view: View,
    path: Path,
) -> Rendered {
    let mut writer = Writer { hidden, view, path, secret_paths: Vec::new() };
    let json = writer.value(shape, value).unwrap_or_default();
    Rendered { json, secret_paths: writer.secret_paths }
}

/// The schema of a part of a value.
#[derive(Clone, Copy)]
pub(crate) enum Shape<'s> {
    /// The object of a block.
    Object(&'s Block),
    /// A list, set or map of such objects.
    Objects(&'s NestedBlock),
    /// A value without flags inside.
    Plain,
    /// A sensitive or write-only attribute.
    Secret,
}

impl<'s> Shape<'s> {
    /// The shape of an object's member, or of a map's entry.
    pub(crate) fn member(self, key: &str) -> Self {
        match self {
            Self::Object(block) if block.attributes.get(key).is_some_and(Attribute::is_secret) => {
                Self::Secret
            }
            Self::Object(block) => match nested(block, key) {
                Some(inner) if matches!(inner.nesting, Nesting::Single | Nesting::Group) => {
                    Self::Object(&inner.block)
                }
                Some(inner) => Self::Objects(inner),
                None => Self::Plain,
            },
            other => other.element(),
        }
    }

    /// The shape of a collection's elements.
    pub(crate) fn element(self) -> Self {
        match self {
            Self::Objects(inner) => Self::Object(&inner.block),
            other => other,
        }
    }

    /// Whether a list of at most one element is shown as that element.
    pub(crate) fn is_one_object(self, value: &Value) -> bool {
        matches!(self, Self::Objects(inner) if inner.is_one_object()) && value.elements().len() <= 1
    }

    fn block(self) -> Option<&'s Block> {
        match self {
            Self::Object(block) => Some(block),
            _ => None,
        }
    }
}

struct Writer<'a> {
    hidden: &'a SecretPatterns,
    view: View,
    path: Path,
    secret_paths: Vec<Path>,
}

impl Writer<'_> {
    /// Renders a value one step deeper.
    fn below(&mut self, segment: Segment, shape: Shape<'_>, value: &Value) -> Option<Json> {
        self.path.push(segment);
        let json = self.value(shape, value);
        self.path.pop();
        json
    }

    /// Renders a value, and records the paths of its secrets. `None` if it is left out: null, unknown or redacted.
    fn value(&mut self, shape: Shape<'_>, value: &Value) -> Option<Json> {
        if matches!(value, Value::Null | Value::Unknown) {
            return None;
        }
        if matches!(shape, Shape::Secret) || self.hidden.covers(&self.path) {
            self.secret_paths.push(self.path.clone());
            let shape = if matches!(shape, Shape::Secret) { Shape::Plain } else { shape };
            let open = || render_at(shape, value, &SecretPatterns::default(), self.view, Path::root()).json;
            return (self.view != View::Redacted).then(open);
        }
        if shape.is_one_object(value) {
            return self.value(shape.element(), value.at(0));
        }
        Some(match value.plain() {
            Value::Bool(flag) => (*flag).into(),
            Value::Number(number) => number.to_json(),
            Value::String(text) => text.as_str().into(),
            Value::List(elements) | Value::Set(elements) => {
                let elements = elements.iter().enumerate();
                elements
                    .map(|(index, element)| {
                        self.below(Segment::Index(index), shape.element(), element).unwrap_or_default()
                    })
                    .collect()
            }
            Value::Map(_) => Json::Object(self.members(shape, value)),
            Value::Null | Value::Unknown | Value::Dynamic(..) => return None,
        })
    }

    fn members(&mut self, shape: Shape<'_>, value: &Value) -> Map<String, Json> {
        let mut members = Map::new();
        for (key, member) in value.members() {
            let json = match shape.block() {
                Some(block) if member.is_empty() => self.empty_member(block, key, member),
                _ => self.below(Segment::Key(key.as_str().into()), shape.member(key), member),
            };
            members.extend(json.map(|json| (key.clone(), json)));
        }
        members
    }

    /// Renders a member that is null or an empty collection.
    ///
    /// Providers switch between the two at will, so properties have one form for both: empty if the attribute is
    /// computed, where others may refer to it, and otherwise absent.
    fn empty_member(&self, block: &Block, key: &str, member: &Value) -> Option<Json> {
        let Some(attribute) = block.attributes.get(key) else {
            // A block without members is present all the same.
            let is_object = matches!(block.blocks.get(key)?.nesting, Nesting::Single) && !member.is_null();
            return is_object.then(|| Map::new().into());
        };
        let is_shown = match self.view {
            View::Declaration => !member.is_null(),
            View::Redacted | View::Unredacted => {
                !attribute.is_secret() && (attribute.computed || attribute.required && !member.is_null())
            }
        };
        match (is_shown.then(|| attribute.value_type())?, member.plain()) {
            (Type::List(_) | Type::Set(_), _) | (_, Value::List(_) | Value::Set(_)) => {
                Some(Json::Array(Vec::new()))
            }
            (Type::Map(_), _) | (_, Value::Map(_)) => Some(Map::new().into()),
            _ => None,
        }
    }
}
