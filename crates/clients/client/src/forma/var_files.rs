//! The values of a forma's properties or a template's parameters, from the environment and from `--var-file`.
//!
//! A later source replaces a variable's whole value. The values may be secrets, so errors and warnings name only
//! variables and lines.
//!
//! The environment variables that a confinement hides from an evaluation are called withheld.

use super::properties::Parameter;
use super::var_formats::{self, Lines, NUMBER, SPELLING};
use crate::context::{Context, Notice};
use crate::error::{FileError, LoadError, UsageError};
use crate::settings::{Assignment, environment};
use formwork_core_model::{Path as ValuePath, SourceFile, SourceRange, Suggest};
use indexmap::IndexMap;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// The start of the name of an environment variable that sets an input variable.
pub(super) const PREFIX: &str = "FORMWORK_VAR_";

/// The variables of several sources.
pub struct Variables<'a> {
    /// The names that the forma or the template declares.
    declared: Vec<String>,
    found: IndexMap<String, GivenValue<'a>>,
    /// The environment variables that a confinement hides and no file overrides, by the names that they would set.
    withheld: IndexMap<String, String>,
}

/// A variable's value, and where it is from.
pub(super) struct GivenValue<'a> {
    /// `None` for the environment.
    pub(super) file: Option<&'a Path>,
    /// The variable's name as its source spells it.
    pub(super) key: String,
    lines: Lines,
    value: Value,
    /// Whether the source has only strings, so that a list or an object is written inside one.
    pub(super) is_text: bool,
}

impl GivenValue<'_> {
    /// The position of a part of the value in its file.
    pub(super) fn place(&self, within: &ValuePath) -> Option<SourceRange> {
        self.lines.place(self.file?, &self.key, within)
    }

    /// The value as text; `None` for a list or an object. A decimal number keeps its spelling. So does a number in any
    /// other notation if `is_string`, which says that the property is a string.
    fn scalar(&self, is_string: bool) -> Option<String> {
        match &self.value {
            Value::String(text) => Some(text.clone()),
            Value::Bool(_) | Value::Number(_) => Some(self.value.to_string()),
            value => {
                let number = value.get(NUMBER)?;
                let written = value[SPELLING].as_str()?;
                Some(if is_string || written.parse::<f64>().is_ok() {
                    written.to_owned()
                } else {
                    number.to_string()
                })
            }
        }
    }

    /// The text that `@formae` reads for a property; `None` if the property is a scalar and the value is not.
    fn text_for(&self, parameter: Option<&Parameter>) -> Option<String> {
        // Some programs write every number with a point.
        let whole = self.value[NUMBER].as_f64().filter(|number| number.fract() == 0.0 && number.abs() < 9e15);
        if let Some(whole) = whole
            && parameter.is_some_and(|parameter| parameter.type_name == "Int")
        {
            return Some(whole.to_string());
        }
        match (parameter.filter(|parameter| !parameter.is_scalar()), &self.value) {
            (None, _) => self.scalar(parameter.is_some_and(|parameter| parameter.type_name == "String")),
            (Some(_), Value::String(text)) if self.is_text => Some(as_data(text)),
            (Some(_), value) => Some(value.to_string()),
        }
    }
}

/// The text of a property that is not a scalar, with a list or an object in any syntax converted to JSON.
fn as_data(text: &str) -> String {
    var_formats::collection(text).map_or_else(|| text.to_owned(), |value| value.to_string())
}

impl<'a> Variables<'a> {
    /// Reads a template's parameters from the environment and then from the files. A key may be spelt in another style
    /// than its declared name.
    ///
    /// # Errors
    /// A file cannot be read, sets a name twice, or sets a declared name to a list or an object.
    pub fn read(context: &Context, paths: &'a [PathBuf], declared: Vec<String>) -> Result<Self, LoadError> {
        let variables = Self::from_environment(context, declared)?.with_files(context, paths)?;
        variables.check_scalars(|name| variables.is_declared(name))?;
        Ok(variables)
    }

    /// Whether the environment sets any variable.
    pub fn are_in_environment() -> bool {
        environment::all().any(|(name, _)| name.as_encoded_bytes().starts_with(PREFIX.as_bytes()))
    }

    /// No variables.
    pub(super) fn new(declared: Vec<String>) -> Self {
        Self { declared, found: IndexMap::new(), withheld: IndexMap::new() }
    }

    /// The variables that the environment sets.
    pub(super) fn from_environment(context: &Context, declared: Vec<String>) -> Result<Self, UsageError> {
        let mut variables = Self::new(declared);
        let readable = crate::pkl::confined::variables(context);
        // Record the variables that a confinement hides, for `check_none_withheld`. A preview ignores them.
        for key in environment::texts()
            .into_keys()
            .filter(|key| !readable.contains_key(key) && !context.is_preview())
        {
            let Some(own) = key.strip_prefix(PREFIX) else { continue };
            let name = declared_name(own, &variables.declared).unwrap_or(own).to_owned();
            variables.withheld.insert(name, key);
        }
        for (key, text) in readable {
            let Some(own) = key.strip_prefix(PREFIX) else { continue };
            let name = declared_name(own, &variables.declared).unwrap_or(own).to_owned();
            let given = GivenValue {
                file: None,
                key: key.clone(),
                lines: Lines::Unknown,
                value: text.into(),
                is_text: true,
            };
            if let Some(other) = variables.found.insert(name.clone(), given) {
                return Err(UsageError::VariableTwice { name, keys: [other.key, key] });
            }
        }
        Ok(variables)
    }

    /// Adds the variables of files; later ones override earlier ones.
    pub(super) fn with_files(self, context: &Context, paths: &'a [PathBuf]) -> Result<Self, LoadError> {
        self.with_drafts(context, paths, &[])
    }

    /// Like [`Self::with_files`], with `drafts` in place of the files that have their names.
    pub(super) fn with_drafts(
        mut self,
        context: &Context,
        paths: &'a [PathBuf],
        drafts: &[SourceFile],
    ) -> Result<Self, LoadError> {
        // A clone lacks the file with the secrets, which is not committed.
        let has_dummy_values =
            context.confinement.as_ref().is_some_and(|confinement| confinement.has_dummy_values);
        for path in paths.iter().filter(|path| !has_dummy_values || path.exists()) {
            let draft = drafts.iter().find(|draft| Path::new(&*draft.name) == path);
            let var_formats::VarFile { members, is_text, lines } = var_formats::read(context, path, draft)?;
            let mut keys = IndexMap::new();
            for (key, value) in members {
                let name = declared_name(&key, &self.declared).unwrap_or(&key).to_owned();
                if let Some(other) = keys.insert(name.clone(), key.clone()) {
                    let problem = format!("`{other}` and `{key}` both set `{name}`; remove one");
                    return Err(FileError::invalid(path, problem).into());
                }
                self.withheld.shift_remove(&name);
                if value.is_null() {
                    // `null` unsets a value from an earlier source.
                    self.found.shift_remove(&name);
                } else {
                    self.found.insert(
                        name,
                        GivenValue { file: Some(path), key, lines: lines.clone(), value, is_text },
                    );
                }
            }
        }
        Ok(self)
    }

    /// Checks that a confinement hides no value that the source would get without it. `flags` override the environment.
    ///
    /// # Errors
    /// A variable that is declared or was read would silently get its default.
    pub fn check_none_withheld(
        &self,
        flags: &[Assignment],
        was_read: impl Fn(&str) -> bool,
    ) -> Result<(), LoadError> {
        let is_used = |name: &str| {
            (self.is_declared(name) || was_read(name)) && flags.iter().all(|flag| flag.name != name)
        };
        let lost = self.withheld.iter().find(|(name, _)| is_used(name));
        lost.map_or(Ok(()), |(_, key)| Err(UsageError::VariableWithheld { key: key.clone() }.into()))
    }

    /// Fails if a variable for which `is_scalar` holds is a list or an object.
    fn check_scalars(&self, is_scalar: impl Fn(&str) -> bool) -> Result<(), FileError> {
        let wrong = self.found.iter().find(|(name, given)| is_scalar(name) && given.scalar(false).is_none());
        let Some((_, given)) = wrong else { return Ok(()) };
        let line = given.place(&ValuePath::root()).map_or_default(|place| format!("line {}: ", place.line));
        let problem = format!("{line}`{}` must be a string, a number or a Boolean", given.key);
        Err(FileError::invalid(given.file.unwrap_or(Path::new("")), problem))
    }

    /// The external properties of a forma: these variables, and then `flags`, which override them.
    pub(super) fn assignments(
        &self,
        declared: &[Parameter],
        flags: &[Assignment],
    ) -> Result<Vec<Assignment>, FileError> {
        let parameter = |name: &str| declared.iter().find(|parameter| parameter.flag == name);
        let is_overridden = |name: &str| flags.iter().any(|flag| flag.name == name);
        self.check_scalars(|name| !is_overridden(name) && parameter(name).is_some_and(Parameter::is_scalar))?;
        let own = self.found.iter().filter(|(name, _)| !is_overridden(name)).filter_map(|(name, given)| {
            Some(Assignment { name: name.clone(), value: Some(given.text_for(parameter(name))?) })
        });
        let flags =
            flags.iter().map(|flag| match parameter(&flag.name).filter(|parameter| !parameter.is_scalar()) {
                Some(_) => Assignment { name: flag.name.clone(), value: flag.value.as_deref().map(as_data) },
                None => flag.clone(),
            });
        Ok(own.chain(flags).collect())
    }

    /// Each variable with its name.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &GivenValue<'a>)> {
        self.found.iter().map(|(name, given)| (name.as_str(), given))
    }

    /// The names and values of the variables that are strings, numbers or Booleans.
    pub fn values(&self) -> impl Iterator<Item = (&str, String)> {
        self.iter().filter_map(|(name, given)| Some((name, given.scalar(false)?)))
    }

    /// Counts more names as declared.
    pub(super) fn declare(&mut self, names: impl Iterator<Item = String>) {
        self.declared.extend(names);
    }

    /// Whether the forma or the template declares this name.
    pub fn is_declared(&self, name: &str) -> bool {
        self.declared.iter().any(|declared| declared == name)
    }

    /// The error for a variable of a file whose name is a typo for a declared one that gets no value. Any other unused name
    /// may be meant for another forma or template.
    pub(super) fn misspelt(&self, name: &str, flags: &[Assignment]) -> Option<UsageError> {
        let given = self.found.get(name).filter(|_| !self.is_declared(name))?;
        let has_value = |own: &str| self.found.contains_key(own) || flags.iter().any(|flag| flag.name == own);
        let meant = Suggest::default()
            .nearest(name, self.declared.iter().map(String::as_str))
            .filter(|meant| Suggest::is_typo(name, meant) && !has_value(meant))?;
        let path = given.file?.to_owned();
        Some(UsageError::MisspeltVariable { name: name.to_owned(), meant: meant.to_owned(), path })
    }

    /// Checks that no variable would take its default because of a typo in a file.
    ///
    /// # Errors
    /// A name that was not read is one letter away from such a variable.
    pub fn check_spelling(
        &self,
        flags: &[Assignment],
        was_read: impl Fn(&str) -> bool,
    ) -> Result<(), LoadError> {
        let error =
            self.found.keys().filter(|name| !was_read(name)).find_map(|name| self.misspelt(name, flags));
        error.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Warns of the variables of files that are neither declared nor read. They are not errors, since several formae or
    /// templates may share a file. Environment variables apply to all of them, and are never reported.
    pub fn warn_of_unused(&self, context: &Context, reason: &str, was_read: impl Fn(&str) -> bool) {
        self.warn(context, reason, &was_read, true);
    }

    /// Like [`Self::warn_of_unused`], but leaves out an unread name unless it is near a declared one.
    pub(super) fn warn_of_misspelt(&self, context: &Context, reason: &str, was_read: impl Fn(&str) -> bool) {
        self.warn(context, reason, &was_read, false);
    }

    fn warn(&self, context: &Context, reason: &str, was_read: &dyn Fn(&str) -> bool, knows_all_reads: bool) {
        for (name, given) in self.iter() {
            let Some(file) = given.file else { continue };
            if self.is_declared(name) || given.scalar(false).is_some() && was_read(name) {
                continue;
            }
            let reason = if was_read(name) { "it is not a string, a number or a Boolean" } else { reason };
            let near = Suggest::default().nearest(name, self.declared.iter().map(String::as_str));
            if knows_all_reads || near.is_some() || was_read(name) {
                context.notify(Notice::IgnoredVariable { name, file, reason, near });
            }
        }
    }
}

/// The declared name that a key means: itself, or the only one that differs in nothing but case, `_` and `-`.
pub(super) fn declared_name<'d>(key: &str, declared: &'d [String]) -> Option<&'d str> {
    let plain = |name: &str| name.replace(['_', '-'], "").to_lowercase();
    let similar: Vec<&String> = declared.iter().filter(|name| plain(name) == plain(key)).collect();
    match similar[..] {
        [only] => Some(only.as_str()),
        _ => similar.into_iter().map(String::as_str).find(|name| *name == key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_be_spelt_in_the_style_of_its_file() {
        let declared = ["appName", "db-host", "dbHost"].map(str::to_owned);
        for key in ["appName", "app_name", "APP_NAME", "app-name"] {
            assert_eq!(declared_name(key, &declared), Some("appName"), "{key}");
        }
        assert_eq!(declared_name("dbHost", &declared), Some("dbHost"));
        assert_eq!(declared_name("DB_HOST", &declared), None, "it could mean either");
    }
}
