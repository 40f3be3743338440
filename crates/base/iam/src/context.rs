//! The attributes of a resource that a policy's conditions can test: its type and its tags.

use crate::Srn;
use formwork_model::Json;
use std::collections::BTreeMap;

/// The key of a condition that asks for the resource's type.
pub(crate) const RESOURCE_TYPE: &str = "soat:ResourceType";
/// The prefix of the condition keys that test a tag.
pub(crate) const RESOURCE_TAG: &str = "soat:ResourceTag/";

/// A resource's tags, as far as they are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Context {
    tags: BTreeMap<String, Tag>,
    /// Whether the resource may have further tags, which are unknown.
    open: bool,
}

/// The value of a tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tag {
    /// It is this.
    Is(String),
    /// It is not known before the resource is written.
    Unknown,
}

/// The value of a condition key for one resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConditionValue<'a> {
    Nothing,
    Unknown,
    Is(&'a str),
}

impl Context {
    /// A resource without tags.
    pub fn new() -> Self {
        Self::default()
    }

    /// A resource with these tags and no others.
    pub fn of_tags(tags: impl IntoIterator<Item = (String, Tag)>) -> Self {
        Self { tags: tags.into_iter().collect(), open: false }
    }

    /// A resource of whose tags nothing is known.
    pub fn unknown() -> Self {
        Self { tags: BTreeMap::new(), open: true }
    }

    /// Reads the tags from a resource's properties: the string members of `tags`. Tags in any other form, such as a
    /// list, cannot be tested by conditions.
    pub fn of_properties(properties: &Json) -> Self {
        let tags = properties.get("tags").and_then(Json::as_object);
        let texts = tags
            .into_iter()
            .flatten()
            .filter_map(|(name, value)| Some((name.clone(), Tag::Is(value.as_str()?.to_owned()))));
        Self::of_tags(texts)
    }

    /// The value of a key of a condition.
    pub(crate) fn value<'a>(&'a self, key: &str, srn: &'a Srn) -> ConditionValue<'a> {
        match key.strip_prefix(RESOURCE_TAG) {
            Some(tag) => match self.tags.get(tag) {
                Some(Tag::Is(value)) => ConditionValue::Is(value),
                Some(Tag::Unknown) => ConditionValue::Unknown,
                None if self.open => ConditionValue::Unknown,
                None => ConditionValue::Nothing,
            },
            None if key == RESOURCE_TYPE => ConditionValue::Is(srn.type_name()),
            None => ConditionValue::Nothing,
        }
    }
}

/// Whether a key asks for a tag.
pub(crate) fn asks_for_tag(key: &str) -> bool {
    key.starts_with(RESOURCE_TAG)
}

/// Whether a condition may use this key.
pub(crate) fn is_known_key(key: &str) -> bool {
    key == RESOURCE_TYPE || key.strip_prefix(RESOURCE_TAG).is_some_and(|tag| !tag.is_empty())
}
