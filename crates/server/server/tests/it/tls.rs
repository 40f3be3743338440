//! HTTPS over real sockets: who is trusted, what plain clients see, and reloading.

use crate::world::World;
use formwork_api::{Client, ClientError, TransportError};
use formwork_http::{Proxies, Roots, TlsFailure};
use formwork_server::{Exposure, Listeners, ServerOptions, Shutdown, Tls, run};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

const PATIENCE: Duration = Duration::from_secs(120);

/// Writes a self-signed certificate for `127.0.0.1` and its key.
fn issue(directory: &Path, name: &str, change: impl FnOnce(&mut CertificateParams)) -> (PathBuf, PathBuf) {
    let mut parameters = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a name");
    change(&mut parameters);
    let key = KeyPair::generate().expect("a key");
    let paths = (directory.join(format!("{name}.crt")), directory.join(format!("{name}.key")));
    fs::write(&paths.0, parameters.self_signed(&key).expect("signed").pem()).expect("written");
    fs::write(&paths.1, key.serialize_pem()).expect("written");
    paths
}

fn as_authority(parameters: &mut CertificateParams) {
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
}

async fn start(files: Option<&(PathBuf, PathBuf)>) -> (SocketAddr, Shutdown, JoinHandle<()>) {
    let tls = files.map(|(certificate, key)| Tls::open(certificate, key).expect("a usable pair"));
    let mut listeners = Listeners::new();
    let options = ServerOptions::default();
    let any = "127.0.0.1:0".parse().expect("an address");
    let address = listeners.tcp(any, Exposure::Loopback, tls).await.expect("bound");
    let shutdown = options.shutdown.clone();
    (address, shutdown, tokio::spawn(run(World::new().await.control, listeners, options, PATIENCE)))
}

/// Asks for the server's health, trusting only this file.
async fn health(address: SocketAddr, trusted: &Path) -> Result<(), Option<TlsFailure>> {
    let url = format!("https://{address}").parse().expect("a URL");
    let client = Client::remote_trusting(&url, Proxies::default(), Roots::read_one(trusted).expect("PEM"));
    client.request(formwork_api::HttpMethod::Get, "/health", &[], None).await.map(drop).map_err(|error| {
        match error {
            ClientError::Transport(TransportError::Connect { source, .. }) => TlsFailure::from_error(&source),
            other => panic!("{other:?}"),
        }
    })
}

#[tokio::test]
async fn a_self_signed_certificate_is_accepted_only_if_it_is_trusted_current_and_for_this_name() {
    let directory = tempfile::tempdir().expect("a directory");
    let good = issue(directory.path(), "good", as_authority);
    let expired = issue(directory.path(), "expired", |parameters| {
        as_authority(parameters);
        parameters.not_after = date_time_ymd(2001, 1, 1);
    });
    let elsewhere = issue(directory.path(), "elsewhere", |parameters| {
        *parameters = CertificateParams::new(["example.com".to_owned()]).expect("a name");
        as_authority(parameters);
    });
    let address = start(Some(&good)).await.0;
    health(address, &good.0).await.expect("trusted");
    assert!(matches!(health(address, &expired.0).await, Err(Some(TlsFailure::Untrusted(_)))));
    let address = start(Some(&expired)).await.0;
    assert!(matches!(health(address, &expired.0).await, Err(Some(TlsFailure::OutOfDate(_)))));
    let address = start(Some(&elsewhere)).await.0;
    assert!(matches!(health(address, &elsewhere.0).await, Err(Some(TlsFailure::WrongName(_)))));
    assert!(matches!(health(start(None).await.0, &good.0).await, Err(Some(TlsFailure::NotTls))));
}

#[tokio::test]
async fn plain_http_gets_an_error_even_with_a_large_body() {
    let directory = tempfile::tempdir().expect("a directory");
    let address = start(Some(&issue(directory.path(), "a", |_| {}))).await.0;
    let mut stream = TcpStream::connect(address).await.expect("connected");
    let body = "x".repeat(8 << 20);
    let request = format!("POST /api/v1/commands HTTP/1.1\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("read");
    assert!(response.starts_with("HTTP/1.1 400 ") && response.contains("requires TLS"), "{response}");
}

#[tokio::test]
async fn a_stalled_handshake_delays_nobody_and_is_ended() {
    let directory = tempfile::tempdir().expect("a directory");
    let pair = issue(directory.path(), "a", |_| {});
    let (address, shutdown, server) = start(Some(&pair)).await;
    let mut stalled = TcpStream::connect(address).await.expect("connected");
    stalled.write_all(&[22, 3, 1]).await.expect("sent");
    health(address, &pair.0).await.expect("served meanwhile");
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(11)).await;
    tokio::time::resume();
    let closed = tokio::time::timeout(PATIENCE, stalled.read_to_end(&mut Vec::new())).await;
    assert!(closed.is_ok(), "the connection is still open");
    shutdown.trigger();
    server.await.expect("it stops");
}

/// Lets the server read its files once. A paused clock jumps only when no blocking task is running.
async fn skip_a_second() {
    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(1)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn a_new_pair_is_used_once_it_is_whole() {
    let directory = tempfile::tempdir().expect("a directory");
    let [served, new] = ["served", "new"].map(|name| issue(directory.path(), name, |_| {}));
    let old = directory.path().join("old.crt");
    fs::copy(&served.0, &old).expect("copied");
    let address = start(Some(&served)).await.0;
    // The new certificate with the old key, for long enough to be tried.
    fs::copy(&new.0, &served.0).expect("copied");
    for _ in 0..6 {
        skip_a_second().await;
        health(address, &old).await.expect("the old pair stays in use");
    }
    fs::rename(&new.1, &served.1).expect("renamed");
    let reloaded = async {
        while health(address, &new.0).await.is_err() {
            skip_a_second().await;
        }
    };
    tokio::time::timeout(PATIENCE, reloaded).await.expect("the new pair is used");
    assert!(health(address, &old).await.is_err());
}

#[test]
fn an_unusable_pair_is_rejected_with_its_reason() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name: &str| directory.path().join(name);
    let [(certificate, key), _] = ["a", "b"].map(|name| issue(directory.path(), name, |_| {}));
    let certificate = fs::read(certificate).expect("read");
    let key = fs::read(key).expect("read");
    fs::write(path("cut.crt"), [&certificate[..], &certificate[..100]].concat()).expect("written");
    fs::write(path("cut.key"), &key[..100]).expect("written");
    fs::write(path("both.pem"), [key, certificate].concat()).expect("written");
    Tls::open(&path("both.pem"), &path("both.pem")).expect("one file may hold both");
    for (certificate, key, expected) in [
        ("a.crt", "b.key", "does not match the first certificate"),
        ("a.key", "a.crt", "does not hold a complete PEM certificate chain"),
        ("cut.crt", "a.key", "does not hold a complete PEM certificate chain"),
        ("a.crt", "cut.key", "does not hold a complete PEM private key"),
        ("a.crt", "missing", "cannot read the TLS key"),
        (".", "a.key", "cannot read the TLS certificate"),
    ] {
        let error = Tls::open(&path(certificate), &path(key)).expect_err(expected).to_string();
        assert!(error.contains(expected), "{certificate}, {key}: {error}");
    }
}
