//! `cargo xtask quick`: checks every change, committed or not, since it last passed in this build directory.

mod binary_tests;
mod changes;
mod file_times;

use crate::test::programs::{self, BINARY_TESTS, Program};
use crate::test::runner::{self, Job};
use crate::{TaskError, cargo, dependency_cache, other_features, output, process, root, sources, workspace};
use changes::{Changes, Record};
use std::collections::BTreeSet;
use std::time::{Instant, SystemTime};

const RECORD: &str = "quick";

/// The tests of one run.
#[derive(Default)]
struct Selection {
    jobs: Vec<Job>,
    /// The number of tests through the binary that are left to CI.
    other_binary_tests: usize,
}

/// Runs the checks, and records their inputs if all pass.
pub(crate) fn run() -> Result<(), TaskError> {
    let started = Instant::now();
    // The files are hashed first, so that an edit during this run counts as a change in the next.
    let mut now =
        Record { compiler: output("rustc", &["--version"])?, files: sources::hashes()?, ..Record::default() };
    let passed: Option<Record> = sources::read_record(RECORD);
    file_times::touch_restored(&root(), &now.files, passed.as_ref())?;
    let hashed_at = SystemTime::now();
    now.hashed_at = Some(hashed_at);
    let members = workspace::members()?;
    let changes = Changes::since(passed, &now, &root(), &members);
    match changes.packages.len() {
        0 => println!("no crate has changed since the last pass"),
        count if count == members.len() => println!("all crates count as changed"),
        _ => println!("changed since the last pass: {}", Vec::from_iter(changes.packages.clone()).join(", ")),
    }

    step("lints", || lint(&changes))?;
    step("other features", || other_features::check(|package| changes.packages.contains(package)))?;
    let build = step("build", programs::build)?;
    dependency_cache::keep(&build.messages);
    for program in &build.programs {
        let built = program.executable.metadata().and_then(|metadata| metadata.modified());
        now.built.insert(program.name(), built.map_err(TaskError::file(&program.executable))?);
    }
    step("check", crate::check)?;
    let selection = select(&build.programs, &changes, &now)?;
    let outcomes = step("tests", || Ok(runner::run(selection.jobs)))?;
    runner::print_skip_notices(&outcomes);
    runner::conclude(&outcomes)?;

    file_times::forget_edited(&root(), &mut now.files, hashed_at);
    sources::write_record(RECORD, &now)?;
    let skipped: u64 = outcomes.iter().map(|outcome| outcome.counts.skipped).sum();
    println!("\nquick passed in {} s. It leaves these to CI (`bash .ci/run`):", started.elapsed().as_secs());
    println!("- {} tests through the binary, with the manual's commands", selection.other_binary_tests);
    println!("- {skipped} skipped tests, and the test programs that no change affects");
    println!("- Clippy on the dependants, licences, and code that is not Rust");
    println!("- the suites for the Pkl corpus, editors, MCP clients, the example rules and the packages");
    Ok(())
}

/// Runs one step, and prints its time.
fn step<T>(name: &str, work: impl FnOnce() -> Result<T, TaskError>) -> Result<T, TaskError> {
    let started = Instant::now();
    let result = work()?;
    println!("step   {:>6} s  {name}", started.elapsed().as_secs());
    Ok(result)
}

/// Runs rustfmt and Clippy on the changed crates.
fn lint(changes: &Changes) -> Result<(), TaskError> {
    if changes.packages.is_empty() {
        return Ok(());
    }
    let packages: Vec<&str> = changes.packages.iter().flat_map(|name| ["--package", name]).collect();
    process::run(cargo::command(&["fmt", "--check"]).args(&packages))?;
    let mut clippy = cargo::command(&["clippy", "--quiet", "--locked", "--all-targets"]);
    process::run(clippy.args(&packages).args(["--", "-D", "warnings"]))
}

/// Selects the tests that the changes affect.
fn select(programs: &[Program], changes: &Changes, now: &Record) -> Result<Selection, TaskError> {
    let mut selection = Selection::default();
    let mut tested_packages = BTreeSet::new();
    for program in programs {
        let name = program.name();
        let is_affected = changes.affects(program.package(), &name, now.built[&name]);
        if name == BINARY_TESTS {
            let all = program.tests()?;
            let list = std::fs::read_to_string(root().join(binary_tests::LIST));
            let mut tests = binary_tests::listed(&list.map_err(TaskError::file(binary_tests::LIST))?, &all)?;
            tests.extend(binary_tests::in_files(&changes.files, &now.files, &all));
            selection.other_binary_tests = all.len() - tests.len();
            if is_affected {
                let mut job = program.job(&["--exact"]);
                job.command.args(tests);
                selection.jobs.push(job);
            }
        } else if is_affected {
            let mut job = program.job(&[]);
            // Clusters, providers and browsers take minutes, so only the tests of a changed crate may start them.
            if !changes.packages.contains(program.package()) && !runner::requires_all() {
                job.command.env(formwork_rig::WITHOUT_RIG, "1");
            }
            selection.jobs.push(job);
            tested_packages.insert(program.package());
        }
    }
    selection.jobs.extend(programs::doc_tests(|package| tested_packages.contains(package), &[])?);
    Ok(selection)
}
