//! The stored record of a formation. Its whole template is encrypted, since literal credentials may
//! appear anywhere in it.

pub mod declared_properties;
pub mod names;
pub mod notes;
pub mod retry;

use super::former_addresses::{FormerIds, InterruptedRenames};
use declared_properties::DeclaredProperties;
use formwork_access::authorise::AccessRequest;
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{
    ErrorCode, Failure, InstanceKey, Json, OperationId, OperationKind, ProjectId, RowId, Sealed, StackId,
};
use formwork_deploy::shared::history::{Notes, TemplateOrigin};
use formwork_iam::Srn;
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use formwork_store_core::{
    KeyRange, Link, ListQuery, ObjectWrite, Original, Reader, Record, StoredObject, StoredRecord, UniqueKey,
    UnreadableRecord,
};
use retry::FailedDeploy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The object type of formation records.
pub const TYPE: &str = "formation";

/// The status of a formation as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FormationStatus {
    /// First deploy in progress.
    Creating,
    /// All resources provisioned.
    Active,
    /// A deploy is in progress.
    Updating,
    /// The last deploy failed.
    Failed,
    /// A destroy is in progress.
    Deleting,
    /// All resources removed.
    Deleted,
    /// The destroy failed.
    DeleteFailed,
}

impl FormationStatus {
    /// The status as it appears in the API and the store.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Creating => "creating",
            Self::Active => "active",
            Self::Updating => "updating",
            Self::Failed => "failed",
            Self::Deleting => "deleting",
            Self::Deleted => "deleted",
            Self::DeleteFailed => "delete_failed",
        }
    }
}

/// The document of a formation's record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FormationDoc {
    pub name: String,
    pub status: FormationStatus,
    /// The last applied template; on a create that has not succeeded yet, the one to be applied.
    #[serde(default)]
    pub template: Option<Sealed>,
    #[serde(default)]
    pub outputs: Option<Json>,
    #[serde(default)]
    pub(crate) metadata: Option<Json>,
    #[serde(default)]
    pub resolved_metadata: Option<Json>,
    #[serde(default)]
    pub resolved_parameters: Option<Json>,
    #[serde(default)]
    pub error: Option<Failure>,
    /// The revision of the last successful deploy.
    #[serde(default)]
    pub(crate) revision: u64,
    #[serde(default, skip_serializing_if = "FormerIds::is_empty")]
    pub former_ids: FormerIds,
    #[serde(default, skip_serializing_if = "InterruptedRenames::is_empty")]
    pub interrupted_renames: InterruptedRenames,
    #[serde(default, skip_serializing_if = "DeclaredProperties::is_empty")]
    pub declared_properties: DeclaredProperties,
    /// The id of the project directory that owns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_project: Option<String>,
    /// The environment that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<EnvironmentName>,
    /// The last deploy, if it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailedDeploy>,
    /// The running deploy, if any.
    #[serde(default)]
    pub pending: Option<PendingDeploy>,
}

/// The values that a running operation writes to the record when it ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PendingDeploy {
    pub operation: OperationId,
    pub kind: OperationKind,
    #[serde(default)]
    pub template: Option<Sealed>,
    #[serde(default)]
    pub resolved_parameters: Option<Json>,
    /// The write-only secrets of each row that the deploy keeps, although its template lacks them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_secrets: BTreeMap<RowId, BTreeSet<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<TemplateOrigin>,
}

impl PendingDeploy {
    /// A deploy of a plan with these notes. A deletion has no template.
    pub(crate) fn new(
        operation: &OperationId,
        kind: OperationKind,
        template: Option<Sealed>,
        notes: &Notes,
    ) -> Self {
        Self {
            operation: operation.clone(),
            kind,
            template,
            resolved_parameters: notes.resolved_parameters.clone(),
            kept_secrets: notes.kept_secrets.clone(),
            origin: notes.origin.clone(),
        }
    }
}

/// A record with its identity.
#[derive(Clone, Debug)]
pub struct FormationRecord {
    pub id: StackId,
    pub project: ProjectId,
    pub doc: FormationDoc,
    pub(crate) original: Original,
    pub(crate) created_at: formwork_core_model::Timestamp,
    pub(crate) updated_at: formwork_core_model::Timestamp,
}

impl FormationRecord {
    /// Decodes the object of a formation.
    pub fn decode(object: StoredObject) -> Result<Self, UnreadableRecord> {
        let project = object.project.clone().ok_or_else(|| UnreadableRecord::at(&object, "project"))?;
        let StoredRecord { id, doc, created_at, updated_at, original, .. } = FormationDoc::decode(object)?;
        Ok(Self { id: id.into(), project, doc, original, created_at, updated_at })
    }

    /// The write that stores another document. It fails if the record has changed since it was read.
    pub(crate) fn replaced_by(&self, doc: &FormationDoc) -> ObjectWrite {
        ObjectWrite::Update(doc.change(&self.original))
    }

    /// The access request for an action on this formation.
    pub fn access_request<'a>(&'a self, action: &'a str) -> AccessRequest<'a> {
        AccessRequest::new(
            action,
            &self.project,
            Srn::new(&self.project, FORMATION_SRN_TYPE, self.id.as_str()),
        )
    }

    /// The last applied template.
    pub fn template(&self, key: &InstanceKey) -> Result<Json, ControlError> {
        match &self.doc.template {
            Some(sealed) => open_template(key, &self.id, sealed),
            None => Ok(Json::Null),
        }
    }
}

impl FormationDoc {
    /// The record of a formation whose first deploy is starting. Its template is stored
    /// immediately, so that a failed deploy can be retried without sending it again.
    pub(crate) fn creating(name: &str, metadata: Option<Json>, pending: PendingDeploy) -> Self {
        Self {
            name: name.to_owned(),
            status: FormationStatus::Creating,
            template: pending.template.clone(),
            outputs: None,
            metadata,
            resolved_metadata: None,
            resolved_parameters: None,
            error: None,
            revision: 0,
            former_ids: FormerIds::default(),
            interrupted_renames: InterruptedRenames::default(),
            declared_properties: DeclaredProperties::default(),
            source_project: None,
            environment: None,
            failed: None,
            pending: Some(pending),
        }
    }

    /// The write that creates the record.
    pub(crate) fn creation(&self, id: &StackId, project: &ProjectId) -> ObjectWrite {
        ObjectWrite::Insert(self.new_object(id.as_str(), Some(project)))
    }
}

impl Record for FormationDoc {
    const TYPE: &'static str = TYPE;

    /// A name is taken as long as its formation is not deleted.
    fn keys(&self) -> Vec<UniqueKey> {
        if self.status == FormationStatus::Deleted {
            return Vec::new();
        }
        vec![UniqueKey { key: NAME_KEY.to_owned(), value: self.name.clone() }]
    }

    fn links(&self) -> Vec<Link> {
        if self.status == FormationStatus::Deleted { Vec::new() } else { vec![live_link()] }
    }
}

/// The unique key of a formation that is not deleted.
const NAME_KEY: &str = "name";

/// The range of the names of a project's formations that are not deleted.
pub fn live_names(project: &ProjectId) -> KeyRange {
    KeyRange::all(project, FormationDoc::TYPE, NAME_KEY)
}

/// The link that lists the formations that are not deleted.
pub fn live_link() -> Link {
    Link { field: "live".to_owned(), to: "formations".to_owned() }
}

/// The query for the formations of a project that are not deleted.
pub fn live_in(project: &ProjectId) -> ListQuery {
    FormationDoc::query().in_project(project).linked(live_link())
}

/// The formations of a project that are not deleted, oldest first.
pub async fn live_formations(
    reader: &dyn Reader,
    project: &ProjectId,
) -> Result<Vec<FormationRecord>, ControlError> {
    let objects = reader.objects(&live_in(project)).await?.items;
    Ok(objects.into_iter().map(FormationRecord::decode).collect::<Result<_, _>>()?)
}

/// The associated data that binds an encrypted template to its formation.
fn template_aad(id: &StackId) -> Vec<u8> {
    format!("formation:{id}:template").into_bytes()
}

/// Encrypts a template and binds it to its formation.
pub(crate) fn seal_template(key: &InstanceKey, id: &StackId, template: &Json) -> Sealed {
    key.seal(&template_aad(id), template.to_string().as_bytes())
}

/// Decrypts a formation's template.
pub(crate) fn open_template(key: &InstanceKey, id: &StackId, sealed: &Sealed) -> Result<Json, ControlError> {
    let refused = || {
        ControlError::new(
            ErrorCode::SecretNotDecryptable,
            format!("The template of formation '{id}' cannot be decrypted with this instance key."),
        )
    };
    let opened = key.open(&template_aad(id), sealed).map_err(|_| refused())?;
    serde_json::from_slice(opened.expose()).map_err(|_| refused())
}
