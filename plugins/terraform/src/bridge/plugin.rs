//! Implements [`ResourcePlugin`] for the [`Bridge`], by passing each call to the module that handles it.

use super::change::Change;
use super::{Bridge, process_records, start_lending};
use crate::failure::Failure;
use crate::naming::TypeKind;
use crate::provider::caller::CommonDirectory;
use crate::provider::orphans;
use crate::receipts::{self, ChangeOutcome};
use async_trait::async_trait;
use formwork_model::{ClientToken, LookupRule, OperationErrorCode, RetryRule, TypeCapabilities, TypeName};
use formwork_plugin::{
    CallContext, CallLimits, CancelRequest, Contents, ContentsRequest, CreateRequest, DataRequest,
    DataResult, DeleteRequest, IdentifyRequest, ImportRequest, Imported, ListRequest, ListResult,
    ObjectIdentity, Opinion, PlanChangeRequest, PluginError, PluginType, Private, ProgressResult,
    PropertyProblem, ReadRequest, ReadResult, Receipts, ResourcePlugin, Scope, ScopeRequest, StatusRequest,
    TypeAbilities, UpdateRequest, ValidateRequest, WithPrivate,
};
use std::sync::Arc;
use std::time::Duration;

/// How much longer the host waits than the bridge, so that the bridge's more exact error arrives first.
const HOST_MARGIN_MILLIS: u64 = 45_000;

type PluginResult<T> = Result<T, PluginError>;

/// The host's timeout for a call on which the bridge spends at most `time`.
fn host_timeout_millis(time: Duration) -> u64 {
    time.as_secs() * 1000 + HOST_MARGIN_MILLIS
}

impl From<ChangeOutcome> for WithPrivate<ProgressResult> {
    fn from(ChangeOutcome { result, stored }: ChangeOutcome) -> Self {
        Self::new(result, stored.map(|text| Private::new(text.into_bytes())))
    }
}

#[async_trait]
impl ResourcePlugin for Bridge {
    fn namespace(&self) -> &str {
        &self.settings().namespace
    }

    fn reviews_changes(&self) -> bool {
        false
    }

    /// The provider's resource types and data sources.
    ///
    /// No type has the capability `validate`: that call starts the provider, which a plain `formwork validate` must
    /// not, and `plan_change` validates anyway.
    fn types(&self) -> Vec<PluginType> {
        let common = TypeCapabilities {
            // Providers retry by themselves, and their errors have no codes.
            retry: RetryRule::Never,
            lookup: LookupRule::Token,
            timeout_millis: host_timeout_millis(self.0.options.limits.announced_call()),
            ..TypeCapabilities::of_plugin()
        };
        let types = self.0.installed.index.types.iter().map(|entry| PluginType {
            name: entry.names.type_name.as_str().into(),
            capabilities: TypeCapabilities {
                list: entry.discoverable,
                credential_outputs: entry.sensitive.iter().map(|name| name.as_str().into()).collect(),
                ..common.clone()
            },
        });
        types.collect()
    }

    /// Resource types can be planned and imported, and have receipts. Data sources can only be read.
    fn abilities(&self, resource_type: &TypeName) -> TypeAbilities {
        let none = TypeAbilities::default();
        match self.0.installed.entry(resource_type.as_str()).map(|entry| entry.names.kind) {
            Some(TypeKind::Resource) => none.with_plans().with_imports().with_receipts(),
            Some(TypeKind::DataSource) => none.with_data_source(),
            None => none,
        }
    }

    fn provider_version(&self) -> Option<String> {
        let settings = self.settings();
        Some(format!("{} {} {}", settings.address, settings.version, settings.hash))
    }

    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        let poll_limit = host_timeout_millis(self.0.options.limits.change());
        // A receipt says whether an interrupted change still runs, so recovery need not wait.
        CallLimits::default().with_poll_limit_millis(poll_limit).with_orphan_millis(0)
    }

    /// Identifies the account or cluster behind a target.
    async fn scope(&self, context: &CallContext, request: ScopeRequest) -> PluginResult<Scope> {
        let config = &request.target_config;
        let scope = self.caller(context).scope(self.scope_of(config)).await?;
        Ok(super::scope::or_address(scope, self.settings(), &self.0.options.environment, config))
    }

    /// Lists the managed objects inside each deleted container, such as a bucket.
    async fn list_contents(&self, _: &CallContext, request: ContentsRequest) -> PluginResult<Vec<Contents>> {
        Ok(self.contents_of(&request.objects))
    }

    /// Reports the attributes that name each resource's object, so that two declarations of one object are noticed.
    async fn identify_objects(
        &self,
        _: &CallContext,
        request: IdentifyRequest,
    ) -> PluginResult<Vec<ObjectIdentity>> {
        Ok(self.identities_of(&request.resources))
    }

    async fn create(&self, context: &CallContext, request: CreateRequest) -> PluginResult<ProgressResult> {
        Ok(self.create_with_private(context, request).await?.result)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> PluginResult<ReadResult> {
        Ok(self.read_with_private(context, request, None).await?.result)
    }

    async fn update(&self, context: &CallContext, request: UpdateRequest) -> PluginResult<ProgressResult> {
        Ok(self.update_with_private(context, request, None).await?.result)
    }

    async fn delete(&self, context: &CallContext, request: DeleteRequest) -> PluginResult<ProgressResult> {
        Ok(self.delete_with_private(context, request, None).await?.result)
    }

    async fn status(&self, context: &CallContext, request: StatusRequest) -> PluginResult<ProgressResult> {
        Ok(self.status_with_private(context, request).await?.result)
    }

    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        Ok(self.submit(context, Change::Create(request)).await.into())
    }

    async fn read_with_private(
        &self,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ReadResult>> {
        let found = self.caller(context).scope(self.read_object(&request, private.as_ref())).await;
        let ReadRequest { resource_type, native_id, target_config, .. } = request;
        Ok(match found {
            Ok(Some((native_id, properties, private))) => {
                WithPrivate::new(ReadResult::present(resource_type, native_id, properties), Some(private))
            }
            Ok(None) => ReadResult::absent(resource_type, native_id).into(),
            Err(failure) => {
                // `AlreadyExists` marks a file whose relative path starts in another directory, so that the host can
                // tell it from another file that has the same path.
                let is_elsewhere = self.is_elsewhere(&target_config, private.as_ref());
                let code = if is_elsewhere { OperationErrorCode::AlreadyExists } else { failure.code() };
                ReadResult::failure(resource_type, native_id, code, failure.to_string()).into()
            }
        })
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        Ok(self.submit(context, Change::Update(request, private)).await.into())
    }

    async fn delete_with_private(
        &self,
        context: &CallContext,
        request: DeleteRequest,
        private: Option<Private>,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        Ok(self.submit(context, Change::Delete(request, private)).await.into())
    }

    async fn status_with_private(
        &self,
        context: &CallContext,
        request: StatusRequest,
    ) -> PluginResult<WithPrivate<ProgressResult>> {
        Ok(self.caller(context).scope(self.poll(&request)).await.into())
    }

    async fn list(&self, context: &CallContext, request: ListRequest) -> PluginResult<ListResult> {
        let page = self.caller(context).scope(self.list_page(&request)).await;
        Ok(page.unwrap_or_else(|failure| ListResult::failure(failure.code(), failure.to_string())))
    }

    /// Has the provider plan a declaration. Its rejections are part of the result, and not an error.
    async fn plan_change(&self, context: &CallContext, request: PlanChangeRequest) -> PluginResult<Opinion> {
        match self.caller(context).scope(self.opinion(&request)).await {
            Err(Failure::Rejected(problems)) => Ok(problems
                .into_iter()
                .fold(Opinion::default(), |opinion, problem| opinion.reject(problem.path, problem.message))),
            other => Ok(other?),
        }
    }

    async fn validate(&self, request: ValidateRequest) -> PluginResult<Vec<PropertyProblem>> {
        match self.validation(&request).await {
            Ok(()) => Ok(Vec::new()),
            Err(Failure::Rejected(problems)) => Ok(problems),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn import(&self, context: &CallContext, request: ImportRequest) -> PluginResult<Option<Imported>> {
        Ok(self.caller(context).scope(self.import_object(&request)).await?)
    }

    async fn read_data(&self, context: &CallContext, request: DataRequest) -> PluginResult<DataResult> {
        match self.caller(context).scope(self.read_data_source(&request)).await {
            Err(Failure::Rejected(problems)) => Ok(DataResult::rejected(problems)),
            other => Ok(other?),
        }
    }

    /// Opens the host's directory of receipts, ends the provider processes that an earlier bridge left, and prunes it.
    async fn attach_receipts(&self, given: Receipts) -> PluginResult<()> {
        let opened = receipts::Receipts::open(given.directory.clone(), given.key).map_err(|error| {
            Failure::Unavailable(format!("cannot open `{}`: {error}", given.directory.display()))
        })?;
        orphans::end_all(&process_records(&opened)).await;
        opened.prune();
        self.0.receipts.get_or_init(|| Arc::new(opened));
        let common = self.0.common.get_or_init(|| CommonDirectory::above(&given.directory));
        orphans::end_all(&common.lenders()).await;
        start_lending(self, common);
        Ok(())
    }

    /// Deletes the receipts of changes whose outcomes the host has stored.
    async fn release_receipts(&self, tokens: &[ClientToken]) {
        if let Some(receipts) = self.0.receipts.get() {
            for token in tokens {
                receipts.remove(*token);
            }
        }
    }

    async fn cancel(&self, _: &CallContext, request: CancelRequest) {
        if let Ok(token) = request.request_id.parse() {
            self.0.jobs.cancel(token);
        }
    }

    /// Waits for the changes and the modules' runs that have started, and then stops all provider processes.
    async fn shut_down(&self) {
        self.0.jobs.finish().await;
        let lender = self.0.lender.lock().take();
        if let Some(lender) = lender {
            lender.finish().await;
        }
        self.0.pool.shut_down().await;
    }
}
