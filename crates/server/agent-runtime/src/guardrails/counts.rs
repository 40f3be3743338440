//! The values of `runtime.activity.*` and `runtime.run.tool_calls`: how many tool calls agents and runs have made.
//!
//! A call is counted before it is judged, and taken back if it does not run. Calls at the same time, in any process,
//! therefore never see the same count.

use crate::tools::Scope;
use crate::{Result, Tx};
use formwork_model::{ProjectId, Timestamp};
use formwork_store_core::{Link, NewObject, ObjectChange, Record};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MINUTE: i64 = 60_000;
const QUARTER: i64 = 15 * MINUTE;

/// The calls before this one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) last_hour: u64,
    pub(super) last_day: u64,
    /// `None` outside an orchestration run.
    pub(super) of_run: Option<u64>,
}

/// Calls in all, and by the number of their minute and their quarter of an hour.
#[derive(Default, Serialize, Deserialize)]
struct Tally {
    total: u64,
    minutes: BTreeMap<i64, u64>,
    quarters: BTreeMap<i64, u64>,
}

impl Record for Tally {
    const TYPE: &'static str = "tool_call_count";
}

impl Tally {
    /// Drops the minute buckets older than an hour, and the quarter-hour buckets older than a day, as seen from `at`.
    fn forget_before(&mut self, at: Timestamp) {
        self.minutes.retain(|minute, _| *minute >= at.0 / MINUTE - 60);
        self.quarters.retain(|quarter, _| *quarter >= at.0 / QUARTER - 96);
    }

    fn add(&mut self, at: Timestamp, calls: i64) {
        let minute = self.minutes.entry(at.0 / MINUTE).or_default();
        for count in [&mut self.total, minute, self.quarters.entry(at.0 / QUARTER).or_default()] {
            *count = count.saturating_add_signed(calls);
        }
    }
}

/// Adds `calls` to the counts of the project and of the run, and returns the counts from before.
///
/// Pass `1` to count a call, `-1` to take it back, and `0` to read the counts.
pub(super) async fn add(scope: &Scope<'_>, at: Timestamp, calls: i64) -> Result<Counts> {
    let project = scope.project.clone();
    let run = scope.caller.lineage.orchestration_run_id.clone();
    let added = scope.runtime.write(move |tx| {
        let counts = change(tx, &project, None, at, calls)?;
        let of_run = run.map(|run| change(tx, &project, Some(run), at, calls)).transpose()?;
        Ok(Counts { of_run: of_run.and_then(|counts| counts.of_run), ..counts })
    });
    added.await
}

/// Adds `calls` to one stored tally, the run's if given and else the project's, and returns its counts from before.
fn change(
    tx: &mut Tx<'_>,
    project: &ProjectId,
    run: Option<String>,
    at: Timestamp,
    calls: i64,
) -> Result<Counts> {
    let id = format!("{}.tool_calls", run.as_deref().unwrap_or(project.as_str()));
    let (tally, original) = Tally::load_in(tx.raw, &id)?.map(|stored| (stored.doc, stored.original)).unzip();
    let mut tally = tally.unwrap_or_default();
    tally.forget_before(at);
    let last_hour = tally.minutes.values().sum();
    let last_day = tally.quarters.values().sum();
    let before = Counts { last_hour, last_day, of_run: Some(tally.total) };
    if calls == 0 {
        return Ok(before);
    }
    tally.add(at, calls);
    // A run's count is deleted with the run.
    let links = run.map(|to| Link { field: "orchestration_run_id".to_owned(), to }).into_iter().collect();
    match original {
        Some(original) => tx.raw.update(ObjectChange { links, ..tally.change(&original) })?,
        None => tx.raw.insert(NewObject { links, ..tally.new_object(&id, Some(project)) })?,
    };
    Ok(before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_counts_for_its_whole_window_and_then_no_longer() {
        let mut tally = Tally::default();
        tally.add(Timestamp(MINUTE - 1), 1);
        for (minutes, expected) in [(60, (1, 1)), (61, (0, 1)), (1454, (0, 1)), (1455, (0, 0))] {
            tally.forget_before(Timestamp(minutes * MINUTE));
            assert_eq!((tally.minutes.len(), tally.quarters.len()), expected, "{minutes}");
        }
    }
}
