//! Plans, journals and events in SQL, stored so that unchanged resources take almost no space.
//!
//! A run of entries or events about unchanged resources is one record, under the number of the last of them. Its text
//! is in chunks that all operations share. So is the text of a plan that leaves some resources unchanged.

use super::blobs::{Sharing, is_packed};
use super::{SqlTables, decode, encode, params};
use formwork_core_model::{Action, Entry, Event, EventAction, JournalEntry, OperationId, Outcome, Plan};
use formwork_store_core::backend::StoreResult;
use serde::de::DeserializeOwned;

/// The fewest entries or events that are stored as a run.
const SHORTEST_RUN: usize = 16;

/// The average length of a run of events. A reader of one page unpacks the whole run that the page is in.
const EVENT_RUN: u32 = 512;

/// Whether an entry only says that a step had nothing to do.
fn is_quiet(entry: &JournalEntry) -> bool {
    matches!(entry.entry, Entry::Settled { outcome: Outcome::NoOp, .. })
}

/// Whether two consecutive events belong to one run. Where a run ends depends on the resource and not on a count, so
/// that it ends there in the next operation too.
fn same_run(first: &Event, second: &Event) -> bool {
    let is_quiet = |event: &Event| event.action == EventAction::NoOp && event.sequence == 0;
    let ends = |event: &Event| {
        let row = event.subject.as_ref().map(|subject| subject.row.as_str());
        row.is_none_or(|row| crc32fast::hash(row.as_bytes()).is_multiple_of(EVENT_RUN))
    };
    is_quiet(first) && is_quiet(second) && first.operation == second.operation && !ends(first)
}

impl SqlTables<'_> {
    pub(super) fn insert_plan(&mut self, id: &str, plan: &Plan) -> StoreResult<()> {
        let repeats = plan.steps.iter().any(|step| step.action == Action::NoOp);
        let body = self.pack("plan", id, plan, if repeats { Sharing::Whole(id) } else { Sharing::Values })?;
        self.execute("INSERT INTO plans (operation, body) VALUES ($1, $2)", params![id, &body])
    }

    /// Reads a plan. Strings of more than `longest` bytes may be empty in it.
    pub(super) fn read_plan(&mut self, id: &str, longest: usize) -> StoreResult<Option<Plan>> {
        let sql = "SELECT body FROM plans WHERE operation = $1";
        let body = self.one(sql, params![id], |row| Ok(row.text(0)?.to_owned()))?;
        let text = match body {
            Some(body) if is_packed(&body) => Some(self.expand_up_to("plan", id, &body, longest)?),
            plain => plain,
        };
        text.map(|text| decode("plan", id, &text)).transpose()
    }

    /// Appends journal entries. A long run of entries about unchanged resources becomes one record.
    pub(super) fn insert_entries(&mut self, entries: &[JournalEntry]) -> StoreResult<()> {
        const INSERT: &str = "INSERT INTO journal (operation, sequence, body) VALUES ($1, $2, $3)";
        for run in entries.chunk_by(|first, second| is_quiet(first) && is_quiet(second)) {
            if run.len() >= SHORTEST_RUN
                && let Some(last) = run.last()
            {
                let id = last.operation.as_str();
                let body = self.pack("journal of", id, run, Sharing::Whole(id))?;
                self.execute(INSERT, params![id, last.sequence, &body])?;
                continue;
            }
            for entry in run {
                let id = entry.operation.as_str();
                let body = self.pack("journal of", id, entry, Sharing::Values)?;
                self.execute(INSERT, params![id, entry.sequence, &body])?;
            }
        }
        Ok(())
    }

    pub(super) fn read_journal(&mut self, id: &str) -> StoreResult<Vec<JournalEntry>> {
        let sql = "SELECT body FROM journal WHERE operation = $1 ORDER BY sequence";
        let mut entries = Vec::new();
        let bodies = self.all(sql, params![id], |row| Ok(row.text(0)?.to_owned()))?;
        self.expect_blobs(bodies.iter().map(String::as_str), usize::MAX);
        for body in bodies {
            entries.extend(self.unpack_run("journal of", id, &body)?);
        }
        Ok(entries)
    }

    /// Stores events under the next numbers.
    pub(super) fn insert_events(&mut self, events: &[Event]) -> StoreResult<()> {
        for run in events.chunk_by(same_run) {
            if run.len() >= SHORTEST_RUN {
                let id = run[0].operation.as_str();
                let body = self.pack("event of", id, run, Sharing::Whole(id))?;
                self.insert_event_record(id, &body, run.len())?;
                continue;
            }
            for event in run {
                let id = event.operation.as_str();
                // The number is a column; in the body it is always 0.
                let body = match event.sequence {
                    0 => encode("event of", id, event)?,
                    _ => encode("event of", id, &Event { sequence: 0, ..event.clone() })?,
                };
                self.insert_event_record(id, &body, 1)?;
            }
        }
        Ok(())
    }

    /// Stores one record that holds `count` events under the number of the last of them.
    fn insert_event_record(&mut self, operation: &str, body: &str, count: usize) -> StoreResult<()> {
        // Writers take turns, so a number is visible only when all lower ones are: a cursor that
        // passed it has missed nothing. And none is given out while this job runs but by it.
        let before = match self.last_event {
            Some(last) => last,
            None => self.newest_event()?,
        };
        let sequence = before + count as u64;
        self.execute(
            "INSERT INTO events (operation, body, sequence) VALUES ($1, $2, $3)",
            params![operation, body, sequence],
        )?;
        self.last_event = Some(sequence);
        Ok(())
    }

    /// Up to `limit` events of an operation that are numbered above `after`, in order.
    pub(super) fn read_events(
        &mut self,
        operation: &OperationId,
        after: u64,
        limit: usize,
    ) -> StoreResult<Vec<Event>> {
        let id = operation.as_str();
        let records = self.all(
            "SELECT sequence, body FROM events WHERE operation = $1 AND sequence > $2 \
             ORDER BY sequence LIMIT $3",
            params![id, after, limit],
            |row| Ok((row.number(0)?, row.text(1)?.to_owned())),
        )?;
        self.expect_blobs(records.iter().map(|(_, body)| body.as_str()), usize::MAX);
        let mut events = Vec::new();
        for (last, body) in records {
            let wanted = limit - events.len();
            if wanted == 0 {
                break;
            }
            let run = numbered(self.unpack_run::<Event>("event of", id, &body)?, last);
            let unread = run.filter(|(sequence, _)| *sequence > after).take(wanted);
            events.extend(unread.map(|(sequence, event)| Event { sequence, ..event }));
        }
        Ok(events)
    }

    /// The entries or events of one record: a run, or a single one.
    pub(super) fn unpack_run<T: DeserializeOwned>(
        &mut self,
        kind: &str,
        id: &str,
        body: &str,
    ) -> StoreResult<Vec<T>> {
        if !is_packed(body) {
            return Ok(vec![decode(kind, id, body)?]);
        }
        let text = self.expand(kind, id, body)?;
        if text.starts_with('[') { decode(kind, id, &text) } else { Ok(vec![decode(kind, id, &text)?]) }
    }
}

/// The members of a run with their numbers, given that of the last.
pub(super) fn numbered<T>(run: Vec<T>, last: u64) -> impl Iterator<Item = (u64, T)> {
    ((last + 1).saturating_sub(run.len() as u64)..).zip(run)
}
