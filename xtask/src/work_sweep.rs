//! SIGKILLs of two Formwork servers on one PostgreSQL store, during orchestration runs and webhook deliveries. Each run
//! must succeed, no finished node may be repeated, no delivery may be lost, and whatever is sent twice must have the
//! same idempotency key.

use crate::process::Process;
use crate::{TaskError, cargo};
use formwork_rig::TestPostgres;
use formwork_scripted_provider::{Provider, Reply, Seen};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

const TEMPLATE: &str = include_str!("work_sweep.yaml");
/// The tool calls of a run with the ends of their keys, by stage. A stage begins when the one before has finished.
const STAGES: [&[(&str, &str)]; 3] =
    [&[("first", "first:1")], &[("left", "left:1"), ("agent", "agent:1:")], &[("child", "only:1")]];
/// The events of each run that the webhook subscribes to.
const EVENTS: [&str; 2] = ["sweep.joined", "orchestration_runs.succeeded"];
const RUNS_PER_KILL: u64 = 2;
/// How long a tool or the webhook takes to answer, so that kills find requests in flight.
const SLOW: Duration = Duration::from_millis(150);
const PATIENCE: Duration = Duration::from_secs(300);

struct Options {
    kills: u64,
    seed: u64,
    /// The directory with `formwork`; it is built if there is none.
    bin: Option<PathBuf>,
}

struct Sweep {
    provider: Provider,
    homes: [tempfile::TempDir; 2],
    formwork: PathBuf,
    database: String,
    _server: TestPostgres,
}

/// Runs the sweep.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let Options { kills, seed, bin } = options(arguments).ok_or(TaskError::Usage)?;
    let bin = cargo::programs(bin.as_deref(), cargo::FAST, &["formwork"])?;
    let swept = Sweep::new(&bin).and_then(|sweep| sweep.run(kills, seed));
    swept.map_err(|source| TaskError::Run { command: "sweep work".to_owned(), source })
}

fn options(arguments: &[&str]) -> Option<Options> {
    let mut options = Options { kills: 50, seed: 1, bin: None };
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

/// Polls a condition until it holds, and fails after [`PATIENCE`].
fn wait_for(what: &str, pause: Duration, mut holds: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    let began = Instant::now();
    while !holds()? {
        ensure(began.elapsed() < PATIENCE, || format!("waited {PATIENCE:?} for {what}"))?;
        thread::sleep(pause);
    }
    Ok(())
}

/// Fails with `problem` unless the condition holds.
fn ensure(holds: bool, problem: impl FnOnce() -> String) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(problem())) }
}

impl Sweep {
    /// Starts PostgreSQL, and one scripted server that acts as the model, the tool and the webhook.
    fn new(bin: &Path) -> io::Result<Self> {
        let server = TestPostgres::start().map_err(io::Error::other)?;
        let provider = Provider::start();
        for path in ["/tool", "/hook"] {
            provider.serve(path, |_| Reply::json(200, &json!({})).after(SLOW));
        }
        // The model calls the tool once with the run's number, and then finishes.
        provider.respond(|seen| {
            if !seen.tool_results().is_empty() {
                return Reply::text("done");
            }
            let number = seen.last_user_text().trim_start_matches("n: ").parse::<u64>().ok();
            Reply::call("effect", json!({ "n": number, "by": "agent" }))
        });
        let homes = [tempfile::tempdir()?, tempfile::tempdir()?];
        let formwork = bin.join("formwork").canonicalize()?;
        Ok(Self { provider, homes, formwork, database: server.fresh_url(), _server: server })
    }

    /// Starts runs and kills their server `kills` times, waits for all work to end, and checks the requests sent.
    fn run(&self, kills: u64, seed: u64) -> io::Result<()> {
        fs::write(self.homes[0].path().join("t.yaml"), TEMPLATE.replace("ORIGIN", &self.provider.origin()))?;
        let mut processes = [Some(self.start(0)?), Some(self.start(1)?)];
        let deployed = self.json(0, "create-formation --name sweep --template-file t.yaml")?;
        let orchestration = deployed["outputs"]["main"].as_str().unwrap_or_default();
        let mut runs = Vec::new();
        for kill in 0..kills {
            let mut dice = DefaultHasher::new();
            (seed, kill).hash(&mut dice);
            let victim = usize::from(dice.finish() % 2 == 1);
            let pause = Duration::from_millis(dice.finish() / 2 % 900);
            for _ in 0..RUNS_PER_KILL {
                let line =
                    format!(r#"start-run --orchestration-id {orchestration} --input {{"n":{}}}"#, runs.len());
                runs.push(self.json(victim, &line)?["id"].as_str().unwrap_or_default().to_owned());
            }
            thread::sleep(pause);
            // Dropping the process kills it.
            processes[victim] = None;
            println!("{}: killed process {victim} {pause:?} after starting runs on it", kill + 1);
            processes[victim] = Some(self.start(victim)?);
        }
        // Each run has one child.
        let total = |line: &str| Ok::<_, io::Error>(self.json(0, line)?["total"].as_u64().unwrap_or(0));
        let second = Duration::from_secs(1);
        let started = kills * RUNS_PER_KILL;
        wait_for("all runs to succeed", second, || {
            let failed = self.json(0, "list-runs --status failed --limit 1")?;
            ensure(failed["total"] == 0, || format!("a run failed: {failed}"))?;
            Ok(total("list-runs --status succeeded --limit 1")? >= 2 * started)
        })?;
        wait_for("all deliveries", second, || {
            Ok(total("list-webhook-deliveries --status pending --limit 1")? == 0)
        })?;
        // Each start makes two runs, and three deliveries.
        let stored =
            [total("list-runs --limit 1")?, total("list-webhook-deliveries --status success --limit 1")?];
        ensure(stored == [2 * started, 3 * started], || {
            format!("{stored:?} runs and deliveries of {started} starts")
        })?;
        let calls = check_calls(&self.provider.requests_to("/tool"), &runs)?;
        let deliveries = check_deliveries(&self.provider.requests_to("/hook"), &runs)?;
        println!(
            "{kills} kills: {} runs succeeded and {} deliveries arrived; {calls} tool calls and {deliveries} deliveries \
             were repeated, each under its own key",
            stored[0], stored[1]
        );
        Ok(())
    }

    /// A `formwork` command in the home of server 0 or 1. Both share the database and the instance key.
    fn command(&self, process: usize, line: &str) -> Command {
        let mut command = Command::new(&self.formwork);
        let home = self.homes[process].path();
        command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).stdin(Stdio::null());
        command.env("FORMWORK_DATA_DIR", home.join("data")).env("FORMWORK_DATABASE_URL", &self.database);
        command
            .env("FORMWORK_INSTANCE_KEY", "5a".repeat(32))
            .env("TOOL_EGRESS_ALLOWED_HOSTS", self.provider.address());
        command
    }

    /// Runs a command that must succeed, and parses its output.
    fn json(&self, process: usize, line: &str) -> io::Result<Value> {
        let ran = self.command(process, line).output()?;
        ensure(ran.status.success(), || {
            format!("`{line}` failed:\n{}", String::from_utf8_lossy(&ran.stderr))
        })?;
        Ok(serde_json::from_slice(&ran.stdout)?)
    }

    /// Starts a server and waits until it listens.
    fn start(&self, process: usize) -> io::Result<Process> {
        let log = self.homes[process].path().join("agent.log");
        let mut command = self.command(process, "agent start");
        let mut started = Process::start(command.stdout(Stdio::null()).stderr(fs::File::create(&log)?))?;
        wait_for("an agent process to listen", Duration::from_millis(10), || {
            let said = fs::read_to_string(&log)?;
            ensure(started.is_running()?, || format!("an agent process ended:\n{said}"))?;
            Ok(said.contains("listening"))
        })?;
        Ok(started)
    }
}

/// Checks the tool calls of each run. Returns how many were repetitions.
fn check_calls(requests: &[Seen], runs: &[String]) -> io::Result<usize> {
    let mut repeated = 0;
    for (number, run) in runs.iter().enumerate() {
        let calls: Vec<&Seen> = requests.iter().filter(|seen| seen.body["n"] == number).collect();
        let stage =
            |seen: &Seen| STAGES.iter().position(|stage| stage.iter().any(|(by, _)| seen.body["by"] == *by));
        // A call of an earlier stage after one of a later stage means that a finished node ran again.
        ensure(calls.is_sorted_by_key(|seen| stage(seen)), || {
            format!("{run} repeated a finished node: {calls:?}")
        })?;
        // A node's call may be repeated, but only under one idempotency key.
        for (by, part) in STAGES.concat() {
            let own = calls.iter().filter(|seen| seen.body["by"] == by);
            let keys: BTreeSet<&str> = own.clone().map(|seen| seen.header("idempotency-key")).collect();
            let is_one = keys.len() == 1 && keys.iter().all(|key| key.contains(part));
            ensure(is_one, || format!("`{by}` of {run} was sent under the keys {keys:?}"))?;
            repeated += own.count() - 1;
        }
    }
    Ok(repeated)
}

/// Checks that each event of each run arrived, under one delivery id. Returns how many requests were repetitions.
fn check_deliveries(requests: &[Seen], runs: &[String]) -> io::Result<usize> {
    let mut ids = BTreeMap::<(&str, &str), BTreeSet<&str>>::new();
    for seen in requests {
        let event = (seen.body["resource_id"].as_str().unwrap_or_default(), seen.header("x-soat-event"));
        ids.entry(event).or_default().insert(seen.header("idempotency-key"));
    }
    for (run, event) in runs.iter().flat_map(|run| EVENTS.map(|event| (run.as_str(), event))) {
        ensure(ids.contains_key(&(run, event)), || format!("`{event}` of {run} was lost"))?;
    }
    for (event, keys) in &ids {
        ensure(keys.len() == 1, || format!("{event:?} was sent under the keys {keys:?}"))?;
    }
    Ok(requests.len() - ids.len())
}
