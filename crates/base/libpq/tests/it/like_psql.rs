//! Each case is tried with `psql` and with this crate against one server, and both must give the expected result.
#![expect(clippy::unwrap_used, reason = "tests")]

use formwork_libpq::{ClientDefaults, Settings, connect};
use formwork_rig::NetworkPostgres;
use formwork_secret::Secret;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use tempfile::TempDir;

const PASSWORD: &str = "canary :/@'";
const WHO: &str = "SELECT current_user || CASE WHEN ssl THEN ' tls' ELSE ' plain' END FROM pg_stat_ssl \
    WHERE pid = pg_backend_pid()";
const RULES: &str = "hostssl all tls 127.0.0.1/32 trust\nhostnossl all plain 127.0.0.1/32 trust\n\
    host all either 127.0.0.1/32 trust\nhost all locked 127.0.0.1/32 scram-sha-256";

/// The POSTGRES plugin's certificates for `localhost`, which newer versions of `openssl` cannot all write.
fn certificate(name: &str) -> String {
    fs::read_to_string(format!(
        "{}/../../../plugins/postgres/tests/certificates/{name}",
        env!("CARGO_MANIFEST_DIR")
    ))
    .unwrap()
}

struct Rig {
    server: NetworkPostgres,
    home: TempDir,
}

impl Rig {
    fn start(served: Option<&str>) -> Option<Self> {
        let mut rig = Self { server: NetworkPostgres::create_copy()?, home: tempfile::tempdir().unwrap() };
        rig.serve(served);
        let roles = "CREATE USER tls; CREATE USER plain; CREATE USER either; CREATE USER named";
        rig.server
            .execute("postgres", &format!("{roles}; CREATE USER locked PASSWORD $${PASSWORD}$$"))
            .unwrap();
        for name in ["root.pem", "self-signed.pem", "expired.pem"] {
            rig.write(name, &certificate(name), 0o644);
        }
        Some(rig)
    }

    fn serve(&mut self, served: Option<&str>) {
        let served = served.map(certificate);
        let key = certificate("server.key");
        self.server.configure(RULES, served.as_deref().map(|served| (served, &*key)), None).unwrap();
        self.server.start().unwrap();
    }

    fn filled(&self, text: &str) -> String {
        text.replace("$PORT", &self.server.port().to_string())
            .replace("$HOME", &self.home.path().to_string_lossy())
    }

    fn write(&self, name: &str, text: &str, mode: u32) {
        let path = self.home.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, self.filled(text)).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    /// `expected` is the user and the transport, or else words of our error. Unless a case says otherwise, variables
    /// name the test's server, so that no default is ever dialled.
    #[track_caller]
    fn check(&self, text: &str, variables: &[(&str, &str)], expected: Result<&str, &str>) {
        let usual = [("PGHOST", "127.0.0.1"), ("PGPORT", "$PORT"), ("PGDATABASE", "postgres")];
        let variables =
            usual.iter().chain(variables).map(|&(name, value)| (name.to_owned(), self.filled(value)));
        let text = self.filled(text);
        let mut psql = Command::new(self.server.psql());
        psql.env_clear().env("HOME", self.home.path()).envs(variables.clone());
        let psql = psql.args(["-XwAt", "-c", WHO, "-d", &text]).output().unwrap();
        let said = String::from_utf8_lossy(&psql.stdout);
        let theirs = psql.status.success().then(|| said.trim());
        assert_eq!(theirs, expected.ok(), "psql, {text}: {}", String::from_utf8_lossy(&psql.stderr));
        let client_defaults = ClientDefaults {
            variables: variables.map(|(name, value)| (name, Secret::new(value))).collect(),
            home: Some(self.home.path().to_owned()),
            user: None,
            sockets: self.filled("$HOME"),
        };
        match (ours(&text, &client_defaults), expected) {
            (Err(error), Err(words)) => {
                assert!(error.contains(words) && !error.contains("canary"), "{text}: {error}");
            }
            (found, _) => assert_eq!(found.as_deref().map_err(String::as_str), expected, "{text}"),
        }
    }
}

fn ours(text: &str, client_defaults: &ClientDefaults) -> Result<String, String> {
    let settings = Settings::resolve(text, client_defaults).map_err(|error| error.to_string())?;
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let connected = connect(&settings).await.map_err(|error| error.to_string())?;
        Ok(connected.client.query_one(WHO, &[]).await.unwrap().get(0))
    })
}

#[test]
fn each_mode_chooses_the_transport() {
    let Some(mut rig) = Rig::start(Some("common-name.pem")) else { return };
    for (text, expected) in [
        ("user=either", Ok("either tls")),
        ("user=either sslmode=disable", Ok("either plain")),
        ("user=either sslmode=allow", Ok("either plain")),
        ("user=either sslmode=require ssl_max_protocol_version=TLSv1.2 sslsni=0", Ok("either tls")),
        ("user=tls sslmode=allow", Ok("tls tls")),
        ("user=tls sslmode=disable", Err("pg_hba.conf")),
        ("user=plain sslmode=prefer", Ok("plain plain")),
        ("user=plain sslmode=require", Err("pg_hba.conf")),
        ("user=either sslmode=verify-ca", Err("root.crt` does not exist")),
        ("user=either sslmode=verify-ca sslrootcert=$HOME/root.pem", Ok("either tls")),
        ("user=either sslmode=require sslrootcert=$HOME/self-signed.pem", Err("no trusted authority")),
        ("user=either sslmode=prefer sslrootcert=$HOME/self-signed.pem", Ok("either plain")),
        ("user=either sslmode=require sslrootcert=$HOME/missing.pem", Ok("either tls")),
        ("user=either sslmode=sometimes", Err("`sslmode` must be")),
    ] {
        rig.check(text, &[], expected);
    }
    rig.check("user=either", &[("PGSSLMODE", "disable")], Ok("either plain"));
    rig.check("user=either sslmode=require", &[("PGSSLMODE", "disable")], Ok("either tls"));
    rig.write(".postgresql/root.crt", &certificate("root.pem"), 0o644);
    rig.check("user=either sslmode=verify-ca", &[], Ok("either tls"));
    rig.serve(None);
    rig.check("user=either", &[], Ok("either plain"));
    rig.check("user=either", &[("PGSSLMODE", "require")], Err("set `sslmode=disable`"));
}

#[test]
fn the_certificates_that_servers_really_have_are_verified() {
    let Some(mut rig) = Rig::start(None) else { return };
    let text = |mode: &str, root: &str, host: &str| {
        format!("postgres://tls@{host}?hostaddr=127.0.0.1&sslmode={mode}&sslrootcert=$HOME/{root}")
    };
    for (served, root, other) in [
        ("common-name.pem", "root.pem", "self-signed.pem"),
        ("version-1.pem", "root.pem", "self-signed.pem"),
        ("self-signed.pem", "self-signed.pem", "root.pem"),
    ] {
        rig.serve(Some(served));
        rig.check(&text("verify-full", root, "localhost"), &[], Ok("tls tls"));
        rig.check(&text("verify-ca", root, "other.invalid"), &[], Ok("tls tls"));
        rig.check(&text("verify-full", root, "other.invalid"), &[], Err("name"));
        rig.check(&text("verify-ca", other, "localhost"), &[], Err("sslrootcert"));
    }
    rig.serve(Some("expired.pem"));
    rig.check("user=tls sslmode=require", &[], Ok("tls tls"));
    rig.check(&text("verify-ca", "expired.pem", "localhost"), &[], Err("expired"));
}

#[test]
fn passwords_and_services_are_found_in_order() {
    let Some(rig) = Rig::start(Some("common-name.pem")) else { return };
    let ok = Ok("locked tls");
    let wrong = Err("password authentication failed");
    rig.check("user=locked", &[], Err("`PGPASSWORD`"));
    rig.check(r"user = locked password='canary :/@\''", &[], ok);
    rig.check(
        "postgresql://locked:canary%20%3A%2F%40'@127.0.0.1:$PORT/postgres?channel_binding=require",
        &[],
        ok,
    );
    rig.check("user=either channel_binding=require", &[], Err("channel binding"));
    rig.check("postgres://", &[("PGUSER", "locked"), ("PGPASSWORD", PASSWORD)], ok);
    rig.check("user=locked password=canary", &[("PGPASSWORD", PASSWORD)], wrong);
    let lines = "# comment\n127.0.0.1:1:*:*:canary\n127.0.0.1:$PORT:*:locked:canary \\:/@'\n*:*:*:*:canary\n";
    rig.write(".pgpass", lines, 0o644);
    rig.check("user=locked", &[], Err("chmod 600"));
    rig.write(".pgpass", lines, 0o600);
    rig.check("user=locked", &[], ok);
    rig.check("user=locked", &[("PGPASSWORD", "canary")], wrong);
    rig.check("user=locked", &[("PGPASSFILE", "$HOME/missing")], Err("requires a password"));
    rig.write(".pg_service.conf", "[other]\nuser=tls\n[state]\nuser=locked\nsslmode=disable\n", 0o644);
    rig.check("service=state", &[("PGUSER", "either")], Ok("locked plain"));
    rig.check("user=either", &[("PGSERVICE", "state")], Ok("either plain"));
    rig.check("service=nothing", &[], Err("not defined"));
}

#[test]
fn a_client_certificate_logs_in() {
    let Some(mut rig) = Rig::start(None) else { return };
    let named = |name: &str| {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters
    };
    let mut authority = named("clients");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let served = certificate("common-name.pem");
    let server_key = certificate("server.key");
    let rules = "hostssl all named 127.0.0.1/32 cert";
    rig.server.configure(rules, Some((&served, &server_key)), Some(&authority.pem())).unwrap();
    rig.server.start().unwrap();
    rig.check("user=named sslmode=require", &[], Err("client certificate"));
    rig.write(
        ".postgresql/postgresql.crt",
        &named("named").signed_by(&key, &authority).unwrap().pem(),
        0o644,
    );
    rig.write(".postgresql/postgresql.key", &key.serialize_pem(), 0o644);
    rig.check("user=named sslmode=require", &[], Err("chmod 600"));
    rig.write(".postgresql/postgresql.key", &key.serialize_pem(), 0o600);
    rig.check("user=named sslmode=require", &[], Ok("named tls"));
}

#[test]
fn a_server_that_is_silent_or_read_only_is_left_for_the_next() {
    let Some(rig) = Rig::start(None) else { return };
    let silent = formwork_test_server::Server::silent();
    let port = silent.address().port();
    rig.check(&format!("user=either port={port} connect_timeout=2"), &[], Err("no response within 2 s"));
    let both = format!("postgres://either@127.0.0.1:{port},127.0.0.1:$PORT");
    // The server that answers has the same limit as the silent one.
    rig.check(&both, &[("PGCONNECT_TIMEOUT", "18")], Ok("either plain"));
    let read_only = [("PGOPTIONS", "-c default_transaction_read_only=on")];
    rig.check("user=either target_session_attrs=read-write", &read_only, Err("does not allow writes"));
    rig.check("user=either target_session_attrs=any", &read_only, Ok("either plain"));
}
