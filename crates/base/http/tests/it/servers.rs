//! A web server that is also a proxy, with or without TLS.

use formwork_http::Roots;
use formwork_test_server::{Certificate, Connection, Request, Response, Server};
use std::io;
use std::time::Duration;

/// The authorities of a client that trusts only this certificate.
pub(crate) fn roots(certificate: &Certificate) -> Roots {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("ca.pem"), certificate.pem()).unwrap();
    Roots::read(&[directory.path().to_owned()]).unwrap()
}

/// Starts a server whose response depends on the request's path: see [`respond`].
pub(crate) fn start(certificate: Option<&Certificate>) -> Server {
    Server::raw(certificate, serve)
}

/// Serves one request. The connection then stays open, so a client with a pool would reuse it and hang.
pub(crate) fn serve(connection: &mut Connection<'_>) -> io::Result<()> {
    let request = connection.request()?;
    if request.line().starts_with("CONNECT") {
        return tunnel(connection, &request);
    }
    // A proxy gets the whole URL. This one responds itself.
    let target = request.target();
    let path = target.strip_prefix("http://").map_or(target, |rest| &rest[rest.find('/').unwrap()..]);
    if path == "/hang-up" {
        return Ok(());
    }
    respond(connection, path)?;
    connection.hold()
}

fn tunnel(connection: &mut Connection<'_>, request: &Request) -> io::Result<()> {
    // The login `ada:p@ss`.
    if !request.head.contains("Basic YWRhOnBAc3M=") {
        return connection.send(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
    }
    connection.send(b"HTTP/1.1 200 OK\r\n\r\n")?;
    connection.relay_to_port(request.target().strip_prefix("localhost:").unwrap().parse().unwrap())
}

fn respond(connection: &mut Connection<'_>, path: &str) -> io::Result<()> {
    let response = match path.split_once('=').unwrap_or((path, "")) {
        ("/a/b/redirect?to", location) => Response::redirect(307, location),
        ("/loop", _) => Response::redirect(302, "/loop"),
        ("/missing", _) => Response::new(404, "no"),
        ("/encoded?as", encoding) => Response::ok("fine").header("content-encoding", encoding),
        ("/sized?bytes", count) => Response::ok("x".repeat(count.parse().unwrap())),
        ("/announces-too-much", _) => {
            return connection.send(b"HTTP/1.1 200 OK\r\ncontent-length: 99999999999\r\n\r\n");
        }
        ("/not-http", _) => return connection.send(b"what?\r\n\r\n"),
        ("/silent", _) => return Ok(()),
        ("/endless?pause", millis) => {
            connection.send(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n")?;
            loop {
                connection.send(b"4\r\nmore\r\n")?;
                std::thread::sleep(Duration::from_millis(millis.parse().unwrap()));
            }
        }
        _ => Response::ok("fine"),
    };
    connection.respond(&response)
}
