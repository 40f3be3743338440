//! Rejects a rotation that would replace an object which holds more than the secret, also inside a group.

use super::new_bindings::NewBindings;
use super::rotating::scheduled;
use super::secret_only_stores::{is_inner_secret_only, is_secret_only};
use super::{locate, referent};
use crate::planning::FormaPlanInput;
use crate::planning::common::keyed_resources;
use formwork_core_model::generator::draws_again;
use formwork_core_model::group::{GroupChanges, InnerAction, ObjectChange};
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, Diagnostics, ErrorCode, Label, Patch, Path, Plan, PlannedLeaf, Segment,
    Step,
};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_planner::is_create_only;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// The replacements that rotations cause, by the resource and the path of its bound property.
type Findings = BTreeMap<(ResourceKey, Path), Finding>;

struct Finding {
    generator: Label,
    /// The addresses of the replaced objects in a group. Empty if the resource itself is replaced.
    inner: Vec<String>,
}

/// Rejects a plan that binds a create-only property to a generator with a schedule, or whose draw replaces an object.
///
/// # Errors
/// `VALIDATION_FAILED`, with the location of each such property.
pub(super) fn check_no_replacement(
    input: &FormaPlanInput,
    plan: &Plan,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let mut findings = rotated_in_plan(input, plan, catalog);
    findings.extend(rotated_on_schedule(input, plan, catalog));
    if findings.is_empty() {
        return Ok(());
    }
    let mut found = Diagnostics::default();
    for (key, resource) in keyed_resources(&input.desired) {
        for ((_, path), finding) in findings.iter().filter(|((own, _), _)| *own == key) {
            let (full, place) = locate(&input.desired, resource, path);
            let message = finding.message(&resource.label, path);
            found.push(
                Diagnostic::error(ErrorCode::ImmutableProperty, full, message).at(place).hint(finding.hint()),
            );
        }
    }
    Err(ControlError::invalid_template(&found))
}

/// The names of the objects other than secret-only stores that a step replaces, or deletes in its group, for whatever reason.
pub(crate) fn lost_objects(plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Vec<String> {
    if step.may_replace() && !is_secret_only(&step.type_name, &step.metadata, catalog) {
        return vec![step.label.to_string()];
    }
    let Some(changes) = GroupChanges::from_step(plan, step) else { return Vec::new() };
    let lost = changes.deleted().filter(|address| !is_inner_secret_only(address, &step.metadata, catalog));
    lost.map(|address| format!("{}/{address}", step.label)).collect()
}

impl Finding {
    fn message(&self, label: &Label, path: &Path) -> String {
        let Self { generator, inner } = self;
        if inner.is_empty() {
            format!(
                "`{label}.{path}` cannot change in place, so a rotation of `{generator}` would replace `{label}`"
            )
        } else {
            format!("A rotation of `{generator}` would replace `{}` in `{label}`", inner.join("`, `"))
        }
    }

    fn hint(&self) -> String {
        let quoted: Vec<String> = self.inner.iter().map(|address| format!("{address:?}")).collect();
        let value =
            if quoted.is_empty() { "true".to_owned() } else { format!("List({})", quoted.join(", ")) };
        format!(
            "if nothing but the secret would be lost, apply `formwork {{ holdsOnlySecret = {value} }}` on the resource. \
             Otherwise give it a value that no rotation changes"
        )
    }
}

/// The create-only properties that the plan binds to a generator with a schedule.
fn rotated_on_schedule(input: &FormaPlanInput, plan: &Plan, catalog: &TypeCatalog) -> Findings {
    let mut rotating = scheduled(input);
    let mut findings = Findings::new();
    if rotating.is_empty() {
        return findings;
    }
    let bindings = NewBindings::from_plan(plan, &input.rows);
    let declared =
        keyed_resources(&input.desired).filter(|(_, resource)| resource.handling.follows.is_none());
    for (key, resource) in declared {
        let Some(rules) = catalog.get(&resource.type_name) else { continue };
        for (path, generator) in rotating.remove(&key).unwrap_or_default() {
            if !path.is_root()
                && is_create_only(rules.schema(), &path)
                && bindings.has(&key, &path, &generator)
                && !is_secret_only(&resource.type_name, &resource.metadata, catalog)
            {
                findings.insert((key.clone(), path), Finding { generator, inner: Vec::new() });
            }
        }
    }
    findings
}

/// Follows the plan's rotations through its steps. This also finds the properties of which only a provider knows that they
/// are create-only. Replacing a generator on request is no rotation.
fn rotated_in_plan(input: &FormaPlanInput, plan: &Plan, catalog: &TypeCatalog) -> Findings {
    let mut reach = Reach::default();
    for reader in input.rotations.readers.values().flatten() {
        reach.generators.insert(super::key_of_row(&reader.row), reader.generator.clone());
    }
    let mut findings = Findings::new();
    for step in plan.steps.iter().filter(|step| matches!(step.action, Action::Update | Action::Replace)) {
        if draws_again(step) && step.action == Action::Update {
            reach.add(plan, step, step.label.clone());
            continue;
        }
        let changed = reach.changed_paths(step);
        let Some((first_path, first_generator)) = changed.first().cloned() else { continue };
        reach.add(plan, step, first_generator.clone());
        let inner = replaced_inside(plan, step, catalog);
        if !inner.is_empty() {
            findings.insert((step.key(), first_path), Finding { generator: first_generator, inner });
        }
        if is_secret_only(&step.type_name, &step.metadata, catalog) {
            continue;
        }
        for (path, generator) in changed {
            if forces_replacement(step, &path, catalog) {
                findings.insert((step.key(), path), Finding { generator, inner: Vec::new() });
            }
        }
    }
    findings
}

/// The resources that the draws of a plan have changed so far.
#[derive(Default)]
struct Reach {
    /// The generator behind the change of each.
    generators: BTreeMap<ResourceKey, Label>,
    /// Those of which more than the secrets is new, such as the id of a secret's version. The outputs of any other are
    /// unknown only because it is updated.
    renewed: BTreeSet<ResourceKey>,
}

impl Reach {
    fn add(&mut self, plan: &Plan, step: &Step, generator: Label) {
        self.generators.insert(step.key(), generator);
        if draws_again(step) || step.action == Action::Replace || plan.abilities(&step.type_name).plans {
            self.renewed.insert(step.key());
        }
    }

    /// The properties of a step that change with a draw, each with its generator.
    fn changed_paths(&self, step: &Step) -> Vec<(Path, Label)> {
        let mut changed = Vec::new();
        let Some(after) = step.after.as_ref().filter(|_| !self.generators.is_empty()) else { return changed };
        after.for_each_leaf(&mut |path, leaf| {
            let PlannedLeaf::Unknown { from, secret } = leaf else { return };
            let sources = from.iter().filter_map(|reference| referent(&step.stack, reference));
            let mut new = sources.filter(|source| *secret || self.renewed.contains(source));
            if let Some(generator) = new.find_map(|source| self.generators.get(&source)) {
                changed.push((path.clone(), generator.clone()));
            }
        });
        changed
    }
}

/// Whether a new value at a path cannot be set in place.
fn forces_replacement(step: &Step, path: &Path, catalog: &TypeCatalog) -> bool {
    if catalog.get(&step.type_name).is_some_and(|rules| is_create_only(rules.schema(), path)) {
        return true;
    }
    let Patch::Final(changes) = &step.patch else {
        // Such a step does not show which change made its dry run ask for a replacement.
        return step.action == Action::Replace && catalog.abilities_of(&step.type_name).dry_runs;
    };
    // A provider may name an attribute that it computes from the value.
    let is_computed = |at: &Path| step.after.as_ref().and_then(|after| after.at(at)).is_none();
    changes.iter().filter(|change| change.immutable).any(|change| {
        change.path.contains(path)
            || path.contains(&change.path)
            || change.after.is_some() && is_computed(&change.path)
    })
}

/// The objects other than secret-only stores that a group replaces, unless an edit has them replaced anyway.
fn replaced_inside(plan: &Plan, step: &Step, catalog: &TypeCatalog) -> Vec<String> {
    let Some(changes) = GroupChanges::from_step(plan, step) else { return Vec::new() };
    let replaced = changes.objects.iter().filter(|object| {
        object.action == InnerAction::Replace
            && !is_replaced_by_edit(object)
            && !is_inner_secret_only(object.address, &step.metadata, catalog)
    });
    replaced.map(|object| object.address.to_owned()).collect()
}

/// Whether an attribute forces an object's replacement although its new value is known, which no generated one is.
fn is_replaced_by_edit(object: &ObjectChange<'_>) -> bool {
    object.forced_by.iter().any(|name| {
        let key = Segment::Key((*name).into());
        let changes: Vec<_> =
            object.attributes.iter().filter(|change| change.path.first() == Some(&key)).collect();
        !changes.is_empty()
            && changes.iter().all(|change| change.after.is_some_and(|after| after.as_plain().is_some()))
    })
}
