//! The stacks that a forma's resources may move out of, and the rows that have moved without its knowledge.

use super::ApplyForma;
use super::phases::ApplyPlanner;
use crate::planning::FormaPlanInput;
use crate::records::former_addresses::FormerRows;
use crate::records::stacks::{NamedStack, known_stack};
use formwork_core_model::{Mode, Row, StackKey};
use formwork_deploy::authorise::{AuthorisedCaller, Effect};
use formwork_forma_model::{Forma, stack_id};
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
        caller: &AuthorisedCaller,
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
        relocations.may_connect = caller.may_connect();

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
                caller.authorise(Effect::Inspect(label.to_owned()).into()).await?;
                relocations.names_stacks = true;
                cascade.known.insert(StackKey::new(project.clone(), label), stack.id);
            }
        }
        Ok(())
    }

    /// Loads the rows, and gives an alias to each declaration that has the former address of one. `forma` is the whole one.
    pub(super) async fn load_with_former_rows(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        stacks: &[NamedStack],
        input: &mut FormaPlanInput,
    ) -> Result<(), ControlError> {
        let (planner, reader) = (&*self.planner, &*self.services.reader);
        let project = input.desired.project.clone();
        let is_declared = &|row: &Row| {
            forma.resources.iter().any(|resource| {
                resource.label == row.label
                    && resource.type_name == row.type_name
                    && stack_id(&project, &resource.stack) == row.stack
            })
        };
        let docs = stacks.iter().filter_map(|stack| stack.doc().or(stack.inherited.as_ref()));
        let recorded: Vec<_> = docs.map(|doc| &doc.interrupted_renames).collect();
        planner.load(caller, input).await?;
        let former = FormerRows { reader, request: input.request(planner), is_declared };
        // An alias may move a row to another target, which loading checks.
        if former.before_interruptions(&recorded).await?.add_to(&mut input.desired) {
            planner.load(caller, input).await?;
        }
        let former = FormerRows { reader, request: input.request(planner), is_declared };
        if former.by_former_labels(caller).await?.add_to(&mut input.desired) {
            planner.load(caller, input).await?;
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
