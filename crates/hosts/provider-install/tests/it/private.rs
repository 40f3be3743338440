//! Private registries and mirrors: redirects, and the servers that credentials reach.

use crate::remote::{Files, answer, registry_files, serve, source};
use crate::{ARCHIVE, fetch_with};
use formwork_provider_install::{Source, Web, platform};
use formwork_secret::Secret;
use formwork_test_server::{Response, Server};
use serde_json::json;

const DISCOVERY: &str = "/.well-known/terraform.json";

fn with_token(server: &Server) -> Web {
    let tokens = [(server.address().to_string(), Secret::new("canary".to_owned()))].into();
    Web { tokens, ..Web::default() }
}

/// The number of requests with credentials since the last call.
fn authorized(server: &Server) -> usize {
    server.take_requests().iter().filter(|request| request.header("authorization").is_some()).count()
}

/// A server that redirects every request to the same path at another.
fn redirecting(to: &Server) -> Server {
    let url = to.url().to_owned();
    Server::answering(move |request| Response::redirect(302, &format!("{url}{}", request.target())))
}

/// A mirror of `registry.terraform.io` only.
fn mirror_files() -> Files {
    let path = |name: &str| format!("/registry.terraform.io/acme/demo/{name}");
    Files::from([
        (path("index.json"), br#"{"versions": {"1.2.0": {}}}"#.into()),
        (path("1.2.0.json"), json!({ "archives": { platform(): { "url": "demo.zip" } } }).to_string().into()),
        (path("demo.zip"), ARCHIVE.into()),
    ])
}

fn mirror(url: &str) -> Source {
    Source::Mirror(url.parse().expect("a URL"))
}

#[tokio::test]
async fn the_token_goes_to_the_api_that_the_registry_names() {
    let api = serve(registry_files(|_, _| {}));
    let services = json!({ "providers.v1": api.at("/v1/providers/") }).to_string();
    let front = serve(Files::from([(DISCOVERY.into(), services.into())]));
    fetch_with(&with_token(&front), source(&front)).await.expect("fetched");
    assert_eq!((authorized(&front), authorized(&api)), (1, 2));
    fetch_with(&with_token(&api), source(&front)).await.expect("fetched");
    assert_eq!((authorized(&front), authorized(&api)), (0, 2));
}

#[tokio::test]
async fn a_redirect_moves_the_base_of_references_but_not_the_token() {
    let api = serve(registry_files(|_, _| {}));
    let front = redirecting(&api);
    fetch_with(&with_token(&front), source(&front)).await.expect("fetched");
    assert_eq!((front.requests().len(), authorized(&front), authorized(&api)), (1, 1, 0));

    let moved = redirecting(&api);
    let services = json!({ "providers.v1": moved.at("/v1/providers/") }).to_string();
    let front = serve(Files::from([(DISCOVERY.into(), services.into())]));
    fetch_with(&with_token(&front), source(&front)).await.expect("fetched");
    assert_eq!((moved.requests().len(), authorized(&moved), authorized(&api)), (2, 2, 0));

    let store = serve(mirror_files());
    let front = redirecting(&store);
    fetch_with(&with_token(&front), mirror(front.url())).await.expect("fetched");
    assert_eq!((front.requests().len(), authorized(&front), authorized(&store)), (3, 3, 0));
}

#[tokio::test]
async fn a_redirect_within_the_host_keeps_the_token() {
    let files = mirror_files();
    let server = Server::answering(move |request| match request.target().strip_prefix("/old") {
        Some(path) => Response::redirect(301, path),
        None => answer(&files, request.target()),
    });
    fetch_with(&with_token(&server), mirror(&server.at("/old"))).await.expect("fetched");
    assert_eq!((server.requests().len(), authorized(&server)), (7, 6), "all but the archive");
}

#[tokio::test]
async fn a_login_in_the_url_goes_to_its_host_only() {
    let store = serve(mirror_files());
    let with_login = |server: &Server| mirror(&format!("http://ann:p%40ss@{}", server.address()));
    fetch_with(&Web::default(), with_login(&store)).await.expect("fetched");
    assert!(
        store
            .take_requests()
            .iter()
            .all(|request| request.header("authorization") == Some("Basic YW5uOnBAc3M="))
    );
    let front = redirecting(&store);
    fetch_with(&Web::default(), with_login(&front)).await.expect("fetched");
    assert_eq!((authorized(&front), authorized(&store)), (3, 0));
}

#[tokio::test]
async fn a_mirror_may_answer_403_for_a_missing_file() {
    let bucket = |files: Files| {
        Server::answering(move |request| {
            files
                .get(request.target())
                .map_or_else(|| Response::new(403, ""), |content| Response::ok(content.clone()))
        })
    };
    let full = bucket(mirror_files());
    let closed = bucket(Files::new());
    fetch_with(&Web::default(), mirror(full.url())).await.expect("fetched");
    let error = fetch_with(&Web::default(), mirror(closed.url())).await.expect_err("it is refused");
    assert_eq!(error.status().map(|status| status.as_u16()), Some(403));
}
