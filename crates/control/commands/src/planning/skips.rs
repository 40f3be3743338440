//! Fills the [`Skips`] of a plan, for `--exclude`, waiting charts, policies and `--on-drift keep`.
//!
//! The planner plans the rest as usual, with its moves and deletions. The guards see the hidden rows again.

use super::only::objects_named;
use super::selection::partial_plan;
use super::{FormaPlanInput, FormaPlanner};
use crate::planning::common::keyed_resources;
use crate::records::address::{Address, find, is_named};
use formwork_core_model::group::is_root;
use formwork_core_model::wording::first_few;
use formwork_core_model::{
    Desired, Diagnostic, ErrorCode, Observation, Path, ResourceDesired, Row, RowId, Stored, is_target_stack,
};
use formwork_deploy::assess::overwrite::lost::awaiting_repair;
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::observe::drift::read_marks::is_unwritten;
use formwork_deploy::observe::drift::{DriftFound, ResourceDrift};
use formwork_forma_model::{Annotations, Forma, stack_id};
use formwork_planner::{
    KeptDrift, PlanOutput, ResourceKey, RowSkip, SkipReason, Skips, decide_new_labels, dropped_rows,
    key_of_row, matched_rows, with_dependents,
};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most resources that the warning of `--exclude` lists.
const MAX_LISTED: usize = 10;

impl FormaPlanner {
    /// Skips the resources that are excluded or wait, before any object is read. Returns a warning that lists them.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a name that does not match exactly one resource, and for contradicting flags.
    pub(crate) async fn exclude(
        &self,
        forma: &Forma,
        input: &mut FormaPlanInput,
    ) -> Result<Option<Diagnostic>, ControlError> {
        if !forma.leaves_out() {
            return Ok(None);
        }
        let only_waits = forma.selection.exclude.is_empty();
        if !only_waits && !forma.selection.only.is_empty() {
            return Err(ControlError::validation("`--only` and `--exclude` cannot be used together."));
        }
        (input.rows, input.known) = self.stored_rows(input).await?;
        // Users decide a new label, so decide while the excluded ones are still in view.
        let decisions = decide_new_labels(&input.request(self));
        self.check_no_users_elsewhere(input, decisions.moved_secrets).await?;
        let dropped = dropped_rows(&input.request(self));
        let mut named = excluded(forma, &input.desired, &dropped)?;
        let reason = if only_waits { SkipReason::Waiting } else { SkipReason::Excluded };
        named.extend(waiting(forma, &input.desired, &dropped).into_iter().map(|key| (key, reason.clone())));
        input.skips.resources = named;
        input.skips = with_dependents(&input.request(self)).map_err(ControlError::validation)?;
        input.rows.clear();

        for (resource, alias) in input.desired.resources_mut().zip(decisions.aliases) {
            if alias.is_some() {
                resource.alias = alias;
            }
        }
        let skipped = take_out(&mut input.desired, &input.skips);
        if let Some(replaced) = skipped.iter().find(|own| own.handling.fixed.iter().any(Path::is_root)) {
            let reason = if only_waits {
                "it waits. Apply without `--replace` first"
            } else {
                "`--exclude` leaves it out"
            };
            return Err(ControlError::validation(format!("Cannot replace `{}`: {reason}.", replaced.label)));
        }
        let mut doubts = decisions.doubts;
        doubts
            .retain(|doubt| keyed_resources(&input.desired).any(|(_, resource)| resource.path == doubt.path));
        if !doubts.is_empty() {
            return Err(ControlError::validation("A new label is in doubt.").with_diagnostics(doubts));
        }
        Ok((!only_waits).then(|| exclusion_warning(&input.skips)))
    }

    /// Plans for a policy: without the resources that lack a secret, and then without those whose update may lose data.
    pub(super) async fn plan_unattended(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
    ) -> Result<PlanOutput, ControlError> {
        let output = match self.consulted_plan(caller, input).await {
            Err(error) if skip_lost_secrets(input, &error) => self.consulted_plan(caller, input).await,
            planned => planned,
        }?;
        let lossy = self
            .pipeline
            .provider_planner
            .lossy_updates(caller, &output, &input.rows, &input.observed)
            .await?;
        let is_lossy = leave_to_user(input, "whose update may lose data", |resource| {
            lossy.get(resource.handling.follows.as_ref()?)
        });
        if is_lossy { self.consulted_plan(caller, input).await } else { Ok(output) }
    }

    /// Skips the drifted rows that need no change otherwise. `forced` has the paths of the declarations that `--force` names.
    ///
    /// A row that the plan needs gets its observation back, and its drift stops the plan as usual, unless it is a call that
    /// can [leave out](super::terraform::kept_objects) its drifted objects. Returns the warnings about such objects.
    pub(super) async fn keep_drift(
        &self,
        caller: &AuthorisedCaller,
        forma: &Forma,
        forced: BTreeSet<Path>,
        input: &mut FormaPlanInput,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let mut examined = BTreeSet::new();
        self.skip_new_drift(caller, input, &forced, &mut examined).await?;
        while input.skips.kept_drift().next().is_some() || input.provider_plan_cache.may_read_more() {
            let planned = self.consulted_plan(caller, input).await;
            // With `--refresh changed`, planning reads further objects.
            if self.skip_new_drift(caller, input, &forced, &mut examined).await? {
                continue;
            }
            let needed = match planned {
                Ok(output) => output.needed_drift,
                Err(error) => drift_named_in(&error, &input.skips),
            };
            if needed.is_empty() {
                break;
            }
            for row in needed {
                if let Some(RowSkip::Drifted(kept)) = input.skips.rows.remove(&row) {
                    input.observed.insert(row, kept.observation);
                }
            }
        }
        Ok(Box::pin(self.keep_objects(caller, forma, input)).await)
    }

    /// Skips the drifted rows among the observed ones that are not `examined` yet. Returns whether there were any.
    async fn skip_new_drift(
        &self,
        caller: &AuthorisedCaller,
        input: &mut FormaPlanInput,
        forced: &BTreeSet<Path>,
        examined: &mut BTreeSet<RowId>,
    ) -> Result<bool, ControlError> {
        let mut rows: Vec<Row> = Vec::new();
        let mut paths = BTreeMap::new();
        let mut matched = matched_rows(&input.request(self)).into_iter();
        for stack in &input.desired.stacks {
            for (resource, at) in stack.resources.iter().zip(&mut matched) {
                let Some(row) = at.map(|at| &input.rows[at]) else { continue };
                // The differences after an unfinished call may be Formwork's own, and an import needs the read.
                let may_keep = !forced.contains(&resource.path)
                    && resource.handling.recorded.is_none()
                    // A root can have changes without an edit, which only its plan shows.
                    && !is_root(&resource.type_name, &resource.properties)
                    && row.intent.is_none()
                    && !row.is_unready()
                    && resource.import.is_none();
                if may_keep && input.observed.contains_key(&row.id) && examined.insert(row.id.clone()) {
                    rows.push(row.clone());
                    paths.insert(row.id.clone(), resource.path.clone());
                }
            }
        }
        if rows.is_empty() {
            return Ok(false);
        }
        let observer = &self.pipeline.observer;
        let project = &input.desired.project;
        let found = observer.drift_of_rows(project, &rows, &input.observed).await?;
        let remains = observer
            .remains(caller, &input.desired, &input.relocations, &input.rows, &input.observed)
            .await?;
        let mut has_any = false;
        let differences = found.values().collect();
        let own = awaiting_repair(&self.services, project, &rows, differences).await?;
        for (row, drift) in found.into_iter().filter(|(row, _)| !own.contains(row)) {
            let live = input.observed.get(&row).and_then(Observation::properties).or(remains.get(&row));
            let (Some(message), Some(path)) = (drift_message(&drift, live), paths.remove(&row)) else {
                continue;
            };
            let Some(observation) = input.observed.remove(&row) else { continue };
            let place = input.desired.source_map.place(&path);
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, path, message)
                .at(place)
                .hint("`formwork drift` shows the change");
            input.skips.rows.insert(row, RowSkip::Drifted(Box::new(KeptDrift { observation, warning })));
            has_any = true;
        }
        Ok(has_any)
    }
}

/// Takes the declarations of the skipped resources out and returns them, and tells each call which objects it leaves out.
fn take_out(desired: &mut Desired, skips: &Skips) -> Vec<ResourceDesired> {
    let mut skipped = Vec::new();
    for stack in &mut desired.stacks {
        let id = &stack.id;
        let key = |own: &ResourceDesired| (id.clone(), own.type_name.clone(), own.label.clone());
        skipped.extend(stack.resources.extract_if(.., |resource| skips.has(&key(resource))));
        for call in &mut stack.resources {
            if let Some(SkipReason::Objects(addresses)) = skips.resources.get(&key(call)) {
                Arc::make_mut(call.handling.requested.get_or_insert_default()).exclude.clone_from(addresses);
            }
        }
    }
    skipped
}

/// The matches of the names of `--exclude`, whether declared or `dropped`. A resource's label wins over an address that
/// is spelled the same.
fn excluded(
    forma: &Forma,
    desired: &Desired,
    dropped: &[&Row],
) -> Result<BTreeMap<ResourceKey, SkipReason>, ControlError> {
    let resources =
        keyed_resources(desired).map(|(key, _)| key).filter(|(stack, ..)| !is_target_stack(stack));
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
    let mut found = BTreeMap::new();
    for name in &forma.selection.exclude {
        if !is_named(name, &all)
            && let Some((at, address)) = objects_named(forma, name, "--exclude")?
        {
            let call = &forma.resources[at];
            let key = (stack_id(&desired.project, &call.stack), call.type_name.clone(), call.label.clone());
            if let SkipReason::Objects(addresses) =
                found.entry(key).or_insert(SkipReason::Objects(Vec::new()))
            {
                addresses.push(address.to_string());
            }
        } else {
            let at = find(name, &all, "in the forma or its stacks (`--exclude`)")?;
            found.insert(keys[at].clone(), SkipReason::Excluded);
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

/// The warning that lists the excluded resources. The plugin of a call may leave out more objects.
fn exclusion_warning(skips: &Skips) -> Diagnostic {
    let mut labels: BTreeSet<String> = skips.hidden_rows().map(|row| row.label.to_string()).collect();
    let mut more = "";
    for ((_, _, label), reason) in &skips.resources {
        if let SkipReason::Objects(addresses) = reason {
            labels.extend(addresses.iter().map(|address| format!("{label}/{address}")));
            more = ", and any dependent objects";
        } else {
            labels.insert(label.to_string());
        }
    }
    let listed = first_few(labels.iter().map(|label| format!("`{label}`")), MAX_LISTED);
    partial_plan(format!("This plan leaves out {}{more}", listed.join(", ")), "--exclude")
}

/// Skips the resources that need an unavailable secret. Returns whether there were any.
fn skip_lost_secrets(input: &mut FormaPlanInput, error: &ControlError) -> bool {
    leave_to_user(input, "that only applying its forma can restore", |resource| {
        let mut lost =
            error.diagnostics.iter().filter(|found| found.code == ErrorCode::SecretUnavailableDiagnostic);
        Some(&lost.find(|found| resource.path.contains(&found.path))?.message)
    })
}

/// Skips the resources that have an `obstacle`, so that they do not keep the others from being restored. Their rows and their
/// drift stay for a user to see. Returns whether there were any.
fn leave_to_user<'r>(
    input: &mut FormaPlanInput,
    description: &str,
    obstacle: impl Fn(&ResourceDesired) -> Option<&'r String>,
) -> bool {
    for (key, resource) in keyed_resources(&input.desired) {
        if let Some(reason) = obstacle(resource) {
            tracing::warn!(label = %resource.label, reason, "skipping a resource {description}");
            input.skips.resources.insert(key, SkipReason::NeedsUser);
        }
    }
    !take_out(&mut input.desired, &input.skips).is_empty()
}

/// The warning about kept drift; `None` if it is not known to be somebody's change. `live` is the read or the remains.
fn drift_message(drift: &ResourceDrift, live: Option<&Stored>) -> Option<String> {
    let is_by_hand = |path: &Path| live.is_none_or(|live| !is_unwritten(live, path));
    let verb = match &drift.found {
        DriftFound::Gone if live.is_none() => "deleted",
        DriftFound::Gone if is_by_hand(&Path::root()) => "changed",
        DriftFound::Changed(changes) if changes.iter().any(|change| is_by_hand(&change.path)) => "changed",
        _ => return None,
    };
    Some(format!(
        "`{}` was {verb} since it was last applied; `--on-drift keep` leaves it so",
        drift.logical_id
    ))
}

/// The rows with kept drift that an error is about. Their declarations may fit the live objects.
fn drift_named_in(error: &ControlError, skips: &Skips) -> BTreeSet<RowId> {
    let is_about = |path: &Path| error.diagnostics.iter().any(|found| path.contains(&found.path));
    skips.kept_drift().filter(|(_, kept)| is_about(&kept.warning.path)).map(|(row, _)| row.clone()).collect()
}

/// Adds a warning for each resource whose drift the final plan keeps, and those about the `objects` of calls.
///
/// # Errors
/// `DRIFTED` if a cascade has reached such a resource.
pub(super) fn report_kept_drift(
    skips: &Skips,
    objects: Vec<Diagnostic>,
    output: &mut PlanOutput,
) -> Result<(), ControlError> {
    if !output.needed_drift.is_empty() {
        let message =
            "A drifted resource must follow another's change. To see its drift, pass `--on-drift stop`.";
        return Err(ControlError::new(ErrorCode::Drifted, message));
    }
    let mut warnings: Vec<_> =
        skips.kept_drift().map(|(_, kept)| kept.warning.clone()).chain(objects).collect();
    warnings.sort_by(|left, right| left.path.cmp(&right.path));
    output.warnings.extend(warnings);
    Ok(())
}
