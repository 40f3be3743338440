//! Compares the plan that a source has now with an approved one.
//!
//! Their hashes cannot be compared. A hash also covers file names, line numbers and the resources that stay as they
//! are, and a merge changes those.

use crate::approval::{Generations, NewResources};
use crate::assess::GuardContext;
use crate::shared::steps::changes_state;
use crate::shared::targets::is_target_named;
use formwork_core_model::group::{GroupChanges, is_declaration};
use formwork_core_model::{
    Action, Condition, Digest, Guard, InstanceKey, Json, Patch, PatchOp, Plan, Row, RowId, RowRef, Step,
    digest_of, same,
};
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The stack, the type and the label of a resource.
type Address<'p> = (&'p str, &'p str, &'p str);

/// The changes of resources that an approval covers. It has digests in place of values.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ResourceChanges {
    /// By address.
    resources: BTreeMap<String, ResourceChange>,
    /// The rows whose objects they change.
    pub generations: Generations,
    /// The resources that they add. The review's record stores these.
    #[serde(skip)]
    pub new_resources: NewResources,
    /// Whether their author was allowed to ask providers with a target's new settings.
    pub may_connect: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct ResourceChange {
    label: String,
    effect: Digest,
    /// Of the object and its earlier values.
    origin: Digest,
    /// Of the place that its target leads to.
    place: Digest,
}

impl ResourceChanges {
    pub(crate) async fn of(context: &GuardContext<'_>) -> Result<Self, ControlError> {
        let GuardContext { plan, prepared, clearance, assessor, .. } = *context;
        let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let places = places_of_targets(context).await?;
        let row_of = |name: &RowRef| rows.get(name.existing()?).copied();
        let mut changes = Self { may_connect: clearance.may_connect(), ..Self::default() };
        changes.new_resources = new_resources(plan, &prepared.rows);
        let is_reread = |step: &Step| row_of(&step.row).is_some_and(|row| only_rereads(plan, step, row));
        let has_other_changes = plan.steps.iter().any(|step| changes_state(step) && !is_reread(step));
        for (address, mut steps) in steps_by_resource(plan) {
            if has_other_changes {
                steps.retain(|step| !is_reread(step));
            }
            steps.retain(|step| !row_of(&step.row).is_some_and(|row| only_reorders(plan, step, row)));
            let Some(first) = steps.first() else { continue };
            let mut effects = Vec::new();
            let mut origins = Vec::new();
            for step in &steps {
                // The call of a module pins no version of its providers.
                let versions = GroupChanges::of(plan, step).map(|_| assessor.catalog.provider_versions());
                let references: BTreeSet<&RowRef> = step.references.iter().collect();
                effects.push(json!([
                    effect(plan, step),
                    step.when == Condition::Always,
                    references,
                    versions
                ]));
                if let Some(row) = row_of(&step.row)
                    && !plan.kind_of(&step.type_name).only_passes_values()
                {
                    origins.push(origin(step, row));
                    changes
                        .generations
                        .entry(row.stack.clone())
                        .or_default()
                        .insert(row.id.clone(), row.generation.0);
                }
            }
            let place: Json = steps.iter().map(|step| json!(places.get(target_of(step)))).collect();
            let change = ResourceChange {
                label: first.label.to_string(),
                effect: digest_of(&assessor.key, &Json::Array(effects)),
                origin: digest_of(&assessor.key, &Json::Array(origins)),
                place: digest_of(&assessor.key, &place),
            };
            changes.resources.insert(json!(address).to_string(), change);
        }
        Ok(changes)
    }

    /// Describes the first difference of `planned` from these approved changes. It names no value.
    pub fn first_difference(&self, planned: &Self) -> Option<String> {
        for (address, old) in &self.resources {
            let label = &old.label;
            return Some(match planned.resources.get(address) {
                None => format!("it does not change `{label}`"),
                Some(new) if new.effect != old.effect => format!("it changes `{label}` in another way"),
                Some(new) if new.origin != old.origin => {
                    format!("`{label}` has another object or other values by now")
                }
                Some(new) if new.place != old.place => format!("the target of `{label}` has changed"),
                Some(_) => continue,
            });
        }
        let (_, added) =
            planned.resources.iter().find(|(address, _)| !self.resources.contains_key(*address))?;
        Some(format!("it also changes `{}`", added.label))
    }
}

/// The stored places of the targets that a plan uses or changes, by name.
async fn places_of_targets(context: &GuardContext<'_>) -> Result<BTreeMap<String, Json>, ControlError> {
    let names: BTreeSet<&str> = context.plan.steps.iter().map(target_of).collect();
    let mut places = BTreeMap::new();
    for name in names {
        let Some(target) = context.prepared.rows.iter().find(|row| is_target_named(row, name)) else {
            continue;
        };
        let place = context.assessor.approvals.stored_place(target).await?;
        places.insert(name.to_owned(), json!(place.without_credentials()));
    }
    Ok(places)
}

fn target_of(step: &Step) -> &str {
    if step.is_target() { step.label.as_str() } else { step.target.name.as_str() }
}

/// The resources with objects that a plan adds to the state.
fn new_resources(plan: &Plan, rows: &[Row]) -> NewResources {
    let live = rows.iter().filter(|row| row.is_live());
    let taken: BTreeSet<_> = live.map(|row| (&row.stack, &row.type_name, &row.label)).collect();
    let mut new = NewResources::new();
    for step in plan.steps.iter().filter(|step| step.row.existing().is_none()) {
        if !plan.kind_of(&step.type_name).only_passes_values()
            && !taken.contains(&(&step.stack, &step.type_name, &step.label))
        {
            new.entry(step.stack.clone())
                .or_default()
                .insert((step.type_name.to_string(), step.label.to_string()));
        }
    }
    new
}

/// Whether a step only records a resource's new position in a template, as a resource that is added above causes.
fn only_reorders(plan: &Plan, step: &Step, row: &Row) -> bool {
    step.action == Action::Record
        && step.position != row.position
        && !step.has_inputs()
        && !plan.is_data_source(&step.type_name)
        && keeps_options(step, row)
}

/// Whether a step only records the present values of an unchanged data source. Every open plan has that step until one
/// of them runs, and a value that reaches an object is in that object's step, unless it is part of an unknown one.
fn only_rereads(plan: &Plan, step: &Step, row: &Row) -> bool {
    let (Some(object), Some(arguments)) = (&row.current, &step.after) else { return false };
    let may_hide_it = |user: &Step| {
        user.references.contains(&step.row) && user.after.as_ref().is_some_and(|after| !after.is_known())
    };
    step.action == Action::Record
        && plan.is_data_source(&step.type_name)
        && object.type_name == step.type_name
        && object.target.name == step.target.name
        && arguments.comparable().is_some_and(|arguments| same(&arguments, &object.sent.comparable()))
        && keeps_options(step, row)
        && !plan.steps.iter().any(may_hide_it)
}

/// Whether a step leaves a row's metadata, deletion policy and dependencies as they are.
fn keeps_options(step: &Step, row: &Row) -> bool {
    let references: BTreeSet<Option<&RowId>> = step.references.iter().map(RowRef::existing).collect();
    step.metadata == *row.declared_metadata()
        && row.current.as_ref().is_some_and(|object| object.deletion_policy == step.deletion_policy)
        && references == row.references.iter().map(Some).collect::<BTreeSet<_>>()
}

/// The object that a step starts from, with its values.
fn origin(step: &Step, row: &Row) -> Json {
    let live_values = match (&step.action, &step.patch, &step.guard) {
        // The patch has each earlier value that is overwritten.
        (Action::Update, Patch::Final(_), _) => None,
        (_, _, Guard::Unchanged { baseline, .. }) => baseline.as_deref(),
        _ => None,
    };
    let object = row.current.as_ref().map(|object| {
        json!([object.native_id, object.target.name, object.deletion_policy, object.sent.comparable()])
    });
    json!([row.id, row.declared_metadata(), object, live_values])
}

/// A digest that two plans share if their steps have the same effects; `None` for a plan that has no such step.
pub fn digest_of_steps(plan: &Plan, key: &InstanceKey) -> Option<Digest> {
    let mut effects = Vec::new();
    for (address, steps) in steps_by_resource(plan) {
        effects.extend(steps.into_iter().map(|step| json!([address, effect(plan, step)])));
    }
    (!effects.is_empty()).then(|| digest_of(key, &Json::Array(effects)))
}

/// Groups the steps that change the state or read a data source by their resource.
fn steps_by_resource(plan: &Plan) -> BTreeMap<Address<'_>, Vec<&Step>> {
    let mut steps: BTreeMap<Address<'_>, Vec<&Step>> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| changes_state(step) || is_data_read(plan, step)) {
        let address = (step.stack.as_str(), step.type_name.as_str(), step.label.as_str());
        steps.entry(address).or_default().push(step);
    }
    steps
}

/// Whether a step reads a data source during the apply. Its arguments then decide values that the plan does not show.
fn is_data_read(plan: &Plan, step: &Step) -> bool {
    step.action == Action::Read && plan.is_data_source(&step.type_name)
}

/// A step's effect as JSON, without its position in the source or the plan. Secrets appear as their keyed digests.
fn effect(plan: &Plan, step: &Step) -> Json {
    let mut effect = json!({
        "action": step.action,
        "inputs": step.whole_inputs(),
        "target": step.target.name,
        "undo": step.undo,
        "deletion_policy": step.deletion_policy,
        "metadata": step.metadata,
        "ownership": plan.ownership(step),
        "hooks": step.hooks,
        "provider": plan.types.get(&step.type_name).and_then(|pinned| pinned.provider_version.as_deref()),
    });
    // A data source may give a target a new token at each read. Any value that reaches an object is in that object's
    // step.
    if !plan.kind_of(&step.type_name).only_passes_values() {
        effect["after"] = json!(step.after);
        effect["patch"] = match &step.patch {
            Patch::Final(changes) => {
                let effective = changes.iter().filter(|change| !is_declaration(&change.path));
                effective.map(|change| json!(PatchOp { place: None, ..change.clone() })).collect()
            }
            other => json!(other),
        };
    }
    effect
}
