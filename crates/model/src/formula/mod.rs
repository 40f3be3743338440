//! Values that are computed from references and secrets: documents, and operations such as `split`.

mod documents;
mod error;
mod functions;
mod patterns;
mod preview;
#[cfg(test)]
mod tests;
mod traces;

pub use error::FormulaError;

use crate::codes::codes;
use crate::{Digest, InstanceKey, Json, canonical_bytes, digest_of};
use error::Problem;
use serde::{Deserialize, Serialize};

/// The most bytes that one evaluation may produce, intermediate results included.
const MAX_BYTES: usize = 64 << 20;

/// A computation on operands.
#[derive(Clone, Debug, PartialEq)]
pub struct Formula(Term);

/// A node of a [`Formula`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Term {
    /// Data that is not secret.
    Literal(Json),
    /// The operand at this position.
    Operand(usize),
    /// A function with its arguments.
    Call(Function, Vec<Term>),
}

codes! {
    /// A function of a [`Formula`]. Those that Pkl also has give the same results as there.
    #[non_exhaustive]
    Function {
        /// Concatenates its arguments.
        Text = "text",
        /// A list of its arguments.
        Array = "array",
        /// An object of alternating keys and values.
        Object = "object",
        /// A value as compact JSON, with sorted keys.
        Json = "json",
        /// A value as block-style YAML, with sorted keys.
        Yaml = "yaml",
        /// The base64 encoding of a string.
        Base64 = "base64",
        /// Splits a string at a separator, and drops empty trailing parts.
        Split = "split",
        /// Joins a list with a separator.
        Join = "join",
        /// Replaces each occurrence of a string.
        ReplaceAll = "replaceAll",
        /// Converts a string to upper case.
        ToUpperCase = "toUpperCase",
        /// Converts a string to lower case.
        ToLowerCase = "toLowerCase",
        /// An element of a list, or a member of an object.
        At = "at",
        /// The first argument, or the second if the first is null or missing.
        OrElse = "orElse",
        /// A value as compact JSON in which `<`, `>` and `&` are escaped, and numbers have no exponent.
        HtmlSafeJson = "htmlSafeJson",
        /// The MD5 digest of a string, in hexadecimal.
        Md5 = "md5",
        /// The SHA-1 digest of a string, in hexadecimal.
        Sha1 = "sha1",
        /// The SHA-256 digest of a string, in hexadecimal.
        Sha256 = "sha256",
        /// A string as a value in a URL's query.
        UrlEncode = "urlEncode",
        /// The value that a JSON string holds.
        ParseJson = "parseJson",
        /// The first characters of a string, or the first elements of a list.
        Take = "take",
        /// A string or a list without its first characters or elements.
        Drop = "drop",
        /// Splits a string at a separator, and keeps empty parts.
        SplitAll = "splitAll",
        /// Replaces each match of a regular expression. The replacement can name groups, as `$1` or `${name}`.
        ReplaceMatches = "replaceMatches",
        /// The first match of a regular expression: a string, or a list or an object of its groups.
        FirstMatch = "firstMatch",
        /// An element of a list, by an index that wraps around.
        Element = "element",
        /// A list of strings in order.
        Sort = "sort",
        /// The elements of two lists.
        Concat = "concat",
        /// A list with the elements of nested lists in their place, at any depth.
        Flatten = "flatten",
    }
}

impl Function {
    /// Its name in a forma.
    pub fn name(self) -> &'static str {
        self.as_str()
    }

    /// Whether a forma writes it as a method of its first argument.
    pub fn is_method(self) -> bool {
        !matches!(
            self,
            Self::Text
                | Self::Array
                | Self::Object
                | Self::Json
                | Self::HtmlSafeJson
                | Self::Yaml
                | Self::Base64
        )
    }
}

/// The state of one operand.
#[derive(Clone, PartialEq)]
pub enum Operand {
    /// Its value, which may be the plaintext of a secret.
    Known(Json),
    /// Its resource exists, but has no such value.
    Missing,
    /// It is not known yet, or its plaintext is not at hand.
    Pending,
}

impl std::fmt::Debug for Operand {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Known(_) => "Known(…)",
            Self::Missing => "Missing",
            Self::Pending => "Pending",
        })
    }
}

impl Formula {
    /// A formula; `None` if it is nested too deeply to be stored.
    pub fn new(term: Term) -> Option<Self> {
        let formula = Self(term);
        crate::is_storable(&formula.program()).then_some(formula)
    }

    /// Its outermost term.
    pub fn term(&self) -> &Term {
        &self.0
    }

    /// The term as JSON, which is the form that is stored.
    pub fn program(&self) -> String {
        serde_json::to_string(&self.0).unwrap_or_default()
    }

    /// The same formula with null in place of some operands. The others keep their positions.
    #[must_use]
    pub fn with_nulls(&self, is_null: &dyn Fn(usize) -> bool) -> Self {
        fn replaced(term: &Term, is_null: &dyn Fn(usize) -> bool) -> Term {
            match term {
                Term::Operand(at) if is_null(*at) => Term::Literal(Json::Null),
                Term::Call(function, arguments) => Term::Call(
                    *function,
                    arguments.iter().map(|argument| replaced(argument, is_null)).collect(),
                ),
                other => other.clone(),
            }
        }
        Self(replaced(&self.0, is_null))
    }

    /// The value; `None` if it depends on a pending operand.
    ///
    /// # Errors
    /// A function fails on the operands that are known.
    pub fn evaluate(&self, operands: &[Operand]) -> Result<Option<Json>, FormulaError> {
        Ok(match reduce(&self.0, operands)? {
            Term::Literal(value) => Some(value),
            _ => None,
        })
    }

    /// The digest that a secret result compares as. `secrets` are the digests of the pending operands, in order. The
    /// known operands count only as far as the result uses them.
    ///
    /// # Errors
    /// As [`evaluate`](Self::evaluate).
    pub fn digest(
        &self,
        key: &InstanceKey,
        operands: &[Operand],
        secrets: &[Digest],
    ) -> Result<Digest, FormulaError> {
        // The unevaluated rest of a term as JSON, with the digest of each secret operand in its place.
        fn shape(term: &Term, digests: &[Option<&Digest>]) -> Json {
            match term {
                Term::Literal(value) => serde_json::json!({ "literal": value }),
                Term::Operand(at) => serde_json::json!({ "digest": digests.get(*at) }),
                Term::Call(function, arguments) => {
                    let arguments: Vec<Json> =
                        arguments.iter().map(|argument| shape(argument, digests)).collect();
                    serde_json::json!({ "\u{0}call": function, "of": arguments })
                }
            }
        }
        let mut secrets = secrets.iter();
        let digest_at = |operand: &Operand| if *operand == Operand::Pending { secrets.next() } else { None };
        let digests: Vec<Option<&Digest>> = operands.iter().map(digest_at).collect();
        Ok(match reduce(&self.0, operands)? {
            Term::Literal(value) => digest_of(key, &value),
            rest => key.digest(&canonical_bytes(&shape(&rest, &digests))),
        })
    }
}

/// Evaluates every part of a term that has no pending operand.
fn reduce(term: &Term, operands: &[Operand]) -> Result<Term, FormulaError> {
    Reducer { operands, budget: MAX_BYTES }.reduce(term)
}

struct Reducer<'a> {
    operands: &'a [Operand],
    /// The bytes that may still be produced.
    budget: usize,
}

impl Reducer<'_> {
    /// Returns a literal if the term can be evaluated, and otherwise the term with its known parts evaluated.
    fn reduce(&mut self, term: &Term) -> Result<Term, FormulaError> {
        match term {
            Term::Literal(_) => Ok(term.clone()),
            Term::Operand(at) => match self.operands.get(*at) {
                Some(Operand::Known(value)) => self.charged(value.clone()),
                Some(Operand::Pending) => Ok(term.clone()),
                Some(Operand::Missing) => Err(Problem::Missing(*at).into()),
                None => Err(Problem::Malformed.into()),
            },
            Term::Call(Function::OrElse, arguments) => self.or_else(arguments),
            Term::Call(function, arguments) => {
                let arguments =
                    arguments.iter().map(|argument| self.reduce(argument)).collect::<Result<Vec<_>, _>>()?;
                if !arguments.iter().all(|argument| matches!(argument, Term::Literal(_))) {
                    return Ok(Term::Call(*function, arguments));
                }
                let values = arguments.into_iter().filter_map(|argument| match argument {
                    Term::Literal(value) => Some(value),
                    _ => None,
                });
                let value = functions::apply(*function, values.collect(), self.budget)?;
                match function {
                    // These only move their arguments.
                    Function::Array | Function::Object | Function::At => Ok(Term::Literal(value)),
                    _ => self.charged(value),
                }
            }
        }
    }

    /// Reduces `orElse`: its first argument, or its second if the first is null or missing.
    fn or_else(&mut self, arguments: &[Term]) -> Result<Term, FormulaError> {
        let [value, fallback] = arguments else { return Err(Problem::Malformed.into()) };
        match self.reduce(value) {
            Ok(Term::Literal(Json::Null)) => self.reduce(fallback),
            Err(error) if error.is_absence() => self.reduce(fallback),
            done @ (Ok(Term::Literal(_)) | Err(_)) => done,
            Ok(pending) => {
                // A failure of the fallback counts only if the fallback is needed.
                let fallback = self.reduce(fallback).unwrap_or_else(|_| fallback.clone());
                Ok(Term::Call(Function::OrElse, vec![pending, fallback]))
            }
        }
    }

    /// Returns a value as a literal, after deducting its size from the budget.
    fn charged(&mut self, value: Json) -> Result<Term, FormulaError> {
        let elements = value.as_array().map_or(0, Vec::len);
        let bytes = crate::string_bytes(&value) + elements * size_of::<Json>();
        self.budget = self.budget.checked_sub(bytes).ok_or(Problem::TooLarge)?;
        Ok(Term::Literal(value))
    }
}
