//! Runs random sequences of everyday edits against real back ends; see [`formwork_edits`].
//!
//! `--without` switches one of Formwork's safety checks off, and some sequence must then fail.

use crate::TaskError;
use crate::campaign_options::CampaignOptions;
use formwork_edits::{Backend, Campaign, Report, RestoreCounts, Servers, Undos};
use formwork_rig::{Cluster, Moto, TestPostgres};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// The names of the laws that `--without` takes, as in `formwork_rules::Law`.
const LAWS: [&str; 4] = ["one-owner", "contents", "place", "unread"];

#[derive(Debug, PartialEq, Eq)]
struct Options<'a> {
    /// The total, which the back ends share evenly.
    sequences: u64,
    backends: Vec<Backend>,
    plugin_dir: Option<&'a str>,
    only_undos: Option<Undos>,
    common: CampaignOptions<'a>,
}

/// Plays the sequences. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments).ok_or(TaskError::Usage)?;
    let formwork = options.common.formwork()?;
    let scratch = tempfile::tempdir().map_err(failed)?;
    let plugins = options.plugin_dir.map_or_else(|| scratch.path().join("plugins"), PathBuf::from);
    let plugins = std::path::absolute(plugins).map_err(failed)?;
    let mut failures = Vec::new();
    for (backend, seeds) in options.shares() {
        let play = |servers: Servers<'_>| options.play(servers, &formwork, &plugins, &seeds);
        failures.extend(with_servers(backend, &play)?);
        if !failures.is_empty() && !options.common.keep_going {
            break;
        }
    }
    let reproductions: Vec<String> = failures.iter().map(Report::reproduction).collect();
    // With a law switched off, a failure is the expected result.
    match (options.common.without, failures.len()) {
        (None, 0) => println!("all {} sequences pass", options.sequences),
        (None, count) => {
            return Err(failed(format!("{count} sequence(s) found a fault:\n{}", reproductions.join("\n"))));
        }
        (Some(law), 0) => return Err(failed(format!("no sequence fails without the law `{law}`"))),
        (Some(law), _) => println!("the law `{law}` is needed: {} --without {law}", reproductions[0]),
    }
    Ok(())
}

impl<'a> Options<'a> {
    fn parse(arguments: &[&'a str]) -> Option<Self> {
        let mut sequences = 200;
        let mut backends = Vec::new();
        let mut plugin_dir = None;
        let mut only_undos: Option<Undos> = None;
        let common = CampaignOptions::parse(arguments, &LAWS, |flag, value| {
            match flag {
                "--sequences" => sequences = value.parse().ok()?,
                "--restores" => only_undos.get_or_insert_default().restores = value.parse().ok()?,
                "--rollbacks" => only_undos.get_or_insert_default().rollbacks = value.parse().ok()?,
                "--plugin-dir" => plugin_dir = Some(value),
                "--backend" => {
                    backends.push(Backend::ALL.into_iter().find(|backend| backend.name() == value)?);
                }
                _ => return None,
            }
            Some(())
        })?;
        if backends.is_empty() {
            backends = Backend::ALL.to_vec();
        }
        Some(Self { sequences, backends, plugin_dir, only_undos, common })
    }

    /// Divides the sequences evenly among the back ends, and returns the seeds of each that gets any.
    fn shares(&self) -> Vec<(Backend, Vec<u64>)> {
        let share = |(position, backend): (u64, &Backend)| {
            // `own` only determines the count: every back end starts at the first seed.
            let own = (position..self.sequences).step_by(self.backends.len());
            (*backend, own.zip(self.common.first_seed..=u64::MAX).map(|(_, seed)| seed).collect::<Vec<_>>())
        };
        (0..).zip(&self.backends).map(share).filter(|(_, seeds)| !seeds.is_empty()).collect()
    }

    /// Plays the seeds of one back end, and returns the reports with faults.
    fn play(
        &self,
        servers: Servers<'_>,
        formwork: &Path,
        plugins: &Path,
        seeds: &[u64],
    ) -> Result<Vec<Report>, TaskError> {
        let campaign = Campaign {
            formwork,
            servers,
            plugins,
            without_law: self.common.without,
            only_undos: self.only_undos,
            jobs: self.common.jobs,
        };
        let failures = self.failures(campaign, seeds)?;
        if self.common.without.is_none() || failures.is_empty() {
            return Ok(failures);
        }
        // A sequence that also fails with the law says nothing about that law.
        println!("playing the failed sequences again with every law");
        let seeds: Vec<u64> = failures.iter().map(|report| report.seed).collect();
        match self.failures(Campaign { without_law: None, ..campaign }, &seeds)?.first() {
            Some(report) => {
                Err(failed(format!("a sequence fails with every law too: {}", report.reproduction())))
            }
            None => Ok(failures),
        }
    }

    /// Runs a campaign, prints a line for each sequence, and returns the reports with faults.
    fn failures(&self, campaign: Campaign<'_>, seeds: &[u64]) -> Result<Vec<Report>, TaskError> {
        let started = Instant::now();
        let failures = Mutex::new(Vec::new());
        let total = Mutex::new(RestoreCounts::default());
        let each = |report: Report| {
            let Report { backend, seed, commands, refusals, kills, restores, .. } = report;
            *total.lock().unwrap_or_else(PoisonError::into_inner) += restores;
            let passed = report.faults.is_empty();
            if self.common.show || !passed {
                println!("{report}\n");
            }
            let trials =
                if report.trials.is_empty() { String::new() } else { format!(", trials {}", report.trials) };
            println!(
                "{} {seed}: {} with {commands} commands, {refusals} refusals, {kills} kills and {} restores, at {:.0?}{trials}",
                backend.name(),
                if passed { "passed" } else { "FAILED" },
                restores.all,
                started.elapsed()
            );
            failures.lock().unwrap_or_else(PoisonError::into_inner).extend((!passed).then_some(report));
            if passed || self.common.keep_going { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        campaign.run(seeds, &each).map_err(failed)?;
        let total = total.into_inner().unwrap_or_else(PoisonError::into_inner);
        println!("{}: {total}", campaign.servers.backend().name());
        Ok(failures.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Starts a back end's two servers for the duration of `play`.
fn with_servers<T>(
    backend: Backend,
    play: &dyn Fn(Servers<'_>) -> Result<T, TaskError>,
) -> Result<T, TaskError> {
    match backend {
        Backend::Local => play(Servers::Local),
        Backend::Postgres => {
            let servers = [TestPostgres::start().map_err(failed)?, TestPostgres::start().map_err(failed)?];
            play(Servers::Postgres(servers.each_ref().map(TestPostgres::directory)))
        }
        Backend::Kubernetes => play(Servers::Kubernetes([&Cluster::start(34)?, &Cluster::start(30)?])),
        Backend::Aws => play(Servers::Aws([&Moto::throttled()?, &Moto::throttled()?])),
    }
}

fn failed(reason: impl Into<formwork_edits::Error>) -> TaskError {
    TaskError::Failed { command: "edits".to_owned(), stderr: reason.into().to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shares(line: &str) -> Option<Vec<(Backend, Vec<u64>)>> {
        Some(Options::parse(&line.split_whitespace().collect::<Vec<_>>())?.shares())
    }

    #[test]
    fn the_back_ends_share_the_sequences() {
        assert_eq!(shares("").unwrap().iter().map(|(_, seeds)| seeds.len()).collect::<Vec<_>>(), [50; 4]);
        assert_eq!(
            shares("--backend aws --backend local --seed 7 --sequences 3").unwrap(),
            [(Backend::Aws, vec![7, 8]), (Backend::Local, vec![7])]
        );
        assert_eq!(shares("--without one-owner --sequences 1").unwrap(), [(Backend::Local, vec![1])]);
    }

    #[test]
    fn unknown_names_and_missing_values_are_rejected() {
        for line in ["--backend azure", "--without gravity", "--seed", "--jobs many", "--shrink"] {
            assert_eq!(shares(line), None, "{line}");
        }
    }
}
