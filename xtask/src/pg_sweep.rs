//! SIGKILLs during creates, updates and destroys of 50 POSTGRES resources. After each kill, the same command, run once
//! more with no flag, must succeed and leave the catalog as a run without a kill does.

use crate::process::kill_after_progress;
use crate::{TaskError, cargo, root};
use formwork_rig::TestPostgres;
use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const FORMA: &str = include_str!("pg_sweep.pkl");
const PLUGIN: &str = "plugins/postgres/v0.1.0";
/// The create, the update and the destroy, in the order in which a round runs them.
const PHASES: [&str; 3] = [
    "apply 1.pkl --mode reconcile --take-over --yes",
    "apply 2.pkl --mode reconcile --take-over --yes",
    "destroy --query stack:s --yes",
];
/// A command is killed after at most this many lines of progress; each phase prints more.
const MOST_LINES: u64 = 90;
/// A second run that takes this long has waited for a deadline.
const TOO_SLOW: Duration = Duration::from_secs(45);

struct Options {
    kills: u64,
    seed: u64,
    /// The directory with `formwork` and `postgres`; they are built if there is none.
    bin: Option<PathBuf>,
}

struct Sweep {
    server: TestPostgres,
    home: tempfile::TempDir,
    formwork: PathBuf,
}

/// Runs the sweep.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let Options { kills, seed, bin } = options(arguments).ok_or(TaskError::Usage)?;
    let bin = cargo::programs(bin.as_deref(), cargo::FAST, &["formwork", "postgres"])?;
    let swept = Sweep::new(&bin).and_then(|sweep| sweep.run(kills, seed));
    swept.map_err(|source| TaskError::Run { command: "sweep postgres".to_owned(), source })
}

fn options(arguments: &[&str]) -> Option<Options> {
    let mut options = Options { kills: 100, seed: 1, bin: None };
    for pair in arguments.chunks(2) {
        match pair {
            ["--kills", number] => options.kills = number.parse().ok()?,
            ["--seed", number] => options.seed = number.parse().ok()?,
            ["--bin", directory] => options.bin = Some(directory.into()),
            _ => return None,
        }
    }
    Some(options)
}

impl Sweep {
    /// Starts a server, and makes a project that has the plugin.
    fn new(bin: &Path) -> io::Result<Self> {
        let server = TestPostgres::start().map_err(io::Error::other)?;
        let sweep =
            Self { server, home: tempfile::tempdir()?, formwork: bin.join("formwork").canonicalize()? };
        // Install the plugin in the home, and make its schema a dependency of the project.
        let source = root().join("plugins/postgres");
        let plugin = sweep.home.path().join(PLUGIN);
        fs::create_dir_all(&plugin)?;
        let parts = [source.join("formae-plugin.pkl"), source.join("schema"), bin.join("postgres")];
        if !Command::new("cp").arg("-R").args(parts).arg(&plugin).status()?.success() {
            return Err(io::Error::other("cannot install the plugin"));
        }
        let formae = r#"["formae"] { uri = "package://formwork.invalid/pkl/formae@0.89.0" }"#;
        let postgres = format!(r#"["postgres"] = import("{PLUGIN}/schema/pkl/PklProject")"#);
        let project = format!("amends \"pkl:Project\"\ndependencies {{\n{formae}\n{postgres}\n}}\n");
        fs::write(sweep.home.path().join("PklProject"), project)?;
        sweep.finish("pkl project resolve")?;
        Ok(sweep)
    }

    /// Repeats rounds of the three phases until `kills` commands have been killed while running.
    fn run(&self, kills: u64, seed: u64) -> io::Result<()> {
        // Record the catalog after each phase, in a run without kills.
        self.declare("reference")?;
        let mut expected = Vec::new();
        for phase in PHASES {
            self.finish(phase)?;
            expected.push(self.catalog("reference"));
        }
        let mut killed = 0;
        let mut slowest = Duration::ZERO;
        let mut round = 0;
        while killed < kills {
            round += 1;
            let name = format!("round{round}x");
            self.declare(&name)?;
            for (phase, expected) in PHASES.iter().zip(&expected) {
                // The moment of the kill depends only on the seed, the round and the phase.
                let mut dice = DefaultHasher::new();
                (seed, round, phase).hash(&mut dice);
                let lines = 1 + dice.finish() % MOST_LINES;
                killed += u64::from(self.kill(phase, lines)?);
                let took = self.finish_again(phase, &name, expected)?;
                slowest = slowest.max(took);
                println!("{killed}: `{phase}` killed after {lines} lines, finished in {took:.1?}");
            }
        }
        println!("{killed} kills, no failure; the slowest second run took {slowest:.1?}");
        Ok(())
    }

    /// Runs a killed command again, and checks the result. Returns how long it took.
    fn finish_again(&self, phase: &str, name: &str, expected: &str) -> io::Result<Duration> {
        let began = Instant::now();
        let said = self.finish(phase)?;
        let took = began.elapsed();
        let found = self.catalog(name);
        if took > TOO_SLOW || found != expected {
            let why = format!("`{phase}` took {took:.1?} and left\n{found}\nin place of\n{expected}\n{said}");
            return Err(io::Error::other(why));
        }
        // After an apply, a new plan must be empty.
        if phase.starts_with("apply") {
            self.finish(&phase.replace("--yes", "--simulate --detailed-exitcode"))?;
        }
        Ok(took)
    }

    /// Writes both versions of the forma for a database of this name.
    fn declare(&self, name: &str) -> io::Result<()> {
        let forma =
            FORMA.replace("NAME", name).replace("SOCKETS", &self.server.directory().to_string_lossy());
        ["1", "2"].into_iter().try_for_each(|version| {
            fs::write(self.home.path().join(format!("{version}.pkl")), forma.replace("VERSION", version))
        })
    }

    /// A `formwork` command with the arguments in `line`, confined to the sweep's home.
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.formwork);
        let home = self.home.path();
        command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).env("TMPDIR", home);
        command.env("FORMWORK_DATA_DIR", home.join("data")).env("FORMWORK_PLUGIN_DIR", home.join("plugins"));
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command
    }

    /// Runs a command that must succeed, and returns its standard error.
    fn finish(&self, line: &str) -> io::Result<String> {
        let ran = self.command(line).output()?;
        let said = String::from_utf8_lossy(&ran.stderr).into_owned();
        if ran.status.success() {
            Ok(said)
        } else {
            Err(io::Error::other(format!("`{line}` failed:\n{said}")))
        }
    }

    /// Kills a command once it has printed so many lines of progress. Returns whether it was still running.
    fn kill(&self, line: &str, lines: u64) -> io::Result<bool> {
        kill_after_progress(&mut self.command(line), lines)
    }

    /// Dumps the roles and tables of the round `name`, and all databases. The name is masked, so that rounds compare
    /// equal.
    fn catalog(&self, name: &str) -> String {
        let rows = |database, query: &str| {
            let all = format!(
                "SELECT coalesce(string_agg(q::text, E'\\n' ORDER BY q::text), '') FROM ({query}) AS q"
            );
            self.server.ask(database, &all)
        };
        let roles = rows(
            "postgres",
            &format!("SELECT rolname, rolconnlimit FROM pg_roles WHERE rolname LIKE '{name}%'"),
        );
        let databases = rows(
            "postgres",
            "SELECT datname, shobj_description(d.oid, 'pg_database'), setconfig FROM pg_database AS d \
             LEFT JOIN pg_db_role_setting ON setdatabase = d.oid WHERE NOT datistemplate AND datname <> 'postgres'",
        );
        let tables =
            "SELECT relname, relnatts, relacl FROM pg_class WHERE relnamespace = to_regnamespace('app')";
        let tables = if databases.contains(name) { rows(name, tables) } else { String::new() };
        [roles, databases, tables].join("\n").replace(name, "NAME")
    }
}
