//! `/state` and `/outputs`: read and edit the recorded state of resources, and read the outputs of stacks.

use super::formae::{PROJECT, applied};
use super::{Admitted, BodyReader, RouteResult, detached, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::request_options;
use crate::request_options::{SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER};
use crate::routing::{get, post};
use crate::views;
use axum::extract::Request;
use formwork_api as wire;
use formwork_control as control;
use formwork_control::Gate;
use formwork_core_model::ProjectId;

const ADDRESS: Parameter = Parameter::string(
    "address",
    "Only this resource, with its properties: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.",
);

const FORMATION: Parameter = Parameter::string(
    "formation_id",
    "List the resources of this formation instead. This needs `formations:GetFormation`.",
);

const STACK: Parameter = Parameter::string("stack", "The stack's label. Required.");

const ONLY_STACK: Parameter = Parameter { doc: "Only the resources of the stack with this label.", ..STACK };

const OUTPUT: Parameter = Parameter::string("name", "The output's name. Required.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/state", "listState", "List the resources in the state", get(list))
            .permission("stacks:ListStacks")
            .query([PROJECT, ADDRESS, FORMATION, ONLY_STACK])
            .returns_list::<wire::StateEntry>()
            .refuses(&[400, 401, 403, 404]),
        Endpoint::new(
            "/state/remove",
            "removeFromState",
            "Forget resources and keep their objects",
            post(remove),
        )
        .permission("stacks:DestroyStack")
        .query([SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
        .takes::<wire::StateCommand>()
        .starts_command(),
        Endpoint::new(
            "/state/move",
            "moveInState",
            "Give a resource another stack or label",
            post(move_resource),
        )
        .permission("stacks:ApplyStack")
        .query([SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
        .takes::<wire::StateMove>()
        .starts_command(),
        Endpoint::new("/outputs", "listStackOutputs", "List the outputs of stacks", get(outputs))
            .permission("stacks:ListStacks")
            .query([PROJECT])
            .returns_list::<wire::StackOutputs>()
            .refuses(&[400, 401, 403]),
        Endpoint::new(
            "/outputs/secret",
            "getSecretOutput",
            "Reveal a secret output of a stack",
            get(secret_output),
        )
        .permission("stack-secrets:ReadStackSecrets")
        .query([PROJECT, STACK, OUTPUT])
        .returns::<wire::StackOutputs>(200)
        .refuses(&[400, 401, 403, 404, 409])
        .patient(),
    ]
}

/// Lists the resources in the state of a project or a formation, or the one at `address`.
async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let address = query.text(ADDRESS.name);
    let found = match query.text(FORMATION.name) {
        Some(id) => app.control.inventory.formation_state(&principal, &id.into(), address).await?,
        None => {
            app.control
                .state
                .entries(&principal, query.project().as_ref(), query.text(ONLY_STACK.name), address)
                .await?
        }
    };
    ok(&found)
}

/// Removes resources from the state, and leaves their objects alone.
async fn remove(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ApplyForma, app.options.forma_body);
    let body: wire::StateCommand = reader.read(&app, &principal, request).await?;
    let request = remove_request(body, &query)?;
    applied(detached(async move { app.control.state.forget_resources(&principal, &request).await }).await?)
}

async fn move_resource(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::ApplyForma, app.options.forma_body);
    let body: wire::StateMove = reader.read(&app, &principal, request).await?;
    let request = move_request(body, &query)?;
    applied(detached(async move { app.control.state.move_resource(&principal, &request).await }).await?)
}

/// Converts the body and query of a removal to the request of its use case.
pub(super) fn remove_request(
    body: wire::StateCommand,
    query: &Query,
) -> Result<control::ForgetResources, ApiFailure> {
    if body.resources.is_empty() {
        return Err(ApiFailure::validation("`resources` must name at least one resource"));
    }
    Ok(control::ForgetResources {
        project_id: body.project_id.map(ProjectId::from),
        resources: body.resources,
        simulate: body.simulate,
        options: control::RequestOptions {
            plan_hash: views::plan_hash(body.plan_hash)?,
            ..request_options::of_query(query)?
        },
    })
}

/// Converts the body and query of a move to the request of its use case.
pub(super) fn move_request(
    body: wire::StateMove,
    query: &Query,
) -> Result<control::MoveResource, ApiFailure> {
    Ok(control::MoveResource {
        project_id: body.project_id.map(ProjectId::from),
        source: body.source,
        destination: body.destination,
        simulate: body.simulate,
        options: control::RequestOptions {
            plan_hash: views::plan_hash(body.plan_hash)?,
            ..request_options::of_query(query)?
        },
    })
}

async fn outputs(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let found = app.control.state.outputs(&principal, query.project().as_ref()).await?;
    ok(&found)
}

/// Returns the plain value of one secret output.
async fn secret_output(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let (Some(stack), Some(name)) = (query.text(STACK.name), query.text(OUTPUT.name)) else {
        return Err(ApiFailure::validation("`stack` and `name` are required"));
    };
    let value = app.control.state.secret_output(&principal, query.project().as_ref(), stack, name).await?;
    let outputs = [(name.to_owned(), value.into_exposed())].into_iter().collect();
    ok(&wire::StackOutputs { stack: stack.to_owned(), outputs, ..Default::default() })
}
