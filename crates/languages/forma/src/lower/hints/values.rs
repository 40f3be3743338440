//! Explains a resource or a reference that is used where another kind of value is needed.

use super::conversions::is_listed;
use super::members::{contains, list};
use super::{code_at, hinted, is_path, value_place};
use crate::lower::Walk;
use crate::lower::classes::ClassRole;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_core::{Detail, DetailedError, Handle, View};

const LOOKUP: &str =
    "a data source or another stack's outputs can be read earlier, with `@formae/lookup.pkl`";

impl Walk<'_, '_, '_> {
    /// Explains an error about the type of a value.
    pub(super) fn misused_value(&mut self, error: &DetailedError) -> Option<DetailedError> {
        let hint = match error.detail()? {
            Detail::WrongType { expected, actual } if is_listed(expected) => {
                let module = value_place(error).and_then(|place| self.module_for_class(error, place, None));
                return module.or_else(|| Some(hinted(error, &self.listed_object(error, actual)?)));
            }
            Detail::WrongType { expected, actual } => self.mismatch(error, expected, actual)?,
            Detail::WrongKeyType { actual } => self.mismatch(error, "Int", actual)?,
            Detail::NotIterable { actual } if self.is_reference(actual) => {
                self.unresolved_reference_hint(error, actual)
            }
            Detail::NotIterable { actual } => self.listed_object(error, actual)?,
            Detail::WrongOperands { operator, operands } => {
                let class = operands.iter().find(|class| self.is_reference(class))?;
                match &**operator {
                    "+" => {
                        r#"to join strings, write `formae.embed("\(NAME.res.PROPERTY) and more")`"#.to_owned()
                    }
                    "[]" => "write `.at(…)` in place of `[…]`".to_owned(),
                    _ => self.unresolved_reference_hint(error, class),
                }
            }
            _ => return None,
        };
        Some(hinted(error, &hint))
    }

    /// Whether the class of this name is a reference, or a string with embedded references.
    fn is_reference(&mut self, class: &str) -> bool {
        matches!(self.role_named(class), Some(ClassRole::Reference | ClassRole::Embedded))
    }

    /// The hint for a reference of the class `given` where Pkl needs the value itself.
    fn unresolved_reference_hint(&mut self, error: &DetailedError, given: &str) -> String {
        let mut codes = error.trace.iter().map(|frame| code_at(&frame.place)).filter(|code| is_path(code));
        let name = codes.find_map(|code| Some(code.split_once(".res.")?.1.to_owned()));
        let resource = given.strip_suffix("Resolvable").and_then(|class| self.session.class_named(class));
        // Without `.res`, such a name would get the hint to add it again.
        let hint = match (name, resource) {
            (Some(name), Some(resource)) if !contains(&self.session.property_names(resource), &name) => format!(
                "only the provider knows `{name}`, during the apply, so it cannot be used here: use a value that the forma declares"
            ),
            _ => "a reference has its value only during the apply: use the value that the forma declares, without `.res`"
                .to_owned(),
        };
        format!("{hint}\n{LOOKUP}")
    }

    /// The hint for a resource, reference or secret of the class `given`, where the type `wanted` is declared.
    fn mismatch(&mut self, error: &DetailedError, wanted: &str, given: &str) -> Option<String> {
        let takes_reference = wanted.contains(".Resolvable") || wanted.contains("#Resolvable");
        let role = self.role_named(given)?;
        let addition = if matches!(role, ClassRole::Value) { "formae.Value" } else { "formae.Resolvable" };
        // If the type is the author's own, it can be changed to accept the value.
        let widened = self.widened(error, wanted, addition);
        match role {
            ClassRole::Reference | ClassRole::Embedded if widened.is_some() => {
                Some(format!("to accept a reference, {}", widened?))
            }
            ClassRole::Value => Some(format!("to accept a secret, {}", widened?)),
            ClassRole::Resource if takes_reference || widened.is_some() => {
                let class = self.session.class_named(given)?;
                let resource = self.session.blank(class);
                let reference = self.session.probe_property(resource, "res").ok()?;
                let offered = self.referable(reference);
                if contains(&offered, "secretValue") {
                    return Some(format!("for its secret, add `.res.{}`", self.secret_of(reference)));
                }
                Some(format!("add `.res` and the property to refer to\n{}", list("`.res` has", &offered)))
            }
            ClassRole::Reference if ["Boolean", "String", "Int", "Number"].contains(&wanted) => {
                Some(self.unresolved_reference_hint(error, given))
            }
            ClassRole::Embedded if wanted == "String" => Some(format!(
                "this must be known before the apply: build it from values that the forma declares, without `.res` \
                 and `formae.embed`\n{LOOKUP}"
            )),
            _ => None,
        }
    }

    /// Warns of a secret property that is set to a whole resource, and so gets the resource's id.
    pub(in crate::lower) fn check_secret(&mut self, value: Handle, span: Span) {
        if !matches!(self.role_of(value), Some(ClassRole::Reference)) {
            return;
        }
        let is_null = |name| matches!(self.optional(value, name), Ok(View::Null));
        // A reference with a label and no property stands for the resource's id.
        if ["label", "property"].map(is_null) != [false, true] {
            return;
        }
        let hint = if self.session.has_property(value, "secretValue") {
            format!("for its secret, add `.{}`", self.secret_of(value))
        } else {
            "add the property that holds the secret after `.res`".to_owned()
        };
        let message = "This secret is set to the id of a resource";
        let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message);
        self.push(warning.at(self.place(span)).hint(hint));
    }
}
