//! `ignoreChanges`: paths whose prior value replaces the declared one. Formwork leaves this to the bridge, which alone has
//! an object's whole state.

use super::{Value, nested};
use crate::schema::{Attribute, Block, NestedBlock, Nesting};
use formwork_model::{PathPattern, Segment, Selector, Suggest};

/// The paths that a declaration ignores, with the provider's names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ignored {
    all: bool,
    paths: Vec<Vec<Selector>>,
}

impl Ignored {
    /// Adds a path such as `tags.Owner`, `tags["a.b"]` or `healthCheck.path`. The error says what is wrong with it.
    pub(crate) fn add(&mut self, block: &Block, text: &str) -> Result<(), String> {
        let pattern = text.parse::<PathPattern>().map_err(|problem| problem.to_string())?;
        if pattern.selectors().is_empty() || text == PathPattern::ALL && member_name(block, text).is_none() {
            self.all = true;
        } else {
            self.paths.push(resolve(block, pattern.selectors())?);
        }
        Ok(())
    }

    /// The ignored paths in a value, without wildcards.
    fn paths_in(&self, value: &Value) -> Vec<Vec<Segment>> {
        let mut found = Vec::new();
        for path in &self.paths {
            expand(path, value, &mut Vec::new(), &mut found);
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
            for path in &self.paths_in(&config) {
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
        for path in &self.paths_in(planned) {
            restore(planned, prior, path, Some(block));
        }
    }
}

/// The paths that selectors lead to in a value.
fn expand(selectors: &[Selector], value: &Value, path: &mut Vec<Segment>, found: &mut Vec<Vec<Segment>>) {
    let Some((first, rest)) = selectors.split_first() else { return found.push(path.clone()) };
    let elements = || value.elements().iter().enumerate();
    let steps: Vec<(Segment, &Value)> = match first {
        Selector::Index(index) => vec![(Segment::Index(*index), value.at(*index))],
        Selector::Key(name) if !value.elements().is_empty() => {
            let named = value.elements().iter().find(|it| is_named(it, name));
            named.map(|it| (Segment::Key(name.clone()), it)).into_iter().collect()
        }
        Selector::Name(name) | Selector::Key(name) => vec![(Segment::Key(name.clone()), value.get(name))],
        Selector::Each => {
            let members = value.members().map(|(name, it)| (Segment::Key(name.as_str().into()), it));
            members.chain(elements().map(|(index, it)| (Segment::Index(index), it))).collect()
        }
    };
    for (segment, within) in steps {
        path.push(segment);
        expand(rest, within, path, found);
        path.pop();
    }
}

fn is_named(element: &Value, name: &str) -> bool {
    matches!(element.get("name").plain(), Value::String(own) if **own == *name)
}

/// The member that the provider's name, or its spelling in Pkl, refers to.
fn member_name<'b>(block: &'b Block, written: &str) -> Option<&'b String> {
    let squeezed = |name: &str| name.replace('_', "").to_ascii_lowercase();
    let names = || block.attributes.keys().chain(block.blocks.keys());
    names().find(|name| *name == written).or_else(|| names().find(|name| squeezed(name) == squeezed(written)))
}

/// Translates names, and adds the index that a block of at most one element has in the provider's value.
fn resolve(block: &Block, selectors: &[Selector]) -> Result<Vec<Selector>, String> {
    let Some((first, rest)) = selectors.split_first() else { return Ok(Vec::new()) };
    let (Selector::Name(written) | Selector::Key(written)) = first else {
        return Err("has an index where a name is expected".to_owned());
    };
    let name = member_name(block, written).ok_or_else(|| {
        let names = block.attributes.keys().chain(block.blocks.keys()).map(String::as_str);
        let hint =
            Suggest::default().hint(written, names).map(|hint| format!("; {hint}")).unwrap_or_default();
        format!("names `{written}`, which is not an attribute{hint}")
    })?;
    let mut path = vec![Selector::Name(name.as_str().into())];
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
        (Nesting::Map, element) | (_, element @ (Selector::Index(_) | Selector::Each)) => {
            (Some(element.clone()), &rest[1..])
        }
        _ if inner.is_one_object() => (Some(Selector::Index(0)), rest),
        (_, element @ Selector::Key(_)) => (Some(element.clone()), &rest[1..]),
        (_, Selector::Name(_)) => (Some(Selector::Each), rest),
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
        // A named element may have had another position.
        (Value::List(elements) | Value::Set(elements), Segment::Key(name)) => {
            let before = prior.elements().iter().find(|it| is_named(it, name));
            if let Some((element, before)) = elements.iter_mut().find(|it| is_named(it, name)).zip(before) {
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
