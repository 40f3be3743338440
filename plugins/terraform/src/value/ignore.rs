//! `ignoreChanges`: paths whose prior value replaces the declared one. Formwork leaves this to the bridge, which alone has
//! an object's whole state.

use super::{Value, nested};
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting, Type};
use formwork_model::{PathPattern, Segment, Selector, Suggest};
use std::collections::{BTreeMap, BTreeSet};

/// The paths that a declaration ignores, with the provider's names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ignored {
    all: bool,
    paths: Vec<Vec<Selector>>,
}

impl Ignored {
    /// Adds a path such as `tags.Owner`, `tags["a.b"]` or `healthCheck.path`. The error describes its fault.
    pub(crate) fn add(&mut self, block: &Block, text: &str) -> Result<(), String> {
        let pattern = text.parse::<PathPattern>().map_err(|problem| problem.to_string())?;
        if pattern.selectors().is_empty() || text == PathPattern::ALL && !block.has_member(text) {
            self.all = true;
        } else {
            self.paths.push(resolve(block, pattern.selectors(), true)?);
        }
        Ok(())
    }

    /// The paths, with the provider's names of attributes and blocks; `None` if everything is ignored.
    pub(crate) fn selectors(&self) -> Option<&[Vec<Selector>]> {
        (!self.all).then_some(self.paths.as_slice())
    }

    /// The ignored paths in a value, without wildcards.
    fn paths_in(&self, value: &Value, prior: &Value) -> Vec<Vec<Segment>> {
        let mut found = Vec::new();
        for path in &self.paths {
            expand(path, value, prior, &mut Vec::new(), &mut found);
        }
        found
    }

    /// The configuration with the prior values at the ignored paths.
    pub(crate) fn apply(&self, block: &Block, prior: &Value, config: &Value) -> Value {
        if self.all {
            return without(block, prior, |attribute| attribute.computed);
        }
        let mut config = config.clone();
        if !self.paths.is_empty() {
            let prior = without(block, prior, |attribute| !attribute.is_settable());
            for path in &self.paths_in(&config, &prior) {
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
        for path in &self.paths_in(planned, prior) {
            restore(planned, prior, path, Some(block));
        }
    }
}

/// The paths that selectors lead to in a value. Its `prior` version supplies the keys that only that has.
fn expand(
    selectors: &[Selector],
    value: &Value,
    prior: &Value,
    path: &mut Vec<Segment>,
    found: &mut Vec<Vec<Segment>>,
) {
    let Some((first, mut rest)) = selectors.split_first() else { return found.push(path.clone()) };
    let key = |name: &str| (Segment::Key(name.into()), (value.get(name), prior.get(name)));
    let at = |index: usize| (Segment::Index(index), (value.at(index), prior.at(index)));
    let each_element = || (0..value.elements().len()).map(at);
    // The steps that the first selector stands for, each with the value and the prior value that it leads to.
    let steps: Vec<(Segment, (&Value, &Value))> = match first {
        Selector::Each => value.members().map(|(name, _)| key(name)).chain(each_element()).collect(),
        Selector::Key(name) if !value.elements().is_empty() => {
            let now = value.elements().iter().find(|element| is_named(element, name));
            let before = prior.elements().iter().find(|element| is_named(element, name));
            now.zip(before).map(|both| (Segment::Key(name.clone()), both)).into_iter().collect()
        }
        Selector::Key(name) => vec![key(name)],
        // A single object is its own first element.
        _ if first.position() == Some(0)
            && matches!(value.plain(), Value::Map(_))
            && value.members().chain(prior.members()).all(|(name, _)| name != "0") =>
        {
            return expand(rest, value, prior, path, found);
        }
        Selector::Name(_) if value.elements().is_empty() => {
            let names: BTreeSet<&String> =
                value.members().chain(prior.members()).map(|(name, _)| name).collect();
            names
                .into_iter()
                .filter(|name| first.names_provider_key(name, false))
                .map(|name| key(name))
                .collect()
        }
        Selector::Name(_) | Selector::Index(_) => {
            if let Some(index) = first.position() {
                vec![at(index)]
            } else {
                // A name applied to a list means that name in each element, so the selector is not consumed.
                rest = selectors;
                each_element().collect()
            }
        }
    };
    for (segment, (part, prior_part)) in steps {
        path.push(segment);
        expand(rest, part, prior_part, path, found);
        path.pop();
    }
}

/// Whether an element of a list has this value in its `name` attribute.
fn is_named(element: &Value, name: &str) -> bool {
    matches!(element.get("name").plain(), Value::String(own) if **own == *name)
}

/// The member that the provider's name, or its spelling in Pkl, refers to.
fn member_name<'b>(block: &'b Block, written: &Selector, at_root: bool) -> Option<&'b String> {
    let is_exact = |name: &&String| matches!(written, Selector::Name(own) if **own == ***name);
    block
        .names()
        .find(is_exact)
        .or_else(|| block.names().find(|name| written.names_provider_key(name, at_root)))
}

/// Converts the selectors of a declared path to the provider's names, and adds the index that a block of at most one
/// element has in the provider's value. The error continues a sentence about the path.
fn resolve(block: &Block, selectors: &[Selector], at_root: bool) -> Result<Vec<Selector>, String> {
    let Some((first, rest)) = selectors.split_first() else { return Ok(Vec::new()) };
    let (Selector::Name(written) | Selector::Key(written)) = first else {
        return Err("has an index where a name is expected".to_owned());
    };
    let name = member_name(block, first, at_root).ok_or_else(|| unknown_name(written, block.names()))?;
    let mut path = vec![Selector::Key(name.as_str().into())];
    if rest.is_empty() {
        return Ok(path);
    }
    let Some(inner) = nested(block, name) else {
        if let Some(AttributeKind::Plain(kind)) = block.attributes.get(name).map(|attribute| &attribute.kind)
        {
            check_within(name, kind, rest)?;
        }
        return Ok([&path, rest].concat());
    };
    let (element, rest) = match (inner.nesting, &rest[0]) {
        (Nesting::Single | Nesting::Group, _) => (None, rest),
        (Nesting::Set, _) if !inner.is_one_object() => {
            return Err(format!(
                "leads into the set `{name}`, whose elements have no position; ignore the whole set"
            ));
        }
        (Nesting::Map, element) | (_, element @ Selector::Each) => (Some(element.clone()), &rest[1..]),
        (_, element) if element.position().is_some() => (Some(element.clone()), &rest[1..]),
        _ if inner.is_one_object() => (Some(Selector::Index(0)), rest),
        (_, element @ Selector::Key(_)) => (Some(element.clone()), &rest[1..]),
        _ => (Some(Selector::Each), rest),
    };
    path.extend(element);
    path.extend(resolve(&inner.block, rest, false)?);
    Ok(path)
}

/// Fails if selectors cannot match any value of a type in the attribute `name`. The error continues a sentence about the path.
fn check_within(name: &str, kind: &Type, selectors: &[Selector]) -> Result<(), String> {
    let Some((first, rest)) = selectors.split_first() else { return Ok(()) };
    match (kind, first) {
        (Type::String | Type::Number | Type::Bool, _) => {
            Err(format!("leads into a value of `{name}` that has no parts"))
        }
        (Type::List(element) | Type::Set(element), Selector::Name(_)) if first.position().is_none() => {
            check_within(name, element, selectors)
        }
        (Type::List(element) | Type::Set(element), _) => check_within(name, element, rest),
        // A single object is its own first element.
        (Type::Map(_) | Type::Object(_), _) if first.position() == Some(0) => Ok(()),
        (Type::Map(member), _) => check_within(name, member, rest).map_err(|problem| {
            let words = selectors.iter().map(|selector| match selector {
                Selector::Name(word) => Some(&**word),
                _ => None,
            });
            let Some(words) = words.collect::<Option<Vec<_>>>() else { return problem };
            format!("{problem}; a key with dots goes in brackets: `{name}[\"{}\"]`", words.join("."))
        }),
        (Type::Object(members), Selector::Name(written) | Selector::Key(written)) => {
            let member = members.iter().find(|(own, _)| first.names_provider_key(own, false));
            let (_, member) = member.ok_or_else(|| unknown_name(written, members.keys()))?;
            check_within(name, member, rest)
        }
        (Type::Object(_) | Type::Tuple(_) | Type::Dynamic, _) => Ok(()),
    }
}

/// The error for a name that is none of `names`. It continues a sentence about the path.
fn unknown_name<'n>(written: &str, names: impl Iterator<Item = &'n String>) -> String {
    let hint = Suggest::default().hint(written, names.map(String::as_str));
    let hint = hint.map_or_default(|hint| format!("; {hint}"));
    format!("names `{written}`, which is not an attribute{hint}")
}

/// Copies the value at a path from `prior` into `config`.
///
/// `block` is the schema of the objects at or directly below `config`.
fn restore(config: &mut Value, prior: &Value, path: &[Segment], block: Option<&Block>) {
    let Some((first, rest)) = path.split_first() else { return config.clone_from(prior) };
    // An undeclared map is created, so that it can take the ignored key of the prior value.
    if config.is_null()
        && block.is_none()
        && rest.is_empty()
        && let Segment::Key(key) = first
        && !prior.get(key).is_null()
    {
        *config = Value::Map(BTreeMap::new());
    }
    match (config, first) {
        (Value::Dynamic(own, inner), _) => {
            restore(inner, prior, path, block);
            *own = inner.guessed_type(&Type::String);
        }
        (Value::Map(members), Segment::Key(key)) => {
            let is_member = block.is_some_and(|block| block.has_member(key));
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
        // A named element may have had another position.
        (Value::List(elements) | Value::Set(elements), Segment::Key(name)) => {
            let before = prior.elements().iter().find(|element| is_named(element, name));
            if let Some((element, before)) =
                elements.iter_mut().find(|element| is_named(element, name)).zip(before)
            {
                restore(element, before, rest, block);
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
    object.map_members(|name, member| match nested(block, name) {
        _ if block.attributes.get(name).is_some_and(select) => Value::Null,
        Some(inner) => map_objects(inner, member, &mut |object| without(&inner.block, object, select)),
        None => member.clone(),
    })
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
        (_, Value::Map(_)) => value.map_members(|_, object| one(object)),
        _ => value.clone(),
    }
}
