//! Requests to cancel an operation. They are stored, so that any process can make one and the owner can act on it.

use crate::backend::{StoreResult, Tables};
use crate::{ObjectWrite, Record};
use formwork_core_model::OperationId;
use serde::{Deserialize, Serialize};

/// The record of a request.
#[derive(Serialize, Deserialize)]
struct CancelRequest {
    force: bool,
}

impl Record for CancelRequest {
    const TYPE: &'static str = "cancel_request";
    const REMEDY: &'static str = "cancel the operation again";
}

fn id_of(operation: &OperationId) -> String {
    format!("cancel_{operation}")
}

/// Stores a request to cancel an operation, unless it has ended or has a request that is at least as strong.
pub(crate) fn request_cancel(
    tables: &mut dyn Tables,
    operation: &OperationId,
    force: bool,
) -> StoreResult<()> {
    // Only an unfinished operation has leases.
    if tables.leases_of(operation)?.is_empty() {
        return Ok(());
    }
    // A damaged request is replaced.
    let earlier = CancelRequest::decode_found(tables.object(&id_of(operation))?);
    if matches!(earlier, Ok(Some(earlier)) if earlier.doc.force || !force) {
        return Ok(());
    }
    let request = CancelRequest { force }.new_object(&id_of(operation), None);
    let writes = vec![ObjectWrite::Delete { id: id_of(operation) }, ObjectWrite::Insert(request)];
    super::objects::write_all(tables, writes)
}

/// Whether the stored request to cancel an operation is forced; `None` if there is no request.
pub(crate) fn cancel_request(tables: &mut dyn Tables, operation: &OperationId) -> StoreResult<Option<bool>> {
    Ok(CancelRequest::decode_found(tables.object(&id_of(operation))?)?.map(|request| request.doc.force))
}

/// Deletes the request of an operation that ends.
pub(super) fn forget(tables: &mut dyn Tables, operation: &OperationId) -> StoreResult<()> {
    tables.delete_object(&id_of(operation))
}
