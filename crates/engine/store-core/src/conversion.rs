//! The part of a migration that knows the shapes of records.

use crate::StoredObject;
use crate::backend::{StoreResult, Tables};
use formwork_core_model::{InstanceKey, Json, PinnedType, Row, RowId, TypeName};
use std::collections::{BTreeMap, BTreeSet};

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

    /// Prepares the last step, which follows the conversion of all objects.
    fn concealment(&self, key: &InstanceKey, facts: StoredFacts) -> Box<dyn Concealment>;
}

/// The facts that a [`Concealment`] needs from other records than the one at hand.
#[derive(Debug, Default)]
pub struct StoredFacts {
    /// The types that the plans of release 0.1.0 have pinned, each in its latest version.
    pub first_types: BTreeMap<TypeName, PinnedType>,
    /// The rows that another row refers to.
    pub referred: BTreeSet<RowId>,
}

/// A kind of record that describes the past.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PastRecord {
    /// The plan of a finished operation.
    Plan,
    /// A journal entry of a finished operation.
    Journal,
    /// A history entry.
    History,
    /// An event, or the record of an operation.
    Report,
    /// The outcome of a call, which is kept under its idempotency token.
    Outcome,
}

/// Replaces the secrets that earlier releases stored in the clear. It sees all rows first, and then the records of the past, in
/// the order of their kinds.
pub trait Concealment {
    /// Conceals those in a row, and returns whether it has changed. The row keeps its revision, so that saved plans stay current.
    ///
    /// # Errors
    /// The store fails.
    fn conceal_row(&mut self, tables: &mut dyn Tables, row: &mut Row) -> StoreResult<bool>;

    /// Conceals those in a record of the past, and returns whether it has changed.
    fn conceal_record(&mut self, kind: PastRecord, record: &mut Json) -> bool;
}
