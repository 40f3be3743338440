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
