//! Directories that are dear to make, so that the tests of a program make each once, and copy it.

use crate::server::Servers;
use crate::{RigError, output_of};
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};

/// A directory that is removed when this process ends.
#[derive(Debug)]
pub struct Prepared(Servers);

impl Prepared {
    /// The directory with this name. The first call gives an empty one to `fill`, and calls for the same name wait for it.
    pub fn shared(
        name: &str,
        fill: impl FnOnce(&Path) -> Result<(), RigError>,
    ) -> Result<Arc<Self>, RigError> {
        type Slot = Arc<Mutex<Option<Arc<Prepared>>>>;
        static SLOTS: Mutex<BTreeMap<String, Slot>> = Mutex::new(BTreeMap::new());
        let slot =
            SLOTS.lock().unwrap_or_else(PoisonError::into_inner).entry(name.to_owned()).or_default().clone();
        let mut slot = slot.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(prepared) = &*slot {
            return Ok(Arc::clone(prepared));
        }
        let prepared = Self(Servers::new()?);
        fill(prepared.0.directory())?;
        Ok(Arc::clone(slot.insert(Arc::new(prepared))))
    }

    /// Copies one of its entries into a directory, with its owner, modes and times. `NAME/.` stands for a folder's contents.
    pub fn copy(&self, entry: &str, into: &Path) -> Result<(), RigError> {
        self.run_cp("-a", entry, into)
    }

    /// The same with hard links in place of the files, which must then not be edited in place.
    pub(crate) fn link(&self, entry: &str, into: &Path) -> Result<(), RigError> {
        self.run_cp("-al", entry, into)
    }

    /// Another process writes the files: a program that this one has open while it starts a child cannot be run.
    fn run_cp(&self, options: &str, entry: &str, into: &Path) -> Result<(), RigError> {
        output_of(Command::new("cp").arg(options).arg(self.0.directory().join(entry)).arg(into)).map(drop)
    }
}

/// Gives the copy of a new project an id of its own, as `init` would have.
pub fn renew_project_id(project: &Path) -> Result<(), RigError> {
    let id = format!("project-{:012x}", RandomState::new().hash_one(()) >> 16);
    let settings = serde_json::json!({ "id": id });
    Ok(std::fs::write(project.join("formwork.json"), format!("{settings:#}\n"))?)
}
