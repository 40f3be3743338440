//! The stacks that a forma's resources may move out of.

use super::ApplyForma;
use super::phases::ApplyPlanner;
use crate::planning::FormaPlanInput;
use crate::records::stacks::{NamedStack, known_stack};
use formwork_core_model::{Mode, StackKey};
use formwork_deploy::authorise::{Clearance, Effect};
use formwork_forma_model::stack_id;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

impl ApplyPlanner {
    /// Records the allowed moves in `input`. A row may leave a stack that has no resources in the forma only if the
    /// forma declares that stack, or an alias names it.
    ///
    /// # Errors
    /// `FORBIDDEN` for a stack that an alias names; `VALIDATION_FAILED` for a target to readdress that is not declared.
    pub(crate) async fn allow_moves(
        &self,
        clearance: &Clearance,
        request: &ApplyForma,
        stacks: &[NamedStack],
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        let FormaPlanInput { desired, cascade, relocations, .. } = input;
        let project = &desired.project;
        let forma = &request.forma;
        let is_declared = |name: &&String| forma.targets.iter().any(|target| target.label.as_str() == *name);
        if let Some(name) = forma.selection.readdress.iter().find(|name| !is_declared(name)) {
            return Err(ControlError::validation(format!(
                "Cannot readdress `{name}`: the forma declares no such target."
            )));
        }
        relocations.readdress = forma.selection.readdress.iter().cloned().collect();
        relocations.take_over = request.options.take_over;
        relocations.may_connect = clearance.may_connect();

        let is_empty = |stack: &&NamedStack| desired.stacks.iter().all(|declared| declared.id != stack.id);
        if request.mode == Mode::Reconcile {
            for stack in stacks.iter().filter(is_empty) {
                relocations.facts.sources.insert(stack.id.clone());
                cascade.known.insert(StackKey::new(project.clone(), stack.label.as_str()), stack.id.clone());
            }
        }
        let aliases = forma.resources.iter().filter_map(|resource| Some(resource.alias.as_ref()?.as_str()));
        // Stack labels may contain slashes, so the text before any slash may name a stack.
        let named: BTreeSet<&str> =
            aliases.flat_map(|alias| alias.match_indices('/').map(move |(at, _)| &alias[..at])).collect();
        for label in named {
            let stack = known_stack(&self.services, project, label).await?;
            if stack.record.is_some() {
                clearance.authorise(Effect::Inspect(label.to_owned()).into()).await?;
                relocations.names_stacks = true;
                cascade.known.insert(StackKey::new(project.clone(), label), stack.id);
            }
        }
        Ok(())
    }
}

/// Tells the planner of the resources that `--only` leaves out, so that it knows which rows have left the forma.
pub(super) fn add_whole_source(whole: &ApplyForma, input: &mut FormaPlanInput) {
    if whole.mode != Mode::Reconcile || whole.forma.selection.only.is_empty() {
        return;
    }
    for resource in &whole.forma.resources {
        let stack = stack_id(&input.desired.project, &resource.stack);
        let declared = input.relocations.facts.whole_source.entry(stack).or_default();
        declared.insert((resource.type_name.clone(), resource.label.clone()));
    }
}
