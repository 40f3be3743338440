//! Throw-away servers on loopback: PostgreSQL with TLS and passwords, and PgBouncer.

use super::{
    MakeCluster, PATIENCE, SkipReason, User, binaries, copy_cluster, init_cluster, run_as, user_for,
};
use postgres::{Client, NoTls};
use std::fs;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Runs a program until the pipe is closed, however this process ends, and then stops it with a signal.
const KEEPER: &str =
    r#"signal=$1; shift; "$@" >>"$0" 2>&1 </dev/null & kept=$!; read _; kill -$signal $kept; wait $kept"#;

/// A port of loopback that is free now. It is below the range of outgoing connections, so that it stays free while its
/// server restarts.
///
/// # Errors
/// There is none.
pub fn free_port() -> io::Result<u16> {
    use std::hash::{BuildHasher as _, RandomState};
    let random = |_| u16::try_from(10_000 + RandomState::new().hash_one(()) % 10_000).ok();
    let free = (0..100).filter_map(random).find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    free.ok_or_else(|| io::Error::other("no free port"))
}

/// A program that stops when this is dropped.
#[derive(Debug)]
struct Kept(Child);

impl Kept {
    fn start(log: &Path, signal: &str, user: Option<User>, program: &Command) -> io::Result<Self> {
        let mut keeper = Command::new("sh");
        keeper.arg("-c").arg(KEEPER).arg(log).arg(signal).arg(program.get_program()).args(program.get_args());
        keeper.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        run_as(&mut keeper, user).spawn().map(Self)
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        drop(self.0.wait());
    }
}

/// A PostgreSQL server on a port of `127.0.0.1`, which a test can stop and start. The superuser gets in only through
/// the socket in its directory.
#[derive(Debug)]
pub struct NetworkPostgres {
    running: Option<Kept>,
    directory: TempDir,
    binaries: PathBuf,
    user: Option<User>,
    port: u16,
}

/// A PgBouncer, which stops when this is dropped.
#[derive(Debug)]
pub struct Bouncer {
    /// Its port on `127.0.0.1`.
    pub port: u16,
    _running: Kept,
}

impl NetworkPostgres {
    /// Creates a server that is not started yet; `None`, with the reason printed, if there can't be one.
    pub fn create() -> Option<Self> {
        Self::create_with(init_cluster)
    }

    /// The same from a copy, as in [`TestPostgres::start_copy`](super::TestPostgres::start_copy).
    pub fn create_copy() -> Option<Self> {
        Self::create_with(copy_cluster)
    }

    fn create_with(make_cluster: MakeCluster) -> Option<Self> {
        let create = || {
            let binaries = binaries().ok_or(SkipReason::NotInstalled)?;
            let directory = tempfile::Builder::new().prefix("formwork-pg-").tempdir()?;
            let user = user_for(directory.path())?;
            make_cluster(&binaries, directory.path(), user)?;
            Ok::<_, SkipReason>(Self { running: None, directory, binaries, user, port: free_port()? })
        };
        create().inspect_err(|reason| skip(reason)).ok()
    }

    /// Its port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The directory of its socket.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Restarts the server with only these lines in `pg_hba.conf`. The superuser can then use `template1` alone.
    ///
    /// # Errors
    /// It does not start.
    pub fn replace_rules(&mut self, rules: &str) -> io::Result<()> {
        self.write("data/pg_hba.conf", &format!("local template1 postgres trust\n{rules}\n"))?;
        self.start()
    }

    /// Sets the lines of `pg_hba.conf`, and the certificate and key in PEM, for the next start. Without a certificate
    /// there is no TLS. Clients may present certificates that `clients` has signed.
    ///
    /// # Errors
    /// The files can't be written.
    pub fn configure(&self, rules: &str, tls: Option<(&str, &str)>, clients: Option<&str>) -> io::Result<()> {
        let (certificate, key) = tls.unwrap_or_default();
        self.write("data/server.crt", certificate)?;
        self.write("data/server.key", key)?;
        self.write("data/clients.crt", clients.unwrap_or_default())?;
        self.write("data/pg_hba.conf", &format!("local all postgres trust\n{rules}\n"))?;
        let authority = if clients.is_some() { "clients.crt" } else { "" };
        self.write(
            "data/postgresql.auto.conf",
            &format!("ssl={}\nssl_ca_file='{authority}'\n", tls.is_some()),
        )
    }

    /// Starts the server, after stopping it if it runs, and waits until it answers.
    ///
    /// # Errors
    /// It does not start.
    pub fn start(&mut self) -> io::Result<()> {
        self.stop();
        let directory = self.directory.path();
        let log = self.directory.path().join("log");
        let mut server = Command::new(self.binaries.join("postgres"));
        server.arg("-D").arg(directory.join("data")).arg("-k").arg(directory);
        server.args(["-h", "127.0.0.1", "-N", "200", "-p", &self.port.to_string()]);
        self.running = Some(Kept::start(&log, "INT", self.user, &server)?);
        wait_for(&log, || self.execute("template1", "SELECT 1").is_ok())
    }

    /// Ends all sessions and stops the server, as `pg_ctl stop` does.
    pub fn stop(&mut self) {
        self.running = None;
    }

    /// Runs statements as the superuser.
    ///
    /// # Errors
    /// The server rejects one.
    pub fn execute(&self, database: &str, statements: &str) -> io::Result<()> {
        let mut config = postgres::Config::new();
        config.host_path(self.directory.path()).port(self.port).user("postgres").dbname(database);
        // The client blocks, which it must not do on a thread of an async runtime.
        let run = || Client::batch_execute(&mut config.connect(NoTls)?, statements);
        let ran = thread::scope(|scope| scope.spawn(run).join());
        let ran = ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        ran.map_err(|error| io::Error::other(format!("{statements}: {error:?}")))
    }

    /// The `psql` that belongs to the server.
    pub fn psql(&self) -> PathBuf {
        // A directory on the path may have links to only some of the programs.
        let server = self.binaries.join("postgres");
        server.canonicalize().unwrap_or(server).with_file_name("psql")
    }

    /// Starts a PgBouncer in a `pool_mode`, which lets any client in as the superuser; `None`, with the reason printed,
    /// if it is not installed.
    pub fn bouncer(&self, mode: &str) -> Option<Bouncer> {
        let start = || {
            let path = std::env::var_os("PATH").unwrap_or_default();
            let mut programs = std::env::split_paths(&path)
                .chain(["/usr/sbin".into()])
                .map(|directory| directory.join("pgbouncer"));
            let program = programs
                .find(|program| program.is_file())
                .ok_or(io::Error::other("`pgbouncer` is not installed"))?;
            let directory = self.directory.path();
            let port = free_port()?;
            let name = format!("{port}.ini");
            let log = directory.join(format!("{port}.log"));
            let settings = format!(
                "[databases]\n* = host={} port={} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\n\
                 listen_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = {mode}\n\
                 default_pool_size = 2\nserver_round_robin = 1\nserver_idle_timeout = 2\nmax_client_conn = 500\n",
                directory.display(),
                self.port
            );
            self.write(&name, &settings)?;
            let running =
                Kept::start(&log, "TERM", self.user, Command::new(program).arg(directory.join(name)))?;
            wait_for(&log, || TcpStream::connect(("127.0.0.1", port)).is_ok())?;
            Ok::<_, io::Error>(Bouncer { port, _running: running })
        };
        start().inspect_err(|reason| skip(reason)).ok()
    }

    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let path = self.directory.path().join(name);
        fs::write(&path, text)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        chown(&path, self.user.map(|user| user.uid), None)
    }
}

fn skip(reason: &dyn std::error::Error) {
    eprintln!("skipped: {reason}");
}

fn wait_for(log: &Path, is_ready: impl Fn() -> bool) -> io::Result<()> {
    let started = Instant::now();
    while !is_ready() {
        if started.elapsed() > PATIENCE {
            return Err(io::Error::other(format!("it did not start:\n{}", fs::read_to_string(log)?)));
        }
        thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
