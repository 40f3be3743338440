//! Computed attributes that stand for content which no read returns, as a checksum does for a function's code.

use serde::Deserialize;

/// The attribute that stands for the content of a type's objects. A change of it is drift.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct ContentAttribute {
    /// Its name.
    pub attribute: String,
    /// The properties that declare the content. The first that is set is the one that changes with each new content.
    pub sources: Vec<String>,
    /// The other properties whose update writes the content again.
    #[serde(default)]
    pub rewritten_by: Vec<String>,
    /// A write also changes the attribute of the objects that agree in this property, as the versions of one secret do.
    pub shared_by: Option<String>,
}
