//! Finds the formation that manages an object.

use crate::{Control, ControlError};
use formwork_model::{Label, StackId, TypeName};

/// The resource of a formation that an object belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The formation.
    pub formation: StackId,
    /// The resource's logical id there.
    pub logical_id: Label,
}

impl Control {
    /// Who owns an object: what a deploy made, adopted, or still has to clean up. What was given up
    /// (retained, released) is nobody's.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn owner_of(&self, type_name: &TypeName, id: &str) -> Result<Option<Owner>, ControlError> {
        let owners = self.deployer.owners(type_name, &id.into()).await?;
        let first = owners.into_iter().next();
        Ok(first.map(|row| Owner { formation: row.stack, logical_id: row.label }))
    }
}
