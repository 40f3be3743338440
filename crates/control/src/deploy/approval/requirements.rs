//! The stacks and formations of a project that require approval. They are kept by name, so a requirement outlives a destroy.

use crate::ControlError;
use formwork_core_model::{ProjectId, WireCode};
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite, Reader};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const TYPE: &str = "approval_requirements";

/// The approval that a change of a stack needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// Whether the owner of the submitting credential may approve.
    pub allow_self: bool,
}

/// The one record of a project's requirements.
pub(crate) struct Requirements {
    project: ProjectId,
    /// `None` until it is first written.
    version: Option<u64>,
    pub(crate) stacks: BTreeMap<String, Requirement>,
}

impl Requirements {
    pub(crate) fn id(project: &ProjectId) -> String {
        format!("approvals_{project}")
    }

    pub(crate) async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<Self, ControlError> {
        let Some(mut object) = reader.object(&Self::id(project)).await? else {
            return Ok(Self { project: project.clone(), version: None, stacks: BTreeMap::new() });
        };
        let damaged =
            |_| ControlError::new(WireCode::InternalError, "The required approvals cannot be read.");
        let stacks = serde_json::from_value(object.doc["stacks"].take()).map_err(damaged)?;
        Ok(Self { project: project.clone(), version: Some(object.version), stacks })
    }

    /// The write that stores them. It fails if they have changed since they were read.
    pub(crate) fn write(&self) -> ObjectWrite {
        let (id, doc) = (Self::id(&self.project), serde_json::json!({ "stacks": self.stacks }));
        let (keys, links) = (Vec::new(), Vec::new());
        if self.version.is_some() {
            return ObjectWrite::Update(ObjectChange {
                id,
                expected_version: self.version,
                doc,
                keys,
                links,
            });
        }
        let (type_name, project) = (TYPE.to_owned(), Some(self.project.clone()));
        ObjectWrite::Insert(NewObject { id, type_name, project, doc, keys, links })
    }
}
