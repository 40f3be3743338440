//! The optional calls that a type answers.

use serde::{Deserialize, Serialize};

/// The optional abilities of a type, beyond its [`TypeCapabilities`](crate::TypeCapabilities). The default is nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent abilities, not states")]
pub struct TypeAbilities {
    /// The provider decides what a declaration changes, and whether that needs a replacement.
    pub plans: bool,
    /// Formwork decides what changes, and the provider tries each create and update without making it. It can report
    /// problems, or turn an update into a replacement.
    pub dry_runs: bool,
    /// Existing objects can be imported by the provider's own ids, or from another tool's state.
    pub imports: bool,
    /// The type is a data source: it is only read, and has no object.
    pub data_source: bool,
    /// The plugin remembers client tokens in a directory that Formwork gives it, so they hold only where that directory is.
    pub receipts: bool,
    /// A list with properties is as current as a read, so plans may confirm unchanged objects by listing them.
    pub reads_by_list: bool,
    /// A resource is a group of inner objects, in the form that [`module_call`](crate::module_call) describes, and may be
    /// on a target of any namespace. It counts only together with [`plans`](Self::plans).
    // Plans pin and hash the abilities, so those of other types must be written without this member.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub groups_objects: bool,
}

impl TypeAbilities {
    /// Whether Formwork keeps private bytes for the type's objects.
    pub fn keeps_private(self) -> bool {
        self.plans || self.imports || self.data_source
    }

    /// Sets [`plans`](Self::plans).
    #[must_use]
    pub fn with_plans(self) -> Self {
        Self { plans: true, ..self }
    }

    /// Sets [`dry_runs`](Self::dry_runs).
    #[must_use]
    pub fn with_dry_runs(self) -> Self {
        Self { dry_runs: true, ..self }
    }

    /// Sets [`imports`](Self::imports).
    #[must_use]
    pub fn with_imports(self) -> Self {
        Self { imports: true, ..self }
    }

    /// Sets [`data_source`](Self::data_source).
    #[must_use]
    pub fn with_data_source(self) -> Self {
        Self { data_source: true, ..self }
    }

    /// Sets [`receipts`](Self::receipts).
    #[must_use]
    pub fn with_receipts(self) -> Self {
        Self { receipts: true, ..self }
    }

    /// Sets [`reads_by_list`](Self::reads_by_list).
    #[must_use]
    pub fn with_reads_by_list(self) -> Self {
        Self { reads_by_list: true, ..self }
    }

    /// Sets [`groups_objects`](Self::groups_objects).
    #[must_use]
    pub fn with_groups_objects(self) -> Self {
        Self { groups_objects: true, ..self }
    }
}
