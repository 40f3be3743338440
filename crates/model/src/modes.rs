//! The choices that decide how a stack or a resource is planned and applied.

use serde::{Deserialize, Serialize};

/// Whether a replacement first deletes the old object or first creates the new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ReplaceOrder {
    /// The old object is deleted, then a new one is created.
    DeleteFirst,
    /// A new object is created, then the old one is deleted; the other way round if the provider says that it exists.
    CreateFirst,
}

/// How a dependency affects the order of steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum EdgeKind {
    /// Created after, deleted before.
    #[default]
    Dependency,
    /// Created after, and deleted after too: the referrer is reached through what it refers to.
    AttachesTo,
    /// Created after the referenced resource and its children, and deleted before them.
    RuntimeDependency,
}

/// Whether undeclared resources are deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// The stack is made to match the declarations. Undeclared resources are deleted.
    #[default]
    Reconcile,
    /// Declared resources are created or updated. The others stay.
    Patch,
}

/// Which fields a declaration owns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ownership {
    /// A field that is no longer declared is removed, unless the provider defaults it.
    Full,
    /// Only declared properties are compared.
    #[default]
    DeclaredOnly,
    /// Like `DeclaredOnly`, and collections only grow.
    Additive,
}

/// The attributes by which a declaration is matched with a row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Matching {
    /// The label.
    #[default]
    Label,
    /// Type and label.
    TypeLabel,
    /// Type, label and target.
    TypeLabelTarget,
}

/// The effect of a failed step on the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnFailure {
    /// Its dependents fail with the reason, everything else goes on.
    Continue,
    /// No further steps start, and the objects that were created are deleted.
    #[default]
    RollBack,
}

/// The treatment of an object whose resource is removed or replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeletionPolicy {
    /// It is deleted.
    #[default]
    Delete,
    /// It stays at its provider, and is only removed from the state.
    Retain,
    /// Deleting or replacing it is refused.
    Protect,
}
