//! Authorises a plan. Each step requires the action that the direct route would, so a deploy can do only what
//! its caller could do directly. All missing actions are reported together.
//!
//! The direct route is the REST call that would make the same change.

use crate::assess::assessment::Assessment;
use crate::assess::{Assessor, GuardContext};
use crate::authorise::DeniedAction;
use crate::shared::request::decisions::Decisions;
use formwork_access::actions::{Access, PlannedProperties, Target, Verb, deleting, object_of, retagging};
use formwork_access::authorise::{self, AccessRequest};
use formwork_core_model::{
    Action, Catalog as _, DeletionPolicy, ErrorCode, Label, NativeId, ProjectId, Row, RowId, RowRef, Step,
    Subject, TypeName,
};
use formwork_iam::Context;
use formwork_identity::Principal;
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_store_core::StoredObject;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The actions that a plan requires, how often it requires each, and those that the caller lacks.
#[derive(Default)]
struct PlanPermissions<'a> {
    denied: Vec<DeniedAction>,
    /// The resources of the denied steps.
    subjects: Vec<Subject>,
    counts: BTreeMap<String, usize>,
    /// Deduplicates `denied`: a replacement may have two delete steps for one resource.
    reported: BTreeSet<(&'a Label, TypeName, String)>,
}

/// Checks the steps of one plan. Most steps ask whether a type may be created in the project, so that is
/// decided once per type.
struct PermissionCheck<'a> {
    assessor: &'a Assessor,
    principal: &'a Principal,
    project: &'a ProjectId,
    rows: BTreeMap<&'a RowId, &'a Row>,
    /// The logical ids of the resources that the plan creates.
    made: BTreeSet<&'a str>,
    /// The objects that new rows adopt, by row number.
    adopting: BTreeMap<u32, &'a NativeId>,
    /// The objects as they are stored, regardless of what the plan or the state records.
    stored: HashMap<&'a NativeId, StoredObject>,
    access: HashMap<&'a TypeName, Option<Arc<Access>>>,
    decided: HashMap<String, bool>,
}

/// Checks the permission for every step. A request that only plans gets the denied actions as a list, since another
/// caller may run the plan.
///
/// # Errors
/// `FORBIDDEN` for any other request, listing every denied action in `meta.denied_actions`. The denial is audited.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let PlanPermissions { denied, subjects, counts, .. } = plan_permissions(context).await?;
    if !denied.is_empty() && context.caller.is_for_change() {
        let meta = serde_json::json!({ "denied_actions": denied });
        context.caller.audit_denial(meta.clone()).await?;
        let mut error = ControlError::new(ErrorCode::Forbidden, denial_message(&denied));
        error.subjects = subjects;
        return Err(error.with_meta(meta));
    }
    assessment.unauthorized = denied;
    assessment.facts.required_actions = counts;
    Ok(())
}

/// The actions that a plan requires, and those that the caller lacks.
async fn plan_permissions<'a>(context: &GuardContext<'a>) -> Result<PlanPermissions<'a>, ControlError> {
    let GuardContext { plan, prepared, caller, options, assessor, .. } = *context;
    // Types of handlers and plugins are excluded, because they can return any id for a new object.
    let makes = |step: &&Step| {
        matches!(step.action, Action::Create | Action::Replace)
            && !assessor.services.catalog.is_outside(&step.type_name)
    };
    let steps = &plan.steps;
    let mut check = PermissionCheck {
        assessor,
        principal: caller,
        project: &plan.project,
        rows: prepared.rows.iter().map(|row| (&row.id, row)).collect(),
        made: steps.iter().filter(makes).map(|step| step.label.as_str()).collect(),
        adopting: steps.iter().filter_map(adopting).collect(),
        stored: HashMap::new(),
        access: HashMap::new(),
        decided: HashMap::new(),
    };
    let adopted = check.adopted(plan, &options.decisions);
    check.load_stored(steps, &adopted).await?;
    let mut required = PlanPermissions::default();
    for step in steps {
        check.check_step(step, &mut required)?;
    }
    for adopted in &adopted {
        check.check_adoption(adopted, &mut required)?;
    }
    check.check_cascades(steps, &mut required).await?;
    required.denied.extend(caller.missing_to_run());
    Ok(required)
}

impl<'a> PlanPermissions<'a> {
    /// Counts a required action, and lists it as denied unless it is `allowed`.
    fn note(&mut self, step: &'a Step, type_name: &TypeName, action: &str, allowed: bool) {
        *self.counts.entry(action.to_owned()).or_default() += 1;
        if allowed {
            return;
        }
        self.subjects.push(Subject::from_step(step));
        if self.reported.insert((&step.label, type_name.clone(), action.to_owned())) {
            self.denied.push(DeniedAction {
                logical_id: step.label.to_string(),
                resource_type: type_name.clone(),
                action: action.to_owned(),
            });
        }
    }
}

/// An existing object that the plan imports.
struct Adoption<'a> {
    step: &'a Step,
    type_name: &'a TypeName,
    native_id: &'a NativeId,
}

impl<'a> PermissionCheck<'a> {
    /// The objects that the plan adopts: by an `adopt` step, or by a user's decision about an unknown outcome.
    fn adopted(&self, plan: &'a formwork_core_model::Plan, decisions: &'a Decisions) -> Vec<Adoption<'a>> {
        let mut adopted = Vec::new();
        for step in &plan.steps {
            match &step.action {
                Action::Adopt { native_id } => {
                    adopted.push(Adoption { step, type_name: &step.type_name, native_id });
                }
                Action::Resolve => {
                    let Some(intent) = self.row(step).and_then(|row| row.intent.as_ref()) else { continue };
                    let decided = crate::shared::request::decisions::adopted_by(plan, step, decisions);
                    let type_name = &intent.type_name;
                    adopted.extend(decided.map(|native_id| Adoption { step, type_name, native_id }));
                }
                _ => {}
            }
        }
        adopted
    }

    /// Loads the stored objects that the permission checks depend on.
    async fn load_stored(&mut self, steps: &'a [Step], adopted: &[Adoption<'a>]) -> Result<(), ControlError> {
        let mut wanted: Vec<(&TypeName, &NativeId)> = Vec::new();
        for step in steps {
            if verb(step).is_some_and(|verb| verb != Verb::Create)
                && let Some(id) = self.native_id(step)
                && self.depends_on_object(step)
            {
                wanted.push((&step.type_name, id));
            }
        }
        wanted.extend(adopted.iter().map(|adopted| (adopted.type_name, adopted.native_id)));
        for (type_name, id) in wanted {
            if let Some(object) =
                object_of(&*self.assessor.services.reader, self.project, type_name, id).await?
            {
                self.stored.insert(id, object);
            }
        }
        Ok(())
    }

    /// Whether a step's permission depends on its object's tags or parent, and not only on its id.
    fn depends_on_object(&self, step: &Step) -> bool {
        self.principal.subject.asks_for_tags() || Platform::srn_parent(&step.type_name).is_some()
    }

    /// The object that a step acts on, if any: its row's, or the one that an earlier step adopts into a new row.
    fn native_id(&self, step: &'a Step) -> Option<&'a NativeId> {
        match (&step.action, &step.row) {
            (Action::Cleanup { native_id: Some(id) }, _) => Some(id),
            (_, RowRef::New(number)) => self.adopting.get(number).copied(),
            _ => self.row(step).and_then(|row| row.current.as_ref()).map(|object| &object.native_id),
        }
    }

    fn row(&self, step: &Step) -> Option<&'a Row> {
        self.rows.get(step.row.existing()?).copied()
    }

    /// Checks the action that a step requires, if it requires one.
    fn check_step(&mut self, step: &'a Step, required: &mut PlanPermissions<'a>) -> Result<(), ControlError> {
        let Some(verb) = verb(step) else { return Ok(()) };
        // A type without actions of its own is covered by the request's action alone.
        let Some(access) = self.access_of(&step.type_name) else { return Ok(()) };
        let Ok(action) = access.action(verb) else { return Ok(()) };
        let native_id = if verb == Verb::Create { None } else { self.native_id(step) };
        // This decision depends only on the action, so it can be cached.
        if native_id.is_none() && !self.depends_on_object(step) {
            let allowed = match self.decided.get(&action) {
                Some(allowed) => *allowed,
                None => authorise::may(self.principal, &self.access_request(&access, step, verb, None)?),
            };
            self.decided.insert(action.clone(), allowed);
            required.note(step, &step.type_name, &action, allowed);
            return Ok(());
        }
        let request = self.access_request(&access, step, verb, native_id)?;
        let mut allowed = authorise::may(self.principal, &request);
        // The caller also needs the permission under the tags that the update sets.
        if let Some(tags) = self.tags_after(step, verb)
            && let Some(request) = retagging(self.principal, &request, tags)
        {
            allowed &= authorise::may(self.principal, &request);
        }
        required.note(step, &step.type_name, &action, allowed);
        Ok(())
    }

    /// Builds the access request for a step. An existing object is judged as it is stored, because the properties
    /// last sent may have changed since, and the new ones do not count until they are applied.
    fn access_request(
        &self,
        access: &Access,
        step: &'a Step,
        verb: Verb,
        native_id: Option<&'a NativeId>,
    ) -> Result<AccessRequest<'a>, ControlError> {
        let nothing = formwork_core_model::Planned::default();
        let sent;
        let target = match (native_id, native_id.and_then(|id| self.stored.get(id))) {
            (None, _) => {
                let properties = step.after.as_ref().unwrap_or(&nothing);
                Target::Planned(PlannedProperties { properties, made: &self.made })
            }
            (Some(_), Some(object)) => Target::Stored(object),
            // For a deleted object, only its former parent can matter.
            (Some(_), None) if Platform::srn_parent(&step.type_name).is_some() => {
                let object = self.row(step).and_then(|row| row.current.as_ref());
                sent = object.map_or_default(|object| object.sent.masked());
                Target::New(&sent)
            }
            (Some(id), None) => Target::Named(id.as_str()),
        };
        let home = (!Platform::is_global(&step.type_name)).then_some(self.project);
        access.writing(self.principal, verb, home, target)
    }

    /// The tags that the object has after an update, if the update declares any.
    fn tags_after(&self, step: &Step, verb: Verb) -> Option<Context> {
        if verb != Verb::Update {
            return None;
        }
        let properties = step.after.as_ref()?;
        PlannedProperties { properties, made: &self.made }.context()
    }

    /// Checks an adoption. The adopter can change the object from then on, so they must be allowed to read and
    /// update it now, or to delete it if its type has no updates. A missing object is rejected later, when it is
    /// read.
    fn check_adoption(
        &mut self,
        adopted: &Adoption<'a>,
        required: &mut PlanPermissions<'a>,
    ) -> Result<(), ControlError> {
        let Some(access) = self.access_of(adopted.type_name) else { return Ok(()) };
        let Some(object) = self.stored.get(adopted.native_id) else { return Ok(()) };
        let verb = if access.action(Verb::Update).is_ok() { Verb::Update } else { Verb::Delete };
        let changing =
            access.writing(self.principal, verb, object.project.as_ref(), Target::Stored(object))?;
        for request in [access.getting(self.principal, object), changing] {
            let allowed = authorise::may(self.principal, &request);
            required.note(adopted.step, adopted.type_name, &request.action, allowed);
        }
        Ok(())
    }

    /// Checks the objects that the plan's deletes cascade to, as the direct routes do.
    async fn check_cascades(
        &mut self,
        steps: &'a [Step],
        required: &mut PlanPermissions<'a>,
    ) -> Result<(), ControlError> {
        if self.principal.is_unlimited() {
            return Ok(());
        }
        let deleted: Vec<_> = steps
            .iter()
            .filter(|step| verb(step) == Some(Verb::Delete) && Platform::srn_type(&step.type_name).is_some())
            .filter_map(|step| {
                let id = self.native_id(step)?;
                Some((step, (step.type_name.clone(), id.clone())))
            })
            .collect();
        if deleted.is_empty() {
            return Ok(());
        }
        let objects: Vec<_> = deleted.iter().map(|(_, object)| object.clone()).collect();
        let cascade = self.assessor.deletion_rules.cascade(&*self.assessor.store, self.project, &objects);
        for (place, object) in cascade.await? {
            let type_name = TypeName::from(object.type_name.as_str());
            let Some(request) = deleting(&self.assessor.services.catalog, self.principal, &object) else {
                continue;
            };
            let allowed = authorise::may(self.principal, &request);
            required.note(deleted[place].0, &type_name, &request.action, allowed);
        }
        Ok(())
    }

    /// The permissions that a type requires, cached; `None` for a type without IAM actions.
    fn access_of(&mut self, type_name: &'a TypeName) -> Option<Arc<Access>> {
        let catalog = &self.assessor.services.catalog;
        let found = self.access.entry(type_name).or_insert_with(|| {
            catalog.get(type_name)?.capabilities().iam.as_ref()?;
            Access::from_type(catalog, type_name).ok().map(Arc::new)
        });
        found.clone()
    }
}

/// The direct action that has the same effect as a step. A declared resource needs permission even if nothing
/// changes, and a conditional step is checked as if its condition held.
fn verb(step: &Step) -> Option<Verb> {
    let retained = step.deletion_policy == DeletionPolicy::Retain;
    match &step.action {
        Action::Create | Action::Replace => Some(Verb::Create),
        Action::Update | Action::Record | Action::NoOp | Action::Rename { .. } | Action::Edit { .. } => {
            Some(Verb::Update)
        }
        Action::Cleanup { .. } if retained => None,
        Action::Delete { .. } | Action::Cleanup { .. } => Some(Verb::Delete),
        // An adoption is checked separately, against the object itself.
        Action::Forget | Action::Read | Action::Resolve | Action::Adopt { .. } => None,
    }
}

/// The number of a new row and the object that a step adopts into it.
fn adopting(step: &Step) -> Option<(u32, &NativeId)> {
    match (&step.row, &step.action) {
        (RowRef::New(number), Action::Adopt { native_id }) => Some((*number, native_id)),
        _ => None,
    }
}

fn denial_message(denied: &[DeniedAction]) -> String {
    let resources: BTreeSet<&str> = denied.iter().map(|denied| denied.logical_id.as_str()).collect();
    let named: Vec<_> =
        denied.iter().map(|denied| format!("{} ({})", denied.logical_id, denied.action)).collect();
    format!(
        "Not permitted to apply {} resource(s) this template declares: {}. \
         A formation may only do what the caller could do directly.",
        resources.len(),
        named.join(", ")
    )
}
