//! `/formations/{formation_id}/revisions`: the template and parameters of each deploy of a formation.

use super::{Admitted, Id, RouteResult, ok, page};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::routing::get;
use axum::extract::Path;
use formwork_api as wire;
use formwork_control as control;
use formwork_core_model::ErrorCode;

const ALL: &str = "/formations/{formation_id}/revisions";

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let gets = |path: &str, id: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler)
            .permission("formations:GetFormation")
            .refuses(&[401, 403, 404])
    };
    vec![
        gets(ALL, "listFormationRevisions", "List a formation's revisions", get(list))
            .returns_page::<wire::FormationRevision>()
            .refuses(&[400]),
        gets(
            &format!("{ALL}/{{revision}}"),
            "getFormationRevision",
            "Get a revision of a formation",
            get(show),
        )
        .returns::<wire::FormationRevision>(200),
    ]
}

async fn list(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let slice = query.slice()?;
    let found =
        app.control.formation_views.revisions(&principal, &id.into(), slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, view)
}

async fn show(
    Admitted { app, principal, .. }: Admitted,
    ids: Result<Path<(String, String)>, axum::extract::rejection::PathRejection>,
) -> RouteResult {
    // A malformed id is reported as a missing revision.
    let missing = || ApiFailure::new(ErrorCode::ResourceNotFound, "There is no such revision.");
    let Path((formation, number)) = ids.map_err(|_| missing())?;
    let number = number.parse().map_err(|_| missing())?;
    ok(&view(app.control.formation_views.revision(&principal, &formation.into(), number).await?))
}

fn view(revision: control::RevisionView) -> wire::FormationRevision {
    wire::FormationRevision {
        formation_id: revision.formation.to_string(),
        revision: revision.number,
        operation_id: revision.operation.to_string(),
        actor: revision.actor.to_string(),
        created_at: revision.at.into(),
        resolved_parameters: revision.resolved_parameters,
        template: revision.template,
    }
}
