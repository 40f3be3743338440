//! The calls to a plugin's process that carry private bytes, the opaque data that a plugin stores with an object.
//!
//! Also prepares a process for any call, by telling it where to keep receipts: its records of calls, from which it
//! recovers their outcomes after a crash.

use super::Hosted;
use crate::launch::chain;
use crate::process::Running;
use formwork_plugin::wire::pb;
pub(super) use formwork_plugin::wire::pb::private_apply_request::Call;
use formwork_plugin::{
    CallContext, Operation, PluginError, Private, ProgressResult, ReadRequest, ReadResult, WithPrivate,
};
use std::sync::Arc;

impl Hosted {
    /// Returns the running process, with its receipts directory attached, or the reason why it is
    /// unavailable.
    pub(super) async fn ready(&self) -> Result<Arc<Running>, String> {
        let running = self.supervisor.running().await.map_err(|error| chain(&error))?;
        let Some(place) = self.receipts() else { return Ok(running) };
        let attach = async || {
            let receipts =
                place.open().map_err(|error| format!("cannot use its directory for receipts: {error}"))?;
            let answer = running.client().attach_receipts(pb::AttachReceiptsRequest::from(receipts)).await;
            let error = answer.map_err(|status| chain(&status))?.into_inner().error;
            error.map_or(Ok(()), |error| Err(crate::escape::shown(&error, 500)))
        };
        // Each process is told once. After a failure, the next call tries again.
        running.attached.get_or_try_init(attach).await?;
        running.handle.spare();
        Ok(running)
    }

    /// Sends a create, update, delete or status poll with the object's private bytes, and returns the new ones too.
    pub(super) async fn apply(
        &self,
        context: &CallContext,
        call: Call,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        // A mutation that is too large to send becomes a failed result of its operation. A poll can only return an
        // error.
        let operation = match call {
            Call::Create(_) => Some(Operation::Create),
            Call::Update(_) => Some(Operation::Update),
            Call::Delete(_) => Some(Operation::Delete),
            Call::Status(_) => None,
        };
        let message =
            pb::PrivateApplyRequest { call: Some(call), private: private.map(|data| data.expose().to_vec()) };
        let answered =
            self.call(context, message, async |mut client, request| client.apply_with_private(request).await);
        match (answered.await, operation) {
            (Ok((answer, millis)), _) => answer.into_outcome(&self.plugin_name(), millis),
            (Err(error), Some(operation)) => error.into_progress(operation).map(WithPrivate::from),
            (Err(error), None) => Err(error.into()),
        }
    }

    /// Reads an object, passing its private bytes, and returns the new ones too.
    pub(super) async fn read_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ReadResult>, PluginError> {
        let read = Some((context, request).into());
        let private = private.map(|data| data.expose().to_vec());
        let message = pb::PrivateReadRequest { read, private };
        let answered =
            self.call(context, message, async |mut client, request| client.read_with_private(request).await);
        let (answer, millis) = answered.await?;
        answer.into_outcome(&self.plugin_name(), millis)
    }
}
