//! The constraints of a parameter's declaration: their own form, and whether the default fits them.

use super::Checker;
use crate::constraint::{Constraints, MOST_PATTERNS, Pattern};
use crate::item::Item;
use formwork_core_model::{ErrorCode, Json, Path};
use std::collections::HashSet;
use std::sync::Arc;

impl Checker<'_> {
    /// Reads a parameter's constraints, and reports those that are malformed or contradict each other.
    pub(super) fn constraints(&mut self, parameter: Item<'_>, path: &Path) -> Constraints {
        let constraints = Constraints {
            allowed_values: self.allowed_values(parameter, path),
            pattern: self.pattern(parameter, path),
            min_length: self.length(parameter, path, "min_length"),
            max_length: self.length(parameter, path, "max_length"),
        };
        if let (Some(least), Some(most), Some(item)) =
            (constraints.min_length, constraints.max_length, parameter.get("min_length"))
            && least > most
        {
            let message = format!("`min_length` is {least}, but `max_length` is {most}");
            self.error(item.span(), ErrorCode::InvalidValue, path.key("min_length"), message);
        }
        constraints
    }

    /// Reads `allowed_values`, which must be a non-empty array of distinct strings.
    fn allowed_values(&mut self, parameter: Item<'_>, path: &Path) -> Vec<Arc<str>> {
        let Some(declared) = parameter.get("allowed_values") else { return Vec::new() };
        let path = path.key("allowed_values");
        let Some(entries) = declared.value.as_array() else {
            let message = "`allowed_values` must be an array of strings";
            self.error(declared.span(), ErrorCode::WrongType, path, message);
            return Vec::new();
        };
        if entries.is_empty() {
            let message = "`allowed_values` must have at least one value";
            self.error(declared.span(), ErrorCode::InvalidValue, path, message);
            return Vec::new();
        }
        let mut seen = HashSet::with_capacity(entries.len());
        let mut values = Vec::with_capacity(entries.len());
        for (index, entry) in declared.elements() {
            let Json::String(text) = entry.value else {
                self.not_a_string(entry, path.index(index), "Each of `allowed_values` must be a string");
                continue;
            };
            if seen.insert(text.as_str()) {
                values.push(text.as_str().into());
            } else {
                let message = "This value is listed twice";
                self.error(entry.span(), ErrorCode::InvalidValue, path.index(index), message);
            }
        }
        values
    }

    /// Compiles `pattern`, and counts it against the template's limit.
    fn pattern(&mut self, parameter: Item<'_>, path: &Path) -> Option<Pattern> {
        let declared = parameter.get("pattern")?;
        let text = self.text(parameter, path, "pattern")?;
        self.patterns += 1;
        let pattern = if self.patterns > MOST_PATTERNS {
            Err(format!("A template can have at most {MOST_PATTERNS} patterns"))
        } else {
            Pattern::new(&text).map_err(|why| format!("`pattern` is not a usable regular expression: {why}"))
        };
        let report = |message: String| {
            self.error(declared.span(), ErrorCode::InvalidValue, path.key("pattern"), message);
        };
        pattern.map_err(report).ok()
    }

    /// Reads `min_length` or `max_length`.
    fn length(&mut self, parameter: Item<'_>, path: &Path, key: &'static str) -> Option<u64> {
        let declared = parameter.get(key)?;
        let length = declared.value.as_u64();
        if length.is_none() {
            let message = format!("`{key}` must be a whole number, 0 or more");
            let code =
                if declared.value.is_number() { ErrorCode::InvalidValue } else { ErrorCode::WrongType };
            self.error(declared.span(), code, path.key(key), message);
        }
        length
    }

    /// Reports the constraints that a default violates. No message quotes the default, which may be secret.
    pub(super) fn check_default(
        &mut self,
        name: &str,
        default: Item<'_>,
        constraints: &Constraints,
        no_echo: bool,
        path: &Path,
    ) {
        let Json::String(text) = default.value else { return };
        for violation in constraints.violations(text, no_echo) {
            let message = format!("The default of parameter '{name}' {violation}");
            self.error(default.span(), ErrorCode::InvalidValue, path.key("default"), message);
        }
    }
}
