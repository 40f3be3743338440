//! The plugin: it records calls, applies each write once per client token, and follows its script.

use crate::cloud::{Cloud, REFUSAL};
use async_trait::async_trait;
use formwork_model::{Failure, Json, NativeId, Path, Secret};
use formwork_plugin::{
    CallContext, Contents, ContentsRequest, CreateRequest, DeleteRequest, LabelConfig, ListRequest,
    ListResult, MatchFilter, Operation, OperationErrorCode, PluginError, ProgressResult, PropertyProblem,
    RateLimitConfig, ReadRequest, ReadResult, ResourcePlugin, Review, ReviewRequest, Scope, ScopeRequest,
    StatusRequest, UpdateRequest, ValidateRequest,
};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::Notify;

/// The scripted behaviour of a call.
#[derive(Clone, Debug)]
pub enum How {
    /// It succeeds after this delay.
    Slow(Duration),
    /// It never answers, and does nothing.
    Hang,
    /// It takes effect but never answers.
    DoneAndHang,
    /// It panics with this message.
    Panic(String),
    /// It fails with this code and message.
    Refuse(OperationErrorCode, String),
    /// It waits until the gate is opened.
    Gate,
    /// It returns these properties.
    Answer(Json),
    /// It stays in progress for this many polls.
    Polls(u32),
    /// It succeeds at its first poll, which returns no properties.
    PolledWithoutProperties,
    /// It takes effect, and its first poll reports that the object did not become ready.
    NotReady,
    /// The plugin dies after the effect.
    Lost,
}

/// A call that was received.
#[derive(Clone, Debug)]
pub struct Received {
    /// Its operation.
    pub operation: Operation,
    /// The resource's label; empty if it has none.
    pub label: String,
    /// Its client token.
    pub token: Option<String>,
    /// The properties of a create or an update.
    pub properties: Json,
    /// The patch of an update.
    pub patch: Json,
    /// The target's configuration.
    pub target: Json,
}

#[derive(Default)]
struct State {
    tokens: BTreeMap<String, ProgressResult>,
    unfinished: BTreeMap<String, (u32, ProgressResult)>,
    script: BTreeMap<(String, String), VecDeque<How>>,
    received: Vec<Received>,
    created: u64,
    under_way: usize,
    most_under_way: usize,
}

/// A plugin whose calls succeed at once unless a script says otherwise.
pub struct ScriptedPlugin {
    namespace: &'static str,
    /// Locked after `state` where both are needed.
    cloud: Mutex<Cloud>,
    state: Mutex<State>,
    gate: Notify,
}

impl ScriptedPlugin {
    /// Creates a plugin that serves any type of a namespace.
    pub fn new(namespace: &'static str, cloud: Cloud) -> Arc<Self> {
        Arc::new(Self { namespace, cloud: Mutex::new(cloud), state: Mutex::default(), gate: Notify::new() })
    }

    /// Locks its objects and settings.
    pub fn cloud(&self) -> MutexGuard<'_, Cloud> {
        self.cloud.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Scripts the next unscripted call of an operation on a label.
    pub fn next(&self, operation: Operation, label: &str, how: How) {
        let key = (format!("{operation:?}"), label.to_owned());
        self.state().script.entry(key).or_default().push_back(how);
    }

    /// Lets the calls go on that wait at [`How::Gate`].
    pub fn open_gate(&self) {
        self.gate.notify_waiters();
    }

    /// A copy of its objects.
    pub fn objects(&self) -> BTreeMap<NativeId, Json> {
        self.cloud().objects.clone()
    }

    /// The sorted `name` properties of its objects.
    pub fn names(&self) -> Vec<String> {
        let mut names: Vec<String> = self
            .cloud()
            .objects
            .values()
            .map(|object| object["name"].as_str().unwrap_or("").to_owned())
            .collect();
        names.sort();
        names
    }

    /// The number of creates that took effect.
    pub fn created(&self) -> u64 {
        self.state().created
    }

    /// The calls so far, without lists and reviews.
    pub fn received(&self) -> Vec<Received> {
        self.state().received.clone()
    }

    /// The number of calls of one operation.
    pub fn calls(&self, operation: Operation) -> usize {
        self.state().received.iter().filter(|call| call.operation == operation).count()
    }

    /// The most calls that were in flight at once.
    pub fn most_under_way(&self) -> usize {
        self.state().most_under_way
    }

    /// Deletes an object out of band.
    pub fn remove(&self, native_id: &NativeId) {
        self.cloud().objects.remove(native_id);
    }

    /// Waits until a call of an operation on a label was received.
    pub async fn saw(&self, operation: Operation, label: &str) {
        while !self.state().received.iter().any(|call| call.operation == operation && call.label == label) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    fn receive(
        &self,
        operation: Operation,
        context: &CallContext,
        properties: Json,
        patch: Json,
        target: &Secret<Json>,
    ) -> Option<How> {
        let mut state = self.state();
        let label = context.label.as_ref().map_or_default(ToString::to_string);
        let token = context.token.map(|token| token.to_string());
        state.received.push(Received {
            operation,
            label: label.clone(),
            token,
            properties,
            patch,
            target: target.expose().clone(),
        });
        self.cloud().calls += 1;
        state.under_way += 1;
        state.most_under_way = state.most_under_way.max(state.under_way);
        state.script.get_mut(&(format!("{operation:?}"), label))?.pop_front()
    }

    /// Applies `effect` once per token, following the script.
    async fn write(
        &self,
        operation: Operation,
        context: &CallContext,
        properties: Json,
        patch: Json,
        target: &Secret<Json>,
        effect: impl FnOnce(&mut State) -> ProgressResult + Send,
    ) -> Result<ProgressResult, PluginError> {
        let how = self.receive(operation, context, properties, patch, target);
        let under_way = UnderWay(self);
        match &how {
            Some(How::Slow(duration)) => tokio::time::sleep(*duration).await,
            Some(How::Hang) => std::future::pending().await,
            Some(How::Panic(text)) => panic!("{text}"),
            Some(How::Refuse(code, message)) => {
                return Ok(ProgressResult::failure(operation, *code, message));
            }
            Some(How::Gate) => self.gate.notified().await,
            _ => {}
        }
        let result = self.once(context, effect);
        match how {
            Some(How::DoneAndHang) => std::future::pending().await,
            Some(How::Lost) => {
                return Err(PluginError::Lost { namespace: self.namespace.into(), reason: "it died".into() });
            }
            Some(How::Answer(properties)) => {
                return Ok(ProgressResult { resource_properties: Some(properties), ..result });
            }
            Some(How::NotReady) => {
                let late = ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, "too slow");
                let late = ProgressResult { failure_code: Some(Failure::NOT_READY.to_owned()), ..late };
                let mut state = self.state();
                let request_id = format!("request-{}", state.unfinished.len());
                state.unfinished.insert(request_id.clone(), (0, late));
                return Ok(ProgressResult::in_progress(operation, request_id, result.native_id));
            }
            Some(How::PolledWithoutProperties) => {
                let mut state = self.state();
                let request_id = format!("request-{}", state.unfinished.len());
                state
                    .unfinished
                    .insert(request_id.clone(), (0, ProgressResult { resource_properties: None, ..result }));
                return Ok(ProgressResult::in_progress(operation, request_id, None));
            }
            Some(How::Polls(polls)) => {
                let mut state = self.state();
                let request_id = format!("request-{}", state.unfinished.len());
                state.unfinished.insert(request_id.clone(), (polls, result));
                return Ok(ProgressResult::in_progress(operation, request_id, None));
            }
            _ => {}
        }
        drop(under_way);
        Ok(result)
    }

    fn once(
        &self,
        context: &CallContext,
        effect: impl FnOnce(&mut State) -> ProgressResult,
    ) -> ProgressResult {
        let mut state = self.state();
        let token = context.token.map(|token| token.to_string());
        if let Some(known) = token.as_ref().and_then(|token| state.tokens.get(token)) {
            return known.clone();
        }
        let result = effect(&mut state);
        if let Some(token) = token {
            state.tokens.insert(token, result.clone());
        }
        result
    }
}

struct UnderWay<'a>(&'a ScriptedPlugin);

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.state().under_way -= 1;
    }
}

#[async_trait]
impl ResourcePlugin for ScriptedPlugin {
    fn namespace(&self) -> &'static str {
        self.namespace
    }

    fn provider_version(&self) -> Option<String> {
        self.cloud().provider_version.map(str::to_owned)
    }

    fn rate_limit(&self) -> RateLimitConfig {
        RateLimitConfig {
            max_requests_per_second_for_namespace: self.cloud().rate,
            ..RateLimitConfig::default()
        }
    }

    fn label_config(&self) -> LabelConfig {
        self.cloud().labels.clone()
    }

    fn discovery_filters(&self) -> Vec<MatchFilter> {
        self.cloud().filters.clone()
    }

    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let cloud = self.cloud();
        cloud
            .on_scope
            .as_ref()
            .map_or_else(|| Ok(Scope::default()), |hook| hook(request.target_config.expose()))
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let properties = request.properties.expose().clone();
        let sent = self.cloud().upload(properties.clone());
        self.write(Operation::Create, context, properties, Json::Null, &request.target_config, |state| {
            state.created += 1;
            let named = self.cloud().id_property.and_then(|name| sent[name].as_str());
            let id = named.map_or_else(|| NativeId::new(format!("object-{}", state.created)), NativeId::from);
            self.cloud().objects.insert(id.clone(), sent.clone());
            ProgressResult::success(Operation::Create, id, sent)
        })
        .await
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let how = self.receive(Operation::Read, context, Json::Null, Json::Null, &request.target_config);
        let _under_way = UnderWay(self);
        if let Some(How::Lost) = how {
            return Err(PluginError::Lost { namespace: self.namespace.into(), reason: "it died".into() });
        }
        match how {
            Some(How::Slow(duration)) => tokio::time::sleep(duration).await,
            Some(How::Hang) => std::future::pending().await,
            Some(How::Gate) => self.gate.notified().await,
            _ => {}
        }
        let refusal = match &how {
            // A read that lags behind does not find the object.
            Some(How::Refuse(code, message)) if *code != OperationErrorCode::NotFound => {
                Some((*code, message.clone()))
            }
            _ => self.cloud().refusal.map(|code| (code, REFUSAL.to_owned())),
        };
        let found = match how {
            Some(How::Refuse(..)) => None,
            Some(How::Answer(properties)) => Some(properties),
            _ => self.cloud().objects.get(&request.native_id).filter(|object| !object.is_null()).cloned(),
        };
        let ReadRequest { resource_type, native_id, .. } = request;
        Ok(match (refusal, found) {
            (Some((code, message)), _) => ReadResult::failure(resource_type, native_id, code, message),
            (None, Some(properties)) => ReadResult::present(resource_type, native_id, properties),
            (None, None) => ReadResult::absent(resource_type, native_id),
        })
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let properties = request.desired_properties.expose().clone();
        let sent = self.cloud().upload(properties.clone());
        let id = request.native_id;
        let patch = request.patch_document.expose().clone();
        self.write(Operation::Update, context, properties, patch, &request.target_config, |_| {
            self.cloud().objects.insert(id.clone(), sent.clone());
            ProgressResult::success(Operation::Update, id, sent)
        })
        .await
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let id = request.native_id;
        self.write(Operation::Delete, context, Json::Null, Json::Null, &request.target_config, |_| {
            self.cloud().objects.remove(&id);
            ProgressResult::deleted(id)
        })
        .await
    }

    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let how =
            self.receive(Operation::CheckStatus, context, Json::Null, Json::Null, &request.target_config);
        let _under_way = UnderWay(self);
        if let Some(How::Slow(duration)) = how {
            tokio::time::sleep(duration).await;
        }
        let mut state = self.state();
        let Some((polls, result)) = state.unfinished.get_mut(&request.request_id) else {
            return Ok(ProgressResult::failure(
                Operation::CheckStatus,
                OperationErrorCode::NotFound,
                "no such request",
            ));
        };
        if *polls > 0 {
            *polls -= 1;
            return Ok(ProgressResult::in_progress(Operation::CheckStatus, request.request_id, None));
        }
        Ok(result.clone())
    }

    async fn list(&self, _: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        self.cloud().list(&request)
    }

    async fn list_contents(
        &self,
        _: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let hook = self.cloud().contents;
        hook.map_or_else(|| Ok(Vec::new()), |contents| contents(&request))
    }

    async fn validate(&self, _: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let problem = |message: &str| PropertyProblem { path: Path::root(), message: message.to_owned() };
        Ok(Vec::from_iter(self.cloud().problem.map(problem)))
    }

    async fn review_change(&self, _: &CallContext, request: ReviewRequest) -> Result<Review, PluginError> {
        let hook = self.cloud().review;
        match hook.map_or_else(|| Some(Review::default()), |review| review(&request)) {
            Some(review) => Ok(review),
            None => std::future::pending().await,
        }
    }
}
