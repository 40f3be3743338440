//! Sequences on two real servers of a kind, dev and prod, whose objects have equal names.
//!
//! OpenTofu plays a whole sequence first, and Formwork then plays it on the same servers. `kinds`, `config`, `sequence`,
//! `hcl` and `pkl` are pure.

mod config;
mod hcl;
mod kinds;
mod pair;
mod pkl;
mod play;
mod sequence;

use super::{Comparison, Report};
use crate::Error;
use crate::campaign::in_parallel;
use crate::project::{Program, Project};
use formwork_rig::Terraform;
use pair::Pair;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// A Terraform provider whose server runs in tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    /// `vault`, with Vault.
    Vault,
    /// `dns`, with BIND.
    Dns,
    /// `postgresql`, with PostgreSQL.
    Postgresql,
    /// `kubernetes`, with a control plane.
    Kubernetes,
}

impl Provider {
    /// Every provider.
    pub const ALL: [Self; 4] = [Self::Vault, Self::Dns, Self::Postgresql, Self::Kubernetes];

    /// Its name in HCL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Vault => "vault",
            Self::Dns => "dns",
            Self::Postgresql => "postgresql",
            Self::Kubernetes => "kubernetes",
        }
    }
}

impl Comparison<'_> {
    /// Like [`run`](Self::run), on real servers. The seeds are dealt out to the providers in turn.
    pub fn run_on_servers(
        &self,
        providers: &[Provider],
        seeds: &[u64],
        each: &(dyn Fn(Report) -> ControlFlow<()> + Sync),
    ) -> Result<(), Error> {
        let program = Program { path: self.formwork, plugins: self.plugins, without_law: None };
        let is_stopped = AtomicBool::new(false);
        for (turn, &provider) in providers.iter().enumerate() {
            let share: Vec<u64> = seeds.iter().copied().skip(turn).step_by(providers.len()).collect();
            if share.is_empty() || is_stopped.load(Ordering::Relaxed) {
                break;
            }
            let name = provider.name();
            let mirror = Terraform::locate()?.mirror_with(name)?;
            Project::new(program)?.prepare(&format!("provider add hashicorp/{name} --mirror"), &mirror)?;
            let spare_pairs = Mutex::new(Vec::new());
            in_parallel(&share, self.jobs, program, &[&format!("tf{name}")], &|project, seed| {
                let spare = spare_pairs.lock().unwrap_or_else(PoisonError::into_inner).pop();
                let mut pair = spare.map_or_else(|| Pair::start(provider), Ok)?;
                let flow = each(play::play(provider, seed, project, &mut pair)?);
                pair.wipe()?;
                spare_pairs.lock().unwrap_or_else(PoisonError::into_inner).push(pair);
                is_stopped.fetch_or(flow.is_break(), Ordering::Relaxed);
                Ok(flow)
            })?;
        }
        Ok(())
    }
}
