//! Calls a plugin with the type, target and timeouts of one conformance [`Case`].

use super::Case;
use crate::calls::{Calls, Ended};
use formwork_model::{ClientToken, Json, NativeId, TypeName};
use formwork_plugin::{ListResult, ReadResult, ResourcePlugin};
use std::time::Duration;

/// A plugin and the case that it is tested with. A write is polled until it ends; errors are messages for the report.
pub(super) struct Caller<'a> {
    plugin: &'a dyn ResourcePlugin,
    case: &'a Case,
}

impl<'a> Caller<'a> {
    pub(super) fn new(plugin: &'a dyn ResourcePlugin, case: &'a Case) -> Self {
        Self { plugin, case }
    }

    fn calls(&self) -> Calls<'_> {
        Calls {
            plugin: self.plugin,
            type_name: &self.case.type_name,
            target_config: &self.case.target_config,
            patience: self.case.patience,
            poll_every: self.case.poll_every,
        }
    }

    pub(super) async fn create(
        &self,
        properties: &Json,
        token: Option<ClientToken>,
    ) -> Result<Ended, String> {
        self.calls().create(properties, token).await
    }

    /// Creates an object with the case's properties, but as another type or at another target.
    pub(super) async fn create_at(
        &self,
        type_name: &TypeName,
        target_config: &Json,
    ) -> Result<Ended, String> {
        Calls { type_name, target_config, ..self.calls() }.create(&self.case.create, None).await
    }

    pub(super) async fn update(
        &self,
        native_id: &NativeId,
        prior: &Json,
        desired: &Json,
    ) -> Result<Ended, String> {
        self.calls().update(native_id, prior, desired).await
    }

    pub(super) async fn delete(&self, native_id: &NativeId) -> Result<Ended, String> {
        self.calls().delete(native_id).await
    }

    /// Reads an object, including its sensitive properties.
    pub(super) async fn read(&self, native_id: &NativeId) -> Result<ReadResult, String> {
        self.calls().read(native_id, false).await
    }

    /// Reads an object without its sensitive properties.
    pub(super) async fn read_redacted(&self, native_id: &NativeId) -> Result<ReadResult, String> {
        self.calls().read(native_id, true).await
    }

    /// Reads an object as another type.
    pub(super) async fn read_as(
        &self,
        type_name: &TypeName,
        native_id: &NativeId,
    ) -> Result<ReadResult, String> {
        Calls { type_name, ..self.calls() }.read(native_id, false).await
    }

    pub(super) async fn list(
        &self,
        page_token: Option<String>,
        page_size: u32,
    ) -> Result<ListResult, String> {
        self.calls().list(page_token, page_size, &self.case.list_parameters).await
    }

    /// Starts an update and cancels it almost at once, by dropping its future.
    pub(super) async fn give_up_an_update(&self, native_id: &NativeId, prior: &Json, desired: &Json) {
        let update = self.update(native_id, prior, desired);
        let _ = tokio::time::timeout(Duration::from_micros(200), update).await;
    }
}
