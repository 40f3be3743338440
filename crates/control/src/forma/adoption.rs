//! Imports of a forma: an apply that only adopts the objects of a Terraform state, and an `importId` that has done its work.

use super::FormaPlanner;
use super::plan::FormaPlanInput;
use crate::deploy::import::stand_in;
use crate::deploy::import_calls::{Instance, Instances};
use crate::{ControlError, Principal};
use formwork_forma_model::extract::TerraformInstance;
use formwork_forma_model::{Forma, stack_id};
use formwork_model::{
    Action, Catalog as _, Certainty, Desired, Label, Mode, NativeId, Observation, Plan, Row, RowId, Secret,
    StackId, TypeName, is_target_stack,
};
use formwork_plugin::ImportSource;
use std::collections::BTreeMap;

impl FormaPlanner {
    /// Drops the `importId` of each resource that is in the state, if the object with that id no longer exists. The id
    /// may then stay in the source, as `extract` writes it, while the object is replaced or created again.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub(super) async fn drop_spent_imports(
        &self,
        p: &Principal,
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        // Each import of a managed resource, with the id under which its object is observed.
        let (mut imports, mut probes) = (Vec::new(), Vec::new());
        let mut managed = None;
        for (at, stack) in input.desired.stacks.iter().enumerate() {
            for (index, resource) in stack.resources.iter().enumerate() {
                let (Some(id), Some(target)) = (&resource.import, &resource.target) else { continue };
                let managed = managed.get_or_insert_with(|| by_name(&input.rows));
                let Some(row) = managed.get(&(&stack.id, &resource.type_name, &resource.label)) else {
                    continue;
                };
                if row.has(&resource.type_name, id) {
                    imports.push((at, index, row.id.clone()));
                } else if self.catalog.get(&resource.type_name).is_some_and(|it| !it.abilities().imports) {
                    let probe = RowId::from(format!("import/{}", row.id));
                    imports.push((at, index, probe.clone()));
                    probes.push(stand_in(
                        probe,
                        &stack.id,
                        (&resource.type_name, &resource.label),
                        target,
                        id.clone(),
                    ));
                }
            }
        }
        let probed = self.deployer.observe(p, &input.desired.project, &probes, &input.rows).await?;
        for (at, index, row) in imports {
            if matches!(probed.get(&row).or(input.observed.get(&row)), Some(Observation::Gone { .. })) {
                input.desired.stacks[at].resources[index].import = None;
            }
        }
        Ok(())
    }
}

/// The rows that have an object, by stack, type and label.
fn by_name(rows: &[Row]) -> BTreeMap<(&StackId, &TypeName, &Label), &Row> {
    let live = rows.iter().filter(|row| row.current.is_some());
    live.map(|row| ((&row.stack, &row.type_name, &row.label), row)).collect()
}

/// Marks the resources that adopt an instance as imports, and returns the instances. If there are any, every
/// stack is planned as a patch, so that undeclared resources are not deleted.
///
/// # Errors
/// `VALIDATION_FAILED` for an instance whose resource is not declared, or cannot be imported.
pub(super) fn prepare(
    forma: &Forma,
    desired: &mut Desired,
    imports: impl Fn(&TypeName) -> bool,
) -> Result<Instances, ControlError> {
    let key = |it: &formwork_forma_model::Adoption| {
        (stack_id(&desired.project, &it.stack), it.type_name.clone(), it.label.clone())
    };
    let instances: Instances =
        forma.selection.adopt.iter().map(|it| (key(it), instance(&it.instance))).collect();
    if instances.is_empty() {
        return Ok(instances);
    }
    let mut marked = 0;
    for stack in &mut desired.stacks {
        stack.mode = Mode::Patch;
        for resource in stack.resources.iter_mut().filter(|it| imports(&it.type_name)) {
            if instances.contains_key(&(stack.id.clone(), resource.type_name.clone(), resource.label.clone()))
            {
                // A placeholder until the plugin returns the native id.
                resource.import = Some(NativeId::new(resource.label.as_str()));
                marked += 1;
            }
        }
    }
    if marked < instances.len() {
        let message = "`Selection.Adopt` names a resource that the forma does not declare, or whose plugin cannot import";
        return Err(ControlError::validation(message));
    }
    Ok(instances)
}

fn instance(of: &TerraformInstance) -> Instance {
    Instance {
        source: ImportSource::TerraformState(Secret::new(of.expose().clone())),
        certainty: if of.is_tainted() { Certainty::Tainted } else { Certainty::Certain },
    }
}

/// Rejects a plan that would do more than adopt.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(super) fn demand_no_writes(plan: &Plan) -> Result<(), ControlError> {
    let writes = |step: &&formwork_model::Step| match step.action {
        Action::NoOp | Action::Adopt { .. } | Action::Record | Action::Read => false,
        Action::Create | Action::Update => !is_target_stack(&step.stack),
        _ => true,
    };
    match plan.steps.iter().find(writes) {
        Some(step) => Err(ControlError::validation(format!(
            "Nothing was imported: the forma would also {} `{}`, and an import changes no object. Make that change afterwards",
            step.action.name(),
            step.label
        ))),
        None => Ok(()),
    }
}
