//! The options of a request, which reach every stage and guard in one struct.

use crate::shared::outdated::Assumptions;
use crate::shared::request::decisions::Decisions;
use crate::shared::request::emergency::EmergencyReason;
use crate::shared::request::{AskedQuestions, Refresh};
use formwork_core_model::{FileContent, PlanHash};
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The maximum length of a project's id, in bytes.
const MAX_ID: usize = 100;
/// The maximum length of a file's path, in bytes.
const MAX_FILE: usize = 4096;

/// The options of a request that plans or starts an operation. The default allows no exception.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent flag of the request")]
pub struct RequestOptions {
    /// The hash of the approved plan. Any other plan is rejected.
    pub plan_hash: Option<PlanHash>,
    /// Whether to overwrite all drift. A forma's selection can allow that for single resources.
    pub force: bool,
    /// The logical ids of the resources whose data a formation's return to a revision may delete.
    pub forced: Vec<String>,
    /// Whether a rollback leaves the drifted resources that it does not change as they are. A forma's selection says that for an
    /// apply.
    pub keeps_drift: bool,
    /// Whether dependents that the request does not name may change too. If not, such a plan is refused.
    pub cascade: bool,
    /// Whether the request may change a stack of another project or environment, and whether a target may lead to
    /// another place than the one that has its resources.
    pub take_over: bool,
    /// Whether the apply of a forma is restored if it fails. Its `on_failure` must then be `Continue`.
    pub restores: bool,
    /// The objects that the apply of a forma or a template reads. Other requests make their usual reads.
    pub refresh: Refresh,
    /// The logical ids of a template's resources that [`Refresh::Changed`] reads in any case. `*` stands for those with
    /// known drift.
    pub refresh_resources: Vec<String>,
    /// The user's decisions about creates of unknown outcome.
    pub decisions: Decisions,
    /// The project and the file that the request comes from.
    pub source: RequestSource,
    /// The environment that the request is made for.
    pub environment: Option<EnvironmentName>,
    /// The texts of the rules that the request brings from its project, by name. They add to the stored ones.
    pub project_rules: Arc<BTreeMap<String, String>>,
    /// The files that came with the apply of a forma, by their names below their targets' working directories.
    pub uploads: BTreeMap<PathBuf, FileContent>,
    /// The review that the request applies. Naming one grants nothing: the approval guard checks it.
    pub review_id: Option<String>,
    /// A fresh plan with the changes of that review, which runs in place of the stored one. Only the use case that has
    /// compared them sets it.
    pub equivalent_plan: Option<PlanHash>,
    /// The questions of a review's submission, which the plan may repeat. Only the use case that compares them sets it.
    pub repeatable_questions: AskedQuestions,
    /// The reason for skipping the approvals that the plan needs. Giving one grants nothing: the approval guard checks
    /// the caller.
    pub emergency: Option<EmergencyReason>,
    /// The assumptions of the saved plan or the review that the request applies. The use case that opens it sets them.
    pub assumed: Arc<Assumptions>,
    /// Whether the request only asks if a saved plan or a review would run. It gets every check, and starts nothing.
    pub dry_run: bool,
    /// Whether the preview of a forma comes with the snapshot from which it is written in Terraform's format.
    pub wants_reports: bool,
}

impl RequestOptions {
    /// Whether the request applies or looks at a saved plan.
    pub fn is_saved(&self) -> bool {
        self.assumed.after_operation.is_some()
    }

    /// The options that still count when a saved plan is applied. The others were settled when it was made.
    #[must_use]
    pub fn for_saved_plan(&self) -> Self {
        Self {
            decisions: self.decisions.clone(),
            environment: self.environment.clone(),
            project_rules: Arc::clone(&self.project_rules),
            review_id: self.review_id.clone(),
            equivalent_plan: self.equivalent_plan,
            emergency: self.emergency.clone(),
            dry_run: self.dry_run,
            ..Self::default()
        }
    }
}

/// The directory of formae and the file that a request comes from. The default is an unknown source.
///
/// "Project" here is a directory with a `formwork.json`, not the tenant that a `ProjectId` names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestSource {
    pub project: Option<String>,
    pub file: Option<String>,
    /// Whether the client has no project id. A request that only leaves the id out, as the API allows, is not checked.
    pub lacks_id: bool,
    /// Whether the client has found that the files which last declared its stacks' resources no longer do.
    pub has_moved: bool,
}

impl RequestSource {
    /// `file` is relative to the project if that has an id.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for an id that is not well formed, or a path that is too long.
    pub fn new(project: Option<String>, file: Option<String>) -> Result<Self, ControlError> {
        if let Some(problem) = project.as_deref().and_then(Self::id_problem) {
            return Err(ControlError::validation(format!("`source_project` {problem}")));
        }
        if file.as_ref().is_some_and(|file| file.len() > MAX_FILE) {
            return Err(ControlError::validation(format!("`SourceFile` is longer than {MAX_FILE} bytes")));
        }
        Ok(Self { project, file, ..Self::default() })
    }

    /// Why a string cannot be a project's id, as the end of a sentence.
    pub fn id_problem(id: &str) -> Option<String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_valid = (1..=MAX_ID).contains(&id.len()) && id.bytes().all(is_allowed);
        (!is_valid).then(|| format!("must be 1 to {MAX_ID} ASCII letters, digits, `-`, `_` or `.`"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_paths_are_bounded() {
        for id in [String::new(), "a b".to_owned(), "a".repeat(MAX_ID + 1)] {
            assert!(RequestSource::new(Some(id), None).is_err());
        }
        assert!(RequestSource::new(None, Some("a".repeat(MAX_FILE + 1))).is_err());
    }
}
