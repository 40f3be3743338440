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
use axum::routing::MethodRouter;
use formwork_control::Control;
use formwork_core_model::ErrorCode;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio::sync::Semaphore;
use tower::ServiceExt as _;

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
    let sections = Arc::new(Sections::new(app, table));
    let api = Router::new().fallback(move |request: Request| {
        let section = sections.router_for(request.uri().path()).clone();
        section.oneshot(request)
    });
    // The same routes are also served below `/soat`, for the clients of a compatible platform.
    api.layer(from_fn(crate::soat::translate))
}

/// The routes, by the first segment of their paths. A section's router is built for its first request, since a short
/// command uses few of them, and building all would take a tenth of its time.
struct Sections {
    app: Arc<AppState>,
    by_name: BTreeMap<String, Section>,
    /// It has no route, and answers the requests for any other path.
    unknown: Section,
}

#[derive(Default)]
struct Section {
    endpoints: Vec<Endpoint>,
    router: OnceLock<Router>,
}

impl Sections {
    fn new(app: Arc<AppState>, table: Vec<Endpoint>) -> Self {
        let mut by_name: BTreeMap<String, Section> = BTreeMap::new();
        for endpoint in table {
            let name = section_name(&endpoint.full_path()).to_owned();
            assert!(!name.contains('{'), "`Extensions::new` rejects a path that begins with a parameter");
            by_name.entry(name).or_default().endpoints.push(endpoint);
        }
        Self { app, by_name, unknown: Section::default() }
    }

    fn router_for(&self, path: &str) -> &Router {
        let section = self.by_name.get(section_name(path)).unwrap_or(&self.unknown);
        section.router.get_or_init(|| guarded_router(&self.app, &section.endpoints))
    }
}

/// The first segment of a path, after the API's version if it has one.
fn section_name(path: &str) -> &str {
    let below_version = path.strip_prefix("/api/v1").unwrap_or(path);
    below_version.split('/').nth(1).unwrap_or_default()
}

/// A router for these endpoints, with all middleware.
fn guarded_router(app: &Arc<AppState>, endpoints: &[Endpoint]) -> Router {
    let mut router = Router::new();
    for endpoint in endpoints {
        router = router.route(&endpoint.full_path(), admitting_handler(app, endpoint));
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
    router.with_state(app.clone())
}

/// An endpoint's handler, with the middleware that depends on the endpoint.
fn admitting_handler(app: &Arc<AppState>, endpoint: &Endpoint) -> MethodRouter<Arc<AppState>> {
    // A layer wraps those added before it, so a request is admitted first and checked for approval last.
    let mut handler = endpoint.handler.clone();
    if let Some(action) = approval::guarded_action(&app.options.extensions, endpoint) {
        handler = handler.layer(from_fn_with_state((app.clone(), action), approval::check));
    }
    if endpoint.query.contains(&project_rules::PARAMETER) {
        handler = handler.layer(from_fn_with_state(app.clone(), project_rules::take));
    }
    if endpoint.query.contains(&parallelism::PARAMETER) {
        handler = handler.layer(from_fn(parallelism::apply));
    }
    let known: Vec<_> = endpoint.query.iter().map(|parameter| parameter.name).collect();
    let known = (!endpoint.any_query).then_some(known);
    let app = app.clone();
    let pace = endpoint.pace;
    handler.layer(from_fn(move |request: Request, next: Next| {
        guard::admit(app.clone(), known.clone(), pace, request, next)
    }))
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
