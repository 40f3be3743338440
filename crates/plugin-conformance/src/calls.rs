//! Calls a plugin as Formwork's engine does: with a context, and one deadline for a call and all its polls.

use formwork_model::{ClientToken, Json, NativeId, Secret, Timestamp, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ListResult, OperationStatus, PluginError,
    ProgressResult, ReadRequest, ReadResult, ResourcePlugin, StatusRequest, UpdateRequest,
};
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// Direct calls to a plugin, outside any deployment, about the objects of one type at one target.
#[derive(Clone, Copy)]
pub struct Calls<'a> {
    /// The plugin to call.
    pub plugin: &'a dyn ResourcePlugin,
    /// The type.
    pub type_name: &'a TypeName,
    /// Credentials and endpoint.
    pub target_config: &'a Json,
    /// How long one call may take, all its polls together.
    pub patience: Duration,
    /// The pause between polls.
    pub poll_every: Duration,
}

/// How a call ended.
#[derive(Clone, Debug)]
pub struct Ended {
    /// Its last answer.
    pub result: ProgressResult,
    /// Whether its polling ended properly; `None` if it was never in progress.
    pub progress: Option<Result<(), String>>,
}

impl Ended {
    /// The result of a call that succeeded.
    ///
    /// # Errors
    /// A message, if the call failed or did not end.
    pub fn succeeded(self) -> Result<ProgressResult, String> {
        if let Some(Err(wrong)) = self.progress {
            return Err(wrong);
        }
        match (self.result.operation_status, self.result.error_code) {
            (OperationStatus::Success, _) => Ok(self.result),
            (_, Some(code)) => Err(format!("{code}: {}", self.result.status_message.unwrap_or_default())),
            (_, None) => Err("it fails without a code".to_owned()),
        }
    }
}

impl Calls<'_> {
    /// The deadline of a call that begins at this moment.
    fn until(&self) -> Instant {
        Instant::now() + self.patience
    }

    /// The context of a call that belongs to no operation. `token` is its idempotency token.
    fn context(&self, token: Option<ClientToken>) -> CallContext {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let deadline = now.saturating_add(self.patience);
        let deadline = Timestamp(i64::try_from(deadline.as_millis()).unwrap_or(i64::MAX));
        CallContext { token, ..CallContext::observing("conformance".into(), "conformance".into(), deadline) }
    }

    fn target(&self) -> Secret<Json> {
        Secret::new(self.target_config.clone())
    }

    /// Creates an object, and polls until the call ends. `token` is an idempotency token.
    ///
    /// # Errors
    /// A message, if the plugin did not answer in time or returned a [`PluginError`].
    pub async fn create(&self, properties: &Json, token: Option<ClientToken>) -> Result<Ended, String> {
        let request = CreateRequest {
            resource_type: self.type_name.clone(),
            properties: Secret::new(properties.clone()),
            target_config: self.target(),
            secret_paths: Vec::new(),
        };
        let until = self.until();
        let context = self.context(token);
        let first = self.in_time(until, self.plugin.create(&context, request)).await?;
        self.follow(until, &context, first, None).await
    }

    /// Changes an object.
    ///
    /// # Errors
    /// See [`create`](Self::create).
    pub async fn update(&self, native_id: &NativeId, prior: &Json, desired: &Json) -> Result<Ended, String> {
        let request = UpdateRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            prior_properties: prior.clone(),
            desired_properties: Secret::new(desired.clone()),
            patch_document: Secret::new(patch(prior, desired)),
            target_config: self.target(),
            secret_paths: Vec::new(),
            kept_paths: Vec::new(),
        };
        let until = self.until();
        let context = self.context(None);
        let first = self.in_time(until, self.plugin.update(&context, request)).await?;
        self.follow(until, &context, first, Some(native_id)).await
    }

    /// Deletes an object.
    ///
    /// # Errors
    /// See [`create`](Self::create).
    pub async fn delete(&self, native_id: &NativeId) -> Result<Ended, String> {
        let request = DeleteRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.target(),
        };
        let until = self.until();
        let context = self.context(None);
        let first = self.in_time(until, self.plugin.delete(&context, request)).await?;
        self.follow(until, &context, first, Some(native_id)).await
    }

    /// Reads an object. If `redacted`, the plugin is asked to leave out sensitive properties.
    ///
    /// # Errors
    /// See [`create`](Self::create).
    pub async fn read(&self, native_id: &NativeId, redacted: bool) -> Result<ReadResult, String> {
        let request = ReadRequest {
            resource_type: self.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.target(),
            redact_sensitive: redacted,
            prior_properties: None,
        };
        self.in_time(self.until(), self.plugin.read(&self.context(None), request)).await
    }

    /// A page of a list.
    ///
    /// # Errors
    /// See [`create`](Self::create); also if the list is refused.
    pub async fn list(
        &self,
        page_token: Option<String>,
        page_size: u32,
        list_parameters: &BTreeMap<String, Json>,
    ) -> Result<ListResult, String> {
        let request = ListRequest {
            resource_type: self.type_name.clone(),
            target_config: self.target(),
            page_token,
            page_size,
            list_parameters: list_parameters.clone(),
        };
        let page = self.in_time(self.until(), self.plugin.list(&self.context(None), request)).await?;
        match page.error_code {
            None => Ok(page),
            Some(code) => Err(format!("it returns `{code}`: {}", page.status_message.unwrap_or_default())),
        }
    }

    /// Awaits a call until the deadline, and turns a timeout or a [`PluginError`] into a message.
    async fn in_time<T>(
        &self,
        until: Instant,
        call: impl Future<Output = Result<T, PluginError>>,
    ) -> Result<T, String> {
        match tokio::time::timeout_at(until, call).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) => Err(format!("it failed outside the protocol: {error}")),
            Err(_) => Err(format!("it did not respond within {:?}", self.patience)),
        }
    }

    /// Polls a call's status until the call ends or the deadline passes. `first` is the call's own result.
    async fn follow(
        &self,
        until: Instant,
        context: &CallContext,
        first: ProgressResult,
        native_id: Option<&NativeId>,
    ) -> Result<Ended, String> {
        let mut result = first;
        let mut progress = None;
        while matches!(result.operation_status, OperationStatus::InProgress | OperationStatus::Pending) {
            let Some(request_id) = result.request_id.clone().filter(|id| !id.is_empty()) else {
                progress = Some(Err("it is in progress without a request id".to_owned()));
                break;
            };
            tokio::time::sleep_until(until.min(Instant::now() + self.poll_every)).await;
            if Instant::now() >= until {
                progress = Some(Err(format!("it is still in progress after {:?}", self.patience)));
                break;
            }
            let request = StatusRequest {
                resource_type: self.type_name.clone(),
                request_id,
                native_id: native_id.cloned().or_else(|| result.native_id.clone()),
                target_config: self.target(),
            };
            // Only the original call carries the token.
            let context = CallContext { token: None, ..context.clone() };
            // A poll need not repeat the native id, so the last known one is carried over.
            let known = result.native_id.take();
            result = match self.in_time(until, self.plugin.status(&context, request)).await {
                Ok(answer) => ProgressResult { native_id: answer.native_id.clone().or(known), ..answer },
                Err(_) if Instant::now() >= until => {
                    progress = Some(Err(format!("it is still in progress after {:?}", self.patience)));
                    result.native_id = known;
                    break;
                }
                Err(instead) => return Err(instead),
            };
            progress = Some(Ok(()));
        }
        Ok(Ended { result, progress })
    }
}

/// The change between two flat objects, as RFC 6902.
fn patch(prior: &Json, desired: &Json) -> Json {
    let (Some(before), Some(after)) = (prior.as_object(), desired.as_object()) else {
        return Json::Array(Vec::new());
    };
    let pointer = |name: &str| format!("/{}", name.replace('~', "~0").replace('/', "~1"));
    let removed = before
        .keys()
        .filter(|name| !after.contains_key(*name))
        .map(|name| serde_json::json!({ "op": "remove", "path": pointer(name) }));
    let set = after.iter().filter(|(name, value)| before.get(*name) != Some(*value)).map(|(name, value)| {
        let op = if before.contains_key(name) { "replace" } else { "add" };
        serde_json::json!({ "op": op, "path": pointer(name), "value": value })
    });
    removed.chain(set).collect()
}
