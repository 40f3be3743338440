//! Recognises one object under two types: a plugin's and a provider's, two versions of a type, or a generic type whose
//! ids name the kind. No I/O.

use super::properties::UNKNOWN;
use super::touched::TouchedObject;
use formwork_plugin::{AttributeRole, ObjectIdentity};

/// The id of an object, as one type has it.
pub(super) struct TypedId<'a> {
    /// The index of the object, or of its group.
    pub(super) resource: usize,
    type_name: &'a str,
    /// The parts of the id in lower case, each after a slash.
    path: String,
    /// The same after the kind, which has no version.
    qualified: String,
}

impl<'a> TypedId<'a> {
    /// The known ids of some objects. Those in a reported identity take the place of the native one.
    pub(super) fn all(objects: &'a [TouchedObject], identities: &'a [ObjectIdentity]) -> Vec<Self> {
        let mut all = Vec::new();
        let mut is_reported = vec![false; objects.len()];
        for identity in identities {
            is_reported[identity.resource] = true;
            for attribute in &identity.attributes {
                if matches!(attribute.role, AttributeRole::Id)
                    && let Some(id) = attribute.value.as_str().filter(|id| !id.is_empty() && *id != UNKNOWN)
                {
                    all.push(Self::new(identity.resource, &identity.kind, id));
                }
            }
        }
        for (index, object) in objects.iter().enumerate() {
            if !is_reported[index]
                && let Some(id) = object.known_id()
            {
                all.push(Self::new(index, object.type_name.as_str(), id));
            }
        }
        all
    }

    fn new(resource: usize, type_name: &'a str, id: &str) -> Self {
        let class = type_name.rsplit("::").next().unwrap_or_default().to_lowercase();
        let kind = match class.rsplit_once('v') {
            Some((kind, version)) if version.parse::<u8>().is_ok() => kind,
            _ => class.as_str(),
        };
        let path = format!("/{id}").to_lowercase().replace("//", "/");
        Self { resource, type_name, qualified: format!("/{kind}{path}"), path }
    }

    /// Whether the other id is of another type, and means the same object.
    pub(super) fn is_respelt_as(&self, other: &TypedId<'_>) -> bool {
        self.type_name != other.type_name
            && (self.qualified == other.qualified
                || self.path.ends_with(&other.qualified)
                || other.path.ends_with(&self.qualified))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_under_another_type_has_its_kind_and_its_id() {
        let own = TypedId::new(0, "MEM::Core::Space", "prod");
        for (type_name, id, is_same) in [
            ("space", "prod", true),
            ("spacev1", "prod", true),
            ("MEM::Any::Resource", "v1/Space//prod", true),
            ("space", "dev", false),
            ("MEM::Core::Role", "prod", false),
            ("MEM::Any::Resource", "v1/Workspace//prod", false),
        ] {
            let other = TypedId::new(0, type_name, id);
            assert_eq!(
                [own.is_respelt_as(&other), other.is_respelt_as(&own)],
                [is_same; 2],
                "{type_name} {id}"
            );
        }
    }
}
