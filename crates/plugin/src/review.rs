//! Reviewing a planned change: a plugin can warn about it, or reject it before anything is applied.

use crate::PropertyProblem;
use formwork_model::{Json, NativeId, Path, Secret, TypeName};

/// The kind of change that a plan would make to an existing object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The object is changed in place.
    Update,
    /// The object is deleted and another one is created.
    Replace,
    /// The object is deleted.
    Delete,
}

/// A planned change to an existing object.
///
/// Other steps of the same plan may run before this one. Reject only what would fail whatever they do.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReviewRequest {
    /// The planned change to the object.
    pub kind: ChangeKind,
    /// The object's type.
    pub resource_type: TypeName,
    /// The object's id.
    pub native_id: NativeId,
    /// Credentials and endpoint of the target that has the object now.
    pub target_config: Secret<Json>,
    /// The object's current properties, without secrets.
    pub prior_properties: Json,
    /// The properties that would be sent, with `null` at `unknown_paths`; `None` for a delete.
    pub desired_properties: Option<Secret<Json>>,
    /// The values in `desired_properties` that are known only during the apply, or that only the provider has.
    pub unknown_paths: Vec<Path>,
    /// The secrets in `desired_properties`.
    pub secret_paths: Vec<Path>,
}

impl ReviewRequest {
    /// A request without properties; set the other fields as needed.
    pub fn new(
        kind: ChangeKind,
        resource_type: TypeName,
        native_id: NativeId,
        target_config: Secret<Json>,
    ) -> Self {
        Self {
            kind,
            resource_type,
            native_id,
            target_config,
            prior_properties: Json::Object(serde_json::Map::new()),
            desired_properties: None,
            unknown_paths: Vec::new(),
            secret_paths: Vec::new(),
        }
    }

    /// Sets the object's current properties.
    #[must_use]
    pub fn with_prior(mut self, properties: Json) -> Self {
        self.prior_properties = properties;
        self
    }

    /// Sets the properties that would be sent.
    #[must_use]
    pub fn with_desired(mut self, properties: Secret<Json>) -> Self {
        self.desired_properties = Some(properties);
        self
    }
}

/// A plugin's verdict on a planned change. The default has no objection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Review {
    /// Consequences that the plan shows below the change, such as "drops the column email and its data".
    pub warnings: Vec<String>,
    /// Reasons why the change would fail. With any, planning fails and nothing is applied.
    pub rejections: Vec<PropertyProblem>,
}

impl Review {
    /// Adds a warning. Begin with a lower-case verb whose subject is the change.
    #[must_use]
    pub fn warn(mut self, message: impl Into<String>) -> Self {
        self.warnings.push(message.into());
        self
    }

    /// Rejects the change because of the property at `path`, or as a whole with [`Path::root`].
    #[must_use]
    pub fn reject(mut self, path: Path, message: impl Into<String>) -> Self {
        self.rejections.push(PropertyProblem { path, message: message.into() });
        self
    }
}
