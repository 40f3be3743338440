//! The authenticated caller of a request, as an extractor for handlers.

use crate::app::App;
use crate::failure::ApiFailure;
use crate::query::Query;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use formwork_control::Principal;

/// Who makes the request.
#[derive(Clone, Debug)]
pub(crate) struct Caller(pub(crate) Principal);

/// The extractor for a request that the guard has authenticated and admitted. The use case still has to authorise it.
pub(crate) struct Admitted {
    pub(crate) app: App,
    pub(crate) principal: Principal,
    pub(crate) query: Query,
}

impl FromRequestParts<App> for Admitted {
    type Rejection = ApiFailure;

    async fn from_request_parts(parts: &mut Parts, app: &App) -> Result<Self, ApiFailure> {
        let Some(Caller(principal)) = parts.extensions.get::<Caller>().cloned() else {
            return Err(ApiFailure::internal("a route without authentication"));
        };
        Ok(Self { app: app.clone(), principal, query: Query::from_request_parts(parts, app).await? })
    }
}
