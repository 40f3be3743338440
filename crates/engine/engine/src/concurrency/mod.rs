//! Decides how many calls run at once. A call needs a [`Turn`]: one of its command's `--parallelism`, and then one of its
//! target's limit, which adapts to the service.
//!
//! A gate enforces one such limit.

mod gate;
mod limit;
mod requester;
#[cfg(test)]
mod simulation;
mod trial;

pub(crate) use gate::Gate;
pub(crate) use limit::CallOutcome;
pub use requester::Requester;

use crate::calls::rate::Share;
use crate::log;
use formwork_core_model::group::is_group;
use formwork_core_model::{IntentKind, OperationErrorCode, PluginHints, ProjectId, TargetName, TypeName};
use formwork_plugin::ResourcePlugin;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, FuturesUnordered, StreamExt as _};
use gate::Pass;
use limit::Bounds;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

/// The most reads that any target gets at once.
pub(crate) const MAX_READS: usize = Bounds::PROVIDER_READS.max as usize;
/// The calls that one call of a group makes at once, which is Terraform's default.
const CALLS_OF_GROUP: u16 = 10;
/// The number of targets that one batch of queries works on at once.
const TARGETS_AT_ONCE: usize = 32;
/// The time after which an unused limit starts afresh, as an idle TCP connection does. It also bounds the table.
const FORGET_AFTER: Duration = Duration::from_secs(60);

/// The purpose of a call. Latencies are compared only among calls with the same type and purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    Read,
    List,
    Import,
    Poll,
    /// A provider's plan of a change.
    Question,
    Write(IntentKind),
}

/// The calls that share a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Reads,
    /// Questions mostly need the processor. Their queue says nothing about the service.
    Questions,
    /// The polls of writes that hold no turn. A poll may go on to read, so it must not hold a place of the reads.
    Polls,
    Writes,
    /// The reads, questions and writes of steps, for a provider that may not retry a throttled request. A failed write
    /// cannot be repeated, and a read could use up the rate that it needs. So together they keep to Terraform's ten calls.
    Steps,
}

impl Purpose {
    fn class(self) -> Class {
        match self {
            Self::Read | Self::List | Self::Import => Class::Reads,
            Self::Poll => Class::Polls,
            Self::Question => Class::Questions,
            Self::Write(_) => Class::Writes,
        }
    }
}

impl CallOutcome {
    /// The outcome of a call that failed, with the protocol's code if it has one.
    pub(crate) fn of_failure(code: Option<OperationErrorCode>) -> Self {
        match code {
            Some(OperationErrorCode::Throttling) => Self::Throttled,
            Some(OperationErrorCode::NotFound | OperationErrorCode::AlreadyExists) => Self::Inconclusive,
            _ => Self::Failed,
        }
    }
}

/// The place and the kind of a call.
#[derive(Clone, Copy)]
pub(crate) struct CallDescriptor<'a> {
    pub(crate) plugin: &'a dyn ResourcePlugin,
    pub(crate) project: &'a ProjectId,
    pub(crate) target: &'a TargetName,
    pub(crate) type_name: &'a TypeName,
    pub(crate) purpose: Purpose,
    /// Whether it is a step's own call, and not one of a plan or within another call.
    pub(crate) is_of_step: bool,
}

/// The limits of all targets, shared by all commands.
#[derive(Debug)]
pub(crate) struct Gates {
    hints: Arc<PluginHints>,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    targets: BTreeMap<(ProjectId, TargetName), Vec<Entry>>,
    swept_at: Option<Instant>,
}

#[derive(Debug)]
struct Entry {
    /// A module call uses the target of another plugin.
    namespace: String,
    class: Class,
    gate: Arc<Gate>,
}

/// A request for a turn.
pub(crate) struct TurnRequest {
    pub(crate) gate: Arc<Gate>,
    requester: Requester,
    share: Share,
    kind: (TypeName, Purpose),
    /// The number of the requester's turns that it takes.
    weight: u16,
}

impl TurnRequest {
    /// Waits for the turn. The first poll takes a place in the queue.
    pub(crate) async fn granted(self) -> Turn {
        let asked_at = Instant::now();
        let of_command = self.requester.acquire(self.weight).await;
        let queued_at = Instant::now();
        let pass = self.gate.enter(self.requester.id(), self.share).await;
        if log::is_on() {
            let parallelism = self.requester.parallelism().map(|calls| u32::from(calls.get()));
            log::waited("--parallelism", parallelism, queued_at.duration_since(asked_at));
            log::waited(
                "the target's limit of concurrent calls",
                Some(self.gate.limit()),
                queued_at.elapsed(),
            );
        }
        Turn { pass, kind: Some(self.kind), _of_command: of_command }
    }
}

/// The right to have one call in flight, until it is dropped. The default is that of a call which no limit counts.
#[derive(Debug, Default)]
pub(crate) struct Turn {
    pass: Option<Pass>,
    /// `None` once the call is sent.
    kind: Option<(TypeName, Purpose)>,
    _of_command: Option<OwnedSemaphorePermit>,
}

impl Turn {
    /// Starts to measure the call's latency. The time before this was spent in Formwork's own queues.
    pub(crate) fn sent(&mut self) {
        if let (Some(pass), Some(kind)) = (&mut self.pass, self.kind.take()) {
            pass.sent(kind);
        }
    }

    pub(crate) fn is_sent(&self) -> bool {
        self.kind.is_none()
    }

    /// Notes that the write is still in progress.
    pub(crate) fn continues(&self) {
        if let Some(pass) = &self.pass {
            pass.continues();
        }
    }

    /// Whether the number of calls at once may explain this outcome, so that a call without effect should be repeated.
    pub(crate) fn may_have_caused(&self, outcome: CallOutcome) -> bool {
        outcome == CallOutcome::Failed && self.pass.as_ref().is_some_and(Pass::is_strained)
    }

    /// Ends the turn, and adjusts the limit by the call's outcome and latency.
    pub(crate) fn end(mut self, outcome: CallOutcome) {
        if let Some(pass) = &mut self.pass {
            pass.outcome = outcome;
        }
    }
}

impl Gates {
    pub(crate) fn new(hints: Arc<PluginHints>) -> Self {
        Self { hints, table: Mutex::default() }
    }

    /// Prepares the request for a call's turn.
    pub(crate) fn request(
        &self,
        call: CallDescriptor<'_>,
        requester: Requester,
        share: Share,
    ) -> TurnRequest {
        let CallDescriptor { plugin, type_name, purpose, .. } = call;
        let is_group = is_group(type_name, plugin.abilities(type_name));
        let gate = self.gate(call, self.class_of(call, &requester), is_group);
        if let Some(calls) = requester.parallelism() {
            gate.start_at(calls.get().into());
        }
        let weight = if is_group { CALLS_OF_GROUP } else { 1 };
        TurnRequest { gate, requester, share, kind: (type_name.clone(), purpose), weight }
    }

    /// Makes a query for each item, with as many under way for each target as its limit can use. The others are not built
    /// yet, so they take no memory.
    pub(crate) fn query_all<'a, Item, Query>(
        &'a self,
        project: &'a ProjectId,
        items: BTreeMap<TargetName, Vec<Item>>,
        query: &'a (impl Fn(Item) -> Query + Sync),
    ) -> BoxFuture<'a, Vec<Query::Output>>
    where
        Item: Send + 'a,
        Query: Future + Send + 'a,
        Query::Output: Send + 'a,
    {
        let mut batches: Vec<BoxFuture<'a, Vec<Query::Output>>> = Vec::new();
        for (target, items) in items {
            batches.push(Box::pin(async move {
                let key = (project.clone(), target);
                let mut answers = Vec::with_capacity(items.len());
                let mut under_way = FuturesUnordered::new();
                for item in items {
                    while under_way.len() >= self.window(&key) {
                        answers.extend(under_way.next().await);
                    }
                    under_way.push(query(item));
                }
                while let Some(answer) = under_way.next().await {
                    answers.push(answer);
                }
                answers
            }));
        }
        Box::pin(stream::iter(batches).buffer_unordered(TARGETS_AT_ONCE).concat())
    }

    /// The number of queries to keep under way for a target.
    fn window(&self, key: &(ProjectId, TargetName)) -> usize {
        if let Some(calls) = Requester::current().parallelism() {
            return usize::from(calls.get()).min(MAX_READS);
        }
        let mut window = Bounds::PLUGIN_READS.initial;
        for entry in self.table.lock().targets.get(key).into_iter().flatten() {
            if matches!(entry.class, Class::Reads | Class::Questions) {
                window = window.max(entry.gate.limit());
            }
        }
        window as usize
    }

    /// Whether a plugin runs a provider that may fail on a throttled request.
    pub(crate) fn may_not_retry(&self, plugin: &dyn ResourcePlugin) -> bool {
        plugin.provider_version().is_some() && !self.hints.allows_many_writes(plugin.namespace())
    }

    fn class_of(&self, call: CallDescriptor<'_>, requester: &Requester) -> Class {
        let wants_more = requester
            .parallelism()
            .is_some_and(|calls| u32::from(calls.get()) > Bounds::PROVIDER_WRITES.initial);
        let is_cautious = call.is_of_step
            && call.purpose != Purpose::Poll
            && !wants_more
            && self.may_not_retry(call.plugin);
        if is_cautious { Class::Steps } else { call.purpose.class() }
    }

    /// The gate of a call's target, plugin and class of call. It is created on first use.
    fn gate(&self, call: CallDescriptor<'_>, class: Class, is_group: bool) -> Arc<Gate> {
        let namespace = call.plugin.namespace();
        let mut table = self.table.lock();
        table.sweep(Instant::now());
        let entries = table.targets.entry((call.project.clone(), call.target.clone())).or_default();
        if let Some(entry) = entries.iter().find(|entry| entry.class == class && entry.namespace == namespace)
        {
            return Arc::clone(&entry.gate);
        }
        let runs_provider = call.plugin.provider_version().is_some();
        let bounds = match class {
            Class::Steps => Bounds::PROVIDER_WRITES.fixed(),
            Class::Writes if runs_provider => Bounds::PROVIDER_WRITES,
            Class::Writes | Class::Polls => Bounds::PLUGIN_WRITES,
            Class::Reads | Class::Questions if runs_provider => Bounds::PROVIDER_READS,
            Class::Reads | Class::Questions => Bounds::PLUGIN_READS,
        };
        let name = format!("{class:?} of {namespace} at `{}`", call.target);
        // Groups of one type differ in size without bound, so their latencies cannot be compared.
        let gate = Arc::new(Gate::new(name, if is_group { bounds.fixed() } else { bounds }));
        entries.push(Entry { namespace: namespace.to_owned(), class, gate: Arc::clone(&gate) });
        gate
    }
}

impl Table {
    /// Forgets the limits that nobody has used for a while.
    fn sweep(&mut self, now: Instant) {
        if self.swept_at.is_some_and(|at| now.duration_since(at) < FORGET_AFTER / 4) {
            return;
        }
        self.swept_at = Some(now);
        self.targets.retain(|_, entries| {
            entries
                .retain(|entry| Arc::strong_count(&entry.gate) > 1 || entry.gate.unused_for() < FORGET_AFTER);
            !entries.is_empty()
        });
    }
}
