//! Passes the stored requests to cancel an operation on to it. Any process on the store can make them.

use crate::OperationHandle;
use formwork_engine_core::Input;
use formwork_store_core::Reader;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// How often a running operation looks for a request.
const POLL: Duration = Duration::from_millis(500);

/// Sends an operation each new request, until it is dropped.
pub(crate) async fn relay(reader: Arc<dyn Reader>, handle: OperationHandle) -> Infallible {
    let mut sent = None;
    loop {
        tokio::time::sleep(POLL).await;
        // The driver reports a store that fails, and the next round reads again.
        if let Ok(Some(force)) = reader.cancel_request(handle.id()).await
            && sent != Some(force)
        {
            handle.send(Input::Cancel { force }).await;
            sent = Some(force);
        }
    }
}
