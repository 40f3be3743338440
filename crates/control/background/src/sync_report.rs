//! The result of a sync: which objects were read, which have drifted, and why the others were not read.

use crate::watched_stacks::StackRef;
use formwork_core_model::{Row, RowId, TargetName};
use formwork_deploy::observe::drift::known_drift::{Reading, Seen};
use formwork_deploy::observe::drift::{DriftFound, ResourceDrift};
use formwork_engine::Reachability;
use formwork_rules::Law;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of drifted objects that a report lists.
const MAX_LISTED: usize = 1_000;

/// The result of a sync.
#[derive(Clone, Debug, Default)]
pub struct Synchronized {
    /// Objects that were read, including those found deleted.
    pub checked: usize,
    /// Checked objects without drift.
    pub as_left: usize,
    /// Checked objects that were changed out of band.
    pub changed: usize,
    /// Checked objects that were deleted out of band.
    pub gone: usize,
    /// Objects whose read failed, whose plugin is missing, or whose target was reaped.
    pub failed: usize,
    /// Objects that were skipped: their stack is busy, or their type does not support reads.
    pub skipped: usize,
    /// The drifted resources, each with the name of its stack. The list has a maximum length.
    pub drifted: Vec<(String, ResourceDrift)>,
    /// The number of drifted resources beyond that maximum.
    pub not_listed: usize,
    /// The reasons why objects were not read, one entry per scope.
    pub unseen: Vec<SkippedObjects>,
    /// The rows that were tried, each with whether its read succeeded.
    pub(crate) looked: Vec<(RowId, bool)>,
    /// The objects of the current stack that were read, each with the generation of its row.
    pub(crate) seen: BTreeMap<RowId, Reading>,
    /// The reachability of the project's targets, according to those reads.
    pub(crate) reached: BTreeSet<(TargetName, Reachability)>,
}

/// Objects that a sync did not read, all for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkippedObjects {
    /// The stack, namespace, type or target that they share.
    pub place: SkipScope,
    /// How many.
    pub resources: usize,
    /// The reason; the first one if there are several.
    pub reason: String,
}

/// The scope that a group of skipped objects shares.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SkipScope {
    /// A stack that an operation is changing.
    Stack(String),
    /// A namespace that no plugin serves.
    Namespace(String),
    /// A type that can't be read.
    Type(String),
    /// A target where the objects of a namespace can't be read.
    Target(String, String),
}

impl Synchronized {
    /// Whether a read failed.
    pub fn has_failed_reads(&self) -> bool {
        self.failed > 0 && Law::Unread.is_enforced()
    }

    /// Whether an object that can be read was not: its read failed, or its stack was busy.
    pub fn is_incomplete(&self) -> bool {
        self.has_failed_reads()
            || self.unseen.iter().any(|skipped| matches!(skipped.place, SkipScope::Stack(_)))
    }

    /// Records why some objects were not read. Entries with the same scope are merged.
    pub(crate) fn unseen(&mut self, place: SkipScope, resources: usize, reason: &str) {
        if resources == 0 {
            return;
        }
        match self.unseen.iter_mut().find(|known| known.place == place) {
            Some(known) => known.resources += resources,
            None => self.unseen.push(SkippedObjects { place, resources, reason: reason.to_owned() }),
        }
    }

    /// Merges another report into this one.
    pub(crate) fn add(&mut self, other: Self) {
        self.checked += other.checked;
        self.as_left += other.as_left;
        self.changed += other.changed;
        self.gone += other.gone;
        self.failed += other.failed;
        self.skipped += other.skipped;
        let room = MAX_LISTED.saturating_sub(self.drifted.len());
        self.not_listed += other.not_listed + other.drifted.len().saturating_sub(room);
        self.drifted.extend(other.drifted.into_iter().take(room));
        for SkippedObjects { place, resources, reason } in other.unseen {
            self.unseen(place, resources, &reason);
        }
        self.looked.extend(other.looked);
        self.seen.extend(other.seen);
        self.reached.extend(other.reached);
    }

    /// Sorts the drifted and the skipped objects, which concurrent reads add in any order.
    pub(crate) fn sorted(mut self) -> Self {
        let key = |(stack, drift): &(String, ResourceDrift)| {
            (stack.clone(), drift.resource_type.clone(), drift.logical_id.clone())
        };
        self.drifted.sort_by_cached_key(key);
        self.unseen.sort_by(|left, right| left.place.cmp(&right.place));
        self
    }

    /// Records objects that were skipped because an operation is changing their stack.
    pub(crate) fn skip_busy(&mut self, stack: &StackRef, resources: usize) {
        self.skipped += resources;
        self.unseen(SkipScope::Stack(stack.name.clone()), resources, "an unfinished operation holds it");
    }

    /// Records an object that was read, with its drift if it has any.
    pub(crate) fn count(&mut self, stack: &StackRef, row: &Row, drift: Option<ResourceDrift>) {
        self.checked += 1;
        self.looked.push((row.id.clone(), true));
        let seen = match drift.as_ref().map(|drift| &drift.found) {
            None => Seen::AsApplied,
            Some(DriftFound::Gone) => Seen::Gone,
            Some(_) => Seen::Changed,
        };
        self.seen.insert(row.id.clone(), Reading { generation: row.generation, seen });
        let Some(drift) = drift else {
            self.as_left += 1;
            return;
        };
        match drift.found {
            DriftFound::Gone => self.gone += 1,
            DriftFound::Changed(_) | DriftFound::Unreadable(_) => self.changed += 1,
        }
        if self.drifted.len() < MAX_LISTED {
            self.drifted.push((stack.name.clone(), drift));
        } else {
            self.not_listed += 1;
        }
    }
}
