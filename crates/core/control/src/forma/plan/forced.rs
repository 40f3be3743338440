//! `--force`, `--force=LABEL` and `--update-adopted`: which objects a request may overwrite.
//!
//! A *reconcile* deletes the undeclared resources of its stacks; a *patch* keeps them.

use crate::deploy::{Overwrite, ResourceKey, key_of};
use crate::forma::state::address::{Address, find};
use crate::{ApplyForma, ControlError, DriftFound, ResourceDrift};
use formwork_core_model::{Action, Desired, Diagnostic, DiagnosticCode, Mode, Path, Plan, is_target_stack};
use formwork_forma_model::{Forma, stack_id};
use formwork_rules::shell_word;
use std::collections::{BTreeMap, BTreeSet};

/// The permissions to overwrite that a request gives.
pub(in crate::forma) struct Forced<'r> {
    request: &'r ApplyForma,
    /// The resources of `--force=LABEL`.
    named: BTreeSet<ResourceKey>,
    /// Those of `--replace`.
    replaced: BTreeSet<ResourceKey>,
}

/// Drift that keeps a plan from being applied.
#[derive(Debug)]
pub(crate) struct Unforced {
    pub(in crate::forma) drift: ResourceDrift,
    /// The flag that would allow overwriting it.
    pub(in crate::forma) flag: String,
}

impl<'r> Forced<'r> {
    /// Resolves the names in a request, whose forma must be the whole one.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a name that does not match exactly one resource.
    pub(in crate::forma) fn of(request: &'r ApplyForma, plan: &Plan) -> Result<Self, ControlError> {
        let selection = &request.forma.selection;
        let mut forced = Self { request, named: BTreeSet::new(), replaced: BTreeSet::new() };
        if selection.force.is_empty() && selection.replace.is_empty() {
            return Ok(forced);
        }
        let (addresses, keys): (Vec<_>, Vec<_>) = nameable(request, plan).into_iter().unzip();
        for name in &selection.force {
            let at = find(name, &addresses, "in the forma or its plan (`--force`)")?;
            forced.named.insert(keys[at].clone());
        }
        let replaced = selection.replace.iter().filter_map(|name| find(name, &addresses, "").ok());
        forced.replaced = replaced.map(|at| keys[at].clone()).collect();
        Ok(forced)
    }

    /// The whole forma of the request.
    pub(in crate::forma) fn forma(&self) -> &Forma {
        &self.request.forma
    }

    /// Whether `--replace` names a resource.
    pub(in crate::forma) fn replaces(&self, resource: &ResourceKey) -> bool {
        self.replaced.contains(resource)
    }

    /// The resources that may adopt a discovered object only as it is. A plain `--force` is about drift, and so takes over
    /// no object.
    pub(in crate::forma) fn adopt_unchanged(&self, desired: &Desired) -> BTreeSet<ResourceKey> {
        if self.request.forma.selection.update_adopted {
            return BTreeSet::new();
        }
        let mut unchanged = BTreeSet::new();
        for stack in &desired.stacks {
            let found = stack.resources.iter().filter(|resource| resource.handling.found);
            let keys =
                found.map(|resource| (stack.id.clone(), resource.type_name.clone(), resource.label.clone()));
            unchanged.extend(keys.filter(|key| !self.named.contains(key)));
        }
        unchanged
    }

    /// The drift that the request does not allow overwriting. If it allows all of it without a plain `--force`, a warning
    /// says so.
    pub(in crate::forma) fn unforced(
        &self,
        plan: &Plan,
        overwrites: &[Overwrite],
        warnings: &mut Vec<Diagnostic>,
    ) -> Vec<Unforced> {
        if overwrites.is_empty() || self.request.options.force {
            return Vec::new();
        }
        let names = shortest_names(&nameable(self.request, plan));
        let unforced = |overwrite: &Overwrite| {
            let name = names.get(&overwrite.resource).unwrap_or(&overwrite.drift.logical_id);
            Unforced { drift: overwrite.drift.clone(), flag: format!("--force={}", shell_word(name)) }
        };
        let unforced: Vec<_> =
            overwrites.iter().filter(|overwrite| !self.allows(overwrite)).map(unforced).collect();
        if unforced.is_empty() {
            let message = format!("This plan overwrites the drift of {} resource(s)", overwrites.len());
            warnings.push(Diagnostic::warning(DiagnosticCode::Drifted, Path::of(["Force"]), message));
        }
        unforced
    }

    /// Whether the request allows an overwrite: by patch mode, by `--replace` of a deleted object, or by
    /// `--force=LABEL`.
    fn allows(&self, overwrite: &Overwrite) -> bool {
        // A patch sets exactly what it declares, whatever the live value is.
        let is_patched = self.request.mode == Mode::Patch && !overwrite.is_undeclared;
        let is_recreated =
            matches!(overwrite.drift.found, DriftFound::Gone) && self.replaced.contains(&overwrite.resource);
        is_patched || is_recreated || self.named.contains(&overwrite.resource)
    }
}

/// The resources that a flag can name: the declared ones and those that the plan changes. One that the plan renames also
/// has its old label, under which its drift is reported.
fn nameable<'a>(request: &'a ApplyForma, plan: &'a Plan) -> Vec<(Address<'a>, ResourceKey)> {
    let stacks: BTreeMap<_, &str> = plan.stacks.iter().map(|stack| (&stack.id, &*stack.key.name)).collect();
    let mut all = BTreeMap::new();
    for resource in &request.forma.resources {
        let key =
            (stack_id(&plan.project, &resource.stack), resource.type_name.clone(), resource.label.clone());
        all.insert((&*resource.stack, resource.type_name.as_str(), resource.label.as_str()), key);
    }
    for step in plan.steps.iter().filter(|step| !is_target_stack(&step.stack)) {
        let Some(stack) = stacks.get(&step.stack) else { continue };
        let label = if let Action::Rename { from } = &step.action { from } else { &step.label };
        all.entry((*stack, step.type_name.as_str(), label.as_str())).or_insert_with(|| key_of(step));
    }
    all.into_iter()
        .map(|((stack, type_name, label), key)| (Address { stack, type_name, label }, key))
        .collect()
}

/// The label of each resource or, if another has it too, its full address.
fn shortest_names(all: &[(Address<'_>, ResourceKey)]) -> BTreeMap<ResourceKey, String> {
    let mut uses: BTreeMap<&str, usize> = BTreeMap::new();
    for (address, _) in all {
        *uses.entry(address.label).or_default() += 1;
    }
    let current = all.iter().filter(|(address, (_, _, label))| address.label == label.as_str());
    let name = |address: &Address<'_>| {
        if uses[address.label] == 1 { address.label.to_owned() } else { address.full() }
    };
    current.map(|(address, key)| (key.clone(), name(address))).collect()
}
