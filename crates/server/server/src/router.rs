//! Builds the router from the table of routes, and puts the middleware around it.

use crate::app::AppState;
use crate::endpoint::Endpoint;
use crate::failure::ApiFailure;
use crate::options::ServerOptions;
use crate::progress::RecordedRequests;
use crate::routes::table::table_with;
use crate::{approval, context, guard, monitor, parallelism, peer, project_rules};
use axum::Router;
use axum::extract::Request;
use axum::http::{StatusCode, Uri};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use formwork_control::Control;
use formwork_core_model::ErrorCode;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The whole API for clients in the same process, which act for the data directory's owner.
pub fn local_router(control: Arc<Control>, options: ServerOptions) -> Router {
    peer::of_owner(router(control, options))
}

/// The whole API for sockets. The listener must give each request its peer, or routes that need one fail.
pub fn router(control: Arc<Control>, options: ServerOptions) -> Router {
    let mut table = table_with(&options.extensions);
    if options.console.is_some() {
        table.extend(crate::routes::console::files::endpoints());
    }
    let guarded = table.iter().filter(|endpoint| endpoint.unversioned && !endpoint.open);
    let open = table.iter().filter(|endpoint| endpoint.open);
    let app = Arc::new(AppState {
        open: open.map(|endpoint| (endpoint.method.clone(), endpoint.full_path())).collect(),
        guarded: guarded.map(Endpoint::full_path).collect(),
        control,
        prompt: Arc::new(Semaphore::new(options.max_requests)),
        patient: Arc::new(Semaphore::new(options.max_waiting)),
        strangers: Arc::new(Semaphore::new(options.max_strangers)),
        streams: Arc::new(Semaphore::new(options.max_streams)),
        recorded: RecordedRequests::default(),
        options: Arc::new(options),
    });
    let mut router = Router::new();
    for endpoint in table {
        let path = endpoint.full_path();
        let known: Vec<_> = endpoint.query.iter().map(|parameter| parameter.name).collect();
        let guarded_action = approval::guarded_action(&app.options.extensions, &endpoint);
        // A layer wraps those added before it, so a request is admitted first and checked for approval last.
        let mut handler = endpoint.handler;
        if let Some(action) = guarded_action {
            handler = handler.layer(from_fn_with_state((app.clone(), action), approval::check));
        }
        if endpoint.query.contains(&project_rules::PARAMETER) {
            handler = handler.layer(from_fn_with_state(app.clone(), project_rules::take));
        }
        if endpoint.query.contains(&parallelism::PARAMETER) {
            handler = handler.layer(from_fn(parallelism::apply));
        }
        let known = (!endpoint.any_query).then_some(known);
        let app = app.clone();
        let pace = endpoint.pace;
        let admit = from_fn(move |request: Request, next: Next| {
            guard::admit(app.clone(), known.clone(), pace, request, next)
        });
        router = router.route(&path, handler.layer(admit));
    }
    // From the outside in, a request gets its context, is authenticated, and has a denial audited. They are added as one
    // layer, because each call of `layer` wraps every route again.
    let around = (
        from_fn(context::surround),
        from_fn_with_state(app.clone(), guard::authenticate),
        from_fn_with_state(app.clone(), crate::refusals::audit),
    );
    router = router.fallback(no_such_route).method_not_allowed_fallback(no_such_method).layer(around);
    if let Some(monitor) = &app.options.monitor {
        router = router.layer(from_fn_with_state(Arc::clone(monitor), monitor::watch));
    }
    // The same routes are also served below `/soat`, for the clients of a compatible platform.
    crate::soat::serve_beside(router.with_state(app))
}

async fn no_such_route(uri: Uri) -> ApiFailure {
    let message = if uri.path().starts_with("/api/v1/api/v1/") {
        "There is no such route: the path has `/api/v1` twice. Remove it from the server's URL."
    } else {
        "There is no such route."
    };
    ApiFailure::new(ErrorCode::ResourceNotFound, message)
}

async fn no_such_method() -> ApiFailure {
    ApiFailure::rejected(StatusCode::METHOD_NOT_ALLOWED, "The route does not support this method.")
}
