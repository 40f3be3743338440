//! Plans the deletion of rows from the state alone, for a destroy and for `state rm`.

use super::FormaPlanner;
use super::common::{plan_deletion, request_from_rows};
use formwork_core_model::{
    Desired, Matching, Mode, Ownership, ProjectId, Row, RowId, StackDesired, StackKey, TARGET_STACK,
    target_stack,
};
use formwork_deploy::prepare::PreparedPlan;
use formwork_engine::progress::{self, Phase};
use formwork_forma_model::stack_id;
use formwork_planner::{KnownStacks, PlanRequest};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use std::collections::BTreeSet;
use std::sync::Arc;

impl FormaPlanner {
    /// Plans the deletion of the `to_delete` rows, of which the `released` ones only leave the state.
    pub(crate) async fn plan_destroy(
        &self,
        project: &ProjectId,
        all: &[(String, Vec<Row>)],
        to_delete: &BTreeSet<RowId>,
        released: &BTreeSet<RowId>,
    ) -> Result<PreparedPlan, ControlError> {
        let _phase = progress::enter(Phase::Planning);
        let mut stacks = Vec::new();
        let mut rows = Vec::new();
        let targets = target_stack(project);
        let key = StackKey::new(project.clone(), TARGET_STACK);
        for (label, of_stack) in all.iter().filter(|(label, _)| label != TARGET_STACK) {
            let going: Vec<Row> =
                of_stack.iter().filter(|row| to_delete.contains(&row.id)).cloned().collect();
            if !going.is_empty() {
                let key = StackKey::new(project.clone(), label.as_str());
                let ownership = Ownership::Full;
                let matching = Matching::TypeLabelTarget;
                stacks.push(StackDesired::nothing(stack_id(project, label), key, ownership, matching));
                rows.extend(going);
            }
        }
        // The remaining targets are loaded too, since the deletions use their configuration.
        let of_targets = self.services.rows(&targets).await?;
        let mut known = KnownStacks::new();
        if of_targets.iter().any(|row| to_delete.contains(&row.id)) {
            let stack = StackDesired::nothing(targets, key, Ownership::Full, Matching::TypeLabel);
            stacks.push(StackDesired { mode: Mode::Patch, ..stack });
        } else {
            known.insert(key, targets);
        }
        rows.extend(of_targets);
        let desired = Desired { project: project.clone(), stacks, source_map: Arc::default() };
        let from_rows = request_from_rows(&desired, &rows, &self.services.catalog, &self.services.key);
        let planning = plan_deletion(&PlanRequest { known: &known, going: to_delete, released, ..from_rows });
        let output = planning.map_err(|found| super::safeguards::unplannable(&found))?;
        let _stage = Stage::for_desired("prepare", &desired);
        self.pipeline.preparer.prepare(output, rows).await
    }
}
