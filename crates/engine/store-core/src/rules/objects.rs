//! Objects of in-process types: versions, unique keys, links.

use super::distinct;
use crate::backend::{StoreResult, Tables};
use crate::{
    AuditRecord, DomainError, DomainTx, Link, ListQuery, NewObject, ObjectChange, ObjectWrite, Page,
    StoreError, StoredObject, UniqueKey, index_links,
};
use formwork_core_model::{ProjectId, Timestamp};

/// Carries out writes that belong to another transaction.
pub(super) fn write_all(tables: &mut dyn Tables, writes: Vec<ObjectWrite>) -> StoreResult<()> {
    for write in writes {
        tables.rehearse(&mut |tables| write_one(tables, write.clone()));
        write_one(tables, write)?;
    }
    Ok(())
}

fn write_one(tables: &mut dyn Tables, write: ObjectWrite) -> StoreResult<()> {
    match write {
        ObjectWrite::Insert(object) => insert(tables, object).map(drop),
        ObjectWrite::Update(change) => update(tables, change).map(drop),
        ObjectWrite::Delete { id } => tables.delete_object(&id),
    }
}

/// Stores a new object at version 1. Fails if its id or one of its unique keys is taken.
fn insert(tables: &mut dyn Tables, new: NewObject) -> StoreResult<StoredObject> {
    if tables.object(&new.id)?.is_some() {
        let value = new.id.clone();
        let by = new.id;
        return Err(DomainError::KeyTaken { key: "id".to_owned(), value, by }.into());
    }
    let now = tables.now()?;
    let object = StoredObject {
        id: new.id,
        type_name: new.type_name,
        project: new.project,
        doc: new.doc,
        version: 1,
        created_at: now,
        updated_at: now,
    };
    ensure_keys_free(tables, &object, &new.keys)?;
    tables.insert_object(&object)?;
    tables.set_keys(&object, &distinct(new.keys))?;
    tables.set_links(&object.id, &with_index(&object, new.links))?;
    Ok(object)
}

/// Replaces an object's document, keys and links, and raises its version. Fails if it is missing, is not at the
/// expected version, or wants a key that is taken.
fn update(tables: &mut dyn Tables, change: ObjectChange) -> StoreResult<StoredObject> {
    let Some(mut object) = tables.object(&change.id)? else {
        return Err(DomainError::NotFound { id: change.id }.into());
    };
    if let Some(expected) = change.expected_version
        && expected != object.version
    {
        let found = object.version;
        return Err(DomainError::VersionConflict { id: change.id, expected, found }.into());
    }
    ensure_keys_free(tables, &object, &change.keys)?;
    object.doc = change.doc;
    object.version += 1;
    object.updated_at = tables.now()?;
    tables.update_object(&object)?;
    tables.set_keys(&object, &distinct(change.keys))?;
    tables.set_links(&object.id, &with_index(&object, change.links))?;
    Ok(object)
}

/// The links that an object is written with, and those that the store derives.
fn with_index(object: &StoredObject, mut links: Vec<Link>) -> Vec<Link> {
    links.extend(index_links(object));
    distinct(links)
}

fn ensure_keys_free(tables: &mut dyn Tables, object: &StoredObject, keys: &[UniqueKey]) -> StoreResult<()> {
    for wanted in keys {
        if let Some(by) = tables.key_owner(object.project.as_ref(), &object.type_name, wanted)?
            && by != object.id
        {
            let UniqueKey { key, value } = wanted.clone();
            return Err(DomainError::KeyTaken { key, value, by }.into());
        }
    }
    Ok(())
}

/// The tables as a job over objects sees them.
pub(super) struct Objects<'a>(pub(super) &'a mut dyn Tables);

/// The objects of a transaction on the tables.
pub fn domain_tx(tables: &mut dyn Tables) -> impl DomainTx + '_ {
    Objects(tables)
}

/// Converts an error of the store to the type of error that a job returns.
fn for_job(error: StoreError) -> DomainError {
    match error {
        StoreError::Object(error) => error,
        other => DomainError::Fault(Box::new(other)),
    }
}

impl DomainTx for Objects<'_> {
    fn now(&mut self) -> Result<Timestamp, DomainError> {
        self.0.now().map_err(for_job)
    }

    fn get(&mut self, id: &str) -> Result<Option<StoredObject>, DomainError> {
        self.0.object(id).map_err(for_job)
    }

    fn insert(&mut self, object: NewObject) -> Result<StoredObject, DomainError> {
        insert(self.0, object).map_err(for_job)
    }

    fn update(&mut self, change: ObjectChange) -> Result<StoredObject, DomainError> {
        update(self.0, change).map_err(for_job)
    }

    fn delete(&mut self, id: &str) -> Result<bool, DomainError> {
        // A damaged object exists too, and a fault of the store shows again in the delete or its commit.
        let existed = !matches!(self.0.object(id), Ok(None));
        self.0.delete_object(id).map(|()| existed).map_err(for_job)
    }

    fn find(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> Result<Option<StoredObject>, DomainError> {
        self.0.find_object(project, type_name, key).map_err(for_job)
    }

    fn links_to(&mut self, id: &str, most: usize) -> Result<Vec<(String, String, String)>, DomainError> {
        self.0.links_to(id, most).map_err(for_job)
    }

    fn audit(&mut self, record: AuditRecord) -> Result<(), DomainError> {
        self.0.append_audit(&record).map_err(for_job)
    }

    fn list(&mut self, query: &ListQuery) -> Result<Page<StoredObject>, DomainError> {
        self.0.objects(query).map_err(for_job)
    }
}
