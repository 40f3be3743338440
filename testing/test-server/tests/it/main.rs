//! The servers against a client that writes bytes. The tests of `formwork-http` cover TLS.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_test_server::{Response, RouterServer, Server};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

const GET: &str = "GET /a?b=c HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";

fn exchange(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn a_script_is_answered_in_order_and_requests_are_recorded() {
    let server = Server::scripted(vec![Response::ok("one"), Response::redirect(302, "/b")]);
    assert!(exchange(server.address(), GET).ends_with("content-length: 3\r\n\r\none"));
    let post = "POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}";
    assert!(exchange(server.address(), post).contains("location: /b\r\n"));
    assert_eq!(server.request_lines(), ["GET /a?b=c", "POST /"]);
    assert_eq!(server.take_requests()[1].body, b"{}");
    assert!(exchange(server.address(), GET).starts_with("HTTP/1.1 500"));
    assert_eq!((server.requests().len(), server.connections()), (1, 3));
}

#[test]
fn a_relay_carries_both_directions() {
    let echo = Server::answering(|request| Response::ok(request.target()));
    let port = echo.address().port();
    let relay = Server::raw(None, move |connection| connection.relay_to_port(port));
    assert!(exchange(relay.address(), GET).ends_with("/a?b=c"));
}

#[test]
fn dropping_a_server_closes_its_connections() {
    let server = Server::raw(None, |connection| {
        connection.send(b"!")?;
        connection.hold()
    });
    let mut stream = TcpStream::connect(server.address()).unwrap();
    stream.read_exact(&mut [0]).unwrap();
    drop(server);
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
}

#[tokio::test]
async fn a_router_is_served_and_can_be_dropped_in_an_asynchronous_test() {
    let server = RouterServer::start(axum::Router::new().fallback(async || "routed"));
    assert!(exchange(server.address(), GET).ends_with("routed"));
}
