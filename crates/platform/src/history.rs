//! The history that deleting an object takes along. No source declares it, so a new object cannot get it back.

use crate::definition::DependentRule;
use crate::{Platform, PlatformCatalog, PlatformError, failure::Failed, rest::content_id};
use formwork_core_model::{NativeId, ProjectId, TypeName};
use formwork_store_core::{DomainError, DomainJob, DomainTx, Link, ListQuery, StoredObject};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

const HISTORY: [&str; 7] = [
    "message",
    "trigger_firing",
    "webhook_delivery",
    "orchestration_run",
    "eval_run",
    "task",
    "memory_entry",
];

/// Says something of an object, given the ids of all that are deleted with it.
type Find = fn(&mut dyn DomainTx, &StoredObject, &BTreeSet<String>) -> Result<Option<String>, DomainError>;

impl Platform {
    /// The history that would be deleted with an object, in words (`2 message(s)`). `None` if there is none, or if the
    /// object is not one of the platform's in this project.
    ///
    /// # Errors
    /// A fault of the store.
    pub async fn history_of(
        &self,
        project: &ProjectId,
        type_name: &TypeName,
        id: &str,
    ) -> Result<Option<String>, PlatformError> {
        let Some(entry) = Self::declarable(type_name) else { return Ok(None) };
        let (project, id) = (project.clone(), id.to_owned());
        let job: DomainJob = Box::new(move |tx| match tx.get(&id)?.filter(|it| entry.owns(it, &project)) {
            Some(object) => Ok(json!(first_history(tx, &object, &BTreeSet::new())?)),
            None => Ok(json!(null)),
        });
        let found = self.store.domain(None, None, job).await.map_err(|failure| Failed::of(failure, None))?;
        Ok(found.as_str().map(str::to_owned))
    }

    /// The history of each of the objects that a plan deletes, by id. What the plan deletes by name is no history.
    ///
    /// # Errors
    /// A fault of the store.
    pub async fn histories(
        &self,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, String>, PlatformError> {
        self.of_each(project, deleted, first_history).await
    }

    /// Why history keeps each of the objects that a plan deletes from being deleted, by id. Unlike a reference, history
    /// cannot be removed by another step of the plan.
    ///
    /// # Errors
    /// A fault of the store.
    pub async fn kept_by_history(
        &self,
        project: &ProjectId,
        deleted: &[NativeId],
    ) -> Result<BTreeMap<String, String>, PlatformError> {
        self.of_each(project, deleted, |tx, object, deleted| {
            let entry = PlatformCatalog::shared().entry(&object.type_name);
            let Some(entry) = entry.filter(|it| ["agent", "actor", "workflow"].contains(&it.name())) else {
                return Ok(None);
            };
            let leaving = deleted.iter().map(String::as_str).collect();
            let refusal = crate::deletion::blocked(tx, entry, object, false, &leaving)?;
            // An ingestion rule also keeps its agent, but the plan may change the rule first.
            let by_history = |refusal: &crate::Refusal| {
                let mut counts = refusal.meta.iter().filter_map(|meta| meta.as_object()).flatten();
                counts.any(|(name, count)| name != "ingestionRuleCount" && *count != 0)
            };
            Ok(refusal.filter(by_history).map(|refusal| refusal.message))
        })
        .await
    }

    async fn of_each(
        &self,
        project: &ProjectId,
        ids: &[NativeId],
        find: Find,
    ) -> Result<BTreeMap<String, String>, PlatformError> {
        let project = project.clone();
        let ids: BTreeSet<String> = ids.iter().map(|id| id.as_str().to_owned()).collect();
        let job: DomainJob = Box::new(move |tx| {
            let mut found = BTreeMap::new();
            for id in &ids {
                if let Some(object) = tx.get(id)?.filter(|it| it.project.as_ref() == Some(&project)) {
                    found.extend(find(tx, &object, &ids)?.map(|words| (id, words)));
                }
            }
            Ok(json!(found))
        });
        let found = self.store.domain(None, None, job).await.map_err(|failure| Failed::of(failure, None))?;
        Ok(BTreeMap::deserialize(found).map_err(|error| DomainError::Fault(Box::new(error)))?)
    }
}

/// The types that take each other along form a short chain, so this goes a few calls deep whatever is stored.
fn first_history(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    declared: &BTreeSet<String>,
) -> Result<Option<String>, DomainError> {
    let catalog = PlatformCatalog::shared();
    let Some(entry) = catalog.entry(&object.type_name) else { return Ok(None) };
    if object.type_name == "file" && tx.get(&content_id(&object.id))?.is_some() {
        return Ok(Some("its uploaded bytes".to_owned()));
    }
    let mut along = Vec::new();
    for dependents in entry.definition().dependents {
        let kind = catalog.entry(dependents.type_name);
        let Some(kind) = kind.filter(|_| matches!(dependents.rule, DependentRule::Cascade)) else { continue };
        let is_history = HISTORY.contains(&kind.name());
        for field in dependents.fields.iter().filter(|_| is_history || kind.is_declarable()) {
            let page = tx.list(&ListQuery {
                type_name: kind.name().to_owned(),
                projects: object.project.iter().cloned().collect(),
                linked: Some(Link { field: (*field).to_owned(), to: object.id.clone() }),
                limit: if kind.is_declarable() { usize::MAX } else { 1 },
                offset: 0,
            })?;
            let count = page.total - page.items.iter().filter(|it| declared.contains(&it.id)).count();
            if is_history && count > 0 {
                return Ok(Some(format!("{count} {}(s)", kind.name().replace('_', " "))));
            }
            along.extend(page.items);
        }
    }
    for id in entry.kind().owned().iter().filter_map(|name| object.doc["system"][*name].as_str()) {
        along.extend(tx.get(id)?);
    }
    for object in &along {
        if let Some(history) = first_history(tx, object, declared)? {
            return Ok(Some(history));
        }
    }
    Ok(None)
}
