//! SIGKILLs during rotations of a password that a PostgreSQL role and a store of secrets share. After each kill and one
//! apply, the stored password must log in, and no value may be in any output or stored file.

mod store;

use crate::process::Process;
use crate::{TaskError, cargo};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_rig::{Terraform, TestPostgres, close_environment, is_step_progress};
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use store::Store;

const FORMA: &str = include_str!("forma.pkl");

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
/// A command is killed at most this long after a line of progress, so that kills also fall between a call and its record.
const MOST_DELAY_MICROS: u64 = 30_000;

struct Sweep {
    server: TestPostgres,
    store: Store,
    /// The project, the data directory, and the log with the output of all commands.
    home: tempfile::TempDir,
    formwork: PathBuf,
}

/// Runs the sweep.
pub(crate) fn run(mut arguments: &[&str]) -> Result<(), TaskError> {
    let mut rotations = 50;
    let mut seed = 1;
    let mut store = "cluster";
    let mut bin = None;
    while let [flag, rest @ ..] = arguments {
        arguments = rest;
        if *flag == "--quick" {
            store = "file";
            continue;
        }
        let (value, rest) = rest.split_first().ok_or(TaskError::Usage)?;
        arguments = rest;
        match *flag {
            "--rotations" => rotations = value.parse().map_err(|_| TaskError::Usage)?,
            "--seed" => seed = value.parse().map_err(|_| TaskError::Usage)?,
            "--store" => store = value,
            "--bin" => bin = Some(*value),
            _ => return Err(TaskError::Usage),
        }
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    let store = Store::start(store).ok_or(TaskError::Usage)?;
    let swept = store.and_then(|store| Sweep::new(formwork, store)?.run(rotations, seed));
    swept.map_err(|source| TaskError::Run { command: "sweep rotation".to_owned(), source })
}

impl Sweep {
    /// Starts PostgreSQL, and writes a project in which the store holds the role's password.
    fn new(formwork: PathBuf, store: Store) -> io::Result<Self> {
        let server = TestPostgres::start().map_err(io::Error::other)?;
        server.require_password("app");
        let (imports, user) = store.source();
        let sweep = Self { server, store, home: tempfile::tempdir()?, formwork };
        if matches!(sweep.store, Store::SecretsManager(_)) {
            let mirror = Terraform::locate().map_err(io::Error::other)?.mirror();
            if !sweep.command("provider add hashicorp/aws --mirror")?.arg(mirror).status()?.success() {
                return Err(sweep.failure("cannot install the provider"));
            }
        }
        sweep.finish(&format!("project init . --include postgres --include {}", sweep.store.plugin()))?;
        let forma = FORMA
            .replacen("import", &format!("{imports}import"), 1)
            .replace("OTHER_USER", &user)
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
            // Each step prints a line at its start and at its end.
            let lines = 1 + roll("lines") % (2 * self.store.steps() - 1);
            kills += u64::from(self.kill(ROTATE, lines, delay)?);
            // Read the files before the recovery too, since it could remove a leaked value again.
            let mut stored = Vec::new();
            read_files(self.home.path(), &mut stored)?;
            // If the published password does not log in, the kill fell between two updates.
            let interim = self.store.passwords()?;
            halfway += u64::from(interim.iter().any(|password| !self.server.logs_in("app", password)));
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
            if interim.iter().any(|seen| *seen != earlier && *seen != password) {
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
            "{round} rotations, {kills} kills, {halfway} of them between two updates; no failure, and no value in {} files",
            stored.len()
        );
        Ok(())
    }

    /// The published password, each copy of which must log in.
    fn working_password(&self) -> io::Result<String> {
        let mut passwords = self.store.passwords()?;
        passwords.dedup();
        match passwords.as_slice() {
            [password] if self.server.logs_in("app", password) => Ok(password.clone()),
            _ => Err(self.failure("a published password does not log in")),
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
        self.store.connect(&mut command);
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
        // The installed provider and its schema are large, and no rotation writes them.
        if entry.path().ends_with("plugins/tfaws") {
            continue;
        }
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
