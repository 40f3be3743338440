//! The facts about a plan's source that the history keeps, and the plan itself does not have.

use super::leaves;
use crate::shared::restore::RestoredResource;
use crate::shared::working_directory::WorkingDirectory;
use formwork_core_model::{
    Json, OperationId, Path, Plan, PlanHash, RowId, SourceMap, SourceRange, Step, StepId,
};
use formwork_identity::{ClientReport, Principal};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A file and a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line(pub Arc<str>, pub u32);

impl From<&SourceRange> for Line {
    fn from(place: &SourceRange) -> Self {
        Self(Arc::clone(&place.file), place.line)
    }
}

/// A front end's notes on a plan. A saved plan keeps them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Notes {
    /// The variables, with secrets masked.
    pub variables: BTreeMap<String, Json>,
    /// For a plan of several formae, the file of each stack.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// The files that such a plan leaves out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<String>,
    /// For each step, the lines of its properties by their JSON pointers. A property without one is on its parent's
    /// line.
    pub lines: BTreeMap<StepId, BTreeMap<String, Line>>,
    /// The report of the client that made a saved plan.
    pub planned_from: Option<ClientReport>,
    /// The directory in which a saved plan was made, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub planned_in: Option<WorkingDirectory>,
    /// Its hash, once it is applied as a saved plan.
    #[serde(skip)]
    pub applied_as: Option<PlanHash>,
    pub rollback_to: Option<OperationId>,
    /// The resources that a destroy leaves in its stacks, although its file has applied them.
    #[serde(skip)]
    pub left: Vec<RestoredResource>,
    /// The generator, as `STACK/LABEL`, if the plan is only its rotation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rotates: Option<String>,
    /// The write-only secrets of each row that an earlier template lacks, and that its deploy keeps.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub kept_secrets: BTreeMap<RowId, BTreeSet<String>>,
    /// A template's parameters as its formation records them, with secrets masked.
    #[serde(skip)]
    pub resolved_parameters: Option<Json>,
    /// Where a template came from, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<TemplateOrigin>,
    /// The logical ids of the resources whose data a return to a revision may delete.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub forced: Vec<String>,
}

/// The origin of a deploy's template and parameters, so that a retry can repeat it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TemplateOrigin {
    /// Whether it is the formation's stored template.
    pub is_stored: bool,
    /// The revision that the deploy returns to.
    pub revision: Option<u64>,
    /// The names of the parameters that were passed.
    pub parameters: BTreeSet<String>,
}

impl Notes {
    /// The revision that a formation's deploy returns to.
    pub(crate) fn returns_to(&self) -> Option<u64> {
        self.origin.as_ref()?.revision
    }

    /// Finds the lines of the properties that a plan sets. `path_of` gives the path of a step's properties in the
    /// source.
    pub fn locate(&mut self, plan: &Plan, source: &SourceMap, path_of: &dyn Fn(&Step) -> Option<Path>) {
        for step in plan.steps.iter().filter(|step| step.changes_state()) {
            let Some((after, base)) = step.after.as_ref().zip(path_of(step)) else { continue };
            let own = step.place.as_ref().map(Line::from);
            let line = |path: Path| {
                let line = Line::from(&source.key_place(&base.join(&path))?);
                (Some(&line) != own.as_ref()).then(|| (path.pointer(), line))
            };
            let lines: BTreeMap<_, _> = leaves(after).into_iter().filter_map(line).collect();
            if !lines.is_empty() {
                self.lines.insert(step.id, lines);
            }
        }
    }

    /// A copy of the notes for a plan that is saved. It adds the client's report and the working directory, since the
    /// plan may be applied from another checkout.
    #[must_use]
    pub fn saved(&self, principal: &Principal) -> Self {
        Self {
            planned_from: Some(principal.via.report.as_deref().cloned().unwrap_or_default()),
            planned_in: WorkingDirectory::current(),
            ..self.clone()
        }
    }
}
