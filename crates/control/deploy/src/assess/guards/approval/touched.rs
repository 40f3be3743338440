//! The objects that a plan changes, by the target through which it reaches them. No I/O.

use super::properties::Properties;
use crate::assess::GuardContext;
use crate::locate::Locator;
use crate::shared::roots::Root;
use formwork_core_model::{
    Action, Catalog as _, InputLeaf, InputPart, Json, Label, LookupRule, NativeId, Path, Row, RowId, StackId,
    Step, StepId, Stored, TargetName, TargetRev, Tree, TypeName,
};
use std::collections::BTreeMap;

/// A target, as one stack uses it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UsedTarget {
    pub(super) stack: StackId,
    pub(super) label: TargetName,
    /// Whether it has the configuration that the plan gives it, and not the stored one.
    pub(super) is_planned: bool,
}

/// An object that is changed, or that a changed row has.
pub(super) struct TouchedObject {
    /// `None` if only its target changes. It may then be of a stack that the caller may not know.
    pub(super) label: Option<Label>,
    pub(super) type_name: TypeName,
    pub(super) id: ObjectId,
    /// Whether the plan gives it new properties.
    pub(super) is_written: bool,
    pub(super) properties: Properties,
}

/// A native id, as far as it is known before the run.
#[derive(Clone)]
pub(super) enum ObjectId {
    Known(String),
    /// If it is a path, it is somewhere below this directory.
    Below(String),
}

impl TouchedObject {
    /// Its native id, if that is known before the run.
    pub(super) fn known_id(&self) -> Option<&str> {
        match &self.id {
            ObjectId::Known(id) => Some(id),
            ObjectId::Below(_) => None,
        }
    }

    /// Whether the object, whose root is `own`, may be one of the directories and links on the path to the root
    /// `other`.
    pub(super) fn is_on_route(&self, own: &Root<'_>, other: &Root<'_>) -> bool {
        own.holds(&self.type_name)
            && match &self.id {
                ObjectId::Known(id) => other.route.contains(&own.path_of(id)),
                ObjectId::Below(directory) => {
                    let directory = own.path_of(directory);
                    other.route.iter().any(|entry| entry.starts_with(&directory) && *entry != directory)
                }
            }
    }

    /// Whether the object, whose root is `own`, is inside the root `other`. A plugin keeps an object without a path in
    /// the root itself.
    pub(super) fn is_inside(&self, own: &Root<'_>, other: &Root<'_>) -> bool {
        let (ObjectId::Known(path) | ObjectId::Below(path)) = &self.id;
        let path = if own.holds(&self.type_name) { path.as_str() } else { "" };
        own.path_of(path).starts_with(&other.directory)
    }
}

#[derive(Default)]
pub(super) struct TouchedObjects(pub(super) BTreeMap<UsedTarget, Vec<TouchedObject>>);

impl TouchedObjects {
    /// The objects of a plan's steps. `decided` has the objects that the user adopts after an unknown outcome.
    pub(super) fn from_context(
        context: &GuardContext<'_>,
        decided: &BTreeMap<StepId, Option<NativeId>>,
    ) -> Self {
        let locator = &context.assessor.locator;
        let catalog = &*locator.services.catalog;
        let rows: BTreeMap<&RowId, &Row> = context.prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let mut writes = BTreeMap::new();
        for step in &context.plan.steps {
            if matches!(step.action, Action::Create | Action::Update | Action::Replace) {
                writes.insert(&step.row, step);
            }
        }
        let mut touched = Self::default();
        for step in context.plan.steps.iter().filter(|step| step.changes_state()) {
            if catalog.kind_of(&step.type_name).only_passes_values() {
                continue;
            }
            // A move also touches the place that its row leaves.
            let row = step.row.existing().and_then(|id| rows.get(id));
            let mut ids = row.map_or_default(|row| touched.add_row(locator, row, false));
            match &step.action {
                Action::Delete { .. } | Action::Cleanup { .. } | Action::Forget if !ids.is_empty() => {
                    continue;
                }
                Action::Adopt { native_id } => ids = vec![ObjectId::Known(native_id.to_string())],
                action if ids.is_empty() || matches!(action, Action::Create | Action::Replace) => {
                    ids = vec![planned_id(locator, step)];
                }
                _ => {}
            }
            ids.extend(decided.get(&step.id).into_iter().flatten().map(|id| ObjectId::Known(id.to_string())));
            for id in ids {
                let properties =
                    Properties::planned(context.plan, step).with_declared_names(step, &writes, catalog);
                let label = Some(step.label.clone());
                let is_written = step.action.has_effect();
                let object =
                    TouchedObject { label, type_name: step.type_name.clone(), id, is_written, properties };
                touched.add(&step.stack, &step.target, true, object);
            }
        }
        touched
    }

    /// The objects of some rows. A data source has none.
    pub(super) fn of_rows(locator: &Locator, rows: &[Row]) -> Self {
        let mut touched = Self::default();
        for row in rows.iter().filter(|row| !locator.is_data_source(row)) {
            touched.add_row(locator, row, false);
        }
        touched
    }

    /// Adds the objects that a row has or may have, and returns their ids. With `is_redirected`, they are at the place
    /// that the plan gives their target.
    pub(super) fn add_row(&mut self, locator: &Locator, row: &Row, is_redirected: bool) -> Vec<ObjectId> {
        let mut ids = Vec::new();
        let mut add = |target: &TargetRev, type_name: &TypeName, id: ObjectId, layers: &[&Stored]| {
            ids.push(id.clone());
            let label = (!is_redirected).then(|| row.label.clone());
            let properties = Properties::stored(layers);
            let object =
                TouchedObject { label, type_name: type_name.clone(), id, is_written: false, properties };
            self.add(&row.stack, target, is_redirected, object);
        };
        for object in row.current.iter().chain(&row.deposed) {
            let id = ObjectId::Known(object.native_id.to_string());
            add(&object.target, &object.type_name, id, &[&object.sent, &object.echo]);
        }
        // An unfinished call may have created an object. Without an id, that could be anywhere under the root.
        if let Some(intent) = &row.intent {
            let sent = || intent.sent.at(&id_property(locator, &intent.type_name)?).map(|id| id.comparable());
            let id = intent.native_id.as_ref().map(ToString::to_string).or_else(|| text(sent()));
            let id = id.map_or(ObjectId::Below(String::new()), ObjectId::Known);
            add(&intent.target, &intent.type_name, id, &[&intent.sent]);
        }
        ids
    }

    fn add(&mut self, stack: &StackId, target: &TargetRev, is_planned: bool, object: TouchedObject) {
        // The platform's objects and custom resources have no target.
        if !target.name.as_str().is_empty() {
            let target = UsedTarget { stack: stack.clone(), label: target.name.clone(), is_planned };
            self.0.entry(target).or_default().push(object);
        }
    }
}

/// The id of the object that a step creates.
fn planned_id(locator: &Locator, step: &Step) -> ObjectId {
    let Some(property) = id_property(locator, &step.type_name) else { return ObjectId::Below(String::new()) };
    if let Some(id) = text(step.after.as_ref().and_then(|after| after.at(&property)?.into_plain())) {
        return ObjectId::Known(id);
    }
    // The id is not known yet, but its literal prefix may fix its directory.
    let mut directory = "";
    let input = step.inputs.as_ref().and_then(|inputs| inputs.at(&property));
    if let Some(Tree::Leaf(InputLeaf::Template(parts))) = &input
        && let Some(InputPart::Text(start)) = parts.first()
        && let Some((parent, _)) = start.rsplit_once('/')
    {
        directory = parent;
    }
    ObjectId::Below(directory.to_owned())
}

/// The property that holds the native ids of a type, if callers choose them.
fn id_property(locator: &Locator, type_name: &TypeName) -> Option<Path> {
    let rules = locator.services.catalog.get(type_name)?;
    let LookupRule::ByNativeId(property) = &rules.capabilities().lookup else { return None };
    Some(property.clone())
}

fn text(value: Option<Json>) -> Option<String> {
    value?.as_str().map(str::to_owned)
}
