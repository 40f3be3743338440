//! Turns JSON Schema validation errors into diagnostics that are worded like those of built-in types.

use formwork_core_model::wording::first_few;
use formwork_core_model::{ErrorCode, Path, Segment, as_text};
use jsonschema::error::{TypeKind, ValidationErrorKind};
use jsonschema::paths::{Location, LocationSegment};
use jsonschema::{JsonType, ValidationError};

/// One thing that is wrong. No message quotes a value: it may be a secret.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Violation {
    /// The location, relative to the properties.
    pub(crate) path: Path,
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
}

impl Violation {
    /// A violation of a size limit by the properties as a whole. `problem` completes "the properties …".
    pub(crate) fn of_all(problem: &str) -> Self {
        let message = format!("the properties {problem}");
        Self { path: Path::root(), code: ErrorCode::InputTooLarge, message }
    }

    /// Converts a validation error to one violation, or to one for each unexpected property.
    pub(crate) fn from_error(error: &ValidationError<'_>) -> Vec<Self> {
        let at = path_of(error.instance_path());
        let place = place(&at);
        let (code, message) = match error.kind() {
            ValidationErrorKind::Required { property } => {
                let path = at.key(as_text(property));
                let message = format!("`{path}` is required");
                return vec![Self { path, code: ErrorCode::MissingProperty, message }];
            }
            ValidationErrorKind::AdditionalProperties { unexpected }
            | ValidationErrorKind::UnevaluatedProperties { unexpected } => {
                let named = |name: &String| Self {
                    path: at.key(name.as_str()),
                    code: ErrorCode::UnknownProperty,
                    message: format!("{place} has no field '{name}'"),
                };
                return unexpected.iter().map(named).collect();
            }
            ValidationErrorKind::Type { kind } => {
                (ErrorCode::WrongType, format!("{place} must be {}", expected(kind)))
            }
            ValidationErrorKind::Enum { options } => {
                let options: Vec<_> = options.as_array().into_iter().flatten().map(as_text).collect();
                (ErrorCode::InvalidValue, format!("{place} must be one of: {}", options.join(", ")))
            }
            ValidationErrorKind::PropertyNames { .. } => {
                (ErrorCode::InvalidValue, format!("{place} has a member whose name is not allowed"))
            }
            ValidationErrorKind::AnyOf { .. } | ValidationErrorKind::OneOfNotValid { .. } => {
                let message = format!("{place} matches none of the alternatives that its schema allows");
                (ErrorCode::InvalidValue, message)
            }
            ValidationErrorKind::OneOfMultipleValid { .. } => {
                let message = format!("{place} matches several alternatives, but its schema allows only one");
                (ErrorCode::InvalidValue, message)
            }
            // The validator's own message, with the path in place of the value.
            _ => (ErrorCode::InvalidValue, error.masked_with(place).to_string()),
        };
        vec![Self { path: at, code, message }]
    }
}

/// The name of a property path in messages.
fn place(path: &Path) -> String {
    if path.is_root() { "`properties`".to_owned() } else { format!("`{path}`") }
}

/// Converts the validator's JSON pointer to a property path.
pub(crate) fn path_of(location: &Location) -> Path {
    let segment = |segment| match segment {
        LocationSegment::Property(name) => Segment::Key((*name).into()),
        LocationSegment::Index(index) => Segment::Index(index),
    };
    location.segments().map(segment).collect()
}

/// Names the expected types, as in "a string or null".
fn expected(kind: &TypeKind) -> String {
    match kind {
        TypeKind::Single(kind) => with_article(*kind).to_owned(),
        TypeKind::Multiple(kinds) => kinds.iter().map(with_article).collect::<Vec<_>>().join(" or "),
    }
}

fn with_article(kind: JsonType) -> &'static str {
    match kind {
        JsonType::Array => "an array",
        JsonType::Boolean => "a boolean",
        JsonType::Integer => "an integer",
        JsonType::Null => "null",
        JsonType::Number => "a number",
        JsonType::Object => "an object",
        JsonType::String => "a string",
    }
}

/// Joins the messages of the first few violations into one line, and counts the rest.
pub(crate) fn in_one_line(violations: &[Violation]) -> String {
    const MOST: usize = 5;
    first_few(violations.iter().map(|violation| violation.message.as_str()), MOST).join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_violations_are_cut_short() {
        let violation = |number| Violation {
            path: Path::root(),
            code: ErrorCode::InvalidValue,
            message: format!("m{number}"),
        };
        let several: Vec<_> = (0..7).map(violation).collect();
        assert_eq!(in_one_line(&several), "m0; m1; m2; m3; m4; and 2 more");
        assert_eq!(in_one_line(&several[..1]), "m0");
    }

    #[test]
    fn places_are_named() {
        assert_eq!(place(&Path::root()), "`properties`");
        assert_eq!(place(&Path::of(["a"]).index(0)), "`a[0]`");
    }
}
