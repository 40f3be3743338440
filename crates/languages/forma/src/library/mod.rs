//! Functions of the host, which a program calls by reading `libext:///<library>/<function>?<arguments>`.
//!
//! The response is JSON: `{"Body": {…}}`, or `{"Error": "…"}` for an error that the caller can fix.

mod call;
mod crypto;
mod password_hash;
mod random;

use formwork_core_model::Secret;
use parking_lot::Mutex;
use pkl_core::EvaluatorBuilder;
use pkl_core::host::{ReadError, Resource, ResourceReader};
use serde_json::{Value, json};
use std::fmt;
use std::sync::Arc;

use call::Call;
use formwork_secret::{MIN_SECRET_BYTES, SystemDraw};

/// The scheme of the functions.
pub const SCHEME: &str = "libext";

/// Why a function has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum CallError {
    #[error("there is no function `{function}` in the library `{library}`")]
    Unknown { library: String, function: String },
    #[error("the argument `{0}` is missing")]
    Missing(&'static str),
    #[error("the argument `{name}` must be {wanted}, not `{given}`")]
    Argument { name: &'static str, wanted: &'static str, given: String },
    #[error("{0}")]
    Failed(String),
}

impl CallError {
    fn argument(name: &'static str, wanted: &'static str, given: &str) -> Self {
        Self::Argument { name, wanted, given: given.to_owned() }
    }
}

/// Lets programs call the functions. Results are not cached, so each read makes a new call.
pub fn add_to(builder: EvaluatorBuilder) -> EvaluatorBuilder {
    builder.volatile_resource_reader(LibraryReader::default())
}

/// Like [`add_to`], and records the generated random values in `drawn`.
pub fn add_noting(builder: EvaluatorBuilder, drawn: &RandomValues) -> EvaluatorBuilder {
    builder.volatile_resource_reader(LibraryReader { drawn: Some(drawn.clone()) })
}

/// The random values that functions have generated, which will differ in the next evaluation.
#[derive(Clone, Default)]
pub struct RandomValues(Arc<Mutex<Vec<Secret<String>>>>);

/// The maximum number of values that are recorded.
const MAX_RECORDED: usize = 10_000;

impl RandomValues {
    /// Records each string in a function's result that is long enough.
    fn note(&self, answer: &Value) {
        match answer {
            Value::Object(members) => members.values().for_each(|member| self.note(member)),
            Value::String(text) if text.len() >= MIN_SECRET_BYTES => {
                let mut drawn = self.0.lock();
                if drawn.len() < MAX_RECORDED {
                    drawn.push(Secret::new(text.clone()));
                }
            }
            _ => {}
        }
    }

    /// Whether no value was recorded.
    pub fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Whether a string contains a recorded value.
    pub fn is_in(&self, text: &str) -> bool {
        let drawn = self.0.lock();
        drawn.iter().any(|value| text.contains(value.expose().as_str()))
    }
}

impl fmt::Debug for RandomValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RandomValues").finish_non_exhaustive()
    }
}

/// A resource reader that runs the calls.
#[derive(Clone, Debug, Default)]
pub struct LibraryReader {
    drawn: Option<RandomValues>,
}

impl ResourceReader for LibraryReader {
    fn scheme(&self) -> &str {
        SCHEME
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let call = Call::parse(uri).ok_or_else(|| {
            ReadError::InvalidUri("Expected `libext:///<library>/<function>?<arguments>`.".to_owned())
        })?;
        let answer = match run(&call) {
            Ok(body) => {
                self.drawn.iter().for_each(|drawn| drawn.note(&body));
                json!({ "Body": body })
            }
            Err(error) => json!({ "Error": error.to_string() }),
        };
        Ok(Some(Resource::Bytes(answer.to_string().into_bytes().into())))
    }
}

/// Runs the function that a call names.
fn run(call: &Call) -> Result<Value, CallError> {
    match (call.library.as_str(), call.function.as_str()) {
        ("random", "id") => random::id(call, &mut SystemDraw),
        ("random", "password") => random::password(call, &mut SystemDraw),
        ("bcrypt", "hash") => password_hash::hash(call),
        ("crypto", "keyPair") => crypto::key_pair(call),
        _ => Err(CallError::Unknown { library: call.library.clone(), function: call.function.clone() }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;

    fn answer(uri: &str) -> Value {
        let Some(Resource::Bytes(bytes)) = LibraryReader::default().read(uri).unwrap() else {
            panic!("no bytes")
        };
        serde_json::from_slice(&bytes).unwrap()
    }

    #[test]
    fn a_call_answers_with_a_body() {
        let id = answer("libext:///random/id?length=18")["Body"]["id"].as_i64().unwrap();
        assert!((100_000_000_000_000_000..=999_999_999_999_999_999).contains(&id));
    }

    #[test]
    fn what_the_caller_can_mend_is_an_answer() {
        assert_eq!(
            answer("libext:///random/id?length=19"),
            json!({ "Error": "the argument `length` must be a whole number from 1 to 18, not `19`" })
        );
        assert_eq!(
            answer("libext:///random/no"),
            json!({ "Error": "there is no function `no` in the library `random`" })
        );
    }

    #[test]
    fn what_is_no_call_is_refused() {
        assert!(matches!(LibraryReader::default().read("libext:random"), Err(ReadError::InvalidUri(_))));
    }
}
