//! The details of a change: the properties and settings that differ, the target, and plugin warnings.

pub(crate) mod arguments;
pub(super) mod checkout;
mod effect;
mod inner;
mod properties;
pub mod provider;

pub(crate) use effect::shown_action;
pub use formwork_api::ShownAction;
pub use inner::InnerChange;
pub use properties::PropertyChange;

use formwork_core_model::group::ObjectChange;
use formwork_core_model::{
    Action, Catalog, Condition, DeletionPolicy, InputLeaf, InstanceKey, Json, Metadata, Observation, Path,
    Plan, PluginHints, Ref, RefPath, ResourceKind, Row, RowRef, Segment, Step, StepId, TargetName, mask,
};
use formwork_planner::{PartialText, ProviderValue, ReferenceNames};
use formwork_services::services::conventions::StackConventions;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The name of the setting, as it is shown and as the history stores it.
const DELETION_POLICY: &str = "deletion policy";

/// The property in which the types of providers have their explicit dependencies.
const DEPENDS_ON: &str = "depends_on";

/// The details of one change.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
pub struct ChangeDetails {
    /// The steps that the change consists of.
    pub steps: Vec<StepId>,
    /// The action that clients show.
    pub shown_action: ShownAction,
    /// The target of the object; of the old one, if it is replaced.
    pub target: Option<TargetName>,
    /// The target of a replacement's new object, if that is another.
    pub new_target: Option<TargetName>,
    /// For a create or an update: whether its stack has a resource at another target.
    pub has_other_targets: bool,
    /// The properties that differ. `None` for a create whose properties are all known and public, for a delete and
    /// for a no-op.
    pub properties: Option<Vec<PropertyChange>>,
    /// Changes to settings that exist only in the state, such as the deletion policy.
    pub settings: Vec<PropertyChange>,
    /// For a create, the names of the values that the provider will set.
    pub outputs: Vec<Arc<str>>,
    /// For a create, the properties that are not declared and that the provider has a default for.
    pub defaults: Vec<PropertyChange>,
    /// Whether a delete only removes the resource from the state.
    pub keeps_object: bool,
    /// The old values of the fields that a move or rename changes: `stack`, `label` or `target`.
    pub moved_from: BTreeMap<&'static str, String>,
    /// The plugin's warnings.
    pub warnings: Vec<String>,
    /// The changes of a module's objects.
    pub inner_changes: Vec<InnerChange>,
    /// Whether it overwrites drift that the plan of a forma reports.
    pub overwrites_drift: bool,
    /// Whether it leaves all drift that its resource may have.
    pub leaves_drift: bool,
    /// Whether it is made only if an unknown value turns out to differ, or another replacement affects its object.
    pub is_conditional: bool,
    /// The resources whose ids the property `depends_on` has.
    pub depends_on: Vec<String>,
    /// The first of the unmanaged objects that are deleted with its object, each as its kind and name.
    pub also_deletes: Vec<String>,
    /// The number of further such objects.
    pub also_deletes_more: Option<usize>,
}

impl ChangeDetails {
    /// Builds the details of a step. `label_of` returns the label of a row that the step refers to.
    pub(crate) fn from_step(
        conventions: &dyn StackConventions,
        plan: &Plan,
        step: &Step,
        row: Option<&Row>,
        observed: Option<&Observation>,
        label_of: &dyn Fn(&RowRef) -> String,
    ) -> Self {
        let object = row.and_then(|row| row.current.as_ref());
        let target = match object {
            Some(object) if step.action == Action::Replace => &object.target,
            _ => &step.target,
        };
        let target = Some(target.name.clone()).filter(|name| !name.as_str().is_empty());
        if step.action == Action::NoOp {
            return Self { target, ..Self::default() };
        }
        let skipped_hooks = step.hooks.as_ref().and_then(|hooks| hooks.warning.clone());
        Self {
            steps: vec![step.id],
            new_target: (target.as_ref().is_some_and(|old| *old != step.target.name))
                .then(|| step.target.name.clone()),
            target,
            properties: properties::changes(plan, step, object, observed),
            settings: settings(conventions, plan, step, row, label_of),
            keeps_object: step.action == Action::Forget,
            moved_from: moved_from(plan, step),
            warnings: inner::warning(plan, step).into_iter().chain(skipped_hooks).collect(),
            inner_changes: inner::changes(plan, step, row, observed),
            is_conditional: matches!(step.when, Condition::RefChanged(_) | Condition::Lost),
            ..Self::default()
        }
    }

    /// Adds the provider's outputs, if the step is a create that does not set them itself.
    pub(crate) fn with_outputs(mut self, step: &Step, catalog: &dyn Catalog) -> Self {
        if step.action == Action::Create
            && !step.recreates_lost()
            && let Some(rules) = catalog.get(&step.type_name)
        {
            let declared = |name: &Arc<str>| step.after.as_ref()?.child(&Segment::Key(Arc::clone(name)));
            self.outputs = rules.provider_outputs();
            self.outputs.retain(|name| declared(name).is_none());
        }
        self
    }

    /// Names the explicit dependencies of a provider's resource or data source.
    pub(crate) fn add_dependencies(&mut self, plan: &Plan, step: &Step, names: &ReferenceNames<'_>) {
        if !matches!(plan.kind_of(&step.type_name), ResourceKind::ProviderPlanned | ResourceKind::DataSource)
        {
            return;
        }
        let Some(listed) = step.inputs.as_ref().and_then(|inputs| inputs.at(&Path::of([DEPENDS_ON]))) else {
            return;
        };
        for leaf in listed.leaves() {
            if let InputLeaf::Ref(bound) = leaf {
                self.depends_on
                    .push(names.name(&Ref { path: RefPath::NativeId, ..Ref::clone(&bound.reference) }));
            }
        }
    }

    /// Adds the ids and attributes of the objects that it deletes in a group, and marks the secrets within values.
    pub(crate) fn complete_inner_changes(
        &mut self,
        row: Option<&Row>,
        observed: Option<&Observation>,
        hints: &PluginHints,
        key: &InstanceKey,
    ) {
        inner::add_deleted(&mut self.inner_changes, row, observed, hints);
        inner::mark_secrets(&mut self.inner_changes, key);
    }

    /// Adds the provider's defaults, if the step is a create. `values` are in the order of their rows.
    pub(crate) fn add_defaults(&mut self, plan: &Plan, step: &Step, values: &[ProviderValue]) {
        let (Action::Create, Some(pinned), Some(declared)) =
            (&step.action, plan.types.get(&step.type_name), &step.after)
        else {
            return;
        };
        let planned =
            provider::with_provider_values(declared, step, values).and_then(|object| object.members());
        for (name, value) in planned.unwrap_or_default() {
            let is_declared = declared.child(&Segment::Key(Arc::clone(&name))).is_some();
            if !is_declared && pinned.schema.property(&name).is_some() && provider::is_set(&value) {
                self.defaults.push(PropertyChange { name, after: Some(value), ..PropertyChange::default() });
            }
        }
    }

    /// Adds the known parts of a step's unknown and secret strings to its properties. `texts` are in the order of their
    /// rows.
    pub(crate) fn add_partial_texts(&mut self, step: &Step, texts: &[PartialText]) {
        let (Some(properties), Some(declared)) = (&mut self.properties, &step.after) else { return };
        let first = texts.partition_point(|text| text.row < step.row);
        for text in texts[first..].iter().take_while(|text| text.row == step.row) {
            let Some((Segment::Key(name), within)) = text.path.segments().split_first() else { continue };
            let Some(property) = properties.iter_mut().find(|property| property.name == *name) else {
                continue;
            };
            let within: Path = within.iter().cloned().collect();
            // A provider's patch may have another value there than the declaration.
            if property.after.as_ref().and_then(|after| after.at(&within)) == declared.at(&text.path) {
                property.partial_texts.push((within, text.parts.clone()));
            }
        }
    }

    /// Adds the step that follows an import.
    pub(crate) fn follow(&mut self, plan: &Plan, step: &Step) {
        self.steps.push(step.id);
        self.inner_changes = inner::changes(plan, step, None, None);
        self.properties = properties::changes(plan, step, None, None).or(self.properties.take());
    }
}

/// The old `stack`, `label` and `target` of a resource, as far as a step changes them.
fn moved_from(plan: &Plan, step: &Step) -> BTreeMap<&'static str, String> {
    // A group lists the origin of each object.
    if let Some(source) = step.edit_source()
        && !plan.object_changes(step, None).iter().any(ObjectChange::is_inner)
    {
        let stack = source.stack.clone().map(|stack| ("stack", stack));
        return stack.into_iter().chain([("label", source.name.clone())]).collect();
    }
    let Action::Rename { from } = &step.action else { return BTreeMap::new() };
    let source = step.move_source().unwrap_or_default();
    let label = (*from != step.label).then_some(from.as_str());
    let old = [("stack", source.stack), ("label", label), ("target", source.target)];
    old.into_iter().filter_map(|(what, old)| Some((what, old?.to_owned()))).collect()
}

/// The settings of a resource that a step changes.
pub(crate) fn settings(
    conventions: &dyn StackConventions,
    plan: &Plan,
    step: &Step,
    row: Option<&Row>,
    label_of: &dyn Fn(&RowRef) -> String,
) -> Vec<PropertyChange> {
    let declares = matches!(
        step.action,
        Action::Create | Action::Adopt { .. } | Action::Update | Action::Replace | Action::Record
    );
    if !declares {
        return Vec::new();
    }
    let mut changes = Vec::new();
    // Without an existing object, only a deletion policy other than the default is shown.
    let Some((row, object)) = row.and_then(|row| Some((row, row.current.as_ref()?))) else {
        let policy =
            (step.deletion_policy != DeletionPolicy::Delete).then(|| serde_json::json!(step.deletion_policy));
        return PropertyChange::between(DELETION_POLICY, None, policy).into_iter().collect();
    };
    let [before, after] =
        [object.deletion_policy, step.deletion_policy].map(|policy| Some(serde_json::json!(policy)));
    changes.extend(PropertyChange::between(DELETION_POLICY, before, after));
    // The other settings of a provisional row were never declared, so recording them is not a change.
    if row.is_provisional() {
        return changes;
    }
    let metadata = [row.declared_metadata(), &step.metadata];
    let [before, after] =
        metadata.map(|metadata| conventions.shown_metadata(&step.stack, metadata.annotations()?));
    changes.extend(PropertyChange::between("metadata", before, after));
    let [before, after] = metadata.map(|metadata| {
        let paths = &metadata.lifecycle().ignore_changes;
        (!paths.is_empty()).then(|| paths.iter().map(ToString::to_string).collect::<Json>())
    });
    changes.extend(PropertyChange::between("ignored changes", before, after));
    // If the object changes, in this step or the next, the diff of its properties shows how they are declared.
    let next = plan.step(StepId(step.id.0 + 1)).filter(|next| next.row == step.row);
    // A differently written declaration that the plugin has found to change nothing is not shown as an edit.
    let is_edit = step.action == Action::Record && step.unchanged.is_empty();
    if is_edit && !next.is_some_and(|next| next.action.has_effect()) {
        let [mut before, after] = conventions.changed_forms(&step.stack, metadata.map(Metadata::annotations));
        // If a text becomes secret, its earlier declaration would reveal its literal parts, so mask it.
        if let (Some(Json::Object(forms)), Some(declared)) = (&mut before, &step.after) {
            declared.for_each_leaf(&mut |path, _| {
                if let Some(form) = forms.get_mut(&path.to_string()).filter(|form| **form != "setOnce") {
                    *form = mask();
                }
            });
        }
        changes.extend(PropertyChange::between("declaration", before, after));
    }
    // If properties change too, their diff already shows the references.
    if step.action == Action::Record {
        // A move has put the new target in the place of the old one already.
        let previous = step.id.0.checked_sub(1).and_then(|id| plan.step(StepId(id)));
        let before: BTreeSet<RowRef> =
            match previous.filter(|moved| moved.row == step.row && moved.move_source().is_some()) {
                Some(moved) => moved.references.iter().cloned().collect(),
                None => row.references.iter().cloned().map(RowRef::Existing).collect(),
            };
        let after: BTreeSet<RowRef> = step.references.iter().cloned().collect();
        if before != after {
            let [before, after] = [before, after].map(|rows| {
                let mut labels: Vec<String> = rows.iter().map(label_of).collect();
                labels.sort();
                Some(Json::from(labels))
            });
            changes.extend(PropertyChange::between("dependencies", before, after));
        }
    }
    changes
}
