//! Masks, in the plan of a past operation, the values that have become secret since.

use super::{LaterSecrets, Moment, Scan, with_paths_of};
use formwork_core_model::{
    BoundRef, InputLeaf, InputPart, Inputs, OperationRecord, Patch, Path, Plan, Planned, PlannedLeaf,
    RefPath, RowId, Step, Stored, StoredLeaf,
};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

/// Conceals the later secrets in an operation's plan, and returns them. The plan is then fit to be shown, not to be
/// run.
pub async fn conceal_plan(
    services: &Services,
    scan: &mut Scan,
    record: &OperationRecord,
    plan: &mut Arc<Plan>,
) -> Result<LaterSecrets, ControlError> {
    // A value may come from a secret of another stack, so find the stacks that the plan refers to.
    let own: BTreeSet<&RowId> = plan.steps.iter().filter_map(|step| step.row.existing()).collect();
    let referred = plan.steps.iter().flat_map(|step| &step.references).filter_map(|row| row.existing());
    let foreign: BTreeSet<&RowId> = referred.filter(|row| !own.contains(row)).collect();
    let mut other = BTreeSet::new();
    for row in foreign {
        other.extend(services.reader.row(row).await?.map(|row| row.stack));
    }
    let mut secrets =
        with_paths_of(services, scan, &record.stacks, &other, Moment::from_record(record)).await?;
    if secrets.is_empty() {
        return Ok(secrets);
    }
    // Learn the plaintexts from all steps first, so that a copy in any other step is masked too.
    let places: Vec<Vec<Path>> = plan.steps.iter().map(|step| secrets.of_step(step)).collect();
    for (step, places) in plan.steps.iter().zip(&places) {
        let before = step.before.as_ref().map(Stored::masked);
        for value in before.into_iter().chain(step.after.as_ref().map(Planned::masked)) {
            secrets.learn(&value, &Path::root(), places);
        }
    }
    for (step, places) in Arc::make_mut(plan).steps.iter_mut().zip(&places) {
        secrets.conceal_step(step, places);
    }
    Ok(secrets)
}

impl LaterSecrets {
    /// Conceals an old and a new value, which are at `at` among properties whose secrets have been at `places`.
    pub fn conceal_change(
        &self,
        before: Option<&mut Stored>,
        after: Option<&mut Planned>,
        at: &Path,
        places: &[Path],
    ) {
        if let Some(before) = before {
            // A secret may lie within the value of a reference.
            let Ok(opened) = before.try_map::<_, Infallible>(&mut |_, leaf| {
                Ok(Some(match leaf {
                    StoredLeaf::Resolved { sent, .. } => Stored::Plain(sent.clone()),
                    secret => Stored::Leaf(secret.clone()),
                }))
            });
            *before = opened.unwrap_or_default();
            let shown = before.masked();
            self.conceal_tree(before, &shown, at, places, StoredLeaf::Digest);
        }
        if let Some(after) = after {
            let shown = after.masked();
            self.conceal_tree(after, &shown, at, places, PlannedLeaf::Secret);
        }
    }

    /// The paths of the secrets of a step's resource, and of its values that are made from another resource's secret.
    fn of_step(&self, step: &Step) -> Vec<Path> {
        let mut places = self.of_label(Some(&step.stack), step.label.as_str());
        places.extend(step.row.existing().into_iter().flat_map(|row| self.of_row(row)));
        let Some(inputs) = &step.inputs else { return places };
        inputs.for_each_leaf(&mut |path, leaf| {
            let has_secret = match leaf {
                InputLeaf::Ref(bound) => self.leads_to_secret(bound),
                InputLeaf::Template(parts) | InputLeaf::Formula(_, parts) => parts
                    .iter()
                    .any(|part| matches!(part, InputPart::Ref(bound) if self.leads_to_secret(bound))),
                InputLeaf::Secret { .. } | InputLeaf::Kept(_) => false,
            };
            if has_secret {
                places.push(path.clone());
            }
        });
        places
    }

    /// Whether a reference selects a secret, a part of one, or a value that contains one.
    fn leads_to_secret(&self, bound: &BoundRef) -> bool {
        let path = match &bound.reference.path {
            RefPath::NativeId => return false,
            RefPath::Property(path) => path.clone(),
            RefPath::Output(name) => Path::of([name]),
        };
        // A plan does not know the values of a row that it creates.
        let Some(row) = bound.row.existing() else { return false };
        let places = self.of_row(row);
        places.iter().any(|place| place.contains(&path) || path.contains(place))
    }

    /// Replaces the secrets in a step's values and property changes with digests, and empties its inputs.
    fn conceal_step(&self, step: &mut Step, places: &[Path]) {
        step.recorded = None;
        // Readers need only to know that there were inputs.
        if step.has_inputs() {
            step.inputs = Some(Inputs::empty_object());
        }
        self.conceal_change(step.before.as_mut(), step.after.as_mut(), &Path::root(), places);
        let Patch::Final(patch) = &mut step.patch else { return };
        for change in patch {
            self.conceal_change(change.before.as_mut(), change.after.as_mut(), &change.path, places);
        }
    }
}
