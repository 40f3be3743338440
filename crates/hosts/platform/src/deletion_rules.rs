//! Tells planning and pruning, which do not know the platform's types, what deleting an object would affect.

use crate::deletion;
use crate::history;
use crate::in_use;
use crate::platform::Platform;
use crate::pruning;
use async_trait::async_trait;
use formwork_core_model::{Json, NativeId, ProjectId, TypeName};
use formwork_store_core::{
    DeletionRules, DomainError, DomainFailure, DomainTx, InUse, KeptByHistory, PrunableType, Store,
    StoredObject,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc;

/// The [`DeletionRules`] of the platform's types.
pub struct PlatformDeletionRules;

impl PlatformDeletionRules {
    /// The ids of the objects that a template can declare, and that deleting these would delete or detach too.
    ///
    /// # Errors
    /// The store fails.
    pub async fn reached(
        store: &dyn Store,
        deleted: &[NativeId],
        force: bool,
    ) -> Result<BTreeSet<String>, DomainFailure> {
        let ids = id_set(deleted);
        read(store, move |tx| {
            let mut reached = BTreeSet::new();
            for id in &ids {
                if let Some(object) = tx.get(id)? {
                    reached.extend(deletion::reached(tx, object, force)?);
                }
            }
            Ok(reached)
        })
        .await
    }
}

#[async_trait]
impl DeletionRules for PlatformDeletionRules {
    /// The `deleted` objects that unfinished work needs. The current references of `changing` objects do not count.
    async fn in_use(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
        changing: &[NativeId],
    ) -> Result<Vec<InUse>, DomainFailure> {
        let project = project.clone();
        let deleted = deleted.to_vec();
        let changing = id_set(changing);
        read(store, move |tx| in_use::among(tx, &project, &deleted, &changing)).await
    }

    /// The `deleted` objects whose history, such as an agent's generations, blocks their deletion.
    async fn kept_by_history(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, KeptByHistory>, DomainFailure> {
        of_each(store, project, deleted, history::refusal).await
    }

    /// For each `deleted` object with history that would be deleted too, a description of that history.
    async fn histories(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, String>, DomainFailure> {
        of_each(store, project, deleted, history::first_history).await
    }

    /// A description of the history that deleting one object would delete too, if any.
    async fn history_of(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        type_name: &TypeName,
        id: &str,
    ) -> Result<Option<String>, DomainFailure> {
        let Some(entry) = Platform::declarable(type_name) else { return Ok(None) };
        let project = project.clone();
        let id = id.to_owned();
        read(store, move |tx| match tx.get(&id)?.filter(|object| entry.owns(object, &project)) {
            Some(object) => history::first_history(tx, &object, &BTreeSet::new()),
            None => Ok(None),
        })
        .await
    }

    /// The further objects that the deletes cascade to, each with the index in `deleted` of its cause.
    async fn cascade(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[(TypeName, NativeId)],
    ) -> Result<Vec<(usize, StoredObject)>, DomainFailure> {
        let project = project.clone();
        let deleted = deleted.to_vec();
        read(store, move |tx| {
            let mut found = Vec::new();
            for (place, (type_name, id)) in deleted.iter().enumerate() {
                let Some(entry) = Platform::declarable(type_name) else { continue };
                let Some(object) = tx.get(id.as_str())?.filter(|object| entry.owns(object, &project)) else {
                    continue;
                };
                let along = deletion::along(tx, &object, false)?;
                found.extend(along.into_iter().map(|object| (place, object)));
            }
            let named: BTreeSet<&str> = deleted.iter().map(|(_, id)| id.as_str()).collect();
            found.retain(|(_, object)| !named.contains(object.id.as_str()));
            Ok(found)
        })
        .await
    }

    fn prunable_types(&self) -> &'static [PrunableType] {
        &pruning::TYPES
    }

    /// The ids of the `old` records that nothing needs any more.
    fn prunable(&self, tx: &mut dyn DomainTx, old: Vec<StoredObject>) -> Result<Vec<String>, DomainError> {
        pruning::prunable(tx, old)
    }
}

/// A question about an object, given the ids of all that are deleted with it.
type Question<T> = fn(&mut dyn DomainTx, &StoredObject, &BTreeSet<String>) -> Result<Option<T>, DomainError>;

/// The answers for those of a project's deleted objects that have one, by id.
async fn of_each<T: Send + 'static>(
    store: &dyn Store,
    project: &ProjectId,
    deleted: &[NativeId],
    question: Question<T>,
) -> Result<BTreeMap<String, T>, DomainFailure> {
    let project = project.clone();
    let ids = id_set(deleted);
    read(store, move |tx| {
        let mut answers = BTreeMap::new();
        for id in &ids {
            if let Some(object) = tx.get(id)?.filter(|object| object.project.as_ref() == Some(&project))
                && let Some(answer) = question(tx, &object, &ids)?
            {
                answers.insert(object.id, answer);
            }
        }
        Ok(answers)
    })
    .await
}

fn id_set(ids: &[NativeId]) -> BTreeSet<String> {
    ids.iter().map(|id| id.as_str().to_owned()).collect()
}

/// Runs a job that only reads. A job can return only JSON, so the result comes back through a channel.
async fn read<T: Send + 'static>(
    store: &dyn Store,
    job: impl FnOnce(&mut dyn DomainTx) -> Result<T, DomainError> + Send + 'static,
) -> Result<T, DomainFailure> {
    let (sender, receiver) = mpsc::channel();
    let sending = move |tx: &mut dyn DomainTx| {
        // The receiver is gone only if the caller has stopped waiting.
        let _ = sender.send(job(tx)?);
        Ok(Json::Null)
    };
    store.domain(None, None, Box::new(sending)).await?;
    receiver.try_recv().map_err(|error| DomainError::Fault(Box::new(error)).into())
}
