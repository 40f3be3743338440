//! Requests through proxies.

use crate::servers::{roots, serve, start};
use crate::{PATIENCE, download, post};
use formwork_http::{Client, Proxies, Roots, with_causes};
use formwork_test_server::{Certificate, ClosedPort, Server};
use std::io::Read as _;

fn through(proxy: &str, roots: Roots) -> Client {
    Client::new(Proxies::fixed(proxy, &[]).unwrap(), roots)
}

fn with_login(url: &str) -> String {
    url.replace("://", "://ada:p%40ss@")
}

#[tokio::test]
async fn a_plain_request_goes_to_the_proxy_with_its_login_after_each_redirect() {
    let proxy = start(None);
    let server = start(None);
    let first = server.at("/a/b/redirect?to=/ok");
    let second = server.at("/ok");
    download(&through(&with_login(proxy.url()), Roots::default()), &first).await.unwrap();
    assert_eq!(proxy.request_lines(), [format!("GET {first}"), format!("GET {second}")]);
    assert!(
        proxy
            .requests()
            .iter()
            .all(|request| request.head.contains("proxy-authorization: Basic YWRhOnBAc3M="))
    );
    assert_eq!(server.requests(), []);
}

#[tokio::test]
async fn a_redirect_to_an_excluded_host_goes_direct_without_the_login() {
    let proxy = start(None);
    let far = start(None);
    let near = start(None);
    let proxies = Proxies::fixed(&with_login(proxy.url()), &[near.url().replace("http://", "")]).unwrap();
    let url = far.at(&format!("/a/b/redirect?to={}/ok", near.url()));
    download(&Client::new(proxies, Roots::default()), &url).await.unwrap();
    assert_eq!(near.request_lines(), ["GET /ok"]);
    assert!(!near.requests()[0].head.contains("authorization"));
}

#[tokio::test]
async fn https_is_tunnelled_and_the_server_never_sees_the_login() {
    let certificate = Certificate::for_localhost();
    for proxy_certificate in [None, Some(&certificate)] {
        let proxy = start(proxy_certificate);
        let server = start(Some(&certificate));
        let client = through(&with_login(proxy.url()), roots(&certificate));
        assert_eq!(post(&client, &server.at("/ok"), PATIENCE).await.unwrap().1, "fine");
        assert_eq!(proxy.request_lines(), [server.url().replace("https://", "CONNECT ")]);
        assert!(!server.requests()[0].head.contains("authorization"));
    }
}

#[tokio::test]
async fn a_refused_tunnel_sent_nothing() {
    let certificate = Certificate::for_localhost();
    let proxy = start(None);
    let server = start(Some(&certificate));
    let error = post(&through(proxy.url(), roots(&certificate)), server.url(), PATIENCE).await.unwrap_err();
    assert!(!error.may_have_been_sent() && with_causes(&error).contains("authorization"), "{error:?}");
    assert_eq!(server.requests(), []);
}

#[tokio::test]
async fn a_proxy_that_is_down_is_named_without_its_login_and_not_bypassed() {
    let closed = ClosedPort::reserve();
    let proxy = closed.url();
    let server = start(None);
    let error =
        post(&through(&with_login(&proxy), Roots::default()), server.url(), PATIENCE).await.unwrap_err();
    assert_eq!(error.to_string(), format!("cannot connect through the proxy `{proxy}`"));
    assert_eq!((error.may_have_been_sent(), server.requests().len()), (false, 0));
}

#[tokio::test]
async fn a_socks_proxy_carries_the_request() {
    // RFC 1928: no login, then a connection to an IPv4 address. The proxy then responds itself.
    let socks = Server::raw(None, |connection| {
        connection.read_exact(&mut [0; 3])?;
        connection.send(&[5, 0])?;
        connection.read_exact(&mut [0; 10])?;
        connection.send(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
        serve(connection)
    });
    let proxy = format!("socks5h://{}", socks.address());
    let closed = ClosedPort::reserve();
    let url = closed.url();
    assert_eq!(post(&through(&proxy, Roots::default()), &url, PATIENCE).await.unwrap().1, "fine");
}
