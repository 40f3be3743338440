//! The platform as a resource plugin, through which deploys manage its objects. Each call is one transaction. The
//! fence rejects a caller that has lost its stack's lease, and the idempotency token makes a repeated call return
//! the first one's outcome.

use crate::definition::{Env, TypeEntry};
use crate::deletion::{self, blocked};
use crate::draft::{self, WriteInput};
use crate::failure::JobFailure;
use crate::findings::Refusal;
use crate::platform::Platform;
use crate::properties::Completeness;
use crate::view::View;
use async_trait::async_trait;
use formwork_core_model::wording::with_all_causes;
use formwork_core_model::{ErrorCode, Json, NativeId, OperationErrorCode, TypeName};
use formwork_plugin::{
    CallContext, CallLimits, CreateRequest, DeleteBlocker, DeleteRequest, ListRequest, ListResult, Operation,
    OperationStatus, PluginError, ProgressResult, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest,
};
use formwork_store_core::{DomainError, DomainJob, ListQuery, StoreError};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;

const NAMESPACE: &str = "platform";
/// The most ids that one page of a list holds.
const MOST_LISTED: usize = 500;

/// The pointers that an RFC 6902 patch removes, without the first slash: that of a whole property is its name.
fn removed(patch: &Json) -> Vec<String> {
    let removals = patch.as_array().into_iter().flatten().filter(|operation| operation["op"] == "remove");
    removals.filter_map(|operation| Some(operation["path"].as_str()?.strip_prefix('/')?.to_owned())).collect()
}

#[async_trait]
impl ResourcePlugin for Platform {
    fn namespace(&self) -> &'static str {
        NAMESPACE
    }

    /// A call runs in its caller's process, and ends with it.
    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        CallLimits::default().with_orphan_millis(0)
    }

    /// Creates an object with a new id, and returns its view.
    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let operation = Operation::Create;
        let Some(entry) = Self::declarable(&request.resource_type) else {
            return Ok(unknown_type(operation, &request.resource_type));
        };
        let given = WriteInput {
            properties: request.properties,
            secret_paths: request.secret_paths,
            kept_paths: Vec::new(),
            completeness: Completeness::Whole,
            actor: context.actor.clone(),
        };
        let key = self.key.clone();
        let project = context.project.clone();
        let job: DomainJob = Box::new(move |tx| {
            let home = entry.home(&project);
            // Secrets that are returned once, in `made.revealed`, are dropped: only REST returns them.
            let made = draft::create(tx, Env::new(&key), entry, None, home, &given)?;
            Ok(json!(View::from_object(entry, &key, &made.object)?))
        });
        self.call(context, operation, entry, job).await
    }

    /// Reads an object's properties and the digests of its secrets. One of another type or project is absent.
    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let found =
            self.store.reader().object(request.native_id.as_str()).await.map_err(|error| lost(&error))?;
        let ReadRequest { resource_type, native_id, .. } = request;
        let entry = Self::declarable(&resource_type);
        let ours = entry.zip(found).filter(|(entry, object)| entry.owns(object, &context.project));
        let Some((entry, object)) = ours else { return Ok(ReadResult::absent(resource_type, native_id)) };
        match View::from_object(entry, &self.key, &object) {
            Ok(view) => Ok(ReadResult {
                secret_digests: view.digests,
                ..ReadResult::present(resource_type, native_id, view.properties)
            }),
            // A stored secret cannot be decrypted.
            Err(DomainError::Refused { message, .. }) => {
                let code = OperationErrorCode::InternalFailure;
                Ok(ReadResult::failure(resource_type, native_id, code, message))
            }
            Err(error) => Err(lost(&StoreError::Object(error))),
        }
    }

    /// Sets the declared properties, clears the removed ones, and returns the object's view.
    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let operation = Operation::Update;
        let Some(entry) = Self::declarable(&request.resource_type) else {
            return Ok(unknown_type(operation, &request.resource_type));
        };
        // Only declared properties are set. The others are unchanged, unless a forma removes them.
        let removed = removed(request.patch_document.expose());
        let given = WriteInput {
            properties: request.desired_properties,
            secret_paths: request.secret_paths,
            kept_paths: request.kept_paths,
            completeness: Completeness::Partial,
            actor: context.actor.clone(),
        };
        let key = self.key.clone();
        let project = context.project.clone();
        let id = request.native_id;
        let job: DomainJob = Box::new(move |tx| {
            let found = tx.get(id.as_str())?.filter(|object| entry.owns(object, &project));
            let object = found.ok_or_else(|| DomainError::NotFound { id: id.to_string() })?;
            let object = draft::update(tx, Env::new(&key), entry, object, &given, &removed)?;
            Ok(json!(View::from_object(entry, &key, &object)?))
        });
        self.call(context, operation, entry, job).await
    }

    /// Deletes an object with its cascade, never by force.
    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError> {
        let operation = Operation::Delete;
        let Some(entry) = Self::declarable(&request.resource_type) else {
            return Ok(unknown_type(operation, &request.resource_type));
        };
        let project = context.project.clone();
        let id = request.native_id.clone();
        let key = self.key.clone();
        let job: DomainJob = Box::new(move |tx| {
            let found = tx.get(id.as_str())?.filter(|object| entry.owns(object, &project));
            // What is gone, or never was in this project, counts as deleted.
            if let Some(object) = found {
                deletion::delete(tx, &key, &object, false)?;
            }
            Ok(Json::Null)
        });
        match self.run(context, entry, job).await {
            Ok(_) => Ok(ProgressResult::deleted(request.native_id)),
            Err(failed) => failure(operation, failed),
        }
    }

    /// Lists a page of ids. The page token is an offset.
    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let Some(entry) = Self::declarable(&request.resource_type) else { return Ok(ListResult::default()) };
        let offset = request.page_token.as_deref().and_then(|token| token.parse().ok()).unwrap_or(0);
        let query = ListQuery {
            type_name: entry.name().to_owned(),
            projects: entry.home(&context.project).into_iter().cloned().collect(),
            linked: None,
            limit: match usize::try_from(request.page_size).unwrap_or(MOST_LISTED) {
                0 => MOST_LISTED,
                size => size.min(MOST_LISTED),
            },
            offset,
        };
        let page = self.store.reader().objects(&query).await.map_err(|error| lost(&error))?;
        let end = offset.saturating_add(page.items.len());
        let more = !page.items.is_empty() && end < page.total;
        let native_ids = page.items.into_iter().map(|object| NativeId::from(object.id)).collect();
        Ok(ListResult::page(native_ids, more.then(|| end.to_string())))
    }

    /// Finds the objects whose deletion would be refused, even if all of `objects` were deleted together.
    async fn delete_blockers(
        &self,
        context: &CallContext,
        objects: &[(TypeName, NativeId)],
    ) -> Result<Vec<DeleteBlocker>, PluginError> {
        let asked = objects.to_vec();
        let project = context.project.clone();
        let job: DomainJob = Box::new(move |tx| {
            let leaving: BTreeSet<&str> = asked.iter().map(|(_, id)| id.as_str()).collect();
            let mut blockers = Vec::new();
            for (type_name, id) in &asked {
                let Some(entry) = Self::declarable(type_name) else { continue };
                let found = tx.get(id.as_str())?.filter(|object| entry.owns(object, &project));
                let Some(object) = found else { continue };
                if let Some(refusal) = blocked(tx, entry, &object, false, &leaving)? {
                    blockers.push(DeleteBlocker {
                        resource_type: type_name.clone(),
                        native_id: id.clone(),
                        reason: refusal.message,
                    });
                }
            }
            Ok(json!(blockers))
        });
        let answer = self.store.dry_run(job).await;
        let answer = answer.map_err(|failure| unexpected(JobFailure::from_failure(failure, None)))?;
        Vec::deserialize(answer).map_err(|error| nonsense(&error))
    }
}

impl Platform {
    /// Runs a job whose answer is a [`View`].
    async fn call(
        &self,
        context: &CallContext,
        operation: Operation,
        entry: &TypeEntry,
        job: DomainJob,
    ) -> Result<ProgressResult, PluginError> {
        match self.run(context, entry, job).await {
            Ok(answer) => {
                let view = View::deserialize(answer).map_err(|error| nonsense(&error))?;
                Ok(ProgressResult {
                    secret_digests: view.digests,
                    ..ProgressResult::success(operation, view.native_id, view.properties)
                })
            }
            Err(failed) => failure(operation, failed),
        }
    }

    /// Runs a job in one transaction, under the call's fence and token.
    async fn run(
        &self,
        context: &CallContext,
        entry: &TypeEntry,
        job: DomainJob,
    ) -> Result<Json, JobFailure> {
        let fence = context.stack.clone().zip(context.fence);
        let answer = self.store.domain(fence, context.token, job).await;
        answer.map_err(|failure| JobFailure::from_failure(failure, Some(entry)))
    }
}

/// The result of a refused call. Any other failure is an error.
fn failure(operation: Operation, failed: JobFailure) -> Result<ProgressResult, PluginError> {
    let (code, refusal) = match failed {
        JobFailure::NotFound(refusal) => (OperationErrorCode::NotFound, refusal),
        JobFailure::Refused(refusal) if refusal.code == ErrorCode::SecretNotDecryptable => {
            (OperationErrorCode::InternalFailure, refusal)
        }
        // A taken key is an invalid request too: the protocol's ALREADY_EXISTS would say that an
        // earlier attempt may have made the object, and here the token has ruled that out.
        JobFailure::Refused(refusal) => (OperationErrorCode::InvalidRequest, refusal),
        other => return Err(unexpected(other)),
    };
    Ok(refused(operation, code, refusal))
}

/// A refusal as the failed result of an operation.
fn refused(operation: Operation, code: OperationErrorCode, refusal: Refusal) -> ProgressResult {
    ProgressResult {
        operation_status: OperationStatus::Failure,
        failure_code: Some(refusal.code.as_str().to_owned()),
        failure_meta: refusal.meta,
        ..ProgressResult::failure(operation, code, refusal.message)
    }
}

fn unknown_type(operation: Operation, type_name: &TypeName) -> ProgressResult {
    let message = format!("The platform has no type `{type_name}`");
    let refusal = Refusal::invalid(message);
    refused(operation, OperationErrorCode::InvalidRequest, refusal)
}

/// The plugin's error for a failure that has no result of its own.
fn unexpected(failed: JobFailure) -> PluginError {
    match failed {
        JobFailure::Fenced => PluginError::Fenced,
        JobFailure::Store(error) => lost(&error),
        JobFailure::Refused(refusal) | JobFailure::NotFound(refusal) => {
            PluginError::Nonsense { namespace: NAMESPACE.to_owned(), reason: refusal.message }
        }
    }
}

/// Reports a store failure as a lost plugin, because it is unknown whether the call had an effect.
fn lost(error: &StoreError) -> PluginError {
    PluginError::Lost { namespace: NAMESPACE.to_owned(), reason: with_all_causes(error) }
}

/// The error for a stored outcome that does not decode, because its token was used for another kind of call.
fn nonsense(error: &serde_json::Error) -> PluginError {
    PluginError::Nonsense {
        namespace: NAMESPACE.to_owned(),
        reason: format!("the outcome stored under this token is another call's: {error}"),
    }
}
