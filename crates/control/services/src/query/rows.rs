//! The fields of a row that a query can match.

use super::{Searchable, Tags, truth};
use formwork_core_model::{Row, TargetName};
use std::borrow::Cow;

/// A row and the label of its stack, as a query sees them.
pub struct SearchableRow<'a> {
    pub stack: &'a str,
    pub row: &'a Row,
}

impl Searchable for SearchableRow<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        let object = self.row.current.as_ref();
        let value = match field {
            "stack" => Some(self.stack),
            "type" => return formwork_forma_model::platform::spellings(self.row.type_name.as_str()),
            "label" => Some(self.row.label.as_str()),
            "target" => self.row.target().map(TargetName::as_str),
            "native_id" => object.map(|object| object.native_id.as_str()),
            "managed" => return vec![truth(true)],
            "default" => return vec![truth(false)],
            "tag" => return object.map_or_default(Tags::of_object).field_values(),
            _ => None,
        };
        value.into_iter().map(Cow::Borrowed).collect()
    }
}
