//! The tags of an object, as the query field `tag` sees them.

use formwork_core_model::{Json, Object, Path, Stored};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Tags by key. Those with secret values are missing, so that no query can guess one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tags(BTreeMap<String, String>);

impl Tags {
    /// The properties that hold tags, as a map or as a list of `Key` and `Value`.
    pub const PROPERTIES: [&str; 3] = ["tags_all", "tags", "Tags"];

    /// The tags in an object's properties.
    pub fn from_properties(properties: &Stored) -> Self {
        let mut tags = Self::default();
        for property in Self::PROPERTIES {
            match properties.at(&Path::of([property])).as_ref().map(Stored::masked) {
                Some(Json::Object(members)) => {
                    for (key, value) in &members {
                        tags.set(key, value);
                    }
                }
                Some(Json::Array(items)) => {
                    for item in &items {
                        if let Some(key) = item["Key"].as_str() {
                            tags.set(key, &item["Value"]);
                        }
                    }
                }
                _ => {}
            }
        }
        tags
    }

    /// The tags of a managed object, including those that its provider has added.
    pub fn of_object(object: &Object) -> Self {
        let mut tags = Self::from_properties(&object.sent);
        tags.inherit(&Self::from_properties(&object.echo));
        tags
    }

    /// Adds the tags whose keys are missing.
    pub fn inherit(&mut self, other: &Self) {
        for (key, value) in &other.0 {
            self.0.entry(key.clone()).or_insert_with(|| value.clone());
        }
    }

    /// The values of the field: each tag as `KEY` and as `KEY=VALUE`.
    pub fn field_values(&self) -> Vec<Cow<'static, str>> {
        self.0
            .iter()
            .flat_map(|(key, value)| [key.clone(), format!("{key}={value}")])
            .map(Cow::Owned)
            .collect()
    }

    fn set(&mut self, key: &str, value: &Json) {
        if let Some(value) = value.as_str() {
            self.0.insert(key.to_owned(), value.to_owned());
        } else {
            self.0.remove(key);
        }
    }
}
