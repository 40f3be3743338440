//! The plugin: calls for the clouds that targets name.

use crate::cloud::{Cloud, CloudError, now};
use crate::kinds::{Kind, NAMESPACE, kinds};
use crate::line::{Caller, Event, Write};
use crate::script::{Outcome, Pause, Rule, Script};
use crate::state::State;
use async_trait::async_trait;
use formwork_model::{Json, NativeId, OperationErrorCode, Secret, Timestamp, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, ListRequest, ListResult, Operation, PluginError, PluginType,
    ProgressResult, ReadRequest, ReadResult, ResourcePlugin, Scope, ScopeRequest, StatusRequest,
    UpdateRequest,
};
use std::collections::BTreeMap;
use std::future::pending;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// What is wrong with a target that shows none.
const NO_TOKEN: &str = "there is no token";

/// How the process ends when it is told to crash.
const CRASHED: i32 = 70;

/// How often a waiting call checks whether it can continue.
const RECHECK: Duration = Duration::from_millis(2);

/// The fake cloud's [`ResourcePlugin`]. By default it serves the built-in types, and each target names its cloud with
/// `Directory` and must have a `Token`.
#[derive(Clone, Debug)]
pub struct FakeCloudProcess {
    namespace: String,
    types: Vec<PluginType>,
    /// The cloud of all targets, if their configurations are ignored.
    directory: Option<PathBuf>,
    clouds: Arc<Mutex<BTreeMap<PathBuf, Arc<Mutex<Cloud>>>>>,
}

impl Default for FakeCloudProcess {
    fn default() -> Self {
        let served =
            |kind: Kind| PluginType { name: kind.name.as_str().into(), capabilities: kind.capabilities() };
        let types = kinds().map(served).into();
        Self { namespace: NAMESPACE.to_owned(), types, directory: None, clouds: Arc::default() }
    }
}

/// One call.
struct Call<'a> {
    cloud: Arc<Mutex<Cloud>>,
    operation: Option<Operation>,
    type_name: &'a TypeName,
    native_id: Option<NativeId>,
    caller: Caller,
    deadline: Timestamp,
    number: u64,
    rule: Rule,
    script: Script,
}

/// What a call does to what there is, and what it answers.
type Done<T> = (Vec<Event>, T);

impl FakeCloudProcess {
    /// Creates a plugin for the cloud in one directory, for tests that bring their own types. It ignores the
    /// configuration of targets, reports no scope, and announces no types until [`serving`](Self::serving) is called.
    pub fn at(namespace: &str, directory: impl Into<PathBuf>) -> Self {
        let namespace = namespace.to_owned();
        let directory = Some(directory.into());
        Self { namespace, types: Vec::new(), directory, clouds: Arc::default() }
    }

    /// Announces a type with default capabilities and this timeout.
    #[must_use]
    pub fn serving(mut self, type_name: &str, timeout_millis: u64) -> Self {
        let mut served = PluginType::new(type_name);
        served.capabilities.timeout_millis = timeout_millis;
        self.types.push(served);
        self
    }

    /// Notes a call, and lets happen to it what happens before its effect; `None` if its target shows no token.
    async fn receive<'a>(
        &self,
        context: &CallContext,
        operation: Option<Operation>,
        type_name: &'a TypeName,
        native_id: Option<NativeId>,
        target: &Secret<Json>,
    ) -> Result<Option<Call<'a>>, PluginError> {
        let config = target.expose();
        let member = |name: &str| config[name].as_str().filter(|text| !text.is_empty());
        let configured = || member("Token").and(member("Directory")).map(Path::new);
        let Some(directory) = self.directory.as_deref().or_else(configured) else { return Ok(None) };
        let mut call = Call {
            cloud: self.cloud(directory).map_err(failed)?,
            operation,
            type_name,
            native_id,
            caller: caller(context),
            deadline: context.deadline,
            number: 0,
            rule: Rule::default(),
            script: Script::default(),
        };
        call.note().map_err(failed)?;
        call.pause(call.rule.before).await?;
        Ok(Some(call))
    }

    fn cloud(&self, directory: &Path) -> Result<Arc<Mutex<Cloud>>, CloudError> {
        let mut clouds = self.clouds.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cloud) = clouds.get(directory) {
            return Ok(Arc::clone(cloud));
        }
        let cloud = Arc::new(Mutex::new(Cloud::open(directory)?));
        clouds.insert(directory.to_owned(), Arc::clone(&cloud));
        Ok(cloud)
    }

    async fn write(
        &self,
        context: &CallContext,
        type_name: &TypeName,
        write: Write,
        target: &Secret<Json>,
    ) -> Result<ProgressResult, PluginError> {
        let operation = write.operation();
        let native_id = write.native_id().cloned();
        let Some(call) = self.receive(context, Some(operation), type_name, native_id, target).await? else {
            return Ok(ProgressResult::failure(operation, OperationErrorCode::AccessDenied, NO_TOKEN));
        };
        let late = now() > call.deadline;
        let done = |state: &State, at| {
            if late {
                return (vec![Event::Expired], None);
            }
            let (events, answer) =
                state.write(type_name.as_str(), &write, &call.caller, &call.rule.outcome, at);
            (events, Some(answer))
        };
        let mut answer = call.take_effect(done)?;
        if matches!(call.rule.outcome, Outcome::Delayed { .. })
            && let Some(request_id) = answer.as_ref().and_then(|answer| answer.request_id.clone())
        {
            answer = Some(call.wait_until(|state, _| state.result_of(&request_id, operation)).await?);
        }
        call.finish(answer.as_ref().and_then(|answer| answer.error_code)).await?;
        match answer {
            Some(answer) => Ok(answer),
            // Nobody waits for it any more.
            None => pending().await,
        }
    }
}

impl Call<'_> {
    fn note(&mut self) -> Result<(), CloudError> {
        let cloud = Arc::clone(&self.cloud);
        let caller = &self.caller;
        let mut cloud = cloud.lock().unwrap_or_else(PoisonError::into_inner);
        let (number, rule, script) = cloud.alone(|state, script, events| {
            let label = caller.label.as_deref();
            let type_name = self.type_name.as_str();
            let counted = script.rule(self.operation, type_name, label, &state.used);
            let number = state.calls + 1;
            let received = Event::Received {
                operation: self.operation,
                type_name: type_name.to_owned(),
                native_id: self.native_id.clone(),
                caller: caller.clone(),
                rule: counted.map(|(rule, _)| rule.id.clone()),
            };
            events.push((number, received));
            let rule = counted.filter(|(_, goes_so)| *goes_so).map(|(rule, _)| rule.clone());
            Ok((number, rule.unwrap_or_default(), script.clone()))
        })?;
        self.number = number;
        self.rule = rule;
        self.script = script;
        Ok(())
    }

    /// The moment of which reads see what there was.
    fn seen(&self, at: Timestamp) -> Timestamp {
        let lag = self.script.lag.get(self.type_name.as_str()).copied().unwrap_or(0);
        Timestamp(at.0.saturating_sub(i64::try_from(lag).unwrap_or(i64::MAX)))
    }

    /// Lets the effect happen, then what happens after it, then answers.
    async fn answer<T>(
        &self,
        work: impl FnOnce(&State, Timestamp) -> Done<T>,
        code: impl FnOnce(&T) -> Option<OperationErrorCode>,
    ) -> Result<T, PluginError> {
        let answer = self.take_effect(work)?;
        self.finish(code(&answer)).await?;
        Ok(answer)
    }

    fn take_effect<T>(&self, work: impl FnOnce(&State, Timestamp) -> Done<T>) -> Result<T, PluginError> {
        let number = self.number;
        let answer = self.with(|state, events| {
            let (happened, answer) = work(state, now().plus(self.script.ahead));
            events.extend(happened.into_iter().map(|event| (number, event)));
            answer
        });
        answer.map_err(failed)
    }

    /// Runs the pause after the effect, and logs that the call was answered.
    async fn finish(&self, code: Option<OperationErrorCode>) -> Result<(), PluginError> {
        self.pause(self.rule.after).await?;
        self.with(|_, events| events.push((self.number, Event::Answered { code }))).map_err(failed)
    }

    async fn pause(&self, pause: Pause) -> Result<(), PluginError> {
        match pause {
            Pause::None => {}
            Pause::For(millis) => tokio::time::sleep(Duration::from_millis(millis)).await,
            Pause::Hang => pending().await,
            Pause::Crash => std::process::exit(CRASHED),
            Pause::Disconnect => {
                let reason = "the connection ended without an answer".to_owned();
                return Err(PluginError::Lost { namespace: NAMESPACE.to_owned(), reason });
            }
            Pause::WhileScripted => {
                self.wait_until(|_, script| (!script.rules.contains(&self.rule)).then_some(())).await?;
            }
        }
        Ok(())
    }

    /// Waits until `ready` returns a value.
    async fn wait_until<T>(&self, ready: impl Fn(&State, &Script) -> Option<T>) -> Result<T, PluginError> {
        loop {
            let found = {
                let mut cloud = self.cloud.lock().unwrap_or_else(PoisonError::into_inner);
                cloud.alone(|state, script, _| Ok(ready(state, script))).map_err(failed)?
            };
            if let Some(found) = found {
                return Ok(found);
            }
            tokio::time::sleep(RECHECK).await;
        }
    }

    fn with<T>(&self, work: impl FnOnce(&State, &mut Vec<(u64, Event)>) -> T) -> Result<T, CloudError> {
        let mut cloud = self.cloud.lock().unwrap_or_else(PoisonError::into_inner);
        cloud.alone(|state, _, events| Ok(work(state, events)))
    }
}

fn caller(context: &CallContext) -> Caller {
    Caller {
        row: context.row.as_ref().map(ToString::to_string),
        label: context.label.as_ref().map(ToString::to_string),
        token: context.token.map(|token| token.to_string()),
        operation: context.operation.as_ref().map(ToString::to_string),
        attempt: context.attempt,
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is how errors are mapped")]
fn failed(error: CloudError) -> PluginError {
    PluginError::Lost { namespace: NAMESPACE.to_owned(), reason: error.to_string() }
}

fn members(properties: Json) -> serde_json::Map<String, Json> {
    match properties {
        Json::Object(members) => members,
        _ => serde_json::Map::new(),
    }
}

#[async_trait]
impl ResourcePlugin for FakeCloudProcess {
    fn namespace(&self) -> &str {
        &self.namespace
    }

    fn types(&self) -> Vec<PluginType> {
        self.types.clone()
    }

    /// The cloud's directory with all links resolved. The call is not logged, and no script applies to it.
    async fn scope(&self, _: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        if self.directory.is_some() {
            return Ok(Scope::default());
        }
        let directory = request.target_config.expose()["Directory"].as_str().unwrap_or_default();
        let resolved = std::fs::canonicalize(directory).map_err(|error| failed(error.into()))?;
        Ok(Scope::new(resolved.to_string_lossy()))
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let write = Write::Create { sent: members(request.properties.into_exposed()) };
        self.write(context, &request.resource_type, write, &request.target_config).await
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let ReadRequest { resource_type, native_id, target_config, .. } = request;
        let operation = Some(Operation::Read);
        let received =
            self.receive(context, operation, &resource_type, Some(native_id.clone()), &target_config).await?;
        let Some(call) = received else {
            let code = OperationErrorCode::AccessDenied;
            return Ok(ReadResult::failure(resource_type.clone(), native_id, code, NO_TOKEN));
        };
        let found = |state: &State, at| {
            (Vec::new(), state.read(&resource_type, &native_id, call.seen(at), &call.rule.outcome))
        };
        call.answer(found, |answer| answer.error_code).await
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let sent = members(request.desired_properties.into_exposed());
        let write = Write::Update { native_id: request.native_id, sent };
        self.write(context, &request.resource_type, write, &request.target_config).await
    }

    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let write = Write::Delete { native_id: request.native_id };
        self.write(context, &request.resource_type, write, &request.target_config).await
    }

    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let StatusRequest { resource_type, request_id, native_id, target_config } = request;
        let operation = Operation::CheckStatus;
        let received =
            self.receive(context, Some(operation), &resource_type, native_id, &target_config).await?;
        let Some(call) = received else {
            return Ok(ProgressResult::failure(operation, OperationErrorCode::AccessDenied, NO_TOKEN));
        };
        let found = |state: &State, _| state.status(&request_id, &call.rule.outcome);
        call.answer(found, |answer| answer.error_code).await
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let ListRequest { resource_type, target_config, page_token, page_size, list_parameters } = request;
        let Some(call) = self.receive(context, None, &resource_type, None, &target_config).await? else {
            return Ok(ListResult::failure(OperationErrorCode::AccessDenied, NO_TOKEN));
        };
        let found = |state: &State, at| {
            let seen = call.seen(at);
            let after = page_token.as_deref();
            (Vec::new(), state.list(resource_type.as_str(), seen, after, page_size, &list_parameters))
        };
        call.answer(found, |answer| answer.error_code).await
    }
}
