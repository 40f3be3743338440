//! Declared values that a plugin accepts, and that its object then lacks.
//!
//! Only a whole property that is missing counts. A value that comes back in another form may only be respelt.

use super::IgnoredChanges;
use super::additive::property_of;
use super::omitted::has_value;
use super::rule::is_private;
use formwork_core_model::{Json, Object, Path, Schema, Step, Stored, digests_in};
use std::sync::Arc;

/// The properties that were sent and that a response lacks, apart from those that are empty or that reads may leave out.
pub fn missing_properties(schema: &Schema, sent: &Stored, response: &Stored) -> Vec<Arc<str>> {
    let missing = schema.properties.iter().filter(|(name, property)| {
        let within = property.within.as_deref();
        property_of(response, name).is_none_or(|value| value == Stored::Plain(Json::Null))
            && has_value(sent, name, within)
            && !is_private(&property.hint)
            && !within.is_some_and(|within| within.has(&is_private))
            && property_of(sent, name).is_some_and(|value| digests_in(&value).next().is_none())
    });
    missing.map(|(name, _)| Arc::clone(name)).collect()
}

/// The message for the [dropped](Object::dropped) properties that a step declares and does not ignore, if there are any.
pub fn dropped_message(step: &Step, object: &Object) -> Option<String> {
    let ignored = || IgnoredChanges::from_metadata(&step.metadata).map(|own| own.paths_in(&object.sent));
    let is_wanted = |path: &Path| {
        // A step without a change has no properties. The row has them, also after one was removed without a write.
        step.after.as_ref().map_or_else(|| object.sent.at(path).is_some(), |after| after.at(path).is_some())
            && !ignored().is_some_and(|paths| paths.contains(path))
    };
    let paths = object.dropped.iter().map(|name| Path::of([name])).filter(is_wanted);
    let names: Vec<String> = paths.map(|path| path.to_string()).collect();
    let names = Some(names.join("`, `")).filter(|names| !names.is_empty())?;
    Some(format!(
        "The plugin reported success, but `{}` lacks the declared `{names}`. Remove that, or add it to `ignoreChanges`.",
        step.label
    ))
}
