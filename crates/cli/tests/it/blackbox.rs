//! Random sequences of commands, kills and edits over a provider whose record outlives them (`formwork-blackbox`).
//!
//! `FORMWORK_SEQUENCES=1000` plays that many; `FORMWORK_SEED` is the first. `cargo xtask sweep blackbox` does the same with
//! optimised builds.

use formwork_blackbox::{Fleet, FormaCase, Report, Sequence, Stage, kept_seeds, run};
use formwork_plugin::About;
use formwork_plugin_fake_cloud::FakeCloudProcess;
use formwork_rig::NetworkPostgres;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// How many are played side by side: most of the time each waits.
const JOBS: usize = 4;
const USUAL: u64 = 1;

/// The process of the plugin: this program, started again.
#[test]
#[ignore = "it is the process of a plugin, which the other tests start"]
fn serves() {
    let about = About { name: "fake-cloud", version: "0.1.0" };
    let _ = formwork_plugin::run(about, FakeCloudProcess::default());
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

fn stage() -> Stage {
    stage_with("")
}

fn stage_with(prefix: &str) -> Stage {
    let program = std::env::current_exe().expect("this program");
    let plugin = format!("{prefix} '{}' --ignored --exact --nocapture blackbox::serves", program.display());
    Stage::set(Path::new(env!("CARGO_BIN_EXE_formwork")), &plugin).expect("a stage")
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_no_sequence_of_commands_kills_and_failures_breaks_an_invariant() {
    let first = number("FORMWORK_SEED").unwrap_or(1);
    let usual = first..first + number("FORMWORK_SEQUENCES").unwrap_or(USUAL);
    let seeds: Vec<u64> = kept_seeds().into_iter().chain(usual).collect();
    let stage = stage();
    let next = AtomicUsize::new(0);
    let broken = Mutex::new(Vec::<Report>::new());
    std::thread::scope(|scope| {
        for _ in 0..JOBS {
            scope.spawn(|| {
                while let Some(seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let report = run(&stage, &Sequence::from_seed(*seed));
                    if !report.violations.is_empty() {
                        broken.lock().unwrap_or_else(PoisonError::into_inner).push(report);
                    }
                }
            });
        }
    });
    let broken = broken.into_inner().unwrap_or_else(PoisonError::into_inner);
    let told: Vec<String> = broken.iter().map(ToString::to_string).collect();
    assert!(broken.is_empty(), "{}", told.join("\n"));
}

/// One restart of the database and one kill; `cargo xtask sweep fleet` goes on for two minutes with 20 clients.
#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_three_servers_lose_and_double_nothing_under_kills_and_restarts() {
    let Some(postgres) = NetworkPostgres::create() else { return };
    let fleet = Fleet { clients: 3, duration: std::time::Duration::ZERO };
    match fleet.run(&stage_with(Fleet::PLUGIN_PREFIX), postgres) {
        Ok(report) => println!("{report}"),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn no_failed_create_leaves_a_forma_without_a_way_out() {
    let hasty = stage();
    let patient = stage_with("env FAKE_CLOUD_TIMEOUT_MILLIS=15000");
    let stage_of = |case: &FormaCase| if case.waits_for_deadline() { &hasty } else { &patient };
    let cases = FormaCase::all();
    let next = AtomicUsize::new(0);
    let play = || {
        let taken = std::iter::from_fn(|| cases.get(next.fetch_add(1, Ordering::Relaxed)));
        taken.filter_map(|case| case.run(stage_of(case)).err()).collect::<Vec<_>>()
    };
    let broken: Vec<String> = std::thread::scope(|scope| {
        let jobs: Vec<_> = (0..JOBS).map(|_| scope.spawn(play)).collect();
        jobs.into_iter().flat_map(|job| job.join().expect("no job panics")).collect()
    });
    assert!(broken.is_empty(), "{}", broken.join("\n\n"));
}
