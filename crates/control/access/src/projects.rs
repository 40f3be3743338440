//! Reading projects. A project is the scope of names, references and permissions.

use formwork_core_model::{ProjectId, Timestamp};
use formwork_identity::Principal;
use formwork_platform::ProjectSettings;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{ListQuery, Reader, Record, StoredObject, StoredRecord, UniqueKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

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
    pub fn of(object: StoredObject) -> Result<Self, ControlError> {
        let settings = ProjectSettings::of(&object)?;
        let StoredRecord { id, doc, created_at, updated_at, .. } = ProjectDoc::decode(object)?;
        Ok(Self { id: id.into(), name: doc.name, settings, created_at, updated_at })
    }
}

/// Reads the records of projects, without checking permissions.
pub struct ProjectRecords {
    reader: Arc<dyn Reader>,
}

impl ProjectRecords {
    pub fn new(services: &Services) -> Self {
        Self { reader: services.reader.clone() }
    }

    /// The ids of all projects, oldest first.
    pub async fn ids(&self) -> Result<Vec<ProjectId>, ControlError> {
        let mut ids = Vec::new();
        loop {
            let page = self.reader.objects(&all(BATCH, ids.len())).await?;
            let last = page.items.len() < BATCH;
            ids.extend(page.items.into_iter().map(|object| ProjectId::from(object.id)));
            if last {
                return Ok(ids);
            }
        }
    }

    /// The settings of a project, or the defaults if it does not exist.
    pub async fn settings(&self, id: &ProjectId) -> Result<ProjectSettings, ControlError> {
        let found = self.reader.object(id.as_str()).await?.filter(|object| object.type_name == TYPE);
        Ok(found.map(|object| ProjectSettings::of(&object)).transpose()?.unwrap_or_default())
    }

    pub async fn get(&self, id: &ProjectId) -> Result<Project, ControlError> {
        let found = self.reader.object(id.as_str()).await?;
        found.filter(|object| object.type_name == TYPE).map_or_else(|| Err(missing(id)), Project::of)
    }

    /// Checks that a project exists. A write checks again in its own transaction.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`.
    pub async fn check_project_exists(&self, id: &ProjectId) -> Result<(), ControlError> {
        self.get(id).await.map(drop)
    }

    /// The projects that audit reads, among these or among all.
    pub(crate) async fn reads_audited(
        &self,
        among: Option<&[ProjectId]>,
    ) -> Result<Vec<ProjectId>, ControlError> {
        match among {
            Some([]) => return Ok(Vec::new()),
            Some([one]) => {
                let audited = self.settings(one).await?.audit_reads_enabled;
                return Ok(if audited { vec![one.clone()] } else { Vec::new() });
            }
            _ => {}
        }
        let among: Option<BTreeSet<&str>> = among.map(|ids| ids.iter().map(ProjectId::as_str).collect());
        let is_asked = |id: &str| among.as_ref().is_none_or(|ids| ids.contains(id));
        let mut audited = Vec::new();
        let mut offset = 0;
        loop {
            let page = self.reader.objects(&all(BATCH, offset)).await?;
            offset += page.items.len();
            let last = page.items.len() < BATCH;
            for object in page.items.into_iter().filter(|object| is_asked(&object.id)) {
                if ProjectSettings::of(&object)?.audit_reads_enabled {
                    audited.push(ProjectId::from(object.id));
                }
            }
            if last {
                return Ok(audited);
            }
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
