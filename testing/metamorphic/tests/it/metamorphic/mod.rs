//! Random formae, and the laws that hold whatever they declare (`formwork-metamorphic`).
//!
//! `FORMWORK_FORMAS=10000` tries that many; `FORMWORK_SEED` is the first, `FORMWORK_JOBS` how many at a time. What breaks a
//! law is made smaller, which takes a while; `FORMWORK_RAW=1` shows it as it is.
//! `cargo xtask sweep metamorphic` does the same with a release build.

mod drift;
mod refactor;

use formwork_metamorphic::{Broken, Stage, pair, run, shrink};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};

const USUAL: u64 = 1;
const PROGRESS: Duration = Duration::from_secs(20);
/// More broken pairs than that are no news.
const ENOUGH: usize = 5;

fn life() -> std::io::Result<Runtime> {
    Builder::new_current_thread().enable_all().start_paused(true).build()
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

#[test]
fn no_random_forma_breaks_a_law() {
    let first = number("FORMWORK_SEED").unwrap_or(1);
    let seeds: Vec<u64> = (first..first + number("FORMWORK_FORMAS").unwrap_or(USUAL)).collect();
    let jobs = number("FORMWORK_JOBS").unwrap_or(2).max(1);
    let next = AtomicUsize::new(0);
    let broken = Mutex::new(Vec::<Broken>::new());
    let began = Instant::now();
    let shown = Mutex::new(began);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                let stage = Stage::set(life).expect("a stage");
                while let Some(seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(found) = run(&stage, &pair(*seed)) {
                        eprintln!("seed {seed}: {}", found.violation.law);
                        let mut broken = broken.lock().unwrap_or_else(PoisonError::into_inner);
                        broken.push(*found);
                        if broken.len() >= ENOUGH {
                            next.store(seeds.len(), Ordering::Relaxed);
                        }
                    }
                    let mut shown = shown.lock().unwrap_or_else(PoisonError::into_inner);
                    if shown.elapsed() > PROGRESS {
                        *shown = Instant::now();
                        let tried = next.load(Ordering::Relaxed);
                        eprintln!("{tried} formae in {} s", began.elapsed().as_secs());
                    }
                }
            });
        }
    });
    let broken = broken.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{} formae in {:.1} s", seeds.len(), began.elapsed().as_secs_f64());
    let stage = Stage::set(life).expect("a stage");
    let told: Vec<String> = broken
        .iter()
        .map(|broken| {
            if std::env::var_os("FORMWORK_RAW").is_some() {
                broken.to_string()
            } else {
                shrink(&stage, broken).to_string()
            }
        })
        .collect();
    assert!(broken.is_empty(), "{}", told.join("\n"));
}
