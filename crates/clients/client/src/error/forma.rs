//! Errors in loading a forma.

use super::file::FileError;
use super::pkl::EvalError;
use super::session::SessionError;
use formwork_core_model::{Diagnostics, SourceMap, Suggest};
use formwork_forma::{FormaError, Invalid};
use std::path::PathBuf;

/// The reason that a forma cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The forma has errors with source locations.
    #[error("the forma is invalid")]
    Invalid {
        /// The errors, and any warnings.
        diagnostics: Diagnostics,
        /// The files that they refer to.
        map: Box<SourceMap>,
    },
    /// The module or its project cannot be evaluated.
    #[error(transparent)]
    Eval(#[from] EvalError),
    /// A JSON forma or a variable file cannot be used.
    #[error(transparent)]
    File(#[from] FileError),
    /// The inputs do not fit each other.
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// The plugins of this machine cannot be listed.
    #[error(transparent)]
    Plugins(#[from] SessionError),
    /// The server refused a lookup, or could not be reached.
    #[error(transparent)]
    Lookup(formwork_api::ClientError),
}

impl From<Invalid> for LoadError {
    fn from(Invalid { found, source_map }: Invalid) -> Self {
        Self::Invalid { diagnostics: found, map: Box::new(source_map) }
    }
}

/// An error in the choice of a forma, its properties or its variable files.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum UsageError {
    /// The module is not a forma, or its `formae` package is incompatible.
    #[error("{}", with_cause(.0))]
    Module(Box<FormaError>),
    /// The schema version that a target names cannot be checked.
    #[error("{0}")]
    Versions(String),
    #[error("the forma has no property `{name}`: {}", alternatives(name, known))]
    UnknownProperty { name: String, known: Vec<String> },
    #[error("the property `{name}` needs a value: `-p {name}=VALUE`")]
    MissingValue { name: String },
    #[error("`{}` and `{}` both set `{name}`; unset one", keys[0], keys[1])]
    VariableTwice { name: String, keys: [String; 2] },
    #[error("`{name}` in `{}` is not a variable, and `{meant}` gets no value. Correct the name, or set both", path.display())]
    MisspeltVariable { name: String, meant: String, path: PathBuf },
    #[error(
        "`{key}` is set, but an assistant may not read it, so its variable would lose that value. The person can \
         start `formwork mcp` with `--env {key}`"
    )]
    VariableWithheld { key: String },
    #[error("cannot set the property `{name}`: `{}` is already evaluated. Use the Pkl module instead", path.display())]
    PropertyForJson { name: String, path: PathBuf },
    #[error("cannot use `--var-file`: `{}` is already evaluated. Use the Pkl module instead", path.display())]
    VarFileForJson { path: PathBuf },
    #[error(
        "cannot tell the format of `{}`. The name of a `--var-file` must end with .pkl, .json, .yaml, .yml, .tfvars \
         or .env",
        path.display()
    )]
    VarFileFormat { path: PathBuf },
}

/// The end of the message for an unknown property: the most similar name, or else all known names.
fn alternatives(name: &str, known: &[String]) -> String {
    match Suggest::default().nearest(name, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean `{near}`?"),
        None if known.is_empty() => "it has no properties".to_owned(),
        None => format!("its properties are `{}`", known.join("`, `")),
    }
}

/// Joins an error's message with that of its direct cause.
pub(crate) fn with_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}
