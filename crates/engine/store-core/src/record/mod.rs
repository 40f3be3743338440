//! Typed records: objects whose document has a fixed shape.
//!
//! **Architecture invariant:** a record that cannot be decoded is an [`UnreadableRecord`], never a missing one. A
//! rewrite keeps the members that this program does not know, because it always starts from an [`Original`].

mod unknown_members;

#[cfg(test)]
mod tests;

pub use unknown_members::encode_over;

use crate::{
    DomainError, DomainTx, Link, ListQuery, NewObject, ObjectChange, ObjectWrite, Page, Reader, StoreError,
    StoredObject, UniqueKey,
};
use formwork_core_model::{Json, ProjectId, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const RESTORE_A_BACKUP: &str = "restore a backup";

/// The member of a stored document that holds its encrypted members. Only a store without its key passes it on.
pub const ENCRYPTED_MEMBERS: &str = "$encrypted";

/// The document of one type of object.
///
/// A new member needs `#[serde(default)]`, or a [`Conversion`](crate::Conversion) that adds it. The functions that
/// end in `_in` read within a transaction.
pub trait Record: Serialize + DeserializeOwned + Send {
    /// The type of its objects.
    const TYPE: &'static str;

    /// The way to get rid of a damaged record, in the imperative and without a full stop.
    const REMEDY: &'static str = RESTORE_A_BACKUP;

    /// The keys under which it must be unique.
    fn keys(&self) -> Vec<UniqueKey> {
        Vec::new()
    }

    /// Its links to other objects.
    fn links(&self) -> Vec<Link> {
        Vec::new()
    }

    /// The query for all records of this type.
    fn query() -> ListQuery {
        ListQuery::of_type(Self::TYPE)
    }

    /// Decodes the document of the record with this id.
    fn from_document(id: &str, document: &Json) -> Result<Self, UnreadableRecord> {
        decode(document).map_err(|member| UnreadableRecord {
            id: id.to_owned(),
            type_name: Self::TYPE.to_owned(),
            member,
            remedy: Self::REMEDY,
        })
    }

    /// Decodes an object that has this type.
    fn decode(object: StoredObject) -> Result<StoredRecord<Self>, UnreadableRecord> {
        Ok(StoredRecord {
            doc: Self::from_document(&object.id, &object.doc)?,
            id: object.id.clone(),
            project: object.project.clone(),
            created_at: object.created_at,
            updated_at: object.updated_at,
            original: Original::from(object),
        })
    }

    /// Decodes the result of a lookup; `None` if it found nothing, or an object of another type.
    fn decode_found(found: Option<StoredObject>) -> Result<Option<StoredRecord<Self>>, UnreadableRecord> {
        found.filter(|object| object.type_name == Self::TYPE).map(Self::decode).transpose()
    }

    /// Decodes every object of a page.
    fn decode_page(page: Page<StoredObject>) -> Result<Page<StoredRecord<Self>>, UnreadableRecord> {
        let items = page.items.into_iter().map(Self::decode).collect::<Result<_, _>>()?;
        Ok(Page { items, total: page.total })
    }

    /// The record with this id; `None` if there is no object of this type with it.
    fn load(
        reader: &dyn Reader,
        id: &str,
    ) -> impl Future<Output = Result<Option<StoredRecord<Self>>, StoreError>> + Send {
        async move { Ok(Self::decode_found(reader.object(id).await?)?) }
    }

    /// The record with this id; `None` if there is no object of this type with it.
    fn load_in(tx: &mut dyn DomainTx, id: &str) -> Result<Option<StoredRecord<Self>>, DomainError> {
        Ok(Self::decode_found(tx.get(id)?)?)
    }

    /// The record that has this unique key.
    fn find(
        reader: &dyn Reader,
        project: Option<&ProjectId>,
        key: &UniqueKey,
    ) -> impl Future<Output = Result<Option<StoredRecord<Self>>, StoreError>> + Send {
        async move { Ok(Self::decode_found(reader.find_object(project, Self::TYPE, key).await?)?) }
    }

    /// The record that has this unique key.
    fn find_in(
        tx: &mut dyn DomainTx,
        project: Option<&ProjectId>,
        key: &UniqueKey,
    ) -> Result<Option<StoredRecord<Self>>, DomainError> {
        Ok(Self::decode_found(tx.find(project, Self::TYPE, key)?)?)
    }

    /// A page of records, oldest first. The query starts from [`query`](Self::query).
    fn list(
        reader: &dyn Reader,
        query: &ListQuery,
    ) -> impl Future<Output = Result<Page<StoredRecord<Self>>, StoreError>> + Send {
        async move { Ok(Self::decode_page(reader.objects(query).await?)?) }
    }

    /// A page of records, oldest first. The query starts from [`query`](Self::query).
    fn list_in(tx: &mut dyn DomainTx, query: &ListQuery) -> Result<Page<StoredRecord<Self>>, DomainError> {
        Ok(Self::decode_page(tx.list(query)?)?)
    }

    /// The object that stores it as a new record.
    fn new_object(&self, id: &str, project: Option<&ProjectId>) -> NewObject {
        NewObject {
            id: id.to_owned(),
            type_name: Self::TYPE.to_owned(),
            project: project.cloned(),
            doc: serde_json::json!(self),
            keys: self.keys(),
            links: self.links(),
        }
    }

    /// The change that stores it in place of a record. It fails if that has changed since it was read.
    fn change(&self, original: &Original) -> ObjectChange {
        ObjectChange {
            id: original.id.clone(),
            expected_version: Some(original.version),
            doc: encode_over(self, &original.document),
            keys: self.keys(),
            links: self.links(),
        }
    }

    /// The write that stores it in place of the record that was read or, if there was none, as a new one.
    fn write(&self, id: &str, project: Option<&ProjectId>, original: Option<&Original>) -> ObjectWrite {
        match original {
            Some(original) => ObjectWrite::Update(self.change(original)),
            None => ObjectWrite::Insert(self.new_object(id, project)),
        }
    }

    /// Stores it as a new record.
    fn insert(
        &self,
        tx: &mut dyn DomainTx,
        id: &str,
        project: Option<&ProjectId>,
    ) -> Result<(), DomainError> {
        tx.insert(self.new_object(id, project)).map(drop)
    }

    /// Stores it in place of a record. It fails if that has changed since it was read.
    fn update(&self, tx: &mut dyn DomainTx, original: &Original) -> Result<(), DomainError> {
        tx.update(self.change(original)).map(drop)
    }
}

/// A record that was read from the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord<R> {
    /// Its id.
    pub id: String,
    /// Its project; `None` for a global record.
    pub project: Option<ProjectId>,
    /// Its document.
    pub doc: R,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
    /// The record as it was read.
    pub original: Original,
}

impl<R: Record> StoredRecord<R> {
    /// Stores the changes to `doc`. It fails if the record has changed since it was read.
    pub fn update(&self, tx: &mut dyn DomainTx) -> Result<(), DomainError> {
        self.doc.update(tx, &self.original)
    }
}

/// The version and the undecoded document that a rewrite starts from. A damaged record has one too, so it can be
/// replaced.
#[derive(Clone, PartialEq, Eq)]
pub struct Original {
    id: String,
    version: u64,
    document: Arc<Json>,
}

impl Original {
    /// The version that was read.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The document of `new` when it is written in place of this one.
    pub fn rewritten<T: Serialize + DeserializeOwned>(&self, new: &T) -> Json {
        encode_over(new, &self.document)
    }
}

impl From<StoredObject> for Original {
    fn from(object: StoredObject) -> Self {
        Self { id: object.id, version: object.version, document: Arc::new(object.doc) }
    }
}

/// Leaves out the document, which may hold the hash of a password.
impl std::fmt::Debug for Original {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} at version {}", self.id, self.version)
    }
}

/// A stored record that does not have the shape of its type. It never quotes a value, since that may be a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "The {type_name} record `{id}` cannot be read{}. If a newer Formwork wrote it, upgrade. Otherwise it is damaged: \
     {remedy}.",
    member.as_ref().map_or_default(|member| format!(" at `{member}`"))
)]
pub struct UnreadableRecord {
    /// Its id.
    pub id: String,
    /// Its type.
    pub type_name: String,
    /// The path of the member that is wrong; `None` if it is the document itself.
    pub member: Option<String>,
    /// The way to get rid of it.
    pub remedy: &'static str,
}

impl UnreadableRecord {
    /// The error for an object with a missing or wrong member.
    pub fn at(object: &StoredObject, member: &str) -> Self {
        Self::new(object, Some(member.to_owned()))
    }

    fn new(object: &StoredObject, member: Option<String>) -> Self {
        Self { id: object.id.clone(), type_name: object.type_name.clone(), member, remedy: RESTORE_A_BACKUP }
    }
}

impl From<UnreadableRecord> for StoreError {
    fn from(error: UnreadableRecord) -> Self {
        Self::Object(error.into())
    }
}

impl StoredObject {
    /// Decodes the document into a shape that is no [`Record`], because several types share it or it is only a part.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, UnreadableRecord> {
        decode(&self.doc).map_err(|member| UnreadableRecord::new(self, member))
    }

    /// Its names; none if they are damaged. The rest of the document is not decoded.
    pub fn names(&self) -> RecordNames<'_> {
        RecordNames::deserialize(&self.doc).unwrap_or_default()
    }
}

/// Decodes a document. The error is the path of the member that is wrong, or `None` for the document itself.
fn decode<T: DeserializeOwned>(document: &Json) -> Result<T, Option<String>> {
    // Serde would also read a struct from an array, and from an empty one if all its fields have defaults.
    if !document.is_object() {
        return Err(None);
    }
    // The members in it would seem to be missing, and so get their defaults.
    if document.get(ENCRYPTED_MEMBERS).is_some() {
        return Err(Some(ENCRYPTED_MEMBERS.to_owned()));
    }
    serde_path_to_error::deserialize(document).map_err(|error| {
        let path = error.path();
        path.iter().next().map(|_| path.to_string())
    })
}

/// The members by which records are named.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct RecordNames<'a> {
    /// The label of a stack.
    pub label: Option<&'a str>,
    /// The name of a formation, a token or a sign-on rule.
    pub name: Option<&'a str>,
    /// The name of a user or a service account.
    pub username: Option<&'a str>,
}

impl<'a> RecordNames<'a> {
    /// The label of a stack, or the name of a formation.
    pub fn stack(self) -> Option<&'a str> {
        self.label.or(self.name)
    }

    /// The name of a user, or of a credential that acts by itself.
    pub fn actor(self) -> Option<&'a str> {
        self.username.or(self.name)
    }
}
