//! Loads the rows and records that the stages of one planning share only once.
//!
//! They are a value of the task, so that every stage and guard finds them. Nothing outlives the planning, and the engine
//! still compares the rows of a plan with the store when it begins.

use super::Services;
use formwork_core_model::{ProjectId, Row, RowId, StackId, target_stack};
use formwork_store_core::{Reader, Record, StoreError, StoredRecord};
use parking_lot::Mutex;
use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;

type Loaded = Mutex<HashMap<(TypeId, String), Arc<dyn Any + Send + Sync>>>;

tokio::task_local! {
    static LOADED: Arc<Loaded>;
}

/// Runs work that changes no row, and keeps its loads until it ends. It sees nothing that was loaded before.
pub fn afresh<F: Future>(work: F) -> impl Future<Output = F::Output> {
    LOADED.scope(Arc::default(), Box::pin(work))
}

/// Like [`afresh`], but shares the loads of the work around it, if that keeps any.
pub fn sharing<F: Future>(work: F) -> impl Future<Output = F::Output> {
    LOADED.scope(LOADED.try_with(Arc::clone).unwrap_or_default(), Box::pin(work))
}

/// The value of this type that was loaded under a key, or else the result of `load`.
pub async fn once<T: Any + Send + Sync, E>(
    key: &str,
    load: impl Future<Output = Result<T, E>>,
) -> Result<Arc<T>, E> {
    if let Some(value) = kept(key) {
        return Ok(value);
    }
    let value = Arc::new(load.await?);
    _ = LOADED.try_with(|loaded| loaded.lock().insert((TypeId::of::<T>(), key.to_owned()), value.clone()));
    Ok(value)
}

/// The record with this id, loaded once.
pub async fn record<R: Record>(reader: &dyn Reader, id: &str) -> Result<Option<StoredRecord<R>>, StoreError> {
    Ok(R::decode_found(Arc::unwrap_or_clone(once(id, reader.object(id)).await?))?)
}

fn kept<T: Any + Send + Sync>(key: &str) -> Option<Arc<T>> {
    let found = LOADED.try_with(|loaded| loaded.lock().get(&(TypeId::of::<T>(), key.to_owned())).cloned());
    found.ok()??.downcast().ok()
}

/// The rows of a stack, indexed.
pub struct StackRows {
    pub rows: Vec<Row>,
    positions: HashMap<RowId, usize>,
    /// The positions of the rows that refer to each row.
    referrers: HashMap<RowId, Vec<usize>>,
}

impl StackRows {
    fn new(rows: Vec<Row>) -> Self {
        let mut referrers: HashMap<RowId, Vec<usize>> = HashMap::new();
        for (position, row) in rows.iter().enumerate() {
            for referred in &row.references {
                referrers.entry(referred.clone()).or_default().push(position);
            }
        }
        Self { positions: rows.iter().map(|row| row.id.clone()).zip(0..).collect(), referrers, rows }
    }
}

impl Services {
    /// The rows of a stack, loaded once.
    pub async fn shared_rows(&self, stack: &StackId) -> Result<Arc<StackRows>, StoreError> {
        once(stack.as_str(), async { self.reader.rows(stack).await.map(StackRows::new) }).await
    }

    /// The rows of a project's targets, loaded once.
    pub async fn targets(&self, project: &ProjectId) -> Result<Arc<StackRows>, StoreError> {
        self.shared_rows(&target_stack(project)).await
    }

    /// A copy of a stack's [shared rows](Self::shared_rows) if they are loaded. Otherwise the rows are read and not kept,
    /// which would double their memory.
    pub async fn rows(&self, stack: &StackId) -> Result<Vec<Row>, StoreError> {
        match kept::<StackRows>(stack.as_str()) {
            Some(shared) => Ok(shared.rows.clone()),
            None => self.reader.rows(stack).await,
        }
    }

    /// One row, which is read unless it is among the shared ones.
    pub async fn row(&self, id: &RowId) -> Result<Option<Row>, StoreError> {
        let found = LOADED.try_with(|loaded| {
            let loaded = loaded.lock();
            let mut stacks = loaded.values().filter_map(|value| value.downcast_ref::<StackRows>());
            stacks.find_map(|stack| Some(stack.rows[*stack.positions.get(id)?].clone()))
        });
        match found {
            Ok(Some(row)) => Ok(Some(row)),
            _ => self.reader.row(id).await,
        }
    }

    /// The rows of any stack that refer to a row.
    pub async fn referrers(&self, source: &Row) -> Result<Vec<Row>, StoreError> {
        let near = self.shared_rows(&source.stack).await?;
        let positions = near.referrers.get(&source.id).into_iter().flatten();
        let mut found: Vec<Row> = positions.map(|position| near.rows[*position].clone()).collect();
        let inbound = once(source.stack.as_str(), self.reader.inbound(&source.stack)).await?;
        for (referrer, referred) in inbound.iter() {
            if *referred == source.id {
                found.extend(self.row(referrer).await?);
            }
        }
        Ok(found)
    }
}
