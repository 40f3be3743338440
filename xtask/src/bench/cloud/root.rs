//! Measures a Terraform root that runs as it is, after an edit. The goal is at most 1.15 times OpenTofu's time.

use super::service::Speed;
use super::site::{Site, Work};
use super::{RUNS, ratio, time};
use crate::TaskError;
use std::fmt::Write as _;
use std::path::Path;

const COUNT: usize = 200;

/// Creates the root's parameters with each tool, and reports the medians of its commands.
pub(super) fn measure(binary: &Path, speed: Speed) -> Result<String, TaskError> {
    let mut sites = [Site::of_root(binary, COUNT)?, Site::of_tofu(None, COUNT)?];
    for site in &mut sites {
        site.run(Work::Create, Speed::default())?;
    }
    let mut table = format!(
        "| A root with {COUNT} parameters, {} ms | `formwork` | `tofu` | times as long | requests |\n|---|---|---|---|---|\n",
        speed.latency.as_millis()
    );
    for work in [Work::PlanChange, Work::Change] {
        // The tools take turns, so that a busy machine slows both.
        let mut runs = [Vec::new(), Vec::new()];
        for _ in 0..RUNS {
            for (site, own) in sites.iter_mut().zip(&mut runs) {
                own.push(site.run(work, speed)?);
            }
        }
        let [ours, theirs] = runs.map(|mut own| {
            own.sort_by_key(|measurement| measurement.took);
            own[RUNS / 2]
        });
        let _ = writeln!(
            table,
            "| {} | {} | {} | {:.2} | {} / {} |",
            work.title(),
            time(ours),
            time(theirs),
            ratio(theirs, ours),
            ours.traffic.requests,
            theirs.traffic.requests
        );
    }
    Ok(table)
}
