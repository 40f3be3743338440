//! Moves a request's project rules, which its plan must pass, from its body to its parsed query. All routes that plan
//! or start operations accept them.

use crate::body;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;

use crate::app::App;
use crate::query::Query;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_LENGTH;
use axum::middleware::Next;
use axum::response::Response;
use formwork_api::PROJECT_RULES;
use std::collections::BTreeMap;

pub(crate) const PARAMETER: Parameter = Parameter::boolean(
    PROJECT_RULES,
    "Whether the JSON body also has the member `project_rules`: the texts of rules, by name, that judge the plan along with the stored ones.",
);

/// The middleware that takes `project_rules` out of the body, if the query announces them.
pub(crate) async fn take(
    State(app): State<App>,
    request: Request,
    next: Next,
) -> Result<Response, ApiFailure> {
    let query = request.extensions().get::<Query>();
    if !query.map_or(Ok(false), |query| query.flag(PROJECT_RULES, false))? {
        return Ok(next.run(request).await);
    }
    let (mut parts, sent) = request.into_parts();
    let options = &app.options;
    let mut sent = if parts.uri.path().ends_with("/v1/commands") {
        body::read_command(&parts.headers, sent, options).await?
    } else {
        body::read_json(&parts.headers, sent, options.forma_body, options.body_timeout, false).await?
    };
    let rules = sent.as_object_mut().and_then(|members| members.shift_remove(PROJECT_RULES));
    let rules: BTreeMap<String, String> = serde_json::from_value(rules.unwrap_or_default())
        .map_err(|_| ApiFailure::validation("The body's `project_rules` must be an object of strings"))?;
    let query = parts.extensions.get_mut::<Query>();
    query.ok_or_else(|| ApiFailure::internal("a route without a query"))?.project_rules = rules.into();
    // The route gets the body without the rules, so the old length is wrong.
    parts.headers.remove(CONTENT_LENGTH);
    let rest = sent.to_string();
    drop(sent);
    Ok(next.run(Request::from_parts(parts, rest.into())).await)
}
