//! Gives a request the versions of providers that its stacks need, and refuses those that would harm a stack.
//!
//! A request that declares stacks [adopts](VersionKeeper::adopt) them, and any other [follows](VersionKeeper::follow)
//! them. Both change the [`VersionChoice`] of the task, which the catalog and the engine consult.
//!
//! A row's writer is the provider version that last wrote it.

use formwork_core_model::{
    Action, Desired, EditRole, Plan, PlannedStack, Row, StackId, Step, TypeName, is_target_stack,
};
use formwork_engine::Engine;
use formwork_engine::versions::{
    Provider, ProviderVersions, SavedVersions, VersionChoice, Versions, is_older,
};
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Store};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Chooses, checks and records the versions of providers.
pub struct VersionKeeper {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) engine: Arc<Engine>,
}

impl VersionKeeper {
    fn versions(&self) -> Versions<'_> {
        self.engine.versions()
    }

    /// Makes the request use the versions that these stacks were last applied with.
    ///
    /// # Errors
    /// The store fails.
    pub async fn follow(&self, stacks: BTreeSet<StackId>) -> Result<(), ControlError> {
        Ok(self.versions().follow(&stacks).await?)
    }

    /// Makes these stacks use the versions of the request's lock file.
    ///
    /// # Errors
    /// The store fails.
    pub async fn adopt(&self, stacks: BTreeSet<StackId>) -> Result<(), ControlError> {
        Ok(self.versions().adopt(&stacks).await?)
    }

    /// [`adopt`](Self::adopt), for a request that applies the stacks. Those that no lock file covers get the newest
    /// versions.
    ///
    /// # Errors
    /// The store fails.
    pub async fn adopt_to_apply(&self, stacks: BTreeSet<StackId>) -> Result<(), ControlError> {
        Ok(self.versions().adopt_to_apply(&stacks).await?)
    }

    /// Gives stacks the versions of their own lock files, for when they are adopted. `declared` are the stacks and the
    /// types of the request's resources.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if resources of one provider would have two versions, since a plan has one schema of a type.
    pub fn pin<'t>(
        &self,
        pinned: BTreeMap<StackId, ProviderVersions>,
        declared: impl Iterator<Item = (StackId, &'t TypeName)>,
    ) -> Result<(), ControlError> {
        let mut schemas = ProviderVersions::new();
        for (stack, type_name) in declared {
            if let Some(provider) = self.versions().providers().iter().find(|own| own.serves(type_name))
                && let Some(version) = pinned.get(&stack).and_then(|own| own.get(&provider.name))
                && let Some(other) = schemas.insert(provider.name.clone(), version.clone())
                && other != *version
            {
                return Err(ControlError::validation(format!(
                    "Resources in Pkl use the versions {other} and {version} of the provider {}, and only modules may \
                     differ within one plan. Upgrade the older one, or apply the formae separately.",
                    provider.address
                )));
            }
        }
        VersionChoice::current().pin(pinned, schemas);
        Ok(())
    }

    /// The request's choice, to be saved with its plan.
    pub fn saved(&self) -> Option<SavedVersions> {
        self.versions().saved()
    }

    /// Makes the request use the versions that a saved request was planned with.
    ///
    /// # Errors
    /// The store fails.
    pub async fn restore(&self, saved: Option<&SavedVersions>) -> Result<(), ControlError> {
        match saved {
            Some(saved) => Ok(self.versions().restore(saved).await?),
            None => Ok(()),
        }
    }

    /// The request's version of each of these plugins that is a provider with several installed versions.
    pub fn chosen_among_several(&self, plugins: &[String]) -> ProviderVersions {
        let providers = self.versions().providers().iter();
        providers
            .filter(|provider| provider.versions.len() > 1 && plugins.contains(&provider.name))
            .map(|provider| (provider.name.clone(), provider.chosen_version()))
            .collect()
    }

    /// Fails if the request's version of a provider of these types is not installed.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub fn check_installed<'t>(&self, types: impl Iterator<Item = &'t TypeName>) -> Result<(), ControlError> {
        let providers = self.versions().providers().iter();
        let missing: Vec<&Provider> =
            providers.filter(|provider| provider.plugin(&provider.chosen_version()).is_none()).collect();
        for type_name in types {
            if let Some(provider) = missing.iter().find(|provider| provider.serves(type_name)) {
                return Err(ControlError::validation(provider.not_installed(&provider.chosen_version())));
            }
        }
        Ok(())
    }

    /// Checks the request's versions for the stacks that it declares, before anything is read.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub async fn check_declared(&self, desired: &Desired) -> Result<(), ControlError> {
        for stack in &desired.stacks {
            self.check_not_older(&stack.id, &stack.key.name).await?;
            self.check_installed(stack.resources.iter().map(|resource| &resource.type_name))?;
        }
        Ok(())
    }

    /// Checks the versions with which a plan would run.
    ///
    /// # Errors
    /// `VALIDATION_FAILED`.
    pub(crate) async fn check_plan(
        &self,
        plan: &Plan,
        rows: &[Row],
        is_state_edit: bool,
    ) -> Result<(), ControlError> {
        if self.versions().providers().is_empty() {
            return Ok(());
        }
        for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            let used = self.versions().choice_for(&stack.id).await?.enter(|| self.versions().in_use());
            let steps: Vec<&Step> = plan.steps.iter().filter(|step| step.stack == stack.id).collect();
            let part = StackPart { stack, steps, rows, used };
            if VersionChoice::current().has_adopted(&stack.id) {
                self.check_not_older(&stack.id, &stack.key.name).await?;
            }
            self.check_arrivals(&part, plan).await?;
            // Editing the state is the way out for a stack whose provider cannot be had.
            if !is_state_edit {
                self.check_calls(&part).await?;
            }
        }
        Ok(())
    }

    /// Fails if a newer version than the request's has written a stack.
    async fn check_not_older(&self, stack: &StackId, name: &str) -> Result<(), ControlError> {
        let stored = self.versions().for_stack(stack).await?;
        for provider in self.versions().providers() {
            let version = VersionChoice::current().for_stack(stack).enter(|| provider.chosen_version());
            let Some(applied) =
                stored.applied.get(&provider.name).filter(|applied| is_older(&version, applied))
            else {
                continue;
            };
            // An apply writes only the rows that it changes, so the way back may still be open.
            let rows = self.store.reader().rows(stack).await?;
            let writers = self.versions().writers(&rows).await?;
            let is_unsettled = |row: &Row| {
                let called =
                    row.intent.iter().flat_map(|intent| self.versions().providers_of(&intent.type_name));
                called.map(|called| &called.name).any(|called| *called == provider.name)
            };
            // If a call is unfinished or a writer is unknown, assume that the last applied version has written.
            let is_in_doubt =
                rows.iter().any(is_unsettled) || self.versions().has_unknown_writer(provider, &rows).await?;
            let writer = if is_in_doubt { Some(applied) } else { writers.get(&provider.name) };
            if let Some(writer) = writer.filter(|writer| is_older(&version, writer)) {
                return Err(ControlError::validation(format!(
                    "Cannot use version {version} of the provider {} for `{name}`: the newer version {writer} has \
                     written its state. Run `formwork provider upgrade {}@{writer}`, or restore the `formwork.lock` \
                     that has that version, and plan again. A root module needs it in its `.terraform.lock.hcl`.",
                    provider.address, provider.name
                )));
            }
        }
        Ok(())
    }

    /// Fails if a resource, or an object of a group, moves into a stack that uses an older version than the one that
    /// wrote it.
    async fn check_arrivals(&self, part: &StackPart<'_>, plan: &Plan) -> Result<(), ControlError> {
        let moves =
            part.steps.iter().filter(|step| step.move_source().is_some_and(|source| source.stack.is_some()));
        // A plugin cannot check the objects of a group that an earlier release stored without versions.
        let receives =
            part.steps.iter().any(|step| step.edit_source().is_some_and(|source| source.stack.is_some()));
        let givers = plan.steps.iter().filter(|step| receives && step.edit_role() == Some(&EditRole::Gives));
        let moved: BTreeSet<_> =
            moves.copied().chain(givers).filter_map(|step| step.row.existing()).collect();
        for row in part.rows.iter().filter(|row| moved.contains(&row.id)) {
            let source = self.versions().for_stack(&row.stack).await?;
            if part.first_older_than(&source.applied).is_none() {
                continue;
            }
            let writers = self.versions().writers(std::slice::from_ref(row)).await?;
            if let Some(name) = part.first_older_than(&writers) {
                return Err(ControlError::validation(format!(
                    "Cannot move `{}` to `{}`: version {writer} of the provider `{name}` has written it, and that stack \
                     uses the older version {}. Run `formwork provider upgrade {name}@{writer}` in the stack's project, \
                     and apply it.",
                    row.label,
                    part.stack.key.name,
                    part.used[name],
                    writer = writers[name],
                )));
            }
        }
        Ok(())
    }

    /// Fails if the steps of a stack need a version that is not installed. A newer one may read and delete in its
    /// place. It may not write, which would lock out the stack's own project.
    async fn check_calls(&self, part: &StackPart<'_>) -> Result<(), ControlError> {
        let stored = self.versions().for_stack(&part.stack.id).await?;
        let is_adopted = VersionChoice::current().has_adopted(&part.stack.id);
        for provider in self.versions().providers() {
            let used = &part.used[&provider.name];
            let needed = match stored.applied.get(&provider.name) {
                Some(applied) if stored.are_locked() && !is_adopted => applied,
                _ => used,
            };
            if provider.plugin(needed).is_some() {
                continue;
            }
            // The needed version is missing, but the one in use may be able to delete in its place.
            let has_substitute = provider.plugin(used).is_some();
            let needs_version = |step: &&&Step| match step.action {
                Action::NoOp | Action::Forget => false,
                Action::Delete { .. } | Action::Cleanup { .. } => !has_substitute,
                _ => true,
            };
            let steps: Vec<&&Step> = part.steps.iter().filter(needs_version).collect();
            // Only the state of a group says which providers it runs.
            let ids: BTreeSet<_> = steps.iter().filter_map(|step| step.row.existing()).collect();
            let rows: Vec<Row> = part.rows.iter().filter(|row| ids.contains(&row.id)).cloned().collect();
            if steps.iter().any(|step| provider.serves(&step.type_name))
                || self.versions().writers(&rows).await?.contains_key(&provider.name)
            {
                let name = &part.stack.key.name;
                let message = format!("Cannot change `{name}`. {}", provider.not_installed(needed));
                return Err(ControlError::validation(message));
            }
        }
        Ok(())
    }

    /// The writes that record the versions of a plan's stacks, by stack. An apply without changes makes them too, so that
    /// an upgrade needs no change to take effect.
    ///
    /// # Errors
    /// The store fails.
    pub(crate) async fn writes(
        &self,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<BTreeMap<StackId, ObjectWrite>, ControlError> {
        let mut writes = BTreeMap::new();
        if self.versions().providers().is_empty() {
            return Ok(writes);
        }
        for PlannedStack { id: stack, .. } in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
            let of_steps = plan.steps.iter().filter(|step| step.stack == *stack).map(|step| &step.type_name);
            let rows = rows.iter().filter(|row| row.stack == *stack && row.is_live());
            let types: BTreeSet<&TypeName> = of_steps.chain(rows.map(|row| &row.type_name)).collect();
            if let Some(write) = self.versions().record(&plan.project, stack, &types).await? {
                writes.insert(stack.clone(), write);
            }
        }
        Ok(writes)
    }

    /// The version of each provider that these rows of one stack use.
    ///
    /// # Errors
    /// The store fails.
    pub async fn used_by(&self, stack: &StackId, rows: &[Row]) -> Result<ProviderVersions, ControlError> {
        let versions = self.versions();
        let mut used = versions.choice_for(stack).await?.enter(|| versions.in_use());
        let is_plain =
            |row: &&Row| versions.providers().iter().any(|provider| provider.serves(&row.type_name));
        let others: Vec<Row> = rows.iter().filter(|row| !is_plain(row)).cloned().collect();
        let in_groups = versions.writers(&others).await?;
        for provider in versions.providers() {
            if !in_groups.contains_key(&provider.name)
                && !rows.iter().any(|row| provider.serves(&row.type_name))
            {
                used.remove(&provider.name);
            }
        }
        Ok(used)
    }
}

/// The part of a plan that is about one stack.
struct StackPart<'a> {
    stack: &'a PlannedStack,
    steps: Vec<&'a Step>,
    /// The rows of the whole plan.
    rows: &'a [Row],
    /// The version of each installed provider for this stack.
    used: ProviderVersions,
}

impl StackPart<'_> {
    /// The first provider of which the stack uses an older version than this one.
    fn first_older_than(&self, versions: &ProviderVersions) -> Option<&String> {
        let is_behind =
            |name: &&String| versions.get(*name).is_some_and(|other| is_older(&self.used[*name], other));
        self.used.keys().find(is_behind)
    }
}
