//! `cargo xtask test`: the tests of `cargo test --workspace`, with the test programs side by side.
//!
//! Cargo runs one program at a time, which leaves the processors idle while its tests wait for servers. A runner with a
//! process for each test would not help: the tests of a program share their databases and clusters.

pub(crate) mod programs;
pub(crate) mod runner;
mod summary;
mod timings;

use crate::TaskError;
use std::process::Command;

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
    conclude(&outcomes, arguments)
}

/// Runs the binary's tests of providers and modules, or those that the arguments select, on confined servers.
pub(crate) fn confined(arguments: &[&str]) -> Result<(), TaskError> {
    let (program, filters) = if let ["--tests", program, filters @ ..] = arguments {
        (std::fs::canonicalize(program).map_err(TaskError::file(program))?, filters)
    } else {
        let mut built = programs::build()?.programs.into_iter();
        let found = built.find(|program| program.name() == programs::BINARY_TESTS);
        (found.expect("the build fails without it").executable, arguments)
    };
    let mut command = Command::new(program);
    if filters.is_empty() {
        command.arg("providers::");
    }
    let directory = crate::root().join("crates/cli");
    command.args(filters).current_dir(&directory).env("CARGO_MANIFEST_DIR", &directory);
    command.env("INSTA_WORKSPACE_ROOT", crate::root()).env("FORMWORK_TEST_CONFINED", "1");
    let job = runner::Job { name: programs::BINARY_TESTS.to_owned(), command };
    conclude(&runner::run(vec![job]), filters)
}

/// Reports the outcomes, and fails if a test failed or none ran.
fn conclude(outcomes: &[runner::Outcome], arguments: &[&str]) -> Result<(), TaskError> {
    runner::print_skip_notices(outcomes);
    runner::conclude(outcomes)?;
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
