//! Notices the local files that a run reports as deleted, and that are still there.

use super::inner_address;
use super::root::Root;
use super::sent::SentCode;
use super::stored::CallState;
use crate::failure::Failure;
use crate::local_files::{SeenFile, not_deleted};
use formwork_model::Json;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};

/// A call's files before a run, and the objects that the run has deleted, by address.
pub(super) struct LeftFiles {
    before: BTreeMap<String, SeenFile>,
    deleted: Mutex<BTreeSet<String>>,
}

impl LeftFiles {
    /// Looks at the files. Only behind a proxy does a provider have a working directory of its own.
    pub(super) fn watch(stored: &CallState, root: &Root, has_proxy: bool) -> Self {
        let local = root.providers.iter().find(|needed| has_proxy && needed.address.ends_with("/local"));
        let directory = local.map_or(&root.directory, |needed| &needed.directory);
        let seen = |(address, path): (String, String)| Some((address, SeenFile::at(directory.join(path))?));
        let mut before: BTreeMap<_, _> = stored.local_files().into_iter().filter_map(seen).collect();
        // An event does not tell a deposed object from the current one.
        for address in stored.attributes().keys() {
            if let Some((current, _)) = address.split_once(" (deposed ") {
                before.remove(current);
            }
        }
        Self { before, deleted: Mutex::default() }
    }

    /// Takes in an event of the program.
    pub(super) fn note(&self, event: &Json) {
        if event["type"] == "apply_complete"
            && event["hook"]["action"] == "delete"
            && let Some(address) = event["hook"]["resource"]["addr"].as_str()
        {
            self.deleted.lock().insert(inner_address(address).to_owned());
        }
    }

    /// Completes the deletes in the copies of `sent` code. Fails if another deleted file is still there.
    pub(super) fn finish(&self, sent: Option<&SentCode>) -> Result<(), Failure> {
        let mut left = Vec::new();
        for file in self.deleted.lock().iter().filter_map(|address| self.before.get(address)) {
            if file.is_untouched() && !sent.is_some_and(|sent| sent.delete_from_copy(&file.path)) {
                left.push(file);
            }
        }
        if left.is_empty() {
            return Ok(());
        }
        Err(Failure::rejected(not_deleted(&left, sent.is_some())))
    }
}
