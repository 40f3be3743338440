//! The call that identifies the objects of a group: one resource that manages many objects, such as a Terraform module.

use super::{CallError, Hosted};
use formwork_plugin::wire::pb;
use formwork_plugin::{CallContext, IdentifyRequest, ObjectIdentity, PluginError};

impl Hosted {
    /// Asks the process for the objects' identities. Unlike the other optional calls, this one has no default: a plugin
    /// that has groups must implement it.
    pub(super) async fn ask_for_identities(
        &self,
        context: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        let message = pb::IdentifyRequest::from((context, request));
        let answered =
            self.call(context, message, async |mut client, request| client.identify_objects(request).await);
        let (answer, millis) = answered.await.map_err(CallError::into_error)?;
        answer.into_outcome(&self.plugin_name(), millis)
    }
}
