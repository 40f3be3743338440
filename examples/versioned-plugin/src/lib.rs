//! A plugin whose provider's API has versions, with one type: `QUEUES::Broker::Queue`.

mod api;
mod broker;
#[cfg(test)]
mod tests;

pub use api::{Api, SUPPORTED};

use async_trait::async_trait;
use broker::{Broker, Refusal};
use formwork_model::{Json, LookupRule, NativeId, Path, TypeCapabilities};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, LabelConfig, ListRequest, ListResult, Operation, PluginError,
    PluginType, ProgressResult, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest,
};

/// The type's name, which is the same in all versions.
pub const QUEUE: &str = "QUEUES::Broker::Queue";

/// How many ids are in a page if nobody says.
const USUAL_PAGE: usize = 100;

/// The plugin. One process serves targets of all versions.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueuesPlugin;

#[async_trait]
impl ResourcePlugin for QueuesPlugin {
    fn namespace(&self) -> &'static str {
        "QUEUES"
    }

    fn types(&self) -> Vec<PluginType> {
        let lookup = LookupRule::ByNativeId(Path::of(["name"]));
        let capabilities = TypeCapabilities { lookup, ..TypeCapabilities::of_plugin() };
        vec![PluginType { name: QUEUE.into(), capabilities }]
    }

    fn label_config(&self) -> LabelConfig {
        LabelConfig { default_query: "$.name".to_owned(), ..LabelConfig::default() }
    }

    async fn create(&self, _: &CallContext, request: CreateRequest) -> Result<ProgressResult, PluginError> {
        let broker = Broker::from_target(&request.resource_type, request.target_config.expose());
        let queue = request.properties.expose();
        Ok(progress(Operation::Create, broker.and_then(|broker| broker.put(queue, None)), queue))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let ReadRequest { resource_type, native_id, target_config, .. } = request;
        Ok(
            match Broker::from_target(&resource_type, target_config.expose())
                .and_then(|broker| broker.read(&native_id))
            {
                Ok(Some(queue)) => ReadResult::present(resource_type, native_id, queue),
                Ok(None) => ReadResult::absent(resource_type, native_id),
                Err(Refusal(code, message)) => ReadResult::failure(resource_type, native_id, code, message),
            },
        )
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let broker = Broker::from_target(&request.resource_type, request.target_config.expose());
        let queue = request.desired_properties.expose();
        Ok(progress(
            Operation::Update,
            broker.and_then(|broker| broker.put(queue, Some(&request.native_id))),
            queue,
        ))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        let DeleteRequest { resource_type, native_id, target_config } = request;
        Ok(
            match Broker::from_target(&resource_type, target_config.expose())
                .and_then(|broker| broker.delete(&native_id))
            {
                Ok(()) => ProgressResult::deleted(native_id),
                Err(Refusal(code, message)) => ProgressResult::failure(Operation::Delete, code, message),
            },
        )
    }

    async fn list(&self, _: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let ListRequest { resource_type, target_config, page_token, page_size, .. } = request;
        let mut ids = match Broker::from_target(&resource_type, target_config.expose())
            .and_then(|broker| broker.ids())
        {
            Ok(ids) => ids,
            Err(Refusal(code, message)) => return Ok(ListResult::failure(code, message)),
        };
        ids.retain(|id| page_token.as_deref().is_none_or(|last| id.as_str() > last));
        let size = if page_size == 0 { USUAL_PAGE } else { page_size as usize };
        let next_page_token = (ids.len() > size).then(|| ids[size - 1].to_string());
        ids.truncate(size);
        Ok(ListResult::page(ids, next_page_token))
    }
}

fn progress(operation: Operation, outcome: Result<NativeId, Refusal>, queue: &Json) -> ProgressResult {
    match outcome {
        Ok(id) => ProgressResult::success(operation, id, queue.clone()),
        Err(Refusal(code, message)) => ProgressResult::failure(operation, code, message),
    }
}
