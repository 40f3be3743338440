//! A plugin that writes what it is told.

use async_trait::async_trait;
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ListResult, PluginError, PluginType,
    ProgressResult, ReadRequest, ReadResult, ResourcePlugin, StatusRequest, UpdateRequest,
};
use formwork_plugin_fake_cloud::FakeCloudProcess;

/// Logs the properties of what it creates, as it was told them.
pub(crate) struct Talkative(pub(crate) FakeCloudProcess);

#[async_trait]
impl ResourcePlugin for Talkative {
    fn namespace(&self) -> &str {
        self.0.namespace()
    }

    fn types(&self) -> Vec<PluginType> {
        self.0.types()
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        eprintln!("DEBUG create {}", request.properties.expose());
        self.0.create(context, request).await
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        self.0.read(context, request).await
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.0.update(context, request).await
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.0.delete(context, request).await
    }

    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        self.0.status(context, request).await
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        self.0.list(context, request).await
    }
}
