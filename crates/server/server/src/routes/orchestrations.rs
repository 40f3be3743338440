//! `/orchestrations/validate`: checking a graph without making an orchestration.

use super::{Admitted, BodyReader, RouteResult, ok};
use crate::endpoint::Endpoint;
use crate::routing::post;
use crate::views;
use axum::extract::Request;
use formwork_api as wire;
use formwork_control::{Gate, Resources};
use formwork_core_model::Json;
use formwork_platform::openapi_schemas;

/// The fields of the body: those of an orchestration, without the label of a version.
const FIELDS: [&str; 7] =
    ["project_id", "name", "description", "nodes", "edges", "state_schema", "input_schema"];
/// The required fields.
const REQUIRED: [&str; 2] = ["nodes", "edges"];

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(
            "/orchestrations/validate",
            "validateOrchestration",
            "Check the graph of an orchestration",
            post(validate),
        )
        .permission("orchestrations:ValidateOrchestration")
        .body_of(body)
        .returns::<wire::Validation>(200)
        .refuses(&[400, 401, 403, 413]),
    ]
}

/// The body's schema. Every field but `project_id` accepts any value, because reporting invalid ones is the route's job.
fn body() -> Json {
    let mut body = openapi_schemas().shift_remove("orchestration").map_or_default(|all| all.create);
    if let Some(properties) = body["properties"].as_object_mut() {
        properties.retain(|name, _| FIELDS.contains(&name.as_str()));
        let checked = properties.iter_mut().filter(|(name, _)| *name != "project_id");
        for (_, schema) in checked {
            if let Some(schema) = schema.as_object_mut() {
                schema.retain(|keyword, _| keyword == "description");
            }
        }
    }
    body["required"] = serde_json::json!(REQUIRED);
    body
}

async fn validate(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ValidateOrchestration, app.options.body);
    let members = reader.read_fields(&app, &principal, request, &FIELDS, &REQUIRED).await?;
    let found = Resources::validate_orchestration(&principal, members)?;
    ok(&views::validation(&found))
}
