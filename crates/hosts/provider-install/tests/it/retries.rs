//! Servers that fail, throttle or stall.

use crate::remote::{answer, registry_files, source};
use crate::{ARCHIVE, fetch_with};
use formwork_http::with_causes;
use formwork_provider_install::{Notice, Patience, Web};
use formwork_rules::Backoff;
use formwork_test_server::{Connection, Response, Server};
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const VERSIONS: &str = "/v1/providers/acme/demo/versions";
const ZIP: &str = "/files/demo.zip";

type Fault = fn(&mut Connection<'_>) -> io::Result<()>;

/// A registry that misbehaves at the first requests for a path.
fn faulty(path: &'static str, times: usize, fault: Fault) -> Server {
    let files = registry_files(|_, _| {});
    let seen = AtomicUsize::new(0);
    Server::raw(None, move |connection| {
        let request = connection.request()?;
        if request.target() == path && seen.fetch_add(1, Ordering::SeqCst) < times {
            return fault(connection);
        }
        connection.respond(&answer(&files, request.target()))
    })
}

/// Retries at once, but keeps the usual limit on silence: a busy machine must not cause a retry of its own.
fn without_pauses() -> Web {
    let patience = Patience { pauses: Backoff::from_millis(1, 1), ..Patience::default() };
    Web { patience, ..Web::default() }
}

/// Also gives up after five seconds of silence, for the tests of that limit.
fn hasty() -> Web {
    let patience = Patience { silence: Duration::from_secs(5), ..without_pauses().patience };
    Web { patience, ..Web::default() }
}

fn count(server: &Server, path: &str) -> usize {
    server.requests().iter().filter(|request| request.target() == path).count()
}

#[tokio::test]
async fn a_passing_failure_of_any_request_is_retried() {
    let faults: [Fault; 4] = [
        |connection| connection.respond(&Response::new(502, "")),
        |connection| connection.respond(&Response::new(429, "")),
        |_| Ok(()),
        |connection| connection.send(Response::ok(ARCHIVE).head().as_bytes()),
    ];
    for path in ["/.well-known/terraform.json", VERSIONS, "/files/sums", "/files/sums.sig", ZIP] {
        for fault in faults {
            let server = faulty(path, 3, fault);
            fetch_with(&without_pauses(), source(&server)).await.expect(path);
            assert_eq!(count(&server, path), 4);
        }
    }
}

#[tokio::test]
async fn retries_end_and_a_refusal_has_none() {
    let faults: [(Fault, usize); 3] = [
        (|connection| connection.respond(&Response::new(503, "")), 4),
        (|connection| connection.respond(&Response::new(403, "")), 1),
        (|connection| connection.respond(&Response::new(429, "").header("retry-after", "3600")), 1),
    ];
    for (fault, requests) in faults {
        let server = faulty(ZIP, usize::MAX, fault);
        assert!(
            fetch_with(&without_pauses(), source(&server)).await.expect_err("it fails").status().is_some()
        );
        assert_eq!(count(&server, ZIP), requests);
    }
}

#[tokio::test]
async fn the_pause_is_as_long_as_the_server_asks() {
    let server = faulty(VERSIONS, 1, |connection| {
        connection.respond(&Response::new(429, "").header("retry-after", "1"))
    });
    let start = Instant::now();
    fetch_with(&without_pauses(), source(&server)).await.expect("fetched");
    assert!(start.elapsed() >= Duration::from_secs(1));
}

#[tokio::test]
async fn a_stalled_archive_is_requested_again() {
    let server = faulty(ZIP, 1, |connection| {
        connection.send(Response::ok(ARCHIVE).head().as_bytes())?;
        connection.send(&ARCHIVE[..10])?;
        connection.hold()
    });
    fetch_with(&hasty(), source(&server)).await.expect("fetched");
    assert_eq!(count(&server, ZIP), 2);
}

#[tokio::test]
async fn a_slow_archive_is_not_a_stalled_one() {
    let server = faulty(ZIP, 1, |connection| {
        connection.send(Response::ok(ARCHIVE).head().as_bytes())?;
        ARCHIVE.chunks(ARCHIVE.len() / 30).try_for_each(|chunk| {
            std::thread::sleep(Duration::from_millis(200));
            connection.send(chunk)
        })
    });
    fetch_with(&hasty(), source(&server)).await.expect("fetched");
    assert_eq!(count(&server, ZIP), 1);
}

#[tokio::test]
async fn no_error_shows_the_query_of_a_signed_url() {
    let faults: [(Fault, &str); 3] = [
        (|connection| connection.respond(&Response::redirect(302, "/gone?signature=canary")), "/gone`"),
        (
            |connection| connection.respond(&Response::redirect(302, "file:///a?signature=canary")),
            "not secure",
        ),
        (
            |connection| connection.respond(&Response::redirect(302, "http://[/a?signature=canary")),
            "not an HTTP URL",
        ),
    ];
    for (fault, expected) in faults {
        let server = faulty(ZIP, 1, fault);
        let error = with_causes(&fetch_with(&without_pauses(), source(&server)).await.expect_err("it fails"));
        assert!(error.contains(expected) && !error.contains("canary"), "{error}");
    }
}

#[tokio::test]
async fn a_slow_download_reports_its_progress() {
    static SEEN: AtomicUsize = AtomicUsize::new(0);
    fn listen(notice: Notice<'_>) {
        if let Notice::Progress { file: "demo.zip", received, total } = notice {
            assert_eq!(total, Some(ARCHIVE.len()));
            SEEN.store(received, Ordering::SeqCst);
        }
    }
    let server = faulty(ZIP, 1, |connection| {
        connection.send(&[Response::ok(ARCHIVE).head().as_bytes(), &ARCHIVE[..10]].concat())?;
        let since = Instant::now();
        while SEEN.load(Ordering::SeqCst) == 0 && since.elapsed() < Duration::from_secs(60) {
            std::thread::sleep(Duration::from_millis(5));
        }
        connection.send(&ARCHIVE[10..])
    });
    let patience = Patience { progress: Duration::ZERO, ..Patience::default() };
    fetch_with(&Web { patience, listener: Some(listen), ..Web::default() }, source(&server))
        .await
        .expect("fetched");
    assert_eq!(SEEN.load(Ordering::SeqCst), 10);
}
