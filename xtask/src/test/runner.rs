//! Runs test programs side by side, and reports their results.

use super::summary::{self, Counts};
use crate::TaskError;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Set (to anything) where every test must run. Tests only print `skipped: REASON`, and [`conclude`] then fails.
pub(crate) const REQUIRE_ALL: &str = "FORMWORK_TEST_REQUIRE_ALL";

/// The number of programs that run at once.
const SIDE_BY_SIDE: usize = 3;

/// A test program, ready to start.
pub(crate) struct Job {
    pub(crate) name: String,
    pub(crate) command: Command,
}

/// The result of one test program.
pub(crate) struct Outcome {
    name: String,
    succeeded: bool,
    pub(crate) counts: Counts,
    duration: Duration,
    /// Its stdout and stderr, interleaved.
    output: String,
}

/// A test program that has started.
pub(super) struct Running<'a> {
    pub(super) name: &'a str,
    pub(super) child: Child,
    /// Its growing output, open for reading.
    pub(super) log: File,
}

/// Waits for a test program to end.
type Wait<'a> = &'a (dyn Fn(Running<'_>) -> io::Result<ExitStatus> + Sync);

/// Runs the jobs, starting them in their order.
pub(crate) fn run(jobs: Vec<Job>) -> Vec<Outcome> {
    run_watched(jobs, &|mut running| running.child.wait())
}

/// Like [`run`], with a function that watches each program until it ends.
pub(super) fn run_watched(jobs: Vec<Job>, wait: Wait<'_>) -> Vec<Outcome> {
    println!("running {} test programs, {SIDE_BY_SIDE} at a time", jobs.len());
    // A few worker threads take the programs from one queue, and report each as it ends.
    let queue = Mutex::new(jobs.into_iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || std::iter::from_fn(next).map(|job| execute(job, wait)).inspect(report).collect::<Vec<_>>();
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..SIDE_BY_SIDE).map(|_| scope.spawn(work)).collect();
        let joined = workers.into_iter().map(std::thread::ScopedJoinHandle::join);
        joined
            .flat_map(|outcomes| outcomes.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    })
}

/// Prints each reason that a test gave for being skipped, once.
pub(crate) fn print_skip_notices(outcomes: &[Outcome]) {
    let notices: BTreeSet<&str> =
        outcomes.iter().flat_map(|outcome| summary::skip_notices(&outcome.output)).collect();
    for notice in notices {
        println!("{notice}");
    }
}

/// Whether [`REQUIRE_ALL`] is set.
pub(crate) fn requires_all() -> bool {
    std::env::var_os(REQUIRE_ALL).is_some()
}

/// Prints the totals, and fails if a program did, or skipped a test that must run.
pub(crate) fn conclude(outcomes: &[Outcome]) -> Result<(), TaskError> {
    // `.ci/run` repeats this line, which it expects to be the last.
    println!("formwork: {}", outcomes.iter().map(|outcome| outcome.counts).sum::<Counts>());
    verdict(outcomes, requires_all())
}

fn verdict(outcomes: &[Outcome], requires_all: bool) -> Result<(), TaskError> {
    let failures = outcomes.iter().filter(|outcome| !outcome.succeeded);
    let names: Vec<String> = failures.map(|failure| failure.name.clone()).collect();
    if !names.is_empty() {
        return Err(TaskError::Tests(names));
    }
    // The counts would miss a notice that the harness has not captured.
    let mut skips = Vec::new();
    for outcome in outcomes {
        skips.extend(
            summary::skip_notices(&outcome.output).map(|notice| format!("{}: {notice}", outcome.name)),
        );
    }
    if requires_all && !skips.is_empty() { Err(TaskError::Skipped(skips)) } else { Ok(()) }
}

/// Runs a test program, and counts its results.
fn execute(mut job: Job, wait: Wait<'_>) -> Outcome {
    let started = Instant::now();
    let (exited_well, output) =
        capture(&mut job, wait).unwrap_or_else(|error| (false, format!("cannot run the program: {error}")));
    // A test that exits its process with 0 would hide the failures before it, and the tests after it.
    let succeeded = exited_well && output.lines().any(summary::is_result);
    let counts = Counts::of_output(&output);
    Outcome { name: job.name, succeeded, counts, duration: started.elapsed(), output }
}

/// Runs a program, and returns whether it succeeded, and its output.
fn capture(job: &mut Job, wait: Wait<'_>) -> io::Result<(bool, String)> {
    // The output goes to a file, because a server that a test left running would keep a pipe open.
    let log = tempfile::NamedTempFile::new()?;
    job.command.stdin(Stdio::null()).stdout(log.as_file().try_clone()?).stderr(log.as_file().try_clone()?);
    // A skipped test passes, so its reason is in output that the harness would otherwise discard.
    job.command.arg("--show-output");
    let status = wait(Running { name: &job.name, log: log.reopen()?, child: job.command.spawn()? })?;
    let bytes = std::fs::read(log.path())?;
    Ok((status.success(), format!("{}{status}", String::from_utf8_lossy(&bytes))))
}

/// Prints a program's line. Its failures follow at once, since the other programs may take many more minutes.
fn report(outcome: &Outcome) {
    let line = format!("{:>6.1} s  {} ({})", outcome.duration.as_secs_f64(), outcome.name, outcome.counts);
    if outcome.succeeded {
        println!("ok     {line}");
    } else {
        println!("FAILED {line}\n{}\n", summary::without_successes(&outcome.output));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_passes_only_with_both_a_result_and_exit_code_0() {
        for (script, expected) in
            [("echo test result:", true), ("exit 0", false), ("echo test result:; exit 1", false)]
        {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            let outcome = execute(Job { name: String::new(), command }, &|mut running| running.child.wait());
            assert_eq!(outcome.succeeded, expected, "{script}");
        }
    }

    #[test]
    fn a_skip_fails_only_where_all_tests_are_required() {
        let run_script = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            [execute(Job { name: "sandbox".to_owned(), command }, &|mut running| running.child.wait())]
        };
        let skipping = run_script("echo skipped: no Landlock; echo test result:");
        assert!(verdict(&skipping, false).is_ok());
        let error = verdict(&skipping, true).unwrap_err().to_string();
        assert!(error.ends_with("sandbox: skipped: no Landlock"), "{error}");
        assert!(verdict(&run_script("echo test result:"), true).is_ok());
    }
}
