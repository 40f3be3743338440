//! Records how far a request is, and where its time goes.
//!
//! The [`Recorder`] belongs to the request's task, so no function passes it on. Without one, everything here does
//! nothing. An operation runs in a task of its own and is not recorded: it has its events.
//!
//! **Architecture invariant:** the caller of a request sees its record. The safety check may read objects of stacks that
//! the caller may not see, so its calls are not counted, and their targets are not named.

mod counter;
mod timeline;

pub use counter::TargetCalls;
pub use timeline::Timeline;

use counter::{Counter, Expectation};
use formwork_core_model::{Catalog, Row, TargetName};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

tokio::task_local! {
    static RECORDER: Option<Recorder>;
}

/// A part of the work of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Everything else, such as decoding the request, authorising it and encoding the response.
    Other,
    /// Loading rows from the store.
    LoadingState,
    /// Asking a target for its scope. That is often the first call, which starts a provider.
    Connecting,
    /// Reading objects.
    Reading,
    /// Asking providers to validate and plan, and reading data sources.
    Asking,
    /// Preparing the planner's input, and running it.
    Planning,
    /// The safety check.
    Checking,
    /// Storing the new operation.
    Starting,
}

impl Phase {
    /// The name in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Other => "other",
            Self::LoadingState => "loading_state",
            Self::Connecting => "connecting",
            Self::Reading => "reading",
            Self::Asking => "asking",
            Self::Planning => "planning",
            Self::Checking => "checking",
            Self::Starting => "starting",
        }
    }
}

/// A kind of call that is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    Read,
    Question,
}

/// The record of one request at one moment.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The present phase.
    pub phase: Phase,
    /// The time of each phase. Together they are the age of the request.
    pub spent: BTreeMap<Phase, Duration>,
    /// The reads of objects.
    pub reads: Vec<TargetCalls>,
    /// The questions to providers.
    pub questions: Vec<TargetCalls>,
}

/// A handle on the record of one request.
#[derive(Clone, Debug)]
pub struct Recorder(Arc<Mutex<Record>>);

#[derive(Debug)]
struct Record {
    timeline: Timeline<Phase>,
    reads: Counter,
    questions: Counter,
}

impl Record {
    fn counter(&mut self, kind: CallKind) -> &mut Counter {
        match kind {
            CallKind::Read => &mut self.reads,
            CallKind::Question => &mut self.questions,
        }
    }

    /// Whether a call that begins may concern other stacks. A check that reads only the plan's own objects says so by
    /// entering [`Phase::Reading`].
    fn hides_calls(&self) -> bool {
        let mut open = self.timeline.open().iter().rev();
        let deciding = open.find(|phase| matches!(phase, Phase::Reading | Phase::Checking | Phase::Starting));
        deciding.is_some_and(|phase| *phase != Phase::Reading)
    }
}

impl Recorder {
    /// Starts a record.
    pub fn start() -> Self {
        let timeline = Timeline::new(Phase::Other, Instant::now());
        Self(Arc::new(Mutex::new(Record {
            timeline,
            reads: Counter::default(),
            questions: Counter::default(),
        })))
    }

    /// Records the work of a future.
    pub fn record<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        RECORDER.scope(Some(self.clone()), work)
    }

    /// The record so far.
    pub fn snapshot(&self) -> Snapshot {
        let mut record = self.0.lock();
        let now = Instant::now();
        let spent = record.timeline.spent(now).clone();
        Snapshot {
            phase: record.timeline.current(),
            spent,
            reads: record.reads.calls(now),
            questions: record.questions.calls(now),
        }
    }

    fn current() -> Option<Self> {
        RECORDER.try_with(Clone::clone).ok().flatten()
    }

    /// This task's recorder, unless its current phase must not reveal calls.
    fn counting_calls() -> Option<Self> {
        Self::current().filter(|recorder| !recorder.0.lock().hides_calls())
    }
}

/// Makes a future that another task will run part of this task's record.
pub fn carried<F: Future>(work: F) -> impl Future<Output = F::Output> {
    RECORDER.scope(Recorder::current(), work)
}

/// A phase, which ends when this is dropped.
#[must_use]
#[derive(Debug)]
pub struct OpenPhase {
    recorder: Option<Recorder>,
    phase: Phase,
}

/// Begins a phase.
pub fn enter(phase: Phase) -> OpenPhase {
    enter_in(Recorder::current(), phase)
}

fn enter_in(recorder: Option<Recorder>, phase: Phase) -> OpenPhase {
    if let Some(recorder) = &recorder {
        recorder.0.lock().timeline.enter(phase, Instant::now());
    }
    OpenPhase { recorder, phase }
}

impl Drop for OpenPhase {
    fn drop(&mut self) {
        if let Some(recorder) = &self.recorder {
            recorder.0.lock().timeline.leave(self.phase, Instant::now());
        }
    }
}

/// Awaits a future in a phase.
pub async fn during<F: Future>(phase: Phase, work: F) -> F::Output {
    let _phase = enter(phase);
    work.await
}

/// Calls that count towards the total until this is dropped.
#[must_use]
#[derive(Debug)]
pub struct Expected {
    recorder: Option<Recorder>,
    kind: CallKind,
}

/// Announces that these rows' objects will be read, in several calls of the engine.
pub fn forecast_reads(rows: &[Row], types: &dyn Catalog) -> Expected {
    announce(CallKind::Read, Expectation::Forecast, targets_to_read(rows, types))
}

/// Announces the reads of one call of the engine, which its caller may have [forecast](forecast_reads).
pub(crate) fn expect_reads(rows: &[Row], types: &dyn Catalog) -> Expected {
    announce(CallKind::Read, Expectation::InnerForecast, targets_to_read(rows, types))
}

/// Announces calls that are about to be made, one for each of `targets`, and begins their phase.
pub(crate) fn batch<'t>(
    kind: CallKind,
    targets: impl IntoIterator<Item = &'t TargetName>,
) -> (Expected, OpenPhase) {
    let expected = announce(kind, Expectation::Batch, targets);
    let phase = match kind {
        CallKind::Read => Phase::Reading,
        CallKind::Question => Phase::Asking,
    };
    let open = enter_in(expected.recorder.clone(), phase);
    (expected, open)
}

/// The target of each row whose object can be read. It is lazy, so a request without a recorder does not pay for it.
pub(crate) fn targets_to_read<'r>(
    rows: &'r [Row],
    types: &'r dyn Catalog,
) -> impl Iterator<Item = &'r TargetName> {
    rows.iter().filter_map(move |row| {
        let object = row.current.as_ref()?;
        let rules = types.get(&object.type_name);
        let is_read = rules.is_none_or(|rules| rules.capabilities().read && !rules.abilities().data_source);
        is_read.then_some(&object.target.name)
    })
}

/// Adds one expected call for each of `targets` to the totals, until the result is dropped.
fn announce<'t>(
    kind: CallKind,
    expectation: Expectation,
    targets: impl IntoIterator<Item = &'t TargetName>,
) -> Expected {
    let recorder = Recorder::counting_calls();
    if let Some(recorder) = &recorder {
        let mut calls: BTreeMap<&TargetName, u32> = BTreeMap::new();
        for target in targets {
            *calls.entry(target).or_default() += 1;
        }
        recorder.0.lock().counter(kind).expect(expectation, calls);
    }
    Expected { recorder, kind }
}

impl Drop for Expected {
    fn drop(&mut self) {
        if let Some(recorder) = &self.recorder {
            recorder.0.lock().counter(self.kind).end_expectation();
        }
    }
}

/// A call, which is done when this is dropped.
#[must_use]
#[derive(Debug)]
pub(crate) struct OpenCall<'t> {
    recorder: Option<Recorder>,
    kind: CallKind,
    target: &'t TargetName,
    objects: u32,
}

/// Begins a call about one object.
pub(crate) fn call(kind: CallKind, target: &TargetName) -> OpenCall<'_> {
    let recorder = Recorder::counting_calls();
    if let Some(recorder) = &recorder {
        recorder.0.lock().counter(kind).begin_call(target, Instant::now());
    }
    OpenCall { recorder, kind, target, objects: 1 }
}

impl OpenCall<'_> {
    /// Ends a call that has answered for any number of objects, as a list does.
    pub(crate) fn end_with(mut self, objects: usize) {
        self.objects = u32::try_from(objects).unwrap_or(u32::MAX);
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        if let Some(recorder) = &self.recorder {
            recorder.0.lock().counter(self.kind).end_call(self.target, self.objects, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_at(target: &str) {
        let target = TargetName::from(target);
        let _batch = batch(CallKind::Read, [&target]);
        let _call = call(CallKind::Read, &target);
    }

    fn targets(recorder: &Recorder) -> Vec<String> {
        recorder.snapshot().reads.iter().map(|calls| calls.target.to_string()).collect()
    }

    #[tokio::test]
    async fn the_safety_check_names_only_the_targets_of_the_plans_own_objects() {
        let recorder = Recorder::start();
        let work = async {
            read_at("planned");
            let _checking = enter(Phase::Checking);
            read_at("foreign");
            let _own = enter(Phase::Reading);
            read_at("saved");
        };
        recorder.record(work).await;
        assert_eq!(targets(&recorder), ["planned", "saved"]);
    }

    #[tokio::test]
    async fn another_task_is_recorded_only_if_it_is_carried() {
        let recorder = Recorder::start();
        let work = async {
            tokio::spawn(carried(async { read_at("carried") })).await.expect("it ends");
            tokio::spawn(async { read_at("operation") }).await.expect("it ends");
        };
        recorder.record(work).await;
        assert_eq!(targets(&recorder), ["carried"]);
    }
}
