//! Deletes old usage events, webhook deliveries and trigger firings.

use crate::sql::{SqlTables, params};
use crate::{ListQuery, StoredObject, UniqueKey};
use formwork_core_model::{ProjectId, Timestamp};
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, Stored};
use std::collections::BTreeSet;

/// How many records one transaction reads.
const BATCH: usize = 500;
/// The longest window over which a guardrail sums usage events.
const GUARDRAIL_WINDOW: u64 = 30 * 24 * 3_600_000;
/// For so long a signed request can be replayed, which its firing prevents.
const REPLAY_WINDOW: u64 = 10 * 60_000;

pub(super) const USAGE_EVENT: &str = "usage_event";
pub(super) const DELIVERY: &str = "webhook_delivery";
pub(super) const FIRING: &str = "trigger_firing";

impl SqlTables<'_> {
    /// Reads the next records of a type that were last changed before a time, from the number `after`. Returns the
    /// number to go on from, unless none is left, and the ids of those that nothing needs.
    pub(super) fn finished_records(
        &mut self,
        type_name: &str,
        before: Timestamp,
        after: u64,
    ) -> Stored<(Option<u64>, Vec<String>)> {
        let sql = "SELECT id, number FROM objects WHERE type = $1 AND updated_at < $2 AND number > $3 \
                   ORDER BY number LIMIT $4";
        let found: Vec<(String, u64)> = self.all(sql, params![type_name, before, after, BATCH], |row| {
            Ok((row.text(0)?.to_owned(), row.number(1)?))
        })?;
        let (next, now) = (found.last().map(|(_, number)| *number), self.now()?);
        let guarded = if type_name == USAGE_EVENT { self.guarded_by_usage()? } else { BTreeSet::new() };
        let mut finished = Vec::new();
        for (id, _) in found {
            let Some(record) = self.object(&id)? else { continue };
            let age = now.since(record.created_at);
            let is_needed = if type_name == USAGE_EVENT {
                let is_summed = record.project.as_ref().is_some_and(|project| guarded.contains(project));
                (is_summed && age <= GUARDRAIL_WINDOW) || self.is_of_open_run(&record)?
            } else {
                let (properties, key) =
                    (&record.doc["properties"], UniqueKey { key: "record".to_owned(), value: id });
                self.key_owner(None, "queue_entry", &key)?.is_some()
                    || matches!(properties["status"].as_str(), Some("pending" | "running"))
                    || (properties["source"] == "webhook" && age <= REPLAY_WINDOW)
            };
            finished.extend((!is_needed).then_some(record.id));
        }
        Ok((next, finished))
    }

    /// The projects with a guardrail that may read `runtime.usage`. Quotas and thresholds have totals of their own.
    fn guarded_by_usage(&mut self) -> Stored<BTreeSet<ProjectId>> {
        let (type_name, projects) = ("guardrail".to_owned(), Vec::new());
        let all = self
            .objects(&ListQuery { type_name, projects, linked: None, limit: usize::MAX, offset: 0 })?
            .items;
        let reads = |it: &StoredObject| {
            it.doc.get("sealed").is_some() || it.doc.to_string().contains("runtime.usage")
        };
        Ok(all.into_iter().filter(reads).filter_map(|guardrail| guardrail.project).collect())
    }

    fn is_of_open_run(&mut self, event: &StoredObject) -> Stored<bool> {
        let run = event.doc["orchestration_run_id"].as_str().map(|id| self.object(id)).transpose()?.flatten();
        Ok(run.is_some_and(|run| run.doc["system"]["completed_at"].is_null()))
    }
}
