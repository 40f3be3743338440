//! The body of error responses, which has the same shape on every route.
//!
//! A precise code is sent in `meta`, beside the broader code that scripts match on.

use formwork_model::{ErrorCode, Failure, Json};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: ErrorDetail,
}

/// An error. It has the same form in an error response, on a failed formation and on its operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ErrorDetail {
    /// The code; `formwork explain` knows each.
    pub code: String,
    /// A message for people.
    pub message: String,
    /// Facts: `details`, `failures`, `denied_actions`, `logical_id`, …
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub meta: Option<Json>,
}

/// The member of `meta` that holds a code that refines `code`.
const PRECISE_CODE: &str = "precise_code";

impl ErrorDetail {
    /// Builds an error. For a precise code, `code` is the broader one and `meta.precise_code` is this one. A `meta` that
    /// is not an object is then dropped.
    pub fn new(code: ErrorCode, message: impl Into<String>, mut meta: Option<Json>) -> Self {
        if code.broader().is_some() {
            let mut members = meta.filter(Json::is_object).unwrap_or_default();
            members[PRECISE_CODE] = code.as_str().into();
            meta = Some(members);
        }
        Self { code: code.sent_as().to_owned(), message: message.into(), meta }
    }

    /// Returns the precise code, if it has one that this version knows. The failure of a step can have it as its `code`.
    pub fn precise_code(&self) -> Option<ErrorCode> {
        let in_meta = self.meta.as_ref().and_then(|meta| ErrorCode::parse(meta[PRECISE_CODE].as_str()?));
        let code =
            in_meta.filter(|code| code.sent_as() == self.code).or_else(|| ErrorCode::parse(&self.code));
        code.filter(|code| code.broader().is_some())
    }

    /// Returns the code to show to people: the precise one if this version knows it, or else `code`.
    pub fn shown_code(&self) -> &str {
        match self.precise_code() {
            Some(code) => code.as_str(),
            None => &self.code,
        }
    }
}

impl From<Failure> for ErrorDetail {
    fn from(failure: Failure) -> Self {
        Self { code: failure.code, message: failure.message, meta: failure.meta }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_precise_code_is_added_to_meta() {
        let error = ErrorDetail::new(ErrorCode::StateUnavailable, "m", Some(json!({ "a": 1 })));
        let meta = json!({ "a": 1, "precise_code": "STATE_UNAVAILABLE" });
        assert_eq!(json!(error), json!({ "code": "REQUEST_TIMEOUT", "message": "m", "meta": meta }));
        assert_eq!(error.shown_code(), "STATE_UNAVAILABLE");
        assert_eq!(ErrorDetail::new(ErrorCode::HandlersBusy, "m", None).shown_code(), "HANDLERS_BUSY");
    }

    #[test]
    fn the_codes_of_a_newer_server_parse() {
        for (code, precise) in [("NEW", "NEWER"), ("FORBIDDEN", "NEWER"), ("FORBIDDEN", "STATE_UNAVAILABLE")]
        {
            let sent =
                json!({ "error": { "code": code, "message": "m", "meta": { "precise_code": precise } } });
            let ErrorBody { error } = serde_json::from_value(sent).expect("it parses");
            assert_eq!((error.precise_code(), error.shown_code()), (None, code));
        }
    }
}
