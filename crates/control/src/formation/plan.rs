//! Planning: what a deploy would do, changing nothing.

use super::deploy::Decisions;
use super::prepare::CheckedTemplate;
use super::record::FormationRecord;
use super::saved::SavePlan;
use crate::access::authorise::AccessRequest;
use crate::{ChangeDetails, Control, ControlError, Parameters, Principal, TemplateInput, input::supplied};
use formwork_formation::{Supplied, missing_parameters, resolved_parameters};
use formwork_iam::Srn;
use formwork_model::{
    Action, Catalog as _, Cause, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, Json, NativeId,
    Observation, OnFailure, OperationKind, Place, Plan, PlanHash, ProjectId, Row, RowId, RowRef, SecretSlots,
    StackId, StackKey, Step, StepId, Stored, TARGET_TYPE, TypeName, Unabsorbed, WriteOnlyRule,
};
use formwork_planner::{PlanRequest, Planning, plan};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The id a formation has in a plan for one that does not exist yet: plans are deterministic, so
/// the real id is put in when the plan is carried out.
pub(crate) const UNBORN: &str = "form_new";

/// And its name: a plan for a new formation can be approved before the name is chosen.
pub(crate) const UNNAMED: &str = "new";

/// Whether to look at what is there before planning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ObservePolicy {
    /// Yes, now.
    #[default]
    Live,
    /// No: plan from the ledger.
    Off,
}

/// What to plan.
#[derive(Clone, Debug)]
pub struct PlanFormation {
    /// The project; needed for a formation that does not exist yet.
    pub project_id: Option<ProjectId>,
    /// The formation; `None` plans a new one.
    pub formation_id: Option<StackId>,
    /// The template; `None` plans the stored one again.
    pub template: Option<TemplateInput>,
    /// The revision to plan in place of a template.
    pub revision: Option<u64>,
    /// The parameters.
    pub parameters: Option<Parameters>,
    /// Whether to look first.
    pub observe: ObservePolicy,
    /// What a failure would mean for the rest.
    pub on_failure: OnFailure,
}

/// A plan with what people see of it.
#[derive(Clone, Debug)]
pub struct PlannedFormation {
    /// The plan.
    pub plan: Arc<Plan>,
    /// What a person approves.
    pub hash: PlanHash,
    /// One change per resource (seed 4, "Plan Diff").
    pub changes: Vec<PlanChange>,
    /// What is worth a look.
    pub warnings: Vec<Diagnostic>,
    /// What the caller may not do.
    pub unauthorized: Vec<DeniedAction>,
}

/// What happens to one resource.
#[derive(Clone, Debug)]
pub struct PlanChange {
    /// Its stack.
    pub stack: StackId,
    /// Its logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: TypeName,
    /// `create`, `update`, `delete`, `no-op`; ours: `replace`, `adopt`.
    pub action: &'static str,
    /// Its object, where there is one.
    pub physical_resource_id: Option<NativeId>,
    /// The properties compared; none for a delete.
    pub diff: Option<PlanDiff>,
    /// What was changed out of band that the declaration does not say.
    pub drift: Option<Unabsorbed>,
    /// Why.
    pub cause: Option<Cause>,
    /// Where it is declared.
    pub place: Option<Place>,
    /// What differs, and what its plugin warns of.
    pub details: ChangeDetails,
}

/// The properties that a change compares, secrets masked.
#[derive(Clone, Debug)]
pub struct PlanDiff {
    /// As declared.
    pub desired: Json,
    /// As they are; `None` where there is nothing to compare.
    pub current: Option<Json>,
}

/// An action that the caller may not do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeniedAction {
    /// On which resource.
    pub logical_id: String,
    /// Of which type.
    pub resource_type: TypeName,
    /// Which action.
    pub action: String,
}

/// A plan with everything needed to start it: its hash, secrets, rows and observations.
#[derive(Debug)]
pub(crate) struct PreparedPlan {
    pub(crate) plan: Arc<Plan>,
    pub(crate) hash: PlanHash,
    pub(crate) secrets: SecretSlots,
    pub(crate) rows: Vec<Row>,
    pub(crate) observed: BTreeMap<RowId, Observation>,
    pub(crate) warnings: Vec<Diagnostic>,
}

/// Whether to save the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Save {
    No,
    Yes,
}

/// Inputs for planning a formation.
pub(crate) struct FormationPlanInput<'a> {
    pub(crate) principal: &'a Principal,
    pub(crate) project: &'a ProjectId,
    pub(crate) name: &'a str,
    pub(crate) existing: Option<&'a FormationRecord>,
    pub(crate) supplied: &'a Supplied,
    pub(crate) strict: bool,
    pub(crate) observe: ObservePolicy,
    pub(crate) on_failure: OnFailure,
}

impl Control {
    /// Plans a deploy. Nothing is changed.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `RESOURCE_NOT_FOUND` for a formation that is not there.
    pub async fn plan_formation(
        &self,
        p: &Principal,
        request: PlanFormation,
    ) -> Result<PlannedFormation, ControlError> {
        self.plan_and(p, request, Save::No).await
    }

    /// Plans a deploy and keeps the plan, so that it can be shown and carried out by its hash.
    ///
    /// # Errors
    /// As [`plan_formation`](Self::plan_formation).
    pub async fn save_formation_plan(
        &self,
        p: &Principal,
        request: PlanFormation,
    ) -> Result<PlannedFormation, ControlError> {
        self.plan_and(p, request, Save::Yes).await
    }

    async fn plan_and(
        &self,
        p: &Principal,
        request: PlanFormation,
        keep: Save,
    ) -> Result<PlannedFormation, ControlError> {
        let existing = match &request.formation_id {
            Some(id) => Some(self.formation_record(p, id).await?),
            None => None,
        };
        let project = match &existing {
            Some(record) => {
                Self::project_of(p, Some(request.project_id.as_ref().unwrap_or(&record.project)))?
            }
            None => Self::project_of(p, request.project_id.as_ref())?,
        };
        if let Some(record) = existing.as_ref().filter(|record| record.project != project) {
            return Err(ControlError::not_found("Formation", record.id.as_str()));
        }
        Self::demand(p, &Self::planning(&project, existing.as_ref().map(|record| &record.id)))?;
        self.demand_project(&project).await?;
        let input = self.template_of(request.template, request.revision, existing.as_ref()).await?;
        let mut checked = self.prepare(&input).await?;
        let supplied = supplied(request.parameters.as_ref(), existing.is_some());
        let plan_input = FormationPlanInput {
            principal: p,
            project: &project,
            name: existing.as_ref().map_or(UNNAMED, |record| record.doc.name.as_str()),
            existing: existing.as_ref(),
            supplied: &supplied,
            strict: keep == Save::Yes,
            observe: request.observe,
            on_failure: request.on_failure,
        };
        let prepared = self.prepare_formation(&mut checked, &plan_input).await?;
        let changes = self.reviewed_changes(p, &prepared).await?;
        let nothing_decided = Decisions::new();
        let unauthorized = self.demands(p, &project, &prepared, &nothing_decided).await?.denied;
        let PreparedPlan { plan, hash, secrets, mut warnings, .. } = prepared;
        warnings.extend(self.without_a_model(&project, &plan).await?);
        // A plan is made with parameters, or shows what would be asked for: that is validation's to say.
        warnings.retain(|warning| warning.code != DiagnosticCode::ParameterWithoutDefault);
        if keep == Save::Yes {
            let kept = SavePlan {
                hash,
                secrets: &secrets,
                plan: &plan,
                existing: existing.as_ref(),
                template: checked.template.raw(),
                resolved_parameters: resolved_parameters(&checked.template, &supplied),
            };
            self.keep(kept).await?;
        }
        Ok(PlannedFormation { plan, hash, changes, warnings, unauthorized })
    }

    /// Whether a deploy may be planned: of a formation, or of one that is yet to be made.
    pub(crate) fn planning<'a>(project: &'a ProjectId, formation: Option<&StackId>) -> AccessRequest<'a> {
        let id = formation.map_or("*", StackId::as_str);
        AccessRequest::new("formations:PlanFormation", project, Srn::new(project, super::SRN_TYPE, id))
    }

    /// The request's template, or the stored one where it has none: that is what makes "change
    /// only the parameters" and "retry a failed deploy" work (seed 4, "Secrets in Templates").
    pub(crate) fn template_or_stored(
        &self,
        input: Option<TemplateInput>,
        existing: Option<&FormationRecord>,
    ) -> Result<TemplateInput, ControlError> {
        match (input, existing) {
            (Some(input), _) => Ok(input),
            (None, Some(record)) => Ok(TemplateInput::Json(record.template(&self.key)?)),
            (None, None) => Err(ControlError::validation("Missing required field(s): template")
                .with_meta(serde_json::json!({ "missingFields": ["template"] }))),
        }
    }

    /// Lowers, asks handlers, observes and plans.
    pub(crate) async fn prepare_formation(
        &self,
        checked: &mut CheckedTemplate,
        plan_input: &FormationPlanInput<'_>,
    ) -> Result<PreparedPlan, ControlError> {
        let stack = plan_input.existing.map_or_else(|| UNBORN.into(), |record| record.id.clone());
        let key = StackKey::new(plan_input.project.clone(), plan_input.name);
        let mut desired = self.lower(checked, plan_input.supplied, stack.clone(), key, plan_input.strict)?;
        for stack in &mut desired.stacks {
            stack.on_failure = plan_input.on_failure;
        }
        let found = self.ask_handlers(plan_input.principal, &desired).await?;
        if found.has_errors() {
            return Err(ControlError::invalid_template(&found));
        }
        let rows = match plan_input.existing {
            Some(_) => self.reader.rows(&stack).await?,
            None => Vec::new(),
        };
        self.mark_target_replacements(&mut desired, &rows);
        let (moves, observed) = self.observe_formation(plan_input, &mut desired, &rows).await?;
        let imports = self.imports(plan_input.principal, &desired, &rows).await?;
        let kind = if plan_input.existing.is_some() { OperationKind::Update } else { OperationKind::Create };
        let planning = plan(&PlanRequest {
            kind,
            desired: &desired,
            rows: &rows,
            known: &BTreeMap::new(),
            going: &BTreeSet::new(),
            moves: &moves,
            observations: &observed,
            imports: &imports,
            catalog: &*self.catalog,
            key: &self.key,
            incomplete: !plan_input.strict
                && !missing_parameters(&checked.template, plan_input.supplied).is_empty(),
        });
        let Planning { plan, mut secrets, warnings } =
            planning.map_err(|found| ControlError::invalid_template(&found))?;
        self.demand_portable_from(&checked.template, &desired, &plan, &rows)?;
        self.add_row_secrets(&plan, &rows, &mut secrets).await?;
        checked.warnings.extend(warnings.iter().cloned());
        let hash = plan.hash();
        Ok(PreparedPlan {
            plan: plan.into(),
            hash,
            secrets,
            rows,
            observed,
            warnings: std::mem::take(&mut checked.warnings),
        })
    }

    /// One change per resource, in the order of the plan.
    pub(crate) fn changes(&self, prepared: &PreparedPlan) -> Vec<PlanChange> {
        let rows: HashMap<_, _> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let mut changes: Vec<PlanChange> = Vec::with_capacity(prepared.plan.steps.len());
        let new_labels: HashMap<_, _> = (prepared.plan.steps.iter())
            .filter(|step| matches!(step.row, RowRef::New(_)))
            .map(|step| (&step.row, &step.label))
            .collect();
        let label_of = |row: &RowRef| match row {
            RowRef::Existing(id) => rows.get(id).map_or_else(|| id.to_string(), |row| row.label.to_string()),
            RowRef::New(_) => new_labels.get(row).map(ToString::to_string).unwrap_or_default(),
        };
        // What is only done where another step can't be is part of that one's change.
        for step in prepared.plan.steps.iter().filter(|step| !matches!(step.when, Condition::Collided(_))) {
            let row = match &step.row {
                RowRef::Existing(id) => rows.get(id).copied(),
                RowRef::New(_) => None,
            };
            if let Some(adoption) = changes.last_mut().filter(|last| adopts(&prepared.plan, step, last)) {
                adoption.follow(step);
                adoption.details.follow(&prepared.plan, step);
            } else if let Some(action) =
                wire_action(&prepared.plan, step).filter(|_| !only_moves(&prepared.plan, step))
            {
                let observed = row.and_then(|row| prepared.observed.get(&row.id));
                let details = ChangeDetails::of(&prepared.plan, step, (row, observed), &label_of);
                // Settings that are recorded ahead of an update are shown once, with the update.
                let is_same_row = |id: &StepId| prepared.plan.step(*id).is_some_and(|it| it.row == step.row);
                if let Some(last) =
                    changes.last_mut().filter(|last| last.details.steps.iter().any(is_same_row))
                    && !details.settings.is_empty()
                {
                    last.details.settings.clear();
                }
                changes.push(PlanChange { details, ..self.change(step, action, row, observed) });
            }
        }
        changes
    }

    fn change(
        &self,
        step: &Step,
        action: &'static str,
        row: Option<&Row>,
        observed: Option<&Observation>,
    ) -> PlanChange {
        let object = row.and_then(|row| row.current.as_ref());
        let adopted = match (&step.action, &step.before) {
            (Action::Adopt { native_id }, Some(seen)) => Some((native_id, seen)),
            _ => None,
        };
        let current = if let Some((_, seen)) = adopted {
            self.current(&step.type_name, seen, Some(seen))
        } else {
            let seen = match observed {
                Some(Observation::Present { properties, .. }) => Some(properties),
                _ => None,
            };
            object.and_then(|object| self.current(&object.type_name, &object.sent, seen))
        };
        let leftover = match &step.action {
            Action::Cleanup { native_id } => native_id.as_ref(),
            _ => None,
        };
        let diff = match action {
            "delete" | "replace-cleanup" | "replace-retained" => None,
            "create" => Some(PlanDiff { desired: desired(step, row), current: None }),
            _ => Some(PlanDiff { desired: desired(step, row), current }),
        };
        PlanChange {
            stack: step.stack.clone(),
            logical_id: step.label.to_string(),
            resource_type: step.type_name.clone(),
            action,
            physical_resource_id: adopted
                .map(|(native_id, _)| native_id)
                .or(leftover)
                .or(object.filter(|_| action != "create").map(|object| &object.native_id))
                .cloned(),
            diff,
            drift: row.zip(observed).and_then(|(row, seen)| self.unabsorbed(step, row, seen)),
            cause: (!step.cause.0.is_empty()).then(|| step.cause.clone()),
            place: step.place.clone(),
            details: ChangeDetails::default(),
        }
    }

    /// What a resource is compared with: what is there, or for a type that is only written, what
    /// was last applied, without what must not be shown (seed 4, "Plan Diff").
    fn current(&self, type_name: &TypeName, sent: &Stored, seen: Option<&Stored>) -> Option<Json> {
        if type_name.as_str() == TARGET_TYPE {
            // What a target is told is no provider's to answer.
            return Some(sent.masked());
        }
        let rules = self.catalog.get(type_name)?;
        let properties = &rules.schema().properties;
        let write_only = properties.iter().filter(|(_, property)| property.hint.write_only);
        let hidden: Vec<_> = write_only.map(|(name, _)| name.clone()).collect();
        // What is always sent is not compared, so the rest is compared with what is there.
        let always_sent = rules.capabilities().write_only == WriteOnlyRule::AlwaysSend;
        let mut shown = match seen {
            // What the platform keeps to itself is compared with what was applied; a plugin shows the rest as it is.
            _ if !hidden.is_empty() && !always_sent && !self.catalog.is_outside(type_name) => sent.masked(),
            Some(properties) => properties.masked(),
            None if !hidden.is_empty() && !always_sent => sent.masked(),
            None => return None,
        };
        if let Some(members) = shown.as_object_mut() {
            let is_hidden = |name: &str| hidden.iter().any(|hidden| **hidden == *name);
            members.retain(|name, _| properties.contains_key(name.as_str()) && !is_hidden(name));
        }
        Some(shown)
    }
}

/// Whether a step is the no-op after its row's move: the move is the resource's one change.
fn only_moves(plan: &Plan, step: &Step) -> bool {
    let mut before = step.after_steps.iter().filter_map(|on| plan.step(*on));
    step.action == Action::NoOp && before.any(|on| on.row == step.row && on.move_source().is_some())
}

/// Whether a step is what follows the adoption that a change shows: all of it is one change.
fn adopts(plan: &Plan, step: &Step, last: &PlanChange) -> bool {
    let before = step.id.0.checked_sub(1).and_then(|at| plan.step(StepId(at)));
    let follows = |before: &Step| matches!(before.action, Action::Adopt { .. }) && before.row == step.row;
    last.action == "adopt" && before.is_some_and(follows)
}

impl PlanChange {
    /// Shows what an adopted object becomes.
    fn follow(&mut self, step: &Step) {
        if let (Some(diff), Some(after)) = (&mut self.diff, &step.after) {
            diff.desired = after.masked();
        }
        if step.action == Action::Update
            && let Some(cause) = &mut self.cause
        {
            cause.0.extend(step.cause.0.iter().cloned());
        }
    }
}

/// The declared properties, secrets masked; an unchanged resource's are those it has.
fn desired(step: &Step, row: Option<&Row>) -> Json {
    match (&step.after, row.and_then(|row| row.current.as_ref())) {
        (Some(after), _) => after.masked(),
        (None, Some(object)) => object.sent.masked(),
        (None, None) => Json::Object(serde_json::Map::new()),
    }
}

/// How a step shows in a plan on the wire; a step that is part of another one's change does not.
fn wire_action(plan: &Plan, step: &Step) -> Option<&'static str> {
    match &step.action {
        Action::Create => Some("create"),
        Action::Update | Action::Rename { .. } => Some("update"),
        Action::Replace => Some("replace"),
        Action::Delete { replacing: false } | Action::Forget => Some("delete"),
        Action::Adopt { .. } => Some("adopt"),
        Action::Record | Action::NoOp => Some("no-op"),
        Action::Cleanup { .. } if is_left_over(plan, &step.when) => Some(match step.deletion_policy {
            DeletionPolicy::Retain => "replace-retained",
            DeletionPolicy::Delete | DeletionPolicy::Protect => "replace-cleanup",
        }),
        Action::Delete { replacing: true } | Action::Cleanup { .. } | Action::Read | Action::Resolve => None,
    }
}

/// Whether the cleanup on this condition is of what an earlier operation replaced, or may have; that
/// of what this plan replaces is part of the replacement.
fn is_left_over(plan: &Plan, when: &Condition) -> bool {
    match when {
        Condition::Always => true,
        Condition::Replaced(on) => plan.step(*on).is_some_and(|step| step.action == Action::Resolve),
        _ => false,
    }
}

/// Gives a plan for a formation that did not exist the id it has now.
pub(crate) fn rebind(plan: &mut Plan, stack: &StackId, key: &StackKey) {
    for planned in plan.stacks.iter_mut().filter(|planned| planned.id.as_str() == UNBORN) {
        planned.id = stack.clone();
        planned.key = key.clone();
    }
    for step in plan.steps.iter_mut().filter(|step| step.stack.as_str() == UNBORN) {
        step.stack = stack.clone();
    }
    for base in plan.bases.iter_mut().filter(|base| base.stack.as_str() == UNBORN) {
        base.stack = stack.clone();
    }
}

impl Control {
    /// Refuses a plan that is not the one that was approved, naming what differs where the approved
    /// one was kept.
    pub(crate) async fn demand_hash(
        &self,
        prepared: &PreparedPlan,
        approved: Option<PlanHash>,
    ) -> Result<(), ControlError> {
        let Some(approved) = approved.filter(|approved| *approved != prepared.hash) else { return Ok(()) };
        let difference = self.first_difference(approved, &prepared.plan).await;
        let difference = difference
            .unwrap_or_else(|| "The template, its parameters, the ledger or reality changed.".to_owned());
        Err(ControlError::new(
            formwork_model::WireCode::PlanOutdated,
            format!("The plan is not the one that was approved. {difference} Plan again."),
        )
        .with_meta(serde_json::json!({ "approved": approved, "planned": prepared.hash })))
    }
}
