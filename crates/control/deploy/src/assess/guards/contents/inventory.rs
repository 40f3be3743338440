//! The objects that a plan deletes, and the fate of every other managed object.

use crate::locate::scopes::Location;
use crate::prepare::PreparedPlan;
use formwork_core_model::{
    Action, Catalog, Condition, DeletionPolicy, IntentKind, Label, NativeId, Object, Observation, Plan,
    ProjectId, ResourceKind, Row, RowId, RowRef, StackId, Step, Stored, TargetName, TypeName,
};
use std::collections::BTreeMap;

/// An object with the step that deletes it.
pub(super) struct Deletion<'a> {
    pub(super) step: &'a Step,
    pub(super) object: &'a Object,
    /// The object that replaced it in an earlier operation.
    pub(super) successor: Option<&'a Object>,
}

impl<'a> Deletion<'a> {
    pub(super) fn location(&self, project: &'a ProjectId) -> Location<'a> {
        Location { project, stack: &self.step.stack, target: &self.object.target.name }
    }
}

/// When an object has to exist.
#[derive(Clone, Copy)]
pub(super) enum Lifetime<'a> {
    /// The plan, or a later one, deletes it.
    Ends,
    /// During and after the plan.
    Lasts,
    /// As it is now, until this update.
    Until(&'a Step),
    /// As this step creates or updates it.
    From(&'a Step),
}

/// A managed object in one of its states. An updated object has two.
#[derive(Clone, Copy)]
pub(super) struct ObjectState<'a> {
    pub(super) label: &'a Label,
    pub(super) stack: &'a StackId,
    pub(super) target: &'a TargetName,
    pub(super) type_name: &'a TypeName,
    pub(super) native_id: Option<&'a NativeId>,
    pub(super) policy: DeletionPolicy,
    pub(super) lifetime: Lifetime<'a>,
    /// Whether it remains without a state entry.
    is_forgotten: bool,
    /// The properties that were last sent.
    pub(super) sent: Option<&'a Stored>,
    /// The properties that the provider last returned.
    pub(super) echo: Option<&'a Stored>,
}

impl<'a> ObjectState<'a> {
    /// The state of an existing object.
    fn of_object(row: &'a Row, object: &'a Object, lifetime: Lifetime<'a>) -> Self {
        Self {
            label: &row.label,
            stack: &row.stack,
            target: &object.target.name,
            type_name: &object.type_name,
            native_id: Some(&object.native_id),
            policy: object.deletion_policy,
            lifetime,
            is_forgotten: false,
            sent: Some(&object.sent),
            echo: Some(&object.echo),
        }
    }

    /// The state of the object that a step creates.
    fn of_step(step: &'a Step) -> Self {
        Self {
            label: &step.label,
            stack: &step.stack,
            target: &step.target.name,
            type_name: &step.type_name,
            native_id: None,
            // There is nothing to protect yet.
            policy: DeletionPolicy::Delete,
            lifetime: Lifetime::From(step),
            is_forgotten: false,
            sent: None,
            echo: None,
        }
    }

    pub(super) fn location(&self, project: &'a ProjectId) -> Location<'a> {
        Location { project, stack: self.stack, target: self.target }
    }

    /// Whether it has to exist after the plan, in this state or the next.
    pub(super) fn remains(&self) -> bool {
        !matches!(self.lifetime, Lifetime::Ends)
    }

    /// Whether it remains as the object of a resource.
    pub(super) fn is_declared(&self) -> bool {
        self.remains() && !self.is_forgotten
    }
}

/// The objects that a plan deletes at targets. A delete that runs only after a name collision is skipped, because the
/// replacement's own cleanup covers the same object.
pub(super) fn deletions<'a>(plan: &'a Plan, rows: &'a [Row], catalog: &dyn Catalog) -> Vec<Deletion<'a>> {
    let deletes = plan.steps.iter().filter(|step| {
        matches!(step.action, Action::Delete { .. } | Action::Cleanup { native_id: Some(_) })
            && step.deletion_policy != DeletionPolicy::Retain
            && !matches!(step.when, Condition::Collided(_))
            && is_object(&step.type_name, &step.target.name, catalog)
    });
    let mut deletes = deletes.peekable();
    if deletes.peek().is_none() {
        return Vec::new();
    }
    let rows: BTreeMap<&RowId, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
    let deletion = |step: &'a Step| {
        let id = step.row.existing()?;
        let row: &'a Row = rows.get(id).copied()?;
        let current = row.current.as_ref();
        match (&step.action, &step.when) {
            (Action::Cleanup { native_id: Some(id) }, Condition::Always) => {
                let object = formwork_engine_core::object_for_step(row, step, id)?;
                Some(Deletion { step, object, successor: current })
            }
            _ => Some(Deletion { step, object: current?, successor: None }),
        }
    };
    deletes.filter_map(deletion).collect()
}

/// The objects of `rows`, and those that the plan creates or imports.
pub(super) fn contained_objects<'a>(
    prepared: &'a PreparedPlan,
    rows: &[&'a Row],
    catalog: &dyn Catalog,
) -> Vec<ObjectState<'a>> {
    let mut contained_objects = Vec::new();
    let mut steps: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    for step in prepared.plan.steps.iter().filter(|step| !matches!(step.when, Condition::Collided(_))) {
        if let RowRef::Existing(row) = &step.row {
            steps.entry(row).or_default().push(step);
        }
        match &step.action {
            Action::Create | Action::Replace => contained_objects.push(ObjectState::of_step(step)),
            Action::Adopt { native_id } => contained_objects.push(ObjectState {
                native_id: Some(native_id),
                policy: step.deletion_policy,
                lifetime: Lifetime::Lasts,
                echo: step.before.as_ref(),
                ..ObjectState::of_step(step)
            }),
            _ => {}
        }
    }
    for &row in rows {
        let steps = steps.get(&row.id).map_or(&[][..], Vec::as_slice);
        let is_gone = matches!(prepared.observed.get(&row.id), Some(Observation::Gone { .. }));
        match &row.current {
            Some(object) if !is_gone => add_current(&mut contained_objects, row, object, steps),
            None if steps.is_empty() => contained_objects.extend(unresolved_create(row)),
            _ => {}
        }
        for object in &row.deposed {
            let lifetime = if object.deletion_policy == DeletionPolicy::Delete {
                Lifetime::Ends
            } else {
                Lifetime::Lasts
            };
            contained_objects
                .push(ObjectState { is_forgotten: true, ..ObjectState::of_object(row, object, lifetime) });
        }
    }
    contained_objects
        .retain(|contained_object| is_object(contained_object.type_name, contained_object.target, catalog));
    contained_objects
}

/// Adds the states of a row's current object.
fn add_current<'a>(
    contained_objects: &mut Vec<ObjectState<'a>>,
    row: &'a Row,
    object: &'a Object,
    steps: &[&'a Step],
) {
    let mut contained_object = ObjectState::of_object(row, object, Lifetime::Lasts);
    for &step in steps {
        match step.action {
            Action::Delete { .. } | Action::Create => contained_object.lifetime = Lifetime::Ends,
            Action::Replace | Action::Forget if step.deletion_policy == DeletionPolicy::Delete => {
                contained_object.lifetime = Lifetime::Ends;
            }
            Action::Replace | Action::Forget => {
                contained_object.policy = step.deletion_policy;
                contained_object.is_forgotten = true;
            }
            // The replacement has the policy of the new object, which may be less strict.
            Action::Cleanup { native_id: Some(ref id) }
                if *id == object.native_id
                    && step.deletion_policy == DeletionPolicy::Retain
                    && !contained_object.remains() =>
            {
                contained_object.lifetime = Lifetime::Lasts;
                contained_object.policy = DeletionPolicy::Retain;
                contained_object.is_forgotten = true;
            }
            Action::Record => contained_object.policy = step.deletion_policy,
            Action::Update if contained_object.remains() => {
                contained_object.policy = step.deletion_policy;
                contained_object.lifetime = Lifetime::Until(step);
            }
            _ => {}
        }
    }
    contained_objects.push(contained_object);
    if let Lifetime::Until(update) = contained_object.lifetime {
        contained_objects.push(ObjectState { lifetime: Lifetime::From(update), ..contained_object });
    }
}

/// The object that a create with an unknown outcome may have made.
fn unresolved_create(row: &Row) -> Option<ObjectState<'_>> {
    let intent = row.intent.as_ref().filter(|intent| intent.kind == IntentKind::Create)?;
    Some(ObjectState {
        label: &row.label,
        stack: &row.stack,
        target: &intent.target.name,
        type_name: &intent.type_name,
        native_id: intent.native_id.as_ref(),
        policy: intent.deletion_policy,
        lifetime: Lifetime::Lasts,
        is_forgotten: false,
        sent: Some(&intent.sent),
        echo: None,
    })
}

/// Whether something is an object at a target. Targets, platform resources and data sources are not.
fn is_object(type_name: &TypeName, target: &TargetName, catalog: &dyn Catalog) -> bool {
    !target.as_str().is_empty() && catalog.kind_of(type_name) != ResourceKind::DataSource
}
