//! The stored [input files](formwork_core_model::InputFile) of resources, which operations and undos send.
//!
//! Each row has a record that links to the files of its last versions. Pruning deletes the files without a link.

use crate::{Link, ObjectWrite, Reader, Record, StoreError, StoredObject, UnreadableRecord};
use formwork_core_model::{FileContent, InstanceKey, ProjectId, RowId, Sealed};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The number of a resource's versions whose files are kept.
const KEPT_VERSIONS: usize = 3;

/// The bytes of a file, encrypted for its id.
#[derive(Serialize, Deserialize)]
pub struct StoredFile {
    sealed: Sealed,
}

impl Record for StoredFile {
    const TYPE: &'static str = "input_file";
}

impl StoredFile {
    fn id(project: &ProjectId, digest: &str) -> String {
        format!("input_{project}_{digest}")
    }

    /// The writes that store a file. They replace any copy, since pruning may delete that before they are committed.
    pub fn writes(key: &InstanceKey, project: &ProjectId, digest: &str, bytes: &[u8]) -> [ObjectWrite; 2] {
        let id = Self::id(project, digest);
        let object = Self { sealed: key.seal(id.as_bytes(), bytes) }.new_object(&id, Some(project));
        [ObjectWrite::Delete { id }, ObjectWrite::Insert(object)]
    }

    /// The bytes of the file with a digest, if it is stored.
    ///
    /// # Errors
    /// The store fails, or the record is damaged.
    pub async fn open(
        reader: &dyn Reader,
        key: &InstanceKey,
        project: &ProjectId,
        digest: &str,
    ) -> Result<Option<FileContent>, StoreError> {
        let decrypt = |object: StoredObject| -> Result<FileContent, StoreError> {
            let opened = key.open(object.id.as_bytes(), &object.decode::<Self>()?.sealed);
            Ok(opened.map_err(|_| UnreadableRecord::at(&object, "sealed"))?.into())
        };
        reader.object(&Self::id(project, digest)).await?.map(decrypt).transpose()
    }
}

/// The ids of the files of one version.
type Version = BTreeSet<String>;

/// The last versions of a row's files.
#[derive(Serialize, Deserialize)]
pub struct FileVersions {
    /// The version that the latest operation was to send. It may have failed.
    latest: Version,
    /// The versions that the row has had before, newest first.
    earlier: Vec<Version>,
}

impl Record for FileVersions {
    const TYPE: &'static str = "input_versions";

    fn links(&self) -> Vec<Link> {
        let kept = last_distinct(std::iter::once(&self.latest).chain(&self.earlier));
        kept.into_iter().flatten().map(|to| Link { field: "file".to_owned(), to }).collect()
    }
}

impl FileVersions {
    /// The start of a record's id. The row's id follows.
    pub const ID_PREFIX: &str = "inputs_";

    /// The write for an operation that changes a row. `present` are the digests of the row's files, and `sent` those of the
    /// operation.
    ///
    /// # Errors
    /// The store fails, or the record is damaged.
    pub async fn write_next(
        reader: &dyn Reader,
        project: &ProjectId,
        row: &RowId,
        present: &[&str],
        sent: &[&str],
    ) -> Result<ObjectWrite, StoreError> {
        let version = |digests: &[&str]| -> Version {
            digests.iter().map(|digest| StoredFile::id(project, digest)).collect()
        };
        let id = format!("{}{row}", Self::ID_PREFIX);
        let stored = Self::load(reader, &id).await?;
        let present = version(present);
        let before = stored.iter().flat_map(|stored| &stored.doc.earlier);
        let next =
            Self { latest: version(sent), earlier: last_distinct(std::iter::once(&present).chain(before)) };
        Ok(next.write(&id, Some(project), stored.as_ref().map(|stored| &stored.original)))
    }
}

/// The first [`KEPT_VERSIONS`] different versions that have files.
fn last_distinct<'a>(versions: impl Iterator<Item = &'a Version>) -> Vec<Version> {
    let mut kept = Vec::new();
    for version in versions {
        if !version.is_empty() && !kept.contains(version) && kept.len() < KEPT_VERSIONS {
            kept.push(version.clone());
        }
    }
    kept
}
