//! The same random edits with Formwork and with OpenTofu; see [`formwork_edits::versus`].

use crate::TaskError;
use crate::campaign_options::CampaignOptions;
use formwork_edits::versus::{Comparison, Provider, Report};
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// Plays the sequences. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut sequences = 200;
    let mut plugin_dir = None;
    let mut servers = None;
    let options = CampaignOptions::parse(arguments, &[], |flag, value| {
        match flag {
            "--sequences" => sequences = value.parse().ok()?,
            "--plugin-dir" => plugin_dir = Some(value),
            "--servers" => servers = Some(providers_named(value)?),
            _ => return None,
        }
        Some(())
    });
    let options = options.ok_or(TaskError::Usage)?;
    let formwork = options.formwork()?;
    let scratch = tempfile::tempdir().map_err(failed)?;
    let plugins = plugin_dir.map_or_else(|| scratch.path().join("plugins"), PathBuf::from);
    let plugins = std::path::absolute(plugins).map_err(failed)?;

    let started = Instant::now();
    let reproductions = Mutex::new(Vec::new());
    // The workers call this after each sequence. A failure stops the run, unless `--keep-going` is set.
    let each = |report: Report| {
        let Report { seed, compared, values, arguments, refusals, .. } = report;
        let passed = report.faults.is_empty();
        if options.show || !passed {
            println!("{report}\n");
        }
        let verdict = if passed { "passed" } else { "FAILED" };
        println!(
            "{seed}: {verdict} with {compared} compared applies, {values} planned values ({arguments} of data sources) \
             and {refusals} refusals, at {:.0?}",
            started.elapsed()
        );
        if !passed {
            reproductions.lock().unwrap_or_else(PoisonError::into_inner).push(report.reproduction());
        }
        if passed || options.keep_going { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let seeds: Vec<u64> = (options.first_seed..=u64::MAX).take(sequences).collect();
    let comparison = Comparison { formwork: &formwork, plugins: &plugins, jobs: options.jobs };
    let played = match servers {
        Some(providers) => comparison.run_on_servers(&providers, &seeds, &each),
        None => comparison.run(&seeds, &each),
    };
    played.map_err(failed)?;

    let reproductions = reproductions.into_inner().unwrap_or_else(PoisonError::into_inner);
    if !reproductions.is_empty() {
        return Err(failed(format!(
            "{} sequence(s) found a fault:\n{}",
            reproductions.len(),
            reproductions.join("\n")
        )));
    }
    println!("all {sequences} sequences pass");
    Ok(())
}

fn providers_named(name: &str) -> Option<Vec<Provider>> {
    if name == "all" {
        return Some(Provider::ALL.into());
    }
    Provider::ALL.into_iter().find(|provider| provider.name() == name).map(|provider| vec![provider])
}

fn failed(reason: impl Into<formwork_edits::Error>) -> TaskError {
    TaskError::Failed { command: "versus".to_owned(), stderr: reason.into().to_string() }
}
