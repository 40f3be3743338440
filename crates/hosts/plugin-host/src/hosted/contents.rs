//! The calls to a plugin's process about contents: the objects that are deleted along with a container. Both are
//! optional.

use super::{CallError, Hosted};
use crate::launch::Client;
use formwork_plugin::wire::pb;
use formwork_plugin::{
    CallContext, Contents, ContentsRequest, DeleteReplacedRequest, Operation, PluginError, ProgressResult,
};
use tonic::{Code, Response};

impl Hosted {
    /// Lists the contents of objects that a plan deletes; none if the process does not implement the call.
    pub(super) async fn ask_for_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let message = pb::ContentsRequest::from((context, request));
        let send = async |mut client: Client, request| match client.list_contents(request).await {
            Err(status) if status.code() == Code::Unimplemented => {
                Ok(Response::new(pb::ContentsResponse::from(Ok(Vec::<Contents>::new()))))
            }
            answered => answered,
        };
        let (answer, millis) = self.call(context, message, send).await.map_err(CallError::into_error)?;
        answer.into_outcome(&self.plugin_name(), millis)
    }

    /// Deletes the old object of a replacement. Falls back to an ordinary delete if the process does not implement the
    /// call.
    pub(super) async fn send_delete_replaced(
        &self,
        context: &CallContext,
        request: DeleteReplacedRequest,
    ) -> Result<ProgressResult, PluginError> {
        let delete = request.delete.clone();
        let message = pb::DeleteReplacedRequest::from((context, request));
        let send = async |mut client: Client, request| match client.delete_replaced(request).await {
            Err(status) if status.code() == Code::Unimplemented => Ok(Response::new(None)),
            answered => answered.map(|response| response.map(Some)),
        };
        match self.call(context, message, send).await {
            Ok((Some(answer), millis)) => answer.into_outcome(&self.plugin_name(), millis),
            Ok((None, _)) => formwork_plugin::ResourcePlugin::delete(self, context, delete).await,
            Err(error) => error.into_progress(Operation::Delete),
        }
    }
}
