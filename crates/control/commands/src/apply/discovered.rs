//! Imports an object that discovery has found, in place of the create that a forma asks for.

use super::phases::ApplyPlanner;
use crate::planning::FormaPlanInput;
use crate::planning::common::keyed_resources;
use crate::records::unmanaged::{discovered_id, has_discoveries};
use formwork_core_model::{Action, Label, Plan, ResourceDesired, RowRef, StackId, Step, TypeName};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::import::import_calls::Instances;
use formwork_deploy::locate::scopes::Scopes;
use formwork_forma_model::ClassDefaults;
use formwork_planner::{Import, ImportKey, PlanOutput};
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

impl ApplyPlanner {
    /// Plans, and adopts discovered objects instead of creating them. A failed plan is retried too, since some
    /// declarations, such as one that keeps a secret, are valid only for an existing object.
    ///
    /// # Errors
    /// The errors of the last plan, and store errors.
    pub(crate) async fn plan_adopting_found(
        &self,
        caller: &AuthorisedCaller,
        defaults: &ClassDefaults,
        input: &mut FormaPlanInput,
    ) -> Result<PlanOutput, ControlError> {
        let first = self.planner.consulted_plan(caller, input).await;
        let created = first.as_ref().map_or_else(|_| without_rows(input), |planning| created(&planning.plan));
        if !self.adopt_discovered(caller, input, &created).await? {
            return first;
        }
        self.complete_patch(defaults, input).await?;
        self.planner.consulted_plan(caller, input).await
    }

    /// Turns creates into imports where discovery found an object of that type on that target, under the
    /// declared label or id. Returns whether there are any.
    ///
    /// # Errors
    /// Store errors.
    async fn adopt_discovered(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        created: &BTreeSet<(StackId, TypeName, Label)>,
    ) -> Result<bool, ControlError> {
        let desired = &mut input.desired;
        let project = desired.project.clone();
        if created.is_empty() || !has_discoveries(&self.services, &project).await? {
            return Ok(false);
        }
        let mut scopes = Scopes::of_request(&self.pipeline.locator, caller);
        for stack in &mut desired.stacks {
            for resource in &mut stack.resources {
                if created.contains(&(stack.id.clone(), resource.type_name.clone(), resource.label.clone())) {
                    resource.import = discovered_id(&self.services, &project, resource, &mut scopes).await?;
                    resource.handling.found = resource.import.is_some();
                }
            }
        }
        let known = std::mem::take(&mut input.imports);
        input.imports = self
            .pipeline
            .importer
            .imports(caller, desired, &input.rows, &Instances::new(), known, &input.provider_plan_cache.fresh)
            .await?;
        // An object that was deleted since discovery cannot be adopted, so it is created.
        for resource in desired.resources_mut() {
            let Some(key) = ImportKey::from_resource(resource) else { continue };
            if matches!(input.imports.get(&key), Some(Import::Gone(_))) {
                input.imports.remove(&key);
                resource.import = None;
                resource.handling.found = false;
            }
        }
        Ok(!input.imports.is_empty())
    }
}

/// The resources that a plan creates, by stack, type and label.
fn created(plan: &Plan) -> BTreeSet<(StackId, TypeName, Label)> {
    let creations = plan.steps.iter().filter(|step| {
        let is_new = match &step.row {
            RowRef::New(_) => true,
            RowRef::Existing(_) => step.before.is_none(),
        };
        step.action == Action::Create && is_new && !step.is_target()
    });
    creations.map(Step::key).collect()
}

/// An estimate of [`created`] for when planning failed: the resources that import nothing, and whose label or alias no
/// row of their type has.
fn without_rows(input: &FormaPlanInput) -> BTreeSet<(StackId, TypeName, Label)> {
    let taken: BTreeSet<_> =
        input.rows.iter().filter(|row| row.is_live()).map(|row| (&row.type_name, &row.label)).collect();
    let is_new = |resource: &ResourceDesired| {
        let mut names = std::iter::once(&resource.label).chain(&resource.alias);
        resource.import.is_none() && !names.any(|name| taken.contains(&(&resource.type_name, name)))
    };
    keyed_resources(&input.desired).filter(|(_, resource)| is_new(resource)).map(|(key, _)| key).collect()
}
