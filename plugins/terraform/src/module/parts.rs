//! Splits a planned value into its innermost parts, so that one that is unknown or secret does not hide the others.

use super::changes::{has_any_mark, keys};
use super::stored::contains_secret;
use crate::json::is_blank;
use crate::secrets::Secrets;
use formwork_model::{Json, Path};
use formwork_plugin::PropertyChange;

/// A part of a value.
#[derive(Clone)]
pub(super) struct Part {
    pub(super) path: Path,
    /// `None` if it is unknown or secret.
    pub(super) value: Option<Json>,
    pub(super) is_secret: bool,
}

impl Part {
    pub(super) fn known(path: Path, value: Json) -> Self {
        Self { path, value: Some(value), is_secret: false }
    }

    pub(super) fn secret(path: Path) -> Self {
        Self { path, value: None, is_secret: true }
    }

    /// The part as it is reported to the host.
    pub(super) fn shown(&self) -> PropertyChange {
        let path = self.path.clone();
        match &self.value {
            None if self.is_secret => PropertyChange::new(path, None, None).into_secret(),
            None => PropertyChange::unknown(path, None),
            Some(value) => PropertyChange::new(path, None, Some(value.clone())),
        }
    }
}

/// A planned value with the program's marks.
#[derive(Clone, Copy)]
pub(super) struct MarkedValue<'a> {
    pub(super) value: &'a Json,
    pub(super) unknown: &'a Json,
    pub(super) sensitive: &'a Json,
    pub(super) secrets: &'a Secrets,
    /// Whether null and empty members are parts too. Beside an old value they would otherwise look removed.
    pub(super) keeps_blanks: bool,
}

impl MarkedValue<'_> {
    /// The value at a key or an index.
    pub(super) fn below<I: serde_json::value::Index + Copy>(self, index: I) -> Self {
        Self {
            value: &self.value[index],
            unknown: &self.unknown[index],
            sensitive: &self.sensitive[index],
            ..self
        }
    }

    /// Whether it is worth showing as the member of an object.
    pub(super) fn is_set(self) -> bool {
        self.keeps_blanks || !is_blank(self.value) || has_any_mark(self.unknown)
    }

    /// Adds its parts. Set in their order, they give the value.
    pub(super) fn split(self, path: Path, parts: &mut Vec<Part>) {
        let names = keys([self.value, self.unknown]);
        let is_secret = *self.sensitive == true
            || self.value.is_string() && contains_secret(self.secrets, self.value)
            || names.iter().any(|name| self.secrets.occur_in(name));
        if is_secret || *self.unknown == true {
            return parts.push(Part { path, value: None, is_secret });
        }
        let count = parts.len();
        for name in names.into_iter().filter(|name| self.below(*name).is_set()) {
            self.below(name).split(path.key(name), parts);
        }
        for index in 0..self.value.as_array().map_or(0, Vec::len) {
            self.below(index).split(path.index(index), parts);
        }
        if parts.len() == count {
            parts.push(Part::known(path, self.value.clone()));
        }
    }
}
