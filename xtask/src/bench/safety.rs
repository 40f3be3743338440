//! Measures how much time the safety check, which every plan must pass, adds to an unchanged plan.

use super::growth::Project;
use super::{Options, millis};
use crate::TaskError;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const FILES: usize = 10_000;
const RUNS: usize = 3;
const PLAN: [&str; 3] = ["plan", "main.pkl", "--detailed-exitcode"];

/// Applies the files, and prints the median times of an unchanged plan and of its check.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let binary = options.formwork()?;
    let project = Project::new(&binary)?;
    project.declare(FILES, r#""file \(n)""#)?;
    project.run(&["apply", "main.pkl", "--yes"])?;
    let mut plans = Vec::new();
    let mut checks = Vec::new();
    for _ in 0..RUNS {
        // The log would add to the time of the plan, so each has its own run.
        let started = Instant::now();
        project.run(&PLAN)?;
        plans.push(started.elapsed());
        checks.push(time_of_check(&binary, project.home.path())?);
    }
    let [plan, check] = [plans, checks].map(|mut times| {
        times.sort_unstable();
        times[RUNS / 2]
    });
    let added = 100.0 * check.as_secs_f64() / plan.saturating_sub(check).as_secs_f64();
    let report = format!(
        "An unchanged plan of {FILES} LOCAL files takes {}. The check takes {} of that, so it adds {added:.1} %.\n",
        millis(plan),
        millis(check)
    );
    options.publish("safety", &report)
}

/// Runs a plan with the most detailed log, and adds up the times that the log gives for the check.
fn time_of_check(binary: &Path, home: &Path) -> Result<Duration, TaskError> {
    let shown = || format!("{} {}", binary.display(), PLAN.join(" "));
    let mut command = Command::new(binary);
    command.args(PLAN).current_dir(home).env_clear().env("HOME", home).env("FORMWORK_LOG", "trace");
    let ran = command.output().map_err(|source| TaskError::Run { command: shown(), source })?;
    let log = String::from_utf8_lossy(&ran.stderr);
    let micros = |line: &str| line.split_once("safety check took ")?.1.split(' ').next()?.parse::<u64>().ok();
    let parts: Vec<Duration> = log.lines().filter_map(micros).map(Duration::from_micros).collect();
    if !ran.status.success() || parts.is_empty() {
        return Err(TaskError::Failed { command: shown(), stderr: log.into_owned() });
    }
    Ok(parts.into_iter().sum())
}
