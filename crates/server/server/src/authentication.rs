//! Finds a request's caller from its bearer token or its cookie.

use crate::app::App;
use crate::caller::Caller;
use crate::failure::ApiFailure;
use crate::{cookies, request_context, site};
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue, Method};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_control::Principal;
use formwork_core_model::ErrorCode;
use formwork_secret::Secret;

/// The most bytes of a bearer token.
const MAX_TOKEN: usize = 4096;

/// The caller of a request. The cookie of a browser counts only without a header `Authorization`.
pub(crate) async fn bearer_or_cookie(
    app: &App,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Caller, ApiFailure> {
    if !headers.contains_key(AUTHORIZATION)
        && let Ok(site) = site::public_url(&app.options, headers)
        && let Some(person) = cookies::person(&app.control, &site, method, headers).await?
    {
        return Ok(Caller(Principal { trace: request_context::traceparent(), ..person }));
    }
    caller(app, headers).await
}

/// Authenticates a request by its bearer token.
///
/// # Errors
/// The request does not have exactly one valid token.
pub(crate) async fn caller(app: &App, headers: &HeaderMap) -> Result<Caller, ApiFailure> {
    let refused = || {
        let hint = "Send one header `Authorization: Bearer <token>`";
        ApiFailure::new(ErrorCode::Unauthorized, "Unauthorized").meta(serde_json::json!({ "hint": hint }))
    };
    let mut given = headers.get_all(AUTHORIZATION).iter();
    let header = given.next().and_then(|value| value.to_str().ok()).ok_or_else(refused)?;
    let (scheme, token) = header.split_once(' ').ok_or_else(refused)?;
    let token = token.trim();
    let is_bearer = scheme.eq_ignore_ascii_case("bearer") && (1..=MAX_TOKEN).contains(&token.len());
    if !is_bearer || given.next().is_some() {
        return Err(refused());
    }
    let principal = app.control.authentication.authenticate(&Secret::new(token.to_owned())).await?;
    Ok(Caller(Principal { trace: request_context::traceparent(), ..principal }))
}

/// Takes the password of basic authentication as the bearer token. The user name is ignored.
pub(crate) fn accept_basic(headers: &mut HeaderMap) {
    for (_, header) in headers.iter_mut().filter(|(name, _)| **name == AUTHORIZATION) {
        if let Some(bearer) = basic_as_bearer(header) {
            *header = bearer;
        }
    }
}

fn basic_as_bearer(header: &HeaderValue) -> Option<HeaderValue> {
    let (scheme, encoded) = header.to_str().ok()?.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let login = Secret::new(String::from_utf8(BASE64_STANDARD.decode(encoded.trim()).ok()?).ok()?);
    let (_, token) = login.expose().split_once(':')?;
    let mut bearer = HeaderValue::from_str(&format!("Bearer {}", token.trim())).ok()?;
    bearer.set_sensitive(true);
    Some(bearer)
}
