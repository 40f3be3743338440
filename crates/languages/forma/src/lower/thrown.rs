//! Recognises the errors that `@formae` throws.
//!
//! Pkl's `throw` carries nothing but a string, and that string is also the message which `pkl eval` prints. So this is
//! the one place that reads these messages. Everything else uses [`Thrown`].

use pkl_core::{DetailedError, ErrorCode};

/// The modules of `@formae` that check input variables.
const ABOUT_VARIABLES: [&str; 2] = ["/internal/properties.pkl", "/internal/stand-ins.pkl"];

/// An error of `@formae` that Formwork treats in its own way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Thrown<'e> {
    /// The variable of this name has an invalid declaration or value.
    InvalidVariable(&'e str),
    /// The type of the secret variable of this name accepts no dummy value.
    UnprotectableVariable(&'e str),
    /// A secret that a lookup has withheld is used.
    WithheldSecret,
}

impl<'e> Thrown<'e> {
    /// Recognises an error by the module that threw it and by its message; `None` for any other error.
    pub(crate) fn from_error(error: &'e DetailedError) -> Option<Self> {
        if error.code != ErrorCode::Thrown {
            return None;
        }
        let thrower = &error.place()?.uri;
        if thrower.ends_with("/internal/lookups.pkl") && error.message.contains("a lookup does not return") {
            return Some(Self::WithheldSecret);
        }
        if !ABOUT_VARIABLES.iter().any(|module| thrower.ends_with(module)) {
            return None;
        }
        let (name, problem) = error.message.strip_prefix("The property `")?.split_once('`')?;
        Some(if problem.starts_with(" cannot be kept secret, ") {
            Self::UnprotectableVariable(name)
        } else {
            Self::InvalidVariable(name)
        })
    }
}
