//! Code together with the value, the type and the sensitive parts that Terraform will find for it.
//!
//! A plan is empty only if the state has the same sensitive paths as the configuration, and the same types of outputs.

use super::syntax::{Expression, attribute_step, quoted};
use crate::schema::{Block, Nesting, Type};
use crate::value::nested;
use crate::value::properties::Shape;
use formwork_model::{Json, Path, Segment};
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

/// An HCL expression with its value, its type and its sensitive paths.
#[derive(Clone)]
pub(super) struct TypedCode {
    pub(super) code: Expression,
    /// It may hold secrets. It is null for a variable without a value.
    pub(super) value: Json,
    pub(super) kind: Type,
    /// The paths that Terraform marks as sensitive.
    pub(super) marks: BTreeSet<Path>,
    /// Whether the type is only inferred from the value, so that a list may be a tuple or a set.
    pub(super) is_inferred: bool,
}

impl TypedCode {
    /// Code that has the same type as the literal of its value.
    pub(super) fn new(code: Expression, value: Json) -> Self {
        Self { code, kind: Type::from_literal(&value), value, marks: BTreeSet::new(), is_inferred: false }
    }

    pub(super) fn literal(value: &Json) -> Self {
        Self::new(Expression::literal(value), value.clone())
    }

    /// The result of a function, which is sensitive as a whole if any part of an argument is.
    pub(super) fn call(function: &'static str, arguments: Vec<Self>, value: Json) -> Self {
        let is_marked = arguments.iter().any(Self::is_marked);
        let code = Expression::Call(function, arguments.into_iter().map(|argument| argument.code).collect());
        Self::new(code, value).marked_if(is_marked)
    }

    pub(super) fn list(items: Vec<Self>) -> Self {
        let mut marks = BTreeSet::new();
        for (index, item) in items.iter().enumerate() {
            marks.extend(item.marks.iter().map(|mark| Path::root().index(index).join(mark)));
        }
        Self {
            value: items.iter().map(|item| item.value.clone()).collect(),
            kind: Type::Tuple(items.iter().map(|item| item.kind.clone()).collect()),
            marks,
            is_inferred: items.iter().any(|item| item.is_inferred),
            code: Expression::List(items.into_iter().map(|item| item.code).collect()),
        }
    }

    pub(super) fn object(members: Vec<(String, Self)>) -> Self {
        let mut marks = BTreeSet::new();
        for (key, member) in &members {
            marks.extend(member.marks.iter().map(|mark| Path::of([key.as_str()]).join(mark)));
        }
        Self {
            value: Json::Object(
                members.iter().map(|(key, member)| (key.clone(), member.value.clone())).collect(),
            ),
            kind: Type::Object(
                members.iter().map(|(key, member)| (key.clone(), member.kind.clone())).collect(),
            ),
            marks,
            is_inferred: members.iter().any(|(_, member)| member.is_inferred),
            code: Expression::Object(members.into_iter().map(|(key, member)| (key, member.code)).collect()),
        }
    }

    pub(super) fn is_marked(&self) -> bool {
        !self.marks.is_empty()
    }

    pub(super) fn is_primitive(&self) -> bool {
        matches!(self.value, Json::Bool(_) | Json::Number(_) | Json::String(_))
    }

    /// Records that the whole value is sensitive, if `is_marked`. The code stays the same.
    pub(super) fn marked_if(mut self, is_marked: bool) -> Self {
        if is_marked {
            self.marks.insert(Path::root());
        }
        self
    }

    /// The same value, with at most one mark, on the whole.
    fn with_one_mark(self) -> Self {
        if self.marks.iter().all(Path::is_root) { self } else { self.through_json() }
    }

    /// Wraps the code in `jsondecode(jsonencode(…))`, which gives it the type of its literal and merges its marks.
    fn through_json(self) -> Self {
        let value = self.value.clone();
        Self::call("jsondecode", vec![Self::call("jsonencode", vec![self], Json::Null)], value)
    }

    /// The same value, sensitive as a whole and nowhere else.
    pub(super) fn sensitive(self) -> Self {
        let whole = self.with_one_mark();
        if whole.is_marked() {
            return whole;
        }
        Self { code: Expression::Call("sensitive", vec![whole.code]), ..whole }.marked_if(true)
    }

    /// The same value, sensitive nowhere.
    pub(super) fn nonsensitive(self) -> Self {
        let whole = self.with_one_mark();
        if !whole.is_marked() {
            return whole;
        }
        Self { code: Expression::Call("nonsensitive", vec![whole.code]), marks: BTreeSet::new(), ..whole }
    }

    /// The same value, converted where necessary so that its type in Terraform is known and not only inferred.
    pub(super) fn with_certain_type(self) -> Self {
        if !self.is_inferred || self.is_primitive() || self.value.is_null() {
            return self;
        }
        let Some(element) = self.sole_element_type() else { return self.through_json() };
        let code = Expression::Call("tolist", vec![self.code]);
        Self { code, kind: Type::List(Box::new(element)), is_inferred: false, ..self }
    }

    /// The same value, as a list if it is, or may be, a set of primitives.
    pub(super) fn ordered(self) -> Self {
        if !matches!(self.kind, Type::Set(_)) && !self.is_inferred || self.sole_element_type().is_none() {
            return self;
        }
        Self { is_inferred: true, ..self }.with_certain_type()
    }

    /// The type of all elements of a list of primitives that is not empty.
    fn sole_element_type(&self) -> Option<Type> {
        let types: BTreeSet<Type> = self.value.as_array()?.iter().map(Type::from_literal).collect();
        let first =
            types.first().filter(|first| matches!(first, Type::String | Type::Number | Type::Bool))?;
        (types.len() == 1).then(|| first.clone())
    }

    /// The part at a path of Formwork's properties, in which a block that allows one element is that element.
    pub(super) fn select(&self, mut shape: Shape<'_>, path: &Path) -> Option<Self> {
        let mut part: Option<Self> = None;
        for segment in path.segments() {
            let whole = part.as_ref().unwrap_or(self);
            shape = match segment {
                Segment::Key(key) if whole.value.is_object() => shape.member(key),
                _ => shape.element(),
            };
            let mut next = whole.step(segment)?;
            if matches!(shape, Shape::Objects(inner) if inner.is_one_object()) && next.value.is_array() {
                next = next.step(&Segment::Index(0))?;
                shape = shape.element();
            }
            part = Some(next);
        }
        Some(part.unwrap_or_else(|| self.clone()))
    }

    /// A member or an element; `None` if there is none, or no code selects it.
    pub(super) fn step(&self, segment: &Segment) -> Option<Self> {
        let code = self.code.inline();
        let (code, value, kind, segment) = match (&self.value, segment) {
            (Json::Object(members), Segment::Key(key)) => {
                let step = if matches!(self.kind, Type::Map(_)) {
                    format!("[{}]", quoted(key))
                } else {
                    attribute_step(key)
                };
                (code + &step, members.get(&**key)?, self.kind.member(key), segment.clone())
            }
            (Json::Array(items), _) => {
                let index = segment.position()?;
                let item = items.get(index)?;
                (
                    self.element_code(&code, items, index)?,
                    item,
                    self.kind.element(index),
                    Segment::Index(index),
                )
            }
            _ => return None,
        };
        let below = |mark: &Path| match mark.segments().split_first() {
            None => Some(Path::root()),
            Some((first, rest)) => (*first == segment).then(|| rest.iter().cloned().collect()),
        };
        Some(Self {
            code: Expression::Code(code),
            value: value.clone(),
            kind: kind.clone(),
            marks: self.marks.iter().filter_map(below).collect(),
            is_inferred: self.is_inferred,
        })
    }

    /// The code that selects an element; `None` if none can.
    ///
    /// A set has no index. Terraform orders its primitives as Formwork does, but its objects by a hash, so an object is
    /// selected by a string that only it has.
    fn element_code(&self, code: &str, items: &[Json], index: usize) -> Option<String> {
        let is_set = matches!(self.kind, Type::Set(_));
        if is_set && items.len() == 1 {
            return Some(format!("one({code})"));
        }
        if (is_set || self.is_inferred) && self.sole_element_type().is_some() {
            return Some(format!("tolist({code})[{index}]"));
        }
        if self.is_inferred {
            return Some(format!("[for item in {code} : item][{index}]"));
        }
        if !is_set {
            return Some(format!("{code}[{index}]"));
        }
        if self.is_marked() {
            return None;
        }
        let is_unique = |(key, value): &(&String, &Json)| {
            value.is_string() && items.iter().filter(|item| item[key.as_str()] == **value).count() == 1
        };
        let (key, value) = items[index].as_object()?.iter().find(is_unique)?;
        let value = Expression::literal(value).inline();
        Some(format!("one([for item in {code} : item if item{} == {value}])", attribute_step(key)))
    }
}

/// A state or the properties of a data source as Terraform sees it, and its type without dynamic parts.
pub(super) fn concrete(value: &Json, kind: &Type) -> (Json, Type) {
    match (value, kind) {
        (Json::Null, _) => (Json::Null, kind.clone()),
        (_, Type::Dynamic) => match (value.get("value"), Type::from_json(&value["type"])) {
            (Some(inner), Ok(own)) => (inner.clone(), own),
            _ => (value.clone(), Type::from_literal(value)),
        },
        (Json::Object(_), Type::List(_) | Type::Set(_)) => concrete(&json!([value]), kind),
        (Json::Object(_), Type::Object(types)) => {
            let mut values = Map::new();
            let mut kinds = BTreeMap::new();
            for (key, member_type) in types {
                let (member, own) = concrete(&value[key], member_type);
                values.insert(key.clone(), member);
                kinds.insert(key.clone(), own);
            }
            (values.into(), Type::Object(kinds))
        }
        (Json::Object(members), Type::Map(element)) => {
            let values = members.iter().map(|(key, member)| (key.clone(), concrete(member, element).0));
            (Json::Object(values.collect()), kind.clone())
        }
        (Json::Array(items), _) => {
            let values = items.iter().enumerate().map(|(index, item)| concrete(item, kind.element(index)).0);
            (values.collect(), kind.clone())
        }
        _ => (value.clone(), kind.clone()),
    }
}

/// The paths of the attributes that a schema marks as sensitive, whether or not they have a value.
pub(super) fn schema_marks(block: &Block, object: &Json, at: &Path, marks: &mut BTreeSet<Path>) {
    for (name, member) in object.as_object().into_iter().flatten() {
        let at = at.key(name.as_str());
        if block.attributes.get(name).is_some_and(|attribute| attribute.sensitive) {
            marks.insert(at);
        } else if let Some(inner) = nested(block, name) {
            match (inner.nesting, member) {
                (Nesting::Map, Json::Object(entries)) => {
                    for (key, entry) in entries {
                        schema_marks(&inner.block, entry, &at.key(key.as_str()), marks);
                    }
                }
                (_, Json::Array(items)) => {
                    for (index, item) in items.iter().enumerate() {
                        schema_marks(&inner.block, item, &at.index(index), marks);
                    }
                }
                _ => schema_marks(&inner.block, member, &at, marks),
            }
        }
    }
}

/// Shortens a sensitive path to the part that Terraform can mark: a set is marked in place of its elements. Returns
/// that path, and its steps in the notation of a state file.
pub(super) fn placed(mark: &Path, mut kind: &Type) -> (Path, Json) {
    let mut path = Path::root();
    let mut steps = Vec::new();
    for segment in mark.segments() {
        match (kind, segment) {
            (Type::Object(_), Segment::Key(key)) => {
                steps.push(json!({ "type": "get_attr", "value": &**key }));
                kind = kind.member(key);
            }
            (Type::Map(_), Segment::Key(key)) => {
                steps.push(json!({ "type": "index", "value": { "value": &**key, "type": "string" } }));
                kind = kind.member(key);
            }
            (Type::List(_) | Type::Tuple(_), Segment::Index(index)) => {
                steps.push(json!({ "type": "index", "value": { "value": index, "type": "number" } }));
                kind = kind.element(*index);
            }
            _ => break,
        }
        path.push(segment.clone());
    }
    (path, steps.into())
}
