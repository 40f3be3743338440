//! `state rm CALL/ADDRESS`: stops managing single objects of a group.

use super::steps::{EditedRow, edited_group};
use super::{NamedObjects, check_answer, settled_object};
use crate::formae::State;
use crate::state::ListedRow;
use formwork_core_model::group::{Edit, InnerAction, ObjectChange};
use formwork_core_model::{EditRole, Failure, Object, Patch, ProjectId, Row, RowId};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::import::group_edits::EditContext;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_engine::{EditAnswer, EditQuestion};
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

impl State {
    /// Adds a step for each group that loses some of these objects. They stay at their providers.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for an address without an object; `OUTCOME_UNKNOWN`, `OPERATION_IN_PROGRESS`.
    pub(crate) async fn add_removals(
        &self,
        caller: &AuthorisedCaller,
        named: &[NamedObjects<'_>],
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let mut by_group: BTreeMap<&RowId, (&ListedRow, Vec<String>)> = BTreeMap::new();
        for NamedObjects { group, address } in named {
            by_group.entry(&group.1.id).or_insert((*group, Vec::new())).1.push(address.to_string());
        }
        let project = prepared.plan.project.clone();
        for (listed, addresses) in by_group.into_values() {
            let (stack, row) = listed;
            self.pipeline.locks.ensure_idle(caller, &row.stack).await?;
            let group = settled_object(listed)?;
            let answer = self.ask_to_remove(caller, &project, row, group, addresses).await?;
            let answer = check_answer(&format!("Cannot remove objects of `{}`", row.label), answer)?;

            let cause = format!(
                "objects of `{}` are removed from the state; they stay at their providers",
                row.label
            );
            let outcome = Some(edited_group(group, &answer, None)?);
            let edited = EditedRow { outcome, ..EditedRow::new(stack, row, EditRole::Changes, cause) };
            let removed = answer.edited.removed.iter();
            let patch =
                removed.flat_map(|address| ObjectChange::new(address, InnerAction::Forget).to_patch());
            edited.add_to(prepared, &self.services.catalog).patch = Patch::Final(patch.collect());
        }
        Ok(())
    }

    /// Asks the plugin of a row's `group` for its state without some objects. That needs no target.
    pub(super) async fn ask_to_remove(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        row: &Row,
        group: &Object,
        addresses: Vec<String>,
    ) -> Result<Result<EditAnswer, Failure>, ControlError> {
        let context = EditContext { caller, project, targets: &[] };
        let question = EditQuestion { edit: &Edit::Remove(addresses), row: Some(row), parcel: None };
        let id = group.native_id.clone();
        let asked = provisional_row(row.id.clone(), &row.stack, &row.type_name, &row.label, &"".into(), id);
        self.pipeline.importer.edit_group(context, asked, question).await
    }
}
