//! `cargo xtask test`: the tests of `cargo test --workspace`, with the test programs side by side.
//!
//! Cargo runs one program at a time, which leaves the processors idle while its tests wait for servers. A runner with a
//! process for each test would not help: the tests of a program share their databases and clusters.

mod programs;
mod summary;

use crate::TaskError;
use programs::Program;
use std::collections::BTreeSet;
use std::io::{self, Read as _, Seek as _};
use std::num::NonZero;
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use summary::Counts;

/// The result of one test program.
struct Outcome {
    name: String,
    succeeded: bool,
    counts: Counts,
    duration: Duration,
    /// Its stdout and stderr, interleaved.
    output: String,
}

/// Builds and runs every test. Each program gets `arguments`, such as a filter. A failure does not stop the others.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    // A skipped test passes, so its reason is in output that the harness would otherwise discard.
    let arguments = [&["--show-output"], arguments].concat();
    let programs = programs::build(&arguments, processors)?;
    println!("running {} test programs, {} at a time", programs.len(), programs::SIDE_BY_SIDE);
    // A few worker threads take the programs from one queue, and report each as it ends.
    let queue = Mutex::new(programs.into_iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || std::iter::from_fn(next).map(execute).inspect(report).collect::<Vec<_>>();
    let outcomes: Vec<Outcome> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..programs::SIDE_BY_SIDE).map(|_| scope.spawn(work)).collect();
        let joined = workers.into_iter().map(std::thread::ScopedJoinHandle::join);
        joined
            .flat_map(|outcomes| outcomes.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    let failures: Vec<&Outcome> = outcomes.iter().filter(|outcome| !outcome.succeeded).collect();
    for failure in &failures {
        println!("\n==== {} ====\n{}", failure.name, summary::without_successes(&failure.output));
    }
    let notices: BTreeSet<&str> =
        outcomes.iter().flat_map(|outcome| summary::skip_notices(&outcome.output)).collect();
    for notice in notices {
        println!("{notice}");
    }
    // The totals come last, because `.ci/run` repeats the last line.
    println!("formwork: {}", outcomes.iter().map(|outcome| outcome.counts).sum::<Counts>());
    if failures.is_empty() {
        return Ok(());
    }
    Err(TaskError::Tests(failures.iter().map(|failure| failure.name.clone()).collect()))
}

/// Runs a test program, and counts its results.
fn execute(mut program: Program) -> Outcome {
    let started = Instant::now();
    let (succeeded, output) =
        capture(&mut program).unwrap_or_else(|error| (false, format!("cannot run the program: {error}")));
    let counts = Counts::of_output(&output);
    Outcome { name: program.name, succeeded, counts, duration: started.elapsed(), output }
}

/// Runs a program, and returns whether it succeeded, and its output.
fn capture(program: &mut Program) -> io::Result<(bool, String)> {
    // The output goes to a file, because a server that a test left running would keep a pipe open.
    let mut log = tempfile::tempfile()?;
    let status =
        program.command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?).status()?;
    let mut bytes = Vec::new();
    log.rewind()?;
    log.read_to_end(&mut bytes)?;
    Ok((status.success(), format!("{}{status}", String::from_utf8_lossy(&bytes))))
}

/// Prints a program's line.
fn report(outcome: &Outcome) {
    let verdict = if outcome.succeeded { "ok" } else { "FAILED" };
    let seconds = outcome.duration.as_secs_f64();
    println!("{verdict:<6} {seconds:>6.1} s  {} ({})", outcome.name, outcome.counts);
}
