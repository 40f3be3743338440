//! SIGKILLs of `formwork` during applies through the provider bridge, judged by the emulator's own listing.
//!
//! Each round replaces all objects with new ones whose ids the provider or the emulator generates, so a repeated create
//! would not fail but make a second object. The round's apply is killed twice, and must then finish without a flag.

use crate::delay::Delay;
use crate::{Moto, Project, RigError, is_step_progress};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{BufRead as _, BufReader};
use std::num::NonZeroU16;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

const FORMA: &str = include_str!("sweep.pkl");
const APPLY: &str = "apply --yes";
const KILLS_A_ROUND: u64 = 2;
/// The longest that a kill waits for requests.
const PATIENCE: Duration = Duration::from_secs(10);
/// Prints the objects' names without their generated part.
const LISTING: &str = r#"
names = [topic["TopicArn"].split(":")[-1] for topic in aws("sns").list_topics()["Topics"]]
names += [group["logGroupName"] for group in aws("logs").describe_log_groups()["logGroups"]]
names += [api["Name"] for api in aws("apigatewayv2").get_apis()["Items"]]
print(" ".join(sorted(name.split("_")[0] for name in names)))
"#;

/// The size of a sweep.
#[derive(Clone, Copy, Debug)]
pub struct BridgeSweep {
    /// The least number of kills.
    pub kills: u64,
    /// The seed of their moments.
    pub seed: u64,
    /// How many objects of each of the three types a round has. The emulator lists at most 50.
    pub each: u64,
    /// The delay of every response. Formwork makes more calls at once only while they wait for the service.
    pub latency: Duration,
    /// The `--parallelism` of every other round, which starts that high even on a busy machine. Its first kill
    /// waits until `each` requests are in flight.
    pub parallelism: Option<NonZeroU16>,
    /// Whether the emulator enforces AWS's rate limits.
    pub is_throttled: bool,
}

/// Runs a sweep, and returns the most requests that were in flight at a kill. `report` gets a line for each round.
pub fn sweep_bridge(formwork: &Path, sweep: BridgeSweep, report: &dyn Fn(&str)) -> Result<usize, RigError> {
    let BridgeSweep { kills, seed, each, latency, parallelism, is_throttled } = sweep;
    let moto = if is_throttled { Moto::throttled()? } else { Moto::start()? };
    let delay = Delay::start(moto.port(), latency)?;
    let mut variables = moto.variables().to_vec();
    variables.push(("AWS_ENDPOINT_URL", delay.url()));
    let project = Project::new(formwork, &["aws"], &variables)?;
    let mut most_in_flight = 0;
    let mut killed = 0;
    let mut round = 0;
    while killed < kills {
        round += 1;
        if round > kills * 3 {
            return Err(failed("the applies end before they can be killed".to_owned()));
        }
        project.declare(&FORMA.replace("ROUND", &round.to_string()).replace("EACH", &each.to_string()))?;
        let calls = if round % 2 == 1 { parallelism } else { None };
        let apply = calls.map_or_else(|| APPLY.to_owned(), |calls| format!("{APPLY} --parallelism {calls}"));
        for attempt in 1..=KILLS_A_ROUND.min(kills - killed) {
            let mut dice = DefaultHasher::new();
            (seed, round, attempt).hash(&mut dice);
            let roll = dice.finish();
            let pause = |millis: u64| Duration::from_millis((roll >> 32) % millis);
            let moment = if attempt > 1 {
                // The second apply starts by recovering the first, and prints little while it does.
                Moment { lines: 0, requests: 0, pause: pause(1000) }
            } else if calls.is_some() {
                // Steps that start together print their lines long before their requests.
                Moment { lines: 0, requests: usize::try_from(each).unwrap_or_default(), pause: pause(600) }
            } else {
                Moment { lines: roll % (each * 6), requests: 0, pause: pause(150) }
            };
            if let Some(in_flight) = kill(&project, &apply, &delay, moment)? {
                killed += 1;
                most_in_flight = most_in_flight.max(in_flight);
            }
        }
        let said = project.run(&apply)?;
        let kinds = ["api", "logs", "topic"].into_iter();
        let mut expected: Vec<String> =
            kinds.flat_map(|kind| (1..=each).map(move |number| format!("{kind}-{round}-{number}"))).collect();
        expected.sort();
        expect_listing(&moto, &project, &expected.join(" "), &said)?;
        report(&format!(
            "{killed} kills, with up to {most_in_flight} requests in flight: round {round} has exactly its {} objects",
            expected.len()
        ));
    }
    project.run("plan --detailed-exitcode")?;
    expect_listing(&moto, &project, "", &project.run("destroy --yes")?)?;
    Ok(most_in_flight)
}

fn expect_listing(moto: &Moto, project: &Project, expected: &str, said: &str) -> Result<(), RigError> {
    project.expect_no_process()?;
    let listed = moto.python(LISTING)?;
    if listed.trim() == expected {
        return Ok(());
    }
    Err(failed(format!("the emulator has\n{listed}in place of\n{expected}\nafter\n{said}")))
}

/// The moment of a kill: after a line of progress, then so many requests in flight, then a pause.
#[derive(Clone, Copy)]
struct Moment {
    lines: u64,
    requests: usize,
    pause: Duration,
}

/// Kills an apply, and its server if it has one. Returns the requests in flight, if it was still running.
fn kill(project: &Project, apply: &str, delay: &Delay, moment: Moment) -> Result<Option<usize>, RigError> {
    let mut server = project.server_for(apply)?;
    if let Some(recovering) = server.take_if(|server| server.has_resumed()) {
        std::thread::sleep(moment.pause);
        let in_flight = delay.in_flight();
        return recovering.kill().map(|()| Some(in_flight));
    }
    let mut child = project.command(apply).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let mut printed = child.stderr.take().into_iter().flat_map(|stderr| BufReader::new(stderr).lines());
    let mut said = String::new();
    let lines = printed.by_ref().map_while(Result::ok).inspect(|line| said.extend([line, "\n"]));
    lines
        .filter(|line| is_step_progress(line) || line.starts_with("recovering"))
        .nth(usize::try_from(moment.lines).unwrap_or_default());
    let deadline = Instant::now() + PATIENCE;
    while delay.in_flight() < moment.requests && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
    std::thread::sleep(moment.pause);
    let in_flight = delay.in_flight();
    child.kill()?;
    if let Some(server) = server {
        server.kill()?;
    }
    match child.wait()?.code() {
        None => Ok(Some(in_flight)),
        Some(0) => Ok(None),
        Some(_) => Err(failed(format!("an apply failed before it was killed:\n{said}"))),
    }
}

fn failed(output: String) -> RigError {
    RigError::Failed { program: "formwork".to_owned(), output }
}
