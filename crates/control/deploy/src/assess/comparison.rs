//! Compares the plan that a source has now with an approved one.
//!
//! Their hashes cannot be compared. A hash also covers file names, line numbers and the resources that stay as they
//! are, and a merge changes those.
//!
//! A root module is one resource, which every merge changes. So its objects are compared, and the edits of its code.

use crate::approval::{Generations, NewResources, RootObjects};
use crate::assess::GuardContext;
use crate::shared::outdated::ObjectFingerprints;
use crate::shared::request::AskedQuestions;
use crate::shared::targets::is_target_named;
use crate::terraform::code_edits::CodeEdits;
use formwork_core_model::group::{
    GroupChanges, InnerAction, OUTPUTS, inner_path, is_declaration, is_inner_change,
};
use formwork_core_model::{
    Action, Condition, Digest, Guard, InputLeaf, InstanceKey, Json, Patch, PatchOp, Path, Plan, Row, RowId,
    RowRef, Setting, Step, digest_of,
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
    /// The objects that they change in roots. The review's record stores these too.
    #[serde(skip)]
    pub root_objects: RootObjects,
    /// The objects that they depend on. The review's request stores these.
    #[serde(skip)]
    pub objects: ObjectFingerprints,
    /// The questions that planning them again needs, and that not everybody may ask.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub questions: AskedQuestions,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct ResourceChange {
    label: String,
    effect: Digest,
    /// Of the object and its earlier values.
    origin: Digest,
    /// Of the place that its target leads to.
    place: Digest,
    /// For the update of a root whose plugin knows the applied code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    root: Option<RootChange>,
}

/// The update of a root module, in the parts that a merge of other changes to it leaves equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct RootChange {
    /// Of the changes of its objects, and of its own options.
    effect: Digest,
    /// Of the root's identity. The effect has the earlier values of its objects.
    origin: Digest,
    /// Of its outputs and its deferred reads, which follow from all its code and all its objects.
    results: Digest,
    code: CodeEdits,
}

impl ResourceChange {
    /// Describes the first difference of `planned` from this approved change.
    fn first_difference(&self, planned: &Self) -> Option<String> {
        let label = &self.label;
        let mut has_same_effect = planned.effect == self.effect;
        let mut has_same_origin = planned.origin == self.origin;
        if let Some((old, new)) = self.root.as_ref().zip(planned.root.as_ref()) {
            if let Some(difference) = old.code.first_difference(&new.code, label) {
                return Some(difference);
            }
            // Only another merge can explain other results.
            has_same_effect = new.effect == old.effect && (new.results == old.results || !has_same_origin);
            has_same_origin = new.origin == old.origin;
        }
        if !has_same_effect {
            Some(format!("it changes `{label}` in another way"))
        } else if !has_same_origin {
            Some(format!("`{label}` has another object or other values by now"))
        } else if planned.place != self.place {
            Some(format!("the target of `{label}` has changed"))
        } else {
            None
        }
    }
}

impl RootChange {
    /// The change that a step makes to a row; `None` unless it updates a root with known code.
    fn from_step(context: &GuardContext<'_>, step: &Step, row: &Row) -> Option<Self> {
        let code = CodeEdits::from_change(context.prepared.findings.code_change(step)?);
        let (Action::Update, Patch::Final(patch)) = (&step.action, &step.patch) else { return None };
        let object = row.current.as_ref()?;
        let objects = GroupChanges::decode(step).objects;
        let reads = objects.iter().filter(|object| object.action == InnerAction::Read);
        let reads: BTreeSet<&str> = reads.map(|read| read.address).collect();
        let outputs = Path::of([OUTPUTS]);
        let mut results = Vec::new();
        let mut changes = Vec::new();
        // The other entries are those of the declaration, which the edits cover.
        for change in patch.iter().filter(|change| !is_declaration(&change.path)) {
            let is_read = inner_path(&change.path).is_some_and(|(address, _)| reads.contains(address));
            let entry = json!(PatchOp { place: None, ..change.clone() });
            if is_read || outputs.contains(&change.path) {
                results.push(entry);
            } else if is_inner_change(&change.path) {
                changes.push(entry);
            }
        }
        // The edits cover the values of its inputs, but not where the run takes them from.
        let mut sources = Vec::new();
        step.whole_inputs()?.for_each_leaf(&mut |path, leaf| {
            if !matches!(leaf, InputLeaf::Secret { .. } | InputLeaf::Kept(_)) {
                sources.push(json!([path, leaf]));
            }
        });
        let references: BTreeSet<&RowRef> = step.references.iter().collect();
        let is_certain = step.when == Condition::Always;
        let effect = json!([options(context.plan, step), is_certain, references, sources, changes]);
        let origin = json!([
            row.id,
            row.declared_metadata(),
            object.native_id,
            object.target.name,
            object.deletion_policy
        ]);
        let digest = |value: Json| digest_of(&context.assessor.services.key, &value);
        Some(Self { effect: digest(effect), origin: digest(origin), results: digest(results.into()), code })
    }
}

/// The addresses at which the update of a group changes objects; `None` for another step, which may change any.
pub fn updated_addresses(step: &Step) -> Option<BTreeSet<String>> {
    if !matches!((&step.action, &step.patch), (Action::Update, Patch::Final(_))) {
        return None;
    }
    let mut addresses = BTreeSet::new();
    for object in GroupChanges::decode(step).objects {
        if object.action != InnerAction::Read {
            addresses.insert(object.address.to_owned());
            addresses.extend(object.moved_from.map(str::to_owned));
        }
    }
    Some(addresses)
}

impl ResourceChanges {
    pub(crate) async fn from_context(context: &GuardContext<'_>) -> Result<Self, ControlError> {
        let GuardContext { plan, prepared, assessor, .. } = *context;
        let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let places = places_of_targets(context).await?;
        let row_of = |name: &RowRef| rows.get(name.existing()?).copied();
        let mut changes = Self { new_resources: new_resources(plan, &prepared.rows), ..Self::default() };
        changes.questions.clone_from(&prepared.asked);
        let is_reread = |step: &Step| row_of(&step.row).is_some_and(|row| only_rereads(plan, step, row));
        let has_other_changes = plan.steps.iter().any(|step| step.changes_state() && !is_reread(step));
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
                let versions = GroupChanges::from_step(plan, step)
                    .map(|_| assessor.services.catalog.provider_versions());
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
            let only_row = row_of(&first.row).filter(|_| steps.len() == 1);
            let root = only_row.and_then(|row| RootChange::from_step(context, first, row));
            if let Some(row) = only_row.filter(|_| root.is_some()) {
                changes.root_objects.insert(row.id.clone(), updated_addresses(first).unwrap_or_default());
            }
            let change = ResourceChange {
                label: first.label.to_string(),
                effect: digest_of(&assessor.services.key, &Json::Array(effects)),
                origin: digest_of(&assessor.services.key, &Json::Array(origins)),
                place: digest_of(&assessor.services.key, &place),
                root,
            };
            changes.resources.insert(json!(address).to_string(), change);
        }
        Ok(changes)
    }

    /// Describes the first difference of `planned` from these approved changes. It names no value.
    pub fn first_difference(&self, planned: &Self) -> Option<String> {
        for (address, old) in &self.resources {
            let Some(new) = planned.resources.get(address) else {
                return Some(format!("it does not change `{}`", old.label));
            };
            if let Some(difference) = old.first_difference(new) {
                return Some(difference);
            }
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
        let mut place = context.assessor.approvals.stored_place(target).await?;
        // A new password leaves the place equal. Without a scope the secrets stay, since one of them may be the address.
        if place.scope.is_some() {
            place.settings.retain(|_, setting| !matches!(setting, Setting::Secret(_)));
        }
        places.insert(name.to_owned(), json!(place));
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
    let Some(object) = &row.current else { return false };
    let may_hide_it = |user: &Step| {
        user.references.contains(&step.row) && user.after.as_ref().is_some_and(|after| !after.is_known())
    };
    step.action == Action::Record
        && plan.is_data_source(&step.type_name)
        && object.type_name == step.type_name
        && object.target.name == step.target.name
        && step.declares_as_sent(object) == Some(true)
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
    for step in plan.steps.iter().filter(|step| step.changes_state() || is_data_read(plan, step)) {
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
    let mut effect = options(plan, step);
    effect["inputs"] = json!(step.whole_inputs());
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

/// The parts of a step's effect other than its properties.
fn options(plan: &Plan, step: &Step) -> Json {
    json!({
        "action": step.action,
        "target": step.target.name,
        "undo": step.undo,
        "deletion_policy": step.deletion_policy,
        "metadata": step.metadata,
        "ownership": plan.ownership(step),
        "hooks": step.hooks,
        "provider": plan.types.get(&step.type_name).and_then(|pinned| pinned.provider_version.as_deref()),
    })
}
