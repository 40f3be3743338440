//! The stored form of a prepared plan, for plan files and for the saved plans of templates.
//!
//! It is sealed, so no migration converts it. This file is the one reader of the forms that earlier releases saved.

use crate::assess::{Assessor, Preview, ShownPlan};
use crate::describe::changed_parts;
use crate::describe::changes::PlanChange;
use crate::locate::displacement::TargetConsent;
use crate::locate::places::Arrivals;
use crate::prepare::PreparedPlan;
use crate::prepare::unread::RefreshReport;
use crate::shared::history::Notes;
use crate::shared::history::confirmations::{PartsByStack, latest_confirmations};
use crate::shared::outdated::Assumptions;
use crate::shared::request::options::RequestOptions;
use formwork_core_model::{
    Json, Observation, Plan, PlanAttachments, PlanHash, ProjectId, Row, RowId, RowRef, SecretSlots, StackId,
    Timestamp, is_target_stack,
};
use formwork_engine::versions::SavedVersions;
use formwork_planner::{PartialText, ProviderValue};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectChange, ObjectWrite};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most operations that are searched for the time of a plan.
const MAX_SEARCHED: usize = 1000;

/// All that is saved beside a plan and its secrets. The members of both parts are stored in one JSON object.
#[derive(Serialize)]
pub struct Saved<T> {
    #[serde(flatten)]
    pub inputs: SavedInputs,
    /// The facts that only one front end has.
    #[serde(flatten)]
    pub own: T,
}

impl<T: DeserializeOwned> Saved<T> {
    /// Reads each part by itself, because Serde cannot read a flattened map whose keys are numbers.
    pub fn decode(stored: &Json) -> Result<Self, serde_json::Error> {
        Ok(Self { inputs: SavedInputs::deserialize(stored)?, own: T::deserialize(stored)? })
    }
}

/// The fields of a [`PreparedPlan`] that are saved, and the conditions under which it is still current. Earlier releases
/// saved only some of them.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedInputs {
    #[serde(flatten)]
    pub assumed: Assumptions,
    /// The places that it was made for, where they were not the recorded ones.
    pub places: Arrivals,
    /// The versions of all providers at planning time, since a call of a module pins none.
    pub provider_versions: String,
    /// The choice among the installed versions, which it runs with.
    pub versions: Option<SavedVersions>,
    pub observed: Vec<Observation>,
    pub refresh: Option<RefreshReport>,
    pub may_connect: bool,
    pub partial_texts: Vec<PartialText>,
    pub provider_values: Vec<ProviderValue>,
    pub records: Vec<ObjectWrite>,
    pub declared_stacks: BTreeSet<StackId>,
    pub file_changes: Vec<ObjectChange>,
    pub confirms: PartsByStack,
    pub notes: Notes,
    pub target_consent: TargetConsent,
}

impl Assessor {
    /// The number of a project's latest operation, or 0. Take it before planning, so that no operation falls between.
    ///
    /// # Errors
    /// The store fails.
    pub async fn latest_operation(&self, project: &ProjectId) -> Result<u64, ControlError> {
        let latest = self.services.reader.latest_operations(project, None, 1).await?;
        Ok(latest.first().map_or(0, |(number, _)| *number))
    }

    /// The assumption that no operation or confirmation has followed a plan.
    ///
    /// # Errors
    /// The store fails.
    pub async fn assumed_history(
        &self,
        plan: &Plan,
        changes: &[PlanChange],
        after_operation: u64,
    ) -> Result<Assumptions, ControlError> {
        let changed = changed_parts(&self.services, plan, changes);
        let confirmations = latest_confirmations(&self.services, &plan.project, &changed).await?;
        Ok(Assumptions { after_operation: Some(after_operation), confirmations, ..Assumptions::default() })
    }

    /// Splits a preview into the plan to show, and the inputs and the secrets to save.
    ///
    /// # Errors
    /// The store fails.
    pub async fn save(
        &self,
        preview: Preview,
        after_operation: u64,
    ) -> Result<(ShownPlan, SavedInputs, SecretSlots), ControlError> {
        let Preview { shown, prepared, places } = preview;
        // Every field is named, so that a new one cannot be lost without a decision.
        let PreparedPlan {
            plan,
            secrets,
            attachments,
            rows,
            observed,
            refresh,
            may_connect,
            partial_texts,
            provider_values,
            records,
            declared_stacks,
            file_changes,
            confirms,
            notes,
            target_consent,
            // The preview has these.
            hash: _,
            warnings: _,
            known_places: _,
            // The plan has passed the guards that need these.
            findings: _,
            unasked: _,
            asked: _,
            unread: _,
            adopt_unchanged: _,
            scope: _,
            overwrite_consent: _,
            remains: _,
            stack_secrets: _,
            // Other applies may read those stacks before it runs.
            unchanged: _,
            // Such plans are not saved.
            is_incomplete: _,
            state_edit: _,
            is_unattended: _,
            lists_failed_reads: _,
            // These are set when it is applied.
            saved_provider_versions: _,
            takes_decisions_later: _,
            restore_inputs: _,
            reports: _,
        } = prepared;
        let inputs = SavedInputs {
            assumed: Assumptions {
                rows: used(&plan, &rows),
                ..self.assumed_history(&plan, &shown.changes, after_operation).await?
            },
            places: places.arrivals(),
            provider_versions: self.services.catalog.provider_versions(),
            versions: self.versions.saved(),
            observed: observed.into_values().collect(),
            refresh,
            may_connect,
            partial_texts,
            provider_values,
            records,
            declared_stacks,
            file_changes,
            confirms,
            notes,
            target_consent,
        };
        Ok((shown, inputs, attachments.stored_with(&secrets)))
    }

    /// Makes the request use the versions of providers that a plan was made with. One of an earlier release has only the
    /// text of their builds.
    ///
    /// # Errors
    /// The store fails.
    pub async fn restore_versions(&self, plan: &Plan, inputs: &SavedInputs) -> Result<(), ControlError> {
        let saved = inputs.versions.clone().unwrap_or_else(|| {
            let stacks = plan.stacks.iter().map(|stack| stack.id.clone()).collect();
            self.engine.versions().saved_as_builds(&inputs.provider_versions, stacks)
        });
        self.versions.restore(Some(&saved)).await
    }

    /// The options of a request that applies a plan, which was saved at the time `created_at`.
    ///
    /// # Errors
    /// The store fails.
    pub async fn options_of_saved(
        &self,
        inputs: &SavedInputs,
        project: &ProjectId,
        created_at: Timestamp,
        of_request: &RequestOptions,
    ) -> Result<RequestOptions, ControlError> {
        let mut assumed =
            Assumptions { objects: of_request.assumed.objects.clone(), ..inputs.assumed.clone() };
        if assumed.after_operation.is_none() {
            assumed.after_operation = Some(self.last_operation_by(project, created_at).await?);
        }
        Ok(RequestOptions { assumed: Arc::new(assumed), ..of_request.for_saved_plan() })
    }

    /// The number of the last operation that had started at a time, for a plan up to 0.2.0, which has only that time. If
    /// none is found, all operations count as later ones.
    async fn last_operation_by(&self, project: &ProjectId, time: Timestamp) -> Result<u64, ControlError> {
        let operations = self.services.reader.latest_operations(project, None, MAX_SEARCHED).await?;
        let earlier = operations
            .into_iter()
            .find(|(_, operation)| operation.as_ref().is_ok_and(|operation| operation.started_at <= time));
        Ok(earlier.map_or(0, |(number, _)| number))
    }
}

impl SavedInputs {
    /// The plan as it was prepared, with the present rows.
    pub fn into_prepared(
        self,
        plan: Arc<Plan>,
        hash: PlanHash,
        mut secrets: SecretSlots,
        rows: Vec<Row>,
    ) -> PreparedPlan {
        PreparedPlan {
            attachments: PlanAttachments::take_from(&mut secrets),
            secrets,
            known_places: self.places.into(),
            saved_provider_versions: Some(self.provider_versions),
            observed: self.observed.into_iter().map(|seen| (seen.row().clone(), seen)).collect(),
            refresh: self.refresh,
            may_connect: self.may_connect,
            partial_texts: self.partial_texts,
            provider_values: self.provider_values,
            records: self.records,
            declared_stacks: self.declared_stacks,
            file_changes: self.file_changes,
            confirms: self.confirms,
            notes: self.notes,
            target_consent: self.target_consent,
            ..PreparedPlan::new(plan, hash, rows)
        }
    }
}

/// The revisions of the rows that a plan uses: those that its steps refer to, and their targets.
fn used(plan: &Plan, rows: &[Row]) -> BTreeMap<RowId, u64> {
    let mut ids: BTreeSet<&RowId> = BTreeSet::new();
    let mut targets: BTreeSet<&str> = BTreeSet::new();
    for step in &plan.steps {
        targets.insert(step.target.name.as_str());
        ids.extend(step.references.iter().filter_map(RowRef::existing));
    }
    let is_used = |row: &&Row| {
        ids.contains(&row.id) || (is_target_stack(&row.stack) && targets.contains(row.label.as_str()))
    };
    rows.iter().filter(is_used).map(|row| (row.id.clone(), row.revision)).collect()
}
