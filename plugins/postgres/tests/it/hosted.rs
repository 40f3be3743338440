//! Servers that behave as Neon and Supabase do.

use crate::support::{Fixture, PASSWORD, ROLE, SCHEMA, TABLE, failure, with};
use formwork_plugin::OperationErrorCode;
use serde_json::json;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;

/// Relays connections to a server's socket. A statement with a verifier becomes one of the same length that fails as on Neon.
fn neon(socket: PathBuf) -> u16 {
    const REFUSAL: &[u8] =
        b"DO $$BEGIN RAISE 'Neon only supports being given plaintext passwords' USING ERRCODE='XX000';END$$";
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut server = UnixStream::connect(&socket).unwrap();
            let mut from = server.try_clone().unwrap();
            let mut to = client.try_clone().unwrap();
            std::thread::spawn(move || io::copy(&mut from, &mut to));
            std::thread::spawn(move || {
                let mut buffer = [0; 16_000];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    let find = |words: &[u8]| {
                        buffer[..length].windows(words.len()).position(|window| window == words)
                    };
                    if let Some(start) = find(b"CREATE ROLE")
                        && find(b"SCRAM-SHA-256$").is_some()
                    {
                        let statement = buffer[start..].split_mut(|byte| *byte == 0).next().unwrap();
                        statement.fill(b' ');
                        statement[..REFUSAL.len()].copy_from_slice(REFUSAL);
                    }
                    server.write_all(&buffer[..length])?;
                }
                server.shutdown(Shutdown::Both)
            });
        }
    });
    port
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_rejects_verifiers_gets_the_password_once_the_target_allows_it() {
    let Some(mut fixture) = Fixture::new().await else { return };
    let server = fixture.server;
    let password = "it's \\ plain";
    let role = json!({ "name": "on_neon", "login": true, "password": password });
    let port = neon(server.directory.join(format!(".s.PGSQL.{}", server.port)));
    fixture.target = json!({ "Host": "127.0.0.1", "Port": port, "User": "admin", "SslMode": "disable" });
    let (code, message) = failure(&fixture.create(ROLE, role.clone()).await);
    assert!(
        code == OperationErrorCode::InvalidRequest && message.contains("`plaintextPasswords = true`"),
        "{message}"
    );

    let secure = json!({ "Port": server.port, "Password": PASSWORD, "SslMode": "require", "PlaintextPasswords": true });
    fixture.target = with(fixture.target.clone(), secure);
    assert_eq!(fixture.create(ROLE, role).await.error_code, None);
    assert!(
        server.log().lines().any(|line| line.contains("CREATE ROLE \"on_neon\"") && line.contains(" plain'"))
    );
    let mut login = tokio_postgres::Config::new();
    login.host("127.0.0.1").port(server.port).user("on_neon").password(password).dbname("postgres");
    assert!(login.connect(tokio_postgres::NoTls).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_names_belong_to_a_service_only_on_its_servers() {
    let Some(fixture) = Fixture::new().await else { return };
    fixture.sql("CREATE ROLE dashboard_user; CREATE SCHEMA vault; CREATE TABLE vault.secrets (id int)").await;
    let own = fixture.database.replace(' ', "%20");
    let objects = [
        (ROLE, "dashboard_user".to_owned()),
        (SCHEMA, format!("{own}/vault")),
        (TABLE, format!("{own}/vault/secrets")),
    ];
    for (sql, is_system) in [("CREATE ROLE supabase_admin", true), ("DROP ROLE supabase_admin", false)] {
        fixture.sql(sql).await;
        for (kind, id) in &objects {
            assert_eq!(
                fixture.seen(kind, &id.as_str().into(), None).await["system"] == true,
                is_system,
                "{id}"
            );
        }
    }
}
