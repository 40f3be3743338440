//! Finds out whether an object that a rollback would delete contains those of others.

use super::{OwnerSearch, RowObject};
use crate::reads::contents::contents;
use formwork_core_model::{ErrorCode, Failure, Row};
use formwork_plugin::{Fate, ManagedObject};

impl OwnerSearch {
    /// Fails with `unmanaged-contents` if a row's object contains others. The operation's own objects in it were undone
    /// before.
    pub(crate) async fn check_empty(&self, row: &Row) -> Result<(), Failure> {
        let Some(object) = &row.current else { return Ok(()) };
        let project = &self.plan.project;
        let target = self.target_of(RowObject { row, object }, project).await;
        let target = target.map_err(|error| Failure::new(ErrorCode::InternalError, error.to_string()))?;
        let Some((target, plugin)) = target.zip(self.shared.registry.plugin(&object.type_name)) else {
            return Ok(());
        };
        let deleted =
            ManagedObject::new(object.type_name.clone(), Some(object.native_id.clone()), Fate::Deleted);
        let all = contents(&self.observer, &*plugin, &target.into(), vec![deleted]).await?;
        let Some(first) = all.iter().find_map(|contents| contents.unmanaged.first()) else { return Ok(()) };
        let message = format!("kept, because it contains unmanaged objects, such as {first}.");
        Err(Failure { code: ErrorCode::UnmanagedContents.as_str().to_owned(), message, meta: None })
    }
}
