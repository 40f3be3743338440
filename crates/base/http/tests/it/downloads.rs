//! Downloads: redirects, statuses and encodings.

use crate::download;
use crate::servers::{roots, start};
use formwork_http::{Client, DownloadFailure, MAX_REDIRECTS, Proxies, StatusCode};
use formwork_test_server::{Certificate, Server};

#[tokio::test]
async fn a_location_is_resolved_against_the_url_that_redirected() {
    for (location, expected) in [
        ("/ok", "/ok"),
        ("ok", "/a/b/ok"),
        ("../../ok", "/ok"),
        ("../../../../ok", "/ok"),
        ("?v=2", "/a/b/redirect?v=2"),
        ("/ok?from=https://example.test/x", "/ok?from=https://example.test/x"),
    ] {
        let server = start(None);
        let body = download(&Client::default(), &server.at(&format!("/a/b/redirect?to={location}"))).await;
        assert_eq!(body.unwrap(), "fine");
        assert_eq!(server.request_lines()[1], format!("GET {expected}"));
    }
}

#[tokio::test]
async fn a_redirect_may_add_tls_but_not_drop_it() {
    let certificate = Certificate::for_localhost();
    let plain = start(None);
    let secure = start(Some(&certificate));
    let client = Client::new(Proxies::default(), roots(&certificate));
    let redirect = |from: &Server, to: &Server| from.at(&format!("/a/b/redirect?to={}", to.url()));
    let error = download(&client, &redirect(&secure, &plain)).await.unwrap_err();
    assert!(matches!(error.failure, DownloadFailure::InsecureRedirect(_)), "{error:?}");
    assert_eq!(plain.requests(), []);
    assert_eq!(download(&client, &redirect(&plain, &secure)).await.unwrap(), "fine");
}

#[tokio::test]
async fn a_redirect_to_another_scheme_is_an_error() {
    let server = start(None);
    let error = download(&Client::default(), &server.at("/a/b/redirect?to=file:///x")).await.unwrap_err();
    assert!(matches!(error.failure, DownloadFailure::InvalidRedirect(_)), "{error:?}");
}

#[tokio::test]
async fn a_redirect_loop_ends() {
    let server = start(None);
    let error = download(&Client::default(), &server.at("/loop")).await.unwrap_err();
    assert!(matches!(error.failure, DownloadFailure::TooManyRedirects), "{error:?}");
    assert_eq!(server.requests().len(), MAX_REDIRECTS + 1);
}

#[tokio::test]
async fn an_error_names_the_last_url_and_a_login_goes_nowhere() {
    let server = start(None);
    let url = server.at("/a/b/redirect?to=/missing").replace("://", "://ada:hunter2@");
    let error = download(&Client::default(), &url).await.unwrap_err();
    assert!(matches!(error.failure, DownloadFailure::Status(StatusCode::NOT_FOUND)), "{error:?}");
    assert_eq!(error.url, server.at("/missing"));
    assert!(server.requests().iter().all(|request| !request.head.contains("authorization")));
}

#[tokio::test]
async fn an_encoded_body_is_an_error() {
    let server = start(None);
    let client = Client::default();
    let error = download(&client, &server.at("/encoded?as=gzip")).await.unwrap_err();
    assert_eq!(error.failure.to_string(), "the response has the unsupported Content-Encoding `gzip`");
    assert!(server.requests()[0].head.contains("accept-encoding: identity"));
    assert_eq!(download(&client, &server.at("/encoded?as=identity")).await.unwrap(), "fine");
}
