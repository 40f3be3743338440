//! Keeps the reads of an apply with generators, which plans its forma several times if rotations are pending.

use formwork_core_model::generator::is_generator;
use formwork_core_model::group::is_root;
use formwork_core_model::{Object, Observation, Row, RowId};
use formwork_engine::FreshPrivate;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The successful reads of one request.
#[derive(Default)]
pub struct KeptReads {
    /// By the id and the revision of their rows.
    observations: Mutex<BTreeMap<(RowId, u64), Observation>>,
    private: FreshPrivate,
}

impl KeptReads {
    /// Keeps the observations of some of a plan's `rows`, with their private bytes in `fresh`.
    pub(super) fn keep(&self, rows: &[Row], seen: &BTreeMap<RowId, Observation>, fresh: &FreshPrivate) {
        if !rows.iter().any(|row| is_generator(&row.type_name)) {
            return;
        }
        for row in rows {
            let (Some(object), Some(observation)) = (&row.current, seen.get(&row.id)) else { continue };
            // A root's step must be compared with what its own run reads.
            if !is_root(&object.type_name, &object.sent) && !matches!(observation, Observation::Failed { .. })
            {
                self.observations.lock().insert((row.id.clone(), row.revision), observation.clone());
                copy_private(object, fresh, &self.private);
            }
        }
    }

    /// The kept observation of a row. Its private bytes are added to `fresh`.
    pub(super) fn reuse(&self, row: &Row, fresh: &FreshPrivate) -> Option<Observation> {
        let observation = self.observations.lock().get(&(row.id.clone(), row.revision))?.clone();
        copy_private(row.current.as_ref()?, &self.private, fresh);
        Some(observation)
    }
}

fn copy_private(
    Object { type_name, target, native_id, .. }: &Object,
    from: &FreshPrivate,
    to: &FreshPrivate,
) {
    if let Some(private) = from.get(type_name, &target.name, native_id) {
        to.insert(type_name, &target.name, native_id, private);
    }
}
