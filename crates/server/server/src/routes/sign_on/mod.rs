//! Sign-on: its administration, the OAuth routes of the CLI, and the pages that a browser opens.

mod administration;
mod browser;
mod oauth;
mod pages;

pub(super) use browser::start_url;

use crate::app::App;
use crate::body;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::query::Query;
use axum::body::Body;
use axum::http::Uri;
use formwork_control::RelyingParty;
use formwork_core_model::ErrorCode;

/// The most bytes of a form. A job's token is the longest value.
const FORM_BYTES: usize = 48 << 10;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let mut all = administration::providers();
    all.extend(administration::rules());
    all.extend(oauth::endpoints());
    all.extend(browser::endpoints());
    all
}

/// The server's OpenID Connect client (relying party), or an error if sign-on is not configured. Its address is the
/// configured one, never a request's `Host`.
fn party(app: &App) -> Result<&RelyingParty, ApiFailure> {
    app.options.sign_on.as_deref().ok_or_else(|| {
        ApiFailure::new(
            ErrorCode::ResourceNotFound,
            "This server has no sign-on, because it was started without `FORMWORK_PUBLIC_URL`. Use a token, or \
             run `formwork login --username NAME`.",
        )
    })
}

/// Reads an `application/x-www-form-urlencoded` body. Unknown fields are ignored (RFC 6749 §3.2).
async fn form(app: &App, body: Body) -> Result<Query, ApiFailure> {
    let within = app.options.body_timeout.min(app.options.stranger_timeout);
    let bytes = body::read_bytes(body, FORM_BYTES, within).await?;
    let uri = Uri::try_from([b"/?".as_slice(), bytes.trim_ascii()].concat());
    Query::parse_any(&uri.map_err(|_| ApiFailure::validation("The form is malformed"))?)
}
