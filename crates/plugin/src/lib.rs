//! The SDK for resource plugins: the trait, its requests and its results.
//!
//! The engine treats a plugin in this process, a plugin process and a signed HTTP handler alike:
//! each is a [`ResourcePlugin`].
//!
//! An author's process needs the feature `serve`: its `main` is one call of `run`. Without features the crate is the
//! trait alone.
//!
//! An object is the real thing that a resource stands for, and its *native id* is the provider's id of it. A *target*
//! is a provider configuration: an address and credentials.
//!
//! **Architecture invariant:** nothing here knows of stacks or plans. A plugin is told what to do
//! with one object.

mod call_limits;
mod configuration;
mod contents;
mod context;
mod data;
mod error;
mod host_paths;
mod identity;
mod import;
mod opinion;
mod private;
mod receipts;
mod request;
mod result;
mod retry_advice;
mod review;
mod scope;
#[cfg(feature = "serve")]
mod serve;
mod undo;
#[cfg(feature = "wire")]
pub mod wire;

pub use call_limits::CallLimits;
pub use configuration::{
    FilterCondition, LabelConfig, MatchFilter, PluginType, RateLimitConfig, RateLimitScope,
};
pub use contents::{Contents, ContentsRequest, DeleteReplacedRequest, Fate, ManagedObject};
pub use context::CallContext;
pub use data::{DataRequest, DataResult};
pub use error::PluginError;
pub use formwork_model::{FindingCode, OperationErrorCode, TypeAbilities};
pub use host_paths::HostPaths;
pub use identity::{
    AttributeRole, EXISTED, IdentifyRequest, IdentifyingAttribute, ObjectIdentity, ResourceProperties,
};
pub use import::{ImportRequest, ImportSource, Imported};
pub use opinion::{Finding, Opinion, PlanChangeRequest, PropertyChange};
pub use private::{Private, WithPrivate};
pub use receipts::{CancelRequest, Receipts};
pub use request::{
    CreateRequest, DeleteRequest, ListRequest, ReadRequest, StatusRequest, UpdateRequest, ValidateRequest,
};
pub use result::{
    DeleteBlocker, ListResult, Operation, OperationStatus, ProgressResult, PropertyProblem, ReadResult,
};
pub use review::{ChangeKind, Review, ReviewRequest};
pub use scope::{Scope, ScopeRequest};
#[cfg(feature = "serve")]
pub use serve::{
    About, ServeError, ServeOptions, SettingsError, run, run_with, serve, serve_as, serve_with, settings,
};
pub use undo::{IF_EMPTY, REPLACED, UNDO};

use async_trait::async_trait;
use formwork_model::{ClientToken, Json, Secret, TypeName};

/// A provider of resources. Methods with a default implementation are optional.
#[async_trait]
pub trait ResourcePlugin: Send + Sync + 'static {
    /// The prefix of the plugin's types, which share one rate limit.
    fn namespace(&self) -> &str;

    /// The types that the plugin serves, and how the engine may treat each. A plugin process announces these; an
    /// in-process plugin is registered with its types instead.
    fn types(&self) -> Vec<PluginType> {
        Vec::new()
    }

    /// The optional calls that a type answers. A plugin process announces these with its types.
    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        let _ = resource_type;
        TypeAbilities::default()
    }

    /// The exact program behind the plugin, if that is not the plugin itself: a provider's address, version and hash.
    /// A plan that uses its opinions is applied only with the same text.
    fn provider_version(&self) -> Option<String> {
        None
    }

    /// How many calls per second the provider tolerates.
    fn rate_limit(&self) -> RateLimitConfig {
        RateLimitConfig::default()
    }

    /// The limits on retries, polls and recovery for a type's calls. Called only when a limit is needed.
    async fn call_limits(&self, resource_type: &TypeName) -> CallLimits {
        let _ = resource_type;
        CallLimits::default()
    }

    /// Filters for the objects that discovery skips.
    fn discovery_filters(&self) -> Vec<MatchFilter> {
        Vec::new()
    }

    /// Reports a target's secret that later calls will contain, so that it can be removed from the plugin's log.
    /// Secrets in a call's properties are identified by its `secret_paths`.
    fn conceal(&self, _secret: &Secret<Json>) {}

    /// How discovered objects get their labels.
    fn label_config(&self) -> LabelConfig {
        LabelConfig::default()
    }

    /// Returns a stable id of the place behind a target; see [`Scope`]. It must change nothing at the provider.
    /// The default is the empty scope: resources then never move between targets without being replaced.
    ///
    /// # Errors
    /// [`PluginError`] if the target cannot be reached or rejects the credentials. Never guess a scope.
    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> Result<Scope, PluginError> {
        let _ = (context, request);
        Ok(Scope::default())
    }

    /// Creates an object.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only; a refusal is a [`ProgressResult`] with
    /// [`OperationStatus::Failure`].
    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError>;

    /// Reads an object. "Not found" is an error code in the result.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError>;

    /// Changes an object in place.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError>;

    /// Deletes an object; one that is not there counts as deleted.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn delete(
        &self,
        context: &CallContext,
        request: DeleteRequest,
    ) -> Result<ProgressResult, PluginError>;

    /// Reviews a planned update, replacement or delete, and must change nothing. The plan shows the warnings below the
    /// change; a rejection fails the plan. The default has no objection.
    ///
    /// # Errors
    /// [`PluginError`] if the change could not be checked. The plan then says so in a warning.
    async fn review_change(
        &self,
        context: &CallContext,
        request: ReviewRequest,
    ) -> Result<Review, PluginError> {
        let _ = (context, request);
        Ok(Review::default())
    }

    /// Whether [`review_change`](Self::review_change) can ever warn or reject. `false` saves a call for each change.
    fn reviews_changes(&self) -> bool {
        true
    }

    /// Finds the objects that a plan's deletes at one target would also delete, and must change nothing. The plan is
    /// rejected if it would lose an object that it means to keep. For a delete without an entry in the result, which
    /// is the default, Formwork uses the parents that the schema declares.
    ///
    /// # Errors
    /// [`PluginError`] if the plugin cannot find out which of the remaining objects would be lost. The plan is then
    /// rejected. A failure to list unmanaged objects is one of [`Contents::warnings`] instead.
    async fn list_contents(
        &self,
        context: &CallContext,
        request: ContentsRequest,
    ) -> Result<Vec<Contents>, PluginError> {
        let _ = (context, request);
        Ok(Vec::new())
    }

    /// Reports the objects of some resources, with their identities and containers, and must change nothing. Called before
    /// a plan deletes an object, if the project has one of the plugin's [groups](TypeAbilities::groups_objects). Leave out
    /// an object that no other resource can have.
    ///
    /// A plugin whose provider [plans](TypeAbilities::plans) is also asked about its plain resources, before creates and
    /// deletes. It then gets only their short values.
    ///
    /// # Errors
    /// [`PluginError`] if there is no answer, which is the default. For groups, the plan is then rejected.
    async fn identify_objects(
        &self,
        context: &CallContext,
        request: IdentifyRequest,
    ) -> Result<Vec<ObjectIdentity>, PluginError> {
        let _ = (context, request);
        Err(PluginError::Failed {
            code: formwork_model::ErrorCode::PluginUnavailable,
            message: format!("the plugin of `{}` cannot identify objects", self.namespace()),
            meta: Json::Null,
        })
    }

    /// [`delete`](Self::delete), for an object that the plan then creates again. The plugin may leave its contents for
    /// the successor. Not called for a type that has [`Private`] bytes.
    ///
    /// # Errors
    /// As for `delete`.
    async fn delete_replaced(
        &self,
        context: &CallContext,
        request: DeleteReplacedRequest,
    ) -> Result<ProgressResult, PluginError> {
        Ok(self.delete_with_private(context, request.delete, None).await?.result)
    }

    /// Polls a call that returned [`OperationStatus::InProgress`]. A plugin whose calls always finish before they
    /// return need not implement this.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn status(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<ProgressResult, PluginError> {
        let _ = context;
        let message = format!("No call goes on under the id `{}`", request.request_id);
        Ok(ProgressResult::failure(Operation::CheckStatus, OperationErrorCode::NotFound, message))
    }

    /// Lists the native ids of a type, a page at a time. The default, an empty page, suits types whose capabilities
    /// say that they cannot be listed.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn list(&self, context: &CallContext, request: ListRequest) -> Result<ListResult, PluginError> {
        let _ = (context, request);
        Ok(ListResult::default())
    }

    /// The reasons why deleting these objects would be rejected. Called before a destroy starts, if one of their types
    /// has the `delete_blockers` capability. A blocker that is itself among the objects does not count. Types of other
    /// plugins are skipped.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn delete_blockers(
        &self,
        context: &CallContext,
        objects: &[(TypeName, formwork_model::NativeId)],
    ) -> Result<Vec<DeleteBlocker>, PluginError> {
        let _ = (context, objects);
        Ok(Vec::new())
    }

    /// Finds problems in declared properties that the type's rules cannot express. Called before planning, and only for
    /// types with the `validate` capability. A message should name its property.
    ///
    /// # Errors
    /// [`PluginError`] if the question could not be answered.
    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        let _ = request;
        Ok(Vec::new())
    }

    /// [`validate`](Self::validate) for several resources, with one answer for each, in order. The host overrides it to
    /// send them to a plugin's process in one call. That process calls `validate` for each.
    #[doc(hidden)]
    async fn validate_batch(
        &self,
        requests: Vec<ValidateRequest>,
    ) -> Vec<Result<Vec<PropertyProblem>, PluginError>> {
        let mut answers = Vec::with_capacity(requests.len());
        for request in requests {
            answers.push(self.validate(request).await);
        }
        answers
    }

    /// [`create`](Self::create), for a plugin that has [`Private`] bytes. Formwork calls only this method.
    ///
    /// # Errors
    /// As for `create`.
    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        self.create(context, request).await.map(WithPrivate::from)
    }

    /// [`read`](Self::read), for a plugin that has [`Private`] bytes. There are none for an object that was only listed.
    ///
    /// # Errors
    /// As for `read`.
    async fn read_with_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ReadResult>, PluginError> {
        let _ = private;
        self.read(context, request).await.map(WithPrivate::from)
    }

    /// [`update`](Self::update), for a plugin that has [`Private`] bytes. If the provider now wants a replacement, fail
    /// with `INVALID_REQUEST` and change nothing.
    ///
    /// # Errors
    /// As for `update`.
    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let _ = private;
        self.update(context, request).await.map(WithPrivate::from)
    }

    /// [`delete`](Self::delete), for a plugin that has [`Private`] bytes.
    ///
    /// # Errors
    /// As for `delete`.
    async fn delete_with_private(
        &self,
        context: &CallContext,
        request: DeleteRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let _ = private;
        self.delete(context, request).await.map(WithPrivate::from)
    }

    /// [`status`](Self::status), for a plugin that has [`Private`] bytes. They count only in the final result.
    ///
    /// # Errors
    /// As for `status`.
    async fn status_with_private(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        self.status(context, request).await.map(WithPrivate::from)
    }

    /// Says what sending some properties would change, and must change nothing. Many of these calls run at once.
    ///
    /// A type that [`plans`](TypeAbilities::plans) is asked about every declared resource while planning, and again just
    /// before an update. A type with [`dry_runs`](TypeAbilities::dry_runs) is asked while planning, about the creates
    /// and updates only. Neither is asked while its target's configuration is not known.
    ///
    /// # Errors
    /// [`PluginError`] if there is no answer. That fails the plan of a type that `plans`, and is a warning otherwise.
    async fn plan_change(
        &self,
        context: &CallContext,
        request: PlanChangeRequest,
    ) -> Result<Opinion, PluginError> {
        let _ = context;
        Err(unsupported("plan changes", &request.resource_type))
    }

    /// Imports an object of a type that [`imports`](TypeAbilities::imports); `None` if there is no such object.
    ///
    /// # Errors
    /// [`PluginError::Failed`] with the provider's reason.
    async fn import(
        &self,
        context: &CallContext,
        request: ImportRequest,
    ) -> Result<Option<Imported>, PluginError> {
        let _ = context;
        Err(unsupported("import objects", &request.resource_type))
    }

    /// Reads a [data source](TypeAbilities::data_source). No other call is made for such a type.
    ///
    /// # Errors
    /// [`PluginError`] for the unexpected only.
    async fn read_data(
        &self,
        context: &CallContext,
        request: DataRequest,
    ) -> Result<DataResult, PluginError> {
        let _ = context;
        Err(unsupported("read data", &request.resource_type))
    }

    /// Gives the plugin its directory for [`Receipts`]. Called once in each process, before the first call about an
    /// object, if one of its types has [`receipts`](TypeAbilities::receipts).
    ///
    /// # Errors
    /// [`PluginError`] if the directory cannot be used. The plugin is then unavailable.
    async fn attach_receipts(&self, receipts: Receipts) -> Result<(), PluginError> {
        let _ = receipts;
        Ok(())
    }

    /// Says that the outcomes of these calls are stored, so their receipts can be removed. A token may have none. After
    /// a crash a token may never be released.
    async fn release_receipts(&self, tokens: &[ClientToken]) {
        let _ = tokens;
    }

    /// The [`Receipts::token_scope`] of a hosted plugin. The host implements this; a plugin need not.
    fn token_scope(&self) -> Option<String> {
        None
    }

    /// Asks the plugin to stop an unfinished call, because Formwork stops polling it: after a forced cancel, or at
    /// [`CallLimits::poll_limit_millis`]. Its outcome must still be found later under its token.
    async fn cancel(&self, context: &CallContext, request: CancelRequest) {
        let _ = (context, request);
    }

    /// Called once when the plugin's process takes no more calls, to finish background work and stop child processes.
    /// `ServeOptions` says how long it may take.
    async fn shut_down(&self) {}
}

/// The error of an optional call that a plugin does not have.
fn unsupported(action: &str, resource_type: &TypeName) -> PluginError {
    PluginError::Failed {
        code: formwork_model::ErrorCode::PluginUnavailable,
        message: format!("the plugin of `{resource_type}` cannot {action}"),
        meta: Json::Null,
    }
}
