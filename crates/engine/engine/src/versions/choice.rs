//! The versions with which a task calls providers.
//!
//! They are a value of the task, so that they hold for every call and every schema of a request, whichever stage or guard
//! needs one.
//!
//! The general versions are the request's own. A stack is adopted if the request declares it, and it then gets
//! those, apart from the ones that its own lock file pins. Any other stack keeps the versions that it was last applied with.

use super::{ProviderVersions, StackVersions};
use formwork_core_model::StackId;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

tokio::task_local! {
    static CURRENT: VersionChoice;
}

/// The choice that a plan was made with, for the request that applies it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedVersions {
    pub(super) versions: ProviderVersions,
    pub(super) is_unlocked: bool,
    pub(super) adopted: BTreeSet<StackId>,
    pub(super) pinned: BTreeMap<StackId, ProviderVersions>,
}

/// The versions of a request or an operation. The default asks for none.
#[derive(Clone, Default)]
pub struct VersionChoice {
    shared: Arc<SharedChoice>,
    /// The versions of the stack that the task works on, if they are not the general ones.
    of_stack: Option<Arc<ProviderVersions>>,
}

#[derive(Default)]
struct SharedChoice {
    state: Mutex<ChoiceState>,
    /// Held while a stack's versions are loaded, so that the concurrent reads of its rows load them once.
    loading: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(super) struct ChoiceState {
    /// The versions of the request's lock file, or of its saved plan.
    pub(super) requested: ProviderVersions,
    /// Whether no lock file is behind the general versions, now or when the stacks were last applied.
    pub(super) is_unlocked: bool,
    /// The versions for schemas, for the adopted stacks, and for calls that concern no stack.
    pub(super) general: ProviderVersions,
    /// The stacks that the request declares.
    pub(super) adopted: BTreeSet<StackId>,
    /// The versions in the lock files of single stacks.
    pub(super) pinned: BTreeMap<StackId, ProviderVersions>,
    pub(super) loaded: HashMap<StackId, Arc<StackVersions>>,
}

impl ChoiceState {
    /// Whether a lock file has chosen the versions of a loaded stack.
    pub(super) fn has_locked_stack(&self) -> bool {
        self.loaded.values().any(|stack| stack.are_locked())
    }
}

impl VersionChoice {
    /// The choice of a request whose lock file has these versions.
    pub fn locked(versions: ProviderVersions) -> Self {
        let choice = Self::default();
        let mut state = choice.state();
        state.general.clone_from(&versions);
        state.requested = versions;
        drop(state);
        choice
    }

    /// The choice of this task.
    pub fn current() -> Self {
        CURRENT.try_with(Clone::clone).unwrap_or_default()
    }

    /// Runs a future with this choice.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }

    /// Runs a function with this choice.
    pub fn enter<T>(self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, work)
    }

    /// The version of a plugin that this task has chosen, if any.
    pub fn version_of(plugin: &str) -> Option<String> {
        let version = |choice: &Self| match &choice.of_stack {
            Some(versions) => versions.get(plugin).cloned(),
            None => choice.state().general.get(plugin).cloned(),
        };
        CURRENT.try_with(version).ok().flatten()
    }

    /// All versions that it has chosen.
    pub fn versions(&self) -> ProviderVersions {
        self.of_stack.as_deref().cloned().unwrap_or_else(|| self.state().general.clone())
    }

    /// Whether the request declares a stack, which therefore gets the request's versions.
    pub fn has_adopted(&self, stack: &StackId) -> bool {
        self.state().adopted.contains(stack)
    }

    /// Gives stacks their own versions once they are adopted, and the request those of `schemas`.
    pub fn pin(&self, stacks: BTreeMap<StackId, ProviderVersions>, schemas: ProviderVersions) {
        let mut state = self.state();
        state.pinned = stacks;
        state.requested.extend(schemas);
    }

    /// The choice for calls about a stack whose versions are loaded or pinned. Any other gets the general versions.
    #[must_use]
    pub fn for_stack(&self, stack: &StackId) -> Self {
        let state = self.state();
        let mut of_stack = None;
        let followed = state.loaded.get(stack).filter(|_| !state.adopted.contains(stack));
        if let Some(own) = followed.map(|loaded| &loaded.usable).or(state.pinned.get(stack))
            && own.iter().any(|(name, version)| state.general.get(name) != Some(version))
        {
            let mut versions = state.general.clone();
            versions.extend(own.clone());
            of_stack = Some(Arc::new(versions));
        }
        Self { shared: Arc::clone(&self.shared), of_stack }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, ChoiceState> {
        self.shared.state.lock()
    }

    pub(super) fn loading(&self) -> &tokio::sync::Mutex<()> {
        &self.shared.loading
    }
}
