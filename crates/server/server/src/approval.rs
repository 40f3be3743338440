//! The middleware that refuses direct writes to a guarded stack or formation: one whose changes require approval.
//!
//! **Architecture invariant:** a route with any method but `GET` is refused if its path names a guarded stack or formation,
//! or one of their objects, unless it is listed here or by its extension. A route whose path has no id must be listed, which
//! `crates/server/agent-runtime/tests/it/approval.rs` checks.

use crate::app::App;
use crate::caller::Caller;
use crate::endpoint::Endpoint;
use crate::extension::Extensions;
use crate::failure::ApiFailure;
use crate::routes::table::table_with;
use axum::extract::{FromRequestParts, RawPathParams, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use formwork_platform::rest_routes;

/// The server's writing routes that need no check of their paths, by operation id. A page has none, and is listed by its path.
const EXEMPT_ROUTES: &[&str] = &[
    // They change something only through a plan, which passes the guard of approval.
    "submitCommand",
    "removeFromState",
    "moveInState",
    "rollBackStack",
    "rotateSecret",
    "createFormation",
    "updateFormation",
    "deleteFormation",
    "applyPlan",
    "checkTtl",
    "reconcileStack",
    "reapTargets",
    "sendModuleCode",
    // They are the way to an approval. Weakening a requirement is refused by its use case.
    "submitReview",
    "approveReview",
    "rejectReview",
    "applyReview",
    "requireApproval",
    // Their use cases check the one object that they change. The other ids only say where that is.
    "updateDatasetItem",
    "deleteDatasetItem",
    "updateProjectPrices",
    // They only read, or record what a read has found.
    "validateFormation",
    "graphFormation",
    "planFormation",
    "checkPlan",
    "graphForma",
    "getDeclaredStackDrift",
    "extractTerraformState",
    "lookUp",
    "testRule",
    "validateOrchestration",
    "discoverResources",
    "synchronizeResources",
    // They stop a plan, and send no step that it does not have.
    "cancelCommands",
    "cancelOperation",
    // They add content or work to an object, and leave its declared properties alone.
    "addConversationMessage",
    "sendSessionMessage",
    "forkSession",
    "cancelEvalRun",
    "uploadFileBase64",
    // They administer the server or a tenant. No stack declares their objects, and only an empty tenant can be deleted.
    "storeRule",
    "deleteRule",
    "purgeFormationSecretOutputs",
    "createProject",
    "updateProject",
    "deleteProject",
    "createToken",
    "bootstrapUser",
    "createUser",
    "createServiceAccount",
    "createIdentityProvider",
    "createSignOnRule",
    // They sign a caller in or out.
    "loginUser",
    "changePassword",
    "startDeviceSignIn",
    "requestLogin",
    "createConsoleLink",
    "consoleLogin",
    "consoleLogout",
    "/auth/activate",
    "/auth/sign-out",
];

/// A route that is not a `GET`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WritingRoute {
    /// The HTTP method.
    pub method: String,
    /// The whole path, with its parameters in braces.
    pub path: String,
    /// The operation's id; empty for a page.
    pub operation_id: String,
    /// Whether it is refused if its path names a guarded object.
    pub is_guarded: bool,
}

/// All writing routes of a server with these extensions.
pub fn writing_routes(extensions: &Extensions) -> Vec<WritingRoute> {
    let table = table_with(extensions);
    let writing = table.iter().filter(|endpoint| !endpoint.method.is_safe());
    let route = |endpoint: &Endpoint| WritingRoute {
        method: endpoint.method.to_string(),
        path: endpoint.full_path(),
        operation_id: endpoint.operation_id.clone(),
        is_guarded: guarded_action(extensions, endpoint).is_some(),
    };
    writing.map(route).collect()
}

/// The action with which a route's refusal is audited; `None` if it only reads, or is exempt.
pub(crate) fn guarded_action(extensions: &Extensions, endpoint: &Endpoint) -> Option<String> {
    let name =
        if endpoint.operation_id.is_empty() { &endpoint.path } else { &endpoint.operation_id }.as_str();
    let is_exempt = endpoint.method.is_safe()
        || EXEMPT_ROUTES.contains(&name)
        || extensions.iter().any(|extension| extension.harmless_routes().contains(&name))
        // Creating a platform object changes no other object. Its parent only gains a child.
        || endpoint.method == Method::POST
            && rest_routes().iter().any(|route| route.create.is_some() && route.path == endpoint.path);
    (!is_exempt).then(|| endpoint.permission.clone().unwrap_or_else(|| name.to_owned()))
}

/// Refuses a request whose path names a guarded object.
pub(crate) async fn check(
    State((app, action)): State<(App, String)>,
    request: Request,
    next: Next,
) -> Result<Response, ApiFailure> {
    let (mut parts, body) = request.into_parts();
    // An id that is not valid UTF-8 is skipped here. The route reports it as not found.
    let mut ids = Vec::new();
    if let Ok(parameters) = RawPathParams::from_request_parts(&mut parts, &()).await {
        ids.extend(parameters.iter().map(|(_, id)| id.to_owned()));
    }
    if let Some(Caller(principal)) = parts.extensions.get::<Caller>().cloned() {
        app.control.resources.check_no_approval_needed(&principal, &action, &ids).await?;
    }
    Ok(next.run(Request::from_parts(parts, body)).await)
}
