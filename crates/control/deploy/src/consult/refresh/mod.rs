//! Decides which objects a plan reads, if not all of them.
//!
//! Planning starts from the stored state, and trusts each row that gives no reason for doubt. It then reads what the
//! plan would change, and plans again until it needs nothing more (`needs.rs`).
//!
//! The read of a root module is a plan of its code. It is postponed until the planner has asked about the root, whose one
//! run then answers both.
//!
//! **Architecture invariant:** an object that is not read has no observation. Its stored state therefore cannot
//! be mistaken for a fresh read.

mod needs;
pub mod needs_refresh;
pub mod read_log;

use crate::consult::{ProviderPlanCache, ProviderPlanner};
use crate::locate::displacement::Displacements;
use crate::locate::places::Places;
use crate::observe::drift::known_drift::KnownDrift;
use crate::shared::request::Refresh;
use crate::shared::targets::visible_target;
use formwork_core_model::{
    Catalog as _, Certainty, Label, Object, Row, RowId, RowStatus, StackId, group, is_target_stack,
};
use formwork_engine::Requester;
use formwork_services::error::ControlError;
use needs_refresh::RowsToRefresh;
use read_log::{PlanningBasis, ReadLog};
use std::collections::{BTreeMap, BTreeSet};

/// The reads that one planning has put off.
#[derive(Debug, Default)]
pub struct DeferredReads {
    pub mode: Refresh,
    /// The resources that are read in any case, such as those whose drift the request overwrites by name.
    pub forced: BTreeSet<(StackId, Label)>,
    /// Whether the request overwrites all drift. The objects in which the last sync found some are then read too.
    pub forces_all: bool,
    /// The rows that [`Refresh::All`] would have read by now.
    pub(crate) rows: BTreeSet<RowId>,
    pub(crate) logs: BTreeMap<StackId, ReadLog>,
    /// The roots that are yet to be read; `None` if none is postponed.
    postponed: Option<BTreeSet<RowId>>,
}

impl ProviderPlanCache {
    /// Reads root modules with their declared code, after their questions.
    pub fn postpone_roots(&mut self) {
        Requester::current().begin_planning();
        self.deferred.postponed = Some(BTreeSet::new());
    }

    /// Postpones the read of a row, if it is a root's. Returns whether it has.
    pub fn postpone(&mut self, row: &Row) -> bool {
        let is_root = |object: &&Object| group::is_root(&object.type_name, &object.sent);
        let (Some(postponed), Some(object)) =
            (&mut self.deferred.postponed, row.current.as_ref().filter(is_root))
        else {
            return false;
        };
        self.fresh.remove(object);
        postponed.insert(row.id.clone());
        true
    }

    /// The roots to read once no question is open. After a plugin's rejection, a read would only fail in the same way.
    pub(crate) fn postponed_reads(&self, is_rejected: bool) -> Option<BTreeSet<RowId>> {
        let mut answers = self.opinions.answers.values();
        if is_rejected && answers.any(|opinion| !opinion.problems.is_empty() || opinion.failure.is_some()) {
            return None;
        }
        self.deferred.postponed.clone().filter(|rows| !rows.is_empty())
    }

    /// Whether a later round may still read an object.
    pub fn may_read_more(&self) -> bool {
        self.deferred.mode == Refresh::Changed && !self.deferred.rows.is_empty()
    }

    /// Stops trusting the `wanted` rows, and returns those of them that are to be read.
    pub fn take_deferred(&mut self, wanted: &BTreeSet<RowId>, rows: &[Row]) -> Vec<Row> {
        for row in wanted {
            self.opinions.trusted.remove(row);
        }
        let mut to_read = Vec::new();
        if let Some(postponed) = &mut self.deferred.postponed {
            let is_due = |row: &&Row| wanted.contains(&row.id) && postponed.contains(&row.id);
            to_read.extend(rows.iter().filter(is_due).cloned());
            postponed.retain(|row| !wanted.contains(row));
        }
        if self.deferred.mode == Refresh::Changed {
            for row in rows {
                if wanted.contains(&row.id) && self.deferred.rows.remove(&row.id) {
                    to_read.push(row.clone());
                }
            }
        }
        to_read
    }
}

impl ProviderPlanner {
    /// Returns the `candidates` that are read before planning, and defers the others. `rows` are all that are loaded.
    ///
    /// # Errors
    /// The store fails.
    pub async fn defer_reads(
        &self,
        candidates: Vec<&Row>,
        rows: &[Row],
        places: &Places,
        provider_plan_cache: &mut ProviderPlanCache,
    ) -> Result<Vec<Row>, ControlError> {
        let mut to_read = self.defer_by_mode(candidates, rows, places, provider_plan_cache).await?;
        to_read.retain(|row| !provider_plan_cache.postpone(row));
        Ok(to_read)
    }

    /// Returns the `candidates` that `--refresh` does not skip.
    async fn defer_by_mode(
        &self,
        candidates: Vec<&Row>,
        rows: &[Row],
        places: &Places,
        provider_plan_cache: &mut ProviderPlanCache,
    ) -> Result<Vec<Row>, ControlError> {
        let ProviderPlanCache { deferred, opinions, .. } = provider_plan_cache;
        if deferred.mode == Refresh::All {
            return Ok(candidates.into_iter().cloned().collect());
        }
        deferred.rows.clear();
        opinions.trusted.clear();
        let targets: Vec<&Row> = rows.iter().filter(|row| row.is_target()).collect();
        let displaced = self.displaced_rows(&targets).await?;
        let mut bases = BTreeMap::new();
        let mut known_drift = BTreeMap::new();
        let mut to_read = Vec::new();
        let mut needs_refresh = BTreeSet::new();
        for row in candidates {
            let Some(object) = &row.current else { continue };
            // No provider is called for these, so they do not count as skipped.
            if row.is_target() || !self.locator.can_be_read(row) {
                to_read.push(row.clone());
                continue;
            }
            if !deferred.logs.contains_key(&row.stack) {
                let reader = &*self.services.reader;
                deferred.logs.insert(row.stack.clone(), ReadLog::for_stack(reader, &row.stack).await?.0);
                needs_refresh.extend(RowsToRefresh::for_stack(reader, &row.stack).await?.0.rows);
            }
            if deferred.forces_all && !known_drift.contains_key(&row.stack) {
                known_drift.insert(&row.stack, KnownDrift::load(&*self.services.reader, &row.stack).await?);
            }
            // The request would overwrite drift that the last sync found, so the object must be read.
            let is_overwritten = known_drift
                .get(&row.stack)
                .is_some_and(|known| object.drifted_since.is_some() || known.gone_since(row).is_some());
            let target = object.target.name.as_str();
            let basis = bases.entry((&row.stack, &object.type_name, target)).or_insert_with(|| {
                let config =
                    read_log::stored_config(visible_target(targets.iter().copied(), &row.stack, target));
                PlanningBasis::from_target(&self.services.catalog, &object.type_name, target, &config)
            });
            let is_trusted = self.is_settled(row)
                && deferred.logs[&row.stack].is_up_to_date(&row.id, basis.as_ref())
                && !displaced.contains(&row.id)
                && !needs_refresh.contains(&row.id)
                && !is_overwritten
                && !places.is_unconfirmed(target)
                && !deferred.forced.contains(&(row.stack.clone(), row.label.clone()));
            if is_trusted {
                opinions.trusted.insert(row.id.clone());
            }
            if is_trusted || deferred.mode == Refresh::None {
                deferred.rows.insert(row.id.clone());
            } else {
                to_read.push(row.clone());
            }
        }
        Ok(to_read)
    }

    /// Whether a row's last write succeeded, and only an edit or drift can give it a change.
    fn is_settled(&self, row: &Row) -> bool {
        let Some(object) = &row.current else { return false };
        let has_failed = row.status == RowStatus::Failed || row.failure.is_some();
        let is_unfinished = row.intent.is_some() || !row.deposed.is_empty();
        let depends_on_outside =
            self.services.catalog.is_group(&object.type_name) && group::depends_on_outside(object);
        // The read of an unknown type reports it.
        object.certainty == Certainty::Certain
            && self.services.catalog.get(&object.type_name).is_some()
            && !has_failed
            && !is_unfinished
            && !depends_on_outside
    }

    /// The rows that a shared target may have left behind. An apply accepts the new place for them, and so must look
    /// there.
    async fn displaced_rows(&self, targets: &[&Row]) -> Result<BTreeSet<RowId>, ControlError> {
        let mut displaced = BTreeSet::new();
        for target in targets {
            if is_target_stack(&target.stack) {
                // The safety check reports a damaged record.
                let record = Displacements::for_target(&*self.services.reader, &target.id, true)
                    .await?
                    .unwrap_or_default();
                displaced.extend(record.entries.into_iter().flat_map(|entry| entry.rows));
            }
        }
        Ok(displaced)
    }
}
