//! Single requests: sent once, within limits, and with errors that say whether anything was sent.

use crate::servers::{roots, start};
use crate::{MAX_BODY, PATIENCE, post};
use formwork_http::{Client, Error, Method, Proxies, Request, Roots, parse_url, with_causes};
use formwork_test_server::{Certificate, ClosedPort, Server};
use std::io::ErrorKind;
use std::time::Duration;
use tokio::net::{TcpStream, UnixListener};

const SHORT: Duration = Duration::from_secs(1);

#[tokio::test]
async fn each_request_has_its_own_connection() {
    let server = start(None);
    let client = Client::default();
    assert_eq!(post(&client, &server.at("/ok"), PATIENCE).await.unwrap(), (200, "fine".to_owned()));
    assert_eq!(post(&client, &server.at("/missing"), PATIENCE).await.unwrap(), (404, "no".to_owned()));
    assert!(server.requests()[0].head.contains("user-agent: formwork/"), "{:?}", server.requests());
}

#[tokio::test]
async fn a_redirect_is_returned_and_not_followed() {
    let server = start(None);
    let (status, _) = post(&Client::default(), &server.at("/a/b/redirect?to=/ok"), PATIENCE).await.unwrap();
    assert_eq!((status, server.requests().len()), (307, 1));
}

#[tokio::test]
async fn a_broken_exchange_is_not_repeated_and_may_have_been_sent() {
    for (path, message) in
        [("/hang-up", "connection closed before message completed"), ("/not-http", "invalid HTTP")]
    {
        let server = start(None);
        let error = post(&Client::default(), &server.at(path), PATIENCE).await.unwrap_err();
        assert!(error.may_have_been_sent() && with_causes(&error).starts_with(message), "{error:?}");
        assert_eq!(server.requests().len(), 1);
    }
}

#[tokio::test]
async fn a_refused_connection_sent_nothing_and_its_error_hides_the_url() {
    let closed = ClosedPort::reserve();
    let url = closed.url();
    let error = post(&Client::default(), &format!("{url}/?key=canary"), PATIENCE).await.unwrap_err();
    assert!(
        matches!(&error, Error::Connect { proxy: None, source } if source.kind() == ErrorKind::ConnectionRefused)
    );
    assert!(!error.may_have_been_sent() && !format!("{error:?}").contains("canary"), "{error:?}");
}

#[tokio::test]
async fn https_needs_a_trusted_certificate_for_the_host() {
    let certificate = Certificate::for_localhost();
    let server = start(Some(&certificate));
    let trusting = Client::new(Proxies::default(), roots(&certificate));
    let distrusting = Client::new(Proxies::default(), roots(&Certificate::for_localhost()));
    for (client, url) in
        [(&distrusting, server.url().to_owned()), (&trusting, server.url().replace("localhost", "127.0.0.1"))]
    {
        let error = post(client, &url, PATIENCE).await.unwrap_err();
        assert!(!error.may_have_been_sent() && with_causes(&error).contains("certificate"), "{error:?}");
    }
    assert_eq!(server.requests(), []);
    assert_eq!(post(&trusting, server.url(), PATIENCE).await.unwrap().1, "fine");
}

#[test]
fn a_missing_file_of_authorities_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("missing.pem");
    assert_eq!(Roots::read(std::slice::from_ref(&path)).unwrap_err().path, path);
}

#[tokio::test]
async fn a_timeout_during_the_tls_handshake_sent_nothing() {
    let silent = Server::silent();
    let url = format!("https://{}", silent.address());
    let client = Client::new(Proxies::default(), roots(&Certificate::for_localhost()));
    let error = post(&client, &url, SHORT).await.unwrap_err();
    assert!(matches!(error, Error::Timeout { connected: false }), "{error:?}");
    let error = client.stream(Request::new(Method::GET, parse_url(&url).unwrap()), SHORT).await.unwrap_err();
    assert!(
        matches!(&error, Error::Connect { source, .. } if source.kind() == ErrorKind::TimedOut),
        "{error:?}"
    );
}

#[tokio::test]
async fn the_deadline_covers_the_headers_and_a_trickling_body() {
    let server = start(None);
    for path in ["/silent", "/endless?pause=50"] {
        let mut limit = SHORT;
        loop {
            match post(&Client::default(), &server.at(path), limit).await.unwrap_err() {
                Error::Timeout { connected: true } => break,
                // A slow machine may need longer to connect.
                Error::Timeout { connected: false } if limit < PATIENCE => limit *= 4,
                error => panic!("{path}: {error:?}"),
            }
        }
    }
}

#[tokio::test]
async fn a_body_beyond_the_limit_is_not_read() {
    let server = start(None);
    let client = Client::default();
    let largest = post(&client, &server.at(&format!("/sized?bytes={MAX_BODY}")), PATIENCE).await;
    assert_eq!(largest.unwrap().1.len(), MAX_BODY);
    for path in [&format!("/sized?bytes={}", MAX_BODY + 1), "/announces-too-much", "/endless?pause=0"] {
        let error = post(&client, &server.at(path), PATIENCE).await.unwrap_err();
        assert!(matches!(error, Error::TooLarge { limit: MAX_BODY }), "{path}: {error:?}");
    }
}

#[tokio::test]
async fn a_unix_socket_serves_requests() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.sock");
    let listener = UnixListener::bind(&path).unwrap();
    let server = start(None);
    let mut upstream = TcpStream::connect(server.address()).await.unwrap();
    tokio::spawn(async move {
        tokio::io::copy_bidirectional(&mut listener.accept().await?.0, &mut upstream).await
    });
    assert_eq!(post(&Client::unix(path), "http://localhost/ok", PATIENCE).await.unwrap().1, "fine");
}
