//! Benchmarks the files of [`files`](super::files) with each tool's state in a PostgreSQL that answers after a delay.
//!
//! Goals: each ratio at least 2; at most 25 round trips for the plan, 60 for the change, and 300 for the others.

use super::files::{CONFIGURATION, FORMA, Site, WORK};
use super::providers::{Pair, file_count};
use super::{Options, seconds};
use crate::TaskError;
use crate::webapp::world::expect;
use formwork_rig::{DistantPostgres, Terraform};
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

const RUNS: usize = 3;
const LATENCIES_MILLIS: [u64; 2] = [10, 30];

/// Measures and prints the figures; `--write` puts them into the document.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--files"])?;
    let count = file_count(&options)?;
    let binary = options.formwork()?;
    let mut report = format!(
        "| {count} files | distance | `formwork` | `tofu` | times as fast | round trips |\n|---|---|---|---|---|---|\n"
    );
    for millis in LATENCIES_MILLIS {
        eprintln!("xtask: {millis} ms");
        measure(&mut report, &binary, count, millis)?;
    }
    options.publish("distant", &report)
}

/// Adds the rows of one distance.
fn measure(report: &mut String, binary: &Path, count: usize, millis: u64) -> Result<(), TaskError> {
    let not_run = |source| TaskError::Run { command: "postgres".to_owned(), source };
    let postgres = DistantPostgres::start(Duration::from_millis(millis)).map_err(not_run)?;
    let postgres = postgres.ok_or_else(|| not_run(std::io::ErrorKind::NotFound.into()))?;
    let terraform = Terraform::locate()?;
    let mut pairs = WORK.map(|_| Pair::default());
    let mut round_trips = WORK.map(|_| Vec::new());
    for run in 1..=RUNS {
        let database = format!("run_{run}");
        postgres.server().execute("postgres", &format!("CREATE DATABASE {database}")).map_err(not_run)?;
        let url = postgres.url(&database);
        let ours = Site::new("main.pkl", FORMA, count)?;
        let formwork = |line: &str| {
            let mut command = ours.formwork(binary, line);
            command.env("FORMWORK_DATABASE_URL", &url);
            command
        };
        expect(0, &mut formwork("init"))?;
        // This creates the tables.
        expect(0, &mut formwork("plan"))?;
        let backend = format!("terraform {{\n  backend \"pg\" {{ conn_str = \"{url}\" }}\n}}\n");
        let theirs = Site::new("main.tf", &(backend + CONFIGURATION), count)?;
        expect(0, &mut theirs.tofu(&terraform, "init")?)?;
        for (at, (title, our_line, their_line, exist)) in WORK.into_iter().enumerate() {
            let before = postgres.round_trips();
            pairs[at].run_one(0, formwork(our_line))?;
            round_trips[at].push(postgres.round_trips() - before);
            pairs[at].run_one(1, theirs.tofu(&terraform, their_line)?)?;
            ours.expect_files(title, count * usize::from(exist))?;
            theirs.expect_files(title, count * usize::from(exist))?;
        }
    }
    for ((pair, mut round_trips), (title, ..)) in pairs.into_iter().zip(round_trips).zip(WORK) {
        round_trips.sort_unstable();
        let round_trips = round_trips[RUNS / 2];
        let [ours, theirs] = pair.medians();
        let ratio = theirs.div_duration_f64(ours);
        let [ours, theirs] = [ours, theirs].map(seconds);
        let _ =
            writeln!(report, "| {title} | {millis} ms | {ours} | {theirs} | {ratio:.1} | {round_trips} |");
    }
    Ok(())
}
