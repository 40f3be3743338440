//! The interface through which the owner of some object types says what may be deleted.

use crate::{DomainError, DomainFailure, DomainTx, Store, StoredObject};
use async_trait::async_trait;
use formwork_core_model::{ErrorCode, NativeId, ProjectId, TypeName};
use std::collections::BTreeMap;

/// The rules for deleting and pruning the objects of in-process types. No function writes anything.
///
/// History is whatever was written at run time and belongs to an object, such as the messages of a session. No source
/// declares it, so a new object cannot get it back.
#[async_trait]
pub trait DeletionRules: Send + Sync {
    /// Those of the objects that a plan deletes which unfinished work needs. `changing` are the objects that the plan
    /// updates first: their present references do not count.
    async fn in_use(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
        changing: &[NativeId],
    ) -> Result<Vec<InUse>, DomainFailure>;

    /// Those of the objects that a plan deletes which their history keeps, by id. Unlike a reference, history cannot be
    /// removed by another step of the plan.
    async fn kept_by_history(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, KeptByHistory>, DomainFailure>;

    /// The history that is lost with each of the objects that a plan deletes, by id and in words (`2 message(s)`). An
    /// object that the plan deletes by name is no history.
    async fn histories(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, String>, DomainFailure>;

    /// The history that is lost with one object, in words; `None` if there is none, or these rules do not cover it.
    async fn history_of(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        type_name: &TypeName,
        id: &str,
    ) -> Result<Option<String>, DomainFailure>;

    /// The objects that a delete of these cascades to, each with the index of the one that takes it along. Those that
    /// are named themselves are left out.
    async fn cascade(
        &self,
        store: &dyn Store,
        project: &ProjectId,
        deleted: &[(TypeName, NativeId)],
    ) -> Result<Vec<(usize, StoredObject)>, DomainFailure>;

    /// The types whose old objects may be pruned.
    fn prunable_types(&self) -> &'static [PrunableType];

    /// The ids of those of these old objects that nothing needs.
    fn prunable(&self, tx: &mut dyn DomainTx, old: Vec<StoredObject>) -> Result<Vec<String>, DomainError>;
}

/// An object that cannot be deleted until some work has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InUse {
    /// The object.
    pub id: String,
    /// The ids of the first records that need it.
    pub needed_by: Vec<String>,
    /// The same in words, with what to do.
    pub message: String,
}

/// The refusal to delete an object that has history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptByHistory {
    /// The code of the refusal.
    pub code: ErrorCode,
    /// The reason, as a sentence.
    pub reason: String,
    /// The way to delete it with its history, in the imperative and without a full stop.
    pub remedy: String,
}

/// A type whose old objects may be pruned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PrunableType {
    /// The type.
    pub type_name: &'static str,
    /// The name of its count in the audit log.
    pub counted_as: &'static str,
}
