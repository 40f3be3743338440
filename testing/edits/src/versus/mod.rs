//! The same random edits in Pkl and in HCL, with the same providers. OpenTofu's result judges Formwork's.
//!
//! No oracle predicts anything. Each tool has a directory and an emulator of its own, and the test lists both itself.
//! `config`, `edit`, `hcl`, `pkl`, `judge` and `plans` are pure. `testing/README.md` describes the method.
//! `servers` has the sequences on real servers, and `by_hand` the manual edits that `drift` must report.

mod account;
mod by_hand;
mod config;
mod edit;
mod hcl;
mod judge;
mod pkl;
mod plans;
mod play;
mod report;
mod servers;
mod site;
mod tofu;

use crate::Error;
use crate::campaign::{in_parallel, install_provider};
use crate::project::Program;
use formwork_rig::Moto;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

pub use by_hand::{BACK_ENDS, Findings};
pub use report::Report;
pub use servers::Provider;

/// The providers of every sequence.
const PROVIDERS: [&str; 3] = ["local", "random", "tls"];
/// One seed in so many also uses the AWS provider, which takes ten times as long.
const AWS_EVERY: u64 = 4;

/// The settings for sequences that share installed plugins.
#[derive(Clone, Copy, Debug)]
pub struct Comparison<'a> {
    /// The binary, as an absolute path.
    pub formwork: &'a Path,
    /// An absolute directory for plugins. The providers are installed there unless they are there already.
    pub plugins: &'a Path,
    /// How many sequences run at once.
    pub jobs: usize,
}

impl Comparison<'_> {
    /// Plays the sequence of each seed and passes its report to `each`. No sequence starts after that has said to stop.
    pub fn run(&self, seeds: &[u64], each: &(dyn Fn(Report) -> ControlFlow<()> + Sync)) -> Result<(), Error> {
        let program = Program { path: self.formwork, plugins: self.plugins, without_law: None };
        let is_stopped = AtomicBool::new(false);
        let spare = SpareEmulators::default();
        for uses_aws in [false, true] {
            let share: Vec<u64> = seeds.iter().copied().filter(|seed| has_aws(*seed) == uses_aws).collect();
            if share.is_empty() || is_stopped.load(Ordering::Relaxed) {
                continue;
            }
            let mut plugins = Vec::new();
            for provider in providers(uses_aws) {
                install_provider(program, provider)?;
                plugins.push(format!("tf{provider}"));
            }
            let plugins: Vec<&str> = plugins.iter().map(String::as_str).collect();
            in_parallel(&share, self.jobs, program, &plugins, &|project, seed| {
                let emulators = uses_aws.then(|| spare.take()).transpose()?;
                let flow = each(play::play(seed, project, emulators.as_ref())?);
                spare.give_back(emulators);
                is_stopped.fetch_or(flow.is_break(), Ordering::Relaxed);
                Ok(flow)
            })?;
        }
        Ok(())
    }
}

/// The pairs of emulators that no sequence is using. Starting a pair takes several seconds.
#[derive(Default)]
struct SpareEmulators(Mutex<Vec<[Moto; 2]>>);

impl SpareEmulators {
    fn take(&self) -> Result<[Moto; 2], Error> {
        let spare = self.0.lock().unwrap_or_else(PoisonError::into_inner).pop();
        spare.map_or_else(|| Ok([Moto::throttled()?, Moto::throttled()?]), Ok)
    }

    fn give_back(&self, emulators: Option<[Moto; 2]>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend(emulators);
    }
}

fn has_aws(seed: u64) -> bool {
    seed.is_multiple_of(AWS_EVERY)
}

fn providers(uses_aws: bool) -> impl Iterator<Item = &'static str> {
    PROVIDERS.into_iter().chain(uses_aws.then_some("aws"))
}
