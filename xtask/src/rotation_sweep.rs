//! SIGKILLs during rotations of a password that a PostgreSQL role and a Kubernetes Secret share. After each kill and one
//! apply, the Secret's password must log in, and no value may be in any output or stored file.

use crate::process::Process;
use crate::{TaskError, cargo};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_rig::{Cluster, TestPostgres, close_environment, is_step_progress};
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

const FORMA: &str = include_str!("rotation_sweep.pkl");
const MINOR: u8 = 34;
const SECRET_IMPORTS: &str = "import \"@k8s/v1.34/k8s.pkl\"\nimport \"@k8s/v1.34/core/Secret.pkl\"\n";
const SECRET: &str = r#"new formae.Target { label = "cluster"; config = new k8s.Config { kubernetesVersion = "1.34" } }
  new Secret.Secret {
    label = "login"
    metadata { name = "login"; namespace = "default" }
    stringData { ["password"] = secret.gen.value; ["url"] = url }
  }"#;
const FILE_IMPORTS: &str = "import \"@local/target.pkl\" as files\nimport \"@local/fs.pkl\"\n";
const FILE: &str = r#"new formae.Target { label = "files"; config = new files.Config { root = "ROOT" } }
  new fs.File { label = "login"; path = "url"; secretContent = url }"#;

const ROTATE: &str = "rotate password --yes";
const APPLY: &str = "apply --yes";
/// The commands that show or save the state after the last round.
const VIEWS: [&str; 7] = [
    "history --json",
    "blame login",
    "state show password",
    "state show login",
    "extract --query stack:shop extracted.pkl",
    "plan --plan-out saved.plan",
    "rotate password --submit",
];
/// A command is killed after at most this many lines of progress. A rotation prints one for each start and end of its three
/// steps.
const MOST_LINES: u64 = 5;
/// It is killed at most this much later, so that kills also fall between a call and its record.
const MOST_DELAY_MICROS: u64 = 30_000;

struct Sweep {
    server: TestPostgres,
    /// Without one, a file in `files` has the connection string.
    cluster: Option<Cluster>,
    files: tempfile::TempDir,
    /// The project, the data directory, and the log with the output of all commands.
    home: tempfile::TempDir,
    formwork: PathBuf,
}

/// Runs the sweep.
pub(crate) fn run(mut arguments: &[&str]) -> Result<(), TaskError> {
    let mut rotations = 50;
    let mut seed = 1;
    let mut is_quick = false;
    let mut bin = None;
    while let [flag, rest @ ..] = arguments {
        arguments = rest;
        if *flag == "--quick" {
            is_quick = true;
            continue;
        }
        let (value, rest) = rest.split_first().ok_or(TaskError::Usage)?;
        arguments = rest;
        match *flag {
            "--rotations" => rotations = value.parse().map_err(|_| TaskError::Usage)?,
            "--seed" => seed = value.parse().map_err(|_| TaskError::Usage)?,
            "--bin" => bin = Some(*value),
            _ => return Err(TaskError::Usage),
        }
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    let cluster = if is_quick { None } else { Some(Cluster::start(MINOR)?) };
    let swept = Sweep::new(formwork, cluster).and_then(|sweep| sweep.run(rotations, seed));
    swept.map_err(|source| TaskError::Run { command: "rotation-sweep".to_owned(), source })
}

impl Sweep {
    /// Starts PostgreSQL, and writes a project in which a Secret, or else a file, holds the role's password.
    fn new(formwork: PathBuf, cluster: Option<Cluster>) -> io::Result<Self> {
        let server = TestPostgres::start().map_err(io::Error::other)?;
        server.require_password("app");
        let (plugin, imports, user) =
            if cluster.is_some() { ("k8s", SECRET_IMPORTS, SECRET) } else { ("local", FILE_IMPORTS, FILE) };
        let sweep =
            Self { server, cluster, files: tempfile::tempdir()?, home: tempfile::tempdir()?, formwork };
        sweep.finish(&format!("project init . --include postgres --include {plugin}"))?;
        let forma = FORMA
            .replacen("import", &format!("{imports}import"), 1)
            .replace("OTHER_USER", &user.replace("ROOT", &sweep.files.path().to_string_lossy()))
            .replace("SOCKETS", &sweep.server.directory().to_string_lossy());
        fs::write(sweep.home.path().join("main.pkl"), forma)?;
        Ok(sweep)
    }

    /// Kills each rotation, recovers with an apply, and checks the password and the stored files.
    fn run(&self, rotations: usize, seed: u64) -> io::Result<()> {
        self.finish(APPLY)?;
        let mut passwords = vec![self.working_password()?];
        let mut round = 0_u64;
        let mut kills = 0;
        let mut halfway = 0;
        while passwords.len() <= rotations {
            round += 1;
            // A pseudo-random number that depends only on the seed, the round and its purpose.
            let roll = |purpose: &str| {
                let mut dice = DefaultHasher::new();
                (seed, round, purpose).hash(&mut dice);
                dice.finish()
            };
            let delay = Duration::from_micros(roll("delay") % MOST_DELAY_MICROS);
            kills += u64::from(self.kill(ROTATE, 1 + roll("lines") % MOST_LINES, delay)?);
            // Read the files before the recovery too, since it could remove a leaked value again.
            let mut stored = Vec::new();
            read_files(self.home.path(), &mut stored)?;
            // If the published password does not log in, the kill fell between the two updates.
            let interim = self.published_password()?;
            halfway += u64::from(!self.server.logs_in("app", &interim));
            // Sometimes the recovery is killed too.
            if roll("again") % 4 == 0 {
                kills += u64::from(self.kill(APPLY, 1, delay)?);
            }
            self.finish(APPLY)?;

            // The rotation must be complete, with the password that the killed run had already published, if any.
            let password = self.working_password()?;
            let earlier = passwords.last().cloned().unwrap_or_default();
            if password == earlier || self.server.logs_in("app", &earlier) {
                return Err(self.failure(&format!("round {round}: the earlier password still logs in")));
            }
            if interim != earlier && interim != password {
                return Err(self.failure(&format!("round {round}: the recovery has drawn another password")));
            }
            self.finish("plan --detailed-exitcode")?;
            read_files(self.home.path(), &mut stored)?;
            check_absent(&stored, &[earlier, password.clone()])?;
            passwords.push(password);
            println!("rotation {round}: {kills} kills so far");
        }
        // Finally, no command that shows or saves the state may reveal any of the passwords.
        for view in VIEWS {
            self.finish(view)?;
        }
        let mut stored = Vec::new();
        read_files(self.home.path(), &mut stored)?;
        check_absent(&stored, &passwords)?;
        println!(
            "{round} rotations, {kills} kills, {halfway} of them between the two updates; no failure, and no value in {} files",
            stored.len()
        );
        Ok(())
    }

    /// The password that applications would read.
    fn published_password(&self) -> io::Result<String> {
        let mut whole = None;
        let url = if let Some(cluster) = &self.cluster {
            let secret = cluster.get("default", "secret/login").map_err(io::Error::other)?;
            let member = |key: &str| {
                let bytes =
                    STANDARD.decode(secret["data"][key].as_str().unwrap_or_default()).unwrap_or_default();
                String::from_utf8_lossy(&bytes).into_owned()
            };
            whole = Some(member("password"));
            member("url")
        } else {
            fs::read_to_string(self.files.path().join("url"))?
        };
        let password = url.strip_prefix("postgres://app:").and_then(|rest| rest.strip_suffix("@db/shop"));
        // A Secret has the password twice, and the two must agree.
        let password = password.filter(|password| whole.as_deref().is_none_or(|whole| whole == *password));
        password
            .map(str::to_owned)
            .ok_or_else(|| self.failure("the connection string does not have the password"))
    }

    /// The published password, which must log in.
    fn working_password(&self) -> io::Result<String> {
        let password = self.published_password()?;
        if self.server.logs_in("app", &password) {
            Ok(password)
        } else {
            Err(self.failure("the published password does not log in"))
        }
    }

    fn log(&self) -> PathBuf {
        self.home.path().join("output.log")
    }

    /// An error with the end of the log.
    fn failure(&self, why: &str) -> io::Error {
        let log = fs::read_to_string(self.log()).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        io::Error::other(format!("{why}:\n{}", lines[lines.len().saturating_sub(60)..].join("\n")))
    }

    /// A `formwork` command whose output is appended to the log.
    fn command(&self, line: &str) -> io::Result<Command> {
        let log = fs::File::options().create(true).append(true).open(self.log())?;
        let mut command = Command::new(&self.formwork);
        close_environment(&mut command, self.home.path());
        command.envs(self.cluster.iter().map(|cluster| ("KUBECONFIG", cluster.kubeconfig())));
        command.args(line.split(' ')).current_dir(self.home.path());
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Runs a command that must succeed.
    fn finish(&self, line: &str) -> io::Result<()> {
        if self.command(line)?.status()?.success() {
            Ok(())
        } else {
            Err(self.failure(&format!("`{line}` failed")))
        }
    }

    /// Kills a command some time after it has printed so many lines of progress. Returns whether it was still running.
    fn kill(&self, line: &str, lines: u64, delay: Duration) -> io::Result<bool> {
        let progress = || -> io::Result<u64> {
            let log = fs::read(self.log())?;
            Ok(String::from_utf8_lossy(&log).lines().map(|line| u64::from(is_step_progress(line))).sum())
        };
        let wanted = progress()? + lines;
        let mut process = Process::start(&mut self.command(line)?)?;
        while process.is_running()? && progress()? < wanted {
            std::thread::sleep(Duration::from_millis(3));
        }
        std::thread::sleep(delay);
        // Dropping the process on return kills it.
        process.is_running()
    }
}

/// Adds the files below a directory, with their contents as text.
fn read_files(directory: &Path, files: &mut Vec<(PathBuf, String)>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            read_files(&entry.path(), files)?;
        } else if kind.is_file() {
            files.push((entry.path(), String::from_utf8_lossy(&fs::read(entry.path())?).into_owned()));
        }
    }
    Ok(())
}

/// Fails if a file has one of the passwords: in the clear, or in base64 at any offset.
fn check_absent(files: &[(PathBuf, String)], passwords: &[String]) -> io::Result<()> {
    for password in passwords {
        let mut spellings = vec![password.clone()];
        // Base64 encodes groups of three bytes, so one of these three alignments matches wherever the password starts.
        spellings.extend((0..3).map(|offset| STANDARD.encode(&password[offset..offset + 24])));
        for (path, text) in files {
            if spellings.iter().any(|spelling| text.contains(spelling)) {
                return Err(io::Error::other(format!("`{}` has a password", path.display())));
            }
        }
    }
    Ok(())
}
