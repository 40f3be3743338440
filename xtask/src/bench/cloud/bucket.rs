//! Both tools with their states in a distant bucket.
//!
//! Goals, as times as fast as OpenTofu's defaults: 8 for the plan, and 4 for the create.

use super::site::{Measurement, Site, Work};
use super::{Bench, ratio, time};
use crate::TaskError;
use formwork_rig::{Front, Minio};
use std::fmt::Write as _;
use std::time::Duration;

const DISTANCE: Duration = Duration::from_millis(30);
const WORK: [Work; 3] = [Work::Create, Work::Plan, Work::Change];

/// Measures each piece of work once with each tool, and returns the table.
pub(super) fn measure(bench: &Bench<'_>) -> Result<String, TaskError> {
    let minio = Minio::start()?;
    let front = Front::start(minio.port(), DISTANCE)
        .map_err(|source| TaskError::Run { command: "the relay to the bucket".to_owned(), source })?;
    let mut our_site = Site::of_formwork_in_bucket(bench.binary, bench.count, front.port())?;
    let mut their_site = Site::of_tofu_in_bucket(bench.count, front.port())?;
    let run = |site: &mut Site, work| -> Result<(Measurement, usize, usize), TaskError> {
        front.take_requests();
        let measurement = site.run(work, bench.speed)?;
        let (requests, serial) = front.take_requests();
        Ok((measurement, requests.len(), serial))
    };
    let mut table = format!(
        "| {}, bucket at {} ms | `formwork` | `tofu` | times as fast | requests to the bucket | serial ones |\n\
         |---|---|---|---|---|---|\n",
        bench.conditions(bench.speed),
        DISTANCE.as_millis()
    );
    for work in WORK {
        let (ours, our_requests, our_serial) = run(&mut our_site, work)?;
        let (theirs, their_requests, their_serial) = run(&mut their_site, work)?;
        let _ = writeln!(
            table,
            "| {} | {} | {} | {:.2} | {our_requests} / {their_requests} | {our_serial} / {their_serial} |",
            work.title(),
            time(ours),
            time(theirs),
            ratio(ours, theirs)
        );
    }
    Ok(table)
}
