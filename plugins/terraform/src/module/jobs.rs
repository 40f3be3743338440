//! Runs the program to apply or destroy a module call. Each run has a task of its own, so that it outlives the request
//! and even the host.
//!
//! Whenever the program saves its state, the run's record is rewritten, and the next poll takes that state to the store.
//!
//! **Architecture invariant:** the program starts only after the run's first poll, which shows that the store has the
//! objects that it will create. Whichever machine recovers the call thus knows the objects that a lost run may have
//! left behind.

use super::LONGEST_RUN;
use super::call::Call;
use super::changes;
use super::journal::{Journal, Lock, Record};
use super::left_files::LeftFiles;
use super::on_destroy::{OnDestroy, SetAside};
use super::program::Invocation;
use super::proxy::{Sharing, lock_targets};
use super::reads::Recorder;
use super::root::{Module, Root};
use super::runner::{QUIET, ResolvedCall, Runner};
use super::stored::CallState;
use super::unsaved::{self, Creates};
use super::workspace::{PLAN, Workspace};
use crate::failure::Failure;
use crate::provider::pool::lock;
use crate::type_facts::FACTS;
use formwork_model::module_call::{APPROVED, Approved, DECIDED, Decided};
use formwork_model::{Json, NativeId, OperationErrorCode as Code, Path, Secret};
use formwork_plugin::{Operation, Private, ProgressResult, WithPrivate};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, sleep};
use tracing::Instrument as _;

/// How often a run's state file, and a record, is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a poll waits for news.
const STATUS_WAIT: Duration = Duration::from_secs(10);
/// How long a change waits for an earlier run of its call to end.
const LOCK_WAIT: Duration = Duration::from_secs(150);
/// How long a run waits for its first poll.
const FIRST_POLL_WAIT: Duration = Duration::from_secs(600);
/// How many earlier runs a record names.
const MAX_CONTINUED: usize = 64;
/// How many runs change objects at once. Each may have its own providers, and the program alone would make ten changes at once.
const MAX_CONCURRENT_RUNS: usize = 16;

const NOT_BEGUN: &str = "the command ended before the module's run began, so nothing was touched";

type RunProgress = WithPrivate<ProgressResult>;

/// The signal that starts or stops a run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RunSignal {
    Wait,
    Go,
    Stop,
}

/// Sends a signal to a run that is still waiting to start. Any other run is left alone.
fn signal_if_waiting(switch: &watch::Sender<RunSignal>, order: RunSignal) {
    switch.send_if_modified(|current| {
        *current == RunSignal::Wait && std::mem::replace(current, order) != order
    });
}

/// Waits until a run is told to stop.
async fn stopped(orders: &mut watch::Receiver<RunSignal>) {
    let _ = orders.wait_for(|order| *order == RunSignal::Stop).await;
}

/// The runs of this process.
pub(super) struct Jobs {
    /// The switches of those that have not ended, by token. Each task holds a receiver until it ends.
    running: Mutex<HashMap<String, watch::Sender<RunSignal>>>,
    /// The calls whose runs' outcomes the host has been given, by token.
    reported: Mutex<HashMap<String, NativeId>>,
    turns: Semaphore,
}

impl Default for Jobs {
    fn default() -> Self {
        Self {
            running: Mutex::default(),
            reported: Mutex::default(),
            turns: Semaphore::new(MAX_CONCURRENT_RUNS),
        }
    }
}

impl Jobs {
    /// Stops the run with this request id, if it belongs to this process.
    pub(super) fn cancel(&self, request_id: &str) {
        if let Some(switch) =
            RequestId::parse(request_id).and_then(|ticket| lock(&self.running).get(&ticket.run).cloned())
        {
            switch.send_replace(RunSignal::Stop);
        }
    }

    /// Waits for a turn to run; `None` if the run is stopped first.
    async fn turn(&self, orders: &mut watch::Receiver<RunSignal>) -> Option<SemaphorePermit<'_>> {
        tokio::select! {
            turn = self.turns.acquire() => turn.ok(),
            () = stopped(orders) => None,
        }
    }

    /// Waits for all runs to end. Those that have not started will get no poll.
    pub(super) async fn finish(&self) {
        let switches: Vec<_> = lock(&self.running).values().cloned().collect();
        for switch in &switches {
            signal_if_waiting(switch, RunSignal::Stop);
        }
        for switch in switches {
            switch.closed().await;
        }
    }
}

/// A request id. It changes with each save, which makes the engine store the state that comes with it.
struct RequestId {
    run: String,
    saves: u64,
    id: NativeId,
}

impl RequestId {
    fn parse(text: &str) -> Option<Self> {
        let (run, rest) = text.split_once('/')?;
        let (saves, id) = rest.split_once('/')?;
        Some(Self { run: run.to_owned(), saves: saves.parse().ok()?, id: NativeId::new(id) })
    }
}

/// A create, update or delete.
pub(super) struct Request<'a> {
    pub(super) operation: Operation,
    /// The client token.
    pub(super) run: String,
    pub(super) id: NativeId,
    pub(super) config: &'a Secret<Json>,
    pub(super) sharing: Sharing,
    pub(super) private: Option<Private>,
    /// The properties, and the paths of their secrets; none for a delete.
    pub(super) declared: Option<(&'a Secret<Json>, &'a [Path])>,
}

/// A run that is ready to start.
struct Job {
    id: NativeId,
    record: Record,
    root: Root,
    sharing: Sharing,
    workspace: Workspace,
    arguments: Vec<&'static str>,
    /// The declaration that it applies.
    call: Option<Call>,
    creates: Mutex<Creates>,
    set_aside: SetAside,
}

impl Runner {
    /// Starts a change, or finds the one that has its token. Its outcome always comes from a poll.
    pub(super) async fn submit(&self, request: Request<'_>) -> RunProgress {
        let operation = request.operation;
        // A failure here has changed nothing, so its error code must be one that implies no change.
        self.start(request).await.unwrap_or_else(|failure| {
            ProgressResult::failure(operation, Code::InvalidRequest, failure.to_string()).into()
        })
    }

    /// Takes the call's lock, prepares the run, writes its first record and spawns its task.
    async fn start(&self, request: Request<'_>) -> Result<RunProgress, Failure> {
        let journal = self.journal()?;
        let latest = Instant::now() + LOCK_WAIT;
        // Wait for the call's lock. If the record has this token already, the request is a repeat.
        let (held, earlier) = loop {
            let held = journal.try_lock(&request.id)?;
            let earlier = journal.read(&request.id)?;
            match (held, earlier) {
                (_, Some(own)) if own.stored.run == request.run => return Ok(in_progress(&request.id, &own)),
                (Some(held), earlier) => break (held, earlier),
                (None, _) if Instant::now() < latest => sleep(POLL_INTERVAL).await,
                (None, _) => {
                    return Err(Failure::rejected(
                        "an earlier run of the module has not ended yet. Apply again when it has",
                    ));
                }
            }
        };
        let stored = match request.operation {
            Operation::Create => CallState::new(),
            _ => self.latest(&request.id, request.private.as_ref())?,
        };
        // The store may still have any state that the earlier record continued.
        let mut continues = vec![stored.run.clone()];
        let earlier = earlier.filter(|record| record.stored.run == stored.run);
        continues.extend(earlier.into_iter().flat_map(|record| record.continues).take(MAX_CONTINUED));
        let adopted = self.adopted(&request, &stored)?;
        let mut resolved = self.resolve_call(stored, request.config, request.sharing.clone()).await?;
        resolved.adopted = adopted;
        let mut job = match request.declared {
            Some((properties, secret)) => {
                self.prepare_apply(&request, resolved, properties.expose(), secret).await?
            }
            None => self.prepare_destroy(&request, resolved).await?,
        };
        job.record.continues = continues;
        job.record.stored.run.clone_from(&request.run);
        job.record.stored.saves = 0;
        lock(&job.creates).update(&mut job.record.stored);
        journal.write(&job.id, &job.record)?;
        journal.reset_tally(&job.id, false).unwrap_or_else(|failure| tracing::warn!("{failure}"));
        let answer = in_progress(&job.id, &job.record);
        let (switch, orders) = watch::channel(RunSignal::Wait);
        lock(&self.0.jobs.running).insert(request.run, switch);
        tokio::spawn(self.clone().work(job, held, orders).in_current_span());
        Ok(answer)
    }

    /// The unsaved objects that a run imports. It fails unless the user has decided about all of them.
    fn adopted(
        &self,
        request: &Request<'_>,
        stored: &CallState,
    ) -> Result<BTreeMap<String, String>, Failure> {
        let mut decided = Decided::deserialize(&request.config.expose()[DECIDED]).unwrap_or_default();
        let mut doubts = stored.doubts(&self.0.providers);
        decided.adopted.retain(|address, _| request.declared.is_some() && doubts.contains_key(address));
        doubts.retain(|address, _| !decided.covers(address));
        match unsaved::described(&doubts) {
            None => Ok(decided.adopted),
            Some(doubts) => Err(Failure::rejected(format!(
                "{doubts}, so nothing was touched. Delete those that exist and pass `--discard` with the call's label, or \
                 run `formwork plan` to see how to adopt them"
            ))),
        }
    }

    /// Plans the call again, and fails if that plan has a change that was not approved.
    async fn prepare_apply(
        &self,
        request: &Request<'_>,
        resolved: ResolvedCall,
        properties: &Json,
        secret: &[Path],
    ) -> Result<Job, Failure> {
        let call = Call::new(properties, &[], secret);
        let module = self.module(&resolved, &call)?;
        // A read runs a root's earlier code, which may have written its own archive since the plan.
        let reuses =
            !(module.manifest.is_root && FACTS.writing_reads.types().any(|name| module.mentions(&[name])));
        let planned = self.plan(&resolved, &call, reuses).await?;
        self.discard_plan(&planned);
        let approved =
            Option::<Vec<Approved>>::deserialize(&properties[APPROVED]).unwrap_or_else(|_| Some(Vec::new()));
        // Only a create may come without approved changes, since it can only add objects. For an update a missing list
        // approves nothing.
        let approved = approved.or_else(|| (request.operation != Operation::Create).then(Vec::new));
        let unapproved = approved.and_then(|approved| {
            changes::unapproved(&planned.objects, &approved, &resolved.adopted).or_else(|| {
                super::deferred::unapproved(&planned.deferred_reads, &planned.finished_reads, &approved)
            })
        });
        if let Some(change) = unapproved {
            return Err(Failure::rejected(format!(
                "the module would now {change}, which the plan did not show. None of its objects was touched. Plan again"
            )));
        }
        let mut root = self.root(&resolved, Some((module, &call))).await?;
        changes::add_secrets(&planned.objects, &mut root.secrets);
        if let Some(reads) = &planned.reads {
            root.plan_time.clone_from(&reads.time);
            // The run adds the deferred reads to those of its plan.
            let recorder = Recorder::new(None, &root.directory);
            for exchange in planned.exchanges.iter().cloned() {
                recorder.note_exchange(exchange.request, exchange.answer);
            }
            root.recorder = Some(Arc::new(recorder));
        }
        let creates = Creates::new(&resolved.stored, changes::created(&planned.objects), resolved.adopted);
        let workspace = Workspace::new(self.journal()?.directory(), &root, &planned.state, &planned.file)?;
        root.module.iter().for_each(Module::accept);
        let mut stored = resolved.stored;
        stored.has_attempted_sent_code |= root.sent.is_some();
        stored.partial_run.clone_from(&planned.skipped_outputs);
        stored.kept_on_destroy.extend(root.module.iter().flat_map(|module| OnDestroy::of(module).kept));
        // The state may get these secrets even if the run fails, so they are recorded before it starts.
        let mut sent = stored.sent_secrets();
        call.add_secrets(&mut sent);
        stored.attempted_secrets = sent.texts().map(str::to_owned).collect();
        stored.note_root(&root, &call);
        if request.operation == Operation::Create {
            stored.call = Some(call.clone());
        }
        let arguments = [&["apply", "-backup=-"][..], &QUIET, &[PLAN]].concat();
        Ok(Job {
            id: request.id.clone(),
            record: record(request, stored),
            root,
            sharing: request.sharing.clone(),
            workspace,
            arguments,
            call: Some(call),
            creates: Mutex::new(creates),
            set_aside: SetAside::default(),
        })
    }

    /// Prepares a destroy.
    ///
    /// The module's code matters to a destroy only for provisioners, `prevent_destroy` and its `lifecycle` settings. As in
    /// Terraform, they lapse once it is gone.
    async fn prepare_destroy(&self, request: &Request<'_>, resolved: ResolvedCall) -> Result<Job, Failure> {
        let called =
            resolved.stored.call.as_ref().and_then(|call| Some((self.module(&resolved, call).ok()?, call)));
        let on_destroy = self.on_destroy(&resolved.stored);
        let called = called.filter(|(module, _)| {
            module.mentions(&["provisioner", "prevent_destroy"]) || on_destroy.needs_code()
        });
        // Only a root's code configures its providers.
        let called = match resolved.stored.root_call() {
            Some(call) => Some((self.module(&resolved, call)?, call)),
            None => called,
        };
        let root = self.root(&resolved, called).await?;
        let (state, set_aside) = on_destroy.set_aside(&resolved.stored.state);
        let workspace = Workspace::new(self.journal()?.directory(), &root, &state, &[])?;
        let arguments = [&["apply", "-destroy", "-auto-approve", "-backup=-"][..], &QUIET].concat();
        Ok(Job {
            id: request.id.clone(),
            creates: Mutex::new(Creates::new(&resolved.stored, BTreeSet::new(), BTreeMap::new())),
            record: record(request, resolved.stored),
            root,
            sharing: request.sharing.clone(),
            workspace,
            arguments,
            call: None,
            set_aside,
        })
    }

    /// The task of one run: waits for the first poll and for a turn, runs the program, and records the outcome.
    async fn work(self, mut job: Job, held: Lock, mut orders: watch::Receiver<RunSignal>) {
        let Ok(journal) = self.journal() else { return };
        let _ =
            tokio::time::timeout(FIRST_POLL_WAIT, orders.wait_for(|order| *order != RunSignal::Wait)).await;
        let may_start = *orders.borrow() == RunSignal::Go;
        let turn = if may_start { self.0.jobs.turn(&mut orders).await } else { None };
        let outcome = if turn.is_some() {
            self.execute(&mut job, journal, orders.clone()).await
        } else {
            Err(Failure::rejected(NOT_BEGUN))
        };
        drop(turn);
        self.0.proxies.renew();
        let Job { id, mut record, root, workspace, call, .. } = job;
        if outcome.is_ok() {
            record.stored.clear_doubts();
            if let Some((module, call)) = root.module.zip(call) {
                record.stored.call = Some(call);
                // The objects that a partial run left out may still have earlier secrets.
                if record.stored.partial_run.is_none() {
                    record.stored.attempted_secrets.clear();
                    record.stored.edited.clear();
                }
                // An installed module may keep entries that sent code wrote, and its checksum does not show that.
                record.stored.has_attempted_sent_code =
                    root.sent.as_ref().is_some_and(|sent| sent.modules().is_none());
                record.stored.files = super::edited_files::digests(&module);
                // The outcome is polled when the files of sent code are gone.
                self.traits(&record.stored, root.sent.as_ref());
                record.stored.kept_on_destroy = OnDestroy::of(&module).kept;
                record.stored.read_outputs(&module.manifest, &self.0.providers);
                let exchanges = root.recorder.as_deref().map(Recorder::exchanges).unwrap_or_default();
                record.stored.keep_read_arguments(&exchanges, &root.secrets, &self.0.providers);
            }
        }
        record.outcome = Some(outcome.map_err(|failure| failure.to_string()));
        record.stored.saves += 1;
        // This is the only copy of the state, so it is kept until it can be written.
        let until = Instant::now() + LONGEST_RUN;
        while let Err(failure) = journal.write(&id, &record)
            && Instant::now() < until
        {
            tracing::error!("cannot save the state of a module, and will try again: {failure}");
            sleep(STATUS_WAIT).await;
        }
        drop((workspace, root.sent, held));
        lock(&self.0.jobs.running).remove(&record.stored.run);
        drop(orders);
    }

    /// Runs the program, and keeps the record up to date.
    async fn execute(
        &self,
        job: &mut Job,
        journal: &Journal,
        mut orders: watch::Receiver<RunSignal>,
    ) -> Result<(), Failure> {
        let Job { id, record, root, sharing, workspace, arguments, creates, set_aside, .. } = job;
        let program = self.program(&root.directory, root.sent.as_ref()).await?;
        let tally = journal.tally(id);
        let workspace = &*workspace;
        let creates = &*creates;
        // A provisioner inherits the program's variables, and a `terraform` that it ran would attach to this run's providers.
        let proxy = if root.module.as_ref().is_some_and(|module| module.mentions(&["provisioner"])) {
            None
        } else {
            Box::pin(self.0.proxies.open(root, sharing, journal.directory())).await
        };
        let _write_locks = if proxy.is_some() {
            Vec::new()
        } else {
            tokio::select! {
                held = lock_targets(root, sharing, journal.directory()) => held?,
                () = stopped(&mut orders) => return Err(Failure::rejected(NOT_BEGUN)),
            }
        };
        let left_files = LeftFiles::watch(&record.stored, root, proxy.is_some());
        journal.reset_tally(id, true)?;
        let interrupt = async {
            let _ =
                tokio::time::timeout(LONGEST_RUN, orders.wait_for(|order| *order == RunSignal::Stop)).await;
        };
        // Copies the program's latest state into the record, and returns whether the record has changed.
        let catch_up = |record: &mut Record| {
            let mut creates = lock(creates);
            let mut has_news = std::mem::replace(&mut record.starts, creates.starts) != creates.starts;
            let saved = workspace.state().map(|state| set_aside.put_back(state));
            if let Some(state) = saved.filter(|state| *state != record.stored.state) {
                record.stored.state = state;
                creates.note_saved(&record.stored);
                has_news = true;
            }
            creates.update(&mut record.stored) || has_news
        };
        let report = {
            let note = |event: Json| {
                left_files.note(&event);
                lock(creates).note(&event);
            };
            let invocation = Invocation {
                arguments: arguments.as_slice(),
                tally: Some(tally.as_path()),
                proxy: proxy.as_ref(),
            };
            let mut run = std::pin::pin!(program.run(workspace, invocation, note, interrupt));
            let mut is_behind = false;
            loop {
                tokio::select! {
                    report = &mut run => break report,
                    () = sleep(POLL_INTERVAL) => {}
                }
                if catch_up(record) || is_behind {
                    record.stored.saves += 1;
                    is_behind =
                        journal.write(id, record).inspect_err(|failure| tracing::warn!("{failure}")).is_err();
                }
            }
        };
        if let Some(proxy) = proxy {
            proxy.close(report.is_orderly).await;
        }
        if report.is_orderly && workspace.state().is_some() {
            lock(creates).note_orderly_end();
        }
        catch_up(record);
        for secret in record.stored.secrets(&self.0.providers).texts() {
            root.secrets.add(secret);
        }
        // A run that fails has dropped its deleted files from the state too.
        let deleted = left_files.finish(root.sent.as_deref());
        report.into_result(root)?;
        deleted?;
        // A destroy must leave only the objects that were set aside, and an apply must have written a state.
        let is_whole = match record.operation {
            Operation::Delete => record.stored.attributes().len() == set_aside.count(),
            _ => workspace.state().is_some(),
        };
        if is_whole {
            Ok(())
        } else {
            Err(Failure::rejected("the module's run reported success, but did not save its state"))
        }
    }

    /// Waits a while for a run to save or to end.
    pub(super) async fn poll(&self, request_id: &str) -> Result<RunProgress, Failure> {
        let ticket = RequestId::parse(request_id)
            .ok_or_else(|| Failure::rejected("the request id is not a module's"))?;
        let journal = self.journal()?;
        let id = &ticket.id;
        let until = Instant::now() + STATUS_WAIT;
        if let Some(switch) = lock(&self.0.jobs.running).get(&ticket.run) {
            signal_if_waiting(switch, RunSignal::Go);
        }
        loop {
            // Check the lock before reading the record, since a run writes its outcome before it releases the lock.
            let is_running = journal.try_lock(id)?.is_none();
            let Some(record) = journal.read(id)?.filter(|record| record.stored.run == ticket.run) else {
                let message = "this machine has no record of the module's run, so its state is the last that was stored. \
                               Apply again on the machine that ran it, or else make sure that the run has ended";
                return Ok(unfinished(id, message.to_owned(), None).into());
            };
            if !is_running {
                lock(&self.0.jobs.reported).insert(ticket.run.clone(), id.clone());
                return Ok(WithPrivate::new(self.outcome(id, &record), Some(record.stored.private())));
            }
            if record.outcome.is_none() && (record.stored.saves > ticket.saves || Instant::now() >= until) {
                return Ok(in_progress(id, &record));
            }
            if Instant::now() >= until + STATUS_WAIT {
                return Ok(in_progress(id, &record));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The result of a run that has ended or was killed.
    fn outcome(&self, id: &NativeId, record: &Record) -> ProgressResult {
        let message = match (&record.outcome, record.operation) {
            (Some(Ok(())), Operation::Delete) => return ProgressResult::deleted(id.clone()),
            (Some(Ok(())), operation) => {
                let properties = self.marked(&record.stored, record.stored.response(&self.0.providers));
                return ProgressResult::success(operation, id.clone(), properties);
            }
            (Some(Err(message)), _) => message.as_str(),
            (None, _) => "the module's run was killed",
        };
        let message = match unsaved::described(&record.stored.doubts(&self.0.providers)) {
            Some(doubts) => format!(
                "{}; {doubts}. Run `formwork plan` to see how to continue",
                message.trim_end_matches('.')
            ),
            None => message.to_owned(),
        };
        unfinished(id, message, Some(record.operation))
    }

    /// Removes the records of runs whose outcomes the host has stored. Any other record may have a state that it lacks.
    pub(super) fn release(&self, run: &str) {
        let id = lock(&self.0.jobs.reported).remove(run);
        if let (Some(id), Ok(journal)) = (id, self.journal()) {
            journal.remove(&id, run);
        }
    }
}

/// The first record of a run.
fn record(request: &Request<'_>, stored: CallState) -> Record {
    Record { operation: request.operation, continues: Vec::new(), stored, starts: 0, outcome: None }
}

/// The answer for a run that has not ended, with its latest state. See [`RequestId`] for the request id.
fn in_progress(id: &NativeId, record: &Record) -> RunProgress {
    let request_id = format!("{}/{}/{id}", record.stored.run, record.stored.saves);
    let result = ProgressResult::in_progress(record.operation, request_id, Some(id.clone()));
    WithPrivate::new(result, Some(record.stored.private()))
}

/// The failure of a run that may have changed some objects. The call stays, and its next apply continues from its state; a
/// new one is not replaced.
fn unfinished(id: &NativeId, message: String, operation: Option<Operation>) -> ProgressResult {
    let waits_again = operation.is_none_or(|operation| operation == Operation::Create);
    ProgressResult {
        native_id: Some(id.clone()),
        failure_code: Some(formwork_model::Failure::NOT_READY.to_owned()),
        failure_meta: Some(json!({ formwork_model::Failure::WAIT_AGAIN: waits_again })),
        ..ProgressResult::failure(operation.unwrap_or(Operation::CheckStatus), Code::NotStabilized, message)
    }
}
