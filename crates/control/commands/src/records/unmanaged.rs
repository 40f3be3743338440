//! The records of unmanaged objects that discovery found.

use super::reaped::reaped_targets;
use formwork_core_model::{
    NativeId, Path, ProjectId, ResourceDesired, Row, Stored, TargetName, TypeName, sha256_hex, target_stack,
};
use formwork_deploy::locate::scopes::{Location, Scopes};
use formwork_engine::Discovered;
use formwork_forma_model::extract::UNMANAGED;
use formwork_services::error::ControlError;
use formwork_services::query::{Searchable, Tags, truth};
use formwork_services::services::Services;
use formwork_store_core::{
    Link, ListQuery, NewObject, ObjectWrite, Reader, Record, StoreError, StoredObject, UniqueKey,
    UnreadableRecord,
};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The maximum number of records that one query lists.
const MAX_RECORDS: usize = 1_000_000;

/// The stored record of an unmanaged object that discovery found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnmanagedDoc {
    pub target: TargetName,
    pub type_name: TypeName,
    pub native_id: NativeId,
    pub label: String,
    /// The observed properties, with secrets and free-form content as digests.
    pub properties: Stored,
    /// The properties whose content was withheld, each with the paths of the secrets that the scan found in it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub withheld: BTreeMap<String, Vec<Path>>,
    /// Whether the cloud has created it by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_default: bool,
    /// The generation and scope that its target had, if its type's list may omit it while it exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found_in: Option<String>,
}

/// The records of all targets that are not reaped, by target, type and id. Includes objects that were
/// imported since.
pub async fn found_docs(services: &Services, project: &ProjectId) -> Result<Vec<UnmanagedDoc>, ControlError> {
    let reaped = reaped_targets(services, project).await?;
    let records = services.reader.objects(&records(project, None)).await?.items;
    let mut docs: Vec<UnmanagedDoc> = records.iter().map(UnmanagedDoc::read).collect::<Result<_, _>>()?;
    docs.retain(|doc| !reaped.contains(&doc.target));
    let key = |doc: &UnmanagedDoc| (doc.target.clone(), doc.type_name.clone(), doc.native_id.clone());
    docs.sort_by_cached_key(key);
    Ok(docs)
}

/// Whether the project has any records.
pub(crate) async fn has_discoveries(services: &Services, project: &ProjectId) -> Result<bool, ControlError> {
    let query = ListQuery { limit: 1, ..records(project, None) };
    Ok(services.reader.objects(&query).await?.total > 0)
}

/// The id of the unmanaged object that a declaration names, if discovery found one.
pub(crate) async fn discovered_id(
    services: &Services,
    project: &ProjectId,
    resource: &ResourceDesired,
    scopes: &mut Scopes<'_>,
) -> Result<Option<NativeId>, ControlError> {
    let Some(target) = &resource.target else { return Ok(None) };
    let names = std::iter::once(&resource.label).chain(&resource.alias);
    for name in names {
        for key in ["label", "native_id"] {
            let key = key_at(key, target, &resource.type_name, name.as_str());
            let record = services.reader.find_object(Some(project), UnmanagedDoc::TYPE, &key).await?;
            let Some(doc) = record.as_ref().map(UnmanagedDoc::read).transpose()? else { continue };
            if doc.is_unmanaged(project, scopes).await? {
                return Ok(Some(doc.native_id));
            }
        }
    }
    Ok(None)
}

impl UnmanagedDoc {
    pub fn from_discovered(target: &Row, found: Discovered) -> Self {
        Self {
            target: target.label.as_str().into(),
            type_name: found.type_name,
            native_id: found.native_id,
            label: found.label,
            properties: found.properties,
            withheld: BTreeMap::new(),
            is_default: found.is_default,
            found_in: None,
        }
    }

    /// Whether no row has the object.
    pub async fn is_unmanaged(
        &self,
        project: &ProjectId,
        scopes: &mut Scopes<'_>,
    ) -> Result<bool, ControlError> {
        let location = Location { project, stack: &target_stack(project), target: &self.target };
        Ok(scopes
            .owners(location, &self.type_name, &self.native_id, Some(&self.properties))
            .await?
            .is_empty())
    }

    /// Decodes a record.
    pub fn read(record: &StoredObject) -> Result<Self, UnreadableRecord> {
        Self::from_document(&record.id, &record.doc)
    }

    /// The object that stores this record.
    pub fn record(&self, project: &ProjectId) -> NewObject {
        self.new_object(&found_id(project, &self.target, &self.type_name, &self.native_id), Some(project))
    }
}

impl Record for UnmanagedDoc {
    const TYPE: &'static str = "forma_found";
    const REMEDY: &'static str = "replace it with `formwork discover`";

    fn keys(&self) -> Vec<UniqueKey> {
        let key = |key, value| key_at(key, &self.target, &self.type_name, value);
        vec![key("label", &self.label), key("native_id", self.native_id.as_str())]
    }

    fn links(&self) -> Vec<Link> {
        vec![at_target(self.target.as_str())]
    }
}

/// The id of the record of a found object.
pub fn found_id(
    project: &ProjectId,
    target: &TargetName,
    type_name: &TypeName,
    native_id: &NativeId,
) -> String {
    let whose = serde_json::json!([project, target, type_name, native_id]);
    format!("fnd_{}", &sha256_hex(whose.to_string().as_bytes())[..24])
}

/// The query for the records of a project, or of one of its targets.
pub fn records(project: &ProjectId, target: Option<&str>) -> ListQuery {
    UnmanagedDoc::query().in_project(project).linked(target.map(at_target)).page(MAX_RECORDS, 0)
}

/// The writes that delete the records of a target.
pub async fn forgotten(
    reader: &dyn Reader,
    project: &ProjectId,
    target: &str,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let found = reader.objects(&records(project, Some(target))).await?.items;
    Ok(found.into_iter().map(|record| ObjectWrite::Delete { id: record.id }).collect())
}

/// The link that lists the records of a target.
fn at_target(name: &str) -> Link {
    Link { field: "target".to_owned(), to: format!("forma_target:{name}") }
}

/// The unique key that finds a record by its label or native id, within one target and type.
fn key_at(key: &str, target: &TargetName, type_name: &TypeName, value: &str) -> UniqueKey {
    UniqueKey { key: key.to_owned(), value: serde_json::json!([target, type_name, value]).to_string() }
}

impl Searchable for UnmanagedDoc {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        let value = match field {
            "stack" => UNMANAGED,
            "type" => self.type_name.as_str(),
            "label" => &self.label,
            "target" => self.target.as_str(),
            "native_id" => self.native_id.as_str(),
            "managed" => return vec![truth(false)],
            "default" => return vec![truth(self.is_default)],
            "tag" => return Tags::from_properties(&self.properties).field_values(),
            _ => return Vec::new(),
        };
        vec![Cow::Borrowed(value)]
    }
}
