//! Why a change is left to a person.

/// Why a change can't be written into the source safely.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// The source has a change of its own.
    #[error("its declaration was changed too since it was last applied")]
    Conflict,
    /// The code serves something else as well, which is named.
    #[error("its code is shared: editing it would also change `{0}`")]
    Shared(String),
    /// It is a YAML alias, or comes by a merge key.
    #[error("it is an alias of a value that is written elsewhere")]
    Alias,
    /// A generator or a spread makes it.
    #[error("it is made by a loop, a condition or a spread")]
    Generated,
    /// It is no literal.
    #[error("its value is computed")]
    Computed,
    /// It is given from outside.
    #[error("its value comes from a parameter")]
    Parameter,
    /// It is another resource's value.
    #[error("its value refers to another resource")]
    Reference,
    /// It is, or holds, a secret.
    #[error("it holds a secret, and those are never written to a file")]
    Secret,
    /// The first value stays whatever the source says.
    #[error("its value is set once")]
    SetOnce,
    /// The file is not the user's.
    #[error("it is declared in a package, or otherwise outside the files of the forma")]
    Foreign,
    /// The value can only be written anew as a whole.
    #[error("it has to be written anew, which would lose the comments in it")]
    Commented,
    /// What is named refers to a resource that is gone.
    #[error("`{0}` still refers to it")]
    Referenced(String),
    /// A forma says nothing of a stack that it has no resource in.
    #[error("it is the last resource of its stack, which only `destroy` ends")]
    LastOfStack,
    /// The language or the schema can't say the value, for this reason.
    #[error("the value can't be written: {0}")]
    Unwritable(String),
    /// The edited source has a mistake. Its message is not repeated, since it may quote a secret.
    #[error("the source would not be valid with it")]
    Invalid,
    /// The edited source declares something else than was meant.
    #[error("the edit would not declare what is there")]
    Ineffective,
    /// Another change edits the same bytes.
    #[error("its code is shared with something that was changed in another way")]
    Contested,
    /// The bound on evaluations was reached.
    #[error("too many other edits failed before this one could be verified")]
    Unverified,
}
