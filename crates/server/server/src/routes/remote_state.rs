//! `/outputs/terraform`: a stack's outputs as a Terraform state without resources, for `terraform_remote_state`.

use super::formae::PROJECT;
use super::{Admitted, RouteResult, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::guard::REMOTE_STATE_PATH;
use crate::parameter::Parameter;
use crate::routing::get;
use formwork_core_model::Json;

const STACK: Parameter = Parameter::string("stack", "The stack's label. Required.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let summary = "Read a stack's outputs as a Terraform state";
    let description =
        "A state of version 4 that has only outputs. Secret ones need the right to reveal them.";
    vec![
        Endpoint::new(REMOTE_STATE_PATH, "getTerraformOutputs", summary, get(outputs))
            .permission("stacks:ListStacks")
            .query([PROJECT, STACK])
            .answers(200, serde_json::json!({ "type": "object", "description": description }))
            .refuses(&[400, 401, 403, 404, 409])
            .patient(),
    ]
}

async fn outputs(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let stack = query.text(STACK.name).ok_or_else(|| ApiFailure::validation("`stack` is required"))?;
    let found = app.control.state.readable_outputs(&principal, query.project().as_ref(), stack).await?;
    let public = found.public.iter().map(|(name, value)| (name.as_str(), output(value, false)));
    let secret = found.secret.iter().map(|(name, value)| (name.as_str(), output(value.expose(), true)));
    let state = serde_json::json!({
        "version": 4,
        "terraform_version": "1.0.0",
        "serial": 1,
        "lineage": stack,
        "outputs": public.chain(secret).collect::<Json>(),
        "resources": [],
    });
    ok(&state)
}

fn output(value: &Json, is_secret: bool) -> Json {
    serde_json::json!({ "value": value, "type": type_of(value), "sensitive": is_secret })
}

/// The type that `jsondecode` would give a value, as a state writes it.
fn type_of(value: &Json) -> Json {
    match value {
        Json::Null => "dynamic".into(),
        Json::Bool(_) => "bool".into(),
        Json::Number(_) => "number".into(),
        Json::String(_) => "string".into(),
        Json::Array(items) => serde_json::json!(["tuple", items.iter().map(type_of).collect::<Json>()]),
        Json::Object(members) => {
            let types: Json = members.iter().map(|(name, member)| (name.as_str(), type_of(member))).collect();
            serde_json::json!(["object", types])
        }
    }
}
