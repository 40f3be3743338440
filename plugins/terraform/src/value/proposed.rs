//! The proposed state that a plan call needs: the configuration, with computed values from the prior state.

use super::{Value, nested};
use crate::schema::{Attribute, AttributeKind, Block, NestedBlock, Nesting};

/// The configuration, in which each computed attribute that is not set has its prior value.
pub(crate) fn proposed(block: &Block, prior: &Value, config: &Value) -> Value {
    if !matches!(config.plain(), Value::Map(_)) {
        return config.clone();
    }
    config.map_members(|name, configured| {
        let prior = prior.get(name);
        let attribute = block.attributes.get(name);
        match (attribute, nested(block, name)) {
            (Some(attribute), _) if attribute.write_only => Value::Null,
            (Some(attribute), _) if attribute.computed && configured.is_null() => {
                if was_configured(attribute, prior) { Value::Null } else { prior.clone() }
            }
            (_, Some(nested)) => proposed_objects(nested, prior, configured),
            _ => configured.clone(),
        }
    })
}

/// Whether the prior value of an optional nested attribute has a part that only a configuration can have set. Leaving the
/// attribute out then removes it.
fn was_configured(attribute: &Attribute, prior: &Value) -> bool {
    match &attribute.kind {
        AttributeKind::Nested(nested) if attribute.optional => has_configured_part(nested, prior),
        _ => false,
    }
}

/// Whether nested objects have a value, at any depth, in an attribute that is not computed.
fn has_configured_part(objects: &NestedBlock, value: &Value) -> bool {
    let mut members = value.objects(objects.nesting).into_iter().flat_map(Value::members);
    members.any(|(name, member)| {
        let is_computed = objects.block.attributes.get(name).is_some_and(|attribute| attribute.computed);
        !member.is_null()
            && (!is_computed
                || nested(&objects.block, name).is_some_and(|inner| has_configured_part(inner, member)))
    })
}

/// [`proposed`] for each object of a nested block or attribute. Each is paired with a prior one: by position in a list,
/// by key in a map, and by its configured values in a set.
fn proposed_objects(nested: &NestedBlock, prior: &Value, config: &Value) -> Value {
    let block = &nested.block;
    match (nested.nesting, config.plain()) {
        (Nesting::Single | Nesting::Group, _) => proposed(block, prior, config),
        (_, Value::List(elements)) => Value::List(
            elements
                .iter()
                .enumerate()
                .map(|(index, element)| proposed(block, prior.at(index), element))
                .collect(),
        ),
        (_, Value::Map(_)) => config.map_members(|key, element| proposed(block, prior.get(key), element)),
        (_, Value::Set(elements)) => {
            let mut unused: Vec<&Value> = prior.elements().iter().collect();
            let paired = elements.iter().map(|element| {
                let partner = unused.iter().position(|candidate| could_come_from(block, candidate, element));
                proposed(block, partner.map_or(&Value::Null, |index| unused.remove(index)), element)
            });
            Value::set(paired.collect())
        }
        _ => config.clone(),
    }
}

/// Whether a prior object differs from a configured one only in computed attributes that the configuration leaves null.
fn could_come_from(block: &Block, prior: &Value, config: &Value) -> bool {
    if !matches!((prior.plain(), config.plain()), (Value::Map(_), Value::Map(_))) {
        return prior == config;
    }
    config.members().all(|(name, configured)| {
        let prior = prior.get(name);
        let is_computed = block.attributes.get(name).is_some_and(|attribute| attribute.computed);
        if prior == configured || is_computed && configured.is_null() {
            return true;
        }
        let Some(nested) = nested(block, name) else { return false };
        let matches = |prior, configured| could_come_from(&nested.block, prior, configured);
        match (nested.nesting, prior.plain(), configured.plain()) {
            (Nesting::Single | Nesting::Group, ..) => matches(prior, configured),
            (Nesting::List, Value::List(old), Value::List(new)) => {
                old.len() == new.len() && old.iter().zip(new).all(|(old, new)| matches(old, new))
            }
            (Nesting::Map, Value::Map(old), Value::Map(new)) => {
                old.keys().eq(new.keys())
                    && old.values().zip(new.values()).all(|(old, new)| matches(old, new))
            }
            _ => false,
        }
    })
}
