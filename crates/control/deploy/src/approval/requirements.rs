//! The stacks and formations of a project that require approval. They are kept by name, so a requirement outlives a
//! destroy.

use super::PlaceRecord;
use formwork_core_model::ProjectId;
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Original, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The changes of other stacks that need a stack's approval too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Coverage {
    /// All changes in its account, cluster, server or directory. At a shared target that falls back to its objects, so
    /// widening a requirement never weakens it.
    Place,
    /// The changes of its own objects, and of the objects inside those.
    Objects,
}

impl Coverage {
    /// Its name in requests.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Place => "place",
            Self::Objects => "objects",
        }
    }

    /// The coverage with a name.
    ///
    /// # Errors
    /// There is none.
    pub fn parse(name: &str) -> Result<Self, ControlError> {
        let found = [Self::Place, Self::Objects].into_iter().find(|coverage| coverage.as_str() == name);
        found.ok_or_else(|| ControlError::validation("`covers` must be `place` or `objects`"))
    }
}

/// The approval that a change of a stack needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// Whether the owner of the submitting credential may approve.
    pub allow_self: bool,
    /// The number of people who must approve. In a request, `None` keeps the present number; otherwise it is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvers: Option<u32>,
    /// In a request, `None` keeps the present coverage. Otherwise it covers the place, and nothing at a shared target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covers: Option<Coverage>,
    /// Whether another guarded stack may update its own objects without this stack's approval, unless this one uses them.
    /// In a request, `None` keeps the present setting, and a new requirement allows it. Otherwise `None` does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_own_updates: Option<bool>,
}

impl Requirement {
    /// Whether it leaves the rest of the stack's places to other stacks.
    pub fn is_narrow(self) -> bool {
        self.covers == Some(Coverage::Objects)
    }

    /// Whether it leaves another guarded stack's updates to that stack's approvers.
    pub fn allows_own_updates(self) -> bool {
        self.allow_own_updates == Some(true)
    }

    /// The number of people who must approve.
    pub fn approvers(self) -> u32 {
        self.approvers.unwrap_or(1)
    }

    /// Sets the number of approvers. 1 is stored as `None`, so that equal requirements compare as equal.
    #[must_use]
    pub fn with_approvers(self, approvers: u32) -> Self {
        Self { approvers: (approvers > 1).then_some(approvers), ..self }
    }

    /// Combines two requirements, taking the stricter value of each setting.
    pub(crate) fn and(self, other: Self) -> Self {
        let covers = if self.covers == other.covers { self.covers } else { Some(Coverage::Place) };
        let both = Self {
            allow_self: self.allow_self && other.allow_self,
            approvers: None,
            covers,
            allow_own_updates: (self.allows_own_updates() && other.allows_own_updates()).then_some(true),
        };
        both.with_approvers(self.approvers().max(other.approvers()))
    }
}

#[derive(Serialize, Deserialize)]
struct RequirementsDoc {
    stacks: BTreeMap<String, Requirement>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    places: BTreeMap<String, PlaceRecord>,
}

impl Record for RequirementsDoc {
    const TYPE: &'static str = "approval_requirements";
}

/// The one record of a project's requirements.
pub struct Requirements {
    project: ProjectId,
    /// `None` until it is first written.
    original: Option<Original>,
    pub stacks: BTreeMap<String, Requirement>,
    /// The facts about the places of those stacks, by their names.
    pub(crate) places: BTreeMap<String, PlaceRecord>,
}

impl Requirements {
    /// The id of a project's record.
    pub(crate) fn id(project: &ProjectId) -> String {
        format!("approvals_{project}")
    }

    /// Reads a project's requirements. A project without a record has none.
    pub async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<Self, ControlError> {
        let record = RequirementsDoc::load(reader, &Self::id(project)).await?;
        let (doc, original) = record.map(|record| (record.doc, record.original)).unzip();
        let (stacks, places) = doc.map_or_default(|doc| (doc.stacks, doc.places));
        Ok(Self { project: project.clone(), original, stacks, places })
    }

    /// Whether any stack of any project requires approval.
    pub(crate) async fn exist(reader: &dyn Reader) -> Result<bool, ControlError> {
        let all = RequirementsDoc::list(reader, &RequirementsDoc::query()).await?;
        Ok(all.items.iter().any(|record| !record.doc.stacks.is_empty()))
    }

    /// The write that stores them. It fails if they have changed since they were read.
    pub fn write(&self) -> ObjectWrite {
        let mut places = self.places.clone();
        places.retain(|name, _| self.stacks.contains_key(name));
        let doc = RequirementsDoc { stacks: self.stacks.clone(), places };
        doc.write(&Self::id(&self.project), Some(&self.project), self.original.as_ref())
    }
}
