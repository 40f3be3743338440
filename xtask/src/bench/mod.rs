//! The figures of `docs/performance.md`, which are times of whole processes of one optimised binary, and the crates' own
//! bench programs. Measured, never asserted.
//!
//! Goals on two cores: 15 ms for `--help` and for validating a small template; 250 ms to plan 10,000 resources, and 3 s
//! and 1 GB for 100,000; 3 s to apply 10,000 creates side by side, and 6 s in a chain; 1 ms for a step (p99); 5 KB for
//! a resource during an apply; 1 s to resume after a kill.

pub(crate) mod agents;
pub(crate) mod charts;
pub(crate) mod cloud;
pub(crate) mod confinement;
pub(crate) mod console;
pub(crate) mod distant;
mod every_type;
pub(crate) mod files;
mod forma;
pub(crate) mod growth;
pub(crate) mod history;
pub(crate) mod kubernetes;
pub(crate) mod modules;
mod options;
pub(crate) mod pkl;
pub(crate) mod pkl_growth;
mod process_tree;
pub(crate) mod providers;
pub(crate) mod safety;
#[path = "../../../crates/languages/forma/tests/it/schemas/mod.rs"]
#[expect(dead_code, reason = "one of the packages is measured")]
mod schemas;

pub(crate) use options::Options;

use crate::{TaskError, output, root};
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The bench programs, with what they measure.
const PROGRAMS: &[(&str, &str, &str)] = &[
    ("formwork-formation", "lower_bench", "Parsing, checking and lowering templates"),
    ("formwork-planner", "plan_bench", "Planning"),
    ("formwork-store", "store_bench", "Store throughput"),
    ("formwork-engine", "apply_bench", "Applying: wide, chain, memory, recovery"),
    ("formwork-control", "forma_bench", "A forma of 10,000 resources: plan, apply, sync, discover"),
    ("formwork-plugin-host", "process_bench", "Plugin process calls"),
];
const RUNS: usize = 21;
const RUNS_OF_DEPLOYS: usize = 5;

/// Measures small commands, formations and a large forma.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let binary = options.formwork()?;
    let mut report = String::new();
    processes(&mut report, &binary.display().to_string())?;
    forma::measure(&mut report, &binary)?;
    options.publish("command", &report)
}

/// Builds and runs the bench programs, which time parts of a command.
pub(crate) fn parts() -> Result<(), TaskError> {
    for (package, example, title) in PROGRAMS {
        eprintln!("xtask: {package} {example}");
        let arguments = ["run", "--quiet", "--release", "--locked", "-p", package, "--example", example];
        let figures = output("cargo", &arguments)?;
        println!("## {title}\n\n`cargo {}`\n\n```text\n{}\n```\n", arguments.join(" "), figures.trim_end());
    }
    Ok(())
}

/// Times the CLI's start-up, and the deploys of a formation with every type.
fn processes(report: &mut String, binary: &str) -> Result<(), TaskError> {
    eprintln!("xtask: whole processes");
    let home = home()?;
    let template = "examples/support-bot/formation.yaml";
    report.push_str("### CLI startup\n\n| command | median | fastest |\n|---|---|---|\n");
    for (title, arguments) in [
        ("`formwork --help`", vec!["--help"]),
        (
            "`formwork validate-formation` of the example",
            vec!["validate-formation", "--template-file", template],
        ),
        (
            "`formwork plan-formation` of the example, no store",
            vec!["plan-formation", "--template-file", template, "--progress", "none"],
        ),
    ] {
        let mut times =
            (0..RUNS).map(|_| once(binary, &arguments, home.path())).collect::<Result<Vec<_>, _>>()?;
        times.sort_unstable();
        let _ = writeln!(report, "| {title} | {} | {} |", millis(times[RUNS / 2]), millis(times[0]));
    }
    every_type::measure(report, binary)
}

/// Creates an empty temporary home directory.
fn home() -> Result<tempfile::TempDir, TaskError> {
    tempfile::tempdir().map_err(|source| TaskError::File { path: "temporary directory".to_owned(), source })
}

/// Times one command in the workspace's root.
fn once(binary: &str, arguments: &[&str], home: &Path) -> Result<Duration, TaskError> {
    run_in(Path::new(binary), arguments, &root(), home).map(|(_, took)| took)
}

/// Runs a command that must succeed, with only `HOME` set. Returns its standard output and its duration.
fn run_in(
    binary: &Path,
    arguments: &[&str],
    directory: &Path,
    home: &Path,
) -> Result<(Vec<u8>, Duration), TaskError> {
    let command = || format!("{} {}", binary.display(), arguments.join(" "));
    let started = Instant::now();
    let ran = Command::new(binary)
        .args(arguments)
        .current_dir(directory)
        .env_clear()
        .env("HOME", home)
        .stdin(Stdio::null())
        .output()
        .map_err(|source| TaskError::Run { command: command(), source })?;
    let took = started.elapsed();
    if ran.status.success() {
        return Ok((ran.stdout, took));
    }
    let stderr = format!("{}\n{}", ran.status, String::from_utf8_lossy(&ran.stderr));
    Err(TaskError::Failed { command: command(), stderr })
}

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}

fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1000.0)
}
