//! Three servers on one PostgreSQL database, with clients that apply while servers are killed and the database is
//! restarted. Every operation must end, and the provider's log must have each effect exactly once.

mod clients;
mod site;

use crate::judge::judge;
use crate::stage::Stage;
pub(crate) use clients::{Client, check_each_effect_once};
use formwork_model::Json;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Cloud, Event, FakeCloud, Line, Pause, Rule, Script};
use formwork_rig::NetworkPostgres;
pub(crate) use site::{KEY, write_project};
use site::{PASSWORD, SERVERS, Server, Site};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fmt, io, thread};

/// How long anything may take.
pub(crate) const PATIENCE: Duration = Duration::from_secs(300);
/// How long the database stays down.
const DOWNTIME: Duration = Duration::from_secs(2);

/// The size of a run. It has at least one restart and one kill, however short it is.
#[derive(Clone, Copy, Debug)]
pub struct Fleet {
    /// How many clients apply at once, each to a stack of its own; at least one for each server.
    pub clients: usize,
    /// For how long.
    pub duration: Duration,
}

/// What happened in a run that passed.
#[derive(Debug, Default)]
pub struct FleetReport {
    applies: usize,
    repeated: usize,
    operations: usize,
    effects: usize,
    restarts: usize,
    /// For each kill, how long it took until the provider was called for the interrupted operation again.
    takeovers: Vec<Duration>,
}

impl fmt::Display for FleetReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { applies, repeated, operations, effects, restarts, takeovers } = self;
        writeln!(
            f,
            "{applies} applies, {repeated} commands repeated, {operations} operations, all succeeded"
        )?;
        writeln!(f, "{effects} effects at the provider, each exactly once")?;
        write!(
            f,
            "{restarts} restarts of the database, {} kills; continued after {takeovers:.1?}",
            takeovers.len()
        )
    }
}

struct Run<'r> {
    site: &'r Site<'r>,
    clients: &'r [Client],
    stop: &'r AtomicBool,
    cloud: FakeCloud,
    postgres: NetworkPostgres,
    servers: Vec<Server>,
    restarts: usize,
    /// The operation that each kill interrupted, and when, in milliseconds since the epoch.
    kills: Vec<(String, i64)>,
}

impl Fleet {
    /// The start of the plugin's command line. Its calls must be allowed to take longer than a restart.
    pub const PLUGIN_PREFIX: &'static str = "env FAKE_CLOUD_TIMEOUT_MILLIS=15000";

    /// Plays a run.
    ///
    /// # Errors
    /// What went wrong, with the warnings of the servers.
    pub fn run(self, stage: &Stage, mut postgres: NetworkPostgres) -> io::Result<FleetReport> {
        let site = Site::new(stage, &mut postgres)?;
        self.play(&site, postgres).map_err(|error| {
            let logs: String = (0..SERVERS).map(|number| site.log(number)).collect();
            let unusual: Vec<_> = logs.lines().filter(|line| !line.contains(" INFO ")).collect();
            io::Error::other(format!("{}\n{error}", unusual[unusual.len().saturating_sub(60)..].join("\n")))
        })
    }

    fn play(self, site: &Site<'_>, postgres: NetworkPostgres) -> io::Result<FleetReport> {
        let clients = (0..self.clients.max(SERVERS)).map(|number| Client { number, ..Client::default() });
        let clients = &clients.collect::<Vec<_>>();
        let stop = &AtomicBool::new(false);
        let servers = (0..SERVERS).map(|number| site.start(number)).collect::<io::Result<_>>()?;
        let cloud = FakeCloud::open(&site.path("cloud"));
        let mut run = Run { site, clients, stop, cloud, postgres, servers, restarts: 0, kills: Vec::new() };
        run.script(None)?;
        thread::scope(|scope| {
            let work = |client: &Client| client.work(site, stop).inspect_err(|_| stop.store(true, SeqCst));
            let working: Vec<_> = clients.iter().map(|client| scope.spawn(move || work(client))).collect();
            let disturbed = run.disturb(self.duration);
            stop.store(true, SeqCst);
            let released = run.script(None);
            let ended = working
                .into_iter()
                .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            ended.collect::<io::Result<()>>().and(disturbed).and(released)
        })?;
        run.judge()
    }
}

impl Run<'_> {
    /// Every fourth disturbance is a restart. Of the kills, two in three are of a machine that never comes back.
    fn disturb(&mut self, duration: Duration) -> io::Result<()> {
        let began = Instant::now();
        for turn in 0.. {
            if turn >= 2 && began.elapsed() >= duration {
                break;
            }
            let client = &self.clients[turn % SERVERS];
            let operation = self.catch_in_call(client, turn)?;
            match turn % 4 {
                0 => self.restart_database(client)?,
                way => self.kill_server(client.number, operation, way == 3)?,
            }
        }
        Ok(())
    }

    fn script(&self, held: Option<Rule>) -> io::Result<()> {
        slow_down(&self.site.path("cloud"), held)
    }

    /// Waits until a client follows an operation whose update has taken effect and is not answered. Returns its id.
    fn catch_in_call(&self, client: &Client, turn: usize) -> io::Result<String> {
        // After that, no earlier operation of its stack is being recovered.
        self.wait_for_apply(client, client.applied.load(SeqCst))?;
        let id = format!("held {turn}");
        let operation = Some(Operation::Update);
        let label = Some(client.kept());
        self.script(Some(Rule {
            id: id.clone(),
            operation,
            label,
            after: Pause::WhileScripted,
            ..Rule::any()
        }))?;
        self.wait_for("an update to hold", || {
            let log = self.cloud.snapshot().log;
            let is_held =
                |line: &&Line| matches!(&line.event, Event::Received { rule: Some(rule), .. } if *rule == id);
            let held = log.iter().find(is_held)?;
            let mut of_call = log.iter().filter(|line| line.call == held.call);
            of_call.find_map(|line| line.event.effect_for()?.operation.clone())
        })
    }

    fn restart_database(&mut self, client: &Client) -> io::Result<()> {
        let applied = client.applied.load(SeqCst);
        let repeated = client.repeated.load(SeqCst);
        self.postgres.stop();
        self.script(None)?;
        let meanwhile = self.site.client(client.number, &["list-projects"]);
        thread::sleep(DOWNTIME);
        self.postgres.start()?;
        self.restarts += 1;
        let said = String::from_utf8_lossy(&meanwhile?.stderr).into_owned();
        ensure(said.contains("state is unavailable"), || {
            format!("without the database, a request got: {said}")
        })?;
        self.wait_for_apply(client, applied)?;
        ensure(client.repeated.load(SeqCst) == repeated, || {
            "a client stopped following its operation".to_owned()
        })
    }

    fn kill_server(&mut self, number: usize, operation: String, comes_back: bool) -> io::Result<()> {
        self.servers[number].kill();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.kills.push((operation, i64::try_from(now.as_millis()).unwrap_or_default()));
        self.script(None)?;
        if comes_back {
            return self.site.restart(number, &mut self.servers[number]);
        }
        self.servers[number] = self.site.start(number)?;
        Ok(())
    }

    fn wait_for_apply(&self, client: &Client, applied: usize) -> io::Result<()> {
        self.wait_for("an apply to succeed", || (client.applied.load(SeqCst) > applied).then_some(()))
    }

    fn wait_for<T>(&self, what: &str, look: impl Fn() -> Option<T>) -> io::Result<T> {
        wait_for(what, || ensure(!self.stop.load(SeqCst), || "a client failed".to_owned()).map(|()| look()))
    }

    fn judge(&self) -> io::Result<FleetReport> {
        let log = self.cloud.snapshot().log;
        let violations: Vec<_> = judge(&log).iter().map(ToString::to_string).collect();
        ensure(violations.is_empty(), || violations.join("\n"))?;
        let effects = check_each_effect_once(self.clients, &log)?;
        let operations: BTreeSet<_> =
            log.iter().filter_map(|line| line.event.effect_for()?.operation.as_deref()).collect();
        for (number, operation) in operations.iter().enumerate() {
            let ran = self.site.client(number, &["get-operation", operation])?;
            let found: Json = serde_json::from_slice(&ran.stdout).unwrap_or_default();
            ensure(found["status"] == "succeeded", || {
                format!("{operation} is {}: {}", found["status"], found["error"])
            })?;
        }
        for log in (0..SERVERS).map(|number| self.site.log(number)) {
            ensure(!log.contains(PASSWORD), || "a server logged the database's password".to_owned())?;
            ensure(!log.contains("panicked"), || "a server panicked".to_owned())?;
        }
        let takeover = |(operation, killed): &(String, i64)| {
            let is_again = |line: &&Line| {
                matches!(&line.event, Event::Received { caller, .. } if caller.attempt > 1)
                    && line.at.0 > *killed
                    && line.event.operation() == Some(operation)
            };
            let again =
                log.iter().find(is_again).ok_or(io::Error::other(format!("nobody continued {operation}")))?;
            Ok(Duration::from_millis(again.at.0.abs_diff(*killed)))
        };
        Ok(FleetReport {
            applies: self.clients.iter().map(|client| client.applied.load(SeqCst)).sum(),
            repeated: self.clients.iter().map(|client| client.repeated.load(SeqCst)).sum(),
            operations: operations.len(),
            effects,
            restarts: self.restarts,
            takeovers: self.kills.iter().map(takeover).collect::<io::Result<_>>()?,
        })
    }
}

/// Makes writes slow, so that disturbances meet calls in flight, and puts one more rule first.
pub(crate) fn slow_down(cloud: &Path, first: Option<Rule>) -> io::Result<()> {
    let slow = [Operation::Create, Operation::Update, Operation::Delete].map(|operation| Rule {
        id: format!("slow {operation:?}"),
        operation: Some(operation),
        before: Pause::For(100),
        after: Pause::For(100),
        ..Rule::any()
    });
    let script = Script { rules: first.into_iter().chain(slow).collect(), ..Script::default() };
    Cloud::open(cloud).and_then(|cloud| cloud.script(&script)).map_err(io::Error::other)
}

pub(crate) fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(otherwise())) }
}

fn wait_for<T>(what: &str, mut look: impl FnMut() -> io::Result<Option<T>>) -> io::Result<T> {
    let began = Instant::now();
    loop {
        if let Some(found) = look()? {
            return Ok(found);
        }
        ensure(began.elapsed() < PATIENCE, || format!("waited in vain for {what}"))?;
        thread::sleep(Duration::from_millis(100));
    }
}
