//! `cargo xtask test`: the tests of `cargo test --workspace`, with the test programs side by side.
//!
//! Cargo runs one program at a time, which leaves the processors idle while its tests wait for servers. A runner with a
//! process for each test would not help: the tests of a program share their databases and clusters.

pub(crate) mod programs;
pub(crate) mod runner;
mod summary;
mod timings;

use crate::TaskError;

/// Builds and runs every test. Each program gets `arguments`, such as a filter. A failure does not stop the others.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let passed_on: Vec<&str> =
        arguments.iter().copied().filter(|argument| *argument != "--timings").collect();
    let outcomes = if arguments.contains(&"--timings") {
        timings::run(&passed_on)?
    } else {
        let built = programs::build()?;
        let mut jobs: Vec<_> = built.programs.iter().map(|program| program.job(&passed_on)).collect();
        jobs.extend(programs::doc_tests(|_| true, &passed_on)?);
        runner::run(jobs)
    };
    runner::print_skip_notices(&outcomes);
    runner::conclude(&outcomes)?;
    // Otherwise a mistyped filter would pass, as would a sweep whose test was renamed.
    if outcomes.iter().all(|outcome| outcome.counts == summary::Counts::default()) {
        let command = format!("cargo xtask test {}", arguments.join(" "));
        return Err(TaskError::Failed {
            command,
            stderr: "no test ran: give a part of a test's name, and `--ignored` if it is ignored".to_owned(),
        });
    }
    Ok(())
}
