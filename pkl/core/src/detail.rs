//! The facts of an error as data, so that a host never has to read its message.

use pkl_parser::SyntaxDetail;
use std::fmt;
use std::sync::Arc;

use crate::error::{Error, ErrorCode, SourcePlace, TraceFrame, write_error};

/// The facts of an error that its [`ErrorCode`] does not give. Classes are named as in messages, and as
/// [`Session::class_named`](crate::Session::class_named) takes them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Detail {
    /// The evaluation has used up its time.
    TimeLimit,
    /// The evaluation needs more memory than it may have.
    MemoryLimit,
    /// A property or a method does not exist. The code says which of the two.
    UnknownMember {
        /// Its name.
        name: Arc<str>,
        /// The class that lacks it; `None` for a name without a receiver.
        owner: Option<Owner>,
        /// The members with a similar name, the most similar first. A method is followed by its parameters.
        similar: Vec<Arc<str>>,
    },
    /// A class or a type alias does not exist.
    UnknownType {
        /// Its name.
        name: Arc<str>,
    },
    /// A qualified type begins with a name that is not imported.
    UnknownImport {
        /// That name.
        name: Arc<str>,
    },
    /// A module does not exist.
    UnknownModule {
        /// Its URI.
        uri: Arc<str>,
    },
    /// A resource does not exist.
    UnknownResource {
        /// Its URI, as the program gives it.
        uri: Arc<str>,
    },
    /// The project does not declare a dependency.
    UnknownDependency {
        /// Its name, without the `@`.
        name: Arc<str>,
    },
    /// A reader keeps the program from a module or a resource, such as a file outside the root directory.
    Refused {
        /// Its URI.
        uri: Arc<str>,
    },
    /// A property without a value is read.
    UndefinedProperty {
        /// Its name.
        name: Arc<str>,
    },
    /// A value does not have the declared type.
    WrongType {
        /// The type.
        expected: Arc<str>,
        /// The value's class, which is `Null` for null.
        actual: Arc<str>,
    },
    /// A key of a listing is not an integer.
    WrongKeyType {
        /// The key's class.
        actual: Arc<str>,
    },
    /// A value cannot be iterated over or spread.
    NotIterable {
        /// Its class.
        actual: Arc<str>,
    },
    /// A type constraint does not hold.
    ViolatedConstraint {
        /// Its source text.
        source: Arc<str>,
    },
    /// An operator is not defined for its operands.
    WrongOperands {
        /// The operator.
        operator: Arc<str>,
        /// The classes of the operands that were looked at.
        operands: Vec<Arc<str>>,
    },
    /// An object has a member of a kind that its class does not allow.
    MisplacedMember {
        /// The class.
        class: Arc<str>,
        /// The kind.
        kind: MemberKind,
    },
    /// A member is defined twice.
    DuplicateMember {
        /// Its name or key.
        name: Arc<str>,
    },
    /// A module that amends another declares a class, a type alias or a method that is not `local`.
    NonLocalDeclaration,
    /// A module that amends another gives a type to a property that is not `local`.
    NonLocalTypedProperty,
    /// A token cannot stand at its place.
    UnexpectedToken {
        /// The token that belongs there, if exactly one does.
        expected: Option<Arc<str>>,
    },
    /// A property's name has neither a type nor a value after it.
    IncompleteProperty,
    /// A value has members of a kind that the object into which it is spread cannot have.
    MisplacedSpread {
        /// The value's class.
        from: Arc<str>,
        /// The object's class.
        into: Arc<str>,
    },
}

/// The class in which a member was looked for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Owner {
    /// Its name.
    pub name: Arc<str>,
    /// Whether it is the class of a module.
    pub is_module: bool,
}

/// A kind of member of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberKind {
    /// `name = value`
    Property,
    /// `[key] = value`
    Entry,
    /// A value by itself.
    Element,
}

impl Detail {
    /// The same facts as those of a syntax error that the parser has found.
    pub fn of_syntax(detail: &SyntaxDetail) -> Self {
        match detail {
            SyntaxDetail::UnexpectedToken { expected } => {
                Self::UnexpectedToken { expected: expected.as_deref().map(Arc::from) }
            }
            SyntaxDetail::IncompleteProperty => Self::IncompleteProperty,
            SyntaxDetail::DuplicateMember { name } => Self::DuplicateMember { name: Arc::from(&**name) },
        }
    }
}

/// An [`Error`] with its [`Detail`]. [`Evaluator::detailed_session`](crate::Evaluator::detailed_session) returns these.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DetailedError {
    /// The kind.
    pub code: ErrorCode,
    /// The first paragraph, with the lines that belong to it (`Value: …`).
    pub message: String,
    /// Pkl's hint.
    pub hint: Option<String>,
    /// A host's own hint, which is shown in place of Pkl's. The evaluator never sets it.
    pub advice: Option<String>,
    /// The way to the place, innermost first.
    pub trace: Vec<TraceFrame>,
    /// The facts of the message, for the errors that have a [`Detail`].
    pub detail: Option<Box<Detail>>,
}

impl DetailedError {
    /// The innermost place.
    pub fn place(&self) -> Option<&SourcePlace> {
        self.trace.first().map(|frame| &frame.place)
    }

    /// The detail, in a form that a pattern can match.
    pub fn detail(&self) -> Option<&Detail> {
        self.detail.as_deref()
    }

    /// The hint that is printed with the error.
    pub fn shown_hint(&self) -> Option<String> {
        self.advice.as_ref().map(|advice| format!("hint: {advice}")).or_else(|| self.hint.clone())
    }
}

impl From<Error> for DetailedError {
    fn from(Error { code, message, hint, trace }: Error) -> Self {
        Self { code, message, hint, advice: None, trace, detail: None }
    }
}

impl From<DetailedError> for Error {
    fn from(error: DetailedError) -> Self {
        let hint = error.shown_hint();
        Self { code: error.code, message: error.message, hint, trace: error.trace }
    }
}

/// The same text as that of an [`Error`].
impl fmt::Display for DetailedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_error(f, &self.message, self.shown_hint().as_deref(), &self.trace)
    }
}

impl std::error::Error for DetailedError {}
