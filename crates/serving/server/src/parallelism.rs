//! Bounds the calls that a request makes to plugins, for all routes that plan or start operations.

use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use formwork_api::PARALLELISM;
use formwork_control::Requester;
use std::num::NonZeroU16;

pub(crate) const PARAMETER: Parameter = Parameter {
    name: PARALLELISM,
    kind: "integer",
    doc: "The most calls to plugins that the plan and its operation make at once, from 1 to 65535. By default each target's limit adapts to its service.",
};

/// The middleware that reads `parallelism` from the query, and runs the request under that limit.
pub(crate) async fn apply(request: Request, next: Next) -> Result<Response, ApiFailure> {
    let given = request.extensions().get::<Query>().and_then(|query| query.text(PARALLELISM));
    let parallelism = given.map(str::parse::<NonZeroU16>).transpose();
    let parallelism = parallelism
        .map_err(|_| ApiFailure::validation("`parallelism` must be a whole number from 1 to 65535"))?;
    Ok(Requester::new(parallelism).scope(next.run(request)).await)
}
