//! The history that deleting an object takes along. No source declares it, so a new object cannot get it back.

use crate::definition::DependentRule;
use crate::{Platform, PlatformCatalog, PlatformError, failure::Failed, rest::content_id};
use formwork_model::{ProjectId, TypeName};
use formwork_store_core::{DomainError, DomainJob, DomainTx, Link, ListQuery, StoredObject};
use serde_json::json;

const HISTORY: [&str; 7] = [
    "message",
    "trigger_firing",
    "webhook_delivery",
    "orchestration_run",
    "eval_run",
    "task",
    "memory_entry",
];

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
            Some(object) => Ok(json!(first_history(tx, &object)?)),
            None => Ok(json!(null)),
        });
        let found = self.store.domain(None, None, job).await.map_err(|failure| Failed::of(failure, None))?;
        Ok(found.as_str().map(str::to_owned))
    }
}

/// The types that take each other along form a short chain, so this goes a few calls deep whatever is stored.
fn first_history(tx: &mut dyn DomainTx, object: &StoredObject) -> Result<Option<String>, DomainError> {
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
                limit: if is_history { 1 } else { usize::MAX },
                offset: 0,
            })?;
            if is_history && page.total > 0 {
                return Ok(Some(format!("{} {}(s)", page.total, kind.name().replace('_', " "))));
            }
            along.extend(page.items);
        }
    }
    for id in entry.kind().owned().iter().filter_map(|name| object.doc["system"][*name].as_str()) {
        along.extend(tx.get(id)?);
    }
    for object in &along {
        if let Some(history) = first_history(tx, object)? {
            return Ok(Some(history));
        }
    }
    Ok(None)
}
