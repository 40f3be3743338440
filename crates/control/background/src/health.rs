//! Target health: whether a target is reachable, and for how long it has not been.
//!
//! Syncs, discoveries and the reaper's probes supply the samples. A record belongs to one generation of the target's
//! row, so a change to the target resets it and a late sample is dropped. A target that stays unreachable is reaped.

use formwork_core_model::target::TargetView;
use formwork_core_model::{Generation, Json, ProjectId, Row, RowId, Timestamp};
use formwork_deploy::pipeline::Pipeline;
use formwork_engine::Reachability;
use formwork_services::error::ControlError;
use formwork_services::records::damaged::{reported, to_replace};
use formwork_services::services::Services;
use formwork_store_core::{
    DomainError, DomainTx, ObjectWrite, Reader, Record, Store, StoreError, StoredObject,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How long a target may be unreachable by default, in milliseconds.
const DEFAULT_OUTAGE_LIMIT: u64 = 86_400_000;
/// The longest gap between two samples that counts towards an outage, in milliseconds. During a longer one the target
/// was not being monitored.
const MAX_SAMPLE_GAP: u64 = 1_800_000;

/// The health of a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HealthState {
    /// It has not been sampled since it was declared or changed.
    #[default]
    Unknown,
    /// It responded when it was last sampled.
    Reachable,
    /// It did not respond when it was last sampled.
    Unreachable,
    /// It has been unreachable for long enough to be reaped.
    ReapPending,
    /// Its resources have been abandoned.
    Reaped,
}

impl HealthState {
    /// Its name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Reachable => "reachable",
            Self::Unreachable => "unreachable",
            Self::ReapPending => "reap-pending",
            Self::Reaped => "reaped",
        }
    }
}

/// The health of a target, with the times of its last response and its current outage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TargetHealth {
    /// The current state.
    pub state: HealthState,
    /// When it last responded.
    pub last_seen_at: Option<Timestamp>,
    /// When the current outage began.
    pub unreachable_since: Option<Timestamp>,
}

/// The samples of one generation of a target, folded.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Samples {
    generation: Generation,
    last_at: Timestamp,
    last_seen_at: Option<Timestamp>,
    outage: Option<Outage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Outage {
    since: Timestamp,
    /// The monitored part of the outage, in milliseconds.
    accrued: u64,
}

impl Samples {
    /// A single sample; `None` if reachability is unknown.
    fn one(generation: Generation, seen: Reachability, at: Timestamp) -> Option<Self> {
        let (last_seen_at, outage) = match seen {
            Reachability::Unknown => return None,
            Reachability::Reachable => (Some(at), None),
            Reachability::Unreachable => (None, Some(Outage { since: at, accrued: 0 })),
        };
        Some(Self { generation, last_at: at, last_seen_at, outage })
    }

    /// Folds in the next sample. A gap counts for at most half of `outage_limit`, so two unlucky calls never reap a
    /// target.
    fn and(self, next: Self, outage_limit: Option<u64>) -> Self {
        // Drop a sample that arrives late.
        if (next.generation, next.last_at) < (self.generation, self.last_at) {
            return self;
        }
        if next.generation != self.generation {
            return next;
        }
        let elapsed = next.last_at.since(self.last_at);
        let gap = if elapsed <= MAX_SAMPLE_GAP { elapsed } else { 0 };
        let gap = outage_limit.map_or(gap, |outage_limit| gap.min(outage_limit.div_ceil(2)));
        let longer = |outage: Outage| Outage { accrued: outage.accrued.saturating_add(gap), ..outage };
        Self {
            last_seen_at: next.last_seen_at.or(self.last_seen_at),
            outage: next.outage.map(|new| self.outage.map_or(new, longer)),
            ..next
        }
    }

    /// The health that the samples show. A target is due for reaping only if its last sample is recent.
    fn state(self, outage_limit: Option<u64>, now: Timestamp) -> HealthState {
        let Some(outage) = self.outage else { return HealthState::Reachable };
        let is_watched = now.since(self.last_at) <= MAX_SAMPLE_GAP;
        if is_watched && outage_limit.is_some_and(|outage_limit| outage.accrued >= outage_limit) {
            HealthState::ReapPending
        } else {
            HealthState::Unreachable
        }
    }
}

impl Record for Samples {
    const TYPE: &'static str = "forma_target_health";
    const REMEDY: &'static str = "replace it with `formwork sync`";
}

/// Whether a record has an outage or is damaged. Deleting either is safe, since it only delays a reaping.
fn may_have_outage(record: &StoredObject) -> bool {
    reported(Samples::from_document(&record.id, &record.doc)).is_none_or(|samples| samples.outage.is_some())
}

/// The setting of a target that lets it be reaped.
#[derive(Deserialize)]
#[serde(tag = "Kind", rename_all = "lowercase", rename_all_fields = "PascalCase")]
enum Reaping {
    After { max_unreachable_seconds: u64 },
}

/// How long a target may be unreachable before it is reaped, in milliseconds. `None` means forever, which is also the
/// result for an unrecognised setting.
fn outage_limit(target: &Row) -> Option<u64> {
    let Some(reaping) = TargetView::new(&target.current.as_ref()?.sent).reaping() else {
        return Some(DEFAULT_OUTAGE_LIMIT);
    };
    let Reaping::After { max_unreachable_seconds } = Reaping::deserialize(reaping.into_plain()?).ok()?;
    Some(max_unreachable_seconds.max(1).saturating_mul(1_000))
}

fn record_id(target: &RowId) -> String {
    format!("hlt_{target}")
}

/// The write that deletes a target's health record.
pub(crate) fn forgotten(target: &RowId) -> ObjectWrite {
    ObjectWrite::Delete { id: record_id(target) }
}

/// Forgets the outages of all targets, so that none is reaped for the time before a restore.
pub(crate) fn forget_outages(tx: &mut dyn DomainTx) -> Result<(), DomainError> {
    for record in tx.list(&Samples::query())?.items {
        if may_have_outage(&record) {
            tx.delete(&record.id)?;
        }
    }
    Ok(())
}

/// Whether a target was unreachable when it was last sampled, or its record is damaged.
pub(crate) async fn has_outage(reader: &dyn Reader, target: &RowId) -> Result<bool, StoreError> {
    Ok(reader.object(&record_id(target)).await?.as_ref().is_some_and(may_have_outage))
}

/// Records whether targets answer reads, and reports their health.
pub struct HealthMonitor {
    services: Arc<Services>,
    store: Arc<dyn Store>,
    pipeline: Arc<Pipeline>,
}

impl HealthMonitor {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, pipeline: &Arc<Pipeline>) -> Self {
        Self { services: services.clone(), store: store.clone(), pipeline: pipeline.clone() }
    }

    /// The health of a target.
    pub async fn of_target(&self, target: &Row) -> Result<TargetHealth, ControlError> {
        let samples =
            Samples::load(&*self.services.reader, &record_id(&target.id)).await?.map(|record| record.doc);
        let samples = samples.filter(|samples| samples.generation == target.generation || target.is_reaped());
        let state = samples.map(|samples| samples.state(outage_limit(target), self.services.clock.now()));
        Ok(TargetHealth {
            state: if target.is_reaped() { HealthState::Reaped } else { state.unwrap_or_default() },
            last_seen_at: samples.and_then(|samples| samples.last_seen_at),
            unreachable_since: samples.and_then(|samples| Some(samples.outage?.since)),
        })
    }

    /// Records a sample. `target` must be the row as it was when the calls were made.
    pub(crate) async fn sample(
        &self,
        project: &ProjectId,
        target: &Row,
        seen: Reachability,
    ) -> Result<(), ControlError> {
        let Some(sample) = Samples::one(target.generation, seen, self.services.clock.now()) else {
            return self.delete_if_damaged(target).await;
        };
        if seen == Reachability::Reachable {
            self.pipeline.locator.record_missing_scope(project, target).await?;
        }
        let id = record_id(&target.id);
        let project = project.clone();
        let outage_limit = outage_limit(target);
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            let (before, original) = to_replace::<Samples>(tx.get(&id)?);
            let after = before.map_or(sample, |before| before.and(sample, outage_limit));
            after.write(&id, Some(&project), original.as_ref()).apply(tx)?;
            Ok(Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }

    /// Deletes a target's health record if it is damaged. A sync must repair the record even without a new sample.
    async fn delete_if_damaged(&self, target: &Row) -> Result<(), ControlError> {
        if self.is_damaged(target).await? {
            let id = record_id(&target.id);
            let job = Box::new(move |tx: &mut dyn DomainTx| tx.delete(&id).map(|_| Json::Null));
            self.store.domain(None, None, job).await?;
        }
        Ok(())
    }

    /// Whether a target's record is damaged, which is logged.
    pub(crate) async fn is_damaged(&self, target: &Row) -> Result<bool, ControlError> {
        let record = self.services.reader.object(&record_id(&target.id)).await?;
        Ok(record.is_some_and(|record| reported(Samples::from_document(&record.id, &record.doc)).is_none()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Reachability::{Reachable as Up, Unreachable as Down};

    /// The state after samples of (generation, minute, outcome), with a patience of twenty minutes.
    fn state(samples: &[(u64, i64, Reachability)], minute: i64) -> HealthState {
        let outage_limit = Some(1_200_000);
        let at = |minute| Timestamp(minute * 60_000);
        let samples =
            samples.iter().filter_map(|(of, minute, seen)| Samples::one(Generation(*of), *seen, at(*minute)));
        samples
            .reduce(|all, next| all.and(next, outage_limit))
            .expect("a sample")
            .state(outage_limit, at(minute))
    }

    #[test]
    fn a_target_is_due_once_it_was_watched_failing_for_long_enough() {
        assert_eq!(state(&[(1, 0, Down), (1, 10, Down), (1, 19, Down)], 25), HealthState::Unreachable);
        assert_eq!(state(&[(1, 0, Down), (1, 10, Down), (1, 20, Down)], 20), HealthState::ReapPending);
    }

    #[test]
    fn an_answer_or_a_change_of_the_target_starts_afresh() {
        assert_eq!(
            state(&[(1, 0, Down), (1, 10, Down), (1, 11, Up), (1, 21, Down)], 21),
            HealthState::Unreachable
        );
        assert_eq!(state(&[(1, 0, Down), (1, 10, Down), (2, 20, Down)], 20), HealthState::Unreachable);
    }

    #[test]
    fn time_in_which_nobody_watched_does_not_count() {
        assert_eq!(state(&[(1, 0, Down), (1, 25, Down)], 25), HealthState::Unreachable);
        assert_eq!(state(&[(1, 0, Down), (1, 100, Down), (1, 200, Down)], 200), HealthState::Unreachable);
        assert_eq!(state(&[(1, 0, Down), (1, 10, Down), (1, 20, Down)], 900), HealthState::Unreachable);
    }

    #[test]
    fn a_late_sample_is_dropped() {
        assert_eq!(state(&[(2, 10, Up), (1, 11, Down), (2, 9, Down)], 11), HealthState::Reachable);
    }
}
