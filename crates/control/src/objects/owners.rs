//! Finds the formation that manages an object.

use super::Resources;
use crate::ControlError;
use formwork_model::{Label, StackId, TypeName};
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
    /// Who owns an object: what a deploy made, adopted, or still has to clean up. What was given up
    /// (retained, released) is nobody's.
    ///
    /// # Errors
    /// Faults of the store.
    pub fn owner_of<'a>(
        &'a self,
        type_name: &'a TypeName,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Option<Owner>, ControlError>> {
        Box::pin(async move {
            let owners = self.deployer.owners(type_name, &id.into()).await?;
            let first = owners.into_iter().next();
            Ok(first.map(|row| Owner { formation: row.stack, logical_id: row.label }))
        })
    }
}
