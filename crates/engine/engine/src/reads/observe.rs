//! Reads live objects before a plan is made: in parallel, each with its own deadline.
//!
//! An observation is the result of one such read.

use crate::ObserveRequest;
use crate::calls::answer::{LiveProperties, QueryError};
use crate::calls::rate::Share;
use crate::concurrency::Requester;
use crate::private::FreshPrivate;
use crate::progress::{self, CallKind};
use crate::reads::{QueryClient, TimeLimit, read_request};
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, secret_inputs, secret_places, with_contents};
use crate::shared::Shared;
use crate::targets::{Config, ConfigCache, TargetLocation, target_row};
use formwork_core_model::{
    ActorId, ErrorCode, Failure, NativeId, Object, Observation, OperationErrorCode, Plan, ProjectId, Row,
    RowId, SecretSlots, StackId, Step, Stored, TargetName, TargetRev, TypeCapabilities, same,
};
use formwork_plugin::{CallContext, ResourcePlugin};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The timeout of one read if the type is unknown, in milliseconds.
const TIMEOUT_MILLIS: u64 = 30_000;
/// The factor for the timeout of a plugin that runs a provider. Such a plugin queues its calls, and starts each one's
/// timeout only when it leaves the queue.
const PROVIDER_TURNS: u64 = 12;

/// Makes the read-only plugin calls of one caller that are no step of an operation, such as those that fetch the
/// secrets of a target.
#[derive(Clone)]
pub(crate) struct Observer {
    pub(crate) shared: Arc<Shared>,
    pub(crate) project: ProjectId,
    pub(crate) actor: ActorId,
    /// How many data sources wait for the configuration that is being resolved.
    pub(crate) depth: u8,
    /// Collects the private bytes that reads return, and supplies them for objects that have none stored.
    pub(crate) fresh: Option<Arc<FreshPrivate>>,
    /// Whether a read only asks if an object is at a target. One that fails with `ALREADY_EXISTS` says that the object is
    /// elsewhere, which then counts as gone.
    pub(crate) is_locating: bool,
}

/// The time and rate limits for reading an object.
#[derive(Clone, Copy, Debug)]
struct ReadLimits {
    /// The timeout of one read.
    timeout_millis: u64,
    /// How long an effect may take to become visible.
    settle_millis: u64,
    /// The share of the namespace's rate limit that the reads may use.
    share: Share,
}

/// Whether an observation equals the provider's response to the last write.
pub(crate) fn is_unchanged(seen: &Observation, object: &Object) -> bool {
    match seen {
        Observation::Present { properties, .. } => same(&properties.comparable(), &object.echo.comparable()),
        Observation::Gone { .. } | Observation::Failed { .. } => false,
    }
}

/// The observation of an object whose provider could not be called.
fn not_queried(row: &Row, failure: Failure) -> Observation {
    Observation::Failed { row: row.id.clone(), message: failure.message, unreachable: false }
}

/// Each target's configuration, or the failure to resolve it, by stack and target.
type Configs = BTreeMap<(StackId, TargetRev), Result<Config, Failure>>;

/// The rows to read at each target.
type RowsByTarget = BTreeMap<TargetName, Vec<(Row, ReadLimits)>>;

impl Observer {
    pub(crate) fn new(shared: &Arc<Shared>, project: ProjectId, actor: ActorId) -> Self {
        Self { shared: Arc::clone(shared), project, actor, depth: 0, fresh: None, is_locating: false }
    }

    /// The context of a call that may take this long from now.
    pub(crate) fn context(&self, timeout_millis: u64) -> CallContext {
        let deadline = self.shared.clock.now().plus(timeout_millis);
        CallContext::observing(self.project.clone(), self.actor.clone(), deadline)
    }

    /// Reads the rows' current objects. `known` has the secrets of targets that are not stored yet.
    pub(crate) async fn observe(
        &self,
        request: ObserveRequest,
        known: &SecretSlots,
    ) -> BTreeMap<RowId, Observation> {
        let ObserveRequest { project, trace, rows, targets, types, share, .. } = request;
        let _batch = progress::batch(CallKind::Read, progress::targets_to_read(&rows, &*types));
        let configs = self.configs(&rows, &targets, known).await;
        let mut readable = RowsByTarget::new();
        for row in rows {
            let Some(object) = &row.current else { continue };
            let limits = match types.get(&object.type_name) {
                Some(rules) if rules.abilities().data_source || !rules.capabilities().read => continue,
                Some(rules) => {
                    let TypeCapabilities { timeout_millis, settle_millis, .. } = *rules.capabilities();
                    ReadLimits { timeout_millis, settle_millis, share }
                }
                None => ReadLimits { timeout_millis: TIMEOUT_MILLIS, settle_millis: 0, share },
            };
            readable.entry(object.target.name.clone()).or_default().push((row, limits));
        }
        let configs = &configs;
        let read = |(row, limits): (Row, ReadLimits)| {
            let context = CallContext { trace: trace.clone(), ..self.context(0) };
            async move {
                let object = row.current.as_ref()?;
                let config = configs.get(&(row.stack.clone(), object.target.clone())).cloned();
                let config = config.unwrap_or_else(|| Ok(Config::default()));
                let seen = self.observe_object(&row, object, config, limits, context).await;
                Some((row.id, seen))
            }
        };
        let later = self.take_groups_that_wait(&mut readable);
        let mut seen = self.shared.rates.gates.query_all(&project, readable, &read).await;
        seen.extend(self.shared.rates.gates.query_all(&project, later, &read).await);
        seen.into_iter().flatten().collect()
    }

    /// Takes out the groups whose target also has plain objects of a provider that may not retry. A group makes ten calls of
    /// its own, which the limit of those objects does not count.
    fn take_groups_that_wait(&self, readable: &mut RowsByTarget) -> RowsByTarget {
        let may_not_retry = |(row, _): &(Row, ReadLimits)| {
            self.shared
                .registry
                .plugin(&row.type_name)
                .is_some_and(|plugin| self.shared.rates.gates.may_not_retry(&*plugin))
        };
        let mut later = RowsByTarget::new();
        for (target, rows) in readable {
            if rows.iter().any(may_not_retry) {
                let groups = rows.extract_if(.., |(row, _)| self.shared.registry.is_group(&row.type_name));
                later.insert(target.clone(), groups.collect());
            }
        }
        later
    }

    /// Reads any object of a row, at the target that has this row.
    pub(crate) async fn observe_one(
        &self,
        row: &Row,
        object: &Object,
        target: Option<&Row>,
        cache: &ConfigCache,
        capabilities: &TypeCapabilities,
        context: CallContext,
    ) -> Observation {
        let location = TargetLocation::new(&object.target, target);
        let config = cache.config(&location, self, &SecretSlots::new(), &|_| {}).await;
        let TypeCapabilities { timeout_millis, settle_millis, .. } = *capabilities;
        let limits = ReadLimits { timeout_millis, settle_millis, share: Share::Whole };
        self.observe_object(row, object, config, limits, context).await
    }

    /// Reads an object with the provider versions of its stack. A configuration that could not be resolved gives a
    /// failed observation.
    async fn observe_object(
        &self,
        row: &Row,
        object: &Object,
        config: Result<Config, Failure>,
        limits: ReadLimits,
        context: CallContext,
    ) -> Observation {
        let _call = progress::call(CallKind::Read, &object.target.name);
        match config {
            Ok(config) => {
                let choice = self.shared.versions().for_reading(&row.stack).await;
                choice.scope(self.read_settled(row, object, config, limits, context)).await
            }
            Err(failure) => not_queried(row, failure),
        }
    }

    /// Reads an object. If it seems deleted or changed, reads it again after the type's settle time, because until
    /// then a read may show the state before the last write.
    async fn read_settled(
        &self,
        row: &Row,
        object: &Object,
        config: Config,
        limits: ReadLimits,
        context: CallContext,
    ) -> Observation {
        let first = self.read(row, object, config.clone(), limits, context.clone()).await;
        let has_failed = matches!(first, Observation::Failed { .. });
        if limits.settle_millis == 0 || has_failed || is_unchanged(&first, object) {
            return first;
        }
        let pause = Duration::from_millis(limits.settle_millis);
        crate::log::resource_span(Some(&row.stack), &row.label)
            .in_scope(|| crate::log::pause("a changed object has settled", pause));
        tokio::time::sleep(pause).await;
        self.read(row, object, config, limits, context).await
    }

    /// Reads an object once, with its private bytes, and converts the response to an observation.
    async fn read(
        &self,
        row: &Row,
        object: &Object,
        config: Config,
        ReadLimits { timeout_millis, share, .. }: ReadLimits,
        context: CallContext,
    ) -> Observation {
        let Some(plugin) = self.shared.registry.plugin(&object.type_name) else {
            return not_queried(row, self.shared.registry.missing(&object.type_name));
        };
        let target_config = Requester::current().with_declared_root(&row.id, config.for_plugin(&*plugin));
        let request = read_request(&object.type_name, &object.native_id, target_config, Some(&object.echo));
        let context = CallContext {
            row: Some(row.id.clone()),
            label: Some(row.label.clone()),
            stack: Some(row.stack.clone()),
            ..context
        };
        let Object { type_name, native_id, target, .. } = object;
        let private = match self.shared.private_of(&*plugin, &row.id, type_name, native_id).await {
            Ok(stored) => stored.or_else(|| self.fresh.as_ref()?.get(type_name, &target.name, native_id)),
            Err(failure) => return not_queried(row, failure),
        };
        let client = self.client(&*plugin, &target.name, context, timeout_millis, share);
        match client.read_with_private(&request, private.as_ref()).await {
            Ok((Some(shown), refreshed)) => {
                if let Some((fresh, private)) = self.fresh.as_ref().zip(refreshed.or(private)) {
                    fresh.insert(type_name, &target.name, native_id, private);
                }
                self.present(row, object, shown, &config.redactor)
            }
            Ok((None, _)) => Observation::Gone { row: row.id.clone(), native_id: object.native_id.clone() },
            Err(error) if self.is_locating && error.code() == Some(OperationErrorCode::AlreadyExists) => {
                Observation::Gone { row: row.id.clone(), native_id: object.native_id.clone() }
            }
            Err(error) => Observation::Failed {
                row: row.id.clone(),
                message: self.failure(row, config.secrets, &error).await.message,
                unreachable: error.is_unreachable(),
            },
        }
    }

    /// Builds the observation of an existing object, with its secrets as digests.
    pub(crate) fn present(
        &self,
        row: &Row,
        object: &Object,
        mut shown: LiveProperties,
        redactor: &OperationRedactor,
    ) -> Observation {
        if object.sent.as_plain().is_none() && !self.shared.registry.has_complete_reads(&object.type_name) {
            shown.add_unread_secrets(&object.sent, &object.echo);
        }
        let mut places = secret_places(row, self.shared.registry.hints());
        // A secret may have moved within a list, so its new position must be concealed too.
        formwork_planner::follow_moved(&object.echo, &shown.properties, &self.shared.key, &mut places);
        Observation::Present {
            row: row.id.clone(),
            native_id: object.native_id.clone(),
            properties: shown.concealed(self.secrecy(&places, redactor)),
            at: self.shared.clock.now(),
        }
    }

    /// Reads the object that a user named as the outcome of a step; `None` if it does not exist.
    pub(crate) async fn adoptable(
        &self,
        context: CallContext,
        plan: &Plan,
        step: &Step,
        row: &Row,
        rows: &[Row],
        native_id: &NativeId,
    ) -> Result<Option<Stored>, Failure> {
        let plugin = self.shared.registry.require(&step.type_name)?;
        let timeout = plan.types.get(&step.type_name).map(|pinned| pinned.capabilities.timeout_millis);
        let timeout_millis = timeout.unwrap_or(TIMEOUT_MILLIS);
        let target = target_row(rows.iter(), &step.stack, &step.target.name);
        let location = TargetLocation::new(&step.target, target);
        let config = location.config(self, &SecretSlots::new()).await?;
        let sent = row.intent.as_ref().map(|intent| &intent.sent);
        let request = read_request(&step.type_name, native_id, config.for_plugin(&*plugin), sent);
        let context = CallContext { label: Some(step.label.clone()), ..context };
        let client = self.client(&*plugin, &step.target.name, context, timeout_millis, Share::Whole);
        let shown = match client.read(&request).await {
            Ok(shown) => shown,
            Err(error) => return Err(self.failure(row, config.secrets, &error).await),
        };
        // The intent also has the references that turned out to be secret.
        let mut places = secret_places(row, self.shared.registry.hints());
        places.extend(step.inputs.iter().flat_map(secret_inputs));
        let places = with_contents(row, self.shared.registry.hints(), places);
        Ok(shown.map(|shown| shown.concealed(self.secrecy(&places, &config.redactor))))
    }

    /// A client for read-only calls to a plugin, each with the given timeout.
    pub(crate) fn client<'a>(
        &'a self,
        plugin: &'a dyn ResourcePlugin,
        target: &TargetName,
        context: CallContext,
        timeout_millis: u64,
        share: Share,
    ) -> QueryClient<'a> {
        let turns = if plugin.provider_version().is_some() { PROVIDER_TURNS } else { 1 };
        let time_limit = TimeLimit::PerCall(timeout_millis.saturating_mul(turns));
        QueryClient { plugin, target: target.clone(), shared: &self.shared, context, time_limit, share }
    }

    /// Resolves the configuration of each target that the rows' objects are on, once per target.
    pub(crate) async fn configs(&self, rows: &[Row], targets: &[Row], known: &SecretSlots) -> Configs {
        let mut configs = Configs::new();
        for row in rows {
            let Some(target) = row.current.as_ref().map(|object| &object.target) else { continue };
            let key = (row.stack.clone(), target.clone());
            if *target == TargetRev::default() || configs.contains_key(&key) {
                continue;
            }
            let declared = target_row(targets.iter(), &row.stack, &target.name);
            let location = TargetLocation::new(target, declared);
            let config = location.config(self, known).await;
            configs.insert(key, config);
        }
        configs
    }

    /// The inputs for replacing secrets with digests. Outside an operation, only the target's plaintexts and the paths
    /// of secrets are known.
    fn secrecy<'a>(&'a self, places: &'a SecretPlaces, redactor: &'a OperationRedactor) -> Secrecy<'a> {
        Secrecy { places, redactor, declared: None, key: &self.shared.key }
    }

    /// Converts a read's error to a failure, with the secrets of the row and its target redacted.
    async fn failure(&self, row: &Row, of_target: SecretSlots, error: &QueryError) -> Failure {
        match self.shared.row_slots(&row.id, |_| true).await {
            Ok(mut known) => {
                known.extend(of_target);
                error.failure(&OperationRedactor::new(&known))
            }
            Err(error) => {
                tracing::warn!(%error, row = %row.id, "cannot tell which secrets to redact in a failure");
                Failure::new(ErrorCode::PluginUnavailable, "the object could not be read")
            }
        }
    }
}
