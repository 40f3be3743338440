//! Several extensions in one server: their routes, their files and their conflicts.

use crate::world::{Reply as Response, World};
use axum::body::{Body, Bytes};
use axum::http::{HeaderValue, Method, Request};
use formwork_control::Principal;
use formwork_core_model::Json;
use formwork_server::{
    Admission, Call, Extension, Extensions, File, Refusal, Reply, RouteError, RouteSpec, ServerOptions,
};
use futures_util::future::BoxFuture;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const POLICY: &str = "default-src 'self'; frame-ancestors 'none'";

/// An extension whose routes respond with its name and the values of their parameters.
#[derive(Debug)]
struct Echo {
    name: &'static str,
    routes: &'static [RouteSpec],
    admits: bool,
    calls: AtomicUsize,
}

impl Extension for Echo {
    fn name(&self) -> &'static str {
        self.name
    }

    fn routes(&self) -> &'static [RouteSpec] {
        self.routes
    }

    fn admit<'a>(&'a self, _principal: &'a Principal) -> BoxFuture<'a, Result<(), Refusal>> {
        let refusal =
            Refusal { status: 403, code: "FORBIDDEN".into(), message: self.name.into(), meta: None };
        Box::pin(async move { if self.admits { Ok(()) } else { Err(refusal) } })
    }

    fn answer(&self, route: usize, call: Call) -> BoxFuture<'static, Result<Reply, Refusal>> {
        self.calls.fetch_add(1, Ordering::SeqCst);
        let body = json!({ "from": self.name, "path": call.path, "has_caller": call.principal.is_some() });
        let reply = match self.routes[route].admission {
            Admission::File | Admission::PublicFile => Reply::File(File {
                content_type: HeaderValue::from_static("text/html"),
                content_security_policy: Some(HeaderValue::from_static(POLICY)),
                content: Bytes::from(body.to_string()),
            }),
            _ => Reply::Json(200, body),
        };
        Box::pin(async { Ok(reply) })
    }
}

fn echo(name: &'static str, routes: &[(Method, &'static str, Admission)]) -> Echo {
    let routes = routes.iter().cloned().map(|(method, path, admission)| RouteSpec {
        method,
        path,
        operation_id: name,
        tag: name,
        summary: "",
        permission: None,
        query: Vec::new(),
        body: None,
        answers: Vec::new(),
        errors: Vec::new(),
        admission,
    });
    Echo { name, routes: routes.collect::<Vec<_>>().leak(), admits: true, calls: AtomicUsize::new(0) }
}

fn getting(name: &'static str, path: &'static str, admission: Admission) -> Arc<Echo> {
    Arc::new(echo(name, &[(Method::GET, path, admission)]))
}

fn checked(list: &[Arc<Echo>]) -> Result<Extensions, RouteError> {
    list.iter().try_fold(Extensions::default(), |all, extension| all.with(extension.clone()))
}

async fn serving(list: &[Arc<Echo>]) -> World {
    let extensions = checked(list).expect("the routes are valid");
    World::with(ServerOptions { extensions, ..ServerOptions::default() }).await
}

async fn send(world: &World, method: &str, path: &str, token: Option<&str>) -> Response {
    let mut request = Request::builder().method(method).uri(path);
    if let Some(token) = token {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    world.answer(request.body(Body::empty()).expect("a request")).await
}

#[tokio::test]
async fn each_extension_serves_its_own_routes() {
    let list = [getting("one", "/ones/{id}", Admission::Prompt), getting("two", "/twos", Admission::Patient)];
    let world = serving(&list).await;
    assert_eq!(world.get("/ones/7").await.body, json!({ "from": "one", "path": ["7"], "has_caller": true }));
    assert_eq!(world.get("/twos").await.body["from"], "two");
    assert_eq!(world.bearing("").get("/twos").await.status, 401);
    let paths = &world.get("/openapi.json").await.body["paths"];
    assert!(paths["/api/v1/ones/{id}"].is_object() && paths["/api/v1/twos"].is_object());
}

#[tokio::test]
async fn a_file_requires_a_token_unless_it_is_declared_public() {
    let private = getting("reports", "/ui/reports/{name}", Admission::File);
    let world = serving(&[getting("console", "/ui/{*file}", Admission::PublicFile), private.clone()]).await;
    for (method, token) in [("GET", None), ("HEAD", None), ("GET", Some("sk_unknown"))] {
        assert_eq!(send(&world, method, "/ui/reports/may", token).await.status, 401, "{method} {token:?}");
    }
    assert_eq!(private.calls.load(Ordering::SeqCst), 0);
    let report = send(&world, "GET", "/ui/reports/may", Some(&world.token)).await;
    assert_eq!(report.body, json!({ "from": "reports", "path": ["may"], "has_caller": true }));
    let script = send(&world, "GET", "/ui/js/app.js", None).await;
    assert_eq!(script.body, json!({ "from": "console", "path": ["js/app.js"], "has_caller": false }));
    assert_eq!(send(&world, "POST", "/ui/js/app.js", None).await.status, 405);
}

#[tokio::test]
async fn a_file_has_its_own_type_and_policy_and_is_not_in_the_openapi_document() {
    let world = serving(&[getting("console", "/ui/", Admission::PublicFile)]).await;
    let page = send(&world, "GET", "/ui/", None).await;
    assert_eq!(page.headers["content-type"], "text/html");
    assert_eq!(page.headers["content-security-policy"], POLICY);
    assert_eq!(page.headers["x-content-type-options"], "nosniff");
    let document = world.get("/openapi.json").await;
    assert_eq!(document.headers["content-security-policy"], "default-src 'none'; frame-ancestors 'none'");
    let plain: Json = World::new().await.get("/openapi.json").await.body;
    assert_eq!(document.body, plain);
}

#[tokio::test]
async fn every_extension_must_admit_a_caller() {
    let first = getting("first", "/report", Admission::File);
    let world = serving(&[first.clone(), Arc::new(Echo { admits: false, ..echo("second", &[]) })]).await;
    let response = send(&world, "GET", "/report", Some(&world.token)).await;
    assert_eq!((response.status, response.message()), (403, "second"));
    assert_eq!(first.calls.load(Ordering::SeqCst), 0);
}

#[test]
fn two_extensions_cannot_claim_one_route() {
    let claim = |first, second, admission| {
        checked(&[getting("one", first, admission), getting("two", second, admission)]).map(drop)
    };
    assert_eq!(
        claim("/things/{id}", "/things/{name}", Admission::Prompt).expect_err("a conflict").to_string(),
        "the route `GET /api/v1/things/{name}` of the extension `two` conflicts with \
         `GET /api/v1/things/{id}` of the extension `one`"
    );
    for (first, second, admission) in [
        ("/things", "/things", Admission::Prompt),
        ("/projects", "/projects", Admission::Prompt),
        ("/ui/{*file}", "/ui/{page}/edit", Admission::File),
    ] {
        assert!(matches!(claim(first, second, admission), Err(RouteError::Conflict { .. })), "{second}");
    }
    assert_eq!(claim("/things/{id}", "/things/{name}/parts", Admission::Prompt), Ok(()));
}

#[test]
fn the_methods_of_one_path_must_name_its_parameters_alike() {
    let posting = |path| Arc::new(echo("two", &[(Method::POST, path, Admission::Prompt)]));
    let first = getting("one", "/things/{id}", Admission::Prompt);
    assert!(checked(&[first.clone(), posting("/things/{id}")]).is_ok());
    assert!(matches!(checked(&[first, posting("/things/{name}")]), Err(RouteError::Conflict { .. })));
}

#[test]
fn an_invalid_route_is_an_error() {
    for route in [
        (Method::GET, "/metrics", Admission::PublicFile),
        (Method::GET, "/api/v1/projects", Admission::PublicFile),
        (Method::POST, "/api/v2/hooks", Admission::Stranger),
        (Method::GET, "/{*anything}", Admission::PublicFile),
        (Method::GET, "/{tenant}/things", Admission::Prompt),
        (Method::POST, "/ui/", Admission::PublicFile),
        (Method::GET, "ui", Admission::File),
        (Method::GET, "/ui/{*file}/more", Admission::File),
        (Method::GET, "/things/:id", Admission::Prompt),
        (Method::GET, "/things/{id", Admission::Prompt),
    ] {
        let path = route.1;
        let result = checked(&[Arc::new(echo("one", &[route]))]);
        assert!(matches!(result, Err(RouteError::Invalid { .. })), "{path}: {result:?}");
    }
}

/// An extension whose route never answers. It passes on the caller.
#[derive(Debug)]
struct Endless(&'static [RouteSpec], tokio::sync::mpsc::UnboundedSender<Option<Principal>>);

impl Extension for Endless {
    fn name(&self) -> &'static str {
        "endless"
    }

    fn routes(&self) -> &'static [RouteSpec] {
        self.0
    }

    fn answer(&self, _: usize, call: Call) -> BoxFuture<'static, Result<Reply, Refusal>> {
        self.1.send(call.principal).expect("the test listens");
        Box::pin(std::future::pending())
    }
}

/// INV-29.
#[tokio::test]
async fn a_request_that_waits_is_cut_when_its_credential_ends_or_loses_a_permission() {
    let (sender, mut callers) = tokio::sync::mpsc::unbounded_channel();
    let endless = Endless(getting("endless", "/endless", Admission::Patient).routes, sender);
    let extensions = Extensions::default().with(Arc::new(endless)).expect("the route is valid");
    let poll = std::time::Duration::from_millis(5);
    let world = World::with(ServerOptions { extensions, poll, ..ServerOptions::default() }).await;
    let person = world.person("ada", &[crate::people::allow(&["memories:*"], &["*"])]).await;
    for status in [403, 401] {
        let change = async {
            let caller = callers.recv().await.flatten().expect("a caller");
            if status == 403 {
                person.may(&[crate::people::allow(&["agents:*"], &["*"])]).await;
            } else {
                world.send("DELETE", &format!("/users/{}", person.id), None).await;
            }
            caller
        };
        let (reply, caller) = tokio::join!(person.world.get("/endless"), change);
        assert!(reply.status == status && reply.message().contains("during this request"), "{}", reply.text);
        assert!(caller.via.cutoff.is_set());
    }
}
