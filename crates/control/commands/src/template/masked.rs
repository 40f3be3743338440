//! A cache of masked templates. Masking one means decrypting, parsing and checking it, and a list
//! needs many.

use formwork_core_model::{Json, StackId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The maximum total size of the cached templates, measured as they are stored.
const MAX_BYTES: usize = 32 << 20;
/// The maximum number of cached templates.
const MAX_ENTRIES: usize = 10_000;

/// Masked templates by formation, each for one version of its record. Nothing else invalidates an
/// entry: the types, and so the properties that they mark as credentials, are fixed for the life of
/// the process.
#[derive(Debug, Default)]
pub(crate) struct MaskedTemplates(Mutex<Cache>);

#[derive(Debug, Default)]
struct Cache {
    by_formation: BTreeMap<StackId, Entry>,
    /// The entries in insertion order, outdated ones included.
    order: VecDeque<(StackId, u64)>,
    bytes: usize,
}

/// A stored template in the form that may be shown.
#[derive(Debug, PartialEq)]
pub(crate) struct MaskedTemplate {
    /// The template with its declared credentials masked.
    pub(crate) template: Arc<Json>,
    /// The outputs that are credentials.
    pub(super) credentials: BTreeSet<String>,
}

#[derive(Debug)]
struct Entry {
    version: u64,
    readable: Arc<MaskedTemplate>,
    bytes: usize,
}

impl MaskedTemplates {
    /// The masked template of a version of a formation's record.
    pub(crate) fn get(&self, id: &StackId, version: u64) -> Option<Arc<MaskedTemplate>> {
        let remembered = self.0.lock();
        let entry = remembered.by_formation.get(id).filter(|entry| entry.version == version);
        entry.map(|entry| Arc::clone(&entry.readable))
    }

    /// Caches a template in place of any other version, and evicts the oldest entries if the cache
    /// is full. `bytes` is its stored size.
    pub(super) fn put(&self, id: &StackId, version: u64, readable: &Arc<MaskedTemplate>, bytes: usize) {
        if bytes > MAX_BYTES {
            return;
        }
        let mut remembered = self.0.lock();
        remembered.forget(id);
        remembered.bytes += bytes;
        remembered.order.push_back((id.clone(), version));
        remembered.by_formation.insert(id.clone(), Entry { version, readable: Arc::clone(readable), bytes });
        while remembered.bytes > MAX_BYTES || remembered.order.len() > MAX_ENTRIES {
            let Some((oldest, version)) = remembered.order.pop_front() else { break };
            if remembered.by_formation.get(&oldest).is_some_and(|entry| entry.version == version) {
                remembered.forget(&oldest);
            }
        }
    }
}

impl Cache {
    fn forget(&mut self, id: &StackId) {
        if let Some(entry) = self.by_formation.remove(id) {
            self.bytes -= entry.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn template(text: &str) -> Arc<MaskedTemplate> {
        Arc::new(MaskedTemplate { template: Arc::new(Json::from(text)), credentials: BTreeSet::new() })
    }

    #[test]
    fn a_template_is_that_of_its_version() {
        let masked = MaskedTemplates::default();
        let id = StackId::from("form_1");
        masked.put(&id, 1, &template("one"), 3);
        masked.put(&id, 2, &template("two"), 3);
        assert_eq!(masked.get(&id, 1), None);
        assert_eq!(masked.get(&id, 2), Some(template("two")));
        assert_eq!(masked.get(&"form_2".into(), 2), None);
    }

    #[test]
    fn the_oldest_make_room_by_bytes_and_by_number() {
        let masked = MaskedTemplates::default();
        let id = |number: usize| StackId::from(format!("form_{number}").as_str());
        for number in 0..3 {
            masked.put(&id(number), 1, &template("large"), MAX_BYTES / 2);
        }
        let kept: Vec<_> = (0..3).map(|number| masked.get(&id(number), 1).is_some()).collect();
        assert_eq!(kept, [false, true, true]);
        masked.put(&id(9), 1, &template("too large"), MAX_BYTES + 1);
        assert_eq!(masked.get(&id(9), 1), None);
        for version in 0..3 * MAX_ENTRIES as u64 {
            masked.put(&id(7), version, &template("small"), 1);
        }
        let remembered = masked.0.lock();
        assert!(remembered.order.len() <= MAX_ENTRIES);
        assert_eq!((remembered.by_formation.len(), remembered.bytes), (1, 1));
    }
}
