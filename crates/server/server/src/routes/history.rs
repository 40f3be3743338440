//! `/commands/{command_id}/plan`, `/blame`, `/rollback` and `/rotate`: read a stack's history, return the stack to an
//! earlier operation, and rotate a generated secret.

use super::formae::{PROJECT, applied, shown};
use super::{Admitted, BodyReader, Id, RouteResult, detached, large_answer, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::request_options;
use crate::request_options::{SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER, UNKNOWN_OUTCOMES};
use crate::routing::{get, post};
use crate::views;
use axum::extract::Request;
use axum::http::StatusCode;
use formwork_api as wire;
use formwork_control as control;
use formwork_control::Gate;
use formwork_core_model::ProjectId;
use std::collections::BTreeMap;

const ADDRESS: Parameter = Parameter::string(
    "address",
    "`LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`; a formation's name stands for a stack's. Required.",
);

const LIVE: Parameter = Parameter::boolean(
    "live",
    "Whether to read the object for its drift. If not, no provider is called and the last sync's result is used.",
);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let path = "/commands/{command_id}/plan";
    vec![
        Endpoint::new(path, "getCommandPlan", "Get the plan that a command applied", get(plan))
            .permission("stacks:PlanStack")
            .returns::<wire::FormaAnswer>(200)
            .refuses(&[401, 403, 404]),
        Endpoint::new("/blame", "blameResource", "Find the operation that set each property", get(blame))
            .permission("stacks:ListStacks")
            .query([PROJECT, ADDRESS, LIVE])
            .returns::<wire::Blame>(200)
            .refuses(&[400, 401, 403])
            .patient(),
        Endpoint::new(
            "/rollback",
            "rollBackStack",
            "Return a stack to an earlier operation",
            post(roll_back),
        )
        .permission("stacks:ApplyStack")
        .query([UNKNOWN_OUTCOMES, SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
        .takes::<wire::Rollback>()
        .starts_command()
        .refuses(&[413]),
        Endpoint::new("/rotate", "rotateSecret", "Rotate a generated secret", post(rotate))
            .permission("stacks:ApplyStack")
            .query([SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
            .takes::<wire::Rotation>()
            .starts_command()
            .refuses(&[413]),
    ]
}

/// Returns the plan that a past command applied.
async fn plan(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    large_answer::respond(StatusCode::OK, shown(app.control.history.plan(&principal, &id.into()).await?))
}

/// Returns a resource's properties, each with the operation that set it, and the details of those operations.
async fn blame(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let address = query.text(ADDRESS.name).ok_or_else(|| ApiFailure::validation("`address` is required"))?;
    let asked = control::BlameQuery {
        project_id: query.project(),
        address: address.to_owned(),
        live: query.flag(LIVE.name, false)?,
    };
    let found = app.control.history.blame(&principal, &asked).await?;
    let mut answer = wire::Blame {
        address: found.resource.address,
        live: found.is_live,
        synced_at: found.synced_at.map(Into::into),
        drift: found.drift.map(super::drift::resource),
        ..Default::default()
    };
    for property in found.properties {
        let mut view = wire::BlamedProperty {
            path: property.path.to_string(),
            value: property.value,
            pointer: property.path.pointer(),
            ..Default::default()
        };
        if let Some(source) = property.source {
            view.operation_id = Some(source.operation.to_string());
            view.before = source.before;
            view.reverted_drift = source.reverted_drift;
            (view.file, view.line) = source.line.unzip();
        }
        answer.properties.push(view);
    }
    for (address, source) in found.objects {
        let mut view = wire::BlamedObject { address, ..Default::default() };
        if let Some(source) = source {
            view.operation_id = Some(source.operation.to_string());
            (view.file, view.line) = source.line.unzip();
        }
        answer.objects.push(view);
    }
    // The properties refer to these operations by id.
    for (record, about) in found.operations {
        answer.operations.push(wire::BlamedOperation {
            id: record.id.to_string(),
            actor: record.actor.to_string(),
            started_at: record.started_at.into(),
            provenance: about.map(provenance),
        });
    }
    ok(&answer)
}

async fn roll_back(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let body =
        BodyReader::in_project(Gate::PlanForma, app.options.body).read(&app, &principal, request).await?;
    let request = rollback(body, &query)?;
    applied(detached(async move { app.control.formae.roll_back(&principal, &request).await }).await?)
}

/// Converts the body and query of a rollback to the request of its use case.
pub(super) fn rollback(body: wire::Rollback, query: &Query) -> Result<control::RollBack, ApiFailure> {
    Ok(control::RollBack {
        project_id: body.project_id.map(ProjectId::from),
        stack: body.stack,
        to: body.to.into(),
        exclude: body.exclude,
        force: body.force_resources,
        simulate: body.simulate,
        options: control::RequestOptions {
            force: body.force,
            keeps_drift: body.keep_drift,
            cascade: body.on_dependents == Some(wire::OnDependents::Cascade),
            plan_hash: views::plan_hash(body.plan_hash)?,
            ..request_options::of_query(query)?
        },
    })
}

async fn rotate(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let body =
        BodyReader::in_project(Gate::PlanForma, app.options.body).read(&app, &principal, request).await?;
    let request = rotation(body, &query)?;
    applied(detached(async move { app.control.formae.rotate(&principal, &request).await }).await?)
}

/// Converts the body and query of a rotation to the request of its use case.
pub(super) fn rotation(body: wire::Rotation, query: &Query) -> Result<control::Rotate, ApiFailure> {
    Ok(control::Rotate {
        project_id: body.project_id.map(ProjectId::from),
        generator: body.generator,
        is_scheduled: false,
        simulate: body.simulate,
        options: control::RequestOptions {
            force: body.force,
            plan_hash: views::plan_hash(body.plan_hash)?,
            ..request_options::of_query(query)?
        },
    })
}

/// Converts the record of where an operation came from: its person, commit, review and so on.
pub(super) fn provenance(about: control::Provenance) -> wire::Provenance {
    let control::ClientReport { host, commit, dirty, file, message, mcp_client, .. } = about.report;
    wire::Provenance {
        host,
        commit,
        dirty,
        file,
        message,
        person: about.person,
        variables: about.variables,
        changes: counts(about.changes),
        object_changes: counts(about.object_changes),
        review_id: about.review_id,
        approved_by: about.approved_by,
        mcp_client,
        emergency: about.emergency,
        rotates: about.rotates,
        rollback_to: about.rollback_to.map(|id| id.to_string()),
    }
}

pub(super) fn counts(counts: BTreeMap<String, usize>) -> BTreeMap<String, u64> {
    counts.into_iter().map(|(action, count)| (action, count as u64)).collect()
}
