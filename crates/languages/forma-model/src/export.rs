//! The input and result of `formwork export`: a snapshot of a stack, and the files that an exporter makes of it.
//!
//! The core fills in a [`StackSnapshot`] without knowing any plugin. Only the exporter can read a plugin's private bytes.

use formwork_core_model::{
    DeletionPolicy, Digest, Json, Leaf, Path, PathPattern, ReplaceOrder, Secret, Term, Tree,
};
use std::collections::BTreeMap;

pub use crate::literals::unsealed;

/// Writes a stack in another tool's format. It may block. The error is a message for the user, without secrets.
pub type Exporter = fn(&StackSnapshot) -> Result<Export, String>;

/// A stack between two operations, with its secrets decrypted.
#[derive(Clone, Debug, Default)]
pub struct StackSnapshot {
    /// The stack's label.
    pub label: String,
    /// The resources that have, or may have, an object.
    pub resources: Vec<SnapshotResource>,
    /// The targets of those that have private bytes.
    pub targets: Vec<SnapshotTarget>,
    /// The outputs, by name.
    pub outputs: Vec<(String, Declaration)>,
    /// The version of each provider that it uses, by the name of its plugin.
    pub provider_versions: BTreeMap<String, String>,
    /// The reasons why secrets that the caller may read could not be fetched.
    pub failures: Vec<String>,
    /// Whether its forma took values from lookups.
    pub has_lookups: bool,
    /// The packages of its modules that were sent to the server, by checksum.
    pub sent_code: BTreeMap<String, Secret<Vec<u8>>>,
}

/// One resource of a snapshot.
#[derive(Clone, Debug, Default)]
pub struct SnapshotResource {
    /// Its label.
    pub label: String,
    /// Its type.
    pub type_name: String,
    /// Its object.
    pub current: Option<SnapshotObject>,
    /// The objects that it has replaced, and still has to delete.
    pub deposed: Vec<SnapshotObject>,
    /// The properties that were last sent. They are null if its type has no private bytes.
    pub declaration: Declaration,
    /// The positions of the stack's resources that it refers to or depends on.
    pub references: Vec<usize>,
    /// The dependencies among its options.
    pub depends_on: Vec<Reference>,
    /// The ignored paths among its options.
    pub ignore_changes: Vec<PathPattern>,
    /// The order of a replacement, if it declares one.
    pub replace_order: Option<ReplaceOrder>,
    /// Whether the outcome of its last change is unknown.
    pub is_unsettled: bool,
    /// Whether its last change failed.
    pub has_failed: bool,
    /// Whether a state edit has guessed its declaration.
    pub is_provisional: bool,
}

/// An object at a provider.
#[derive(Clone, Debug, Default)]
pub struct SnapshotObject {
    /// The type that it was created as.
    pub type_name: String,
    /// The label of its target.
    pub target: String,
    /// Its fate when it is no longer wanted.
    pub deletion_policy: DeletionPolicy,
    /// Whether its create failed half-way.
    pub is_tainted: bool,
    /// Its plugin's own record of it.
    pub private: Option<Secret<Vec<u8>>>,
}

/// A target of a snapshot.
#[derive(Clone, Debug, Default)]
pub struct SnapshotTarget {
    /// Its label.
    pub label: String,
    /// The namespace of its plugin.
    pub namespace: String,
    /// Its configuration.
    pub config: Declaration,
}

/// A value as it was declared.
pub type Declaration = Tree<DeclaredLeaf>;

/// A part of a [`Declaration`] that is not plain data.
#[derive(Clone, Debug)]
pub enum DeclaredLeaf {
    /// A secret. A text or a document with a secret in it is one too, since its parts are not stored.
    Secret {
        /// The plaintext, unless it is not stored or the caller may not read it.
        value: Option<Secret<Json>>,
        /// The digest that it compares as, if it is part of a resource or a target.
        digest: Option<Digest>,
    },
    /// A reference, a text with references, or a formula.
    Computed(Computation),
}

impl Leaf for DeclaredLeaf {}

/// A value that is computed from references.
#[derive(Clone, Debug)]
pub struct Computation {
    /// The computation. A plain reference is its only operand.
    pub term: Term,
    /// The term's operands.
    pub operands: Vec<Reference>,
    /// The result that was sent, unless it is secret.
    pub sent: Option<Json>,
    /// Whether the result is secret.
    pub is_secret: bool,
}

/// A reference to a resource, or another operand.
#[derive(Clone, Debug, Default)]
pub struct Reference {
    /// The reference as messages show it: `STACK/LABEL.PATH`. It is empty for a secret that an output states itself.
    pub name: String,
    /// The position of its resource, if that is in the snapshot.
    pub resource: Option<usize>,
    /// The property; `None` is the native id.
    pub path: Option<Path>,
    /// A path into the property, if that is JSON.
    pub json: Option<Path>,
    /// Its present value, if the caller may see it. A secret is here only if no private bytes of the snapshot have it.
    pub value: Option<Secret<Json>>,
    /// Whether that value is secret.
    pub is_secret: bool,
}

/// The result of an export.
#[derive(Debug, Default)]
pub struct Export {
    /// The files to write.
    pub files: Vec<ExportedFile>,
    /// The paths that the files name, and that have to lead to the same contents from the new directory.
    pub copies: Vec<FileCopy>,
    /// Everything that is left out or has changed its meaning, one sentence or two for each.
    pub notes: Vec<String>,
    /// The number of exported resources.
    pub resources: usize,
}

/// A file of an export.
#[derive(Debug)]
pub struct ExportedFile {
    /// Its relative path.
    pub path: String,
    /// Its bytes.
    pub content: Secret<Vec<u8>>,
    /// Whether it holds secrets.
    pub is_secret: bool,
    /// Whether it is a program.
    pub is_executable: bool,
}

/// A file or directory that a provider reads or writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileCopy {
    /// Its path, which may be relative to the directory in which Formwork runs.
    pub from: String,
    /// Its path relative to the export.
    pub to: String,
    /// Whether the resource that names it has secrets.
    pub is_secret: bool,
    /// Whether it goes into an archive, whose checksum covers the modes of its files.
    pub is_archived: bool,
    /// Whether it is certainly a path. Any other only looks like one.
    pub is_needed: bool,
}
