//! The machines of a fleet: a database, three servers and their clients' project, with TLS between all of them.

use crate::stage::{FILES, Stage};
use formwork_rig::{NetworkPostgres, free_port};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use std::fs::{self, File};
use std::io;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use tempfile::TempDir;

pub(super) const SERVERS: usize = 3;
pub(super) const PASSWORD: &str = "canary-of-the-database";
pub(crate) const KEY: &str = "5f3c1e0a9b8d7c6e5f4a3b2c1d0e9f8a7b6c5d4e3f2a1b0c9d8e7f6a5b4c3d2e";
const PROJECT: &str = r#"amends "pkl:Project"
dependencies { ["formae"] { uri = "package://formwork.invalid/pkl/formae@0.89.0" } }
"#;

/// What the clients and the servers share.
pub(super) struct Site<'s> {
    stage: &'s Stage,
    home: TempDir,
    ports: Vec<u16>,
    database: String,
}

/// A server's process, which is killed when this is dropped.
pub(super) struct Server {
    process: Child,
    home: TempDir,
}

impl Server {
    pub(super) fn kill(&mut self) {
        // It may have been killed already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

impl<'s> Site<'s> {
    /// Starts the database. It accepts only TLS with a password, and the role owns nothing but its schema.
    pub(super) fn new(stage: &'s Stage, postgres: &mut NetworkPostgres) -> io::Result<Self> {
        let home = stage.home()?;
        let ports = (0..SERVERS).map(|_| free_port()).collect::<io::Result<_>>()?;
        let database = format!(
            "host=127.0.0.1 port={} user=fleet dbname=postgres sslmode=verify-full sslrootcert='{}'",
            postgres.port(),
            home.path().join("ca.pem").display()
        );
        let site = Self { stage, home, ports, database };
        let [authority, certificate, key] = certificates().map_err(io::Error::other)?;
        postgres.configure(
            "hostssl all fleet 127.0.0.1/32 scram-sha-256",
            Some((&certificate, &key)),
            None,
        )?;
        postgres.start()?;
        let role = format!(
            "CREATE ROLE fleet LOGIN PASSWORD '{PASSWORD}'; CREATE SCHEMA formwork AUTHORIZATION fleet"
        );
        postgres.execute("postgres", &role)?;
        for (name, text) in [("ca.pem", authority), ("cert.pem", certificate), ("key.pem", key)] {
            fs::write(site.path(name), text)?;
        }
        fs::set_permissions(site.path("key.pem"), std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
        write_project(stage, site.home.path())?;
        Ok(site)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Starts a server on a new machine, whose data directory is a copy of the first server's.
    pub(super) fn start(&self, number: usize) -> io::Result<Server> {
        let home = self.stage.home()?;
        let shared =
            ["admin.token", "agent.lock"].map(|name| (self.path(name), home.path().join("data").join(name)));
        let is_first = !shared[0].0.exists();
        if !is_first {
            shared.iter().try_for_each(|(kept, own)| fs::copy(kept, own).map(drop))?;
        }
        let mut server = Server { process: self.spawn(number, &home)?, home };
        self.wait_for(number, &mut server)?;
        if is_first {
            shared.iter().try_for_each(|(kept, own)| fs::copy(own, kept).map(drop))?;
        }
        Ok(server)
    }

    /// Starts a server that was killed again, on the same machine.
    pub(super) fn restart(&self, number: usize, server: &mut Server) -> io::Result<()> {
        server.process = self.spawn(number, &server.home)?;
        self.wait_for(number, server)
    }

    fn spawn(&self, number: usize, home: &TempDir) -> io::Result<Child> {
        let log =
            File::options().create(true).append(true).open(self.path(&format!("server{number}.log")))?;
        let mut command = self.stage.command(home.path(), &home.path().join("data"));
        command.args(["agent", "start", "--listen", &format!("127.0.0.1:{}", self.ports[number])]);
        command.arg("--tls-cert").arg(self.path("cert.pem")).arg("--tls-key").arg(self.path("key.pem"));
        command.env("FORMWORK_DATABASE_URL", &self.database).env("PGPASSWORD", PASSWORD);
        command
            .env("FORMWORK_INSTANCE_KEY", KEY)
            .env("FORMWORK_SYNC_INTERVAL", "10s")
            .env("FORMWORK_LOG", "info");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn()
    }

    fn wait_for(&self, number: usize, server: &mut Server) -> io::Result<()> {
        super::wait_for("a server to listen", || match server.process.try_wait()? {
            Some(status) => Err(io::Error::other(format!("server {number} ended with {status}"))),
            None => Ok(TcpStream::connect(("127.0.0.1", self.ports[number])).ok().map(drop)),
        })
    }

    /// What a server has logged, in all its lives.
    pub(super) fn log(&self, number: usize) -> String {
        String::from_utf8_lossy(&fs::read(self.path(&format!("server{number}.log"))).unwrap_or_default())
            .into_owned()
    }

    /// Runs a command of a client, which always uses the same server.
    pub(super) fn client(&self, client: usize, arguments: &[&str]) -> io::Result<Output> {
        let mut command = self.command();
        command.env("FORMWORK_URL", format!("https://127.0.0.1:{}", self.ports[client % SERVERS]));
        command.env("FORMWORK_TOKEN", fs::read_to_string(self.path("admin.token"))?.trim());
        command.env("FORMWORK_CA_CERT", self.path("ca.pem")).args(arguments);
        let [stdout, stderr] = [tempfile::NamedTempFile::new()?, tempfile::NamedTempFile::new()?];
        let mut child =
            command.stdin(Stdio::null()).stdout(stdout.reopen()?).stderr(stderr.reopen()?).spawn()?;
        let status = super::wait_for(&format!("`{}` to end", arguments.join(" ")), || child.try_wait());
        if status.is_err() {
            child.kill()?;
            child.wait()?;
        }
        Ok(Output { status: status?, stdout: fs::read(stdout.path())?, stderr: fs::read(stderr.path())? })
    }

    fn command(&self) -> Command {
        self.stage.command(self.home.path(), &self.path("data"))
    }
}

/// Turns a home into a project for the clients' formae, with an empty cloud in `cloud`.
pub(crate) fn write_project(stage: &Stage, home: &Path) -> io::Result<()> {
    let schemas = FILES.iter().filter_map(|(path, text)| Some((path.strip_prefix("schema/pkl/")?, *text)));
    for (name, text) in schemas.chain([("PklProject", PROJECT)]) {
        fs::write(home.join(name), text)?;
    }
    fs::create_dir(home.join("cloud"))?;
    stage.command(home, &home.join("data")).args(["pkl", "project", "resolve"]).output().map(drop)
}

/// An authority, a certificate for `127.0.0.1` that it signed, and that certificate's key.
fn certificates() -> Result<[String; 3], rcgen::Error> {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, "fleet");
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &authority)?;
    Ok([authority.pem(), certificate.pem(), key.serialize_pem()])
}
