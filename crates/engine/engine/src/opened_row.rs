//! Decrypts all that a row stores, for an export.

use crate::private;
use crate::slots::{RowSlotsError, open_row_slots};
use formwork_core_model::{InstanceKey, Row, SecretSlots};
use formwork_plugin::Private;
use formwork_store_core::Store;

/// The plaintexts of a row.
#[derive(Debug, Default)]
pub struct OpenedRow {
    /// The secrets that were sent.
    pub secrets: SecretSlots,
    /// The private bytes of its current object, followed by those of its deposed ones.
    pub private: Vec<Option<Private>>,
}

/// Decrypts a row's secrets, and the private bytes of each of its objects.
pub(crate) async fn open(
    store: &dyn Store,
    key: &InstanceKey,
    row: &Row,
) -> Result<OpenedRow, RowSlotsError> {
    let secrets = open_row_slots(store, key, &row.id, |_| true).await?;
    let mut opened = OpenedRow { secrets, private: Vec::new() };
    for object in row.current.iter().chain(&row.deposed) {
        opened
            .private
            .push(private::stored(store, key, &row.id, &object.type_name, &object.native_id).await?);
    }
    Ok(opened)
}
