//! Refuses a plan that would lose a declared, protected or retained resource by deleting the object that contains it.
//!
//! Plugins say which objects those are (`ask.rs`). Where they say nothing, the parents in their schemas do
//! (`parents.rs`). A plan without deletes costs one pass over its steps.
//!
//! # Terms
//!
//! - A *contained object* is a managed object that could be deleted along with a container.

mod ask;
mod inventory;
mod judge;
pub(super) mod parents;

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{Assessor, GuardContext};
use crate::authorise::AuthorisedCaller;
use crate::describe::contents::DeletedContents;
use crate::locate::places::Places;
use crate::locate::scopes::{Location, ScopeSource, Scopes};
use crate::prepare::PreparedPlan;
use formwork_core_model::{
    DeletionPolicy, Diagnostics, Evidence, Plan, ProjectId, Row, RowId, Sameness, StackId, TargetName,
    target_stack,
};
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_store_core::UseFilter;
use futures_util::future::{TryFutureExt as _, try_join3};
use inventory::{Deletion, ObjectState};
use std::collections::{BTreeMap, BTreeSet};

/// The deletes of a plan at one target, and the contained objects: the managed objects that could go with them.
struct DeletionSite<'a> {
    deletions: Vec<&'a Deletion<'a>>,
    contained_objects: Vec<(&'a ObjectState<'a>, Sameness)>,
}

/// A target: its name, and the stack in which that is resolved unless the stack uses the shared targets.
type TargetKey<'a> = (Option<&'a StackId>, &'a TargetName);

/// Warns of each delete that takes unmanaged objects along.
///
/// Refuses one that would take along a resource that must stay, or whose plugin cannot find out.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let (found, contents) =
        context.assessor.contents_of(context.caller, context.prepared, &assessment.facts.places).await?;
    assessment.facts.contents = contents;
    if found.has_errors() {
        let error = ControlError::invalid_template(&found).with_diagnostics(judge::errors(&found));
        assessment.refuse(RefusalKind::Invalid, error);
    }
    assessment.warn(found.warnings().cloned());
    Ok(())
}

impl Assessor {
    /// The errors and warnings about the contents of all objects that a plan deletes, and the plugins' answers.
    async fn contents_of(
        &self,
        caller: &AuthorisedCaller,
        prepared: &PreparedPlan,
        places: &Places,
    ) -> Result<(Diagnostics, DeletedContents), ControlError> {
        let mut contents = DeletedContents::new();
        let mut found = Diagnostics::default();
        let plan = &*prepared.plan;
        let project = &prepared.plan.project;
        let deletions = inventory::deletions(plan, &prepared.rows, &*self.services.catalog);
        if deletions.is_empty() || !Law::Contents.is_enforced() {
            return Ok((found, contents));
        }
        let mut scopes = Scopes::new(&self.locator, ScopeSource::Records);
        let near = self.stacks_near(&mut scopes, project, &deletions).await?;
        let others = self.rows_outside(prepared, &near).await?;
        let rows: Vec<&Row> = prepared.rows.iter().chain(&others).collect();
        let stack_names = self.names_in(plan, &rows).await?;
        let hidden = caller.hidden_among(&stack_names);
        let reach = caller.reach().await?;
        let contained_objects = inventory::contained_objects(prepared, &rows, &*self.services.catalog);

        // Group the deletes by target and plugin, so that each group needs one call.
        let mut by_target: BTreeMap<_, Vec<&Deletion<'_>>> = BTreeMap::new();
        for deletion in &deletions {
            let target = self.target_key(&deletion.step.stack, &deletion.object.target.name);
            by_target
                .entry((target, self.plugin_key(&deletion.object.type_name)))
                .or_default()
                .push(deletion);
        }
        let mut reported = Scopes::new(&self.locator, ScopeSource::Plugins);
        for deletions in by_target.into_values() {
            let site = self.site(&mut scopes, project, deletions, &contained_objects).await?;
            let mut facts = self.ask_for_contents(prepared, places, &site).await;
            facts.inside.extend(parents::inside(&site, &facts.answered, &*self.services.catalog));
            for loss in judge::losses(plan, &site, &facts.inside) {
                let contained_object = loss.contained_object;
                let objects = [
                    (contained_object.location(project), contained_object.echo),
                    (loss.deletion.location(project), Some(&loss.deletion.object.echo)),
                ];
                let is_one_target = contained_object.stack == objects[1].0.stack
                    && contained_object.target == objects[1].0.target;
                let trusts_source = contained_object.policy == DeletionPolicy::Delete
                    && reach.includes(contained_object.stack);
                let type_name = &loss.deletion.object.type_name;
                // The recorded scopes may not show whether two targets lead to one place. Only then are plugins asked.
                let source = if loss.same_scope == Sameness::Same { &mut scopes } else { &mut reported };
                // The caller may not connect to that stack's target, so use only its recorded scope.
                if !reach.includes(contained_object.stack)
                    && plan.stacks.iter().all(|planned| planned.id != *contained_object.stack)
                {
                    source.use_only_record_of(objects[0].0).await?;
                }
                let places = source.compare(objects, type_name, trusts_source).await?;
                let same_scope = match (places.proven(), places.evidence) {
                    _ if is_one_target || loss.same_scope == Sameness::Same && !trusts_source => {
                        Sameness::Same
                    }
                    (Sameness::Different, Evidence::Address) if !plan.abilities(type_name).plans => {
                        Sameness::Unknown
                    }
                    (Sameness::Different, _) | (_, Evidence::Part) => places.sameness,
                    _ => Sameness::Same,
                };
                match same_scope {
                    Sameness::Different => {}
                    _ if hidden.contains(loss.contained_object.stack) => {
                        found.push(loss.concealed(same_scope));
                    }
                    _ => found.push(loss.diagnostic(same_scope, &stack_names)),
                }
            }
            contents.append(&mut facts.contents);
            found.extend(facts.diagnostics);
        }
        Ok((found, contents))
    }

    /// The stacks and formations that may have a contained object for one of the deletes: an object of the same plugin, at a target
    /// that is not known to have another scope.
    async fn stacks_near(
        &self,
        scopes: &mut Scopes<'_>,
        project: &ProjectId,
        deletions: &[Deletion<'_>],
    ) -> Result<BTreeSet<StackId>, ControlError> {
        let reader = &self.services.reader;
        let mut sites = BTreeMap::new();
        for deletion in deletions {
            let location = deletion.location(project);
            sites.insert(self.target_key(location.stack, location.target), location);
        }
        let formations = self.services.conventions.formation_names(&**reader, project);
        let used = reader.used_targets().err_into();
        let ((), formations, used) = try_join3(scopes.use_all_records(project), formations, used).await?;
        let shared = target_stack(project);
        let mut near = Vec::new();
        for target in used {
            let location = Location { project, stack: &shared, target: &target };
            let mut is_apart = true;
            for site in sites.values() {
                // A damaged scope fails only the plans that have a contained object at its target.
                is_apart &= matches!(compare(scopes, location, *site).await, Ok(Sameness::Different));
            }
            if !is_apart && !target.as_str().is_empty() {
                near.push(target);
            }
        }
        let mut uses = reader.target_uses(project, UseFilter::Targets(near)).await?;
        uses.retain(|used| self.services.conventions.shares_targets(&used.stack));
        // A formation has targets of its own, which only its rows show.
        uses.extend(reader.target_uses(project, UseFilter::Stacks(formations.into_keys().collect())).await?);
        let plugins: BTreeSet<_> =
            deletions.iter().map(|deletion| self.plugin_key(&deletion.object.type_name)).collect();
        uses.retain(|used| {
            used.is_unknown()
                || !used.at.target.as_str().is_empty()
                    && plugins.contains(&self.plugin_key(&used.at.type_name))
        });
        Ok(uses.into_iter().map(|used| used.stack).collect())
    }

    /// The rows of some stacks that the plan was not made from. A destroy has only the rows that it deletes.
    pub(super) async fn rows_outside(
        &self,
        prepared: &PreparedPlan,
        stacks: &BTreeSet<StackId>,
    ) -> Result<Vec<Row>, ControlError> {
        let loaded: BTreeSet<&RowId> = prepared.rows.iter().map(|row| &row.id).collect();
        let mut others = self.services.reader.rows_of_stacks(&Vec::from_iter(stacks.clone())).await?;
        others.retain(|row| !loaded.contains(&row.id));
        Ok(others)
    }

    /// The names of the stacks and formations of a plan and of some rows, as far as they exist.
    pub(super) async fn names_in(
        &self,
        plan: &Plan,
        rows: &[&Row],
    ) -> Result<BTreeMap<StackId, String>, ControlError> {
        let planned = plan.stacks.iter().map(|stack| &stack.id);
        let stacks = rows.iter().map(|row| &row.stack).chain(planned).cloned().collect();
        self.services.conventions.names_of(&*self.services.reader, &plan.project, stacks).await
    }

    /// Pairs the deletes at one target with the contained objects that could go with them: those of the same plugin that are
    /// not known to be in another scope.
    async fn site<'a>(
        &self,
        scopes: &mut Scopes<'_>,
        project: &ProjectId,
        mut deletions: Vec<&'a Deletion<'a>>,
        all: &'a [ObjectState<'a>],
    ) -> Result<DeletionSite<'a>, ControlError> {
        let mut contained_objects = Vec::new();
        let Some(&first) = deletions.first() else {
            return Ok(DeletionSite { deletions, contained_objects });
        };
        let plugin = self.plugin_key(&first.object.type_name);
        let own = self.target_key(&first.step.stack, &first.object.target.name);
        let mut known = BTreeMap::from([(own, Sameness::Same)]);
        let mut kept = BTreeSet::new();
        for contained_object in all {
            if self.plugin_key(contained_object.type_name) != plugin {
                continue;
            }
            let target = self.target_key(contained_object.stack, contained_object.target);
            let same_scope = match known.get(&target) {
                Some(same_scope) => *same_scope,
                None => compare(scopes, contained_object.location(project), first.location(project)).await?,
            };
            known.insert(target, same_scope);
            if same_scope == Sameness::Same && contained_object.is_declared() {
                kept.extend(contained_object.native_id.map(|id| (contained_object.type_name, id)));
            }
            if same_scope != Sameness::Different {
                contained_objects.push((contained_object, same_scope));
            }
        }
        // No delete is sent for an object that a remaining resource also has.
        deletions
            .retain(|deletion| !kept.contains(&(&deletion.object.type_name, &deletion.object.native_id)));
        Ok(DeletionSite { deletions, contained_objects })
    }

    /// Identifies a target: by its name if it is shared, and otherwise also by the stack that declares it.
    fn target_key<'a>(&self, stack: &'a StackId, target: &'a TargetName) -> TargetKey<'a> {
        ((!self.services.conventions.shares_targets(stack)).then_some(stack), target)
    }

    /// A value that is equal for the types of one plugin. A namespace is not: several plugins may share one.
    fn plugin_key(&self, type_name: &formwork_core_model::TypeName) -> Option<usize> {
        let registry = &self.services.registry;
        registry.plugin(type_name).map(|plugin| std::sync::Arc::as_ptr(&plugin).cast::<()>().addr())
    }
}

/// Compares the scopes of two targets. A scope is the id of the place that a target leads to.
async fn compare(
    scopes: &mut Scopes<'_>,
    one: Location<'_>,
    other: Location<'_>,
) -> Result<Sameness, ControlError> {
    let found = scopes.compare([(one, None), (other, None)], &"".into(), false).await?;
    Ok(if found.evidence == Evidence::Scope { found.sameness } else { Sameness::Unknown })
}
