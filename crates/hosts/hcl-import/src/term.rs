//! A translated expression ([`Term`]), or the reason why an expression has no translation ([`Gap`]).
//!
//! A term's frame is the literal text that its code reveals. It decides whether the term may be written as a secret.
//!
//! Every list is a `Listing` and every map or object a `Mapping`. The code is on one line, so that a string can interpolate it.

use crate::Cause;
use crate::names::{escaped, escaped_lines, string};
use crate::shape::Shape;
use formwork_forma_model::extract::frames::{HOLE, is_harmless};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Stands in a frame for a word that is not known, such as a loop's key. It is a letter that texts rarely have.
pub(crate) const WORD: char = '\u{1c2}';

/// Why an expression has no translation.
#[derive(Clone, Debug)]
pub(crate) struct Gap {
    /// A clause that quotes no value.
    pub(crate) reason: String,
    pub(crate) cause: Cause,
    pub(crate) is_secret: bool,
    /// Whether Terraform has been asked for the value already.
    pub(crate) was_asked: bool,
}

/// A translation, or the reason why there is none.
pub(crate) type Translated<T = Term> = Result<T, Gap>;

impl Gap {
    /// A gap with the general cause [`Cause::Expression`].
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self::because(Cause::Expression, reason)
    }

    pub(crate) fn because(cause: Cause, reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), cause, is_secret: false, was_asked: false }
    }

    /// The gap of an expression whose translation would reveal a secret.
    pub(crate) fn secret() -> Self {
        Self { is_secret: true, ..Self::because(Cause::Secret, "it is made from a secret") }
    }
}

/// The type of a term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ty {
    /// Null, and the elements of an empty collection.
    Null,
    Bool,
    Number,
    Text,
    List(Rc<Ty>),
    /// A sorted list of distinct elements, each of which is its own key.
    Set(Rc<Ty>),
    Map(Rc<Ty>),
    Object(Rc<BTreeMap<String, Ty>>),
    /// Any value without references.
    Plain,
    /// A value that may be or contain a reference.
    Mixed,
    /// A reference, whose value Pkl cannot see.
    Ref(Shape),
    /// The resource or module call with this position among the declarations.
    Declared(usize),
    /// Not a value that a property could have.
    Unusable,
}

impl Ty {
    /// Whether the type, or a part of it at any depth, passes a test.
    pub(crate) fn any(&self, test: fn(&Self) -> bool) -> bool {
        test(self)
            || match self {
                Self::List(element) | Self::Set(element) | Self::Map(element) => element.any(test),
                Self::Object(members) => members.values().any(|member| member.any(test)),
                _ => false,
            }
    }

    /// Whether Pkl sees the whole value.
    pub(crate) fn is_plain(&self) -> bool {
        !self.any(|part| matches!(part, Self::Mixed | Self::Ref(_) | Self::Declared(_) | Self::Unusable))
    }

    /// Whether it is data, with or without references.
    pub(crate) fn is_value(&self) -> bool {
        !self.any(|part| matches!(part, Self::Declared(_) | Self::Unusable))
    }

    pub(crate) fn is_scalar(&self) -> bool {
        matches!(self, Self::Bool | Self::Number | Self::Text)
    }

    pub(crate) fn list_element(&self) -> Option<Self> {
        match self {
            Self::List(element) | Self::Set(element) => Some(Self::clone(element)),
            _ => None,
        }
    }

    pub(crate) fn map_element(&self) -> Option<Self> {
        match self {
            Self::Map(element) => Some(Self::clone(element)),
            Self::Object(members) => Some(Self::common(members.values())),
            _ => None,
        }
    }

    /// The type of any element or member, also where only the evaluation shows whether there are some.
    pub(crate) fn element(&self) -> Self {
        match self {
            Self::Ref(shape) => Self::Ref(shape.element()),
            Self::Null | Self::Mixed | Self::Unusable => self.clone(),
            Self::Declared(_) => Self::Unusable,
            _ => self.list_element().or_else(|| self.map_element()).unwrap_or(Self::Plain),
        }
    }

    /// Whether only the evaluation shows what kind of value it is.
    pub(crate) fn is_open(&self) -> bool {
        matches!(self, Self::Null | Self::Plain | Self::Mixed)
    }

    /// The type of a value that has any one of these types.
    pub(crate) fn common<'t>(all: impl Iterator<Item = &'t Self>) -> Self {
        all.fold(Self::Null, |common, next| common.or(next))
    }

    /// The type of a value that has one of two types.
    pub(crate) fn or(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Null, only) | (only, Self::Null) => return only.clone(),
            _ if self == other => return self.clone(),
            (Self::Ref(_), Self::Ref(_)) => return Self::Ref(Shape::Any),
            (Self::Set(one), Self::Set(other)) => return Self::Set(one.or(other).into()),
            (set @ Self::Set(_), Self::List(none)) | (Self::List(none), set @ Self::Set(_))
                if **none == Self::Null =>
            {
                return set.clone();
            }
            (Self::Object(one), Self::Object(other)) => {
                let mut members = BTreeMap::clone(one);
                for (key, member) in other.iter() {
                    let both = one.get(key).map_or_else(|| member.clone(), |own| own.or(member));
                    members.insert(key.clone(), both);
                }
                return Self::Object(members.into());
            }
            _ => {}
        }
        if let Some((one, other)) = self.list_element().zip(other.list_element()) {
            Self::List(one.or(&other).into())
        } else if let Some((one, other)) = self.map_element().zip(other.map_element()) {
            Self::Map(one.or(&other).into())
        } else if self.is_plain() && other.is_plain() {
            Self::Plain
        } else if self.is_value() && other.is_value() {
            Self::Mixed
        } else {
            Self::Unusable
        }
    }
}

/// The parts of a term, as far as they are known.
#[derive(Clone, Debug)]
pub(crate) enum Form {
    Computed,
    /// Computed, and never null.
    Present,
    /// A string, a number, a boolean or null.
    Literal(Json),
    Items(Rc<Vec<Term>>),
    Entries(Rc<Vec<(String, Term)>>),
    /// The members of a new collection.
    Body(String),
}

/// The Pkl code of an expression, with the known facts about its value.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) code: String,
    pub(crate) ty: Ty,
    pub(crate) form: Form,
    /// Whether the code needs parentheses as an operand.
    pub(crate) is_compound: bool,
    /// Whether the code is a name for its parts, or is otherwise better than they are.
    pub(crate) is_named: bool,
    /// The code of a string of several lines, between triple quotes.
    pub(crate) in_lines: Option<String>,
    /// The text that its code reveals, with a [`HOLE`] for each reference and secret variable. Alternatives and elements
    /// have a line each.
    pub(crate) frame: String,
}

/// A part of a string.
pub(crate) enum Piece {
    Text(String),
    Term(Term),
}

impl Term {
    pub(crate) fn new(code: impl Into<String>, ty: Ty) -> Self {
        Self {
            code: code.into(),
            ty,
            form: Form::Computed,
            is_compound: false,
            is_named: false,
            in_lines: None,
            frame: format!("{WORD} {WORD}"),
        }
    }

    /// The term with another frame.
    pub(crate) fn framed(self, frame: impl Into<String>) -> Self {
        Self { frame: frame.into(), ..self }
    }

    /// The frame of any of its elements.
    pub(crate) fn element_frame(&self) -> String {
        match &self.form {
            Form::Entries(entries) => frame_of(entries.iter().map(|(_, entry)| entry)),
            _ => self.frame.clone(),
        }
    }

    /// Whether it can be written as the value of a sensitive attribute: it is empty, or has its secrets from elsewhere.
    pub(crate) fn shows_no_secret(&self) -> bool {
        self.frame.is_empty() || self.frame.contains(HOLE) && is_harmless(&self.frame, |_| true)
    }

    /// A term whose code needs parentheses as an operand.
    pub(crate) fn compound(code: String, ty: Ty) -> Self {
        Self { is_compound: true, ..Self::new(code, ty) }
    }

    /// The same value, reached through `code`, such as the name of a local.
    pub(crate) fn named(self, code: String) -> Self {
        Self { code, is_compound: false, is_named: true, in_lines: None, ..self }
    }

    /// A string literal.
    pub(crate) fn text(text: &str) -> Self {
        let in_lines = text.trim().contains('\n').then(|| format!("\"\"\"\n{}\n\"\"\"", escaped_lines(text)));
        Self {
            form: Form::Literal(text.into()),
            in_lines,
            frame: text.replace(HOLE, "0"),
            ..Self::new(string(text), Ty::Text)
        }
    }

    pub(crate) fn of_json(value: &Json) -> Self {
        let ty = match value {
            Json::Null => Ty::Null,
            Json::Bool(_) => Ty::Bool,
            Json::Number(_) => Ty::Number,
            Json::String(text) => return Self::text(text),
            Json::Array(items) => return Self::list(items.iter().map(Self::of_json).collect()),
            Json::Object(members) => {
                return Self::object(
                    members.iter().map(|(key, entry)| (key.clone(), Self::of_json(entry))).collect(),
                );
            }
        };
        let code = value.to_string();
        let frame = if value.is_number() { code.clone() } else { String::new() };
        Self {
            form: Form::Literal(value.clone()),
            is_compound: code.starts_with('-'),
            frame,
            ..Self::new(code, ty)
        }
    }

    /// A new `Listing` or `Mapping` with these members.
    pub(crate) fn collection(members: String, ty: Ty) -> Self {
        let class = if ty.list_element().is_some() { "Listing" } else { "Mapping" };
        let code = format!("new {class} {{ {members} }}");
        Self { form: Form::Body(members), ..Self::compound(code, ty) }
    }

    /// A `Listing` whose items are known.
    pub(crate) fn list(items: Vec<Self>) -> Self {
        let ty = Ty::List(Ty::common(items.iter().map(|item| &item.ty)).into());
        let members = items.iter().map(|item| item.code.as_str()).collect::<Vec<_>>().join("; ");
        let frame = frame_of(&items);
        Self { form: Form::Items(items.into()), frame, ..Self::collection(members, ty) }
    }

    /// A `Mapping` whose keys and values are known.
    pub(crate) fn object(entries: Vec<(String, Self)>) -> Self {
        let ty =
            Ty::Object(Rc::new(entries.iter().map(|(key, entry)| (key.clone(), entry.ty.clone())).collect()));
        let members = entries_code(&entries);
        let line = |(key, entry): &(String, Self)| {
            let key = key.replace(|letter: char| !letter.is_alphanumeric(), "_");
            let is_collection = entry.ty.list_element().is_some() || entry.ty.map_element().is_some();
            if is_collection {
                format!("{key}={{{}}}", entry.frame)
            } else {
                format!("{key}={}", entry.frame)
            }
        };
        let frame = entries
            .iter()
            .filter(|(_, entry)| !entry.frame.is_empty())
            .map(line)
            .collect::<Vec<_>>()
            .join("\n");
        Self { form: Form::Entries(entries.into()), frame, ..Self::collection(members, ty) }
    }

    /// A string of several parts. `formae` is the symbol of that module.
    pub(crate) fn template(pieces: &[Piece], formae: &str) -> Translated {
        // The string is built in four forms: single-line code, multi-line code, its literal text, and its frame.
        let mut line = String::new();
        let mut lines = String::new();
        let mut text = String::new();
        let mut frame = String::new();
        let mut is_literal = true;
        let mut is_plain = true;
        for piece in pieces {
            match piece {
                Piece::Text(own) => {
                    line.push_str(&escaped(own));
                    lines.push_str(&escaped_lines(own));
                    text.push_str(own);
                    frame.push_str(&own.replace(HOLE, "0"));
                }
                Piece::Term(term)
                    if term.ty.is_scalar() || term.ty.is_open() || matches!(term.ty, Ty::Ref(_)) =>
                {
                    let code = format!("\\({})", term.code);
                    line.push_str(&code);
                    lines.push_str(&code);
                    frame.push_str(&term.frame);
                    is_literal = false;
                    is_plain &= term.ty.is_plain();
                }
                Piece::Term(_) => return Err(Gap::new("it puts a value that is not text into a string")),
            }
        }
        if is_literal {
            return Ok(Self::text(&text));
        }
        let wrapped = |code: String| if is_plain { code } else { format!("{formae}.embed({code})") };
        let in_lines = text.trim().contains('\n').then(|| wrapped(format!("\"\"\"\n{lines}\n\"\"\"")));
        let ty = if is_plain { Ty::Text } else { Ty::Ref(Shape::Text) };
        Ok(Self { in_lines, frame, ..Self::new(wrapped(format!("\"{line}\"")), ty) })
    }

    /// The code, as the operand of an operator or the receiver of a call.
    pub(crate) fn operand(&self) -> String {
        if self.is_compound { format!("({})", self.code) } else { self.code.clone() }
    }

    /// The term with a member access or a call appended.
    pub(crate) fn then(&self, access: &str, ty: Ty) -> Self {
        Self::new(format!("{}{access}", self.operand()), ty)
    }

    /// The code where it is the whole value of a property.
    pub(crate) fn value(&self) -> String {
        self.in_lines.clone().unwrap_or_else(|| self.code.clone())
    }

    pub(crate) fn literal(&self) -> Option<&Json> {
        match &self.form {
            Form::Literal(value) => Some(value),
            _ => None,
        }
    }

    /// Whether it is null whatever the variables are.
    pub(crate) fn is_null(&self) -> bool {
        self.literal().is_some_and(Json::is_null)
    }

    pub(crate) fn literal_text(&self) -> Option<&str> {
        self.literal()?.as_str()
    }

    /// Whether it is written out in the configuration, at any depth.
    pub(crate) fn is_literal(&self) -> bool {
        match &self.form {
            Form::Literal(_) => true,
            Form::Items(items) => items.iter().all(Self::is_literal),
            Form::Entries(entries) => entries.iter().all(|(_, entry)| entry.is_literal()),
            Form::Computed | Form::Present | Form::Body(_) => false,
        }
    }
}

/// The frame of a value that is, or is made of, some others.
pub(crate) fn frame_of<'t>(terms: impl IntoIterator<Item = &'t Term>) -> String {
    let mut frames: Vec<&str> =
        terms.into_iter().map(|term| term.frame.as_str()).filter(|frame| !frame.is_empty()).collect();
    frames.dedup();
    frames.join("\n")
}

/// The code of a mapping's entries, on one line.
pub(crate) fn entries_code(entries: &[(String, Term)]) -> String {
    entries
        .iter()
        .map(|(key, entry)| format!("[{}] = {}", string(key), entry.code))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The code of the terms, as the arguments of a call.
pub(crate) fn codes(terms: &[Term]) -> String {
    terms.iter().map(|term| term.code.as_str()).collect::<Vec<_>>().join(", ")
}
