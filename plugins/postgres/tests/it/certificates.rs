//! The certificates that servers really have: self-signed, X.509 version 1, without a subjectAltName.

use crate::support::{Fixture, PASSWORD, ROLE, Server};
use formwork_plugin::OperationErrorCode;
use formwork_plugin_postgres::PostgresPlugin;
use serde_json::json;
use std::time::Duration;

/// Certificates for `localhost` that all have the key `tests/certificates/server.key`, and last until 2126. They are
/// files because newer versions of `openssl` cannot write all of them.
fn certificate(name: &str) -> String {
    std::fs::read_to_string(format!("{}/tests/certificates/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

async fn serve(server: &Server, name: &str, protocol: &str) {
    std::fs::write(server.directory.join("server.pem"), certificate(name)).unwrap();
    std::fs::write(server.directory.join("server.key"), certificate("server.key")).unwrap();
    let loaded = async || -> String {
        let client = server.client("postgres").await;
        client.query_one("SELECT pg_conf_load_time()::text", &[]).await.unwrap().get(0)
    };
    let before = loaded().await;
    server.sql("postgres", &format!("ALTER SYSTEM SET ssl_max_protocol_version = '{protocol}'")).await;
    server.sql("postgres", "SELECT pg_reload_conf()").await;
    while loaded().await == before {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn require_takes_any_certificate_and_a_pinned_one_is_trusted() {
    let Some(shared) = Fixture::new().await else { return };
    let server = tokio::task::spawn_blocking(|| Server::start().unwrap()).await.unwrap();
    // The served certificate, the mode, the trusted certificate, the host, and the words of the rejection.
    let cases = [
        ("version-1.pem", "require", None, "localhost", None),
        ("version-1.pem", "verify-ca", Some("version-1.pem"), "localhost", None),
        ("version-1.pem", "verify-ca", Some("root.pem"), "localhost", Some("X.509 version 1")),
        ("version-1.pem", "verify-full", Some("version-1.pem"), "localhost", Some("X.509 version 1")),
        ("self-signed.pem", "verify-full", Some("self-signed.pem"), "localhost", None),
        ("self-signed.pem", "verify-ca", Some("self-signed.pem"), "127.0.0.1", None),
        ("self-signed.pem", "verify-full", Some("self-signed.pem"), "127.0.0.1", Some("not valid for name")),
        ("self-signed.pem", "verify-ca", Some("root.pem"), "localhost", Some("self-signed")),
        ("common-name.pem", "verify-ca", Some("root.pem"), "localhost", None),
        ("common-name.pem", "verify-full", Some("root.pem"), "localhost", Some("no subjectAltName")),
        ("common-name.pem", "verify-ca", Some("self-signed.pem"), "localhost", Some("no trusted authority")),
        ("expired.pem", "require", None, "localhost", None),
        ("expired.pem", "verify-ca", Some("expired.pem"), "localhost", Some("expired")),
    ];
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        for (served, mode, trusted, host, rejection) in cases {
            serve(&server, served, protocol).await;
            let target = json!({
                "Host": host, "Port": server.port, "User": "admin", "Password": PASSWORD, "SslMode": mode,
                "CaCertificate": trusted.map(certificate),
            });
            let fixture =
                Fixture { plugin: PostgresPlugin::new(), target, database: String::new(), ..shared };
            let read = fixture.read(ROLE, &"admin".into(), None).await;
            let message = read.status_message.unwrap_or_default();
            let case = format!("{protocol} {served} {mode} {trusted:?} {host}: {message}");
            assert_eq!(read.error_code, rejection.map(|_| OperationErrorCode::AccessDenied), "{case}");
            assert!(message.contains(rejection.unwrap_or_default()), "{case}");
        }
    }
}
