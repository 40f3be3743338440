//! Logins without credentials at a real server, whose rules differ from those of the connection string's own way in.
#![expect(clippy::unwrap_used, reason = "tests")]

use formwork_libpq::{ClientDefaults, Settings, find_open_login};
use formwork_rig::NetworkPostgres;

const LOCKED: &str = "local all all password\nhost all all 127.0.0.1/32 password";

/// The role that gets in, and whether it does so at a Unix socket.
async fn open_login(connection: &str, has_open_sockets: bool) -> Option<(String, bool)> {
    let settings = Settings::resolve(connection, &ClientDefaults::default()).unwrap();
    let login = find_open_login(&settings, &|_| has_open_sockets).await.unwrap().open?;
    Some((login.user, login.place.starts_with('/')))
}

#[tokio::test]
async fn every_way_to_the_data_without_a_password_is_found() {
    let Some(mut server) = NetworkPostgres::create_copy() else { return };
    server.configure("", None, None).unwrap();
    server.start().unwrap();
    let roles = "CREATE ROLE app LOGIN PASSWORD 'word'; CREATE ROLE guest LOGIN; CREATE ROLE member LOGIN IN ROLE app";
    server.execute("postgres", roles).unwrap();
    server.execute("postgres", "CREATE DATABASE state OWNER app").unwrap();
    let login = format!("port={} dbname=state user=app", server.port());
    let by_port = format!("host=127.0.0.1 {login} password=word");
    let by_socket = format!("host='{}' {login} password=word", server.directory().display());
    let without_password = format!("host=127.0.0.1 {login}");
    let demanding = format!("{by_port} sslmode=disable target_session_attrs=read-write");

    let cases = [
        ("", &by_port, true, None),
        ("", &by_socket, true, None),
        ("host all guest 127.0.0.1/32 trust", &by_port, true, None),
        ("host all app 127.0.0.1/32 trust", &without_password, false, Some(("app", false))),
        ("host all app 127.0.0.1/32 trust", &demanding, false, Some(("app", false))),
        ("host all app 127.0.0.1/32 trust", &by_socket, false, Some(("app", false))),
        ("host all member 127.0.0.1/32 trust", &by_port, false, Some(("member", false))),
        ("host postgres postgres 127.0.0.1/32 trust", &by_port, false, Some(("postgres", false))),
        ("local all app trust", &by_socket, true, Some(("app", true))),
        ("local all app trust", &by_socket, false, None),
        (
            "local all app trust",
            &by_port,
            cfg!(target_os = "linux"),
            cfg!(target_os = "linux").then_some(("app", true)),
        ),
        ("local all app trust", &by_port, false, None),
    ];
    for (rule, connection, has_open_sockets, expected) in cases {
        server.replace_rules(&format!("{rule}\n{LOCKED}")).unwrap();
        let expected = expected.map(|(user, is_socket)| (user.to_owned(), is_socket));
        assert_eq!(open_login(connection, has_open_sockets).await, expected, "{rule}, {connection}");
    }

    // A standby that is down has not refused anything.
    let empty = tempfile::tempdir().unwrap();
    let both = format!("host='{},127.0.0.1' {login} password=word", empty.path().display());
    server.replace_rules(LOCKED).unwrap();
    let settings = Settings::resolve(&both, &ClientDefaults::default()).unwrap();
    let logins = find_open_login(&settings, &|_| true).await.unwrap();
    assert_eq!(logins.unanswered, [format!("{}/.s.PGSQL.{}", empty.path().display(), server.port())]);
}
