//! The authenticated caller of a request, as an extractor for handlers.

use crate::failure::ApiFailure;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use formwork_control::Principal;

/// Who makes the request.
#[derive(Clone, Debug)]
pub(crate) struct Caller(pub(crate) Principal);

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = ApiFailure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiFailure> {
        let known = parts.extensions.get::<Self>().cloned();
        known.ok_or_else(|| ApiFailure::internal("a route without authentication"))
    }
}
