//! `/projects`: create, read, update and delete projects.

use super::{Admitted, BodyReader, Id, RouteResult, json, ok, page};
use crate::endpoint::Endpoint;
use crate::routing::{delete, get, patch, post};
use crate::views;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use formwork_api::{self as wire, CreateProject};
use formwork_control::Gate;
use formwork_core_model::ProjectId;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, action: &str, summary: &str, handler| {
        Endpoint::for_action("projects", action, path, summary, handler).refuses(&[401, 403])
    };
    let item = "/projects/{project_id}";
    vec![
        route("/projects", "CreateProject", "Create a project", post(create))
            .takes::<CreateProject>()
            .returns::<wire::Project>(201)
            .refuses(&[400, 409, 413]),
        route("/projects", "ListProjects", "List projects", get(list))
            .returns_page::<wire::Project>()
            .refuses(&[400]),
        route(item, "GetProject", "Get a project", get(show)).returns::<wire::Project>(200).refuses(&[404]),
        route(item, "UpdateProject", "Change a project's name and settings", patch(update))
            .takes::<wire::UpdateProject>()
            .returns::<wire::Project>(200)
            .refuses(&[400, 404, 409, 413]),
        route(item, "DeleteProject", "Delete an empty project", delete(destroy))
            .answers_nothing()
            .refuses(&[404, 409]),
    ]
}

async fn create(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::new(
        Gate::Admin { action: "projects:CreateProject", srn_type: "project" },
        app.options.body,
    );
    let body: CreateProject = reader.read(&app, &principal, request).await?;
    json(StatusCode::CREATED, &views::project(app.control.projects.create(&principal, &body.name).await?))
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app.control.projects.list(&principal, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, views::project)
}

async fn show(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    ok(&views::project(app.control.projects.get(&principal, &id.into()).await?))
}

async fn update(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let id = ProjectId::from(id);
    let reader = BodyReader::new(Gate::UpdateProject(id.clone()), app.options.body);
    let body = reader.read_any(&app, &principal, request).await?;
    ok(&views::project(app.control.projects.update(&principal, &id, body).await?))
}

async fn destroy(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    app.control.projects.delete(&principal, &id.into()).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
