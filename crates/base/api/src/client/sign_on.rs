//! The client's methods for obtaining a login through single sign-on, and for ending one.

use super::call::{collect, parse_response, with_time_limit};
use super::operations::item;
use super::{ApiError, Client, ClientError, HttpMethod, TransportError};
use crate::{DeviceAuthorization, DevicePoll, ErrorDetail, IssuedLogin, OAuthError, TokenRequest};
use HttpMethod::{Delete, Post};
use formwork_model::ErrorCode;
use formwork_secret::Secret;

/// The member of `meta` that holds the code of an [`OAuthError`].
const OAUTH_ERROR: &str = "oauth_error";

/// Signing in and out. A refused sign-in is `UNAUTHORIZED`, with the OAuth code in `meta.oauth_error`.
impl Client {
    /// Starts a sign-in that a person finishes in a browser.
    pub async fn start_device_sign_in(&self) -> Result<DeviceAuthorization, ClientError> {
        self.call(Post, "/auth/device").decoded().await
    }

    /// Asks once whether the person has finished. The login is returned only once.
    pub async fn poll_device_sign_in(&self, device_code: &Secret<String>) -> Result<DevicePoll, ClientError> {
        let request = TokenRequest {
            grant_type: TokenRequest::DEVICE_CODE.to_owned(),
            device_code: Some(device_code.expose().clone()),
            ..TokenRequest::default()
        };
        let error = match self.request_login(&request).await {
            Ok(login) => return Ok(DevicePoll::Done(login)),
            Err(error) => error,
        };
        match error.api().and_then(|error| error.body.meta.as_ref()?[OAUTH_ERROR].as_str()) {
            Some("authorization_pending") => Ok(DevicePoll::Pending),
            Some("slow_down") => Ok(DevicePoll::SlowDown),
            _ => Err(error),
        }
    }

    /// Exchanges the token of a CI job for a login. The token's audience must be the server's public URL.
    pub async fn exchange_job_token(&self, job_token: &Secret<String>) -> Result<IssuedLogin, ClientError> {
        let request = TokenRequest {
            grant_type: TokenRequest::TOKEN_EXCHANGE.to_owned(),
            subject_token: Some(job_token.expose().clone()),
            subject_token_type: Some(TokenRequest::SUBJECT_TOKEN_TYPES[0].to_owned()),
            device_code: None,
        };
        self.request_login(&request).await
    }

    /// Ends a login. The id `current` means this client's own.
    pub async fn delete_login(&self, id: &str) -> Result<(), ClientError> {
        self.call(Delete, item("/logins", id)).answer().await.map(drop)
    }

    /// Posts a grant to the token endpoint. Its refusals have OAuth's form, and are converted to the API's.
    async fn request_login(&self, request: &TokenRequest) -> Result<IssuedLogin, ClientError> {
        let exchange = async {
            let response = self.call(Post, "/auth/token").body(request).send().await?;
            let status = response.status().as_u16();
            let bytes = collect(response.into_body(), self.max_answer, &self.authority).await?;
            if let (400, Ok(refusal)) = (status, serde_json::from_slice::<OAuthError>(&bytes)) {
                return Err(unauthorized(refusal).into());
            }
            let body = parse_response(status, &bytes)?.body.unwrap_or_default();
            let unexpected = |source| TransportError::Unexpected { status, source: Some(source) };
            Ok(serde_json::from_value(body).map_err(unexpected)?)
        };
        with_time_limit(self.timeout, exchange).await
    }
}

/// Converts an OAuth error to a 401, with the OAuth code in `meta`.
fn unauthorized(OAuthError { error, error_description }: OAuthError) -> ApiError {
    let meta = Some(serde_json::json!({ OAUTH_ERROR: error }));
    let code = ErrorCode::Unauthorized.as_str().to_owned();
    ApiError { status: 401, body: ErrorDetail { code, message: error_description, meta } }
}
