//! Refuses to delete or forget a displaced resource: one whose shared target was pointed at another place for another
//! stack.
//!
//! Suppose that dev points a target at its own directory with `--take-over`. Prod's destroy would then forget the files
//! that it does not find there, and delete those that have the same names. So the change records prod's resources, and
//! they stay out of reach until the target leads back, or an apply of prod accepts the new place.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::locate::displacement::{Displacement, Displacements, FormerPlace};
use crate::locate::places::{Places, Reason, known};
use crate::shared::steps::stack_name;
use crate::shared::targets::is_target_named;
use formwork_core_model::setting_names::is_only_credential;
use formwork_core_model::target::CONFIG;
use formwork_core_model::{
    Action, DeletionPolicy, Diagnostic, Digest, ErrorCode, Json, Path, Place, Row, Step, Subject,
    canonical_bytes, is_target_stack, secret_paths_of,
};
use formwork_engine::ScopeRecord;
use formwork_rules::{Law, shell_word};
use formwork_services::error::ControlError;
use formwork_services::services::conventions::StackOrigin;
use std::collections::{BTreeMap, BTreeSet};

/// The most resources that an error names.
const MAX_NAMED: usize = 5;

/// Checks each shared target that the plan uses or changes, and updates its record of displaced resources.
///
/// # Errors
/// `VALIDATION_FAILED` if the plan would act on a resource that its target has left behind.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, options, assessor, .. } = *context;
    if prepared.state_edit.is_some() || !Law::Place.is_enforced() {
        return Ok(());
    }
    let is_shared = |row: &&Row| is_target_stack(&row.stack) && is_target_named(row, row.label.as_str());
    for target in prepared.rows.iter().filter(is_shared) {
        let step = plan.steps.iter().rfind(|step| step.row.existing() == Some(&target.id));
        if step.is_none() && plan.steps.iter().all(|step| !is_at(step, target)) {
            continue;
        }
        let stored =
            Displacements::for_target(&*assessor.services.reader, &target.id, options.take_over).await?;
        let mut record = stored.clone().unwrap_or_default();
        let places = &assessment.facts.places;
        let is_changed = step.is_some_and(|step| step.action == Action::Update)
            || places.arrival(target.label.as_str()).is_some();
        if is_changed || !record.entries.is_empty() {
            let change = TargetChange::from_step(context, places, target, step).await?;
            change.check(&mut record)?;
            change.add_left_behind(&mut record).await?;
        }
        if stored.as_ref() != Some(&record) {
            assessment.facts.displacements.insert(target.id.clone(), record);
        }
    }
    Ok(())
}

/// The facts that show where a target leads.
struct TargetLocation {
    scope: Option<String>,
    /// The settings that are not null; `None` for a value that only the run knows.
    settings: BTreeMap<String, Option<Digest>>,
    /// The digest of a setting that is not set.
    unset: Digest,
}

impl TargetLocation {
    /// The digest of a setting, set or not; `None` if only the run knows its value.
    fn setting(&self, key: &str) -> Option<Digest> {
        self.settings.get(key).copied().unwrap_or(Some(self.unset))
    }

    /// Whether the target leads to a former place: it has that scope, or all of those settings.
    fn is_at(&self, place: &FormerPlace) -> bool {
        match place {
            FormerPlace::Scope(scope) => self.scope.as_ref() == Some(scope),
            FormerPlace::Settings(settings) => {
                settings.iter().all(|(key, digest)| self.setting(key) == Some(*digest))
            }
        }
    }
}

/// A shared target before and after a plan.
struct TargetChange<'a> {
    context: &'a GuardContext<'a>,
    target: &'a Row,
    /// Whether all its objects were found at its new address.
    is_readdressed: bool,
    /// Whether it gets another scope or, without one, another address.
    is_redirected: bool,
    /// Whether its plugin tells where it leads, so that its settings do not matter.
    has_scope: bool,
    before: TargetLocation,
    after: TargetLocation,
}

impl<'a> TargetChange<'a> {
    /// Finds the scope and the settings of a target before and after the plan. `step` is the target's last step, if
    /// any.
    async fn from_step(
        context: &'a GuardContext<'a>,
        places: &Places,
        target: &'a Row,
        step: Option<&Step>,
    ) -> Result<Self, ControlError> {
        let assessor = context.assessor;
        let digest = |value: &Json| assessor.services.key.digest(&canonical_bytes(value));
        let unset = digest(&Json::Null);
        let record = ScopeRecord::read_for_replacement(&*assessor.services.reader, target).await?;
        let scope = record.scope.as_ref().and_then(known);
        let arrival = places.arrival(target.label.as_str());
        let new_scope = arrival.and_then(|arrival| arrival.to.clone()).filter(|_| scope.is_some());
        let has_scope =
            scope.is_some() && (new_scope.is_some() || arrival.is_none() && !record.allows_unknown);

        let sent = target.as_target().config().and_then(|config| config.members());
        let settings: BTreeMap<String, Option<Digest>> = (sent.into_iter().flatten())
            .map(|(key, value)| (key.to_string(), Some(digest(&value.comparable()))))
            .collect();
        let update = step.filter(|step| step.action == Action::Update);
        let new_settings = match update.and_then(|step| step.as_target().config()?.members()) {
            Some(members) => (members.into_iter())
                .map(|(key, value)| (key.to_string(), value.comparable().as_ref().map(digest)))
                .collect(),
            None => settings.clone(),
        };
        let is_redirected = if has_scope {
            new_scope.is_some() && new_scope != scope
        } else {
            let after = update.and_then(|step| assessor.locator.planned_place(step));
            after.is_some_and(|after| {
                after.has_left(&Place::of_row(target, assessor.services.catalog.hints()))
            })
        };
        Ok(Self {
            context,
            target,
            is_redirected,
            is_readdressed: update.is_some()
                && arrival.is_some_and(|arrival| arrival.reason == Reason::Readdressed),
            has_scope,
            after: TargetLocation {
                scope: new_scope.or_else(|| scope.clone()),
                settings: new_settings,
                unset,
            },
            before: TargetLocation { scope, settings, unset },
        })
    }

    /// Refuses the steps on displaced resources, and takes those out of the record that the plan settles.
    fn check(&self, record: &mut Displacements) -> Result<(), ControlError> {
        let GuardContext { plan, prepared, .. } = *self.context;
        // Nothing is displaced if the objects were found at the new address, or the target already leads back.
        record.entries.retain(|entry| !self.is_readdressed && !self.before.is_at(&entry.from));
        for entry in &mut record.entries {
            for row in prepared.rows.iter().filter(|row| !row.is_at(self.target.label.as_str())) {
                entry.rows.remove(&row.id);
            }
            // The entry stays until the target has really changed.
            if self.after.is_at(&entry.from) {
                continue;
            }
            let is_affected = |step: &&Step| {
                let only_retains =
                    step.action == Action::Forget && step.deletion_policy == DeletionPolicy::Retain;
                !only_retains && step.row.existing().is_some_and(|row| entry.rows.contains(row))
            };
            let steps: Vec<&Step> = plan.steps.iter().filter(is_affected).collect();
            let is_accepted = prepared.target_consent.accepts(self.target.label.as_str(), &entry.from);
            if !is_accepted && !steps.is_empty() {
                return Err(self.refusal(entry, &steps));
            }
            if is_accepted && self.before.settings == self.after.settings {
                for row in steps.iter().filter_map(|step| step.row.existing()) {
                    entry.rows.remove(row);
                }
            }
        }
        record.entries.retain(|entry| !entry.rows.is_empty());
        Ok(())
    }

    /// Records the resources that the plan leaves behind: at another address those of all other stacks, and otherwise
    /// those of other environments and projects.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if it redirects the target of another project without `--take-over`.
    async fn add_left_behind(&self, record: &mut Displacements) -> Result<(), ControlError> {
        let GuardContext { plan, options, assessor, .. } = *self.context;
        let Some(from) = self.place_left() else { return Ok(()) };
        let origins =
            assessor.services.conventions.stack_origins(&*assessor.services.reader, &plan.project).await?;
        let planned = || plan.stacks.iter().filter_map(|stack| origins.get(&stack.id));
        let projects: Vec<_> =
            planned().map(|origin| &origin.project).chain([&options.source.project]).collect();
        let environments: Vec<_> =
            planned().map(|origin| &origin.environment).chain([&options.environment]).collect();
        let mut rows = BTreeSet::new();
        for row in assessor.locator.resources_at(&plan.project, self.target).await? {
            let Some(StackOrigin { project, environment }) = origins.get(&row.stack) else { continue };
            let is_of_other_project = self.is_redirected && project.is_some() && !projects.contains(&project);
            if is_of_other_project && !options.take_over {
                return Err(self.refusal_to_redirect());
            }
            let is_of_other_environment = environment.is_some() && !environments.contains(&environment);
            let is_recorded = record.entries.iter().any(|entry| entry.rows.contains(&row.id));
            let is_at_old_address = self.is_redirected
                && !self.has_scope
                && plan.stacks.iter().all(|stack| stack.id != row.stack);
            let is_left = is_at_old_address || is_of_other_project || is_of_other_environment;
            if is_left && !is_recorded && !self.is_readdressed {
                rows.insert(row.id);
            }
        }
        record.entries.extend((!rows.is_empty()).then_some(Displacement { rows, from }));
        Ok(())
    }

    /// The place that the plan points the target away from, if any. A new credential is no new place.
    fn place_left(&self) -> Option<FormerPlace> {
        if self.has_scope {
            return self.before.scope.clone().filter(|_| self.is_redirected).map(FormerPlace::Scope);
        }
        let sent = &self.target.current.as_ref()?.sent;
        let mut changed = BTreeMap::new();
        for key in self.before.settings.keys().chain(self.after.settings.keys()) {
            let earlier = self.before.setting(key)?;
            let value = sent.at(&Path::of([CONFIG, key.as_str()]));
            let is_secret = value.is_some_and(|value| !secret_paths_of(&value).is_empty());
            if self.after.setting(key) != Some(earlier)
                && (!is_secret || self.is_redirected && !is_only_credential(key))
            {
                changed.insert(key.clone(), earlier);
            }
        }
        (!changed.is_empty()).then_some(FormerPlace::Settings(changed))
    }

    fn refusal_to_redirect(&self) -> ControlError {
        let target = &self.target.label;
        let message = format!(
            "The plan points the target `{target}` elsewhere, and another project has resources there"
        );
        let path = Path::of(["resources", target.as_str()]);
        let error = Diagnostic::error(ErrorCode::AmbiguousName, path, message).hint(
            "give this project's target another label, or pass `--take-over` to change the target for both",
        );
        ControlError::validation("Nothing was changed.")
            .with_diagnostics([error.refined(ErrorCode::WrongCluster)])
    }

    /// The error for steps on displaced resources, which says how to point the target back or give them up.
    fn refusal(&self, entry: &Displacement, steps: &[&Step]) -> ControlError {
        let address = |step: &&Step| format!("{}/{}", stack_name(self.context.plan, &step.stack), step.label);
        let mut addresses: Vec<String> = steps.iter().map(address).collect();
        addresses.sort_unstable();
        addresses.dedup();
        let named: Vec<_> = addresses.iter().take(MAX_NAMED).map(|address| shell_word(address)).collect();
        let more = if addresses.len() > MAX_NAMED { " …" } else { "" };
        let target = &self.target.label;
        let message = format!(
            "The target `{target}` was changed for another stack, and may not lead to the objects of this one"
        );
        let hint = format!(
            "to point it back, apply this stack's forma with its own values and `--take-over`. To leave the objects \
             where they are, run `formwork state rm {}{more}`",
            named.join(" ")
        );
        let mut error = Diagnostic::error(ErrorCode::AmbiguousName, Path::root(), message).hint(hint);
        error.notes.push(match &entry.from {
            FormerPlace::Scope(scope) => format!("they are in `{scope}`"),
            FormerPlace::Settings(settings) => {
                let keys: Vec<&str> = settings.keys().map(String::as_str).collect();
                format!("they were applied with another `{}`", keys.join("`, `"))
            }
        });
        let mut refusal = ControlError::validation("Nothing was changed.");
        refusal.subjects = steps.iter().copied().map(Subject::from_step).collect();
        refusal.with_diagnostics([error.refined(ErrorCode::WrongCluster)])
    }
}

/// Whether a step acts through this target.
fn is_at(step: &Step, target: &Row) -> bool {
    step.target.name.as_str() == target.label.as_str()
}
