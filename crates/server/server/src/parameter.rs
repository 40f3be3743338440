//! The description of a query parameter, for the router and the OpenAPI document.

/// A query parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: &'static str,
    /// Its JSON Schema type.
    pub kind: &'static str,
    /// Its description in the OpenAPI document.
    pub doc: &'static str,
}

impl Parameter {
    /// A parameter whose value is a text.
    pub const fn string(name: &'static str, doc: &'static str) -> Self {
        Self { name, kind: "string", doc }
    }

    /// A parameter whose value is a whole number.
    pub const fn integer(name: &'static str, doc: &'static str) -> Self {
        Self { name, kind: "integer", doc }
    }

    /// A parameter whose value is `true` or `false`.
    pub const fn boolean(name: &'static str, doc: &'static str) -> Self {
        Self { name, kind: "boolean", doc }
    }
}
