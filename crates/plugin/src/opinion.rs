//! The request and the response of `plan_change`, which asks a provider what a declaration would change. The response
//! is called an opinion.

use crate::{Private, PropertyProblem};
use formwork_model::{FindingCode, Json, NativeId, Path, Secret, TypeName};

/// Asks what sending these properties would change. Answering must change nothing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PlanChangeRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The properties that would be sent, with `null` at `unknown_paths`.
    pub properties: Secret<Json>,
    /// The values in `properties` that are known only during the apply.
    pub unknown_paths: Vec<Path>,
    /// The secrets in `properties`.
    pub secret_paths: Vec<Path>,
    /// The object; `None` if it would be created.
    pub native_id: Option<NativeId>,
    /// The object's properties as last read, without secrets.
    pub prior_properties: Option<Json>,
    /// The object's private bytes: those of the read that preceded this call, or else the stored ones.
    pub private: Option<Private>,
    /// Whether the plan first creates or changes something that this resource depends on. A dry run may then fail for a
    /// reason that is gone by the time of the apply, such as a missing namespace.
    pub pending_dependencies: bool,
}

impl PlanChangeRequest {
    /// A request for a create whose values are all known; set the other fields as needed.
    pub fn new(resource_type: TypeName, target_config: Secret<Json>, properties: Secret<Json>) -> Self {
        Self {
            resource_type,
            target_config,
            properties,
            unknown_paths: Vec::new(),
            secret_paths: Vec::new(),
            native_id: None,
            prior_properties: None,
            private: None,
            pending_dependencies: false,
        }
    }

    /// Makes it a request about an existing object.
    #[must_use]
    pub fn with_object(mut self, native_id: NativeId, private: Option<Private>) -> Self {
        self.native_id = Some(native_id);
        self.private = private;
        self
    }
}

/// A provider's answer to a [`PlanChangeRequest`]. The default is "no change".
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Opinion {
    /// The values that would change, outputs included; for a create, every value that would not be null. No path lies
    /// below another. Ignored for a type that only has `dry_runs`.
    pub changes: Vec<PropertyChange>,
    /// The changed properties that force a replacement; [`Path::root`] if the provider does not say which.
    pub replace_paths: Vec<Path>,
    /// Why the declaration would be rejected. With any, planning fails and nothing is applied.
    pub problems: Vec<PropertyProblem>,
    /// Warnings that the plan shows below the change.
    pub warnings: Vec<String>,
    /// The problems are dropped if the same plan creates or changes a resource of one of these types, such as the
    /// namespace whose absence they report.
    pub unless_changed: Vec<TypeName>,
    /// The facts that Formwork acts on, at most one for each code. The plan shows a warning for each.
    pub findings: Vec<Finding>,
}

impl Opinion {
    /// Adds a change.
    #[must_use]
    pub fn change(mut self, change: PropertyChange) -> Self {
        self.changes.push(change);
        self
    }

    /// Says that the change at `path` forces a replacement.
    #[must_use]
    pub fn replace(mut self, path: Path) -> Self {
        self.replace_paths.push(path);
        self
    }

    /// Rejects the declaration because of the property at `path`, or as a whole with [`Path::root`].
    #[must_use]
    pub fn reject(mut self, path: Path, message: impl Into<String>) -> Self {
        self.problems.push(PropertyProblem { path, message: message.into() });
        self
    }

    /// Adds a warning.
    #[must_use]
    pub fn warn(mut self, message: impl Into<String>) -> Self {
        self.warnings.push(message.into());
        self
    }

    /// Adds a finding.
    #[must_use]
    pub fn finding(mut self, finding: Finding) -> Self {
        self.findings.push(finding);
        self
    }
}

/// A fact about a planned resource that Formwork acts on. Unlike a warning, it is never left out of a long list, and
/// redaction cannot change its meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// The kind of fact.
    pub code: FindingCode,
    /// The thing that it is about, such as a file. It is only shown, with secrets redacted.
    pub subject: Option<String>,
}

impl Finding {
    /// A finding without a subject.
    pub fn new(code: FindingCode) -> Self {
        Self { code, subject: None }
    }

    /// Sets the subject.
    #[must_use]
    pub fn about(mut self, subject: impl Into<String>) -> Self {
        self.subject = Some(subject.into());
        self
    }
}

/// The change of one value. It never contains a secret.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct PropertyChange {
    /// Where, in the object's properties.
    pub path: Path,
    /// The value now; `None` if it is absent, null or secret.
    pub before: Option<Json>,
    /// The value afterwards; `None` if it is absent, null, secret or unknown.
    pub after: Option<Json>,
    /// Whether the value afterwards, or a part of it, is known only after the apply.
    pub unknown: bool,
    /// Whether the value is or contains a secret.
    pub secret: bool,
}

impl PropertyChange {
    /// A change between two known values.
    pub fn new(path: Path, before: Option<Json>, after: Option<Json>) -> Self {
        Self { path, before, after, unknown: false, secret: false }
    }

    /// A change to a value that is known only after the apply.
    pub fn unknown(path: Path, before: Option<Json>) -> Self {
        Self { unknown: true, ..Self::new(path, before, None) }
    }

    /// Marks the value as secret, and drops both values.
    #[must_use]
    pub fn into_secret(self) -> Self {
        Self { before: None, after: None, secret: true, ..self }
    }
}
