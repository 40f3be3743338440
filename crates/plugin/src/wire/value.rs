//! Helpers that encode and decode the fields of protobuf messages, and the error for an invalid message.

use formwork_model::{Json, Secret};

/// Why a message is invalid. The error never quotes the message, which may hold secrets.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    /// A field that must be set is not.
    #[error("`{field}` is not set")]
    Missing {
        /// Which.
        field: &'static str,
    },
    /// A field is not the text of a JSON value.
    #[error("`{field}` is not JSON: {kind} at line {line}, column {column}")]
    Json {
        /// Which.
        field: &'static str,
        /// The kind of syntax error.
        kind: &'static str,
        /// Where, in the text.
        line: usize,
        /// Where, in the line.
        column: usize,
    },
    /// A field has a value that this version of the protocol doesn't have.
    #[error("`{field}` has the value {value}, which means nothing")]
    Unknown {
        /// Which.
        field: &'static str,
        /// The value.
        value: i32,
    },
    /// A field is not of the form that it must have.
    #[error("`{field}` is not {expected}")]
    Invalid {
        /// Which.
        field: &'static str,
        /// The expected form.
        expected: &'static str,
    },
}

impl WireError {
    fn json(field: &'static str, error: &serde_json::Error) -> Self {
        // The error's own message is not used, because it may quote a secret.
        let kind = match error.classify() {
            serde_json::error::Category::Eof => "it ends too early",
            _ => "a mistake",
        };
        Self::Json { field, kind, line: error.line(), column: error.column() }
    }
}

/// Converts an enum to and from its protobuf counterpart, whose `Unspecified` is an error.
macro_rules! same_enum {
    ($name:ident of $field:literal { $($variant:ident)* }) => {
        impl From<$name> for pb::$name {
            fn from(ours: $name) -> Self {
                match ours { $($name::$variant => Self::$variant,)* }
            }
        }

        impl pb::$name {
            fn read(value: i32) -> Result<$name, WireError> {
                match Self::try_from(value) {
                    $(Ok(Self::$variant) => Ok($name::$variant),)*
                    Ok(Self::Unspecified) => Err(WireError::Missing { field: $field }),
                    Err(_) => Err(WireError::Unknown { field: $field, value }),
                }
            }
        }
    };
}

pub(super) use same_enum;

/// Decodes an enum with `read`; `usual` if it is unspecified, which protobuf sends as 0.
pub(super) fn enum_or<T>(
    value: i32,
    read: fn(i32) -> Result<T, WireError>,
    usual: T,
) -> Result<T, WireError> {
    if value == 0 { Ok(usual) } else { read(value) }
}

/// Encodes a value as JSON text.
pub(super) fn encode_json(value: &Json) -> Vec<u8> {
    // Serialising cannot fail, since keys are strings and numbers are finite. If it did, the other side would reject
    // the `null`.
    serde_json::to_vec(value).unwrap_or_else(|_| b"null".to_vec())
}

/// Encodes a secret value as JSON text.
pub(super) fn encode_secret(value: &Secret<Json>) -> Vec<u8> {
    encode_json(value.expose())
}

/// Decodes a field's JSON text.
pub(super) fn decode_json(field: &'static str, text: &[u8]) -> Result<Json, WireError> {
    serde_json::from_slice(text).map_err(|error| WireError::json(field, &error))
}

/// Decodes a field's JSON text as a secret.
pub(super) fn decode_secret(field: &'static str, text: &[u8]) -> Result<Secret<Json>, WireError> {
    decode_json(field, text).map(Secret::new)
}

/// Decodes a field's JSON text, if the field is set.
pub(super) fn decode_optional(field: &'static str, text: Option<&[u8]>) -> Result<Option<Json>, WireError> {
    text.map(|text| decode_json(field, text)).transpose()
}

/// A field that must be set.
pub(super) fn present<T>(field: &'static str, found: Option<T>) -> Result<T, WireError> {
    found.ok_or(WireError::Missing { field })
}

/// A string field that must not be empty.
pub(super) fn non_empty<T: From<String>>(field: &'static str, text: String) -> Result<T, WireError> {
    if text.is_empty() { Err(WireError::Missing { field }) } else { Ok(T::from(text)) }
}

/// An optional string field. An empty string counts as absent.
pub(super) fn optional_non_empty<T: From<String>>(text: Option<String>) -> Option<T> {
    text.filter(|text| !text.is_empty()).map(T::from)
}
