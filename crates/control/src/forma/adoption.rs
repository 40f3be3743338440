//! An apply that only adopts the objects of a Terraform state.

use crate::ControlError;
use crate::deploy::import_calls::{Instance, Instances};
use formwork_forma_model::extract::TerraformInstance;
use formwork_forma_model::{Forma, stack_id};
use formwork_model::{Action, Certainty, Desired, Mode, NativeId, Plan, Secret, is_target_stack};
use formwork_plugin::ImportSource;

/// Marks the resources that adopt an instance as imports, and returns the instances. If there are any, every
/// stack is planned as a patch, so that undeclared resources are not deleted.
///
/// # Errors
/// `VALIDATION_FAILED` for an instance whose resource is not declared, or cannot be imported.
pub(super) fn prepare(
    forma: &Forma,
    desired: &mut Desired,
    imports: impl Fn(&formwork_model::TypeName) -> bool,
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
