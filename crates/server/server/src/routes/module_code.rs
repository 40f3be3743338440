//! `/module-code`: the packages of Terraform modules, which a client sends before it plans their calls.

use super::formae::PROJECT;
use super::{Admitted, Id, RouteResult, ok};
use crate::app::App;
use crate::body::read_bytes;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::query::Query;
use crate::routing::{get, put};
use axum::extract::Request;
use formwork_control::{Principal, Upload};
use formwork_core_model::Secret;

const PATH: &str = "/module-code/{checksum}";
const SEND: &str = "targets:SendCode";

const TARGET: Parameter = Parameter::string("target", "The label of a target at which the module is called.");

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let flag =
        |name: &str| serde_json::json!({ "type": "object", "properties": { name: { "type": "boolean" } } });
    vec![
        Endpoint::new(
            PATH,
            "offerModuleCode",
            "Whether the server needs a module's code",
            get(ask),
        )
        .permission(SEND)
        .query([PROJECT, TARGET])
        .answers(200, flag("needed"))
        .refuses(&[400, 401, 403, 404]),
        Endpoint::new(
            PATH,
            "sendModuleCode",
            "Store a module's code, if it is needed",
            put(send),
        )
        .permission(SEND)
        .query([PROJECT, TARGET])
        .body(serde_json::json!({ "type": "object", "description": "The module's `manifest` and `files`." }))
        .answers(200, flag("stored"))
        .refuses(&[400, 401, 403, 404, 413]),
    ]
}

async fn offer(
    app: &App,
    caller: &Principal,
    checksum: &str,
    query: &Query,
) -> Result<Option<Upload>, ApiFailure> {
    let target = query.text(TARGET.name).unwrap_or_default();
    Ok(app.control.sent_code.offer(caller, query.project().as_ref(), checksum, target).await?)
}

async fn ask(Admitted { app, principal, query }: Admitted, Id(checksum): Id) -> RouteResult {
    let upload = offer(&app, &principal, &checksum, &query).await?;
    ok(&serde_json::json!({ "needed": upload.is_some() }))
}

async fn send(
    Admitted { app, principal, query }: Admitted,
    Id(checksum): Id,
    request: Request,
) -> RouteResult {
    let upload = offer(&app, &principal, &checksum, &query).await?;
    // Even if another job was first, the body is read, or the client could fail while it writes.
    let package = read_bytes(request.into_body(), app.options.forma_body, app.options.body_timeout).await?;
    let is_needed = upload.is_some();
    if let Some(upload) = upload {
        app.control.sent_code.store(upload, Secret::new(package.into())).await?;
    }
    ok(&serde_json::json!({ "stored": is_needed }))
}
