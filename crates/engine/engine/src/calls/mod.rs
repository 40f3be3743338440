//! Makes an operation's calls to plugins. Each call has a deadline, its panics are caught, and its response is
//! converted to an answer for the operation.
//!
//! Private bytes are stored encrypted and sent back with each call.
//!
//! The submodules build the requests, limit their rate, convert the responses, and make the reads that go with a call.

pub(crate) mod answer;
mod co_owned;
pub(crate) mod copies;
pub(crate) mod lookup;
mod patch_document;
pub(crate) mod place;
mod prepared;
pub(crate) mod rate;
pub(crate) mod read_back;
pub(crate) mod receipts;
mod recheck;
mod update;
mod write_only;

use crate::concurrency::Requester;
use crate::private::{self, PendingPrivate};
use crate::reads::contents::Transition;
use crate::reads::observe::Observer;
use crate::reads::owning_row::OwningRow;
use crate::reads::recent::ReadInputs;
use crate::reads::{QueryClient, TimeLimit, read_request};
use crate::run::type_limits::FetchedLimits;
use crate::secrets::computed::{compute, traces_slot};
use crate::secrets::inject::{EmptySlot, fill};
use crate::secrets::provider_held::SecretSources;
use crate::secrets::redact::KnownSecrets;
use crate::secrets::respelled::{SpellingRead, marked_places};
use crate::secrets::to_digests::{Secrecy, SecretPlaces, remove_public};
use crate::shared::Shared;
use crate::slots::RowSlotsError;
use crate::targets::{Config, ConfigCache, TargetLocation};
use crate::terraform::roots::DeclaredRoot;
use answer::{CallNotMade, FingerprintRules, RawResponse, Remarks, deadline_failure};
use formwork_core_model::{
    Action, ErrorCode, Failure, Fence, Guard, Json, NativeId, OperationId, Path, Plan, PlanAttachments,
    Planned, RowId, Secret, SecretSlots, SlotId, Step, StepId, Stored, TargetName, Timestamp, TypeName,
};
use formwork_engine_core::{
    Answer, Call, CallKind, PollCall, ReadAnswer, ReadCall, SecretFill, SecretPiece, is_in_scope,
};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteReplacedRequest, DeleteRequest, OperationErrorCode, PluginError,
    Private, ProgressResult, ReadRequest, ReadResult, ResourcePlugin, StatusRequest, UpdateRequest,
    WithPrivate,
};
use futures_util::FutureExt as _;
use place::{Misplaced, PlaceChecks};
use prepared::{Prepared, Request};
use rate::Share;
use read_back::{AnsweredWrite, ReadBack};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use update::Update;

/// The state shared by all calls of one operation.
pub(crate) struct Calls {
    pub(crate) operation: OperationId,
    pub(crate) shared: Arc<Shared>,
    /// Has the project and the caller.
    pub(crate) observer: Observer,
    pub(crate) trace: Option<String>,
    pub(crate) plan: Arc<Plan>,
    pub(crate) slots: SecretSlots,
    pub(crate) attachments: PlanAttachments,
    pub(crate) copies: copies::CopyDirectory,
    pub(crate) secrets: KnownSecrets,
    pub(crate) private: PendingPrivate,
    pub(crate) targets: ConfigCache,
    pub(crate) places: PlaceChecks,
    pub(crate) limits: FetchedLimits,
    /// Set when the operation is dropped. A call that has not been sent by then must not be sent.
    pub(crate) closed: AtomicBool,
}

impl Calls {
    /// Builds the request for a call, with its secrets filled in.
    ///
    /// # Errors
    /// [`CallNotMade`]: this attempt certainly had no effect.
    pub(crate) async fn prepare(
        &self,
        mut call: Call,
        location: &TargetLocation,
        sources: SecretSources,
        fence: Option<Fence>,
        places: SecretPlaces,
    ) -> Result<Prepared, CallNotMade> {
        let plugin = self.shared.registry.require(&call.type_name).map_err(CallNotMade::Refused)?;
        let config = self.config(location).await.map_err(target_error)?;
        // No call goes to a target that leads to another cluster or account than the one that has its resources.
        self.ensure_expected_place(location, &config).await.map_err(|why| why.of_attempt(call.id.attempt))?;
        self.add_foreign_members(&mut call, location, &places).await?;
        let mut target_config = config.for_plugin(&*plugin);
        if matches!(call.kind, CallKind::Delete { .. }) {
            target_config = Requester::current().with_destroyed_root(&call.row, target_config);
        } else {
            Requester::current().forget_root(&call.row);
        }
        let context = CallContext {
            step: Some(call.id.step),
            stack: Some(call.stack.clone()),
            row: Some(call.row.clone()),
            label: Some(call.label.clone()),
            token: Some(call.token),
            attempt: call.id.attempt,
            fence,
            ..self.context(call.not_after)
        };
        let resource_type = call.type_name;
        let mut places = places;
        let request = match call.kind {
            CallKind::Create { properties, secrets } => {
                let has_receipts = plugin.abilities(&resource_type).receipts;
                // Without the first call's receipt the plugin cannot detect a repeat, and might create a duplicate.
                if has_receipts && plugin.token_scope().is_some_and(|scope| !is_in_scope(&call.token, &scope))
                {
                    let message =
                        "the receipt of the first call is in another data directory, or was deleted";
                    return Err(CallNotMade::Unasked(Failure::new(ErrorCode::OutcomeUnknown, message)));
                }
                let (filled, secret_paths) = self
                    .filled(&*plugin, call.id.step, &call.row, &properties, secrets, &sources, call.not_after)
                    .await?;
                places.extend(secret_paths.iter().cloned());
                Request::Create(CreateRequest {
                    resource_type,
                    properties: filled,
                    target_config,
                    secret_paths,
                })
            }
            CallKind::Update {
                native_id,
                prior,
                sent,
                written,
                is_certain,
                schema,
                desired,
                secrets,
                kept,
            } => {
                let (filled, secret_paths) = self
                    .filled(&*plugin, call.id.step, &call.row, &desired, secrets, &sources, call.not_after)
                    .await?;
                places.extend(secret_paths.iter().cloned());
                let update = Update {
                    schema: &schema,
                    prior: &prior,
                    sent: &sent,
                    written: &written,
                    is_certain,
                    desired: &desired,
                    filled: filled.expose(),
                    kept: &kept,
                };
                let (prior_properties, patch_document) =
                    self.prior_and_patch(&*plugin, call.id.step, &call.row, update).await;
                Request::Update(UpdateRequest {
                    resource_type,
                    native_id,
                    prior_properties,
                    patch_document,
                    desired_properties: filled,
                    target_config,
                    secret_paths,
                    kept_paths: kept,
                })
            }
            CallKind::Delete { native_id } => {
                Request::Delete(DeleteRequest { resource_type, native_id, target_config })
            }
        };
        let private = self.private_for(&*plugin, &call.row, &request).await?;
        let redactor = self.secrets.of_step(Some(call.id.step));
        let row = Some(call.row);
        let mut prepared =
            Prepared { plugin, context, request, row, private, places, redactor, replaced: None };
        Box::pin(self.add_copy(&mut prepared)).await?;
        Ok(prepared)
    }

    /// Returns the properties with their secrets in plaintext, and the paths of those secrets.
    #[expect(clippy::too_many_arguments, reason = "its callers take them from calls of different types")]
    pub(crate) async fn filled(
        &self,
        plugin: &dyn ResourcePlugin,
        step: StepId,
        row: &RowId,
        properties: &Stored,
        secrets: Vec<SecretFill>,
        sources: &SecretSources,
        not_after: Timestamp,
    ) -> Result<(Secret<Json>, Vec<Path>), CallNotMade> {
        // Gather the plaintexts: those that the row stores, those that other providers hold, and those that formulas
        // compute from them.
        let mut kept = self.row_secrets(row, &secrets).await?;
        let mut secrets = self.fetch_secrets(secrets, sources, not_after, &mut kept).await?;
        compute(&mut secrets, &self.slots, &mut kept).map_err(CallNotMade::Refused)?;
        for traces in secrets.iter().filter_map(|fill| kept.get(&traces_slot(&fill.path))) {
            plugin.conceal(traces);
        }
        let filled = self.fill(properties, &secrets, &kept)?;
        // The step's redactor must know the secrets before a response can quote them.
        self.secrets.learn(step, &secrets, filled.expose(), &self.slots, &kept);
        Ok((filled, paths(&secrets)))
    }

    /// The private bytes of the object that a request changes.
    async fn private_for(
        &self,
        plugin: &dyn ResourcePlugin,
        row: &RowId,
        request: &Request,
    ) -> Result<Option<Private>, CallNotMade> {
        match request {
            Request::Update(UpdateRequest { resource_type, native_id, .. })
            | Request::Delete(DeleteRequest { resource_type, native_id, .. }) => {
                self.private_of(plugin, row, resource_type, native_id).await
            }
            Request::Create(_) | Request::Status(_) => Ok(None),
        }
    }

    /// The latest private bytes of a row's object; `None` if its type has none.
    pub(crate) async fn private_of(
        &self,
        plugin: &dyn ResourcePlugin,
        row: &RowId,
        type_name: &TypeName,
        native_id: &NativeId,
    ) -> Result<Option<Private>, CallNotMade> {
        if !plugin.abilities(type_name).keeps_private() {
            return Ok(None);
        }
        match self.private.get(row, type_name, native_id) {
            Some(pending) => Ok(Some(pending)),
            None => self.shared.stored_private(row, type_name, native_id).await.map_err(slot_error),
        }
    }

    /// Builds the request for a poll.
    ///
    /// # Errors
    /// [`CallNotMade`]: the polled call may still be running.
    pub(crate) async fn prepare_poll(
        &self,
        poll: PollCall,
        row: Option<RowId>,
        location: &TargetLocation,
        places: SecretPlaces,
    ) -> Result<Prepared, CallNotMade> {
        let PollCall { id: call, type_name, request_id, native_id, deadline, .. } = poll;
        let plugin = self.shared.registry.require(&type_name).map_err(CallNotMade::Unasked)?;
        let config = self.config(location).await.map_err(CallNotMade::Unasked)?;
        // A receipt is read without the target.
        if !plugin.abilities(&type_name).receipts {
            self.ensure_expected_place_to_poll(location, &config).await?;
        }
        let target_config = config.for_plugin(&*plugin);
        let context = CallContext { step: Some(call.step), attempt: call.attempt, ..self.context(deadline) };
        let request =
            Request::Status(StatusRequest { resource_type: type_name, request_id, native_id, target_config });
        let redactor = self.secrets.of_step(Some(call.step));
        Ok(Prepared { plugin, context, request, row, private: None, places, redactor, replaced: None })
    }

    /// Makes a call and returns its answer, with the provider's remarks.
    pub(crate) async fn make(&self, prepared: Prepared, read_back: Option<ReadBack>) -> (Answer, Remarks) {
        let Prepared { plugin, context, request, row, private, mut places, redactor, replaced } = prepared;
        if self.closed.load(Ordering::SeqCst) {
            let failure = Failure::new(ErrorCode::InternalError, "the operation was abandoned");
            return (CallNotMade::Unsent(failure).into(), Remarks::default());
        }
        let polls = matches!(request, Request::Status(_));
        if !polls && self.shared.clock.now() >= context.deadline {
            return (CallNotMade::Unsent(deadline_failure()).into(), Remarks::default());
        }
        let creates = matches!(request, Request::Create(_));
        let known_id = request.native_id().cloned();
        let (type_name, target_config) = request.type_and_target();
        let _write = self.shared.rates.writes.begin();
        let call = dispatch(&*plugin, &context, request, private, replaced);
        let (mut raw, private) = private::split(self.bounded(&*plugin, context.deadline, call).await);
        // Keep the provider's status message, and the new private bytes until the next commit stores them.
        let mut remarks = Remarks::default();
        if let RawResponse::Answer(Ok(result)) = &mut raw {
            remarks.log = answer::take_log(result, &redactor);
            let step = context.step.and_then(|step| self.plan.step(step));
            if let Some((step, response)) = step.zip(result.resource_properties.as_ref()) {
                remove_public(&mut places, response, step, &self.plan, self.shared.registry.hints());
            }
            remarks.note = result
                .status_message
                .as_deref()
                .filter(|text| !text.trim().is_empty())
                .map(|text| redactor.text(text));
            if let (Some(row), Some(id), Some(private)) =
                (&row, result.native_id.as_ref().or(known_id.as_ref()), &private)
            {
                self.private.put(row, &type_name, id, private.clone());
            }
        }
        // A poll that was never sent does not show that the polled call was never sent.
        let raw = match raw {
            RawResponse::Answer(Err(PluginError::Unavailable { namespace, reason })) if polls => {
                RawResponse::Answer(Err(PluginError::Lost { namespace, reason }))
            }
            raw => raw,
        };
        if let RawResponse::Answer(Ok(ProgressResult {
            error_code: Some(OperationErrorCode::Throttling),
            ..
        })) = &raw
        {
            self.shared.rates.bucket(&*plugin).throttled(Instant::now());
        }
        let declared = context.step.and_then(|step| self.declared(step));
        let secrecy = Secrecy { places: &places, redactor: &redactor, declared, key: &self.shared.key };
        let mut answer = answer::progress(raw, creates, &secrecy);
        match (&mut answer, read_back) {
            (Answer::Success { native_id, properties }, Some(read_back)) => {
                let write = AnsweredWrite {
                    calls: self,
                    plugin: &*plugin,
                    context: &context,
                    target_config: &target_config,
                    native_id: native_id.as_ref().or(known_id.as_ref()),
                    private: private.as_ref(),
                    secrecy,
                };
                Box::pin(read_back.complete(&write, properties)).await;
            }
            // These answers may lead to a poll or a retry, which the type's limits govern.
            (Answer::InProgress { .. } | Answer::Failure { .. } | Answer::Lost { unsent: false, .. }, _) => {
                self.limits.fetch(&*plugin, &type_name).await;
            }
            _ => {}
        }
        if !matches!(answer, Answer::InProgress { .. }) {
            remarks.note = None;
        }
        (answer, remarks)
    }

    /// Reads an object.
    pub(crate) async fn read(
        &self,
        read: ReadCall,
        location: &TargetLocation,
        mut places: SecretPlaces,
        owner: Option<Box<OwningRow>>,
    ) -> ReadAnswer {
        let plugin = match self.shared.registry.require(&read.type_name) {
            Ok(plugin) => plugin,
            Err(failure) => return ReadAnswer::Failed { code: None, failure },
        };
        let config = match self.config(location).await {
            Ok(config) => config,
            Err(failure) => return ReadAnswer::Failed { code: None, failure },
        };
        if let Err(why) = self.ensure_expected_place(location, &config).await {
            let code = why.is_permanent().then_some(OperationErrorCode::InvalidRequest);
            return ReadAnswer::Failed { code, failure: why.into_failure() };
        }

        let private = match &owner {
            Some(owner) => self.private_of(&*plugin, &owner.row, &read.type_name, &read.native_id).await,
            None => Ok(None),
        };
        let private = match private {
            Ok(private) => private,
            Err(not_made) => return ReadAnswer::Failed { code: None, failure: not_made.into_failure() },
        };
        let target_config = self.with_declared_root(read.step, config.for_plugin(&*plugin));
        let request = read_request(&read.type_name, &read.native_id, target_config, read.prior.as_ref());
        let (row, label) = owner.as_ref().map(|owner| (owner.row.clone(), owner.label.clone())).unzip();
        let context = CallContext { step: Some(read.step), row, label, ..self.context(read.deadline) };
        let (raw, refreshed) = match self.read_of_plan(&*plugin, read.step, &request, private.as_ref()) {
            Some(answer) => (RawResponse::Answer(Ok(answer.result)), answer.private),
            None => self.read_raw(&*plugin, &context, request.clone(), private).await,
        };
        if let (Some(echo), RawResponse::Answer(Ok(ReadResult { resource_properties: Some(live), .. }))) =
            (&read.prior, &raw)
        {
            // A secret may have moved within a list, so its new position must be concealed too.
            formwork_planner::follow_moved(echo, live, &self.shared.key, &mut places);
        }
        if matches!(&raw, RawResponse::Answer(Ok(result)) if result.error_code.is_some_and(OperationErrorCode::may_pass))
        {
            self.limits.fetch(&*plugin, &read.type_name).await;
        }
        let exists = matches!(&raw, RawResponse::Answer(Ok(ReadResult { error_code: None, .. })));
        if exists && let Some((row, refreshed)) = context.row.as_ref().zip(refreshed) {
            self.private.put(row, &read.type_name, &read.native_id, refreshed);
        }
        let (sent, echo, ignored) = owner.map_or_default(|owner| (owner.sent, owner.echo, owner.ignored));
        let sent = sent.unwrap_or_else(Stored::empty_object);
        // The read after an unanswered update has other prior properties. Whether its secrets arrived is not known.
        let may_omit = echo == read.prior && !self.shared.registry.has_complete_reads(&read.type_name);
        let rules = FingerprintRules {
            provider_plans: plugin.abilities(&read.type_name).plans,
            sent: &sent,
            ignored: ignored.as_ref(),
            written: may_omit.then_some(&sent).zip(echo.as_ref()),
            baseline: match self.plan.step(read.step).map(|step| &step.guard) {
                Some(Guard::Unchanged { baseline, .. }) => baseline.as_deref(),
                _ => None,
            },
        };
        let redactor = self.secrets.of_step(Some(read.step));
        let declared = self.declared(read.step);
        let secrecy = Secrecy { places: &places, redactor: &redactor, declared, key: &self.shared.key };
        let step = self.plan.step(read.step);
        let pasted = step.filter(|_| ignored.is_some()).map_or_default(Step::pasted);
        let mut answer = answer::read(raw, &secrecy, &config.redactor, rules, pasted);
        if let (ReadAnswer::Present { properties, .. }, Some(step)) = (&mut answer, step) {
            let marked = read.prior.as_ref().map_or_default(|echo| marked_places(step, echo));
            if !marked.is_empty() && !plugin.abilities(&read.type_name).keeps_private() {
                let again = SpellingRead { calls: self, plugin: &*plugin, context, request, secrecy };
                Box::pin(again.before_record(properties, &marked)).await;
            }
        }
        answer
    }

    /// A target's configuration with the declaration that reads a step's root module, if it has one.
    fn with_declared_root(&self, step: StepId, config: Secret<Json>) -> Secret<Json> {
        let Some(step) = self.plan.step(step) else { return config };
        let of_request = step.row.existing().and_then(|row| Requester::current().declared_root(row));
        match of_request.or_else(|| DeclaredRoot::of_step(step, &self.slots, &self.attachments)) {
            Some(root) => root.add_to(config),
            None => config,
        }
    }

    /// The plan's answer to the same read, if it is [recent](crate::reads::recent).
    fn read_of_plan(
        &self,
        plugin: &dyn ResourcePlugin,
        step: StepId,
        request: &ReadRequest,
        private: Option<&Private>,
    ) -> Option<WithPrivate<ReadResult>> {
        // A call with an unknown outcome may have taken effect since.
        if self.plan.step(step)?.action == Action::Resolve {
            return None;
        }
        let inputs = ReadInputs::new(plugin, &self.shared.rates.writes, request, private)?;
        let requester = Requester::current();
        requester.recent_reads()?.take(&inputs)
    }

    /// Sends a read, and returns the uninterpreted response with the object's refreshed private bytes. Throttling
    /// lowers the plugin's rate limit.
    pub(crate) async fn read_raw(
        &self,
        plugin: &dyn ResourcePlugin,
        context: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> (RawResponse<ReadResult>, Option<Private>) {
        let read = private::read(plugin, context, request, private);
        let (raw, refreshed) = private::split(self.bounded(plugin, context.deadline, read).await);
        if let RawResponse::Answer(Ok(ReadResult {
            error_code: Some(OperationErrorCode::Throttling), ..
        })) = &raw
        {
            self.shared.rates.bucket(plugin).throttled(Instant::now());
        }
        (raw, refreshed)
    }

    /// Waits for a plugin's response until the deadline. A panic is treated as a crash of the plugin.
    pub(crate) async fn bounded<T>(
        &self,
        plugin: &dyn ResourcePlugin,
        deadline: Timestamp,
        call: impl Future<Output = Result<T, PluginError>>,
    ) -> RawResponse<T> {
        bounded(plugin.namespace(), deadline.since(self.shared.clock.now()), call).await
    }

    /// The properties that a step declares.
    pub(crate) fn declared(&self, step: StepId) -> Option<&Planned> {
        self.plan.step(step)?.after.as_ref()
    }

    /// The reads that the plan of a step's group was made with.
    pub(crate) fn shown_reads(&self, step: StepId) -> Option<&Secret<Json>> {
        let step = self.plan.step(step)?;
        self.attachments.group_reads.get(&step.key())
    }

    /// The target whose concurrency a step's calls count against.
    pub(crate) fn target_of(&self, step: Option<StepId>) -> TargetName {
        step.and_then(|step| self.plan.step(step)).map_or_else(|| "".into(), |step| step.target.name.clone())
    }

    /// The context of a call that has no token.
    pub(crate) fn context(&self, deadline: Timestamp) -> CallContext {
        CallContext {
            operation: Some(self.operation.clone()),
            trace: self.trace.clone(),
            ..CallContext::observing(self.observer.project.clone(), self.observer.actor.clone(), deadline)
        }
    }

    /// A client for the reads that a step makes besides its own call. They carry no token and no fence.
    pub(crate) fn client<'a>(
        &'a self,
        plugin: &'a dyn ResourcePlugin,
        context: CallContext,
        time_limit: TimeLimit,
    ) -> QueryClient<'a> {
        let target = self.target_of(context.step);
        let context = CallContext { token: None, fence: None, ..context };
        QueryClient { plugin, target, shared: &self.shared, context, time_limit, share: Share::Whole }
    }

    /// Resolves a target's configuration for a plugin, and checks that it leads to the right place.
    pub(crate) async fn target_config(
        &self,
        plugin: &dyn ResourcePlugin,
        location: &TargetLocation,
    ) -> Result<Secret<Json>, Failure> {
        let config = self.config(location).await?;
        self.ensure_expected_place(location, &config).await.map_err(Misplaced::into_failure)?;
        Ok(config.for_plugin(plugin))
    }

    /// Resolves a target's configuration. Its secrets are added to the operation's redactor, so that they are removed
    /// from the plugin's responses.
    pub(crate) async fn config(&self, location: &TargetLocation) -> Result<Config, Failure> {
        let learn = |config: &Config| self.secrets.learn_all(&config.secrets);
        self.targets.config(location, &self.observer, &self.slots, &learn).await
    }

    /// Inserts the plaintexts into stored properties. Each comes from the operation's slots or else from `kept`.
    fn fill(
        &self,
        stored: &Stored,
        fills: &[SecretFill],
        kept: &SecretSlots,
    ) -> Result<Secret<Json>, CallNotMade> {
        fill(stored, fills, &|slot| self.slots.get(slot).or_else(|| kept.get(slot))).map_err(
            |EmptySlot(slot)| {
                let message = format!("the plaintext of `{slot}` is needed, but is not available");
                CallNotMade::Refused(Failure::new(ErrorCode::SecretUnavailable, message))
            },
        )
    }

    /// Loads the plaintexts that a call needs and that the operation lacks. The row stores them from an earlier
    /// operation.
    async fn row_secrets(&self, row: &RowId, fills: &[SecretFill]) -> Result<SecretSlots, CallNotMade> {
        let missing: Vec<&SlotId> = fills
            .iter()
            .flat_map(|fill| &fill.pieces)
            .filter_map(|piece| match piece {
                SecretPiece::Slot(slot) => Some(slot),
                _ => None,
            })
            .filter(|slot| !self.slots.contains_key(*slot))
            .collect();
        if missing.is_empty() {
            return Ok(SecretSlots::new());
        }
        let opened = self.shared.row_slots(row, |slot| missing.contains(&slot)).await;
        opened.map_err(slot_error)
    }
}

/// Classifies a failure to open a row's slots as temporary or permanent.
fn slot_error(error: RowSlotsError) -> CallNotMade {
    match error {
        RowSlotsError::Unread => CallNotMade::Unsent(error.into()),
        RowSlotsError::Slot(_) => CallNotMade::Refused(error.into()),
    }
}

/// Waits up to `millis` for a plugin's response. A panic is treated as a crash of the plugin.
pub(crate) async fn bounded<T>(
    namespace: &str,
    millis: u64,
    call: impl Future<Output = Result<T, PluginError>>,
) -> RawResponse<T> {
    let caught = AssertUnwindSafe(call).catch_unwind();
    match tokio::time::timeout(Duration::from_millis(millis), caught).await {
        Ok(Ok(answer)) => RawResponse::Answer(answer),
        // The panic's payload is ignored because it may contain the request's secrets.
        Ok(Err(_)) => RawResponse::Answer(Err(PluginError::Lost {
            namespace: namespace.to_owned(),
            reason: "it panicked during the call".to_owned(),
        })),
        Err(_) => RawResponse::Deadline,
    }
}

/// Classifies a failure to resolve a target's configuration as temporary or permanent.
fn target_error(failure: Failure) -> CallNotMade {
    // The store could not be read, which may be temporary.
    if failure.code == ErrorCode::InternalError.as_str() {
        return CallNotMade::Unsent(failure);
    }
    CallNotMade::Refused(failure)
}

fn paths(fills: &[SecretFill]) -> Vec<Path> {
    fills.iter().map(|fill| fill.path.clone()).collect()
}

/// Sends a request to the plugin's method for it. `replaced` is set for the delete of an object that is then created
/// again.
async fn dispatch(
    plugin: &dyn ResourcePlugin,
    context: &CallContext,
    request: Request,
    private: Option<Private>,
    replaced: Option<Transition>,
) -> Result<WithPrivate<ProgressResult>, PluginError> {
    match request {
        Request::Create(request) => plugin.create_with_private(context, request).await,
        Request::Update(request) => plugin.update_with_private(context, request, private).await,
        // The row of a data source that becomes a resource has nothing to delete.
        Request::Delete(request) if plugin.abilities(&request.resource_type).data_source => {
            Ok(ProgressResult::deleted(request.native_id).into())
        }
        Request::Delete(request) => match replaced {
            Some(Transition { prior, desired })
                if !plugin.abilities(&request.resource_type).keeps_private() =>
            {
                let request = DeleteReplacedRequest::new(request, prior, desired);
                plugin.delete_replaced(context, request).await.map(WithPrivate::from)
            }
            _ => plugin.delete_with_private(context, request, private).await,
        },
        Request::Status(request) => plugin.status_with_private(context, request).await,
    }
}
