//! Requests to cancel an operation. They are stored, so that any process can make one and the owner can act on it.

use crate::backend::{Stored, Tables};
use crate::{NewObject, ObjectWrite};
use formwork_core_model::OperationId;

/// The object type of the requests.
const TYPE: &str = "cancel_request";

fn id_of(operation: &OperationId) -> String {
    format!("cancel_{operation}")
}

/// [`Store::request_cancel`](crate::Store::request_cancel).
pub(crate) fn request_cancel(tables: &mut dyn Tables, operation: &OperationId, force: bool) -> Stored<()> {
    let is_finished = tables.leases_of(operation)?.is_empty();
    if is_finished || cancel_request(tables, operation)?.is_some_and(|forced| forced || !force) {
        return Ok(());
    }
    let request = NewObject {
        id: id_of(operation),
        type_name: TYPE.to_owned(),
        project: None,
        doc: serde_json::json!({ "force": force }),
        keys: Vec::new(),
        links: Vec::new(),
    };
    let writes = vec![ObjectWrite::Delete { id: id_of(operation) }, ObjectWrite::Insert(request)];
    super::objects::write_all(tables, writes)
}

/// [`Reader::cancel_request`](crate::Reader::cancel_request).
pub(crate) fn cancel_request(tables: &mut dyn Tables, operation: &OperationId) -> Stored<Option<bool>> {
    Ok(tables.object(&id_of(operation))?.map(|request| request.doc["force"] == true))
}

/// Deletes the request of an operation that ends.
pub(super) fn forget(tables: &mut dyn Tables, operation: &OperationId) -> Stored<()> {
    tables.delete_object(&id_of(operation)).map(drop)
}
