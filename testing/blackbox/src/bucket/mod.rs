//! Four writers with one bucket as their state, while they are killed and paused, and their requests fail. The provider's
//! log must have each effect exactly once, and a fresh machine must find all of them in the state.

mod faults;
mod writer;

use crate::fleet::{Client, KEY, check_each_effect_once, ensure, slow_down, write_project};
use crate::judge::judge;
use crate::stage::Stage;
use faults::{Kind, Schedule};
use formwork_model::Json;
use formwork_plugin_fake_cloud::{FakeCloud, Line};
use formwork_rig::{Minio, output_of};
use std::collections::BTreeMap;
use std::process::Command;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, io, thread};
use tempfile::TempDir;
use writer::Writer;

const WRITERS: usize = 4;
/// The number of faults among which some must silence a writer in its turn.
const FULL_SIZE: usize = 200;

/// The size of a run.
#[derive(Clone, Copy, Debug)]
pub struct BucketSweep {
    /// The number of faults, for all writers together.
    pub faults: usize,
    /// It decides the faults and their order, but not which writer gets one.
    pub seed: u64,
}

/// What happened in a run that passed.
#[derive(Debug)]
pub struct BucketReport {
    faults: BTreeMap<Kind, usize>,
    fenced: usize,
    contested: usize,
    applies: usize,
    repeated: usize,
    operations: usize,
    effects: usize,
}

impl fmt::Display for BucketReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, fenced, contested, applies, repeated, operations, effects } = self;
        let kinds: Vec<_> = faults.iter().map(|(kind, count)| format!("{count} {}", kind.title())).collect();
        writeln!(f, "{} faults: {}", faults.values().sum::<usize>(), kinds.join(", "))?;
        writeln!(f, "{fenced} turns fenced; the writers of {contested} of them had sent a commit")?;
        writeln!(
            f,
            "{applies} applies, {repeated} commands repeated, {operations} operations in the history"
        )?;
        write!(f, "{effects} effects at the provider, each exactly once; a fresh machine plans no change")
    }
}

/// What the writers share.
struct Site<'s> {
    stage: &'s Stage,
    minio: &'s Minio,
    project: TempDir,
    schedule: Arc<Mutex<Schedule>>,
}

impl BucketSweep {
    /// Plays a run on an empty bucket.
    ///
    /// # Errors
    /// What went wrong.
    pub fn run(self, stage: &Stage, minio: &Minio) -> io::Result<BucketReport> {
        let schedule = Arc::new(Mutex::new(Schedule::new(self.seed, self.faults)));
        let site = &Site { stage, minio, project: stage.home()?, schedule };
        write_project(stage, site.project.path())?;
        let cloud = site.project.path().join("cloud");
        slow_down(&cloud, None)?;
        let clients: Vec<_> = (0..WRITERS).map(|number| Client { number, ..Client::default() }).collect();
        site.create_state(&clients[0])?;

        let work = |client| {
            let worked = Writer::new(site, client).and_then(Writer::work);
            // The other writers then end too.
            worked.inspect_err(|_| lock(&site.schedule).remaining = 0)
        };
        let hits = thread::scope(|scope| {
            let working: Vec<_> = clients.iter().map(|client| scope.spawn(move || work(client))).collect();
            let ended = working.into_iter().map(thread::ScopedJoinHandle::join);
            ended
                .map(|ended| ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect::<io::Result<Vec<_>>>()
        })?;

        let log = FakeCloud::open(&cloud).snapshot().log;
        let violations: Vec<_> = judge(&log).iter().map(ToString::to_string).collect();
        ensure(violations.is_empty(), || violations.join("\n"))?;
        let effects = check_each_effect_once(&clients, &log)?;
        let fresh = stage.home()?;
        for client in &clients {
            site.output(&fresh, &["plan", &client.file(), "--detailed-exitcode"])?;
        }
        let operations = site.check_history(&fresh, &log)?;

        let mut faults = BTreeMap::new();
        for hit in hits.iter().flatten() {
            *faults.entry(hit.kind).or_default() += 1;
        }
        let schedule = lock(&site.schedule);
        if self.faults >= FULL_SIZE && schedule.fenced.is_empty() {
            return Err(io::Error::other(
                "no turn was fenced, so the run shows nothing about silent writers",
            ));
        }
        Ok(BucketReport {
            faults,
            fenced: schedule.fenced.len(),
            contested: schedule.contested(),
            applies: clients.iter().map(|client| client.applied.load(SeqCst)).sum(),
            repeated: clients.iter().map(|client| client.repeated.load(SeqCst)).sum(),
            operations,
            effects,
        })
    }
}

impl Site<'_> {
    /// A command of the machine with this home, which reaches the bucket at a port.
    fn command(&self, home: &TempDir, port: u16) -> Command {
        let mut command = self.stage.command(home.path(), &home.path().join("data"));
        command.current_dir(self.project.path()).envs(Minio::VARIABLES);
        command
            .env("FORMWORK_DATABASE_URL", Minio::state_url(port, "sweep"))
            .env("FORMWORK_INSTANCE_KEY", KEY);
        command
    }

    /// Runs a command without faults, which must succeed.
    fn output(&self, home: &TempDir, arguments: &[&str]) -> io::Result<String> {
        output_of(self.command(home, self.minio.port()).args(arguments)).map_err(io::Error::other)
    }

    /// Creates the state and applies a client's first round, since only one operation at a time may create the shared target.
    fn create_state(&self, first: &Client) -> io::Result<()> {
        let home = self.stage.home()?;
        self.output(&home, &["init", "--create-state"])?;
        first.declare_round(self.project.path())?;
        self.output(&home, &["apply", &first.file(), "--yes"])?;
        first.applied.fetch_add(1, SeqCst);
        Ok(())
    }

    /// Checks that the history has each operation of the provider's log once, and that none is open. Returns their number.
    fn check_history(&self, home: &TempDir, log: &[Line]) -> io::Result<usize> {
        let mut operations: Vec<String> = Vec::new();
        loop {
            let mut arguments = vec!["history", "--json", "--max-results", "200"];
            arguments.extend(operations.last().into_iter().flat_map(|last| ["--before", last]));
            let page: Json = serde_json::from_str(&self.output(home, &arguments)?)?;
            for operation in page["Commands"].as_array().into_iter().flatten() {
                // One that was interrupted is settled, which counts as a cancel. A long pause may use up a call's time.
                let has_ended =
                    matches!(operation["State"].as_str(), Some("Success" | "Canceled" | "Failed"));
                ensure(has_ended, || format!("an operation is still open: {operation:#}"))?;
                operations.extend(operation["CommandId"].as_str().map(str::to_owned));
            }
            if page["More"] != true {
                break;
            }
        }
        for id in log.iter().filter_map(|line| line.event.effect_for()?.operation.as_ref()) {
            let count = operations.iter().filter(|listed| *listed == id).count();
            ensure(count == 1, || format!("the history has {id} {count} times"))?;
        }
        Ok(operations.len())
    }
}

fn lock(schedule: &Mutex<Schedule>) -> MutexGuard<'_, Schedule> {
    schedule.lock().unwrap_or_else(PoisonError::into_inner)
}
