//! A client whose bearer token expires and can be replaced while it is in use.

use super::{AnswerBody, Client, ClientError, Transport, TransportError};
use bytes::Bytes;
use formwork_secret::Secret;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Request, Response, StatusCode};
use std::pin::Pin;
use std::sync::Arc;
use tower::ServiceExt;

/// The result of [`Bearer::token`].
pub type BearerFuture<'a> = Pin<Box<dyn Future<Output = Result<Secret<String>, ClientError>> + Send + 'a>>;

/// A source of short-lived bearer tokens.
pub trait Bearer: Send + Sync + 'static {
    /// The token for the next request. `rejected` is one that the server has just answered with 401.
    ///
    /// # Errors
    /// No token can be obtained.
    fn token<'a>(&'a self, rejected: Option<&'a Secret<String>>) -> BearerFuture<'a>;
}

impl Client {
    /// The same client, which asks for its token before each request. If the server rejects the token, the request is
    /// sent once more with a new one. That is safe, since a server authenticates before any effect.
    #[must_use]
    pub fn with_renewing_bearer(mut self, bearer: Arc<dyn Bearer>) -> Self {
        self.bearer = None;
        self.renewing = Some(bearer);
        self
    }
}

/// The `Authorization` header for a token, marked as sensitive so that it is not logged.
pub(super) fn header(token: &Secret<String>) -> Result<HeaderValue, hyper::http::Error> {
    let mut value = HeaderValue::try_from(format!("Bearer {}", token.expose()))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Sends a request with the bearer's current token. After a 401, it sends it once more with a new token.
pub(super) async fn send(
    transport: &Transport,
    bearer: &dyn Bearer,
    request: Request<Full<Bytes>>,
) -> Result<Response<AnswerBody>, ClientError> {
    let token = bearer.token(None).await?;
    let response = send_with(transport, &token, request.clone()).await?;
    if response.status() != StatusCode::UNAUTHORIZED {
        return Ok(response);
    }
    drop(response);
    let renewed = bearer.token(Some(&token)).await?;
    send_with(transport, &renewed, request).await
}

async fn send_with(
    transport: &Transport,
    token: &Secret<String>,
    mut request: Request<Full<Bytes>>,
) -> Result<Response<AnswerBody>, ClientError> {
    let value = header(token).map_err(|source| TransportError::Unsendable { source })?;
    request.headers_mut().insert(AUTHORIZATION, value);
    Ok(transport.clone().oneshot(request).await?)
}
