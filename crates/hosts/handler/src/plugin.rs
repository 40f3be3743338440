//! Implements `ResourcePlugin` for a custom resource type, by sending signed HTTP requests to the type's handler.

use crate::custom_type::{CustomType, LONGEST_LOOK};
use crate::failure::{HandlerFailure, Reason};
use crate::known::Known;
use crate::protocol::{self, Body, ReadResponse, RequestType, WriteResponse};
use crate::shape::CheckScope;
use crate::signature::{IDEMPOTENCY_HEADER, SIGNATURE_HEADER, signature};
use crate::transport::{Post, Transport};
use crate::violation::in_one_line;
use async_trait::async_trait;
use formwork_core_model::{ErrorCode, Json, NativeId, OperationErrorCode, Path, Secret, Timestamp};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, Operation, PluginError, ProgressResult, PropertyProblem,
    ReadRequest, ReadResult, ResourcePlugin, UpdateRequest, ValidateRequest,
};
use formwork_secret::{hex, random_bytes};
use serde_json::Map;
use std::sync::Arc;
use std::time::Duration;

/// The clock that dates signatures.
pub type Now = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// The plugin of one custom type.
pub(crate) struct HandlerPlugin {
    pub(crate) custom: Arc<CustomType>,
    pub(crate) transport: Transport,
    pub(crate) now: Now,
}

/// One request, before it is signed.
struct Call<'a> {
    body: Body<'a>,
    /// The idempotency key.
    key: String,
    /// The request's timeout.
    within: Duration,
}

#[async_trait]
impl ResourcePlugin for HandlerPlugin {
    /// The type's name. Rate limits apply per namespace, and each type has its own handler, so each gets its own limit.
    fn namespace(&self) -> &str {
        self.custom.name.as_str()
    }

    /// Validates the properties against the schema, and asks the handler to create the object.
    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let operation = Operation::Create;
        // A create sends every value, so there are no kept paths.
        if let Some(schema_failure) = self.schema_failure(operation, &request.properties, &[]) {
            return Ok(schema_failure);
        }
        let sent = Sent { properties: &request.properties, secrets: &request.secret_paths };
        Ok(self.write(context, operation, self.call(RequestType::Create, context, None), sent).await)
    }

    /// Asks the handler for the live object, and merges its outputs into its properties.
    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let found = self.read_object(context, &request.native_id, self.custom.handler.timeout).await?;
        let ReadRequest { resource_type, native_id, .. } = request;
        Ok(match found {
            ReadResponse::Present { properties, outputs } => {
                ReadResult::present(resource_type, native_id, self.stored_properties(properties, outputs))
            }
            ReadResponse::Nothing => ReadResult::absent(resource_type, native_id),
        })
    }

    /// Validates the desired properties against the schema, and asks the handler to update the object.
    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let operation = Operation::Update;
        if let Some(schema_failure) =
            self.schema_failure(operation, &request.desired_properties, &request.kept_paths)
        {
            return Ok(schema_failure);
        }
        let sent = Sent { properties: &request.desired_properties, secrets: &request.secret_paths };
        let call = self.call(RequestType::Update, context, Some(&request.native_id));
        // If the handler returns another id, the engine recognises that as a replacement.
        Ok(self.write(context, operation, call, sent).await)
    }

    /// Asks the handler to delete the object. The members of a successful response are ignored.
    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let call = self.call(RequestType::Delete, context, Some(&request.native_id));
        Ok(match self.send(call, Ok).await {
            Ok(_) => ProgressResult::deleted(request.native_id),
            Err(failure) => failure.into_result(Operation::Delete),
        })
    }

    /// Asks the handler for problems with the properties, if it is registered with the `validate` capability.
    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        if !self.custom.validates() {
            return Ok(Vec::new());
        }
        let body = Body {
            request_type: RequestType::Validate,
            resource_type: self.custom.name.as_str(),
            logical_id: request.label.as_str(),
            project_id: None,
            physical_resource_id: None,
            properties: Some(request.properties.expose()),
        };
        let call = Call { body, key: random_idempotency_key(), within: self.custom.handler.timeout };
        let problems = self.send(call, |answer| protocol::problems(&answer)).await?;
        let problem = |(path, message)| PropertyProblem { path, message };
        Ok(problems.into_iter().map(problem).collect())
    }
}

/// The properties that a create or an update sent, and the paths of the secrets among them.
struct Sent<'a> {
    properties: &'a Secret<Json>,
    secrets: &'a [Path],
}

impl HandlerPlugin {
    /// Builds a request without properties. Its idempotency key is the call's client token, if there is one.
    fn call<'a>(
        &'a self,
        request_type: RequestType,
        context: &'a CallContext,
        id: Option<&'a NativeId>,
    ) -> Call<'a> {
        let body = Body {
            request_type,
            resource_type: self.custom.name.as_str(),
            logical_id: context.label.as_ref().map_or("", |label| label.as_str()),
            project_id: Some(context.project.as_str()),
            physical_resource_id: id.map(NativeId::as_str),
            properties: None,
        };
        let key = context.token.map_or_else(random_idempotency_key, |token| token.to_string());
        Call { body, key, within: self.custom.handler.timeout }
    }

    /// Signs and sends a request, and parses the JSON object of a successful response.
    async fn send<T>(
        &self,
        call: Call<'_>,
        parse: impl FnOnce(Map<String, Json>) -> Result<T, Reason> + Send,
    ) -> Result<T, HandlerFailure> {
        let custom = &self.custom;
        let request = call.body.request_type;
        let body = call.body.bytes();
        // The clock counts milliseconds, and a signature carries seconds.
        let signed = signature(&custom.handler.secret, (self.now)().0.div_euclid(1000), &body);
        let post = Post {
            endpoint: &custom.handler.endpoint,
            headers: vec![(SIGNATURE_HEADER, signed), (IDEMPOTENCY_HEADER, call.key)],
            body,
            timeout: call.within,
        };
        let answer = self.transport.post(post).await.and_then(|reply| protocol::parse_reply(&reply));
        answer.and_then(parse).map_err(|reason| HandlerFailure {
            type_name: custom.name.clone(),
            request,
            reason,
        })
    }

    /// Validates the resolved properties against the whole schema, and returns the failure to report if they violate
    /// it. `kept` lists the values that an update omits because the handler keeps them.
    fn schema_failure(
        &self,
        operation: Operation,
        properties: &Secret<Json>,
        kept: &[Path],
    ) -> Option<ProgressResult> {
        let known = Known::but_for(properties, kept);
        let violations = self.custom.shape.violations(&known, CheckScope::Everything);
        if violations.is_empty() {
            return None;
        }
        let code = OperationErrorCode::InvalidRequest;
        Some(ProgressResult {
            failure_code: Some(ErrorCode::ValidationFailed.as_str().to_owned()),
            ..ProgressResult::failure(operation, code, in_one_line(&violations))
        })
    }

    /// Sends a read request for the object `id`, with the timeout `within`.
    async fn read_object(
        &self,
        context: &CallContext,
        id: &NativeId,
        within: Duration,
    ) -> Result<ReadResponse, HandlerFailure> {
        // Each read gets a fresh key, because a cached response would hide drift.
        let key = random_idempotency_key();
        let call = Call { key, within, ..self.call(RequestType::Read, context, Some(id)) };
        self.send(call, |answer| protocol::parse_read(answer, id)).await
    }

    /// Sends a create or an update, and builds its result. If the type can be read, the live object is recorded: the
    /// handler's normalisation of a value then does not count as drift, and references use the live outputs.
    async fn write<'a>(
        &self,
        context: &CallContext,
        operation: Operation,
        mut call: Call<'a>,
        sent: Sent<'a>,
    ) -> ProgressResult {
        call.body.properties = Some(sent.properties.expose());
        let WriteResponse { id, outputs } = match self.send(call, protocol::parse_write).await {
            Ok(made) => made,
            Err(failure) => return failure.into_result(operation),
        };
        let found = if self.custom.reads() {
            let within = LONGEST_LOOK.min(self.custom.handler.timeout);
            let found = self.read_object(context, &id, within).await;
            // The handler's error could repeat a secret that it was just sent, so the error is not logged.
            let log =
                || tracing::info!(resource_type = %self.custom.name, "the created object could not be read");
            found.inspect_err(|_| log()).ok()
        } else {
            None
        };
        let properties = match found {
            Some(ReadResponse::Present { properties, outputs }) => {
                Some(self.stored_properties(properties, outputs))
            }
            // Without a live object, only the outputs are new. They are reported with the non-secret properties sent.
            _ if outputs.is_empty() => None,
            _ => Some(self.stored_properties(sent.in_the_clear(), outputs)),
        };
        ProgressResult {
            resource_properties: properties,
            ..ProgressResult::success(operation, id, Json::Null)
        }
    }

    /// Merges properties and outputs into the value that the engine stores. Write-only properties, which a handler
    /// should not return, are removed. An output with the name of a declared property is ignored.
    fn stored_properties(&self, mut properties: Map<String, Json>, outputs: Map<String, Json>) -> Json {
        for name in self.custom.write_only() {
            properties.shift_remove(name);
        }
        for (name, output) in outputs {
            let is_property = self.custom.shape.schema().property(&name).is_some();
            if !is_property {
                properties.insert(name, output);
            }
        }
        Json::Object(properties)
    }
}

impl Sent<'_> {
    /// The top-level properties that contain no secret.
    fn in_the_clear(&self) -> Map<String, Json> {
        let members = self.properties.expose().as_object().into_iter().flatten();
        let holds_secret =
            |name: &str| self.secrets.iter().any(|path| path.is_root() || Path::of([name]).contains(path));
        let clear = members.filter(|(name, _)| !holds_secret(name));
        clear.map(|(name, value)| (name.clone(), value.clone())).collect()
    }
}

/// A fresh idempotency key, for a request that is never repeated.
fn random_idempotency_key() -> String {
    hex(&random_bytes::<32>())
}
