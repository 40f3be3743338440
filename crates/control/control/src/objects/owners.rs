//! Finds the formation that manages an object.

use super::Resources;
use formwork_core_model::{Label, StackId, TypeName};
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;

/// The resource of a formation that an object belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The formation.
    pub formation: StackId,
    /// The resource's logical id there.
    pub logical_id: Label,
}

impl Resources {
    /// The resource that owns an object: one whose deploy created it, imported it, or has yet to delete it. A
    /// retained or released object has no owner.
    ///
    /// # Errors
    /// The store fails.
    pub fn owner_of<'a>(
        &'a self,
        type_name: &'a TypeName,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Option<Owner>, ControlError>> {
        Box::pin(async move {
            let owners = self.pipeline.locator.owners(type_name, &id.into()).await?;
            let first = owners.into_iter().next();
            Ok(first.map(|row| Owner { formation: row.stack, logical_id: row.label }))
        })
    }
}
