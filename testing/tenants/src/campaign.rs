//! Plays many seeds.

use crate::guarded::{Coverage, Tenant};
use crate::server::Installation;
use crate::world::World;
use crate::{Error, Report, turn};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A server is replaced after this many seeds, since their history slows it down.
const SEEDS_PER_SERVER: usize = 100;

/// The settings of a run.
#[derive(Clone, Copy, Debug)]
pub struct Campaign<'a> {
    /// The binary.
    pub formwork: &'a Path,
    /// The socket of a PostgreSQL server that trusts `postgres`. Production creates a role there.
    pub postgres: &'a Path,
    /// The law that is switched off, if the binary was built with the switches.
    pub without_law: Option<&'a str>,
    /// How many servers run at once.
    pub jobs: usize,
}

impl Campaign<'_> {
    /// Plays each seed and passes its report to `each`. No seed starts after that has said to stop.
    ///
    /// A seed that passes leaves the server as it found it, so the next one can use it.
    pub fn run(&self, seeds: &[u64], each: &(dyn Fn(Report) -> ControlFlow<()> + Sync)) -> Result<(), Error> {
        let installation = Installation::new(*self)?;
        let next = AtomicUsize::new(0);
        let stop = || next.store(seeds.len(), Ordering::Relaxed);
        let job = || -> Result<(), Error> {
            while next.load(Ordering::Relaxed) < seeds.len() {
                let world = World::new(&installation)?;
                let mut wide = Tenant::new(&world, Coverage::Place)?;
                let mut narrow = Tenant::new(&world, Coverage::Objects)?;
                for _ in 0..SEEDS_PER_SERVER {
                    let Some(&seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) else { break };
                    let mut report = turn::play(&world, seed);
                    if report.fault.is_none() {
                        let guarded = match Coverage::of_seed(seed) {
                            Coverage::Place => &mut wide,
                            Coverage::Objects => &mut narrow,
                        };
                        report.fault = guarded.visit(&mut report).err().map(|fault| fault.to_string());
                    }
                    let is_spoilt = report.fault.is_some();
                    if each(report).is_break() {
                        stop();
                    }
                    if is_spoilt {
                        break;
                    }
                }
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let start = |_| scope.spawn(|| job().inspect_err(|_| stop()));
            let jobs: Vec<_> = (0..self.jobs.max(1).min(seeds.len())).map(start).collect();
            jobs.into_iter()
                .try_for_each(|job| job.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }
}
