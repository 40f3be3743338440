//! Converts a declaration to a provider's configuration value, with the checks that Terraform makes before a provider
//! sees it.

use super::{Number, Value};
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting, Type};
use formwork_model::{Json, Path, Segment};
use formwork_plugin::PropertyProblem;
use std::collections::BTreeMap;

/// Converts declared properties. The values at `unknown` are unknown, and the top-level keys in `ours` are skipped unless
/// the block has them.
pub(crate) fn from_declaration(
    block: &Block,
    declared: &Json,
    unknown: &[Path],
    ours: &dyn Fn(&str) -> bool,
) -> Result<Value, Vec<PropertyProblem>> {
    let mut reader = DeclarationReader { unknown, ours, path: Path::root(), problems: Vec::new() };
    let nothing = Json::Object(serde_json::Map::new());
    let value = reader.object(block, if declared.is_null() { &nothing } else { declared });
    if reader.problems.is_empty() { Ok(value) } else { Err(reader.problems) }
}

/// Walks a declaration beside its schema, and collects the problems with their paths.
struct DeclarationReader<'a> {
    unknown: &'a [Path],
    ours: &'a dyn Fn(&str) -> bool,
    path: Path,
    problems: Vec<PropertyProblem>,
}

impl DeclarationReader<'_> {
    /// Records a problem at the current path, and returns null in place of the value.
    fn problem(&mut self, message: impl Into<String>) -> Value {
        self.problems.push(PropertyProblem { path: self.path.clone(), message: message.into() });
        Value::Null
    }

    /// Runs `read` one step deeper.
    fn below(&mut self, segment: Segment, read: impl FnOnce(&mut Self) -> Value) -> Value {
        self.path.push(segment);
        let value = read(self);
        self.path.pop();
        value
    }

    fn is_unknown(&self) -> bool {
        self.unknown.contains(&self.path)
    }

    /// Converts the object of a block. The result has every member of the schema, and any other key is a problem.
    fn object(&mut self, block: &Block, json: &Json) -> Value {
        if self.is_unknown() {
            return Value::Unknown;
        }
        let Json::Object(declared) = json else { return self.problem("must be an object") };
        for (key, member) in declared {
            let known = block.has_member(key);
            if !(known || member.is_null() || self.path.is_root() && (self.ours)(key)) {
                self.below(Segment::Key(key.as_str().into()), |reader| {
                    reader.problem("is not an attribute of this type")
                });
            }
        }
        let mut members = BTreeMap::new();
        for (name, attribute) in &block.attributes {
            let json = declared.get(name).unwrap_or(&Json::Null);
            let value =
                self.below(Segment::Key(name.as_str().into()), |reader| reader.attribute(attribute, json));
            members.insert(name.clone(), value);
        }
        for (name, nested) in &block.blocks {
            let json = declared.get(name).unwrap_or(&Json::Null);
            let value = self.below(Segment::Key(name.as_str().into()), |reader| reader.blocks(nested, json));
            members.insert(name.clone(), value);
        }
        Value::Map(members)
    }

    /// Converts an attribute, and checks that it is set if required, and not set if only the provider may.
    fn attribute(&mut self, attribute: &Attribute, json: &Json) -> Value {
        if json.is_null() && !self.is_unknown() {
            return if attribute.required { self.problem("is required") } else { Value::Null };
        }
        if !attribute.is_settable() {
            return self.problem("is set by the provider and cannot be declared");
        }
        match &attribute.kind {
            AttributeKind::Plain(value_type) => self.typed(value_type, json),
            AttributeKind::Nested(nested) => self.objects(nested, json),
        }
    }

    /// Converts the nested blocks of one name, and checks their number.
    fn blocks(&mut self, nested: &NestedBlock, json: &Json) -> Value {
        let is_absent = json.is_null() && !self.is_unknown();
        let value = if is_absent { Value::no_blocks(nested) } else { self.objects(nested, json) };
        if !value.is_known() || value.is_null() && !is_absent {
            return value;
        }
        let count = value.objects(nested.nesting).len() as u64;
        match (nested.min_items, nested.max_items) {
            (1, _) if count == 0 => self.problem("is required"),
            (least, _) if count < least => self.problem(format!("needs at least {least} elements")),
            (_, most) if most > 0 && count > most => {
                self.problem(format!("can have at most {most} elements"))
            }
            _ => value,
        }
    }

    /// Converts the objects of a nested block or attribute. A single object may stand for a list or set of one.
    fn objects(&mut self, nested: &NestedBlock, json: &Json) -> Value {
        if self.is_unknown() {
            return Value::Unknown;
        }
        let block = &nested.block;
        let collect = if nested.nesting == Nesting::Set { Value::set } else { Value::List };
        match (nested.nesting, json) {
            (Nesting::Single | Nesting::Group, _) => self.object(block, json),
            (Nesting::List | Nesting::Set, Json::Object(_)) => collect(vec![self.object(block, json)]),
            (Nesting::List | Nesting::Set, Json::Array(items)) => {
                collect(self.elements(items, |reader, _, item| reader.object(block, item)))
            }
            (Nesting::List | Nesting::Set, _) => self.problem("must be an object or a list of objects"),
            (Nesting::Map, Json::Object(pairs)) => {
                self.members(pairs, |reader, _, item| reader.object(block, item))
            }
            (Nesting::Map, _) => self.problem("must be a map of objects"),
        }
    }

    /// Converts each item of a list with `read`.
    fn elements(&mut self, items: &[Json], read: impl Fn(&mut Self, usize, &Json) -> Value) -> Vec<Value> {
        let items = items.iter().enumerate();
        items
            .map(|(index, item)| self.below(Segment::Index(index), |reader| read(reader, index, item)))
            .collect()
    }

    /// Converts each entry of a map with `read`.
    fn members(
        &mut self,
        pairs: &serde_json::Map<String, Json>,
        read: impl Fn(&mut Self, &str, &Json) -> Value,
    ) -> Value {
        let members = pairs.iter().map(|(key, item)| {
            (key.clone(), self.below(Segment::Key(key.as_str().into()), |reader| read(reader, key, item)))
        });
        Value::Map(members.collect())
    }

    /// Converts a value to a type. Primitives convert as in Terraform, so that a reference to a number can fill a
    /// string.
    fn typed(&mut self, value_type: &Type, json: &Json) -> Value {
        if self.is_unknown() {
            return Value::Unknown;
        }
        let element = |reader: &mut Self, index, item: &Json| reader.typed(value_type.element(index), item);
        let member = |reader: &mut Self, key: &str, item: &Json| reader.typed(value_type.member(key), item);
        let converted = match (value_type, json) {
            (_, Json::Null) => Some(Value::Null),
            (Type::Dynamic, _) => {
                let value = self.untyped(json);
                let own = value.implied_type();
                Some(Value::dynamic(value, own))
            }
            (Type::String, Json::String(text)) => Some(Value::text(text)),
            (Type::String, Json::Bool(flag)) => Some(Value::String(flag.to_string())),
            (Type::String, Json::Number(number)) => {
                Number::parse(&number.to_string()).map(|number| Value::text(number.as_str()))
            }
            (Type::Number, Json::Number(number)) => Number::parse(&number.to_string()).map(Value::Number),
            (Type::Number, Json::String(text)) => Number::parse(text).map(Value::Number),
            (Type::Bool, Json::Bool(flag)) => Some(Value::Bool(*flag)),
            (Type::Bool, Json::String(text)) => text.parse().ok().map(Value::Bool),
            (Type::List(_), Json::Array(items)) => Some(Value::List(self.elements(items, element))),
            (Type::Tuple(types), Json::Array(items)) if types.len() == items.len() => {
                Some(Value::List(self.elements(items, element)))
            }
            (Type::Set(_), Json::Array(items)) => Some(Value::set(self.elements(items, element))),
            (Type::Map(_), Json::Object(pairs)) => Some(self.members(pairs, member)),
            (Type::Object(types), Json::Object(pairs)) => Some(self.typed_object(types, pairs)),
            _ => None,
        };
        converted.unwrap_or_else(|| self.problem(format!("must be {}", value_type.described())))
    }

    /// Converts a value to an object type. A missing member is null, and an unknown one is a problem.
    fn typed_object(
        &mut self,
        types: &BTreeMap<String, Type>,
        pairs: &serde_json::Map<String, Json>,
    ) -> Value {
        for key in pairs.keys().filter(|key| !types.contains_key(*key)) {
            self.below(Segment::Key(key.as_str().into()), |reader| {
                reader.problem("is not a member of this object")
            });
        }
        let members = types.iter().map(|(key, member_type)| {
            let json = pairs.get(key).unwrap_or(&Json::Null);
            (
                key.clone(),
                self.below(Segment::Key(key.as_str().into()), |reader| reader.typed(member_type, json)),
            )
        });
        Value::Map(members.collect())
    }

    /// Converts a value of dynamic type, whose JSON decides its type.
    fn untyped(&mut self, json: &Json) -> Value {
        if self.is_unknown() {
            return Value::Unknown;
        }
        match json {
            Json::Null => Value::Null,
            Json::Bool(flag) => Value::Bool(*flag),
            Json::Number(_) => self.typed(&Type::Number, json),
            Json::String(text) => Value::text(text),
            Json::Array(items) => Value::List(self.elements(items, |reader, _, item| reader.untyped(item))),
            Json::Object(pairs) => self.members(pairs, |reader, _, item| reader.untyped(item)),
        }
    }
}
