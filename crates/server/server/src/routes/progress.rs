//! `/progress`: how far a request of the caller is.

use super::{Admitted, Id, RouteResult, ok};
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::routing::get;
use formwork_api as wire;
use formwork_core_model::ErrorCode;

pub(crate) fn endpoints() -> Vec<Endpoint> {
    vec![
        Endpoint::new(crate::progress::ROUTE,
            "getProgress",
            "Get the progress of the caller's running request that has this id in its header `Formwork-Progress`",
            get(progress),
        )
        .returns::<wire::RequestProgress>(200)
        .refuses(&[401, 404]),
    ]
}

/// Returns the progress of one of the caller's running requests. Another caller's request is reported as missing.
async fn progress(Admitted { app, principal, .. }: Admitted, Id(id): Id) -> RouteResult {
    let Some(progress) = app.recorded.progress(&principal, id) else {
        let message = "This server is answering no request of yours with that id.";
        return Err(ApiFailure::new(ErrorCode::ResourceNotFound, message));
    };
    ok(&progress)
}
