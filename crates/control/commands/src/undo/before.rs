//! The objects as an apply has found them.

use formwork_core_model::{Observation, Path, RefPath, RefTarget, Row, RowId, Stored, StoredLeaf, same};
use formwork_deploy::prepare::PreparedPlan;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One object just before an apply.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Before {
    /// The provider's response to its last write.
    pub(super) echo: Stored,
    /// Its properties as the plan has read them, or else that response. `None` if it was gone.
    pub(super) live: Option<Stored>,
    /// Whether the plan has tried to read it. With `--refresh changed`, it skips an object that it does not write.
    pub(super) is_read: bool,
    /// The paths from which other resources had taken values.
    pub(super) used: BTreeSet<Path>,
}

impl Before {
    /// The objects that a plan may change.
    pub(super) fn all(prepared: &PreparedPlan) -> BTreeMap<RowId, Self> {
        let steps = prepared.plan.steps.iter().filter(|step| step.changes_state());
        let changed: BTreeSet<&RowId> = steps.filter_map(|step| step.row.existing()).collect();
        let mut users: BTreeMap<&RowId, Vec<&Row>> = BTreeMap::new();
        for row in &prepared.rows {
            for referred in &row.references {
                users.entry(referred).or_default().push(row);
            }
        }
        let mut all = BTreeMap::new();
        for row in prepared.rows.iter().filter(|row| changed.contains(&row.id)) {
            let Some(object) = &row.current else { continue };
            let live = match prepared.observed.get(&row.id) {
                Some(Observation::Present { properties, .. }) => Some(properties.clone()),
                Some(Observation::Gone { .. }) => None,
                Some(Observation::Failed { .. }) | None => Some(object.echo.clone()),
            };
            let used = used_paths(row, &users.remove(&row.id).unwrap_or_default());
            all.insert(
                row.id.clone(),
                Self {
                    echo: object.echo.clone(),
                    live,
                    is_read: prepared.observed.contains_key(&row.id),
                    used,
                },
            );
        }
        all
    }

    /// Whether the value at a path was changed outside since the last write.
    pub(super) fn had_drift_at(&self, path: &Path) -> bool {
        let Some(live) = &self.live else { return false };
        let [written, found] = [&self.echo, live].map(|read| read.at(path).unwrap_or_default().comparable());
        !same(&written, &found)
    }
}

fn used_paths(row: &Row, users: &[&Row]) -> BTreeSet<Path> {
    let mut used = BTreeSet::new();
    for object in users.iter().filter_map(|user| user.current.as_ref()) {
        object.sent.for_each_leaf(&mut |_, leaf| {
            if let StoredLeaf::Resolved { reference, .. } = leaf
                && let (RefTarget::Resource { label, .. }, RefPath::Property(path)) =
                    (&reference.to, &reference.path)
                && *label == row.label
            {
                used.insert(path.clone());
            }
        });
    }
    used
}
