//! Asks a plugin for the identities of the objects that some resources have, to find resources that share an object.

use crate::calls::answer::response_or_failure;
use crate::calls::bounded;
use crate::reads::observe::Observer;
use crate::secrets::redact::OperationRedactor;
use formwork_core_model::{ErrorCode, Failure, SecretSlots};
use formwork_plugin::{IdentifyRequest, ObjectIdentity, ResourcePlugin, ResourceProperties};

/// How long a plugin may take for one request, in milliseconds.
const TIMEOUT_MILLIS: u64 = 60_000;
/// The size, in bytes, above which a request is split. The response must fit into a message too.
const REQUEST_BYTES: usize = 2 * 1024 * 1024;

/// Asks a plugin for the identities of the objects of `resources`, in several requests if they are large. The
/// plugin gets no target and calls no provider, so the rate limit does not apply.
pub(crate) async fn identities(
    observer: &Observer,
    plugin: &dyn ResourcePlugin,
    resources: Vec<ResourceProperties>,
) -> Result<Vec<ObjectIdentity>, Failure> {
    let redactor = OperationRedactor::new(&SecretSlots::new());
    let mut all = Vec::new();
    let mut first = 0;
    for batch in batches(resources, REQUEST_BYTES) {
        let count = batch.len();
        let context = observer.context(TIMEOUT_MILLIS);
        let call = plugin.identify_objects(&context, IdentifyRequest::new(batch));
        let response = bounded(plugin.namespace(), TIMEOUT_MILLIS, call).await;
        for mut identity in response_or_failure(response, &redactor)? {
            if identity.resource >= count {
                let message = "the plugin's response is about a resource that was not in the request";
                return Err(Failure::new(ErrorCode::PluginUnavailable, message));
            }
            // Turn the index within the batch into one within `resources`.
            identity.resource += first;
            all.push(identity);
        }
        first += count;
    }
    Ok(all)
}

/// Splits resources into lists of at most `limit` bytes. A larger resource gets a list of its own.
fn batches(resources: Vec<ResourceProperties>, limit: usize) -> Vec<Vec<ResourceProperties>> {
    let mut batches: Vec<Vec<ResourceProperties>> = Vec::new();
    let mut batch_size = 0;
    for resource in resources {
        let size = resource.resource_type.as_str().len() + resource.properties.to_string().len();
        batch_size += size;
        match batches.last_mut() {
            Some(batch) if batch_size <= limit => batch.push(resource),
            _ => {
                batches.push(vec![resource]);
                batch_size = size;
            }
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_split_by_size_and_keep_their_order() {
        let resources =
            [30, 5, 5, 5].map(|length| ResourceProperties::new("T".into(), "x".repeat(length).into()));
        let split = batches(resources.to_vec(), 16);
        assert_eq!(split.iter().map(Vec::len).collect::<Vec<_>>(), [1, 2, 1]);
        assert_eq!(split.concat(), resources);
    }
}
