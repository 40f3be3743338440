//! The resource types of the plugin, and the API resources that they stand for.

pub use crate::table::ListType;
use crate::table::{self, Shape, TABLE};
use std::ops::RangeInclusive;
use std::sync::LazyLock;

/// The minor versions of Kubernetes 1 that have a schema.
pub const MINORS: RangeInclusive<u32> = 29..=36;

/// The type of objects of any other kind. Its properties are `apiVersion`, `kind`, `metadata`, `spec` and
/// [`EXTRA_FIELDS`].
pub const CUSTOM_RESOURCE: &str = "K8S::Custom::Resource";

/// The property of a custom resource that holds its top-level fields other than `spec`.
pub const EXTRA_FIELDS: &str = "extraFields";

/// The write-only property of every type that turns off waiting for readiness when it is `false`. It is not a field
/// of the object.
pub const WAIT_FOR_READY: &str = "waitForReady";

static KINDS: LazyLock<Vec<Kind>> = LazyLock::new(table::kinds);

/// A built-in kind.
#[derive(Debug)]
#[non_exhaustive]
pub struct Kind {
    /// The resource type, such as `K8S::Apps::Deployment`.
    pub type_name: String,
    /// The API group, such as `apps`. The core group's name is empty.
    pub group: &'static str,
    /// The version in the group, such as `v1`.
    pub version: &'static str,
    /// The group and the version as a manifest has them, such as `apps/v1`.
    pub api_version: &'static str,
    /// The kind's name, such as `Deployment`.
    pub kind: &'static str,
    /// The name in URLs, such as `deployments`.
    pub plural: &'static str,
    /// Whether its objects are in namespaces.
    pub namespaced: bool,
    /// The minor versions that serve it, within [`MINORS`].
    pub minors: RangeInclusive<u32>,
    pub(crate) class: &'static str,
}

/// All built-in kinds.
pub fn all() -> &'static [Kind] {
    &KINDS
}

/// The kind of a resource type. [`CUSTOM_RESOURCE`] has none.
pub fn by_type(type_name: &str) -> Option<&'static Kind> {
    all().iter().find(|kind| kind.type_name == type_name)
}

/// The kind that a manifest names.
pub fn by_manifest(api_version: &str, kind: &str) -> Option<&'static Kind> {
    all().iter().find(|known| known.api_version == api_version && known.kind == kind)
}

/// Whether an API version is one of the server's own. Any other is an extension, which may be down for good.
pub(crate) fn has_version(api_version: &str) -> bool {
    all().iter().any(|kind| kind.api_version == api_version)
}

impl Kind {
    /// The path of the kind's module in a version's tree, such as `apps/Deployment.pkl`.
    pub fn module(&self) -> String {
        format!("{}/{}.pkl", folder(self.group), self.kind)
    }

    /// How the list at a path is merged, if there is one. A path has field names and map keys, and no list indexes:
    /// `["spec", "template", "spec", "containers", "ports"]`.
    pub fn list_type(&self, path: &[&str]) -> Option<&'static ListType> {
        match self.shape(path)? {
            Shape::List(list_type, _) => Some(list_type),
            _ => None,
        }
    }

    /// Whether the value at a path, as in [`Self::list_type`], is a quantity, whose spelling the server changes.
    pub fn is_quantity(&self, path: &[&str]) -> bool {
        self.shape(path) == Some(&Shape::Quantity)
    }

    /// Whether some minor version has a field at a path, as in [`Self::list_type`].
    pub fn has_field(&self, path: &[&str]) -> bool {
        self.shape(path).is_some()
    }

    /// The type of the value at a path, as in [`Self::list_type`]; `None` if no version has such a field.
    pub(crate) fn shape(&self, path: &[&str]) -> Option<&'static Shape> {
        let (first, rest) = path.split_first()?;
        let mut shape = &TABLE.classes.get(self.class)?.field(first)?.shape;
        for name in rest {
            // A path has no list indexes, so step into the items.
            while let Shape::List(_, item) = shape {
                shape = item;
            }
            shape = match shape {
                Shape::Object(class) => &TABLE.classes.get(class)?.field(name)?.shape,
                Shape::Map(value) => value,
                Shape::Any => shape,
                _ => return None,
            };
        }
        Some(shape)
    }
}

/// Whether the name of a group, a version or a kind can be part of a path and of a string literal as it is.
pub(crate) fn is_word(name: &str) -> bool {
    name.starts_with(|character: char| character.is_ascii_alphanumeric())
        && name.chars().all(|character| character.is_ascii_alphanumeric() || matches!(character, '-' | '.'))
}

/// The first word of a group's name.
pub(crate) fn folder(group: &str) -> &str {
    group.split('.').next().filter(|word| !word.is_empty()).unwrap_or("core")
}
