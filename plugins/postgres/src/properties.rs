//! Declared properties, read strictly.

use crate::failure::{Cause, Failure};
use crate::sql::Name;
use formwork_model::{Json, Path, Secret};
use formwork_plugin::UpdateRequest;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// The current and the desired properties of a create or an update, and those that it removes.
#[derive(Clone)]
pub(crate) struct Change<'a> {
    /// The object's properties, in the declared spelling where that means the same. Null until it has been read.
    pub(crate) current: &'a Json,
    /// The desired properties.
    pub(crate) desired: &'a Json,
    /// Properties that were declared and are no longer.
    removed: BTreeSet<&'a str>,
    /// Whether it only writes the same properties again.
    /// For a create: whether an earlier attempt may have had its effect.
    pub(crate) is_repeat: bool,
    /// Whether it is the create of an undo, which may find the privileges that another of its steps has put back.
    pub(crate) is_undo: bool,
}

impl<'a> Change<'a> {
    /// The change of an update. `patch` is its JSON Patch, which shows the top-level properties that it removes.
    pub(crate) fn new(desired: &'a Json, patch: &'a Json) -> Self {
        let removed = patch.as_array().into_iter().flatten().filter_map(|operation| {
            let path = operation.get("path")?.as_str()?.strip_prefix('/')?;
            let removes = operation.get("op")?.as_str()? == "remove" && !path.contains('/');
            (removes && desired.get(path).is_none()).then_some(path)
        });
        Self {
            current: &Json::Null,
            desired,
            removed: removed.collect(),
            is_repeat: patch.as_array().is_some_and(Vec::is_empty),
            is_undo: false,
        }
    }

    /// The change of a create, which removes nothing.
    pub(crate) fn for_create(desired: &'a Json) -> Self {
        Self::new(desired, &Json::Null)
    }

    /// The same change, of an object that has these properties.
    pub(crate) fn with_current(&self, current: &'a Json) -> Self {
        Self { current, ..self.clone() }
    }

    /// The value to set for a property: the declared one, or the default if its declaration was removed. `None` if it
    /// was never declared, since something else may manage it.
    pub(crate) fn wanted<T>(&self, name: &str, declared: Option<T>, default: T) -> Option<T> {
        declared.or_else(|| self.removed.contains(name).then_some(default))
    }
}

/// The desired properties of an update, without the password unless the patch changes it. No read shows a password, so
/// sending an unchanged one would undo a rotation that the plan cannot report.
pub(crate) fn without_unchanged_password(request: &UpdateRequest) -> Secret<Json> {
    let mut desired = request.desired_properties.expose().clone();
    let is_unchanged = (request.patch_document.expose().as_array())
        .is_some_and(|patch| patch.iter().all(|operation| operation["path"] != "/password"));
    if (is_unchanged || request.kept_paths.contains(&Path::of(["password"])))
        && let Some(members) = desired.as_object_mut()
    {
        members.shift_remove("password");
    }
    Secret::new(desired)
}

/// Reads declared properties; an unknown one is an error.
pub(crate) fn read<T: DeserializeOwned>(properties: &Json) -> Result<T, Failure> {
    serde_path_to_error::deserialize(properties).map_err(|error| {
        let at = error.path().to_string();
        let problem = error.inner().to_string();
        if at == "." {
            return Failure::invalid(problem);
        }
        let is_wrong = WRONG_VALUE.iter().any(|start| problem.starts_with(start));
        Failure::Refused {
            code: formwork_plugin::OperationErrorCode::InvalidRequest,
            message: format!("`{at}`: {problem}"),
            cause: is_wrong.then(|| Cause::WrongValue(path(&at))),
        }
    })
}

/// The beginnings of serde's messages about a value that is present and wrong. Its errors have no code.
const WRONG_VALUE: [&str; 4] = ["invalid type", "invalid value", "unknown variant", "unknown field"];

/// Parses a path such as `columns[0].type`.
fn path(text: &str) -> Path {
    text.split(['.', '[']).fold(Path::root(), |path, part| match part.strip_suffix(']').map(str::parse) {
        Some(Ok(index)) => path.index(index),
        _ => path.key(part),
    })
}

/// A name that comes from an id or from the catalog.
pub(crate) fn parse_name(text: &str) -> Result<Name, Failure> {
    Name::try_from(text.to_owned()).map_err(Failure::invalid)
}

/// A required string property.
pub(crate) fn text<'a>(properties: &'a Json, name: &str) -> Result<&'a str, Failure> {
    let missing = || Failure::invalid(format!("`{name}` must be a string"));
    properties.get(name).and_then(Json::as_str).ok_or_else(missing)
}
