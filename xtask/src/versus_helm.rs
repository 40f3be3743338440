//! The same upgrades, removals and edits of charts with Formwork and with Helm; see [`formwork_edits::versus_helm`].

use crate::{TaskError, cargo};
use formwork_edits::versus_helm::{Clusters, Comparison, Failure, MINOR, Report};
use formwork_rig::Cluster;
use std::path::Path;
use std::time::Instant;

struct Options<'a> {
    charts: Vec<&'a str>,
    edits: usize,
    /// The number of failed upgrades of each chart.
    failures: usize,
    seed: u64,
    helm_version: u8,
    bin: Option<&'a str>,
}

impl<'a> Options<'a> {
    fn parse(arguments: &[&'a str]) -> Option<Self> {
        let mut options = Self {
            charts: Vec::new(),
            edits: 20,
            failures: Failure::ALL.len(),
            seed: 1,
            helm_version: 3,
            bin: None,
        };
        let mut words = arguments.iter().copied();
        while let Some(word) = words.next() {
            match word {
                "--edits" => options.edits = words.next()?.parse().ok()?,
                "--failures" => options.failures = words.next()?.parse().ok()?,
                "--seed" => options.seed = words.next()?.parse().ok()?,
                "--helm" => options.helm_version = words.next()?.parse().ok()?,
                "--bin" => options.bin = Some(words.next()?),
                _ if word.starts_with('-') => return None,
                _ => options.charts.push(word),
            }
        }
        if options.charts.is_empty() { None } else { Some(options) }
    }
}

/// Compares the tools on each chart, also after a fault. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments).ok_or(TaskError::Usage)?;
    let Options { edits, failures, seed, helm_version, .. } = options;
    let formwork = cargo::formwork(options.bin, cargo::FAST)?;
    // Each tool has a cluster of its own, which all charts share.
    let helms = Cluster::start(MINOR)?;
    let formworks = Cluster::start(MINOR)?;
    let started = Instant::now();
    let log = |line: &str| println!("{:>5} s  {line}", started.elapsed().as_secs());
    let mut total = Report { chart: "all charts".to_owned(), ..Report::default() };
    let mut reproductions = Vec::new();
    for chart in options.charts {
        // The first kind depends on the name, so that a few failures of each of many charts cover all kinds.
        let first = Path::new(chart).file_name().unwrap_or_default().len();
        let kinds: Vec<Failure> = Failure::ALL.into_iter().cycle().skip(first).take(failures).collect();
        let clusters = Clusters::Own { helm: &helms, formwork: &formworks };
        let comparison = Comparison {
            formwork: &formwork,
            clusters,
            helm_version,
            seed,
            edits,
            failures: &kinds,
            log: &log,
        };
        let report = comparison.run(Path::new(chart));
        println!("{report}\n");
        if !report.faults.is_empty() {
            reproductions.push(format!(
                "cargo xtask sweep versus-helm {chart} --helm {helm_version} --seed {seed} \
                 --edits {edits} --failures {failures}"
            ));
        }
        total.add(report);
    }
    println!("{}", total.summary());
    if reproductions.is_empty() {
        return Ok(());
    }
    let stderr = format!("{} chart(s) found a fault:\n{}", reproductions.len(), reproductions.join("\n"));
    Err(TaskError::Failed { command: "versus-helm".to_owned(), stderr })
}
