//! The syntax tree of the generated text: the subset of Pkl that an extracted forma needs.

use std::sync::Arc;

/// An import or a declaration. Its name is chosen once all of its uses are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Symbol(pub(super) usize);

/// The symbol of the `formae.pkl` module.
pub(super) const FORMAE: Symbol = Symbol(0);

/// An expression.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Code {
    Null,
    Bool(bool),
    Int(i64),
    Float(f64),
    Text(Arc<str>),
    /// A string with interpolated expressions.
    Interpolated(Vec<Piece>),
    Name(Symbol),
    /// `subject.name`.
    Member(Box<Code>, Arc<str>),
    /// `subject.name(arguments)`, or a call of a built-in function.
    Call(Option<Box<Code>>, Arc<str>, Vec<Code>),
    /// `read("uri")`.
    Read(Arc<str>),
    New(ClassName, Vec<Member>),
}

/// The class in a `new` expression.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ClassName {
    /// Omitted, and inferred from the context.
    Inferred,
    /// A built-in class.
    BuiltIn(&'static str),
    /// A class of an imported module.
    Of(Symbol, Arc<str>),
}

/// A piece of an interpolated string.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Piece {
    Text(Arc<str>),
    Code(Code),
}

/// A member of an object, with the comments that precede it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Member {
    pub(super) notes: Vec<String>,
    pub(super) what: MemberKind,
}

/// The syntactic form of a member.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum MemberKind {
    /// `name = value`.
    Property(Arc<str>, Code),
    /// `name { … }`.
    Amended(Arc<str>, Vec<Member>),
    /// `["key"] = value`.
    Entry(Arc<str>, Code),
    /// `["key"] { … }`.
    AmendedEntry(Arc<str>, Vec<Member>),
    Element(Code),
    /// `...collection`.
    Spread(Code),
    /// No member, only its comments.
    Nothing,
}

impl Member {
    pub(super) fn property(name: impl Into<Arc<str>>, value: Code) -> Self {
        MemberKind::Property(name.into(), value).into()
    }

    /// A comment that stands in place of a member.
    pub(super) fn note(note: String) -> Self {
        Self::from(MemberKind::Nothing).noted(note)
    }

    /// Adds a comment before the member.
    pub(super) fn noted(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }
}

impl From<MemberKind> for Member {
    fn from(what: MemberKind) -> Self {
        Self { notes: Vec::new(), what }
    }
}

impl Code {
    pub(super) fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Text(text.into())
    }

    /// `new formae.CLASS { … }`.
    pub(super) fn of_formae(class: &str, members: Vec<Member>) -> Self {
        Self::New(ClassName::Of(FORMAE, class.into()), members)
    }

    /// A reference of this class to a stack, target or policy that exists already.
    pub(super) fn existing(class: &str, label: &str) -> Self {
        Self::of_formae(class, vec![Member::property("label", Self::text(label))])
    }

    /// `formae.FUNCTION(argument)`.
    pub(super) fn formae(function: &str, argument: Self) -> Self {
        Self::Name(FORMAE).call(function, vec![argument])
    }

    pub(super) fn seconds(seconds: i64) -> Self {
        Self::Int(seconds).member("s")
    }

    pub(super) fn member(self, name: impl Into<Arc<str>>) -> Self {
        Self::Member(Box::new(self), name.into())
    }

    pub(super) fn call(self, name: &str, arguments: Vec<Self>) -> Self {
        Self::Call(Some(Box::new(self)), name.into(), arguments)
    }
}

/// Visits each symbol in an expression, with the property names that the enclosing objects define.
pub(super) fn names_in<'c>(
    code: &'c Code,
    around: &mut Vec<&'c str>,
    visit: &mut impl FnMut(Symbol, &[&'c str]),
) {
    match code {
        Code::Null | Code::Bool(_) | Code::Int(_) | Code::Float(_) | Code::Text(_) | Code::Read(_) => {}
        Code::Interpolated(pieces) => {
            for piece in pieces {
                if let Piece::Code(code) = piece {
                    names_in(code, around, visit);
                }
            }
        }
        Code::Name(symbol) => visit(*symbol, around),
        Code::Member(subject, _) => names_in(subject, around, visit),
        Code::Call(subject, _, arguments) => {
            if let Some(subject) = subject {
                names_in(subject, around, visit);
            }
            for argument in arguments {
                names_in(argument, around, visit);
            }
        }
        Code::New(class, members) => {
            if let ClassName::Of(symbol, _) = class {
                visit(*symbol, around);
            }
            names_in_body(members, around, visit);
        }
    }
}

/// Like [`names_in`], for an object's body.
pub(super) fn names_in_body<'c>(
    members: &'c [Member],
    around: &mut Vec<&'c str>,
    visit: &mut impl FnMut(Symbol, &[&'c str]),
) {
    let before = around.len();
    around.extend(members.iter().filter_map(|member| match &member.what {
        MemberKind::Property(name, _) | MemberKind::Amended(name, _) => Some(&**name),
        _ => None,
    }));
    for member in members {
        match &member.what {
            MemberKind::Property(_, code)
            | MemberKind::Entry(_, code)
            | MemberKind::Element(code)
            | MemberKind::Spread(code) => {
                names_in(code, around, visit);
            }
            MemberKind::Amended(_, members) | MemberKind::AmendedEntry(_, members) => {
                names_in_body(members, around, visit);
            }
            MemberKind::Nothing => {}
        }
    }
    around.truncate(before);
}
