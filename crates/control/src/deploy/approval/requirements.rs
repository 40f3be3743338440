//! The stacks and formations of a project that require approval. They are kept by name, so a requirement outlives a destroy.

use crate::ControlError;
use formwork_core_model::ProjectId;
use formwork_store_core::{ObjectWrite, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The approval that a change of a stack needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// Whether the owner of the submitting credential may approve.
    pub allow_self: bool,
}

#[derive(Serialize, Deserialize)]
struct RequirementsDoc {
    stacks: BTreeMap<String, Requirement>,
}

impl Record for RequirementsDoc {
    const TYPE: &'static str = "approval_requirements";
}

/// The one record of a project's requirements.
pub(crate) struct Requirements {
    project: ProjectId,
    /// `None` until it is first written.
    original: Option<Original>,
    pub(crate) stacks: BTreeMap<String, Requirement>,
}

impl Requirements {
    pub(crate) fn id(project: &ProjectId) -> String {
        format!("approvals_{project}")
    }

    pub(crate) async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<Self, ControlError> {
        let record = RequirementsDoc::load(reader, &Self::id(project)).await?;
        let (stacks, original) = record.map(|record| (record.doc.stacks, record.original)).unzip();
        Ok(Self { project: project.clone(), original, stacks: stacks.unwrap_or_default() })
    }

    /// The write that stores them. It fails if they have changed since they were read.
    pub(crate) fn write(&self) -> ObjectWrite {
        let doc = RequirementsDoc { stacks: self.stacks.clone() };
        doc.write(&Self::id(&self.project), Some(&self.project), self.original.as_ref())
    }
}
