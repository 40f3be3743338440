//! `cargo xtask test --timings`: the processor time of each test module, with its child processes.
//!
//! Each program runs one test at a time, and the time of all processes below it counts for the module of that test. So a
//! shared server counts for the module that keeps it busy. A process that outlives its parent is no longer counted.

use super::programs::{self, BINARY_TESTS, Program};
use super::runner::{self, Job, Outcome, Running};
use crate::{TaskError, procfs};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, Read as _};
use std::process::ExitStatus;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const BETWEEN_SAMPLES: Duration = Duration::from_millis(100);
/// The number of modules that are printed.
const SHOWN: usize = 40;
/// With this, the harness prints a test's name before it runs the test.
const ONE_AT_A_TIME: &str = "--test-threads=1";

/// Processor time, by the names of the program and the module.
type Times = BTreeMap<String, Duration>;

/// Runs the tests that `arguments` select, and prints the slowest modules.
pub(super) fn run(arguments: &[&str]) -> Result<Vec<Outcome>, TaskError> {
    if !procfs::is_available() {
        let stderr = "it needs Linux's `/proc`: run it without `--timings`".to_owned();
        return Err(TaskError::Failed { command: "cargo xtask test --timings".to_owned(), stderr });
    }
    let arguments = [arguments, &[ONE_AT_A_TIME]].concat();
    let mut jobs = Vec::new();
    for program in programs::build()?.programs {
        if program.name() == BINARY_TESTS {
            jobs.extend(by_top_module(&program, &arguments)?);
        } else {
            jobs.push(program.job(&arguments));
        }
    }
    jobs.extend(programs::doc_tests(|_| true, &arguments)?);
    let times = Mutex::new(Times::new());
    let outcomes = runner::run_watched(jobs, &|running| sample(running, &times));
    print!("{}", table(&times.into_inner().unwrap_or_else(PoisonError::into_inner)));
    Ok(outcomes)
}

/// One job for each top-level module of a program that would take too long with one thread.
fn by_top_module(program: &Program, arguments: &[&str]) -> Result<Vec<Job>, TaskError> {
    let mut modules: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let tests = program.list(arguments)?;
    for test in &tests {
        modules.entry(test.split("::").next().unwrap_or_default()).or_default().push(test);
    }
    // The list has applied the filters, but these options also decide whether a listed test runs.
    let mut options = vec!["--exact", ONE_AT_A_TIME];
    options
        .extend(["--ignored", "--include-ignored"].into_iter().filter(|option| arguments.contains(option)));
    Ok(modules.values().map(|tests| program.job(&[&options[..], tests].concat())).collect())
}

/// Adds a program's time to `times` until it ends.
fn sample(mut running: Running<'_>, times: &Mutex<Times>) -> io::Result<ExitStatus> {
    let id = running.child.id().to_string();
    let mut module = String::new();
    let mut before = Duration::ZERO;
    loop {
        std::thread::sleep(BETWEEN_SAMPLES);
        let mut printed = Vec::new();
        running.log.read_to_end(&mut printed)?;
        if let Some(started) = last_module(&String::from_utf8_lossy(&printed)) {
            started.clone_into(&mut module);
        }
        // The sum falls when a process leaves the tree without being waited for. Its time is already counted.
        let now = procfs::time_of_tree(&id);
        let name = format!("{}  {module}", running.name);
        *times.lock().unwrap_or_else(PoisonError::into_inner).entry(name).or_default() +=
            now.saturating_sub(before);
        before = now;
        if let Some(status) = running.child.try_wait()? {
            return Ok(status);
        }
    }
}

/// The module of the last test that starts in this output. It is empty for a doc test, or one at a crate's root.
fn last_module(output: &str) -> Option<&str> {
    let (test, _) = output.lines().rev().find_map(|line| line.strip_prefix("test ")?.split_once(" ... "))?;
    let path = test.split(' ').next().unwrap_or_default();
    Some(path.rsplit_once("::").map_or("", |(module, _)| module))
}

fn table(times: &Times) -> String {
    let mut slowest: Vec<_> = times.iter().collect();
    slowest.sort_by_key(|(_, time)| Reverse(**time));
    let mut table = "\nprocessor time of the slowest modules, with their child processes:\n".to_owned();
    for (name, time) in slowest.into_iter().take(SHOWN) {
        let _ = writeln!(table, "{:>8.1} s  {}", time.as_secs_f64(), name.trim_end());
    }
    let _ = writeln!(table, "{:>8.1} s  all modules\n", times.values().sum::<Duration>().as_secs_f64());
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_running_module_is_that_of_the_last_test_line() {
        assert_eq!(last_module("ok\ntest a::one ... ok\ntest b::c::two ... "), Some("b::c"));
        assert_eq!(last_module("test a::one - should panic ... noise\nmore\n"), Some("a"));
        assert_eq!(last_module("test src/lib.rs - a::f (line 3) ... "), Some(""));
        assert_eq!(last_module("ok\n\ntest result: ok. 2 passed\n"), None);
    }

    #[test]
    fn the_slowest_module_comes_first() {
        let times = [("a it  x", 1), ("b lib  ", 20)];
        let times = times.map(|(name, seconds)| (name.to_owned(), Duration::from_secs(seconds))).into();
        let expected = "\nprocessor time of the slowest modules, with their child processes:\n    \
            20.0 s  b lib\n     1.0 s  a it  x\n    21.0 s  all modules\n\n";
        assert_eq!(table(&times), expected);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_time_of_a_child_process_counts_for_its_module() {
        // The kernel ends the child after one second of processor time, however fast or busy the machine is.
        let script = "printf 'test busy::spins ... '; (ulimit -t 1; while :; do :; done); echo ok";
        let mut command = std::process::Command::new("sh");
        command.args(["-c", script]);
        let times = Mutex::new(Times::new());
        runner::run_watched(vec![Job { name: "a it".to_owned(), command }], &|running| {
            sample(running, &times)
        });
        let times = times.into_inner().unwrap();
        assert!(times["a it  busy"] > Duration::from_millis(500), "{times:?}");
    }
}
