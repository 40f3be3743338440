//! Who started an operation, from where, and why.

use crate::approval::ReviewRecord;
use crate::assess::prepared::PreparedPlan;
use formwork_core_model::{
    Action, EditRole, Json, ObjectAction, OperationId, OperationKind, is_target_stack,
};
use formwork_identity::{ClientReport, Principal};
use formwork_services::error::ControlError;
use formwork_store_core::{Reader, StoredObject};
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
    /// The number of planned changes of resources, by action.
    pub changes: BTreeMap<String, usize>,
    /// The same for the objects of groups.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub object_changes: BTreeMap<String, usize>,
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
        // A review that is applied from its merged source has the files and lines of that commit.
        if let Some(planned) = notes.planned_from.as_ref()
            && review.is_some_and(|review| review.doc.plan_hash != prepared.hash)
        {
            report.commit.clone_from(&planned.commit);
            report.commit_url = None;
            report.dirty = planned.dirty;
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
            changes: Self::count(&prepared.plan),
            object_changes: count_objects(prepared),
        }
    }

    /// The number of changes of resources in a plan, by action.
    pub fn count(plan: &formwork_core_model::Plan) -> BTreeMap<String, usize> {
        let steps = plan.steps.iter().filter(|step| !is_target_stack(&step.stack));
        count_by_name(steps.filter_map(|step| match (&step.action, plan.own_action(step)?) {
            // These steps are part of another change.
            (Action::Cleanup { .. } | Action::Edit { role: EditRole::Gives | EditRole::Leaves }, _) => None,
            // A state edit counts as it does for a whole resource.
            (Action::Edit { .. }, _) if plan.kind == OperationKind::Delete => Some(ObjectAction::Forget),
            (_, action) => Some(action),
        }))
    }
}

/// The name of the person, service account or sign-on rule behind a request.
pub async fn person_of(reader: &dyn Reader, principal: &Principal) -> Result<Option<String>, ControlError> {
    let owner = reader.object(principal.owner.as_str()).await?;
    let names = owner.as_ref().map(StoredObject::names).unwrap_or_default();
    let name = if principal.via.is_job { names.actor() } else { names.username };
    Ok(name.map(str::to_owned).or_else(|| principal.via.report.as_ref()?.account.clone()))
}

/// The number of changes inside groups, by action.
fn count_objects(prepared: &PreparedPlan) -> BTreeMap<String, usize> {
    let plan = &*prepared.plan;
    let mut actions = Vec::new();
    for step in plan.steps.iter().filter(|step| plan.is_group(&step.type_name)) {
        // A group that is only moved or forgotten counts as one resource.
        let row = match step.action {
            Action::Delete { replacing: false } | Action::Replace => {
                prepared.rows.iter().find(|row| Some(&row.id) == step.row.existing())
            }
            _ => None,
        };
        let changes = plan.object_changes(step, row.and_then(|row| Some(&row.current.as_ref()?.echo)));
        actions.extend(changes.iter().filter(|change| change.is_inner()).map(|change| change.action));
    }
    count_by_name(actions)
}

/// Counts the actions that change an object, under the names that the history has for them.
fn count_by_name(actions: impl IntoIterator<Item = ObjectAction>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for action in actions {
        let action = match action {
            ObjectAction::Create => "create",
            ObjectAction::Adopt => "adopt",
            ObjectAction::Update => "update",
            ObjectAction::Move => "rename",
            ObjectAction::Replace => "replace",
            ObjectAction::Delete => "delete",
            ObjectAction::Forget => "forget",
            _ => continue,
        };
        *counts.entry(action.to_owned()).or_insert(0) += 1;
    }
    counts
}
