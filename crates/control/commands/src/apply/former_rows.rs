//! Pairs declarations with the rows that have changed their labels or names in a way that the source may not reflect: by
//! a rollback, or by an [interrupted operation](formwork_deploy::shared::history::interrupted_renames).

use crate::planning::{FormaPlanInput, FormaPlanner};
use crate::records::stacks::NamedStack;
use formwork_core_model::{ProjectId, Row};
use formwork_deploy::authorise::Clearance;
use formwork_deploy::shared::history::interrupted_renames::find_aliases;
use formwork_forma_model::{Forma, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::sync::Arc;

/// Searches the history for the rows that declarations mean.
pub(crate) struct FormerRowFinder {
    pub(crate) services: Arc<Services>,
    pub(crate) planner: Arc<FormaPlanner>,
}

impl FormerRowFinder {
    pub(crate) fn new(services: &Arc<Services>, planner: &Arc<FormaPlanner>) -> Self {
        Self { services: services.clone(), planner: planner.clone() }
    }

    /// Like [`load`](FormaPlanner::load), and gives declarations the aliases of such rows. `forma` is the whole one.
    pub(crate) async fn load_with_former_rows(
        &self,
        clearance: &Clearance,
        forma: &Forma,
        stacks: &[NamedStack],
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        self.planner.load(clearance, input).await?;
        let project = &input.desired.project;
        let is_declared = |row: &Row| declares(forma, project, row);
        let docs = stacks.iter().filter_map(|stack| stack.doc().or(stack.inherited.as_ref()));
        let recorded: Vec<_> = docs.map(|doc| &doc.interrupted_renames).collect();
        let aliases =
            find_aliases(&*self.services.reader, &input.request(&self.planner), &recorded, &is_declared)
                .await?;
        // An alias may move a row to another target, which loading checks.
        if aliases.add_to(&mut input.desired) {
            self.planner.load(clearance, input).await?;
        }
        if self.add_rolled_back_labels(forma, input).await? {
            self.planner.load(clearance, input).await?;
        }
        self.check_none_moved_away(clearance, forma, input).await
    }
}

/// Whether a forma has a resource with a row's stack, type and label.
pub(crate) fn declares(forma: &Forma, project: &ProjectId, row: &Row) -> bool {
    forma.resources.iter().any(|resource| {
        resource.label == row.label
            && resource.type_name == row.type_name
            && stack_id(project, &resource.stack) == row.stack
    })
}
