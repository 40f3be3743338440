//! Compares Formwork with OpenTofu when latency dominates: the real AWS provider against a slow local service.
//!
//! Goals, as times as fast as OpenTofu's defaults: 4 for the plan, 5 for the create, and 15 for
//! one change with `--refresh changed`, whose requests do not grow with the stack. Against a limit: at least 0.91 for
//! every command, and at most twice the throttled requests. The slowest of five creates takes at most 1.25 times the
//! fastest, and chains at most 1.1 times the longest one and the start.

mod bucket;
mod chains;
mod memory;
mod root;
mod roots;
mod service;
mod site;
mod stacks;

use super::Options;
use crate::TaskError;
use service::Speed;
use site::{Measurement, Site, Work};
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

const PARTS: [&str; 12] = [
    "defaults",
    "parallelism",
    "steady",
    "chains",
    "refresh",
    "large",
    "limited",
    "memory",
    "root",
    "stacks",
    "roots",
    "bucket",
];
const LIFE_CYCLE: [Work; 4] = [Work::Create, Work::Plan, Work::Change, Work::Destroy];
/// OpenTofu's `-parallelism` in the part of that name.
const PARALLELISM: usize = 128;
/// How many times as many parameters the part `large` has.
const GROWTH: usize = 10;
/// The parameters of the stack that it is compared with.
const SMALL_STACK: usize = 10;
/// The number of runs in the parts that report a median.
const RUNS: usize = 5;

/// One tool's measurements.
#[derive(Default)]
struct Series(Vec<(Work, Measurement)>);

struct Bench<'a> {
    options: &'a Options<'a>,
    binary: &'a Path,
    parts: Vec<&'a str>,
    count: usize,
    speed: Speed,
}

/// Runs the chosen parts: `[--part NAME]… [--resources N] [--latency MILLISECONDS] [--rate REQUESTS_PER_SECOND]
/// [--stacks N]`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--part", "--resources", "--latency", "--rate", "--stacks"])?;
    let mut parts = options.values("--part");
    if parts.is_empty() {
        parts = PARTS.to_vec();
    }
    let count = options.number("--resources", 1000)?;
    let latency = Duration::from_millis(options.number("--latency", 100)?);
    let rate = options.number("--rate", 50)?;
    let stack_count = options.number("--stacks", 20)?;
    if count == 0 || rate == 0 || stack_count == 0 || parts.iter().any(|part| !PARTS.contains(part)) {
        return Err(TaskError::Usage);
    }
    let binary = options.formwork()?;
    let speed = Speed { latency, requests_per_second: None };
    let bench = Bench { options: &options, binary: &binary, parts, count, speed };
    bench.unlimited()?;
    if bench.has("steady") {
        bench.steady()?;
    }
    if bench.has("chains") {
        bench.chains()?;
    }
    if bench.has("large") {
        bench.large()?;
    }
    if bench.has("limited") {
        bench.limited(rate)?;
    }
    if bench.has("memory") {
        options.publish("server memory", &memory::measure(&binary, speed)?)?;
    }
    if bench.has("root") {
        options.publish("root", &root::measure(&binary, speed)?)?;
    }
    if bench.has("stacks") {
        options.publish("stacks", &stacks::measure(&binary, stack_count, speed)?)?;
    }
    if bench.has("roots") {
        options.publish("roots", &roots::measure(&binary, stack_count, speed)?)?;
    }
    if bench.has("bucket") {
        options.publish("bucket", &bucket::measure(&bench)?)?;
    }
    Ok(())
}

impl Bench<'_> {
    /// Whether a part was chosen.
    fn has(&self, part: &str) -> bool {
        self.parts.contains(&part)
    }

    /// Measures the parts `defaults`, `parallelism` and `refresh`. A command that several of them need runs once.
    fn unlimited(&self) -> Result<(), TaskError> {
        // Collect the commands that the chosen parts need from Formwork (ours) and from OpenTofu (theirs).
        let mut our_work = Vec::new();
        let mut their_work = Vec::new();
        if self.has("defaults") || self.has("parallelism") {
            our_work.extend(LIFE_CYCLE);
        }
        if self.has("refresh") {
            our_work.push(Work::ChangeAlone);
        }
        if self.has("defaults") {
            their_work.extend(LIFE_CYCLE);
        }
        if self.has("refresh") {
            their_work.push(Work::ChangeAlone);
        }
        let ours = Series::measure(|| Site::of_formwork(self.binary, self.count), &our_work, self.speed)?;
        let theirs = Series::measure(|| Site::of_tofu(None, self.count), &their_work, self.speed)?;
        if self.has("defaults") {
            self.options.publish("cloud", &self.comparison(&ours, &theirs, self.speed))?;
        }
        if self.has("refresh") {
            self.options.publish("refresh", &self.refresh_table(&ours, &theirs))?;
        }
        if self.has("parallelism") {
            let wide =
                Series::measure(|| Site::of_tofu(Some(PARALLELISM), self.count), &LIFE_CYCLE, self.speed)?;
            self.options.publish("parallelism", &parallelism_table(&ours, &wide))?;
            // The README's table needs the figures of all three parts.
            if self.has("defaults") && self.has("refresh") {
                self.fill_readme(&ours, &theirs, &wide)?;
            }
        }
        Ok(())
    }

    /// Prints how much Formwork's create varies.
    fn steady(&self) -> Result<(), TaskError> {
        let runs = repeated(|| Site::of_formwork(self.binary, self.count)?.run(Work::Create, self.speed))?;
        println!(
            "In {RUNS} runs the create took from {} to {}, a factor of {:.2}, with a median of {}.\n",
            time(runs[0]),
            time(runs[RUNS - 1]),
            ratio(runs[0], runs[RUNS - 1]),
            time(runs[RUNS / 2])
        );
        Ok(())
    }

    /// Measures both tools' creates of the chains.
    fn chains(&self) -> Result<(), TaskError> {
        let longest = chains::longest(self.speed.latency);
        let mut table = format!(
            "| The longest chain takes {:.1} s | time | start | time / (longest chain + start) |\n|---|---|---|---|\n",
            longest.as_secs_f64()
        );
        for (tool, mut site) in ["formwork", "tofu"].into_iter().zip(Site::of_chains(self.binary)?) {
            let create = site.run(Work::Create, self.speed)?;
            let start = create.traffic.start.unwrap_or_default();
            let factor = create.took.div_duration_f64(longest + start);
            let _ = writeln!(
                table,
                "| `{tool}` | {} | {:.1} s | {factor:.2} |",
                time(create),
                start.as_secs_f64()
            );
        }
        self.options.publish("chains", &table)
    }

    /// Measures one change in a small and in a large stack.
    fn large(&self) -> Result<(), TaskError> {
        let median = |count: usize| -> Result<Measurement, TaskError> {
            let mut site = Site::of_formwork(self.binary, count)?;
            site.run(Work::Create, Speed::default())?;
            Ok(repeated(|| site.run(Work::ChangeAlone, self.speed))?[RUNS / 2])
        };
        let count = self.count * GROWTH;
        let small = median(SMALL_STACK)?;
        let large = median(count)?;
        let report = format!(
            "That apply takes {} and {} requests with {SMALL_STACK} parameters, and {} and {} with {count}: {:.2} times as long.\n",
            time(small),
            small.traffic.requests,
            time(large),
            large.traffic.requests,
            ratio(small, large)
        );
        self.options.publish("large stack", &report)
    }

    /// Measures both tools against a rate limit. Each mostly waits for its own service, so they run at the same time.
    fn limited(&self, rate: u32) -> Result<(), TaskError> {
        let speed = Speed { requests_per_second: Some(rate), ..self.speed };
        let our_site = Site::of_formwork(self.binary, self.count)?;
        let their_site = Site::of_tofu(None, self.count)?;
        let report = std::thread::scope(|scope| {
            let tofu = scope.spawn(|| Series::measure(|| Ok(their_site), &LIFE_CYCLE, speed));
            let ours = Series::measure(|| Ok(our_site), &LIFE_CYCLE, speed);
            let theirs = tofu.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            Ok::<_, TaskError>(self.comparison(&ours?, &theirs?, speed))
        })?;
        self.options.publish("limit", &report)
    }

    /// The heading of a table's first column.
    fn conditions(&self, speed: Speed) -> String {
        let limit = speed.requests_per_second.map(|rate| format!(", {rate} requests a second"));
        format!("{} parameters, {} ms{}", self.count, speed.latency.as_millis(), limit.unwrap_or_default())
    }

    /// A table that compares the two tools' times and requests over the life cycle.
    fn comparison(&self, our_series: &Series, their_series: &Series, speed: Speed) -> String {
        let mut table = format!(
            "| {} | `formwork` | `tofu` | times as fast | requests | throttled | most at once |\n|---|---|---|---|---|---|---|\n",
            self.conditions(speed)
        );
        for work in LIFE_CYCLE {
            let ours = our_series.measurement(work);
            let theirs = their_series.measurement(work);
            let _ = writeln!(
                table,
                "| {} | {} | {} | {:.2} | {} / {} | {} / {} | {} / {} |",
                work.title(),
                time(ours),
                time(theirs),
                ratio(ours, theirs),
                ours.traffic.requests,
                theirs.traffic.requests,
                ours.traffic.throttled,
                theirs.traffic.throttled,
                ours.traffic.most_in_flight,
                theirs.traffic.most_in_flight
            );
        }
        table
    }

    /// A table for an apply of one change that does not read the other resources.
    fn refresh_table(&self, our_series: &Series, their_series: &Series) -> String {
        let ours = our_series.measurement(Work::ChangeAlone);
        let theirs = their_series.measurement(Work::ChangeAlone);
        format!(
            "| {}, one change | time | times as long | requests |\n|---|---|---|---|\n\
             | `formwork apply --refresh changed` | {} | 1.0 | {} |\n\
             | `tofu apply -refresh=false` | {} | {:.1} | {} |\n",
            self.conditions(self.speed),
            time(ours),
            ours.traffic.requests,
            time(theirs),
            ratio(ours, theirs),
            theirs.traffic.requests
        )
    }

    /// With `--write`, updates the README's table. `wide` is OpenTofu with high parallelism.
    fn fill_readme(&self, ours: &Series, theirs: &Series, wide: &Series) -> Result<(), TaskError> {
        let mut table = format!(
            "\n| {} | Formwork | OpenTofu | OpenTofu, `-parallelism={PARALLELISM}` |\n|---|---|---|---|\n",
            self.conditions(self.speed)
        );
        for (title, work) in [
            ("Create", Work::Create),
            ("Plan without changes", Work::Plan),
            ("Apply one change", Work::Change),
        ] {
            let cells = [ours, theirs, wide].map(|series| time(series.measurement(work)));
            let _ = writeln!(table, "| {title} | {} |", cells.join(" | "));
        }
        let cells = [ours, theirs].map(|series| time(series.measurement(Work::ChangeAlone)));
        let _ = writeln!(
            table,
            "| The same with `--refresh changed`, or `-refresh=false` | {} | |",
            cells.join(" | ")
        );
        self.options.fill("README.md", "cloud", &table)
    }
}

/// A table of OpenTofu's times with high parallelism. Formwork's own are in the table of the defaults.
fn parallelism_table(ours: &Series, wide: &Series) -> String {
    let mut table =
        format!("| | `tofu -parallelism={PARALLELISM}` | Formwork, times as fast |\n|---|---|---|\n");
    for work in LIFE_CYCLE {
        let theirs = wide.measurement(work);
        let _ = writeln!(
            table,
            "| {} | {} | {:.2} |",
            work.title(),
            time(theirs),
            ratio(ours.measurement(work), theirs)
        );
    }
    table
}

impl Series {
    /// Measures the wanted work at a new site. Without any, no site is set up.
    fn measure(
        set_up: impl FnOnce() -> Result<Site, TaskError>,
        wanted: &[Work],
        speed: Speed,
    ) -> Result<Self, TaskError> {
        let mut series = Self::default();
        if wanted.is_empty() {
            return Ok(series);
        }
        let mut site = set_up()?;
        // The other commands need the parameters to exist.
        if !wanted.contains(&Work::Create) {
            eprintln!("xtask: setting up without latency");
            site.run(Work::Create, Speed::default())?;
        }
        for work in [Work::Create, Work::Plan, Work::Change, Work::ChangeAlone, Work::Destroy] {
            if wanted.contains(&work) {
                series.0.push((work, site.run(work, speed)?));
            }
        }
        Ok(series)
    }

    /// The measurement of a piece of work, which must have been run.
    fn measurement(&self, work: Work) -> Measurement {
        self.0.iter().find(|(done, _)| *done == work).expect("each part measures the work that it reports").1
    }
}

/// The measurements of [`RUNS`] runs, fastest first.
fn repeated(mut run: impl FnMut() -> Result<Measurement, TaskError>) -> Result<Vec<Measurement>, TaskError> {
    let mut runs = (0..RUNS).map(|_| run()).collect::<Result<Vec<_>, _>>()?;
    runs.sort_by_key(|measurement| measurement.took);
    Ok(runs)
}

fn time(measurement: Measurement) -> String {
    format!("{:.1} s", measurement.took.as_secs_f64())
}

/// How many times as fast as the second command the first was.
fn ratio(ours: Measurement, theirs: Measurement) -> f64 {
    theirs.took.div_duration_f64(ours.took)
}
