//! Who started an operation, from where, and why.

use super::{HistorySubject, read_entry};
use crate::shared::restore::RestoredResource;
use formwork_core_model::{
    Action, EditRole, Json, ObjectAction, OperationId, OperationKind, Plan, PlanHash, ProjectId, Row, Step,
    is_target_stack,
};
use formwork_identity::{ClientReport, Principal};
use formwork_services::error::ControlError;
use formwork_store_core::{Reader, StoreError, StoredObject};
use futures_util::future::BoxFuture;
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
    /// For an operation of several formae, the file of each stack.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Whether a server began it. Release 0.5.0 and earlier did not record that.
    pub is_served: bool,
    /// The id that the command which began it has drawn for itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invocation: Option<String>,
    /// The hash of the saved plan that it applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub saved_plan: Option<PlanHash>,
    /// The review that it applies.
    pub review_id: Option<String>,
    /// The person who submitted that review.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub submitted_by: Option<String>,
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
    /// Whether some of those changes are made only if the run finds that they are needed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_conditions: bool,
    /// The resources that its plan cannot bring to the requested state, as in an incomplete rollback.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<RestoredResource>,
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
    /// The circumstances of an operation. A damaged entry counts as empty, so that it keeps no recovery from ending it.
    pub fn load<'a>(
        reader: &'a dyn Reader,
        project: &'a ProjectId,
        operation: &'a OperationId,
    ) -> BoxFuture<'a, Result<Self, StoreError>> {
        Box::pin(async move {
            let entry = reader.history_of(operation, &HistorySubject::About(project).key()).await?;
            Ok(entry.and_then(|entry| read_entry(entry).ok()).unwrap_or_default())
        })
    }

    /// The number of changes of resources in a plan, by action.
    pub fn count(plan: &Plan) -> BTreeMap<String, usize> {
        Self::count_by_name(plan.steps.iter().filter_map(|step| Self::counted_action(plan, step)))
    }

    /// The action under which a step is counted, if any.
    pub fn counted_action(plan: &Plan, step: &Step) -> Option<ObjectAction> {
        match (&step.action, plan.own_action(step)?) {
            _ if is_target_stack(&step.stack) => None,
            // These steps are part of another change.
            (Action::Cleanup { .. } | Action::Edit { role: EditRole::Gives | EditRole::Leaves }, _) => None,
            // A state edit counts as it does for a whole resource.
            (Action::Edit { .. }, _) if plan.kind == OperationKind::Delete => Some(ObjectAction::Forget),
            (_, action) => Some(action),
        }
    }

    /// The number of changes inside groups, by action.
    pub(crate) fn count_objects(plan: &Plan, rows: &[Row]) -> BTreeMap<String, usize> {
        let mut actions = Vec::new();
        let responses: BTreeMap<_, _> =
            rows.iter().filter_map(|row| Some((&row.id, &row.current.as_ref()?.echo))).collect();
        for step in &plan.steps {
            // A group that is only moved or forgotten counts as one resource.
            let is_ended = matches!(step.action, Action::Delete { replacing: false } | Action::Replace);
            let existing = step.row.existing().filter(|_| is_ended).and_then(|row| responses.get(row));
            let changes = plan.object_changes(step, existing.copied());
            actions.extend(changes.iter().filter(|change| change.is_inner()).map(|change| change.action));
        }
        Self::count_by_name(actions)
    }

    /// Counts the actions that change an object.
    pub fn count_by_name(actions: impl IntoIterator<Item = ObjectAction>) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for name in actions.into_iter().filter_map(Self::action_name) {
            *counts.entry(name.to_owned()).or_insert(0) += 1;
        }
        counts
    }

    /// The name that the history has for an action; `None` if it changes no object.
    pub fn action_name(action: ObjectAction) -> Option<&'static str> {
        match action {
            ObjectAction::Create => Some("create"),
            ObjectAction::Adopt => Some("adopt"),
            ObjectAction::Update => Some("update"),
            ObjectAction::Move => Some("rename"),
            ObjectAction::Replace => Some("replace"),
            ObjectAction::Delete => Some("delete"),
            ObjectAction::Forget => Some("forget"),
            _ => None,
        }
    }
}

/// The name of the person, service account or sign-on rule behind a request.
pub async fn person_of(reader: &dyn Reader, principal: &Principal) -> Result<Option<String>, ControlError> {
    let owner = reader.object(principal.owner.as_str()).await?;
    let names = owner.as_ref().map_or_default(StoredObject::names);
    let name = if principal.via.is_job { names.actor() } else { names.username };
    Ok(name.map(str::to_owned).or_else(|| principal.via.report.as_ref()?.account.clone()))
}
