//! Who started an operation, from where, and why.

use crate::approval::ReviewRecord;
use crate::assess::prepared::PreparedPlan;
use crate::describe::changes::PlanChange;
use crate::describe::details::ShownAction;
use formwork_control_core::error::ControlError;
use formwork_core_model::{Action, EditRole, Json, OperationId, OperationKind, Plan};
use formwork_identity::{ClientReport, Principal};
use formwork_store_core::Reader;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The circumstances of an operation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Provenance {
    /// The name of the user who owns the credential. For a data directory's own token, the client's account.
    pub person: Option<String>,
    /// The client's report. For a plan that was saved, the source is that of the client which planned it.
    pub report: ClientReport,
    /// The client's own project and environment, if the report has those of a saved plan in their place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_in: Option<StartedIn>,
    /// The variables of the forma or the template, with secrets masked.
    pub variables: BTreeMap<String, Json>,
    /// The review that it applies.
    pub review_id: Option<String>,
    /// The person who approved that review.
    pub approved_by: Option<String>,
    /// The reason that was given for applying it without the approval that a stack requires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub emergency: Option<String>,
    /// The operation that it rolls back to.
    pub rollback_to: Option<OperationId>,
    /// The generator that it rotates, as `STACK/LABEL`, if it does nothing else.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rotates: Option<String>,
    /// The number of planned changes of resources and targets, by action.
    pub changes: BTreeMap<String, usize>,
}

/// The project and the environment that a command has selected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StartedIn {
    /// The project's id.
    pub project: Option<String>,
    /// The environment's name.
    pub environment: Option<String>,
}

impl Provenance {
    /// Collects the circumstances from the caller's client, the plan and the review that it applies, if any.
    pub(super) fn of(
        person: Option<String>,
        principal: &Principal,
        prepared: &PreparedPlan,
        changes: &[PlanChange],
        review: Option<&ReviewRecord>,
    ) -> Self {
        let notes = &prepared.notes;
        let mut report = principal.via.report.as_deref().cloned().unwrap_or_default();
        let own = StartedIn { project: report.project.clone(), environment: report.environment.clone() };
        // For a review or a saved plan, describe the source as the planning client reported it.
        if let Some(source) = review.map(|review| &review.doc.report).or(notes.planned_from.as_ref()) {
            let host = report.host;
            let account = report.account;
            let mcp_client = report.mcp_client;
            let message = report.message.or_else(|| source.message.clone());
            // The operation runs with the credentials of the client that applies it, so that one's project comes first.
            let project = report.project.or_else(|| source.project.clone());
            let environment = report.environment.or_else(|| source.environment.clone());
            report =
                ClientReport { host, account, message, mcp_client, project, environment, ..source.clone() };
        }
        let is_own = own.project == report.project && own.environment == report.environment;
        Self {
            person,
            report,
            started_in: (!is_own).then_some(own),
            variables: notes.variables.clone(),
            review_id: review.map(|review| review.id.clone()),
            approved_by: review.and_then(|review| review.doc.approver_names()),
            emergency: None,
            rollback_to: notes.rollback_to.clone(),
            rotates: notes.rotates.clone(),
            changes: Self::count(&prepared.plan, changes),
        }
    }

    /// The number of a plan's changes by action, as its summary counts them.
    pub fn count(plan: &Plan, changes: &[PlanChange]) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for action in changes.iter().filter_map(|change| counted_action(plan, change)) {
            *counts.entry(action.to_owned()).or_insert(0) += 1;
        }
        counts
    }
}

/// The name of the person, service account or sign-on rule behind a request.
pub async fn person_of(reader: &dyn Reader, principal: &Principal) -> Result<Option<String>, ControlError> {
    let doc = reader.object(principal.owner.as_str()).await?.map(|object| object.doc).unwrap_or_default();
    let name = if principal.via.is_job {
        doc["username"].as_str().or(doc["name"].as_str())
    } else {
        doc["username"].as_str()
    };
    Ok(name.map(str::to_owned).or_else(|| principal.via.report.as_ref()?.account.clone()))
}

/// The action under which a change is counted; `None` if it changes nothing.
fn counted_action(plan: &Plan, change: &PlanChange) -> Option<&'static str> {
    let step = plan.step(*change.details.steps.first()?)?;
    // A state edit counts as it does for a whole resource.
    if matches!(&step.action, Action::Edit { role } if !matches!(role, EditRole::Follows)) {
        return Some(if plan.kind == OperationKind::Delete { "forget" } else { "rename" });
    }
    match change.details.shown_action {
        ShownAction::Create => Some("create"),
        ShownAction::Adopt | ShownAction::Overwrite => Some("adopt"),
        ShownAction::Update => Some("update"),
        ShownAction::Move => Some("rename"),
        ShownAction::Replace => Some("replace"),
        ShownAction::Delete | ShownAction::ReplaceCleanup => Some("delete"),
        ShownAction::Forget | ShownAction::ReplaceRetained => Some("forget"),
        ShownAction::Record | ShownAction::Read | ShownAction::NoOp => None,
    }
}
