//! `ignoreChanges`: paths whose prior value replaces the declared one.

use super::{Value, nested};
use crate::schema::{Attribute, Block, NestedBlock, Nesting};
use formwork_model::Segment;

/// The path that stands for every attribute.
const ALL: &str = "all";

/// The paths that a declaration ignores, with the provider's names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ignored {
    all: bool,
    paths: Vec<Vec<Segment>>,
}

impl Ignored {
    /// Adds a path such as `tags.Owner`, `tags["a.b"]` or `healthCheck.path`. The error says what is wrong with it.
    pub(crate) fn add(&mut self, block: &Block, text: &str) -> Result<(), String> {
        if text == ALL && member_name(block, ALL).is_none() {
            self.all = true;
            return Ok(());
        }
        let segments = parse(text).ok_or("is not a path like `tags.Owner` or `rule[0].port`")?;
        self.paths.push(resolve(block, &segments)?);
        Ok(())
    }

    /// The configuration with the prior values at the ignored paths.
    pub(crate) fn apply(&self, block: &Block, prior: &Value, config: &Value) -> Value {
        if self.all {
            return without(block, prior, |attribute| attribute.computed);
        }
        let mut config = config.clone();
        if !self.paths.is_empty() {
            let prior = without(block, prior, |attribute| !attribute.is_settable());
            for path in &self.paths {
                restore(&mut config, &prior, path, Some(block));
            }
        }
        config
    }

    /// Puts the prior values at the ignored paths of a planned state. The older SDK may plan another value than it was
    /// given, such as the digest of a digest.
    pub(crate) fn restore_in_plan(&self, block: &Block, prior: &Value, planned: &mut Value) {
        if self.all {
            return planned.clone_from(prior);
        }
        for path in &self.paths {
            restore(planned, prior, path, Some(block));
        }
    }
}

fn parse(text: &str) -> Option<Vec<Segment>> {
    let mut segments = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        if let Some(quoted) = rest.strip_prefix("[\"") {
            let (key, after) = quoted.split_once("\"]")?;
            segments.push(Segment::Key(key.into()));
            rest = after;
        } else if let Some(bracketed) = rest.strip_prefix('[') {
            let (index, after) = bracketed.split_once(']')?;
            segments.push(Segment::Index(index.parse().ok()?));
            rest = after;
        } else {
            let name = if segments.is_empty() { rest } else { rest.strip_prefix('.')? };
            let (key, after) = name.split_at(name.find(['.', '[']).unwrap_or(name.len()));
            segments.push(Segment::Key(Some(key).filter(|key| !key.is_empty())?.into()));
            rest = after;
        }
    }
    Some(segments).filter(|segments| !segments.is_empty())
}

/// The member that the provider's name, or its spelling in Pkl, refers to.
fn member_name<'b>(block: &'b Block, written: &str) -> Option<&'b String> {
    let squeezed = |name: &str| name.replace('_', "").to_ascii_lowercase();
    let names = || block.attributes.keys().chain(block.blocks.keys());
    names().find(|name| *name == written).or_else(|| names().find(|name| squeezed(name) == squeezed(written)))
}

/// Translates names, and adds the index that a block of at most one element has in the provider's value.
fn resolve(block: &Block, segments: &[Segment]) -> Result<Vec<Segment>, String> {
    let Some((first, rest)) = segments.split_first() else { return Ok(Vec::new()) };
    let Segment::Key(written) = first else { return Err("has an index where a name is expected".to_owned()) };
    let name =
        member_name(block, written).ok_or_else(|| format!("names `{written}`, which is not an attribute"))?;
    let mut path = vec![Segment::Key(name.as_str().into())];
    let Some(inner) = nested(block, name).filter(|_| !rest.is_empty()) else {
        return Ok([&path, rest].concat());
    };
    let (element, rest) = match (inner.nesting, &rest[0]) {
        (Nesting::Single | Nesting::Group, _) => (None, rest),
        (Nesting::Set, _) if !inner.is_one_object() => {
            return Err(format!(
                "leads into the set `{name}`, whose elements have no position; ignore the whole set"
            ));
        }
        (Nesting::Map, element) | (_, element @ Segment::Index(_)) => (Some(element.clone()), &rest[1..]),
        _ if inner.is_one_object() => (Some(Segment::Index(0)), rest),
        _ => return Err(format!("needs an index after `{name}`")),
    };
    path.extend(element);
    path.extend(resolve(&inner.block, rest)?);
    Ok(path)
}

/// `block` is the schema of the objects at or directly below `config`.
fn restore(config: &mut Value, prior: &Value, path: &[Segment], block: Option<&Block>) {
    let Some((first, rest)) = path.split_first() else { return config.clone_from(prior) };
    if config.is_null()
        && block.is_none()
        && rest.is_empty()
        && let Segment::Key(key) = first
        && !prior.get(key).is_null()
    {
        *config = Value::Map(std::collections::BTreeMap::new());
    }
    match (config, first) {
        (Value::Dynamic(own, inner), _) => {
            restore(inner, prior, path, block);
            *own = inner.guessed_type(&crate::schema::Type::String);
        }
        (Value::Map(members), Segment::Key(key)) => {
            let is_member = block.is_some_and(|block| member_name(block, key).is_some());
            let inner =
                if is_member { block.and_then(|block| Some(&nested(block, key)?.block)) } else { block };
            match (members.get_mut(&**key), prior.get(key)) {
                // A map's key that the prior value lacks is removed; an object keeps every member.
                (_, Value::Null)
                    if rest.is_empty() && !prior.members().any(|(name, _)| **name == **key) && !is_member =>
                {
                    members.remove(&**key);
                }
                (Some(member), prior) => restore(member, prior, rest, inner),
                (None, prior) if rest.is_empty() => drop(members.insert(key.to_string(), prior.clone())),
                (None, _) => {}
            }
        }
        (Value::List(elements) | Value::Set(elements), Segment::Index(index))
            if *index < prior.elements().len() =>
        {
            if let Some(element) = elements.get_mut(*index) {
                restore(element, prior.at(*index), rest, block);
            }
        }
        _ => {}
    }
}

/// An object with null for the attributes that `select` chooses, at any depth.
fn without(block: &Block, object: &Value, select: fn(&Attribute) -> bool) -> Value {
    let members = object.members().map(|(name, member)| {
        let value = match nested(block, name) {
            _ if block.attributes.get(name).is_some_and(select) => Value::Null,
            Some(inner) => map_objects(inner, member, &mut |object| without(&inner.block, object, select)),
            None => member.clone(),
        };
        (name.clone(), value)
    });
    Value::Map(members.collect())
}

/// Replaces each object in the value of a nested block or attribute.
pub(crate) fn map_objects(
    nested: &NestedBlock,
    value: &Value,
    map: &mut dyn FnMut(&Value) -> Value,
) -> Value {
    let mut one =
        |object: &Value| if matches!(object.plain(), Value::Map(_)) { map(object) } else { object.clone() };
    match (nested.nesting, value.plain()) {
        (Nesting::Single | Nesting::Group, _) => one(value),
        (_, Value::List(elements)) => Value::List(elements.iter().map(one).collect()),
        (_, Value::Set(elements)) => Value::set(elements.iter().map(one).collect()),
        (_, Value::Map(members)) => {
            Value::Map(members.iter().map(|(key, object)| (key.clone(), one(object))).collect())
        }
        _ => value.clone(),
    }
}
