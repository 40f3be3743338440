//! Explains a resource or a reference that is used where another kind of value is needed.

use super::hinted;
use super::members::{contains, list};
use crate::lower::Walk;
use crate::lower::classes::Meaning;
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, Span};
use pkl_core::{Detail, DetailedError, Handle, View};

const NOT_YET: &str = "a reference has its value only during the apply: use the value that the forma declares, \
     without `.res`\na data source or another stack's outputs can be read earlier, with `@formae/lookup.pkl`";

impl Walk<'_, '_, '_> {
    /// Explains an error about the type of a value.
    pub(super) fn misused_value(&mut self, error: &DetailedError) -> Option<DetailedError> {
        let hint = match error.detail()? {
            Detail::WrongType { expected, actual } => self.mismatch(expected, actual)?,
            Detail::WrongKeyType { actual } => self.mismatch("Int", actual)?,
            Detail::NotIterable { actual } if self.is_reference(actual) => NOT_YET.to_owned(),
            Detail::WrongOperands { operator, operands }
                if operands.iter().any(|class| self.is_reference(class)) =>
            {
                match &**operator {
                    "+" => r#"to join strings, write `formae.embed("\(NAME.res.PROPERTY) and more")`"#,
                    "[]" => "write `.at(…)` in place of `[…]`",
                    _ => NOT_YET,
                }
                .to_owned()
            }
            _ => return None,
        };
        Some(hinted(error, &hint))
    }

    fn is_reference(&mut self, class: &str) -> bool {
        matches!(self.role_named(class), Some(Meaning::Reference | Meaning::Embedded))
    }

    fn mismatch(&mut self, wanted: &str, given: &str) -> Option<String> {
        let takes_reference = wanted.contains(".Resolvable") || wanted.contains("#Resolvable");
        match self.role_named(given)? {
            Meaning::Resource if takes_reference => {
                let class = self.session.class_named(given)?;
                let resource = self.session.blank(class);
                let reference = self.session.probe_property(resource, "res").ok()?;
                let offered = self.referable(reference);
                if contains(&offered, "secretValue") {
                    return Some(format!("for its secret, add `.res.{}`", self.secret_of(reference)));
                }
                Some(format!("add `.res` and the property to refer to\n{}", list("`.res` has", &offered)))
            }
            Meaning::Reference if ["Boolean", "String", "Int", "Number"].contains(&wanted) => {
                Some(NOT_YET.to_owned())
            }
            _ => None,
        }
    }

    /// Warns of a secret property that is set to a whole resource, and so gets the resource's id.
    pub(in crate::lower) fn check_secret(&mut self, value: Handle, span: Span) {
        if !matches!(self.role_of(value), Some(Meaning::Reference)) {
            return;
        }
        let is_null = |name| matches!(self.optional(value, name), Ok(View::Null));
        if ["label", "property"].map(is_null) != [false, true] {
            return;
        }
        let hint = if self.session.has_property(value, "secretValue") {
            format!("for its secret, add `.{}`", self.secret_of(value))
        } else {
            "add the property that holds the secret after `.res`".to_owned()
        };
        let message = "This secret is set to the id of a resource";
        let warning = Diagnostic::warning(DiagnosticCode::InvalidValue, Path::root(), message);
        self.push(warning.at(self.place(span)).hint(hint));
    }
}
