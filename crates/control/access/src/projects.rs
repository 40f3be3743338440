//! Reading projects, without checking permissions. A project is the scope of names, references and permissions.

use formwork_core_model::{ProjectId, Timestamp};
use formwork_identity::Principal;
use formwork_platform::ProjectSettings;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{ListQuery, Reader, Record, StoredObject, StoredRecord, UniqueKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub const TYPE: &str = "project";

/// The number of projects read per query.
const BATCH: usize = 500;

/// A project.
#[derive(Clone, Debug, PartialEq)]
pub struct Project {
    /// Its id (`proj_…`).
    pub id: ProjectId,
    /// Its name, unique.
    pub name: String,
    /// Its settings.
    pub settings: ProjectSettings,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it last changed.
    pub updated_at: Timestamp,
}

/// The part of a project's record that is not one of the platform's settings.
#[derive(Serialize, Deserialize)]
pub struct ProjectDoc {
    pub name: String,
}

impl Record for ProjectDoc {
    const TYPE: &'static str = TYPE;

    /// Makes the name unique among projects.
    fn keys(&self) -> Vec<UniqueKey> {
        vec![UniqueKey { key: "name".to_owned(), value: self.name.clone() }]
    }
}

impl Project {
    /// Decodes a stored project.
    pub fn from_object(object: StoredObject) -> Result<Self, ControlError> {
        let settings = ProjectSettings::from_project(&object)?;
        let StoredRecord { id, doc, created_at, updated_at, .. } = ProjectDoc::decode(object)?;
        Ok(Self { id: id.into(), name: doc.name, settings, created_at, updated_at })
    }
}

/// The ids of all projects, oldest first.
pub async fn project_ids(services: &Services) -> Result<Vec<ProjectId>, ControlError> {
    let mut ids = Vec::new();
    loop {
        let page = services.reader.objects(&all(BATCH, ids.len())).await?;
        let last = page.items.len() < BATCH;
        ids.extend(page.items.into_iter().map(|object| ProjectId::from(object.id)));
        if last {
            return Ok(ids);
        }
    }
}

/// The settings of a project, or the defaults if it does not exist.
pub async fn project_settings(services: &Services, id: &ProjectId) -> Result<ProjectSettings, ControlError> {
    let found = services.reader.object(id.as_str()).await?.filter(|object| object.type_name == TYPE);
    Ok(found.map(|object| ProjectSettings::from_project(&object)).transpose()?.unwrap_or_default())
}

pub async fn load_project(services: &Services, id: &ProjectId) -> Result<Project, ControlError> {
    let found = services.reader.object(id.as_str()).await?;
    found.filter(|object| object.type_name == TYPE).map_or_else(|| Err(missing(id)), Project::from_object)
}

/// Checks that a project exists. A write checks again in its own transaction.
///
/// # Errors
/// `RESOURCE_NOT_FOUND`.
pub async fn check_project_exists(services: &Services, id: &ProjectId) -> Result<(), ControlError> {
    load_project(services, id).await.map(drop)
}

/// The projects that audit reads, among these or among all.
pub(crate) async fn projects_auditing_reads(
    services: &Services,
    among: Option<&[ProjectId]>,
) -> Result<Vec<ProjectId>, ControlError> {
    match among {
        Some([]) => return Ok(Vec::new()),
        Some([one]) => {
            let audited = project_settings(services, one).await?.audit_reads_enabled;
            return Ok(if audited { vec![one.clone()] } else { Vec::new() });
        }
        _ => {}
    }
    let among: Option<BTreeSet<&str>> = among.map(|ids| ids.iter().map(ProjectId::as_str).collect());
    let is_asked = |id: &str| among.as_ref().is_none_or(|ids| ids.contains(id));
    let mut audited = Vec::new();
    let mut offset = 0;
    loop {
        let page = services.reader.objects(&all(BATCH, offset)).await?;
        offset += page.items.len();
        let last = page.items.len() < BATCH;
        for object in page.items.into_iter().filter(|object| is_asked(&object.id)) {
            if ProjectSettings::from_project(&object)?.audit_reads_enabled {
                audited.push(ProjectId::from(object.id));
            }
        }
        if last {
            return Ok(audited);
        }
    }
}

/// Checks that a project exists, so that a missing project is not mistaken for an empty one. The check passes for a
/// caller without any permission there, who must not learn whether the project exists.
///
/// # Errors
/// `RESOURCE_NOT_FOUND`.
pub async fn check_project_known(
    reader: &dyn Reader,
    principal: &Principal,
    id: &ProjectId,
) -> Result<(), ControlError> {
    let exists = reader.object(id.as_str()).await?.is_some_and(|object| object.type_name == TYPE);
    if !exists && crate::membership::is_member(principal, id) { Err(missing(id)) } else { Ok(()) }
}

/// The error for a project that does not exist.
pub fn missing(id: &ProjectId) -> ControlError {
    ControlError::not_found("Project", id.as_str())
}

/// The query for a page of all projects.
pub fn all(limit: usize, offset: usize) -> ListQuery {
    ProjectDoc::query().page(limit, offset)
}
