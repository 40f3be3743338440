//! The error for a lock that another operation holds. It names the holder only to a caller who may see that operation.

use crate::shared::history::interrupted::InterruptedOperation;
use formwork_access::operations::{is_of_formae, may_know};
use formwork_core_model::{
    ActorId, ErrorCode, Json, OperationKind, OperationRecord, Plan, Row, StackId, target_stack,
};
use formwork_engine::{BeginError, Engine, server_of};
use formwork_identity::Principal;
use formwork_platform::records::iso;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{LeaseHolder, Lock, Locks, TargetAccess};
use futures_util::future::BoxFuture;
use serde_json::json;
use std::sync::Arc;

const BEING_CREATED: &str = "being created";

/// Whether an error is for a target that another operation is creating.
pub(crate) fn is_for_creation(error: &ControlError) -> bool {
    error.meta.as_ref().is_some_and(|meta| meta["lock"]["state"] == BEING_CREATED)
}

/// Finds the operation that holds a lock, and describes it.
pub struct LockChecker {
    pub(crate) services: Arc<Services>,
    pub(crate) engine: Arc<Engine>,
}

impl LockChecker {
    /// Fails if an operation holds the stack. Callers use it to fail before they read anything from providers.
    ///
    /// # Errors
    /// `OPERATION_IN_PROGRESS`.
    pub fn ensure_idle<'a>(
        &'a self,
        principal: &'a Principal,
        stack: &'a StackId,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            match self.services.reader.lease(stack).await? {
                Some(holder) => Err(self.held(principal, &holder).await),
                None => Ok(()),
            }
        })
    }

    /// The holder of a lock that a plan needs.
    pub(crate) async fn blocker(
        &self,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<Option<LeaseHolder>, ControlError> {
        Ok(self.services.reader.blocker(&Locks::from_plan(plan, rows).wanted).await?)
    }

    /// Whether the caller's command would end an interrupted operation before it starts its own.
    pub(crate) async fn would_resume(
        &self,
        principal: &Principal,
        holder: &LeaseHolder,
    ) -> Result<bool, ControlError> {
        let Ok(Some(record)) = self.services.reader.operation(&holder.operation).await else {
            return Ok(true);
        };
        let report = principal.via.report.as_deref().cloned().unwrap_or_default();
        let operation = InterruptedOperation::load(&*self.services.reader, record).await?;
        Ok(operation.open_review.is_none()
            && operation.may_be_resumed_in(report.project.as_deref(), report.environment.as_deref()))
    }

    /// The error for a lock that the caller needs and another operation holds.
    pub(crate) async fn held(&self, principal: &Principal, holder: &LeaseHolder) -> ControlError {
        // A damaged record must not hide the lock.
        let record = self.services.reader.operation(&holder.operation).await.ok().flatten();
        let LockedItem { sentence, stack, lock } = LockedItem::from_holder(holder, record.as_ref());
        let mut meta = json!({ "formation_id": stack, "lock": lock });
        let is_gone = self.engine.is_gone(holder);
        // A caller who may not know of the operation gets no details. Without a record, only a full admin gets them.
        if !record.as_ref().map_or_else(
            || principal.is_admin() && principal.is_unlimited(),
            |record| may_know(principal, record),
        ) {
            let state = if is_gone { ", whose process is gone" } else { "" };
            let message = format!("{sentence} another operation{state}. Try again when it has ended.");
            return ControlError::new(ErrorCode::OperationInProgress, message).with_meta(meta);
        }
        let server = server_of(&holder.owner);
        let mut details = String::new();
        if let Some(record) = &record {
            let what = if record.kind == OperationKind::Delete { "a destroy" } else { "an apply" };
            let who = self.name_of(&record.actor).await;
            let since = iso(record.started_at);
            details = format!(": {what} that {who} started at {since} on {server}");
            meta["actor"] = json!(record.actor);
        }
        meta["operation_id"] = json!(holder.operation);
        meta["owner"] = json!(holder.owner);
        meta["server"] = server.into();
        meta["since_ms"] = json!(holder.since);
        meta["lease_expires_ms"] = json!(holder.expires_at);
        let state = if is_gone { ". That process is gone" } else { "" };
        let advice = match record.filter(|_| is_gone) {
            Some(record) => self.way_to_end(record).await,
            None => "Wait for it or cancel it.".to_owned(),
        };
        let message = format!("{sentence} operation '{}'{details}{state}. {advice}", holder.operation);
        ControlError::new(ErrorCode::OperationInProgress, message).with_meta(meta)
    }

    /// The advice for an operation whose process is gone.
    async fn way_to_end(&self, record: OperationRecord) -> String {
        match InterruptedOperation::load(&*self.services.reader, record).await {
            Ok(InterruptedOperation { record, open_review: Some(review), .. }) => format!(
                "Finish it with `formwork review apply {review}`, or give up its approval with `formwork cancel {}`.",
                record.id
            ),
            _ => "A server or the next `apply` in its project and environment recovers it, and `cancel` stops it."
                .to_owned(),
        }
    }

    /// The error for a plan that the engine does not begin.
    pub(crate) async fn not_begun(
        &self,
        principal: &Principal,
        error: BeginError,
        plan: &Plan,
    ) -> ControlError {
        match error {
            BeginError::Held(holder) => self.held(principal, &holder).await,
            BeginError::MayLand { step, until } => {
                ControlError::may_land(step, plan, until.since(self.services.clock.now()))
            }
            BeginError::NotAdoptable { step, failure } => {
                ControlError::not_adoptable(step, plan, failure.as_ref())
            }
            BeginError::Moved(step) => ControlError::moved(step, plan),
            BeginError::TooMany { running } => ControlError::new(
                ErrorCode::TooManyOperations,
                format!("{running} operations are already in progress, which is the limit. Try again later."),
            ),
            BeginError::ShuttingDown => ControlError::new(
                ErrorCode::ShuttingDown,
                "The server is shutting down; nothing was started. Try again later.",
            ),
            BeginError::Store(error) => error.into(),
        }
    }

    /// An actor's id, after the name of its user, key or token if it has one.
    async fn name_of(&self, actor: &ActorId) -> String {
        let found = self.services.reader.object(actor.as_str()).await.ok().flatten();
        let name = found.as_ref().and_then(|object| object.names().actor());
        name.map_or_else(|| format!("`{actor}`"), |name| format!("`{name}` ({actor})"))
    }
}

/// The stack, formation or target that is locked.
struct LockedItem {
    /// The start of a sentence that ends with the holder.
    sentence: String,
    /// The stack that it is, or is in.
    stack: StackId,
    /// Its kind, name and state, for programs.
    lock: Json,
}

impl LockedItem {
    /// Describes the item that a lease locks. `record` is the holder's operation, which supplies the stack's name.
    fn from_holder(holder: &LeaseHolder, record: Option<&OperationRecord>) -> Self {
        let (kind, name, state, stack) = match Lock::of_lease(&holder.stack) {
            Lock::Target { project, label, access } => {
                let state = match access {
                    TargetAccess::Use => "in use",
                    TargetAccess::Create => BEING_CREATED,
                    TargetAccess::Change => "being changed",
                };
                ("target", label.to_string(), state, target_stack(&project))
            }
            Lock::Stack(stack) => {
                let name = record
                    .and_then(|record| record.names.get(record.stacks.iter().position(|id| *id == stack)?));
                let kind = if record.is_none_or(is_of_formae) { "stack" } else { "formation" };
                (kind, name.map_or_else(|| stack.to_string(), ToString::to_string), "locked", stack)
            }
        };
        let sentence = format!("The {kind} `{name}` is {state} by");
        Self { sentence, stack, lock: json!({ "kind": kind, "name": name, "state": state }) }
    }
}
