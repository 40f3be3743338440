//! Refuses a provider's create whose object exists, since the provider may overwrite it.
//!
//! The plan's own objects do not count: those of the create's stack, and those that the plan gives up. The create is told
//! their names, because it looks by itself where the plan cannot.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::describe::details::ShownAction;
use crate::prepare::PreparedPlan;
use crate::shared::steps::stack_name;
use crate::shared::takeover::{naming_paths, required_paths};
use formwork_core_model::reserved::{AS_SHOWN, FIND_EXISTING};
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Action, Catalog as _, Condition, Diagnostic, ErrorCode, FindingCode, IntentKind, Json, Overwrites, Path,
    Plan, Planned, ResourceKind, Row, RowId, Step, StepId, Stored, TargetName, TypeName, is_target_stack,
};
use formwork_engine::{AskRequest, FreshPrivate};
use formwork_planner::{Question, with_plain_path};
use formwork_rules::{is_in_id, is_place_key, shell_word};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The most own objects that one create is told of. Only a name that is not known yet matches many.
const MAX_OWN: usize = 100;

/// The findings about one create, with their subjects.
type Findings = BTreeMap<FindingCode, Option<String>>;

/// Some properties that name an object, with their values.
type Name = Vec<(Path, Json)>;

/// # Errors
/// `FORBIDDEN`, `RATE_LIMITED`.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, assessor, .. } = *context;
    let is_create = |step: &&Step| {
        matches!(step.action, Action::Create | Action::Replace)
            && plan
                .types
                .get(&step.type_name)
                .is_some_and(|pinned| pinned.kind() == ResourceKind::ProviderPlanned)
            && assessor.services.registry.gives_reports(&step.type_name)
    };
    let creates: Vec<&Step> = plan.steps.iter().filter(is_create).collect();
    if creates.is_empty() || prepared.is_incomplete || assessment.stops(context.intent) {
        return Ok(());
    }
    let own = OwnObjects::from_plan(prepared, &assessor.services.catalog);
    // The holder of a lock may be creating the objects.
    let needs_look = |step: &&Step| {
        !assessment.facts.is_locked
            && !own.of_row(step).iter().any(Vec::is_empty)
            && !may_be_cleared(plan, step)
    };
    let answers = look(context, creates.iter().copied().filter(needs_look)).await?;

    let mut errors = Vec::new();
    let mut shown = BTreeMap::new();
    for step in creates {
        let findings = answers.get(&step.id);
        let has = |code| findings.is_some_and(|findings| findings.contains_key(&code));
        let import_id = findings.and_then(|findings| findings.get(&FindingCode::AlreadyExists)?.as_deref());
        let mut overwrites = Overwrites { is_forced: is_forced(prepared, step), own: own.of_row(step) };
        let is_absent = findings.is_some_and(Findings::is_empty);
        if !is_absent && !overwrites.own.iter().any(Vec::is_empty) {
            overwrites.own.extend(own.named_like(step, import_id));
        }
        if overwrites.own.is_empty() {
            if has(FindingCode::AlreadyAsDeclared) {
                shown.insert(step.id, ShownAction::Adopt);
            } else if has(FindingCode::AlreadyExists) && overwrites.is_forced && import_id.is_none() {
                shown.insert(step.id, ShownAction::Overwrite);
                assessment.warn(not_undone(plan, step));
            } else if has(FindingCode::AlreadyExists) {
                errors.push(already_exists(context, step, import_id));
            } else if has(FindingCode::MayOverwrite) && is_ready(plan, step) {
                assessment.warn(not_undone(plan, step));
            }
        }
        if overwrites != Overwrites::default() {
            assessment.facts.overwrites.insert(step.id, overwrites);
        }
    }
    for change in
        assessment.changes.iter_mut().filter(|change| change.details.shown_action == ShownAction::Create)
    {
        if let Some(action) = change.details.steps.iter().find_map(|step| shown.get(step)) {
            change.details.shown_action = action.clone();
        }
    }
    if !errors.is_empty() {
        assessment.refuse(RefusalKind::Rejected, refusal(prepared, errors));
    }
    Ok(())
}

/// Asks the providers whether the objects of some creates exist. A create that cannot be asked about has no answer.
async fn look<'a>(
    context: &GuardContext<'a>,
    creates: impl Iterator<Item = &'a Step>,
) -> Result<BTreeMap<StepId, Findings>, ControlError> {
    let GuardContext { plan, prepared, caller, options, assessor, .. } = *context;
    let new_targets: Vec<&Step> = plan.steps.iter().filter(|step| step.configures_target()).collect();
    let mut steps = HashMap::new();
    let mut questions = Vec::new();
    for step in creates {
        let target = new_targets.iter().copied().find(|target| is_target_of(target, step));
        if (target.is_none() || caller.may_connect())
            && let Some(question) =
                Question::about_create(step, target, &prepared.secrets, &assessor.services.key)
        {
            steps.insert(question.key, step.id);
            questions.push(Question { pending_dependencies: !is_ready(plan, step), ..question });
        }
    }
    if questions.is_empty() {
        return Ok(BTreeMap::new());
    }
    assessor.host.check_host_for_questions(caller, &plan.project, &questions, &prepared.rows).await?;
    let is_just_shown = options.plan_hash.is_some() && !options.is_saved() && options.review_id.is_none();
    let request = AskRequest {
        project: &plan.project,
        actor: &caller.actor,
        trace: caller.trace.as_deref(),
        questions: &questions,
        desired: None,
        rows: &prepared.rows,
        types: &*assessor.services.catalog,
        fresh: &FreshPrivate::default(),
        wants_reports: false,
        members: if is_just_shown { &[FIND_EXISTING, AS_SHOWN] } else { &[FIND_EXISTING] },
    };
    let answers =
        assessor.handler_limits.enter(&caller.owner)?.read_batch(assessor.engine.ask(request)).await;
    let answers =
        answers.into_iter().filter(|(_, opinion)| opinion.failure.is_none() && opinion.problems.is_empty());
    Ok(answers.filter_map(|(key, opinion)| Some((*steps.get(&key)?, opinion.findings))).collect())
}

fn is_target_of(target: &Step, step: &Step) -> bool {
    target.label.as_str() == step.target.name.as_str()
        && (target.stack == step.stack || is_target_stack(&target.stack))
}

fn earlier_steps<'a>(plan: &'a Plan, step: &'a Step) -> impl Iterator<Item = &'a Step> {
    step.after_steps.iter().filter_map(|id| plan.step(*id))
}

/// Whether a create's values are known, and it waits for no other object.
fn is_ready(plan: &Plan, step: &Step) -> bool {
    step.after.as_ref().is_some_and(Planned::is_known)
        && earlier_steps(plan, step).all(|earlier| earlier.is_target() || !earlier.action.has_effect())
}

/// Whether a create may not run, or follows a step that may take its object away, as the replacement of its parent does.
fn may_be_cleared(plan: &Plan, step: &Step) -> bool {
    let clears = |earlier: &Step| {
        (earlier.deletes_object() || earlier.action == Action::Replace)
            && earlier.row != step.row
            && (earlier.is_target() || earlier.target.name == step.target.name)
    };
    step.when != Condition::Always || earlier_steps(plan, step).any(clears)
}

/// Whether the request, or the one that has saved the plan, has `--force` with the step's label.
fn is_forced(prepared: &PreparedPlan, step: &Step) -> bool {
    prepared.is_forced(step)
        || prepared.attachments.overwrites.get(&step.id).is_some_and(|saved| saved.is_forced)
}

/// An object that a row has, or that its interrupted create may have left.
struct OwnObject<'a> {
    row: &'a Row,
    type_name: &'a TypeName,
    /// Its target, once the plan has moved it.
    target: &'a TargetName,
    name: Name,
    /// The properties that say where it is, such as its region.
    places: Name,
    /// Its provider's `id`.
    id: Option<Json>,
}

struct OwnObjects<'a> {
    by_row: BTreeMap<&'a RowId, Vec<OwnObject<'a>>>,
    /// The rows that give up their objects.
    leaving: BTreeSet<&'a RowId>,
    /// The required properties of each type. Two types that have the same ones may manage the same objects.
    required: BTreeMap<&'a TypeName, Vec<Path>>,
}

impl<'a> OwnObjects<'a> {
    fn from_plan(prepared: &'a PreparedPlan, catalog: &TypeCatalog) -> Self {
        let plan = &*prepared.plan;
        let mut moved = BTreeMap::new();
        let mut leaving = BTreeSet::new();
        let mut replaced_targets = BTreeSet::new();
        for step in &plan.steps {
            let Some(row) = step.row.existing() else { continue };
            match step.action {
                Action::Replace if step.is_target() => _ = replaced_targets.insert(step.label.as_str()),
                Action::Rename { .. } => _ = moved.insert(row, &step.target.name),
                Action::Replace | Action::Delete { .. } | Action::Cleanup { .. } | Action::Forget => {
                    leaving.insert(row);
                }
                _ => {}
            }
        }
        let required: BTreeMap<_, _> =
            plan.types.keys().map(|name| (name, required_paths(name, catalog))).collect();
        let mut by_row = BTreeMap::new();
        for row in prepared.rows.iter().filter(|row| catalog.abilities_of(&row.type_name).plans) {
            let mut objects = Vec::new();
            for object in row.current.iter().chain(&row.deposed) {
                objects.push(OwnObject {
                    row,
                    type_name: &object.type_name,
                    target: moved.get(&row.id).copied().unwrap_or(&object.target.name),
                    name: name_at(naming_paths(object, catalog), &object.sent),
                    places: name_at(place_paths(&object.echo), &object.echo),
                    id: object.echo.at(&Path::of(["id"])).and_then(Stored::into_plain),
                });
            }
            if let Some(intent) = row.intent.as_ref().filter(|intent| intent.kind == IntentKind::Create) {
                let name = name_at(required_paths(&intent.type_name, catalog), &intent.sent);
                objects.push(OwnObject {
                    row,
                    type_name: &intent.type_name,
                    target: &intent.target.name,
                    name,
                    places: name_at(place_paths(&intent.sent), &intent.sent),
                    id: None,
                });
            }
            // A replaced target leads to another place, where the same name is another object.
            objects.retain(|object| !replaced_targets.contains(object.target.as_str()));
            by_row.insert(&row.id, objects);
        }
        Self { by_row, leaving, required }
    }

    /// The objects of a create's own row that may have its name, each with the parts of the name that are still open.
    fn of_row(&self, step: &Step) -> Vec<Name> {
        let objects = step.row.existing().and_then(|row| self.by_row.get(row)).into_iter().flatten();
        objects.filter_map(|object| object.open_name(step, None)).collect()
    }

    /// The same for all own objects. `found` is the id of the object that the provider has found.
    fn named_like(&self, step: &Step, found: Option<&str>) -> Vec<Name> {
        let required = self.required.get(&step.type_name);
        let is_candidate = |object: &&OwnObject<'_>| {
            let row = object.row;
            (row.stack == step.stack || self.leaving.contains(&row.id))
                && !object.name.is_empty()
                && (row.label == step.label || self.required.get(object.type_name) == required)
        };
        let objects = self.by_row.values().flatten().filter(is_candidate);
        objects.filter_map(|object| object.open_name(step, found)).take(MAX_OWN).collect()
    }
}

impl OwnObject<'_> {
    /// The parts of its name that a create does not know yet; `None` if the create is of another object.
    fn open_name(&self, step: &Step, found: Option<&str>) -> Option<Name> {
        if *self.target != step.target.name {
            return None;
        }
        let mut open = Name::new();
        if found.is_some() && self.id.as_ref().and_then(Json::as_str) == found {
            return Some(open);
        }
        let after = step.after.as_ref()?;
        // A declaration may leave its region to its target.
        let places = self.places.iter().filter(|(path, _)| after.at(path).is_some());
        for (path, value) in self.name.iter().chain(places) {
            match after.at(path)?.comparable() {
                None => open.push((path.clone(), value.clone())),
                Some(declared) if with_plain_path(declared.clone()) == with_plain_path(value.clone()) => {}
                // An interrupted create has left no id, so only the found one tells its name from its content.
                Some(Json::String(text))
                    if self.id.is_none() && found.is_some_and(|id| !is_in_id(&text, id)) => {}
                Some(_) => return None,
            }
        }
        Some(open)
    }
}

/// The public strings among the sent values at some paths. A secret, a list or a block is content, and names nothing.
fn name_at(paths: Vec<Path>, sent: &Stored) -> Name {
    let values = paths.into_iter().filter_map(|path| Some((sent.at(&path)?.masked(), path)));
    values.filter(|(value, _)| value.is_string()).map(|(value, path)| (path, value)).collect()
}

fn place_paths(properties: &Stored) -> Vec<Path> {
    let names = properties.members().into_iter().flatten().map(|(name, _)| name);
    names.filter(|name| is_place_key(name)).map(|name| Path::root().key(name)).collect()
}

/// The refusal of the plan. Without any record, even of a target, the likeliest cause is a missing state.
fn refusal(prepared: &PreparedPlan, mut errors: Vec<Diagnostic>) -> ControlError {
    if prepared.rows.is_empty() {
        let message = "This state has no resources of these stacks, so it may be the wrong one";
        let hint = "if another machine has applied them, share that state: set `server` or `database` in `formwork.json`";
        errors.insert(0, Diagnostic::error(ErrorCode::InvalidValue, Path::root(), message).hint(hint));
    }
    ControlError::validation("The plan creates objects that exist already. Nothing was changed.")
        .with_diagnostics(errors)
}

/// The error for one create, with the way to manage its object.
fn already_exists(context: &GuardContext<'_>, step: &Step, import_id: Option<&str>) -> Diagnostic {
    let label = step.label.as_str();
    let is_forma = context.assessor.services.conventions.shares_targets(&step.stack);
    // A replacement has an object already, so it must give that up before it can import another.
    let first = match (&step.action, is_forma) {
        (Action::Replace, true) => format!("run `formwork state rm {}`, and ", shell_word(label)),
        (Action::Replace, false) => "change the logical id, and ".to_owned(),
        _ => String::new(),
    };
    let remedy = match (import_id.map(Json::from), is_forma) {
        (Some(id), true) => format!("To manage that one, {first}add `formwork {{ importId = {id} }}`"),
        (Some(id), false) => format!("To manage that one, {first}add `import: {id}`"),
        (None, true) => {
            format!("Its type cannot be imported; to overwrite it, pass `--force={}`", shell_word(label))
        }
        (None, false) => "Its type cannot be imported; to overwrite it, delete it first".to_owned(),
    };
    let message = format!("Cannot create `{label}`: its object exists already (ALREADY_EXISTS)");
    Diagnostic::step_error(step, ErrorCode::ChangeRejected, message)
        .hint(format!("give the new object another name. {remedy}"))
}

/// The warning for a create that may overwrite an object, if a restore is to follow a failure.
fn not_undone(plan: &Plan, step: &Step) -> Option<Diagnostic> {
    if plan.restore != Some(RestoreRole::Apply) {
        return None;
    }
    let message = format!(
        "A restore cannot undo the create of `{}` in stack `{}`: it may overwrite an existing object, which a restore \
         keeps as it is then",
        step.label,
        stack_name(plan, &step.stack)
    );
    Some(Diagnostic::step_warning(step, ErrorCode::CannotBeUndone, message))
}
