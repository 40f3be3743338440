//! The record of the versions that a stack was last applied with, and the choices that follow from it.

use super::{Provider, ProviderVersions, SavedVersions, VersionChoice, raise};
use crate::shared::Shared;
use formwork_core_model::{ProjectId, Row, StackId, TypeName, is_target_stack};
use formwork_store_core::{ObjectWrite, Original, Record, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The stored versions of one stack or formation. None is older than the version that wrote one of its rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct VersionsDoc {
    versions: ProviderVersions,
    /// Whether no lock file chose them, so that the next apply without one takes the newest again.
    #[serde(default)]
    is_unlocked: bool,
}

impl Record for VersionsDoc {
    const TYPE: &'static str = "stack_providers";
    const REMEDY: &'static str = "replace it by applying the stack";
}

fn record_id(stack: &StackId) -> String {
    format!("providers_{stack}")
}

/// The versions of one stack or formation.
#[derive(Debug, Default)]
pub struct StackVersions {
    /// Those that it was last applied with. Without a record, those that wrote its rows.
    pub applied: ProviderVersions,
    /// The same, with the closest newer one in place of each that is not installed.
    pub usable: ProviderVersions,
    record: Option<VersionsDoc>,
    original: Option<Original>,
}

impl StackVersions {
    /// Whether a project's lock file may depend on exactly these versions.
    pub fn are_locked(&self) -> bool {
        self.record.as_ref().is_some_and(|record| !record.is_unlocked)
    }

    /// The write that deletes a stack's record, with the stack.
    pub fn deletion(stack: &StackId) -> ObjectWrite {
        ObjectWrite::Delete { id: record_id(stack) }
    }
}

/// Reads the versions of stacks, and changes the [choice](VersionChoice) of the current task.
#[derive(Clone, Copy)]
pub struct Versions<'a> {
    pub(crate) shared: &'a Shared,
}

impl<'a> Versions<'a> {
    /// The installed providers.
    pub fn providers(self) -> &'a [Provider] {
        self.shared.registry.providers()
    }

    /// The providers that the resources of a type may run. A group may run any.
    pub fn providers_of(self, type_name: &TypeName) -> Vec<&'a Provider> {
        match self.providers().iter().find(|provider| provider.serves(type_name)) {
            Some(provider) => vec![provider],
            None if !self.providers().is_empty() && self.shared.registry.is_group(type_name) => {
                self.providers().iter().collect()
            }
            None => Vec::new(),
        }
    }

    /// Makes the request use the versions of some stacks, because it has no source for them. Its lock file counts only
    /// for the providers that they lack.
    ///
    /// # Errors
    /// The store fails.
    pub async fn follow(self, stacks: &BTreeSet<StackId>) -> Result<(), StoreError> {
        let mut general = self.reload(stacks).await?;
        let choice = VersionChoice::current();
        let mut state = choice.state();
        for provider in self.providers() {
            if let Some(version) = state.requested.get(&provider.name)
                && provider.plugin(version).is_some()
            {
                general.entry(provider.name.clone()).or_insert_with(|| version.clone());
            }
        }
        state.general = general;
        state.is_unlocked = !state.has_locked_stack();
        state.adopted.clear();
        Ok(())
    }

    /// Makes the stacks that the request declares use the versions of its lock file. They keep their own for the
    /// providers that it lacks.
    ///
    /// # Errors
    /// The store fails.
    pub async fn adopt(self, stacks: &BTreeSet<StackId>) -> Result<(), StoreError> {
        let mut general = self.reload(stacks).await?;
        let choice = VersionChoice::current();
        let mut state = choice.state();
        general.extend(state.requested.clone());
        state.is_unlocked = state.requested.is_empty() && !state.has_locked_stack();
        state.general = general;
        state.adopted.clone_from(stacks);
        Ok(())
    }

    /// [`adopt`](Self::adopt), for a request that applies the stacks. Without a lock file they get the newest versions,
    /// unless one has chosen their present ones.
    ///
    /// # Errors
    /// The store fails.
    pub async fn adopt_to_apply(self, stacks: &BTreeSet<StackId>) -> Result<(), StoreError> {
        self.adopt(stacks).await?;
        let choice = VersionChoice::current();
        let mut state = choice.state();
        if state.is_unlocked {
            state.general.clear();
        }
        Ok(())
    }

    /// The version of each provider that this task uses.
    pub fn in_use(self) -> ProviderVersions {
        self.providers().iter().map(|provider| (provider.name.clone(), provider.chosen_version())).collect()
    }

    /// The request's choice, to be saved with its plan. `None` if there is no provider.
    pub fn saved(self) -> Option<SavedVersions> {
        let versions = self.in_use();
        if versions.is_empty() {
            return None;
        }
        let choice = VersionChoice::current();
        let state = choice.state();
        let (adopted, pinned) = (state.adopted.clone(), state.pinned.clone());
        Some(SavedVersions { versions, is_unlocked: state.is_unlocked, adopted, pinned })
    }

    /// Gives the request the choice of a saved plan in place of its own.
    ///
    /// # Errors
    /// The store fails.
    pub async fn restore(self, saved: &SavedVersions) -> Result<(), StoreError> {
        let choice = VersionChoice::current();
        choice.state().requested.clone_from(&saved.versions);
        choice.state().pinned.clone_from(&saved.pinned);
        self.adopt(&saved.adopted).await?;
        let mut state = choice.state();
        state.is_unlocked = saved.is_unlocked && !state.has_locked_stack();
        Ok(())
    }

    /// The choice of a plan that an earlier release saved with only the text of its providers' builds.
    pub fn saved_as_builds(self, builds: &str, adopted: BTreeSet<StackId>) -> SavedVersions {
        let mut versions = VersionChoice::current().state().requested.clone();
        for provider in self.providers() {
            for installed in &provider.versions {
                if installed.plugin.provider_version().is_some_and(|build| builds.contains(&build)) {
                    versions.insert(provider.name.clone(), installed.version.clone());
                }
            }
        }
        SavedVersions { versions, is_unlocked: true, adopted, ..SavedVersions::default() }
    }

    /// Forgets the loaded stacks, since a request may plan again. Returns the newest usable versions of these.
    async fn reload(self, stacks: &BTreeSet<StackId>) -> Result<ProviderVersions, StoreError> {
        VersionChoice::current().state().loaded.clear();
        let mut newest = ProviderVersions::new();
        for stack in stacks {
            for (name, version) in &self.for_stack(stack).await?.usable {
                raise(&mut newest, name, version);
            }
        }
        Ok(newest)
    }

    /// The versions of a stack, as the request first read them.
    ///
    /// # Errors
    /// The store fails.
    pub async fn for_stack(self, stack: &StackId) -> Result<Arc<StackVersions>, StoreError> {
        self.load_into(&VersionChoice::current(), stack).await
    }

    /// The versions of a stack, which are read once and then cached in `choice`.
    async fn load_into(
        self,
        choice: &VersionChoice,
        stack: &StackId,
    ) -> Result<Arc<StackVersions>, StoreError> {
        if self.providers().is_empty() || is_target_stack(stack) {
            return Ok(Arc::default());
        }
        let _loading = choice.loading().lock().await;
        let known = choice.state().loaded.get(stack).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        // Boxed, because this future is part of that of every read.
        let loaded = Arc::new(Box::pin(self.load(stack)).await?);
        choice.state().loaded.insert(stack.clone(), Arc::clone(&loaded));
        Ok(loaded)
    }

    /// Reads a stack's record of versions. Without one, derives the versions from its rows.
    async fn load(self, stack: &StackId) -> Result<StackVersions, StoreError> {
        let reader = self.shared.store.reader();
        let object = reader.object(&record_id(stack)).await?;
        // A damaged record is ignored. The rows give the same versions, or older ones that can read them too.
        let record = object.as_ref().and_then(|object| {
            let decoded = VersionsDoc::from_document(&object.id, &object.doc);
            decoded.inspect_err(|error| tracing::warn!("{error}")).ok()
        });
        let applied = match &record {
            Some(record) => record.versions.clone(),
            // Decrypting every row is worth its time only if there is a choice.
            None if self.providers().iter().any(|provider| provider.versions.len() > 1) => {
                self.writers(&reader.rows(stack).await?).await?
            }
            None => ProviderVersions::new(),
        };
        let mut usable = ProviderVersions::new();
        for provider in self.providers() {
            if let Some(version) = applied.get(&provider.name) {
                usable.insert(provider.name.clone(), provider.closest_to(version));
            }
        }
        Ok(StackVersions { applied, usable, record, original: object.map(Original::from) })
    }

    /// The choice for calls about the rows of a stack.
    ///
    /// # Errors
    /// The store fails.
    pub async fn choice_for(self, stack: &StackId) -> Result<VersionChoice, StoreError> {
        let choice = VersionChoice::current();
        self.load_into(&choice, stack).await?;
        Ok(choice.for_stack(stack))
    }

    /// [`choice_for`](Self::choice_for), for a call that changes nothing. If the record cannot be read, the general
    /// versions serve: a plugin refuses the state of a newer version by itself.
    pub(crate) async fn for_reading(self, stack: &StackId) -> VersionChoice {
        self.choice_for(stack).await.unwrap_or_else(|error| {
            tracing::warn!(%error, %stack, "cannot read the versions of a stack's providers");
            VersionChoice::current().for_stack(stack)
        })
    }

    /// The newest version of each provider that has written one of these rows, as far as their private bytes say.
    ///
    /// # Errors
    /// The store fails.
    pub async fn writers(self, rows: &[Row]) -> Result<ProviderVersions, StoreError> {
        let mut writers = ProviderVersions::new();
        for row in rows.iter().filter(|row| row.is_live()) {
            let objects = row.current.iter().chain(&row.deposed).map(|object| &object.type_name);
            let mut providers = self.providers_of(&row.type_name);
            providers.extend(
                objects.filter(|name| **name != row.type_name).flat_map(|name| self.providers_of(name)),
            );
            if providers.is_empty() {
                continue;
            }
            for private in self.shared.all_private(&row.id).await? {
                for provider in &providers {
                    if let Some(version) = provider.writer_of(private.expose()) {
                        raise(&mut writers, &provider.name, &version);
                    }
                }
            }
        }
        Ok(writers)
    }

    /// Whether one of these rows has a state of a provider from an unknown version: that of a group of an earlier release.
    ///
    /// # Errors
    /// The store fails.
    pub async fn has_unknown_writer(self, provider: &Provider, rows: &[Row]) -> Result<bool, StoreError> {
        for row in rows.iter().filter(|row| row.is_live() && self.shared.registry.is_group(&row.type_name)) {
            for private in self.shared.all_private(&row.id).await? {
                let has_state = (provider.written_by)(private.expose(), &provider.address).is_some();
                if has_state && provider.writer_of(private.expose()).is_none() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The write that records the versions with which the request uses some types in a stack, unless they are recorded.
    /// An operation gets its versions from that record, also when it is recovered.
    ///
    /// # Errors
    /// The store fails.
    pub async fn record(
        self,
        project: &ProjectId,
        stack: &StackId,
        types: &BTreeSet<&TypeName>,
    ) -> Result<Option<ObjectWrite>, StoreError> {
        let providers: Vec<&Provider> = types.iter().flat_map(|name| self.providers_of(name)).collect();
        if providers.is_empty() {
            return Ok(None);
        }
        let choice = VersionChoice::current();
        let stored = self.load_into(&choice, stack).await?;
        let is_adopted = choice.has_adopted(stack);
        let used = choice.for_stack(stack).enter(|| self.in_use());
        let mut doc = stored.record.clone().unwrap_or_default();
        if is_adopted || stored.record.is_none() {
            doc.is_unlocked = choice.state().is_unlocked;
        }
        if stored.record.is_none() {
            doc.versions.clone_from(&stored.usable);
        }
        for provider in providers {
            let Some(version) = used.get(&provider.name) else { continue };
            // A version that only stands in for a missing one must not replace that of the stack's own lock file.
            let may_change = is_adopted || !stored.are_locked() || !doc.versions.contains_key(&provider.name);
            // A request whose version is missing has not called the provider.
            if may_change && provider.plugin(version).is_some() {
                doc.versions.insert(provider.name.clone(), version.clone());
            }
        }
        if stored.record.as_ref() == Some(&doc) {
            return Ok(None);
        }
        Ok(Some(doc.write(&record_id(stack), Some(project), stored.original.as_ref())))
    }
}
