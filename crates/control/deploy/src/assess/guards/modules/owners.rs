//! Refuses a plan in which one resource would delete or overwrite the object of another, where either is a group.
//!
//! A delete may hit the same object or its container. A create overwrites an object whose name identifies it. All
//! stacks of the project are compared. The groups' plugin identifies the objects, and this file compares them.
//!
//! Nothing shows where the providers of a root module lead, so equal names in two roots are only a warning.

use super::objects::{ProviderObject, created, existing};
use crate::assess::Assessor;
use crate::authorise::{AuthorisedCaller, HIDDEN_RESOURCE};
use crate::locate::scopes::{Location, ScopeSource, Scopes};
use crate::prepare::PreparedPlan;
use crate::shared::same_object::has_same_global_id;
use crate::shared::targets::visible_target;
use formwork_core_model::group::{GroupChanges, InnerAction};
use formwork_core_model::target::CONFIG;
use formwork_core_model::target_config::Config;
use formwork_core_model::{
    Action, ActorId, Catalog as _, Comparison, Condition, DeletionPolicy, Diagnostic, ErrorCode, Evidence,
    Json, Place, Plan, ProjectId, Row, RowRef, Sameness, StackId, Step, TypeName, is_target_stack,
    usual_spelling,
};
use formwork_engine::{Reach, Registry};
use formwork_plugin::ResourcePlugin;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_store_core::UseFilter;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The caller that plugins see.
const ACTOR: &str = "agent:plan";

/// The steps that delete objects, by row and by the address in a group; without one, for all of the row's.
type Deletes<'p> = BTreeMap<(&'p RowRef, Option<&'p str>), &'p Step>;

/// An object that a step deletes or creates, and another that goes with it if both are in one place.
struct Conflict<'t, 'a> {
    step: &'t Step,
    /// The object that the step deletes, creates or imports.
    affected: &'t ProviderObject<'a>,
    other: &'t ProviderObject<'a>,
    /// How the other object relates to that one. It may also be [inside](Evidence::Container) it.
    comparison: Comparison,
    /// Whether the step imports its object, which the other resource keeps.
    is_import: bool,
}

impl Assessor {
    /// Whether a resource of a type that is no group may have an object that a group has too.
    pub(in crate::assess::guards) fn may_have_object_of_group(&self, type_name: &TypeName) -> bool {
        // The abilities of a broken or missing plugin are unknown.
        let rules = self.services.catalog.get(type_name);
        rules.is_none_or(|rules| rules.unavailable().is_some() || rules.abilities().plans)
    }

    /// The stacks and formations that have a group, or a resource to compare with one; `None` if neither the project nor
    /// the plan has a group.
    async fn stacks_to_compare(&self, plan: &Plan) -> Result<Option<BTreeSet<StackId>>, ControlError> {
        let reader = &self.services.reader;
        let (groups, mut others): (Vec<_>, Vec<_>) =
            reader.used_types().await?.into_iter().partition(|name| self.services.registry.is_group(name));
        let mut uses = reader.target_uses(&plan.project, UseFilter::Types(groups)).await?;
        if uses.is_empty() && !plan.steps.iter().any(|step| self.services.registry.is_group(&step.type_name))
        {
            return Ok(None);
        }
        others.retain(|name| self.may_have_object_of_group(name));
        uses.extend(reader.target_uses(&plan.project, UseFilter::Types(others)).await?);
        let mut stacks: BTreeSet<StackId> = uses.into_iter().map(|used| used.stack).collect();
        // The index also has the rows that a deleted formation has left.
        let formations =
            self.services.conventions.formation_names(&*self.services.reader, &plan.project).await?;
        stacks.retain(|stack| {
            self.services.conventions.shares_targets(stack) || formations.contains_key(stack)
        });
        Ok(Some(stacks))
    }

    /// The errors for objects that one resource deletes or overwrites while another has or creates them, or has their
    /// contents, if either is a group. There is at most one for each step.
    ///
    /// Each plugin with groups identifies the stored and the planned objects, which takes the rows of all providers.
    pub(in crate::assess::guards) async fn compare_with_groups(
        &self,
        caller: &AuthorisedCaller,
        prepared: &PreparedPlan,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let registry = &self.services.registry;
        let plan = &*prepared.plan;
        let project = &plan.project;
        let deletes = deletes(plan);
        let first_delete = deletes.values().min_by_key(|step| step.id);
        let Some(stacks) = self.stacks_to_compare(plan).await? else { return Ok(Vec::new()) };
        let others = self.rows_outside(prepared, &stacks).await?;
        let rows: Vec<&Row> = prepared.rows.iter().chain(&others).collect();

        let stored_types = rows.iter().filter_map(|row| Some(&row.current.as_ref()?.type_name));
        let mut group_types: BTreeSet<&TypeName> =
            stored_types.chain(plan.steps.iter().map(|step| &step.type_name)).collect();
        group_types.retain(|type_name| registry.is_group(type_name));
        let plugins = plugins_of(&self.services.registry, &group_types);
        if plugins.is_empty() {
            return Ok(Vec::new());
        }

        let shared_targets = self.services.targets(project).await?.rows.clone();
        let targets: Vec<&Row> = rows.iter().copied().chain(&shared_targets).collect();
        let stack_names = self.names_in(plan, &rows).await?;
        let hidden = caller.hidden_among(&stack_names);
        let reach = caller.reach().await?;
        let mut scopes = Scopes::new(&self.locator, ScopeSource::Records);
        let mut found = Vec::new();
        let mut reported = BTreeSet::new();
        for plugin in plugins {
            // Each plugin spells identities in its own way, so the groups of two plugins are not compared.
            // Of the other resources, the plugin gets only those that may have an object of one of its groups.
            let is_comparable = |type_name: &TypeName| {
                if group_types.contains(type_name) {
                    return registry.plugin(type_name).is_some_and(|other| Arc::ptr_eq(&other, &plugin));
                }
                self.may_have_object_of_group(type_name)
            };
            let stored = rows.iter().filter_map(|row| {
                let type_name = &row.current.as_ref()?.type_name;
                if !is_comparable(type_name) {
                    return None;
                }
                let is_group = group_types.contains(type_name);
                existing(row, prepared.observed.get(&row.id), is_group)
            });
            let comparable = plan.steps.iter().filter(|step| is_comparable(&step.type_name));
            let (owners, resources): (Vec<_>, Vec<_>) =
                stored.chain(comparable.filter_map(|step| created(plan, step))).unzip();
            let identities =
                match self.engine.identities(project, &ActorId::from(ACTOR), &*plugin, resources).await {
                    Ok(identities) => identities,
                    Err(failure) => {
                        return Ok(Vec::from_iter(
                            first_delete.map(|step| unidentified(step, &failure.message)),
                        ));
                    }
                };
            let objects: Vec<ProviderObject<'_>> = identities
                .into_iter()
                .map(|identity| ProviderObject { owner: &owners[identity.resource], identity })
                .collect();
            let mut name_conflicts = BTreeMap::<_, BTreeSet<_>>::new();
            let mut conflicts = delete_conflicts(plan, &deletes, &objects);
            conflicts.extend(import_conflicts(plan, &objects));
            conflicts.extend(overwrite_conflicts(plan, &deletes, &objects));
            for conflict in conflicts {
                if reported.contains(&conflict.step.id) || conflict.is_overruled(plan, &rows, &reach) {
                    continue;
                }
                let is_hidden = hidden.contains(conflict.other.owner.stack);
                if conflict.is_unproven_between_roots() {
                    if conflict.deserves_warning(plan, &targets) {
                        let clause = conflict.equal_names(&stack_names, is_hidden);
                        name_conflicts.entry(conflict.step.id).or_default().insert(clause);
                    }
                    continue;
                }
                if conflict.is_between_roots()
                    || self.is_in_one_place(&conflict, plan, &targets, &mut scopes).await?
                {
                    reported.insert(conflict.step.id);
                    found.push(conflict.diagnostic(&stack_names, is_hidden));
                }
            }
            let warnings = name_conflicts.into_iter();
            found.extend(warnings.filter_map(|(id, clauses)| Some(names_warning(plan.step(id)?, &clauses))));
        }
        Ok(found)
    }

    /// Whether the objects of a conflict are in the same account, cluster or directory.
    async fn is_in_one_place(
        &self,
        conflict: &Conflict<'_, '_>,
        plan: &Plan,
        targets: &[&Row],
        scopes: &mut Scopes<'_>,
    ) -> Result<bool, ControlError> {
        let Conflict { affected, other, .. } = *conflict;
        let hints = self.services.catalog.hints();
        let type_name = format!("{}_{}", affected.identity.provider, affected.identity.kind);
        let sides = [affected, other].map(|object| (location(&plan.project, object), None));
        let stored = scopes.compare(sides, &type_name.as_str().into(), false).await?;
        let has_one_scope = stored == Comparison::new(true, Evidence::Scope);
        // A bucket's name is unique only within a scope, which a new target does not have yet.
        if has_one_scope || conflict.overwrites() && !affected.is_path() {
            return Ok(has_one_scope);
        }
        let [here, there] = [affected, other].map(|object| {
            Place::from_target(&target_of(object, plan, targets), hints).of_object(&type_name, None, hints)
        });
        // A relative path starts at the directory that its provider is given.
        let has_other_directory = |key: &str| {
            let [own, theirs] = [&here, &there].map(|place| {
                let mut settings = place.with_nested().filter_map(|provider| provider.setting(key)?.text());
                usual_spelling(settings.next().unwrap_or("."))
            });
            own != theirs
        };
        Ok(has_same_global_id(&affected.identity, &other.identity)
            || stored.evidence != Evidence::Scope
                && here.compare(&there, &|_, _| false).proven() != Sameness::Different
                && !affected.identity.relative_to.as_deref().is_some_and(has_other_directory))
    }
}

/// Whether the guard `modules` compares a plan with groups. Otherwise `name_conflicts` does, if it meets one.
pub(in crate::assess::guards) fn deletes_or_changes_group(plan: &Plan) -> bool {
    let changes_group = |step: &Step| plan.is_group(&step.type_name) && step.action.has_effect();
    plan.steps.iter().any(changes_group) || !deletes(plan).is_empty()
}

/// The loaded plugins that serve these types, each once.
fn plugins_of(registry: &Registry, types: &BTreeSet<&TypeName>) -> Vec<Arc<dyn ResourcePlugin>> {
    let mut plugins = Vec::new();
    for plugin in types.iter().filter_map(|type_name| registry.plugin(type_name)) {
        if !plugins.iter().any(|known| Arc::ptr_eq(known, &plugin)) {
            plugins.push(plugin);
        }
    }
    plugins
}

fn location<'a>(project: &'a ProjectId, object: &ProviderObject<'a>) -> Location<'a> {
    Location { project, stack: object.owner.stack, target: object.owner.target }
}

/// The error for a delete that cannot be checked, because a plugin does not identify the objects of its groups.
fn unidentified(step: &Step, reason: &str) -> Diagnostic {
    let label = step.label.as_str();
    let message =
        format!("Cannot find out whether another resource has an object that `{label}` would lose: {reason}");
    Diagnostic::step_error(step, ErrorCode::ContentsUnknown, message)
        .hint("run `formwork plugin list`, and repair or upgrade the plugin that runs this project's modules")
}

/// The warning for the names that a root's step shares with other roots, with a clause for each.
fn names_warning(step: &Step, clauses: &BTreeSet<String>) -> Diagnostic {
    let label = step.label.as_str();
    let clauses: Vec<&str> = clauses.iter().map(String::as_str).collect();
    let message = format!("{}. If the roots lead to one place, this plan affects both", clauses.join("; "));
    Diagnostic::step_warning(step, ErrorCode::SharedObject, message)
        .hint(format!("if they do not, `formwork {{ distinct = true }}` on `{label}` turns this warning off"))
}

/// The deletes of the types whose providers plan. Only those can have an object that a group has.
fn deletes(plan: &Plan) -> Deletes<'_> {
    let mut all = Deletes::new();
    for step in &plan.steps {
        let is_whole = matches!(step.action, Action::Delete { .. } | Action::Replace)
            && step.deletion_policy == DeletionPolicy::Delete
            && plan.abilities(&step.type_name).plans;
        if is_whole {
            all.insert((&step.row, None), step);
        }
        if let Some(changes) = GroupChanges::from_step(plan, step) {
            all.extend(changes.deleted().map(|address| ((&step.row, Some(address)), step)));
        }
    }
    all
}

/// Pairs each deleted object with the others that may go with it. One object of each pair is in a group.
fn delete_conflicts<'t, 'a>(
    plan: &Plan,
    deletes: &Deletes<'t>,
    objects: &'t [ProviderObject<'a>],
) -> Vec<Conflict<'t, 'a>> {
    // Set the deleted objects aside, and index the others by each way in which they could match one.
    let mut deleted = Vec::new();
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    let mut by_container = BTreeMap::<_, Vec<_>>::new();
    let mut unnamed = BTreeMap::<_, Vec<_>>::new();
    let mut old_slots = BTreeSet::new();
    let mut new_slots = BTreeSet::new();
    for object in objects {
        let ProviderObject { owner, identity } = object;
        if owner.is_new {
            new_slots.insert((&owner.row, object.address()));
            if identity.has_unknown_name {
                unnamed.entry(object.full_kind()).or_default().push(object);
            }
        } else {
            old_slots.insert((&owner.row, object.address()));
            let step =
                [None, object.address()].into_iter().find_map(|address| deletes.get(&(&owner.row, address)));
            if let Some(step) = step {
                deleted.push((object, *step));
                continue;
            }
            if let Some(container) = &identity.container {
                by_container.entry((&identity.provider, container)).or_default().push(object);
            }
        }
        for key in object.keys() {
            by_key.entry((&identity.kind, key)).or_default().push(object);
        }
    }
    let deletes_first = |step: &&Step| {
        step.action == (Action::Delete { replacing: true }) && !matches!(step.when, Condition::Collided(_))
    };
    let cleared: BTreeSet<&RowRef> = plan.steps.iter().filter(deletes_first).map(|step| &step.row).collect();
    let mut all = Vec::new();
    for (affected, step) in deleted {
        let identity = &affected.identity;
        let row = &affected.owner.row;
        let involves_group =
            |other: &ProviderObject<'_>| other.address().is_some() || affected.address().is_some();
        // A group that is replaced create-first deletes its old objects after it has written the new ones.
        let meets_own = step.action == Action::Replace && !cleared.contains(&step.row);
        let sharing_a_key = affected.keys().filter_map(|key| by_key.get(&(&identity.kind, key))).flatten();
        for other in sharing_a_key.copied() {
            // A group orders a delete and a create only if they are at one address.
            let races = step.action == Action::Update
                && other.owner.is_new
                && other.address() != affected.address()
                && affected.has_same_name(other);
            if (other.owner.row != *row || meets_own || races)
                && involves_group(other)
                && let Some(comparison) = affected.compare(other)
            {
                all.push(Conflict { step, affected, other, comparison, is_import: false });
            }
        }
        // An object that is removed may come back in another resource. One pair for each is enough.
        if !identity.has_generated_name {
            let is_removed = !new_slots.contains(&(row, affected.address()));
            let mut paired_rows = BTreeSet::new();
            for other in unnamed.get(&affected.full_kind()).into_iter().flatten().copied() {
                let is_added = !old_slots.contains(&(&other.owner.row, other.address()));
                let may_succeed = if other.owner.row == *row { meets_own } else { is_removed && is_added };
                if may_succeed
                    && involves_group(other)
                    && !paired_rows.contains(&other.owner.row)
                    && affected.compare(other).is_some()
                {
                    paired_rows.insert(&other.owner.row);
                    let comparison = Comparison::unknown(Evidence::Name);
                    all.push(Conflict { step, affected, other, comparison, is_import: false });
                }
            }
        }
        let inside =
            identity.container_name.as_ref().and_then(|name| by_container.get(&(&identity.provider, name)));
        for other in inside.into_iter().flatten().copied() {
            if other.owner.row != *row && involves_group(other) {
                let comparison = Comparison::new(true, Evidence::Container);
                all.push(Conflict { step, affected, other, comparison, is_import: false });
            }
        }
    }
    all
}

/// Pairs each object that a group imports with the other records of it that the plan keeps or imports.
fn import_conflicts<'t, 'a>(plan: &'t Plan, objects: &'t [ProviderObject<'a>]) -> Vec<Conflict<'t, 'a>> {
    let mut imported = BTreeMap::new();
    let mut forgotten = BTreeSet::new();
    for step in &plan.steps {
        if step.action == Action::Forget {
            forgotten.insert((&step.row, None));
        }
        for object in GroupChanges::from_step(plan, step).into_iter().flat_map(|changes| changes.objects) {
            if object.action == InnerAction::Adopt {
                imported.insert((&step.row, Some(object.address)), step);
            } else if object.action == InnerAction::Forget {
                forgotten.insert((&step.row, Some(object.address)));
            }
        }
    }
    let mut all = Vec::new();
    for new in objects.iter().filter(|object| object.owner.is_new) {
        let Some(step) = imported.get(&(&new.owner.row, new.address())).copied() else { continue };
        for other in objects.iter().filter(|other| other.full_kind() == new.full_kind()) {
            let slot = (&other.owner.row, other.address());
            let has_object = if other.owner.is_new {
                slot != (&new.owner.row, new.address()) && imported.contains_key(&slot)
            } else {
                !forgotten.contains(&slot) && !forgotten.contains(&(slot.0, None))
            };
            if has_object
                && new.keys().any(|key| other.keys().any(|theirs| theirs == key))
                && let Some(comparison) = new.compare(other)
            {
                all.push(Conflict { step, affected: new, other, comparison, is_import: true });
            }
        }
    }
    all
}

/// Pairs each new object that its name identifies with the remaining ones of that name. One object of each pair is in a
/// group.
fn overwrite_conflicts<'t, 'a>(
    plan: &'t Plan,
    deletes: &Deletes<'t>,
    objects: &'t [ProviderObject<'a>],
) -> Vec<Conflict<'t, 'a>> {
    let forgets = plan.steps.iter().filter(|step| matches!(step.action, Action::Forget | Action::Replace));
    let forgotten: BTreeSet<&RowRef> = forgets.map(|step| &step.row).collect();
    let mut remaining = BTreeMap::<_, Vec<_>>::new();
    for object in objects.iter().filter(|object| !object.owner.is_new) {
        let row = &object.owner.row;
        let is_deleted =
            [None, object.address()].into_iter().any(|address| deletes.contains_key(&(row, address)));
        if let Some(name) = object.whole_name()
            && !is_deleted
            && !forgotten.contains(row)
        {
            remaining.entry((object.full_kind(), name)).or_default().push(object);
        }
    }
    let mut all = Vec::new();
    for new in objects.iter().filter(|object| object.owner.is_new) {
        let Some(name) = new.whole_name() else { continue };
        for other in remaining.get(&(new.full_kind(), name)).into_iter().flatten().copied() {
            // A relative path starts at the directory of a command, which may be another for another stack. A root has its own.
            let is_comparable = new.identity.relative_to.is_none()
                || new.owner.is_root && other.owner.is_root
                || (new.owner.stack, new.owner.target) == (other.owner.stack, other.owner.target);
            let involves_group = new.address().is_some() || other.address().is_some();
            if is_comparable
                && involves_group
                && other.owner.row != new.owner.row
                && let Some(step) = plan.steps.iter().find(|step| step.row == new.owner.row)
                && let Some(comparison) = new.compare(other)
            {
                all.push(Conflict { step, affected: new, other, comparison, is_import: false });
            }
        }
    }
    all
}

/// The properties of an object's target: as the plan leaves it for a new object, else as it is stored.
fn target_of(object: &ProviderObject<'_>, plan: &Plan, targets: &[&Row]) -> Config {
    let name = object.owner.target.as_str();
    let is_visible = |stack: &StackId| stack == object.owner.stack || is_target_stack(stack);
    let is_own_target =
        |step: &&Step| step.is_target() && step.label.as_str() == name && is_visible(&step.stack);
    let planned = if object.owner.is_new {
        plan.steps.iter().filter(is_own_target).find_map(|step| step.after.as_ref().map(Config::planned))
    } else {
        None
    };
    let stored = visible_target(targets.iter().copied(), object.owner.stack, name);
    let stored = stored.and_then(|row| Some(Config::stored(&row.current.as_ref()?.sent)));
    planned.or(stored).unwrap_or_else(|| Config::sent(Json::Null))
}

impl Conflict<'_, '_> {
    fn is_inside(&self) -> bool {
        self.comparison.evidence == Evidence::Container
    }

    /// Whether the step creates an object with the name of the other, which stays.
    fn overwrites(&self) -> bool {
        self.affected.owner.is_new && !self.is_import
    }

    fn is_between_roots(&self) -> bool {
        let [one, other] = [self.affected.owner, self.other.owner];
        one.is_root && other.is_root && one.row != other.row
    }

    /// Whether the objects are in two roots, and no id shows that they are one.
    fn is_unproven_between_roots(&self) -> bool {
        self.is_between_roots() && self.comparison.evidence != Evidence::Id
    }

    /// Whether the names are known to be equal, and neither an id nor the source says that the objects are two.
    fn deserves_warning(&self, plan: &Plan, targets: &[&Row]) -> bool {
        // A root without a directory works in a copy of its own.
        let directories_differ = |key: &str| {
            let [one, other] = [self.affected, self.other]
                .map(|object| target_of(object, plan, targets).text(&[CONFIG, key]));
            one.is_none() || one != other
        };
        let are_two = self.step.metadata.is_distinct()
            || !self.is_inside() && self.affected.has_other_global_id(self.other)
            || self.affected.identity.relative_to.as_deref().is_some_and(directories_differ);
        self.comparison.sameness != Sameness::Unknown && !are_two
    }

    /// The clause of a warning about equal names in two roots. With `is_hidden`, it does not name the other one.
    fn equal_names(&self, stack_names: &BTreeMap<StackId, String>, is_hidden: bool) -> String {
        let Self { affected, other, .. } = self;
        let owner = match stack_names.get(other.owner.stack) {
            _ if is_hidden => HIDDEN_RESOURCE.to_owned(),
            Some(stack) => format!("{} of the stack `{stack}`", other.description()),
            None => other.description(),
        };
        let link = if self.is_inside() { "the name of the container of" } else { "the same name as" };
        format!("{} has {link} {owner}", affected.description())
    }

    /// Whether the other resource is declared `distinct`, has no safeguard, and is in a stack that the caller may plan.
    fn is_overruled(&self, plan: &Plan, rows: &[&Row], reach: &Reach) -> bool {
        let other = self.other.owner;
        let step = plan.steps.iter().find(|step| step.row == other.row && step.metadata.is_distinct());
        let row = rows.iter().find(|row| other.row.existing() == Some(&row.id));
        let stored_policy = row.and_then(|row| Some(row.current.as_ref()?.deletion_policy));
        let is_distinct = step.is_some()
            || reach.includes(other.stack) && row.is_some_and(|row| row.declared_metadata().is_distinct());
        let mut policies = stored_policy.into_iter().chain(step.map(|step| step.deletion_policy));
        !self.is_inside() && is_distinct && policies.all(|policy| policy == DeletionPolicy::Delete)
    }

    /// The error for this conflict, with a hint for its case. With `is_hidden`, it does not name the other resource.
    fn diagnostic(&self, stack_names: &BTreeMap<StackId, String>, is_hidden: bool) -> Diagnostic {
        let Self { step, affected, other, .. } = self;
        let is_same_row = other.owner.row == affected.owner.row;
        let is_sibling = is_same_row && (step.action == Action::Update || self.is_import);
        let label = affected.owner.label;
        let owner = match stack_names.get(other.owner.stack) {
            _ if is_hidden => HIDDEN_RESOURCE.to_owned(),
            _ if is_same_row && !is_sibling => "its replacement".to_owned(),
            Some(stack) if other.owner.stack != affected.owner.stack => {
                format!("{} of the stack `{stack}`", other.description())
            }
            _ => other.description(),
        };
        let refusal = |code: ErrorCode, reason: &str, hint: String| {
            let message = format!("Cannot delete {}: {reason}", affected.description());
            Diagnostic::step_error(step, code, message).hint(hint)
        };
        let or_distinct = |hint: &str| {
            if is_hidden {
                return hint.to_owned();
            }
            format!(
                "{hint}. If they are two objects, set `formwork {{ distinct = true }}` on `{}`",
                other.owner.label
            )
        };
        if affected.owner.is_new {
            let object = affected.description();
            let (message, hint) = if self.is_import {
                (
                    format!("Cannot import {object}: {owner} has the same object"),
                    "move it with `formwork state mv`",
                )
            } else {
                (
                    format!("Cannot create {object}: it would overwrite the object of {owner}"),
                    "give the object another name",
                )
            };
            return Diagnostic::step_error(step, ErrorCode::SharedObject, message).hint(or_distinct(hint));
        }
        if self.is_inside() {
            let hint = format!("keep {}, or first move or remove its contents", affected.description());
            return refusal(ErrorCode::DeclaredContents, &format!("it contains {owner}"), hint);
        }
        let (verb, hint) = if is_sibling {
            let hint = "if the object was renamed, add a `moved` block to the module; otherwise delete the old object in \
                        one apply, and create the new one in the next";
            ("creates", hint.to_owned())
        } else if is_same_row {
            ("first creates", "replace the call delete-first, or give its new objects other names".to_owned())
        } else if other.owner.is_new {
            let hint = format!(
                "if the call was renamed, set `alias = \"{label}\"` on it; otherwise delete the old object in one apply, \
                 and create the new one in the next"
            );
            ("creates", hint)
        } else {
            let name = stack_names
                .get(affected.owner.stack)
                .map_or_else(|| label.to_owned(), |stack| format!("{stack}/{label}"));
            // A call that stays need only forget this object.
            let (kept, name) = match affected.address().filter(|_| step.action == Action::Update) {
                Some(address) => ("it".to_owned(), format!("{name}/{address}")),
                None => (format!("all objects of `{label}`"), name),
            };
            let hint = format!(
                "to leave {kept} in place, run `formwork state rm {}`; to delete the object, remove the other resource from \
                 the state",
                shell_word(&name)
            );
            ("also has", hint)
        };
        let object = if self.comparison.sameness == Sameness::Unknown {
            "an object that may be the same, since its name is not known yet"
        } else {
            "the same object"
        };
        refusal(ErrorCode::SharedObject, &format!("{owner} {verb} {object}"), or_distinct(&hint))
    }
}
