//! Tries creates, updates and deletes in a transaction that is always rolled back.
//!
//! The calls run the code of the real ones, so a plan needs no copy of any type's rules.

use crate::definition::{DependentRule, Env, TypeEntry};
use crate::deletion;
use crate::draft::{self, WriteInput};
use crate::failure::JobFailure;
use crate::platform::Platform;
use crate::properties::Completeness;
use crate::registry;
use crate::view::View;
use formwork_core_model::{ActorId, ErrorCode, InstanceKey, Json, Path, ProjectId, Timestamp, TypeName};
use formwork_secret::Secret;
use formwork_store_core::{
    AuditRecord, DomainError, DomainFailure, DomainTx, ListQuery, NewObject, ObjectChange, Page,
    StoredObject, UniqueKey,
};
use std::sync::mpsc;

/// The most links that are searched for the objects behind an objection.
const MAX_LINKS: usize = 1000;

/// The objects of a project as the calls so far have left them.
///
/// A refused call may leave a part of its writes behind, such as the record of a version.
pub struct DryRun<'a> {
    tx: WatchedTx<'a>,
    key: &'a InstanceKey,
    project: &'a ProjectId,
    actor: &'a ActorId,
}

/// The request of a create or an update.
pub struct DryRunWrite {
    /// The declared properties.
    pub properties: Secret<Json>,
    /// The paths of the secrets among them.
    pub secret_paths: Vec<Path>,
    /// The paths at which an update keeps the stored secret.
    pub kept_paths: Vec<Path>,
    /// The properties that an update clears.
    pub removed: Vec<String>,
}

/// An object after a write of a dry run.
pub struct DryRunObject {
    /// Its id. That of a new object exists only in the dry run.
    pub id: String,
    /// Its properties, without secrets.
    pub properties: Json,
}

/// The outcome of a call that did not succeed.
#[derive(Debug)]
pub enum DryRunError {
    /// The real call would be refused.
    Refused(Objection),
    /// The store failed.
    Store(DomainFailure),
}

/// The refusal of a call, with the objects that cause it.
#[derive(Debug)]
pub struct Objection {
    /// The code of the refusal.
    pub code: ErrorCode,
    /// Its message, without secrets.
    pub message: String,
    /// The object that has the unique key which a write needs, and those that own it.
    pub key_holders: Vec<String>,
    /// The objects of declarable types that block a delete.
    pub referrers: Vec<Referrer>,
}

/// An object whose property names another.
#[derive(Debug)]
pub struct Referrer {
    /// Its id.
    pub id: String,
    /// Its type.
    pub type_name: TypeName,
    /// The top-level property.
    pub property: String,
}

impl Platform {
    /// Runs `script` on the project's objects, and takes back all that it wrote.
    ///
    /// # Errors
    /// The store fails.
    pub async fn dry_run<T: Send + 'static>(
        &self,
        project: ProjectId,
        actor: ActorId,
        script: impl FnOnce(&mut DryRun<'_>) -> Result<T, DomainFailure> + Send + 'static,
    ) -> Result<T, DomainFailure> {
        let key = self.key.clone();
        // A job can return only JSON, so the script's result comes back through a channel.
        let (sender, receiver) = mpsc::channel();
        let job = move |tx: &mut dyn DomainTx| {
            let tx = WatchedTx { inner: tx, key_holder: None };
            let mut dry_run = DryRun { tx, key: &key, project: &project, actor: &actor };
            // The receiver is gone only if the caller has stopped waiting.
            let _ = sender.send(script(&mut dry_run));
            Ok(Json::Null)
        };
        let ended = self.store.dry_run(Box::new(job)).await;
        match receiver.try_recv() {
            Ok(result) => result,
            // The store failed before the script ran.
            Err(error) => Err(ended.err().unwrap_or_else(|| DomainError::Fault(Box::new(error)).into())),
        }
    }

    /// Whether a property may be part of a unique key of its type.
    pub fn may_be_key(type_name: &TypeName, property: &str) -> bool {
        Self::declarable(type_name)
            .is_some_and(|entry| entry.definition().non_secret_properties.contains(&property))
    }
}

impl DryRun<'_> {
    /// Whether an object exists.
    pub fn exists(&mut self, id: &str) -> Result<bool, DomainFailure> {
        Ok(self.tx.get(id)?.is_some())
    }

    /// Creates an object.
    pub fn create(&mut self, type_name: &TypeName, write: DryRunWrite) -> Result<DryRunObject, DryRunError> {
        let entry = entry_of(type_name)?;
        let given = self.given(write, Completeness::Whole);
        let made =
            draft::create(&mut self.tx, Env::new(self.key), entry, None, entry.home(self.project), &given);
        self.written(entry, made.map(|made| made.object))
    }

    /// Updates an object. The properties that `write` does not name keep their values.
    pub fn update(
        &mut self,
        type_name: &TypeName,
        id: &str,
        mut write: DryRunWrite,
    ) -> Result<DryRunObject, DryRunError> {
        let entry = entry_of(type_name)?;
        let removed = std::mem::take(&mut write.removed);
        let given = self.given(write, Completeness::Partial);
        let updated = match self.own_object(entry, id)? {
            Some(object) => draft::update(&mut self.tx, Env::new(self.key), entry, object, &given, &removed),
            None => Err(DomainError::NotFound { id: id.to_owned() }),
        };
        self.written(entry, updated)
    }

    /// Deletes an object, if it exists.
    pub fn delete(&mut self, type_name: &TypeName, id: &str) -> Result<(), DryRunError> {
        let entry = entry_of(type_name)?;
        let Some(object) = self.own_object(entry, id)? else { return Ok(()) };
        let Err(error) = deletion::delete(&mut self.tx, self.key, &object, false) else { return Ok(()) };
        let objection = objection(entry, error)?;
        let referrers = self.referrers(entry, id)?;
        Err(DryRunError::Refused(Objection { referrers, ..objection }))
    }

    /// Converts a write of a dry run to the input of a real one.
    fn given(&self, write: DryRunWrite, completeness: Completeness) -> WriteInput {
        let DryRunWrite { properties, secret_paths, kept_paths, .. } = write;
        WriteInput { properties, secret_paths, kept_paths, completeness, actor: self.actor.clone() }
    }

    /// The object with this id, if it is of this type and in the dry run's project.
    fn own_object(&mut self, entry: &TypeEntry, id: &str) -> Result<Option<StoredObject>, DomainError> {
        Ok(self.tx.get(id)?.filter(|object| entry.owns(object, self.project)))
    }

    /// Converts the result of a write. For a taken unique key, the objection names the objects that hold it.
    fn written(
        &mut self,
        entry: &TypeEntry,
        result: Result<StoredObject, DomainError>,
    ) -> Result<DryRunObject, DryRunError> {
        let key_holder = self.tx.key_holder.take();
        let error = match result.and_then(|object| View::from_object(entry, self.key, &object)) {
            Ok(view) => {
                return Ok(DryRunObject { id: view.native_id.to_string(), properties: view.properties });
            }
            Err(error) => error,
        };
        let mut objection = objection(entry, error)?;
        if let Some(holder) = key_holder {
            // The path of a document is a key of its file.
            for (id, type_name, field) in self.tx.links_to(&holder, MAX_LINKS)? {
                let owner = registry::catalog().entry(&type_name);
                if owner.is_some_and(|owner| owner.definition().owned_members.contains(&field.as_str())) {
                    objection.key_holders.push(id);
                }
            }
            objection.key_holders.push(holder);
        }
        Err(DryRunError::Refused(objection))
    }

    /// The objects that block a delete by a rule for their type or, if there are none, all that refer to its object.
    fn referrers(&mut self, entry: &TypeEntry, id: &str) -> Result<Vec<Referrer>, DomainError> {
        let mut blocking = Vec::new();
        let mut others = Vec::new();
        for (referrer, type_name, field) in self.tx.links_to(id, MAX_LINKS)? {
            if registry::catalog().declarable(&type_name).is_none() {
                continue;
            }
            let rule = entry
                .dependents()
                .find(|known| known.type_name == type_name && known.fields.contains(&field.as_str()))
                .map(|known| &known.rule);
            let property = field.split('.').next().unwrap_or_default().to_owned();
            let referrer = Referrer { id: referrer, type_name: type_name.as_str().into(), property };
            match rule {
                Some(DependentRule::Block { .. }) => blocking.push(referrer),
                Some(DependentRule::Cascade | DependentRule::Detach) => {}
                // A binding still blocks if the agent must call the tool.
                Some(DependentRule::Unbind) | None => others.push(referrer),
            }
        }
        Ok(if blocking.is_empty() { others } else { blocking })
    }
}

impl From<DomainError> for DryRunError {
    fn from(error: DomainError) -> Self {
        Self::Store(error.into())
    }
}

/// The entry of a type that templates may declare, or an objection.
fn entry_of(type_name: &TypeName) -> Result<&'static TypeEntry, DryRunError> {
    Platform::declarable(type_name).ok_or_else(|| {
        DryRunError::Refused(Objection {
            code: ErrorCode::ValidationFailed,
            message: format!("The platform has no type `{type_name}`"),
            key_holders: Vec::new(),
            referrers: Vec::new(),
        })
    })
}

/// The refusal that the real call would answer with.
fn objection(entry: &TypeEntry, error: DomainError) -> Result<Objection, DryRunError> {
    if matches!(error, DomainError::Unreadable(_) | DomainError::Fault(_)) {
        return Err(error.into());
    }
    let (code, message) = match JobFailure::from_failure(DomainFailure::Job(error), Some(entry)) {
        JobFailure::Refused(refusal) | JobFailure::NotFound(refusal) => (refusal.code, refusal.message),
        JobFailure::Fenced | JobFailure::Store(_) => {
            (ErrorCode::InternalError, "The store failed".to_owned())
        }
    };
    Ok(Objection { code, message, key_holders: Vec::new(), referrers: Vec::new() })
}

/// A transaction that notes who has a taken key, since the types' own refusals do not say.
struct WatchedTx<'a> {
    inner: &'a mut dyn DomainTx,
    key_holder: Option<String>,
}

impl WatchedTx<'_> {
    /// Passes on a write's result, and notes the holder if a key was taken.
    fn watch(&mut self, written: Result<StoredObject, DomainError>) -> Result<StoredObject, DomainError> {
        if let Err(DomainError::KeyTaken { by, .. }) = &written {
            self.key_holder = Some(by.clone());
        }
        written
    }
}

impl DomainTx for WatchedTx<'_> {
    fn now(&mut self) -> Result<Timestamp, DomainError> {
        self.inner.now()
    }

    fn get(&mut self, id: &str) -> Result<Option<StoredObject>, DomainError> {
        self.inner.get(id)
    }

    fn insert(&mut self, object: NewObject) -> Result<StoredObject, DomainError> {
        let written = self.inner.insert(object);
        self.watch(written)
    }

    fn update(&mut self, change: ObjectChange) -> Result<StoredObject, DomainError> {
        let written = self.inner.update(change);
        self.watch(written)
    }

    fn delete(&mut self, id: &str) -> Result<bool, DomainError> {
        self.inner.delete(id)
    }

    fn find(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> Result<Option<StoredObject>, DomainError> {
        self.inner.find(project, type_name, key)
    }

    fn links_to(&mut self, id: &str, most: usize) -> Result<Vec<(String, String, String)>, DomainError> {
        self.inner.links_to(id, most)
    }

    /// Writes nothing: an entry would be rolled back, but could leave a gap in the log's numbers.
    fn audit(&mut self, _: AuditRecord) -> Result<(), DomainError> {
        Ok(())
    }

    fn list(&mut self, query: &ListQuery) -> Result<Page<StoredObject>, DomainError> {
        self.inner.list(query)
    }
}
