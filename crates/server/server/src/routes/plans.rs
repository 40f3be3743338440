//! `/plans`: show, check or apply a saved plan of a formation, by its hash.

use super::formations::{WAIT, deployed};
use super::{Admitted, BodyReader, Id, RouteResult, detached, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::request_options::SOURCE_ENVIRONMENT;
use crate::routing::{get, post};
use crate::schema::{list_of, reference};
use axum::extract::Request;
use axum::http::StatusCode;
use formwork_api::{self as wire, ApplyPlan};
use formwork_control::{Gate, ObservePolicy};
use formwork_core_model::{ErrorCode, PlanHash};

const OBSERVE: Parameter = Parameter::boolean(
    "observe",
    "Whether to read the objects that the plan changes, and list those that have changed as refusals.",
);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let found = serde_json::json!({ "warnings": list_of("Detail"), "targets": list_of("PlanChange") });
    let found = serde_json::json!({ "type": "object", "properties": found });
    vec![
        Endpoint::new("/plans/{plan_hash}", "getPlan", "Get a saved plan", get(show))
            .permission("formations:PlanFormation")
            .query([OBSERVE])
            .returns::<wire::SavedPlan>(200)
            .refuses(&[400, 401, 404])
            .patient(),
        Endpoint::new(
            "/plans/{plan_hash}/check",
            "checkPlan",
            "Check a saved plan as its apply would, and change nothing",
            post(check),
        )
        .permission("formations:PlanFormation")
        .takes::<ApplyPlan>()
        .answers(200, serde_json::json!({ "allOf": [reference("SavedPlan"), found] }))
        .refuses(&[400, 401, 403, 404, 413])
        .patient(),
        Endpoint::new("/plans/{plan_hash}/apply", "applyPlan", "Apply a saved plan", post(apply))
            .permission("formations:UpdateFormation")
            .query([WAIT, SOURCE_ENVIRONMENT])
            .takes::<ApplyPlan>()
            .returns::<wire::Formation>(200)
            .returns::<wire::OperationAccepted>(202)
            .refuses(&[400, 401, 403, 404, 409, 413])
            .patient(),
    ]
}

/// Parses the hash in a path. A malformed one is reported as a plan that does not exist.
fn hash(text: &str) -> Result<PlanHash, ApiFailure> {
    text.parse()
        .map_err(|_| ApiFailure::new(ErrorCode::ResourceNotFound, format!("Plan '{text}' not found.")))
}

async fn show(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let observe = if query.flag(OBSERVE.name, false)? { ObservePolicy::Live } else { ObservePolicy::Off };
    let options = crate::request_options::of_query(&query)?;
    let saved = app.control.formations.saved_plan(&principal, hash(&id)?, observe, None, &options).await?;
    ok(&crate::plan_views::saved(&saved))
}

/// Checks a saved plan against the live objects, as its apply would, and changes nothing.
async fn check(Admitted { app, principal, query }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let hash = hash(&id)?;
    let body: ApplyPlan = BodyReader::open(app.options.body).read(&app, &principal, request).await?;
    let options = crate::request_options::of_query(&query)?;
    let name = body.name.as_deref();
    let saved =
        app.control.formations.saved_plan(&principal, hash, ObservePolicy::Live, name, &options).await?;
    let mut answer = serde_json::json!(crate::plan_views::saved(&saved));
    let warnings: Vec<_> = saved.warnings.iter().map(crate::failure::detail).collect();
    answer["warnings"] = serde_json::json!(warnings);
    answer["targets"] = serde_json::json!(crate::plan_views::formation(saved.targets).changes);
    ok(&answer)
}

async fn apply(Admitted { app, principal, query }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let wait = query.flag(WAIT.name, true)?;
    let hash = hash(&id)?;
    let body: ApplyPlan =
        BodyReader::new(Gate::ApplyPlan(hash), app.options.body).read(&app, &principal, request).await?;
    let options = crate::request_options::of_query(&query)?;
    let control = app.control.clone();
    let asking = principal.clone();
    let deploy = detached(async move {
        control.formations.apply_plan(&asking, hash, body.name.as_deref(), &options).await
    })
    .await?;
    deployed(&app, &principal, deploy, wait, StatusCode::OK).await
}
