//! The non-interference test, which checks with random requests that a server's tenants are isolated from each other;
//! see [`formwork_tenants`].

use crate::TaskError;
use crate::campaign_options::CampaignOptions;
use formwork_rig::TestPostgres;
use formwork_tenants::{Campaign, Report, Tally};
use std::ops::ControlFlow;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// A run of this many seeds must use every route. A tenth of them must have many requests that succeed and many that are refused.
const FULL_RUN: u64 = 1000;

#[derive(Debug, PartialEq, Eq)]
struct Options<'a> {
    seeds: u64,
    common: CampaignOptions<'a>,
}

/// Plays the seeds. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments).ok_or(TaskError::Usage)?;
    let formwork = options.common.formwork()?;
    let postgres = TestPostgres::start().map_err(failed)?;
    let campaign = Campaign {
        formwork: &formwork,
        postgres: &postgres.directory().join(".s.PGSQL.5432"),
        without_law: options.common.without,
        jobs: options.common.jobs,
    };
    let seeds: Vec<u64> =
        (options.common.first_seed..=u64::MAX).zip(0..options.seeds).map(|(seed, _)| seed).collect();
    let (failures, tally) = options.play(campaign, &seeds)?;
    let reproductions: Vec<String> = failures.iter().map(Report::reproduction).collect();
    // A law is one of Formwork's safety checks. With one switched off, a failure is the expected result.
    match (campaign.without_law, failures.len()) {
        (None, 0)
            if options.seeds >= FULL_RUN / 10 && !tally.is_balanced()
                || options.seeds >= FULL_RUN && !tally.unused_routes().is_empty() =>
        {
            Err(failed(format!("the seeds cover too little: {tally}; unused: {:?}", tally.unused_routes())))
        }
        (None, 0) => {
            println!("all {} seeds pass: {tally}", options.seeds);
            Ok(())
        }
        (None, count) => Err(failed(format!("{count} seed(s) found a fault:\n{}", reproductions.join("\n")))),
        (Some(law), 0) => Err(failed(format!("no seed fails without the law `{law}`"))),
        (Some(law), count) => {
            // A seed that also fails with the law says nothing about that law.
            println!("playing the failed seeds again with every law");
            let seeds: Vec<u64> = failures.iter().map(|report| report.seed).collect();
            if let Some(report) = options.play(Campaign { without_law: None, ..campaign }, &seeds)?.0.first()
            {
                return Err(failed(format!("a seed fails with every law too: {}", report.reproduction())));
            }
            println!("the law `{law}` is needed by {count} seed(s): {} --without {law}", reproductions[0]);
            Ok(())
        }
    }
}

impl<'a> Options<'a> {
    fn parse(arguments: &[&'a str]) -> Option<Self> {
        let mut seeds = FULL_RUN;
        let common = CampaignOptions::parse(arguments, &["effects"], |flag, value| {
            if flag != "--seeds" {
                return None;
            }
            seeds = value.parse().ok()?;
            Some(())
        })?;
        Some(Self { seeds, common })
    }

    /// Runs the seeds, and returns the reports with faults and the request counts of all.
    fn play(&self, campaign: Campaign<'_>, seeds: &[u64]) -> Result<(Vec<Report>, Tally), TaskError> {
        let started = Instant::now();
        let results = Mutex::new((Vec::new(), Tally::default()));
        let each = |report: Report| {
            let passed = report.fault.is_none();
            if self.common.show || !passed {
                println!("{report}\n");
            } else if report.seed.is_multiple_of(100) {
                println!("seed {} passed, at {:.0?}", report.seed, started.elapsed());
            }
            let mut results = results.lock().unwrap_or_else(PoisonError::into_inner);
            results.1.add(&report.tally);
            results.0.extend((!passed).then_some(report));
            if passed || self.common.keep_going { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        campaign.run(seeds, &each).map_err(failed)?;
        Ok(results.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

fn failed(reason: impl Into<formwork_tenants::Error>) -> TaskError {
    TaskError::Failed { command: "tenants".to_owned(), stderr: reason.into().to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<Options<'_>> {
        Options::parse(&line.split_whitespace().collect::<Vec<_>>())
    }

    #[test]
    fn options_are_read_and_unknown_ones_rejected() {
        let options = parse("--seed 7 --seeds 3 --without effects").unwrap();
        assert_eq!(
            (options.common.first_seed, options.seeds, options.common.without),
            (7, 3, Some("effects"))
        );
        for line in ["--without place", "--without", "--seeds many", "--shrink"] {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
