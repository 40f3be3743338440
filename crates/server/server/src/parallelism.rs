//! Bounds the calls that a request makes to plugins, for all routes that plan or start operations.

use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use axum::extract::Request;
use axum::http::HeaderMap;
use axum::middleware::Next;
use axum::response::Response;
use formwork_api::{EPHEMERAL_HEADER, PARALLELISM};
use formwork_control::Requester;
use std::num::NonZeroU16;

pub(crate) const PARAMETER: Parameter = Parameter::integer(
    PARALLELISM,
    "The most calls to plugins that the plan and its operation make at once, from 1 to 65535. By default each target's limit adapts to its service.",
);

/// The middleware that reads `parallelism` from the query, and runs the request under that limit.
pub(crate) async fn apply(request: Request, next: Next) -> Result<Response, ApiFailure> {
    let given = request.extensions().get::<Query>().and_then(|query| query.text(PARALLELISM));
    let parallelism = given.map(str::parse::<NonZeroU16>).transpose();
    let parallelism = parallelism
        .map_err(|_| ApiFailure::validation("`parallelism` must be a whole number from 1 to 65535"))?;
    Ok(requester(request.headers(), parallelism).scope(next.run(request)).await)
}

/// The requester of a request, with the values of ephemeral variables in its headers. A root that lacks one says so.
pub(crate) fn requester(headers: &HeaderMap, parallelism: Option<NonZeroU16>) -> Requester {
    let values = headers.get(EPHEMERAL_HEADER).and_then(|text| serde_json::from_slice(text.as_bytes()).ok());
    Requester::new(parallelism).with_ephemeral_values(values.unwrap_or_default())
}
