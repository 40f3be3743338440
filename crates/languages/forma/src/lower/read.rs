//! Reads the properties of `@formae`'s objects as Rust values.

use super::Stop;
use pkl_core::{DetailedSession, Handle, View, from_tree};
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// Reads a value that must be a string.
pub(super) fn text(session: &mut DetailedSession<'_, '_>, value: Handle) -> Result<Arc<str>, Stop> {
    string(session.view(value)?).ok_or_else(|| Stop::unexpected("a string"))
}

/// The text of a string; `None` for any other value.
pub(super) fn string(view: View) -> Option<Arc<str>> {
    if let View::String(text) = view { Some(text) } else { None }
}

/// Evaluates a property that must exist.
pub(super) fn view_at(
    session: &mut DetailedSession<'_, '_>,
    object: Handle,
    name: &str,
) -> Result<View, Stop> {
    let value = session.property(object, name)?;
    Ok(session.view(value)?)
}

/// Reads a property that must be a string.
pub(super) fn text_at(
    session: &mut DetailedSession<'_, '_>,
    object: Handle,
    name: &str,
) -> Result<Arc<str>, Stop> {
    let value = session.property(object, name)?;
    text(session, value)
}

/// Whether a property is `true`.
pub(super) fn flag_at(
    session: &mut DetailedSession<'_, '_>,
    object: Handle,
    name: &str,
) -> Result<bool, Stop> {
    Ok(matches!(view_at(session, object, name)?, View::Bool(true)))
}

/// Deserialises a value. `what` names it if it has another shape.
pub(super) fn exported<T: DeserializeOwned>(
    session: &mut DetailedSession<'_, '_>,
    value: Handle,
    what: &'static str,
) -> Result<T, Stop> {
    from_tree(&session.export(value)?)
        .map_err(|source| Stop::Refused(super::FormaError::Vocabulary { what, source: Some(source) }))
}
