//! `/tokens`: bearer tokens. Creating one is the only answer with its plaintext (INV-9).

use super::{Admitted, BodyReader, Id, RouteResult, json, page};
use crate::credential_views::{token, warn_of_ended};
use crate::endpoint::Endpoint;
use crate::routing::{delete, get, post};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use formwork_api as wire;
use formwork_control::{Gate, NewToken};

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let route = |path: &str, action: &str, summary: &str, handler| {
        Endpoint::for_action("tokens", action, path, summary, handler).refuses(&[401])
    };
    vec![
        route("/tokens", "CreateToken", "Create a token", post(create))
            .takes::<wire::CreateToken>()
            .returns::<wire::NewToken>(201)
            .refuses(&[400, 403, 404, 413]),
        route("/tokens", "ListTokens", "List tokens", get(list))
            .returns_page::<wire::Token>()
            .refuses(&[400]),
        route("/tokens/{token_id}", "DeleteToken", "Revoke a token", delete(destroy))
            .answers_nothing()
            .refuses(&[400, 403, 404]),
    ]
}

/// Creates a token, and returns its plaintext this one time.
async fn create(Admitted { app, principal, .. }: Admitted, request: Request) -> RouteResult {
    let reader = BodyReader::in_project(Gate::CreateToken, app.options.body);
    let body: wire::CreateToken = reader.read(&app, &principal, request).await?;
    let new = NewToken {
        name: body.name,
        project_id: body.project_id.map(Into::into),
        expires_in: body.expires_in,
        service_account: body.service_account_id.map(Into::into),
    };
    let (record, plaintext) = app.control.tokens.create(&principal, new).await?;
    let standing = app.control.authentication.standing(&record.id).await?;
    let shown = wire::NewToken { record: token(record, standing), token: plaintext.into_exposed() };
    json(StatusCode::CREATED, &shown)
}

async fn list(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let found = app.control.tokens.list(&principal, slice.limit, slice.offset).await?;
    let mut shown = Vec::with_capacity(found.items.len());
    for record in found.items {
        let standing = app.control.authentication.standing(&record.id).await?;
        shown.push(token(record, standing));
    }
    page(shown, found.total, slice, |item| item)
}

/// Revokes a token, and warns about the keys and tokens that stop working with it.
async fn destroy(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let ended = app.control.tokens.delete(&principal, &id).await?;
    Ok(warn_of_ended(StatusCode::NO_CONTENT.into_response(), &ended))
}
