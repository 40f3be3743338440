//! A test's handle on a cloud.

use crate::{Cloud, CloudError, Kind, Line, Object, Rule, Script};
use formwork_model::{Json, NativeId};
use indexmap::IndexMap;
use serde_json::Map;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// A [`Cloud`] for use in tests: it works through a shared reference, and panics if the cloud's files can't be used.
#[derive(Debug)]
pub struct FakeCloud(Mutex<Inner>);

#[derive(Debug)]
struct Inner {
    cloud: Cloud,
    script: Script,
    /// The number of rules ever added. Calls are counted by the id of their rule, so an id is never used twice.
    rules: u32,
}

/// The objects and the log of a cloud at one moment.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The existing objects, oldest first.
    pub objects: IndexMap<NativeId, Object>,
    /// The log.
    pub log: Vec<Line>,
}

impl FakeCloud {
    /// Opens the cloud in a directory, which is created if necessary.
    pub fn open(directory: &Path) -> Self {
        std::fs::create_dir_all(directory).expect("the cloud's directory can be created");
        let cloud = Cloud::open(directory).expect("the cloud's files can be opened");
        Self(Mutex::new(Inner { cloud, script: Script::default(), rules: 0 }))
    }

    /// See [`Cloud::define`].
    pub fn define(&self, kind: Kind) {
        self.with(|inner| inner.cloud.define(kind));
    }

    /// See [`Cloud::accept_any_type`].
    pub fn accept_any_type(&self, accepts_any: bool) {
        self.with(|inner| inner.cloud.accept_any_type(accepts_any));
    }

    /// Adds a rule to the end of the script, under a new id.
    pub fn script(&self, rule: Rule) {
        self.with(|inner| {
            inner.rules += 1;
            inner.script.rules.push(Rule { id: format!("rule-{}", inner.rules), ..rule });
            inner.cloud.script(&inner.script)
        });
    }

    /// Removes all rules.
    pub fn unscript(&self) {
        self.with(|inner| {
            inner.script.rules.clear();
            inner.cloud.script(&inner.script)
        });
    }

    /// Changes an object out of band. Returns whether it exists.
    pub fn edit(&self, native_id: &NativeId, change: impl FnOnce(&mut Map<String, Json>)) -> bool {
        self.with(|inner| inner.cloud.rewrite(native_id, change))
    }

    /// Returns the current objects and log.
    pub fn snapshot(&self) -> Snapshot {
        self.with(|inner| {
            let (state, log) = inner.cloud.look()?;
            Ok(Snapshot { objects: state.objects.clone(), log: log.to_vec() })
        })
    }

    fn with<T>(&self, work: impl FnOnce(&mut Inner) -> Result<T, CloudError>) -> T {
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
            .expect("the cloud's files can be used")
    }
}
