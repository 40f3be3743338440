//! Decrypts all that a row stores, for an export.

use crate::shared::Shared;
use formwork_core_model::{Failure, Row, SecretSlots};
use formwork_plugin::Private;

/// The plaintexts of a row.
#[derive(Debug, Default)]
pub struct OpenedRow {
    /// The secrets that were sent.
    pub secrets: SecretSlots,
    /// The private bytes of its current object, followed by those of its deposed ones.
    pub private: Vec<Option<Private>>,
}

/// Decrypts a row's secrets, and the private bytes of each of its objects.
pub(crate) async fn open(shared: &Shared, row: &Row) -> Result<OpenedRow, Failure> {
    let secrets = shared.row_slots(&row.id, |_| true).await?;
    let mut private = Vec::new();
    for object in row.current.iter().chain(&row.deposed) {
        private.push(shared.stored_private(&row.id, &object.type_name, &object.native_id).await?);
    }
    Ok(OpenedRow { secrets, private })
}
