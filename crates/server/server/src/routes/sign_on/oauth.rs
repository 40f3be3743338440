//! `/auth/device` and `/auth/token`. They follow OAuth in their forms and their refusals, so that any client can use them.

use super::{FORM_BYTES, form, party};
use crate::app::App;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::peer::Source;
use crate::routes::{BodyReader, RouteResult, json, ok};
use crate::routing::post;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use formwork_api::{DeviceAuthorization, IssuedLogin, OAuthError, TokenRequest};
use formwork_control::sign_on::{OAUTH_ERROR, SignedIn};
use formwork_secret::Secret;

/// The seconds between two polls of a CLI. A poll is one read.
const POLL_SECONDS: u64 = 2;

pub(super) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new("/auth/device", "startDeviceSignIn", "Begin a CLI's sign-in (RFC 8628)", post(device))
            .returns::<DeviceAuthorization>(200)
            .refuses(&[404, 429])
            .open(),
        Endpoint::new(
            "/auth/token",
            "requestLogin",
            "Poll a CLI's sign-in (RFC 8628), or exchange a CI job's token (RFC 8693)",
            post(token),
        )
        .takes::<TokenRequest>()
        .returns::<IssuedLogin>(200)
        .refuses(&[400, 404, 413, 429, 503])
        .open(),
    ]
}

/// Begins a CLI's sign-in, and returns its codes and the page on which a person confirms them.
async fn device(State(app): State<App>, Source(source): Source) -> RouteResult {
    let verification_uri = party(&app)?.public_url().join(super::browser::ACTIVATE);
    let codes = app.control.sign_in.start_device(&source).await?;
    let answer = DeviceAuthorization {
        device_code: codes.device_code.into_exposed(),
        user_code: codes.user_code,
        verification_uri,
        expires_in: codes.expires_in,
        interval: POLL_SECONDS,
    };
    ok(&answer)
}

/// The OAuth token endpoint: polls a device code, or exchanges a token for a login.
async fn token(State(app): State<App>, Source(source): Source, request: Request) -> RouteResult {
    let TokenRequest { grant_type, device_code, subject_token, subject_token_type } =
        read(&app, request).await?;
    let party = party(&app)?;
    let sign_in = &app.control.sign_in;
    let has_type = subject_token_type
        .is_some_and(|token_type| TokenRequest::SUBJECT_TOKEN_TYPES.contains(&token_type.as_str()));
    let outcome = match (grant_type.as_str(), device_code.map(Secret::new), subject_token.map(Secret::new)) {
        (TokenRequest::DEVICE_CODE, Some(code), _) => sign_in.poll(&code, &source).await,
        (TokenRequest::TOKEN_EXCHANGE, _, Some(token)) if has_type => {
            sign_in.exchange(party, &token, &source).await
        }
        (TokenRequest::DEVICE_CODE, ..) => return refusal("invalid_request", "`device_code` is missing."),
        (TokenRequest::TOKEN_EXCHANGE, ..) => {
            let [id_token, _] = TokenRequest::SUBJECT_TOKEN_TYPES;
            return refusal(
                "invalid_request",
                &format!("Send `subject_token`, and `{id_token}` as `subject_token_type`."),
            );
        }
        _ => {
            let poll = TokenRequest::DEVICE_CODE;
            let exchange = TokenRequest::TOKEN_EXCHANGE;
            return refusal(
                "unsupported_grant_type",
                &format!("`grant_type` must be `{poll}` or `{exchange}`."),
            );
        }
    };
    // An error that has an OAuth code is sent in OAuth's form, and any other in the API's.
    match outcome {
        Ok(signed_in) => ok(&issued(signed_in)),
        Err(error) => match error.meta.as_ref().and_then(|meta| meta[OAUTH_ERROR].as_str()) {
            Some(code) => refusal(code, &error.message),
            None => Err(error.into()),
        },
    }
}

/// Reads a form, as OAuth prescribes, or JSON, as everywhere else in the API.
async fn read(app: &App, request: Request) -> Result<TokenRequest, ApiFailure> {
    let kind = request.headers().get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    if !kind.is_some_and(|kind| kind.to_ascii_lowercase().starts_with("application/x-www-form-urlencoded")) {
        return BodyReader::open(FORM_BYTES).read_open(app, request).await;
    }
    let form = form(app, request.into_body()).await?;
    let field = |name: &str| form.text(name).map(str::to_owned);
    Ok(TokenRequest {
        grant_type: field("grant_type").unwrap_or_default(),
        device_code: field("device_code"),
        subject_token: field("subject_token"),
        subject_token_type: field("subject_token_type"),
    })
}

/// An error response in the form that OAuth defines.
fn refusal(code: &str, message: &str) -> RouteResult {
    json(
        StatusCode::BAD_REQUEST,
        &OAuthError { error: code.to_owned(), error_description: message.to_owned() },
    )
}

/// The OAuth token response for a new login.
fn issued(SignedIn { login, name }: SignedIn) -> IssuedLogin {
    IssuedLogin {
        access_token: login.token.into_exposed(),
        token_type: "Bearer".to_owned(),
        issued_token_type: "urn:ietf:params:oauth:token-type:access_token".to_owned(),
        expires_in: login.record.expires_at.0.abs_diff(login.record.created_at.0) / 1_000,
        login_id: login.record.id,
        name,
    }
}
