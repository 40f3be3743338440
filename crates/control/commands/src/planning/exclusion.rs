//! `--exclude` and waiting charts: leaving resources, and all that depends on them, out of an apply.
//!
//! The excluded declarations are dropped and their rows are set aside, so the planner sees neither and plans the rest as
//! usual, with its moves and deletions. The safety check sees the rows again.
//!
//! A call stays in the plan if only some of its objects are excluded, and its plugin leaves those out. The resources that depend
//! on it are excluded, since any object may feed its outputs.

use super::FormaPlanInput;
use super::only::objects_named;
use super::selection::{as_references, partial_plan, referred_by};
use crate::apply::phases::ApplyPlanner;
use crate::records::address::{Address, find, is_named};
use formwork_core_model::{
    Action, Catalog as _, Desired, Diagnostic, Mode, Path, Plan, ResourceDesired, Row, RowId, RowRef,
    TARGET_TYPE, is_target_stack, target_stack,
};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::{Annotations, Forma, stack_id};
use formwork_planner::{Move, decide_new_labels, possible_moves};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most resources that the warning lists.
const MAX_LISTED: usize = 10;

/// The rows that a plan must leave as they are.
#[derive(Debug, Default)]
pub struct Exclusion {
    rows: BTreeMap<RowId, Row>,
    /// The rows that stay in view but are not read, so that their drift is left alone.
    pub(crate) unread: BTreeSet<RowId>,
    /// Whether they only wait for a later plan, which follows the replacement of a dependency.
    is_temporary: bool,
}

impl Exclusion {
    /// Removes the excluded rows from freshly loaded ones.
    pub(crate) fn set_aside(&self, rows: &mut Vec<Row>) {
        if !self.rows.is_empty() {
            rows.retain(|row| !self.rows.contains_key(&row.id));
        }
    }

    /// Excludes one more row.
    pub(crate) fn add(&mut self, row: Row) {
        self.rows.insert(row.id.clone(), row);
    }

    /// The excluded rows.
    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    /// The excluded rows, by value.
    pub(crate) fn into_rows(self) -> impl Iterator<Item = Row> {
        self.rows.into_values()
    }

    /// Rejects a plan that replaces or deletes a dependency of an excluded resource, which would then have to change too.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub(crate) fn check_unaffected(&self, plan: &Plan) -> Result<(), ControlError> {
        let referrers: BTreeMap<&RowId, &Row> = (self.rows.values().filter(|row| row.is_live()))
            .flat_map(|row| row.references.iter().map(move |on| (on, row)))
            .collect();
        for step in &plan.steps {
            let verb = match step.action {
                Action::Replace if !self.is_temporary => "replaces",
                _ if step.recreates_lost() && !self.is_temporary => "may replace",
                Action::Delete { replacing: false } => "deletes",
                _ => continue,
            };
            if let RowRef::Existing(id) = &step.row
                && let Some(row) = referrers.get(id)
            {
                let advice =
                    if step.is_target() { "Apply the whole forma" } else { "Exclude both, or neither" };
                return Err(ControlError::validation(format!(
                    "Cannot exclude `{}`: it depends on `{}`, which the plan {verb}. {advice}.",
                    row.label, step.label
                )));
            }
        }
        Ok(())
    }
}

impl ApplyPlanner {
    /// Takes the excluded resources out of `input`, before any object is read. Returns a warning that lists them.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a name that does not match exactly one resource, and for contradicting flags.
    pub(crate) async fn exclude(
        &self,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> Result<Option<Diagnostic>, ControlError> {
        let selection = &forma.selection;
        if !forma.leaves_out() {
            return Ok(None);
        }
        let is_temporary = selection.exclude.is_empty();
        if !is_temporary && !selection.only.is_empty() {
            return Err(ControlError::validation("`--only` and `--exclude` cannot be used together."));
        }
        (input.rows, input.known) = self.planner.stored_rows(input).await?;
        let moves = possible_moves(&input.request(&self.planner));
        // Users decide a new label, so decide while the excluded ones are still in view.
        let decisions = decide_new_labels(&input.request(&self.planner));
        self.check_no_users_elsewhere(input, decisions.moved_secrets).await?;
        let rows = std::mem::take(&mut input.rows);
        let desired = &mut input.desired;
        let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
        for (resource, alias) in resources.zip(decisions.aliases) {
            if alias.is_some() {
                resource.alias = alias;
            }
        }
        // Find the excluded resources: the named ones, declared or about to be deleted, and their dependents.
        let owners = owners(desired, &rows, &moves);
        let dropped: Vec<&Row> = rows.iter().filter(|row| is_dropped(desired, row, &owners)).collect();
        let Named { mut whole, mut objects } = named(forma, desired, &dropped)?;
        whole.extend(waiting(forma, desired, &dropped));
        let mut keys = dependents(desired, whole.iter().chain(objects.keys()).cloned().collect());
        keys.extend(whole);
        objects.retain(|call, _| !keys.contains(call));
        self.check_no_ambiguous_rename(desired, &rows, &owners, &keys)?;
        for stack in &mut desired.stacks {
            let id = stack.id.clone();
            let is_excluded = |resource: &mut ResourceDesired| {
                keys.contains(&(id.clone(), resource.type_name.clone(), resource.label.clone()))
            };
            let excluded: Vec<_> = stack.resources.extract_if(.., is_excluded).collect();
            for call in &mut stack.resources {
                if let Some(addresses) =
                    objects.get(&(id.clone(), call.type_name.clone(), call.label.clone()))
                {
                    let requested = call.handling.requested.get_or_insert_default();
                    Arc::make_mut(requested).exclude.clone_from(addresses);
                }
            }
            if let Some(replaced) =
                excluded.iter().find(|resource| resource.handling.fixed.iter().any(Path::is_root))
            {
                let reason = if is_temporary {
                    "it waits. Apply without `--replace` first"
                } else {
                    "`--exclude` leaves it out"
                };
                let message = format!("Cannot replace `{}`: {reason}.", replaced.label);
                return Err(ControlError::validation(message));
            }
        }
        let mut doubts = decisions.doubts;
        doubts.retain(|doubt| declared(desired).any(|(_, resource)| resource.path == doubt.path));
        if !doubts.is_empty() {
            return Err(ControlError::validation("A new label is in doubt.").with_diagnostics(doubts));
        }
        // Hide their rows from the planner, which would otherwise delete them as undeclared.
        let aside = rows_to_keep(desired, &rows, &owners, &dropped, &keys);
        let mut names: BTreeSet<String> = keys.iter().map(|(_, _, label)| label.to_string()).collect();
        names.extend(aside.iter().map(|row| row.label.to_string()));
        for ((_, _, call), addresses) in &objects {
            names.extend(addresses.iter().map(|address| format!("{call}/{address}")));
        }
        let warning = warning(&names, !objects.is_empty());
        input.exclusion.rows = aside.into_iter().map(|row| (row.id.clone(), row.clone())).collect();
        input.exclusion.is_temporary = is_temporary;
        Ok((!is_temporary).then_some(warning))
    }

    /// Fails if a resource would be created because an excluded one declares the name of its object. Only the provider
    /// can say whether that is a rename, and it is not asked about excluded resources.
    fn check_no_ambiguous_rename(
        &self,
        desired: &Desired,
        rows: &[Row],
        owners: &BTreeMap<RowId, ResourceKey>,
        excluded: &BTreeSet<ResourceKey>,
    ) -> Result<(), ControlError> {
        let live = || rows.iter().filter(|row| row.is_live());
        let with_rows: BTreeSet<&ResourceKey> = live().filter_map(|row| owners.get(&row.id)).collect();
        let created: BTreeSet<ResourceKey> = declared(desired)
            .map(|(key, _)| key)
            .filter(|key| !with_rows.contains(key) && !excluded.contains(key))
            .collect();
        for row in live().filter(|row| created.contains(&key_of_row(row))) {
            let Some((_, _, taker)) = owners.get(&row.id).filter(|owner| excluded.contains(*owner)) else {
                continue;
            };
            if self.services.catalog.abilities_of(&row.type_name).plans {
                return Err(ControlError::validation(format!(
                    "Cannot exclude `{taker}`: it declares the name that the object of `{0}` has, and `{0}` declares \
                     another. Exclude both, or take back the edit of `{taker}` for this apply.",
                    row.label
                )));
            }
        }
        Ok(())
    }
}

fn key_of_row(row: &Row) -> ResourceKey {
    (row.stack.clone(), row.type_name.clone(), row.label.clone())
}

/// Each declared resource and target, with its key.
fn declared(desired: &Desired) -> impl Iterator<Item = (ResourceKey, &ResourceDesired)> {
    desired.stacks.iter().flat_map(|stack| {
        stack.resources.iter().map(|resource| {
            ((stack.id.clone(), resource.type_name.clone(), resource.label.clone()), resource)
        })
    })
}

/// The declaration of each row that has one, also under another label or in another stack.
fn owners(desired: &Desired, rows: &[Row], moves: &[Move]) -> BTreeMap<RowId, ResourceKey> {
    let keys: BTreeSet<ResourceKey> = declared(desired).map(|(key, _)| key).collect();
    let moves: BTreeMap<&RowId, &Move> = moves.iter().map(|row_move| (&row_move.row, row_move)).collect();
    let owner = |row: &Row| match moves.get(&row.id) {
        Some(to) => (stack_id(&desired.project, &to.stack.name), row.type_name.clone(), to.label.clone()),
        None => key_of_row(row),
    };
    rows.iter().map(|row| (row.id.clone(), owner(row))).filter(|(_, key)| keys.contains(key)).collect()
}

/// Whether the whole plan would remove a row, because it is no longer declared.
fn is_dropped(desired: &Desired, row: &Row, owners: &BTreeMap<RowId, ResourceKey>) -> bool {
    row.is_live()
        && !owners.contains_key(&row.id)
        && desired.stacks.iter().any(|stack| stack.id == row.stack && stack.mode == Mode::Reconcile)
}

/// The matches of the names of `--exclude`.
#[derive(Default)]
struct Named {
    /// Resources, whether declared or about to be removed.
    whole: BTreeSet<ResourceKey>,
    /// The addresses in declared calls.
    objects: BTreeMap<ResourceKey, Vec<String>>,
}

/// Reads the names of `--exclude`. A resource's label wins over an address that is spelled the same.
fn named(forma: &Forma, desired: &Desired, dropped: &[&Row]) -> Result<Named, ControlError> {
    let resources = declared(desired).map(|(key, _)| key).filter(|(stack, ..)| !is_target_stack(stack));
    let keys: Vec<ResourceKey> = resources.chain(dropped.iter().copied().map(key_of_row)).collect();
    let stack_names: BTreeMap<_, &str> =
        desired.stacks.iter().map(|stack| (&stack.id, &*stack.key.name)).collect();
    let all: Vec<Address<'_>> = (keys.iter())
        .map(|(stack, type_name, label)| Address {
            stack: stack_names.get(stack).copied().unwrap_or_default(),
            type_name: type_name.as_str(),
            label: label.as_str(),
        })
        .collect();
    let mut found = Named::default();
    for name in &forma.selection.exclude {
        if !is_named(name, &all)
            && let Some((at, address)) = objects_named(forma, name, "--exclude")?
        {
            let call = &forma.resources[at];
            let key = (stack_id(&desired.project, &call.stack), call.type_name.clone(), call.label.clone());
            found.objects.entry(key).or_default().push(address.to_string());
        } else {
            found.whole.insert(keys[find(name, &all, "in the forma or its stacks (`--exclude`)")?].clone());
        }
    }
    Ok(found)
}

/// The resources that wait with a chart, and the rows of such a chart that the forma does not declare. A chart with a new
/// label has those under a group that is gone.
fn waiting(forma: &Forma, desired: &Desired, dropped: &[&Row]) -> BTreeSet<ResourceKey> {
    let groups: BTreeSet<&Arc<str>> = forma.resources.iter().filter_map(|own| own.group.as_ref()).collect();
    let mut keys = BTreeSet::new();
    for chart in forma.waiting_charts() {
        for own in forma.resources.iter().filter(|own| chart.resources.contains(&own.address())) {
            keys.insert((stack_id(&desired.project, &own.stack), own.type_name.clone(), own.label.clone()));
        }
        let may_be_own = |group: Arc<str>| {
            *group == *chart.label || !chart.resources.is_empty() && !groups.contains(&group)
        };
        let own = dropped.iter().filter(|row| Annotations::of_row(row).group.is_some_and(may_be_own));
        keys.extend(own.copied().map(key_of_row));
    }
    keys
}

/// The resources and targets that depend on those in `open`, directly or not.
fn dependents(desired: &Desired, mut open: Vec<ResourceKey>) -> BTreeSet<ResourceKey> {
    let project = &desired.project;
    let mut dependents: BTreeMap<ResourceKey, Vec<ResourceKey>> = BTreeMap::new();
    for (key, resource) in declared(desired) {
        let mut add = |on| dependents.entry(on).or_default().push(key.clone());
        for value in [&resource.properties, &as_references(resource.dependencies().map(|(on, _)| on))] {
            referred_by(value, &mut |stack, type_name, label| {
                add((stack_id(project, stack), type_name.clone(), label.clone()));
            });
        }
        if let Some(target) = &resource.target {
            add((target_stack(project), TARGET_TYPE.into(), target.as_str().into()));
        }
    }
    let mut keys = BTreeSet::new();
    while let Some(key) = open.pop() {
        open.extend(
            dependents.remove(&key).into_iter().flatten().filter(|dependent| keys.insert(dependent.clone())),
        );
    }
    keys
}

/// The rows of the excluded resources, and the dropped rows that these still need or whose target is excluded. An excluded
/// resource without a row may be a dropped one of its type under a new label, so those stay too. The row of a target stays
/// in view, since the planner never removes one.
fn rows_to_keep<'r>(
    desired: &Desired,
    rows: &'r [Row],
    owners: &BTreeMap<RowId, ResourceKey>,
    dropped: &[&'r Row],
    keys: &BTreeSet<ResourceKey>,
) -> Vec<&'r Row> {
    let is_at_excluded_target = |row: &Row| {
        let key = |name: &str| (target_stack(&desired.project), TARGET_TYPE.into(), name.into());
        row.target().is_some_and(|name| keys.contains(&key(name.as_str())))
    };
    let known: BTreeSet<ResourceKey> =
        owners.values().cloned().chain(dropped.iter().copied().map(key_of_row)).collect();
    let new_types: BTreeSet<_> = keys.difference(&known).map(|(_, type_name, _)| type_name).collect();
    let may_be_relabelled = |row: &Row| new_types.contains(&row.type_name);
    let mut dropped: BTreeMap<&RowId, &Row> = dropped.iter().map(|row| (&row.id, *row)).collect();
    let is_excluded = |row: &&Row| match owners.get(&row.id) {
        Some(key) => keys.contains(key),
        None => {
            dropped.contains_key(&row.id)
                && (keys.contains(&key_of_row(row)) || is_at_excluded_target(row) || may_be_relabelled(row))
        }
    };
    let mut open: Vec<&Row> = rows.iter().filter(is_excluded).collect();
    for row in &open {
        dropped.remove(&row.id);
    }
    // A dropped row stays as long as a kept row refers to it.
    let mut kept = Vec::new();
    while let Some(row) = open.pop() {
        open.extend(row.references.iter().filter_map(|id| dropped.remove(id)));
        if !is_target_stack(&row.stack) {
            kept.push(row);
        }
    }
    kept
}

/// The warning that lists the excluded resources. With `has_objects`, some are in calls, whose plugins leave out more.
fn warning(labels: &BTreeSet<String>, has_objects: bool) -> Diagnostic {
    let mut listed: Vec<String> = labels.iter().take(MAX_LISTED).map(|label| format!("`{label}`")).collect();
    if labels.len() > MAX_LISTED {
        listed.push(format!("and {} more", labels.len() - MAX_LISTED));
    }
    let more = if has_objects { ", and any dependent objects" } else { "" };
    partial_plan(format!("This plan leaves out {}{more}", listed.join(", ")), "--exclude")
}
