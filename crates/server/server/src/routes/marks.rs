//! Adds to the responses of a resource's own routes the formation that manages it, and a warning if the request changed
//! it outside that formation.

use super::{RouteResult, json};
use crate::app::App;
use crate::failure::ApiFailure;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use formwork_api::{MANAGED_BY, ManagedBy, WARNING};
use formwork_core_model::{Json, TypeName};

/// The effect of a request on a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestEffect {
    Shown,
    Changed,
    Deleted,
}

/// The formation that owns a resource.
pub(super) async fn owner(
    app: &App,
    type_name: &TypeName,
    id: &str,
) -> Result<Option<ManagedBy>, ApiFailure> {
    let owner = app.control.resources.owner_of(type_name, id).await?;
    Ok(owner.map(|owner| ManagedBy {
        formation_id: owner.formation.to_string(),
        logical_id: owner.logical_id.to_string(),
    }))
}

/// A JSON response about a resource. Its owning formation and any warning are added to the headers and the body.
pub(super) fn marked(
    effect: RequestEffect,
    id: &str,
    owner: Option<&ManagedBy>,
    status: StatusCode,
    mut body: Json,
) -> RouteResult {
    let warning = owner.and_then(|owner| warning(effect, owner));
    // A body that is not the resource itself, such as its tags, is marked only in the headers.
    let is_resource = effect == RequestEffect::Deleted || body["id"] == id;
    if is_resource
        && let Some(owner) = owner
        && let Some(members) = body.as_object_mut()
    {
        members.insert("managed_by".to_owned(), serde_json::json!(owner));
        members.extend(warning.clone().map(|warning| ("warning".to_owned(), Json::from(warning))));
    }
    Ok(with_headers(json(status, &body)?, owner, warning))
}

/// A 204 response, with the owning formation and any warning in its headers.
pub(super) fn marked_empty(effect: RequestEffect, owner: Option<&ManagedBy>) -> Response {
    let warning = owner.and_then(|owner| warning(effect, owner));
    with_headers(StatusCode::NO_CONTENT.into_response(), owner, warning)
}

/// The warning for a direct write to a resource that a formation owns.
fn warning(effect: RequestEffect, owner: &ManagedBy) -> Option<String> {
    match effect {
        RequestEffect::Shown => None,
        RequestEffect::Changed => Some(owner.changed()),
        RequestEffect::Deleted => Some(owner.deleted()),
    }
}

fn with_headers(mut response: Response, owner: Option<&ManagedBy>, warning: Option<String>) -> Response {
    let formation = owner.map(|owner| (MANAGED_BY, owner.formation_id.clone()));
    for (name, value) in formation.into_iter().chain(warning.map(|warning| (WARNING, warning))) {
        // Ids of formations are letters and digits, so both always are header values.
        if let Ok(value) = HeaderValue::try_from(value) {
            response.headers_mut().insert(HeaderName::from_static(name), value);
        }
    }
    response
}
