//! The facts of a diagnostic that other code acts on.
//!
//! A *forma* is a Pkl file that declares resources. A confinement restricts which files, downloads, programs and
//! environment variables its evaluation may use.

use std::sync::Arc;

/// The facts of a diagnostic that its code does not give. Code that treats a diagnostic in a special way matches on
/// this, never on the message.
///
/// A detail stays in the process that found it: it is neither stored nor sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiagnosticDetail {
    /// A property, a method, a type or a module of Pkl does not exist.
    UnknownName,
    /// The address of an import, or of an `amends` or `extends` clause, leads to no module.
    UnknownModule {
        /// The address as it is written.
        address: Arc<str>,
        /// Whether the module gets its name from the address, as in an `import` clause without `as`.
        is_named_by_address: bool,
    },
    /// A name does not exist, and others are near it. Writing one of those in its place is the whole correction.
    MisspeltName {
        /// The name as it is written.
        name: Arc<str>,
        /// The names that may be meant, the likeliest first.
        meant: Vec<Arc<str>>,
    },
    /// A value of Pkl has another type than the declared one.
    WrongType,
    /// An [`UnknownName`](Self::UnknownName) or a [`WrongType`](Self::WrongType) that is about a null.
    UnexpectedNull,
    /// Code of Pkl is wrong for every value of its types, as is a call with too few arguments.
    InvalidCode,
    /// A document has a list without a type, which is empty and so would be written as an object.
    UntypedEmptyList,
    /// An object of Pkl defines a member twice.
    DuplicateMember,
    /// A type constraint does not hold. The message quotes only its source text.
    ViolatedConstraint,
    /// A property without a value is read.
    UndefinedProperty {
        /// Its name.
        name: Arc<str>,
    },
    /// An input variable has no valid value.
    Variable {
        /// The name that sets it.
        name: Arc<str>,
        /// Whether a value was given for it.
        is_given: bool,
        /// Whether it, or a required part of it, has no value.
        is_missing: bool,
    },
    /// A forma reads an environment variable that is not set.
    UnsetEnvironmentVariable,
    /// A forma uses a secret that a lookup has withheld.
    WithheldSecret,
    /// The evaluation has used up its time.
    TimeLimit,
    /// The evaluation needs more memory than it may have.
    MemoryLimit,
    /// A confinement keeps the forma from a file, a download or a program.
    Refused,
    /// A confinement keeps the forma from an environment variable.
    RefusedEnvironmentVariable,
    /// The supervisor of a command does not allow a lookup.
    DisallowedLookup,
    /// A YAML document has a tag that is not supported.
    YamlTag,
    /// A stack, or a resource in it, does not exist.
    MissingInStack {
        /// The stack's label.
        stack: Arc<str>,
    },
    /// A resource has an import, but its state already has or had an object.
    StaleImport,
    /// A protected or retained object may be lost with a replaced one that it names.
    MayBeLost,
    /// A resource differs from the object that it imports, in a way that would replace the object.
    MismatchedImport,
    /// The object that a resource imports does not exist.
    MissingImport,
}
