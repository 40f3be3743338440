//! Objects of in-process types and of `control`: generic, versioned, with unique keys and links.
//!
//! `control` is the crate that keeps the records of stacks, reviews and the like.

use crate::{AuditRecord, DomainError, ListQuery, Page};
use formwork_core_model::{Json, ProjectId, Timestamp};
use serde::{Deserialize, Serialize};

/// A job over the objects, run in one transaction.
pub type DomainJob = Box<dyn FnOnce(&mut dyn DomainTx) -> Result<Json, DomainError> + Send>;

/// An object.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredObject {
    /// Its public id (`agent_…`), unique over all types.
    pub id: String,
    /// Its type.
    pub type_name: String,
    /// Its project; `None` for a global object.
    pub project: Option<ProjectId>,
    /// Its document. The writer encrypts any secrets in it.
    pub doc: Json,
    /// Starts at 1 and increases with every change.
    pub version: u64,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
}

/// An object to create.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NewObject {
    /// Its public id.
    pub id: String,
    /// Its type.
    pub type_name: String,
    /// Its project.
    pub project: Option<ProjectId>,
    /// Its document.
    pub doc: Json,
    /// The keys under which it must be unique.
    pub keys: Vec<UniqueKey>,
    /// Its links to other objects.
    pub links: Vec<Link>,
}

/// A key that must be unique per project and type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UniqueKey {
    /// The key (`name`).
    pub key: String,
    /// The value.
    pub value: String,
}

/// A reference from one object to another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Link {
    /// The property that holds the reference, such as `ai_provider_id`.
    pub field: String,
    /// The id it holds.
    pub to: String,
}

impl Link {
    pub(crate) const NEEDS: &str = "needs";

    /// A link that [`Store::begin`](crate::Store::begin) keeps from dangling: its end must exist, and is deleted only
    /// by an operation that holds every stack whose record links to it.
    pub fn needs(id: &str) -> Self {
        Self { field: Self::NEEDS.to_owned(), to: id.to_owned() }
    }
}

/// The new document, keys and links of an object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ObjectChange {
    /// The id of the object.
    pub id: String,
    /// The version it must have; `None` is any.
    pub expected_version: Option<u64>,
    /// Its document.
    pub doc: Json,
    /// Its unique keys.
    pub keys: Vec<UniqueKey>,
    /// Its links.
    pub links: Vec<Link>,
}

/// A write of an object as part of another transaction.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectWrite {
    /// Creates an object.
    Insert(NewObject),
    /// Updates an object.
    Update(ObjectChange),
    /// Deletes an object. A missing object is not an error.
    Delete {
        /// Its id.
        id: String,
    },
}

impl ObjectWrite {
    /// Carries it out in a transaction.
    pub fn apply(self, tx: &mut dyn DomainTx) -> Result<(), DomainError> {
        match self {
            Self::Insert(object) => tx.insert(object).map(drop),
            Self::Update(change) => tx.update(change).map(drop),
            Self::Delete { id } => tx.delete(&id).map(drop),
        }
    }
}

/// One transaction over the objects.
pub trait DomainTx {
    /// The store's clock.
    fn now(&mut self) -> Result<Timestamp, DomainError>;

    /// The object with this id.
    fn get(&mut self, id: &str) -> Result<Option<StoredObject>, DomainError>;

    /// Creates an object.
    ///
    /// # Errors
    /// [`DomainError::KeyTaken`] names the key and its owner.
    fn insert(&mut self, object: NewObject) -> Result<StoredObject, DomainError>;

    /// Changes an object.
    ///
    /// # Errors
    /// [`DomainError::NotFound`], [`DomainError::VersionConflict`], [`DomainError::KeyTaken`].
    fn update(&mut self, change: ObjectChange) -> Result<StoredObject, DomainError>;

    /// Deletes an object with its keys and its own links. Returns whether it existed.
    fn delete(&mut self, id: &str) -> Result<bool, DomainError>;

    /// The object that has this unique key.
    fn find(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> Result<Option<StoredObject>, DomainError>;

    /// The objects that refer to this id: their ids, types and the property, at most `most`, by id.
    fn links_to(&mut self, id: &str, most: usize) -> Result<Vec<(String, String, String)>, DomainError>;

    /// Appends to the audit log if the transaction succeeds.
    fn audit(&mut self, record: AuditRecord) -> Result<(), DomainError>;

    /// A page of a type's objects, oldest first.
    fn list(&mut self, query: &ListQuery) -> Result<Page<StoredObject>, DomainError>;
}
