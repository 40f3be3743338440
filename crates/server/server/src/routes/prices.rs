//! `/projects/{project_id}/prices`: a project's whole price list.

use super::{Admitted, BodyReader, Id, RouteResult, detached, ok};
use crate::endpoint::{Endpoint, PAGING};
use crate::failure::ApiFailure;
use crate::routing::{get, put};
use crate::schema::{page_of, reference};
use axum::extract::Request;
use formwork_control::Gate;
use formwork_core_model::{Json, ProjectId, TypeName};
use serde_json::json;
use std::collections::BTreeMap;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let path = "/projects/{project_id}/prices";
    let body = json!({
        "type": "object",
        "required": ["prices"],
        "additionalProperties": false,
        "properties": { "prices": { "type": "array", "items": reference("ProjectPriceCreate") } },
    });
    let prices = json!({ "type": "array", "items": reference("ProjectPrice") });
    let set = json!({
        "type": "object",
        "required": ["data", "prices"],
        "properties": { "data": prices, "prices": prices },
    });
    let mut listed = page_of("ProjectPrice");
    listed["properties"]["prices"] = prices;
    let route = |id: &str, action: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler).permission(action).refuses(&[400, 401, 403, 404])
    };
    vec![
        route("getProjectPrices", "projects:GetProjectPrices", "The prices of a project", get(list))
            .query(PAGING)
            .answers(200, listed),
        route(
            "updateProjectPrices",
            "projects:ManageProjectPrices",
            "Set prices of a project",
            put(set_prices),
        )
        .body(body)
        .answers(200, set)
        .refuses(&[409, 413]),
    ]
}

/// Returns a page of a project's prices in `data`, and all of them in `prices` if no page was asked for.
async fn list(Admitted { app, principal, query }: Admitted, Id(id): Id) -> RouteResult {
    let slice = query.slice()?;
    // Fails if the project does not exist or the caller may not see it.
    app.control.projects.get(&principal, &ProjectId::from(id.as_str())).await?;
    let filters = BTreeMap::from([("project_id".to_owned(), id)]);
    let type_name = TypeName::from("project_price");
    let read =
        |limit, offset| app.control.resources.list(&principal, &type_name, filters.clone(), limit, offset);
    let found = read(slice.limit, slice.offset).await?;
    // SOAT's clients read `prices` and ask for no page, so they get the whole list there.
    let mut prices = found.items.clone();
    while query.text("limit").or(query.text("offset")).is_none() && prices.len() < found.total {
        let more = read(slice.limit, prices.len()).await?.items;
        if more.is_empty() {
            break;
        }
        prices.extend(more);
    }
    let answer = json!({
        "data": found.items, "total": found.total, "limit": slice.limit, "offset": slice.offset, "prices": prices,
    });
    ok(&answer)
}

/// Adds or updates the prices in the body, all or none.
async fn set_prices(Admitted { app, principal, .. }: Admitted, Id(id): Id, request: Request) -> RouteResult {
    let project = ProjectId::from(id);
    let reader = BodyReader::new(Gate::SetPrices(project.clone()), app.options.body);
    let mut members = reader.read_fields(&app, &principal, request, &["prices"], &["prices"]).await?;
    let Some(Json::Array(prices)) = members.shift_remove("prices") else {
        return Err(ApiFailure::validation("`prices` must be an array"));
    };
    let set =
        detached(async move { app.control.resources.set_project_prices(&principal, &project, prices).await })
            .await?;
    ok(&json!({ "data": set, "prices": set }))
}
