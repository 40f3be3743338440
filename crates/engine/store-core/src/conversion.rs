//! The part of a migration that knows the shapes of records.

use crate::StoredObject;
use crate::backend::{StoreResult, Tables};
use formwork_core_model::{InstanceKey, Row};

/// Gives the records of earlier releases their present shapes, within the transaction of a migration. It sees each
/// record once.
pub trait Conversion {
    /// The types of the objects that it wants to see.
    fn object_types(&self) -> Vec<&'static str>;

    /// Converts an object, and the records that belong to it.
    ///
    /// # Errors
    /// The store fails.
    fn convert_object(
        &self,
        tables: &mut dyn Tables,
        key: &InstanceKey,
        object: StoredObject,
    ) -> StoreResult<()>;

    /// Converts a row, and returns whether it has changed. The row keeps its revision, so that saved plans stay current.
    fn convert_row(&self, key: &InstanceKey, row: &mut Row) -> bool;
}
