//! `/formations`: the routes of the template workflow.

use super::formae::PROVIDERS;
use super::{Admitted, BodyReader, Id, RouteResult, detached, json, ok, page};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::request_options::{
    FORCE, REFRESH, REFRESH_RESOURCES, SOURCE_ENVIRONMENT, SOURCE_PROJECT, UNKNOWN_OUTCOMES,
};
use crate::routing::{delete, get, post, put};
use crate::source_lines::SentTemplate;
use crate::{request_options, views};
use axum::extract::Request;
use axum::http::StatusCode;
use formwork_api::{
    self as wire, CreateFormation, DeleteResult, GraphFormation, OperationAccepted, PlanFormation,
    UpdateFormation, ValidateFormation,
};
use formwork_control::{Decisions, Deploy, Gate, Principal, RequestOptions};
use formwork_core_model::{ErrorCode, OperationStatus, StackId};

pub(super) const WAIT: Parameter =
    Parameter::boolean("wait", "Whether to respond only when the operation has ended; true by default.");
const PROJECT: Parameter = Parameter::string("project_id", "Only those of this project.");

const ADOPT: Parameter = Parameter::string(
    "adopt",
    "Creates with an unknown outcome, and the objects they created: `logical_id=physical_id`, separated by commas.",
);
const DISCARD: Parameter = Parameter::string(
    "discard",
    "Creates with an unknown outcome that created nothing: logical ids, separated by commas.",
);

const NAME: Parameter = Parameter::string(
    "name",
    "Only the formation with this name. Without `project_id`, it is looked up in the default project.",
);
const OFFLINE: Parameter =
    Parameter::boolean("offline", "Do not ask the handlers of custom types to check the resources.");
const STRICT: Parameter = Parameter::boolean("strict", "Reject missing parameters, as a deploy does.");
const DESTROY: Parameter = Parameter::boolean(
    "destroy",
    "Plan the deletion of the formation. The body must have `formation_id` and nothing else.",
);
const AS_STACK: Parameter = Parameter::string(
    "as_stack",
    "Respond with a `FormaAnswer`, in which the formation is the stack with this name.",
);
const PLAN_HASH: Parameter =
    Parameter::string("plan_hash", "Delete the formation only if its plan has this hash.");
const TAKE_OVER: Parameter = Parameter::boolean(
    "take_over",
    "Accept that a target now leads to another cluster, server or account than the one that has its resources, or that the formation is of another project or environment.",
);

const ITEM: &str = "/formations/{formation_id}";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, action: &str, summary: &str, handler| {
        Endpoint::for_action("formations", action, path, summary, handler).refuses(&[401, 403])
    };
    vec![
        Endpoint::new("/formations/validate", "validateFormation", "Validate a template", post(validate))
            .query([OFFLINE, PROVIDERS])
            .takes::<ValidateFormation>()
            .returns::<wire::Validation>(200)
            .refuses(&[400, 401, 403, 413, 502])
            // Handlers of custom types may take their time.
            .patient(),
        Endpoint::new("/formations/graph", "graphFormation", "Show a template's graph", post(graph))
            .takes::<GraphFormation>()
            .returns::<wire::Graph>(200)
            .refuses(&[400, 401, 413]),
        Endpoint::new(
            "/formations/schema.json",
            "getFormationSchema",
            "Get the JSON Schema of templates",
            get(schema),
        )
        .answers(200, serde_json::json!({ "type": "object" }))
        .refuses(&[401]),
        route("/formations/plan", "PlanFormation", "Plan a deploy", post(plan))
            .query([STRICT, DESTROY, UNKNOWN_OUTCOMES, SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
            .query([REFRESH, REFRESH_RESOURCES, AS_STACK, FORCE])
            .takes::<PlanFormation>()
            .returns::<wire::PlanResult>(200)
            .refuses(&[400, 404, 409, 413, 502])
            .patient(),
        route("/formations", "CreateFormation", "Create a formation", post(create))
            .query([WAIT, SOURCE_ENVIRONMENT, SOURCE_PROJECT])
            .takes::<CreateFormation>()
            .returns::<wire::Formation>(201)
            .returns::<OperationAccepted>(202)
            .refuses(&[400, 409, 413, 502])
            .patient(),
        route("/formations", "ListFormations", "List formations", get(list))
            .query([PROJECT, NAME])
            .returns_page::<wire::Formation>()
            .refuses(&[400]),
        route(ITEM, "GetFormation", "Get a formation", get(show))
            .returns::<wire::Formation>(200)
            .refuses(&[404]),
        route(ITEM, "UpdateFormation", "Deploy a formation again", put(update))
            .query([WAIT, SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
            .query([REFRESH, REFRESH_RESOURCES, FORCE])
            .takes::<UpdateFormation>()
            .returns::<wire::Formation>(200)
            .returns::<OperationAccepted>(202)
            .refuses(&[400, 404, 409, 413, 502])
            .patient(),
        route(ITEM, "DeleteFormation", "Tear a formation down", delete(destroy))
            .query([WAIT, ADOPT, DISCARD, PLAN_HASH, SOURCE_ENVIRONMENT, SOURCE_PROJECT, TAKE_OVER])
            .returns::<DeleteResult>(200)
            .returns::<OperationAccepted>(202)
            .refuses(&[400, 404, 409])
            .patient(),
        route(
            "/formations/{formation_id}/events",
            "ListFormationEvents",
            "List a formation's operations",
            get(operations),
        )
        .returns_page::<wire::FormationOperation>()
        .refuses(&[400, 404]),
    ]
}

/// Validates a template, by default with the handlers of its custom types. Problems in it are part of a 200 response.
async fn validate(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let offline = query.flag(OFFLINE.name, false)?;
    let providers = query.flag(PROVIDERS.name, false)?;
    if providers && !offline {
        return Err(ApiFailure::validation("`providers` requires `offline`"));
    }
    let reader = BodyReader::open(app.options.formation_body);
    let body: ValidateFormation = reader.read(&app, &principal, request).await?;
    let sent = SentTemplate::from_template(Some(&body.template));
    // `sent` keeps the template's text, so that masked source lines can be added to the diagnostics.
    let request = views::validate(body);
    let validation = if providers {
        app.control.templates.validate_with_providers(&principal, &request).await
    } else if offline {
        app.control.templates.validate_offline(&principal, &request).await
    } else {
        app.control.templates.validate(&principal, &request).await
    };
    let validation = sent.quoted_in_failure(&app, validation).await?;
    let mut answer = serde_json::json!(views::validation(&validation));
    sent.quote(&app, &mut answer).await;
    ok(&answer)
}

async fn graph(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::open(app.options.formation_body);
    let body: GraphFormation = reader.read(&app, &principal, request).await?;
    let sent = SentTemplate::from_template(Some(&body.template));
    let graph = app.control.templates.graph(&views::template(body.template)).await;
    ok(&sent.quoted_in_failure(&app, graph).await?)
}

async fn schema(Admitted { app, .. }: Admitted) -> RouteResult {
    ok(&app.control.templates.schema())
}

/// Plans a deploy, and saves the plan if the body asks for that. With `destroy` it plans the formation's deletion.
async fn plan(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let strict = query.flag(STRICT.name, false)?;
    let destroy = query.flag(DESTROY.name, false)?;
    let stack = query.text(AS_STACK.name);
    let view = |planned| match stack {
        Some(stack) => crate::plan_views::formation_as_stack(planned, stack),
        None => serde_json::json!(crate::plan_views::formation(planned)),
    };
    let reader = BodyReader::in_project(Gate::PlanFormation, app.options.formation_body);
    let body: PlanFormation = reader.read(&app, &principal, request).await?;
    let options = request_options::of_query(&query)?;
    let formations = &app.control.formations;
    if destroy {
        let planned = formations.plan_deletion(&principal, &formation_to_delete(body)?, &options).await?;
        return ok(&view(planned));
    }
    let save = body.save.unwrap_or(false);
    if !options.decisions.is_empty() && (save || !strict) {
        return Err(ApiFailure::validation(
            "`unknown_outcomes` requires `strict` or `destroy`, and cannot be saved",
        ));
    }
    let sent = SentTemplate::from_template(body.template.as_ref());
    let plan = views::plan(body, options);
    // Only saving writes anything, so only that runs detached from the connection.
    let planned = if save {
        let control = app.control.clone();
        detached(async move { control.formations.save_plan(&principal, plan).await }).await
    } else if strict {
        formations.plan_strictly(&principal, plan).await.map_err(ApiFailure::from)
    } else {
        formations.plan(&principal, plan).await.map_err(ApiFailure::from)
    };
    let mut answer = view(sent.quoted_in_failure(&app, planned).await?);
    sent.quote(&app, if stack.is_some() { &mut answer["plan"] } else { &mut answer }).await;
    ok(&answer)
}

/// The formation in a request to plan a deletion.
fn formation_to_delete(mut body: PlanFormation) -> Result<StackId, ApiFailure> {
    match body.formation_id.take() {
        Some(id) if body == PlanFormation::default() => Ok(id.into()),
        _ => {
            Err(ApiFailure::validation("With `destroy`, the body must have `formation_id` and nothing else"))
        }
    }
}

async fn create(Admitted { app, principal, query }: Admitted, request: Request) -> RouteResult {
    let wait = query.flag(WAIT.name, true)?;
    let reader = BodyReader::in_project(Gate::CreateFormation, app.options.formation_body);
    let body: CreateFormation = reader.read(&app, &principal, request).await?;
    let sent = SentTemplate::from_template(Some(&body.template));
    let create = views::create(body, request_options::of_query(&query)?)?;
    let control = app.control.clone();
    let caller = principal.clone();
    let deploy = detached(async move { control.formations.create(&caller, create).await }).await;
    let deploy = sent.quoted_in_failure(&app, deploy).await?;
    deployed(&app, &principal, deploy, wait, StatusCode::CREATED).await
}

async fn update(Admitted { app, principal, query }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let wait = query.flag(WAIT.name, true)?;
    let id = StackId::from(id);
    let reader = BodyReader::new(Gate::UpdateFormation(id.clone()), app.options.formation_body);
    let body: UpdateFormation = reader.read(&app, &principal, request).await?;
    let sent = SentTemplate::from_template(body.template.as_ref());
    let update = views::update(body, request_options::of_query(&query)?)?;
    let control = app.control.clone();
    let caller = principal.clone();
    let deploy = detached(async move { control.formations.update(&caller, &id, update).await }).await;
    let deploy = sent.quoted_in_failure(&app, deploy).await?;
    deployed(&app, &principal, deploy, wait, StatusCode::OK).await
}

/// The response to a deploy. A failed deploy is not an error of the request: the operation ran, and the formation has
/// the reason.
pub(super) async fn deployed(
    app: &App,
    principal: &Principal,
    deploy: Deploy,
    wait: bool,
    status: StatusCode,
) -> RouteResult {
    if !wait {
        return accepted(&deploy);
    }
    app.control.operations.wait(&deploy.operation).await?;
    json(status, &views::formation(app.control.formation_views.deployed(principal, &deploy).await?))
}

/// The 202 response for a deploy that has started.
fn accepted(deploy: &Deploy) -> RouteResult {
    let accepted = OperationAccepted::new(deploy.operation.to_string(), deploy.formation.to_string());
    json(StatusCode::ACCEPTED, &accepted)
}

/// Deletes a formation and its resources. Unlike a deploy, a teardown that fails is an error of the request.
async fn destroy(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let wait = query.flag(WAIT.name, true)?;
    let options = RequestOptions {
        decisions: decisions(&query)?,
        plan_hash: views::plan_hash(query.text(PLAN_HASH.name).map(str::to_owned))?,
        ..request_options::of_query(&query)?
    };
    let control = app.control.clone();
    let caller = principal.clone();
    let deploy =
        detached(async move { control.formations.delete(&caller, &id.into(), &options).await }).await?;
    if !wait {
        return accepted(&deploy);
    }
    app.control.operations.wait(&deploy.operation).await?;
    let record = app.control.operations.record(&principal, &deploy.operation).await?;
    match (record.status, record.failure) {
        // A teardown that succeeded may still have a failure to report.
        (OperationStatus::Succeeded, left) => {
            ok(&DeleteResult { success: true, error: left.map(Into::into) })
        }
        (_, Some(failure)) => Err(failure.into()),
        (_, None) => Err(ApiFailure::new(ErrorCode::FormationDeleteFailed, "The teardown did not finish.")),
    }
}

/// The decisions in a query: `adopt=Logical=physical,…` and `discard=Logical,…`.
fn decisions(query: &Query) -> Result<Decisions, ApiFailure> {
    let listed = |name| query.text(name).into_iter().flat_map(|text: &str| text.split(','));
    let adopted = listed(ADOPT.name).map(|pair| {
        let (label, id) = pair
            .split_once('=')
            .filter(|(label, id)| !label.is_empty() && !id.is_empty())
            .ok_or_else(|| {
                ApiFailure::validation(format!("`{}` must list pairs `logical_id=physical_id`", ADOPT.name))
            })?;
        Ok((label.to_owned(), Some(id.to_owned())))
    });
    let discarded = listed(DISCARD.name).map(|label| Ok((label.to_owned(), None)));
    Ok(views::decisions(adopted.chain(discarded).collect::<Result<Vec<_>, ApiFailure>>()?))
}

/// Lists formations, or finds the one with a given name.
async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let project = query.project();
    if let Some(name) = query.text(NAME.name) {
        let found = app.control.formation_views.find(&principal, project.as_ref(), name).await?;
        let total = usize::from(found.is_some());
        return page(found.into_iter().skip(slice.offset), total, slice, views::formation);
    }
    let found =
        app.control.formation_views.list(&principal, project.as_ref(), slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, views::formation)
}

async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    ok(&views::formation(app.control.formation_views.get(&principal, &id.into()).await?))
}

/// Lists a page of a formation's operations.
async fn operations(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let slice = query.slice()?;
    let found =
        app.control.formation_views.operations(&principal, &id.into(), slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, |view| views::formation_operation(&view))
}
