//! The facts about a type whose objects contain others, and the ways in which ids name a container.

use super::Patterns;
use serde::Deserialize;

/// A kind of container.
#[derive(Deserialize)]
pub(crate) struct ContainerKind {
    /// The member of a container's identity that has its name. Without an identity, its `id` is the name.
    pub(crate) name: String,
    /// A JSON pointer to the property that has its name.
    pub(crate) name_property: String,
    /// The types of its contents.
    pub(crate) contents: Patterns,
    /// The member of their identities that names the container.
    pub(crate) member: String,
    /// A JSON pointer to the property that does.
    pub(crate) property: String,
    id_form: IdForm,
}

/// The place of a container's name in the ids of its contents.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum IdForm {
    /// Before this separator. An id without it is in no container.
    Before(char),
    /// The ids of a bucket's settings start with its name.
    BucketFirst,
    /// They start with a table's name or ARN.
    TableFirst,
    /// They start with a secret's name or ARN.
    SecretFirst,
}

impl ContainerKind {
    /// The container's name in the `id` of an object of a type.
    pub(crate) fn in_id<'a>(&self, provider_type: &str, id: &'a str) -> Option<&'a str> {
        match self.id_form {
            IdForm::Before(separator) => Some(id.split_once(separator)?.0),
            // Before version 6, an object's `id` is only its key.
            IdForm::BucketFirst if provider_type.split('_').any(|word| word == "object") => None,
            IdForm::BucketFirst => id.split([',', ':']).next(),
            IdForm::TableFirst => id.split(['|', ',']).next(),
            IdForm::SecretFirst => id.split('|').next(),
        }
    }

    /// The container's name in any of the values that stand for it, such as an ARN.
    pub(crate) fn plain_name<'a>(&self, value: &'a str) -> &'a str {
        match self.id_form {
            IdForm::Before(_) | IdForm::BucketFirst => value,
            IdForm::TableFirst => value.rsplit_once(":table/").map_or(value, |(_, name)| name),
            IdForm::SecretFirst => {
                // The ARN ends with a dash and six random characters.
                let in_arn = value.split_once(":secret:").and_then(|(_, rest)| rest.rsplit_once('-'));
                in_arn.map_or(value, |(name, _)| name)
            }
        }
    }
}
