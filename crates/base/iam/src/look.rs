//! The input of the policy parser: JSON, or a declaration in which any value may be an unresolved expression. One
//! parser serves both, so that validating a policy and evaluating it cannot disagree.

use formwork_model::Json;

/// A read-only view of a JSON-like value, for the policy parser.
pub trait Look<'a>: Copy {
    /// Whether the value is an unresolved expression. The parser reports no error for one.
    fn is_unknown(self) -> bool;

    /// The members of an object, nulls included; `None` of anything else.
    fn members(self) -> Option<Vec<(&'a str, Self)>>;

    /// The elements of an array; `None` of anything else.
    fn items(self) -> Option<Vec<Self>>;

    /// The text, if it is one.
    fn text(self) -> Option<&'a str>;

    /// How messages quote it.
    fn quoted(self) -> String;
}

impl<'a> Look<'a> for &'a Json {
    fn is_unknown(self) -> bool {
        false
    }

    fn members(self) -> Option<Vec<(&'a str, Self)>> {
        Some(self.as_object()?.iter().map(|(name, member)| (name.as_str(), member)).collect())
    }

    fn items(self) -> Option<Vec<Self>> {
        Some(self.as_array()?.iter().collect())
    }

    fn text(self) -> Option<&'a str> {
        self.as_str()
    }

    fn quoted(self) -> String {
        self.as_str().map_or_else(|| self.to_string(), |text| format!("\"{text}\""))
    }
}
