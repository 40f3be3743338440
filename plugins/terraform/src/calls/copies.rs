//! The private copies that a provider reads in place of the files that a declaration names.
//!
//! **Architecture invariant:** only the provider sees a copy's path. It replaces the declared name in each value that is sent,
//! and the name replaces it in each value and message that is received. So it is in no state, and is never a change.

use crate::value::Value;
use formwork_core_model::reserved::COPIES;
use formwork_model::Json;
use std::borrow::Cow;

/// The copies of one change.
#[derive(Clone, Default)]
pub(crate) struct Copies(Vec<FileCopy>);

#[derive(Clone)]
struct FileCopy {
    attribute: String,
    /// The attribute's declared value.
    name: String,
    path: String,
}

impl Copies {
    /// Removes them from the properties of a create or an update.
    pub(crate) fn take_from(properties: &mut Json) -> Self {
        let member = properties.as_object_mut().and_then(|members| members.shift_remove(COPIES));
        let copy = |(attribute, path): (&String, &Json)| {
            let name = properties[attribute].as_str()?.to_owned();
            Some(FileCopy { attribute: attribute.clone(), name, path: path.as_str()?.to_owned() })
        };
        Self(member.iter().filter_map(Json::as_object).flatten().filter_map(copy).collect())
    }

    /// A state or a configuration as the provider gets it.
    pub(super) fn with_paths<'a>(&self, value: &'a Value) -> Cow<'a, Value> {
        let mut value = Cow::Borrowed(value);
        for FileCopy { attribute, name, path } in &self.0 {
            if value.get(attribute).as_str() == Some(name.as_str())
                && let Value::Map(attributes) = value.to_mut()
            {
                attributes.insert(attribute.clone(), Value::String(path.clone()));
            }
        }
        value
    }

    /// Puts the names back into a provider's value, wherever it has repeated a path.
    pub(super) fn restore_names(&self, value: &mut Value) {
        if self.0.is_empty() {
            return;
        }
        match value {
            Value::String(text) => *text = self.with_names(text),
            Value::List(items) | Value::Set(items) => {
                for item in items {
                    self.restore_names(item);
                }
            }
            Value::Map(members) => members.values_mut().for_each(|member| self.restore_names(member)),
            Value::Dynamic(_, inner) => self.restore_names(inner),
            Value::Null | Value::Unknown | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// A provider's text with the names in place of the paths.
    pub(super) fn with_names(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, copy| text.replace(&copy.path, &copy.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(members: [(&str, &str); 2]) -> Value {
        Value::Map(members.map(|(name, text)| (name.to_owned(), Value::String(text.to_owned()))).into())
    }

    fn copies() -> Copies {
        let mut properties =
            json!({ "source": "a.zip", "key": "a.zip", COPIES: { "source": "/copy/a.zip" } });
        let copies = Copies::take_from(&mut properties);
        assert_eq!(properties, json!({ "source": "a.zip", "key": "a.zip" }));
        copies
    }

    #[test]
    fn only_the_declared_name_in_its_own_attribute_becomes_the_path() {
        let declared = object([("source", "a.zip"), ("key", "a.zip")]);
        assert_eq!(*copies().with_paths(&declared), object([("source", "/copy/a.zip"), ("key", "a.zip")]));
        let earlier = object([("source", "old.zip"), ("key", "a.zip")]);
        assert_eq!(*copies().with_paths(&earlier), earlier);
    }

    #[test]
    fn no_answer_keeps_the_path() {
        let mut answer = object([("source", "/copy/a.zip"), ("note", "from /copy/a.zip")]);
        copies().restore_names(&mut answer);
        assert_eq!(answer, object([("source", "a.zip"), ("note", "from a.zip")]));
    }
}
