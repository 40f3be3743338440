//! No delete takes another resource's object, as the same object or as its contents, where either resource is a module.
//! All stacks of the project are compared.

use super::things::{Thing, created, existing};
use crate::ControlError;
use crate::deploy::scopes::{Location, ScopeSource, Scopes, is_target_named};
use crate::deploy::{Assessor, Clearance, HIDDEN_RESOURCE, PreparedPlan};
use formwork_core_model::module_call::{self, MODULE_TYPE, is_module};
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, ErrorCode, Json, Path, Plan, ProjectId,
    Row, RowRef, StackId, Step, TARGET_TYPE, is_target_stack, target_stack,
};
use formwork_engine::addresses_differ;
use formwork_rules::shell_word;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The key of a provider's target at which its relative paths start.
const WORKING_DIRECTORY: &str = "workingDirectory";

/// The steps that delete objects, by row and by the address in a module; without one, for all of the row's.
type Deletes<'p> = BTreeMap<(&'p RowRef, Option<&'p str>), &'p Step>;

/// An object that a step deletes, and another that goes with it if both are in one place.
struct Pair<'t, 'a> {
    step: &'t Step,
    doomed: &'t Thing<'a>,
    other: &'t Thing<'a>,
    relation: Relation,
}

/// The relation of the other object to the deleted one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    Same,
    /// It is new, and its name is not known yet.
    MaybeSame,
    Inside,
}

impl Assessor {
    /// The errors for objects that one resource deletes while another has or creates them, or has their contents, if
    /// either is a module.
    pub(super) async fn shared_with_modules(
        &self,
        p: &Clearance,
        prepared: &PreparedPlan,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let (plan, project) = (&*prepared.plan, &prepared.plan.project);
        let deletes = deletes(plan);
        if deletes.is_empty() || self.registry.plugin(&MODULE_TYPE.into()).is_none() {
            return Ok(Vec::new());
        }
        let stack_names = self.conventions.stack_names(&*self.reader, project).await?;
        let others = self.rows_outside(prepared, &stack_names).await?;
        let rows: Vec<&Row> = prepared.rows.iter().chain(&others).collect();
        let has_module =
            rows.iter().any(|row| row.current.as_ref().is_some_and(|it| is_module(&it.type_name)));
        if !has_module && !plan.steps.iter().any(|step| is_module(&step.type_name)) {
            return Ok(Vec::new());
        }
        let mut things: Vec<Thing<'_>> = Vec::new();
        for row in &rows {
            things.extend(existing(row, prepared.observed.get(&row.id)));
        }
        for step in &plan.steps {
            things.extend(created(step));
        }
        let shared_targets = self.reader.rows(&target_stack(project)).await?;
        let targets: Vec<&Row> = rows.iter().copied().chain(&shared_targets).collect();
        let (hidden, mut scopes) =
            (p.hidden_stacks().await?, Scopes::new(&self.locator, ScopeSource::Records));
        let (mut found, mut reported) = (Vec::new(), BTreeSet::new());
        for pair in pairs(plan, &deletes, &things) {
            if reported.contains(&pair.step.id) {
                continue;
            }
            let (one, other) = (location(project, pair.doomed), location(project, pair.other));
            let is_one_place = pair.doomed.has_arn_of(pair.other)
                || scopes.coincide(one, other).await?
                || !scopes.differ(one, other).await? && pair.is_configured_alike(plan, &targets);
            if is_one_place {
                reported.insert(pair.step.id);
                found.push(pair.diagnostic(&stack_names, hidden.contains(pair.other.stack)));
            }
        }
        Ok(found)
    }
}

fn location<'a>(project: &'a ProjectId, thing: &Thing<'a>) -> Location<'a> {
    Location { project, stack: thing.stack, target: thing.target }
}

/// The deletes of the types whose providers plan. Only those can have an object that a module has.
fn deletes(plan: &Plan) -> Deletes<'_> {
    let mut all = Deletes::new();
    for step in &plan.steps {
        let is_whole = matches!(step.action, Action::Delete { .. } | Action::Replace)
            && step.deletion_policy == DeletionPolicy::Delete
            && plan.types.get(&step.type_name).is_some_and(|it| it.abilities.plans);
        all.extend(is_whole.then_some(((&step.row, None), step)));
        let inner = module_call::inner_actions(step).filter(|(_, action)| action.deletes());
        all.extend(inner.map(|(address, _)| ((&step.row, Some(address)), step)));
    }
    all
}

fn pairs<'t, 'a>(plan: &Plan, deletes: &Deletes<'t>, things: &'t [Thing<'a>]) -> Vec<Pair<'t, 'a>> {
    let (mut doomed, mut staying) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    let (mut contents, mut unnamed) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    let slots = |is_new: bool| -> BTreeSet<_> {
        things.iter().filter(|it| it.is_new == is_new).map(|it| (&it.row, &it.address)).collect()
    };
    let (old, new) = (slots(false), slots(true));
    for thing in things {
        let step = [None, thing.address.as_deref()].into_iter().find_map(|it| deletes.get(&(&thing.row, it)));
        if let Some(step) = step.filter(|_| !thing.is_new) {
            doomed.push((thing, *step));
            continue;
        }
        if let Some(container) = thing.container().filter(|_| !thing.is_new) {
            contents.entry((&thing.kind.0, container)).or_default().push(thing);
        }
        if thing.is_new && thing.has_unknown_name() {
            unnamed.entry(&thing.kind).or_default().push(thing);
        }
        for key in thing.keys() {
            staying.entry((&thing.kind.1, key)).or_default().push(thing);
        }
    }
    let deletes_first = |it: &&Step| {
        it.action == (Action::Delete { replacing: true }) && !matches!(it.when, Condition::Collided(_))
    };
    let cleared: BTreeSet<&RowRef> = plan.steps.iter().filter(deletes_first).map(|it| &it.row).collect();
    let mut all = Vec::new();
    for (doomed, step) in doomed {
        // A call that is replaced create-first deletes its old objects after it has written the new ones.
        let meets_own = step.action == Action::Replace && !cleared.contains(&step.row);
        let namesakes = doomed.keys().filter_map(|key| staying.get(&(&doomed.kind.1, key))).flatten();
        for other in namesakes.copied() {
            // A module orders a delete and a create only if they are at one address.
            let races = step.action == Action::Update
                && other.is_new
                && other.address != doomed.address
                && doomed.is_namesake_of(other);
            if (other.row != doomed.row || meets_own || races)
                && (other.address.is_some() || doomed.address.is_some())
                && doomed.agrees_with(other)
            {
                all.push(Pair { step, doomed, other, relation: Relation::Same });
            }
        }
        // An object that is removed may come back in another resource. One pair for each is enough.
        let (is_removed, mut rows) = (!new.contains(&(&doomed.row, &doomed.address)), BTreeSet::new());
        for other in
            unnamed.get(&doomed.kind).filter(|_| !doomed.has_generated_name()).into_iter().flatten().copied()
        {
            let is_added = !old.contains(&(&other.row, &other.address));
            if (if other.row == doomed.row { meets_own } else { is_removed && is_added })
                && (other.address.is_some() || doomed.address.is_some())
                && !rows.contains(&other.row)
                && doomed.agrees_with(other)
            {
                rows.insert(&other.row);
                all.push(Pair { step, doomed, other, relation: Relation::MaybeSame });
            }
        }
        let inside = doomed.container_name().and_then(|name| contents.get(&(&doomed.kind.0, name)));
        for other in inside.into_iter().flatten().copied() {
            if other.row != doomed.row && (other.address.is_some() || doomed.address.is_some()) {
                all.push(Pair { step, doomed, other, relation: Relation::Inside });
            }
        }
    }
    all
}

/// The configurations of the providers in a thing's target: as the plan leaves it for a new thing, else as it is stored.
fn configs(thing: &Thing<'_>, plan: &Plan, targets: &[&Row]) -> Vec<Json> {
    let (name, is_visible) = (thing.target.as_str(), |it: &StackId| it == thing.stack || is_target_stack(it));
    let is_its = |it: &&Step| {
        it.type_name.as_str() == TARGET_TYPE && it.label.as_str() == name && is_visible(&it.stack)
    };
    let planned = plan.steps.iter().filter(is_its).find_map(|it| Some(it.after.as_ref()?.masked()));
    let stored = targets.iter().find(|it| is_target_named(it, name) && is_visible(&it.stack));
    let stored = stored.and_then(|it| Some(it.current.as_ref()?.sent.masked()));
    let properties = planned.filter(|_| thing.is_new).or(stored).unwrap_or_default();
    match properties["config"]["Targets"].as_object() {
        Some(all) => all.values().map(|it| it["Config"].clone()).collect(),
        None => vec![properties["config"].clone()],
    }
}

impl Pair<'_, '_> {
    /// Whether two targets whose scopes say nothing set no different addresses.
    fn is_configured_alike(&self, plan: &Plan, targets: &[&Row]) -> bool {
        let [first, second] = [self.doomed, self.other].map(|it| configs(it, plan, targets));
        let differ = |one: &Json, other: &Json| {
            let directory =
                |config: &Json| json!({ "in": config[WORKING_DIRECTORY].as_str().unwrap_or(".") });
            addresses_differ(one, other, true)
                || self.doomed.has_relative_path()
                    && addresses_differ(&directory(one), &directory(other), false)
        };
        (self.relation == Relation::Inside || self.doomed.kind == self.other.kind)
            && first.iter().all(|one| second.iter().all(|it| !differ(one, it)))
    }

    fn diagnostic(&self, stack_names: &BTreeMap<StackId, String>, is_hidden: bool) -> Diagnostic {
        let Self { step, doomed, other, relation } = self;
        let is_sibling = other.row == doomed.row && step.action == Action::Update;
        let label = doomed.label;
        let owner = match stack_names.get(other.stack).filter(|_| other.stack != doomed.stack) {
            _ if is_hidden => HIDDEN_RESOURCE.to_owned(),
            _ if other.row == doomed.row && !is_sibling => "its replacement".to_owned(),
            Some(stack) => format!("{} of the stack `{stack}`", other.described()),
            None => other.described(),
        };
        let refusal = |code: ErrorCode, reason: &str, hint: String| {
            let message = format!("Cannot delete {}: {reason}", doomed.described());
            let error =
                Diagnostic::error(DiagnosticCode::BlockedDeletion, Path::of(["resources", label]), message);
            error.refined(code).at(step.place.clone()).hint(hint)
        };
        if *relation == Relation::Inside {
            let hint = format!("keep {}, or first move or remove its contents", doomed.described());
            return refusal(ErrorCode::DeclaredContents, &format!("it contains {owner}"), hint);
        }
        let (verb, hint) = if is_sibling {
            let hint = "if the object was renamed, add a `moved` block to the module; otherwise delete the old object in \
                        one apply, and create the new one in the next";
            ("creates", hint.to_owned())
        } else if other.row == doomed.row {
            ("first creates", "replace the call delete-first, or give its new objects other names".to_owned())
        } else if other.is_new {
            let hint = format!(
                "if the call was renamed, set `alias = \"{label}\"` on it; otherwise delete the old object in one apply, \
                 and create the new one in the next"
            );
            ("creates", hint)
        } else {
            let name =
                stack_names.get(doomed.stack).map_or_else(|| label.to_owned(), |it| format!("{it}/{label}"));
            let hint = format!(
                "to leave all objects of `{label}` in place, run `formwork state rm {}`; to delete the object, remove the \
                 other resource from the state",
                shell_word(&name)
            );
            ("also has", hint)
        };
        let object = match relation {
            Relation::MaybeSame => "an object that may be the same, since its name is not known yet",
            Relation::Same | Relation::Inside => "the same object",
        };
        refusal(ErrorCode::SharedObject, &format!("{owner} {verb} {object}"), hint)
    }
}
