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
use super::caller;
use super::changes;
use super::journal::{Journal, Lock, Record};
use super::left_files::LeftFiles;
use super::on_destroy::{OnDestroy, SetAside};
use super::program::{Invocation, Report};
use super::proxy::{Sharing, lock_targets};
use super::reads::Recorder;
use super::root::{Module, Root};
use super::run_log::RunLog;
use super::runner::{QUIET, ResolvedCall, Runner};
use super::stored::CallState;
use super::unsaved::{self, Creates};
use super::workspace::{PLAN, Workspace};
use crate::failure::Failure;
use formwork_core_model::group::LogLine;
use formwork_core_model::reserved::LOG;
use formwork_model::module_call::{APPROVED, Approved, DECIDED, Decided, RESOURCES};
use formwork_model::{Json, NativeId, OperationErrorCode as Code, Path, Secret};
use formwork_plugin::{Operation, Private, ProgressResult, WithPrivate};
use parking_lot::Mutex;
use serde::Deserialize as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, sleep};
use tracing::Instrument as _;

/// How often a run's state file, and a record, is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a poll waits for news.
const STATUS_WAIT: Duration = Duration::from_secs(10);
/// How long it waits even if there is news. After a shorter poll the host would pause for up to twenty seconds.
const SHORTEST_POLL: Duration = Duration::from_millis(1050);
/// How long a run that nobody waits for may take to save its state and stop.
const STOP_GRACE: Duration = Duration::from_secs(120);
/// How long a change waits for an earlier run of its call to end.
const LOCK_WAIT: Duration = Duration::from_secs(150);
/// How long a run waits for its first poll.
const FIRST_POLL_WAIT: Duration = Duration::from_secs(600);
/// How many earlier runs a record names.
const MAX_CONTINUED: usize = 64;
/// How many runs change objects at once. Each may have its own providers, and the program alone would make ten changes at once.
const MAX_CONCURRENT_RUNS: usize = 16;

const NOT_BEGUN: &str = "the command ended before the module's run began, so nothing was touched";
/// The program's warning after a run that was limited to some objects. The plan has said that in Formwork's terms.
const INCOMPLETE: &str = "Applied changes may be incomplete";

type RunProgress = WithPrivate<ProgressResult>;

/// The signal that starts or stops a run. Each overrides those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RunSignal {
    Wait,
    Go,
    /// The run begins no further change, and waits for those in progress.
    Interrupt,
    /// Likewise, but it is killed after [`STOP_GRACE`].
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
    let _ = orders.wait_for(|order| *order >= RunSignal::Interrupt).await;
}

/// Waits until a run must be killed, because it has not stopped in time.
async fn overdue(mut orders: watch::Receiver<RunSignal>) {
    let _ = tokio::time::timeout(LONGEST_RUN, orders.wait_for(|order| *order == RunSignal::Stop)).await;
    sleep(STOP_GRACE).await;
}

/// The runs of this process.
pub(super) struct Jobs {
    /// The switches of those that have not ended, by token. Each task holds a receiver until it ends.
    running: Mutex<HashMap<String, watch::Sender<RunSignal>>>,
    /// The calls whose runs' outcomes the host has been given, by token.
    reported: Mutex<HashMap<String, NativeId>>,
    /// The lines of their logs that no poll has taken yet, by token.
    logs: Mutex<HashMap<String, Vec<LogLine>>>,
    turns: Semaphore,
}

impl Default for Jobs {
    fn default() -> Self {
        Self {
            running: Mutex::default(),
            reported: Mutex::default(),
            logs: Mutex::default(),
            turns: Semaphore::new(MAX_CONCURRENT_RUNS),
        }
    }
}

impl Jobs {
    /// Stops a run. Returns whether it belongs to this process.
    fn stop(&self, run: &str, is_graceful: bool) -> bool {
        let order = if is_graceful { RunSignal::Interrupt } else { RunSignal::Stop };
        let running = self.running.lock();
        let Some(switch) = running.get(run) else { return false };
        switch.send_if_modified(|current| *current < order && std::mem::replace(current, order) != order);
        true
    }

    /// Keeps the new lines of a run's log for its next poll.
    fn publish(&self, run: &str, lines: Vec<LogLine>) {
        if !lines.is_empty() {
            self.logs.lock().entry(run.to_owned()).or_default().extend(lines);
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
        let switches: Vec<_> = self.running.lock().values().cloned().collect();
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
    /// The objects that get secrets which its plan does not know.
    with_new_secrets: BTreeSet<String>,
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
        let declared =
            request.declared.map(|(properties, secret)| Call::new(properties.expose(), &[], secret));
        let sharing = request.sharing.clone();
        let mut resolved = self.resolve_call(stored, declared.as_ref(), request.config, sharing).await?;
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
        job.creates.lock().update(&mut job.record.stored);
        journal.write(&job.id, &job.record)?;
        journal.reset_tally(&job.id, false).unwrap_or_else(|failure| tracing::warn!("{failure}"));
        let answer = in_progress(&job.id, &job.record);
        let (switch, orders) = watch::channel(RunSignal::Wait);
        self.0.jobs.running.lock().insert(request.run, switch);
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
        mut resolved: ResolvedCall,
        properties: &Json,
        secret: &[Path],
    ) -> Result<Job, Failure> {
        let call = self.without_ephemeral(&mut resolved, Call::new(properties, &[], secret))?;
        let module = self.module(&resolved, &call)?;
        let planned = self.plan(&resolved, &call, true).await?;
        // A root's plan has read the objects, and may create one that is gone.
        if module.manifest.is_root {
            resolved.stored.take_read(&planned);
        }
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
        stored
            .kept_on_destroy
            .extend(root.module.iter().flat_map(|module| OnDestroy::from_module(module).kept));
        // The state may get these secrets even if the run fails, so they are recorded before it starts.
        stored.note_attempted_secrets(&call);
        stored.note_root(&root, &call, &self.0.providers);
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
            with_new_secrets: changes::with_new_secrets(&planned.objects),
            set_aside: SetAside::default(),
        })
    }

    /// Prepares a destroy.
    ///
    /// The module's code matters to a destroy only for provisioners, `prevent_destroy` and its `lifecycle` settings. As in
    /// Terraform, they lapse once it is gone.
    async fn prepare_destroy(
        &self,
        request: &Request<'_>,
        mut resolved: ResolvedCall,
    ) -> Result<Job, Failure> {
        let declared = self.declared_call(&mut resolved)?;
        if let Some(call) = &declared {
            Box::pin(self.check_same_objects(&resolved, call)).await?;
            resolved.stored.has_attempted_sent_code |= resolved.sent.is_some();
        }
        let called =
            resolved.stored.call.as_ref().and_then(|call| Some((self.module(&resolved, call).ok()?, call)));
        let on_destroy = self.on_destroy(&resolved.stored);
        let called = called.filter(|(module, _)| {
            module.mentions(&["provisioner", "prevent_destroy"]) || on_destroy.needs_code()
        });
        // Only a root's code configures its providers.
        let called = match declared.as_ref().or(resolved.stored.root_call()) {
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
            with_new_secrets: BTreeSet::new(),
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
        let Job { id, mut record, root, workspace, call, creates, .. } = job;
        if outcome.is_ok() {
            record.stored.clear_doubts();
            record.stored.attempted = None;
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
                record.stored.kept_on_destroy = OnDestroy::from_module(&module).kept;
                record.stored.read_outputs(&module.manifest, &self.0.providers);
                let exchanges = root.recorder.as_deref().map_or_default(Recorder::exchanges);
                record.stored.keep_read_arguments(&exchanges, &root.secrets, &self.0.providers);
            }
        } else {
            let left = record.stored.response(&self.0.providers);
            creates.lock().note_failure(&left[RESOURCES], &mut record.stored);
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
        self.0.jobs.running.lock().remove(&record.stored.run);
        if *orders.borrow() == RunSignal::Stop {
            self.0.jobs.logs.lock().remove(&record.stored.run);
        }
        drop(orders);
    }

    /// Runs the program, and keeps the record up to date.
    async fn execute(
        &self,
        job: &mut Job,
        journal: &Journal,
        mut orders: watch::Receiver<RunSignal>,
    ) -> Result<(), Failure> {
        let Job {
            id, record, root, sharing, workspace, arguments, creates, with_new_secrets, set_aside, ..
        } = job;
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
        // Starting the providers takes seconds.
        if *orders.borrow() >= RunSignal::Interrupt {
            if let Some(proxy) = proxy {
                proxy.close(true).await;
            }
            return Err(Failure::rejected(NOT_BEGUN));
        }
        let left_files = LeftFiles::watch(&record.stored, root, proxy.is_some());
        let log = Mutex::new(RunLog::new(&root.secrets, std::mem::take(with_new_secrets)));
        journal.reset_tally(id, true)?;
        let overdue = overdue(orders.clone());
        let interrupt = async {
            let _ = tokio::time::timeout(LONGEST_RUN, stopped(&mut orders)).await;
        };
        let report = {
            let note = |event: Json| {
                left_files.note(&event);
                log.lock().note(&event);
                creates.lock().note(&event);
            };
            let invocation = Invocation {
                arguments: arguments.as_slice(),
                tally: Some(tally.as_path()),
                proxy: proxy.as_ref(),
            };
            let mut run = std::pin::pin!(program.run(workspace, invocation, note, interrupt));
            let mut overdue = std::pin::pin!(overdue);
            let mut is_behind = false;
            loop {
                tokio::select! {
                    report = &mut run => break report,
                    () = &mut overdue => break Report::of_kill(),
                    () = sleep(POLL_INTERVAL) => {}
                }
                self.0.jobs.publish(&record.stored.run, log.lock().take());
                if let Some(is_graceful) = journal.stop_request(id, &record.stored.run) {
                    self.0.jobs.stop(&record.stored.run, is_graceful);
                }
                if catch_up(record, workspace, creates, set_aside) || is_behind {
                    record.stored.note_caller_secrets(caller::secrets(root));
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
            creates.lock().note_orderly_end();
        }
        catch_up(record, workspace, creates, set_aside);
        record.stored.note_caller_secrets(caller::secrets(root));
        root.secrets.extend(&record.stored.secrets(&self.0.providers));
        record.stored.public_texts = root.secrets.public_with_secrets();
        end_log(&mut log.lock(), &report, root, &record.stored);
        record.last_lines = log.lock().take();
        // A run that fails has dropped its deleted files from the state too.
        let deleted = left_files.finish(root.sent.as_deref());
        report.into_result(root)?;
        deleted?;
        check_saved(record, workspace, set_aside)
    }

    /// Stops the run with this request id, in whichever process of this machine it is.
    pub(super) fn stop_run(&self, request_id: &str, is_graceful: bool) {
        let Some(ticket) = RequestId::parse(request_id) else { return };
        if !self.0.jobs.stop(&ticket.run, is_graceful)
            && let Ok(journal) = self.journal()
            && matches!(journal.try_lock(&ticket.id), Ok(None))
            && let Err(failure) = journal.request_stop(&ticket.id, &ticket.run, is_graceful)
        {
            tracing::warn!("cannot stop a module's run: {failure}");
        }
    }

    /// Waits a while for a run to save, to log or to end. The answer has the new lines of its log.
    pub(super) async fn poll(&self, request_id: &str) -> Result<RunProgress, Failure> {
        let ticket = RequestId::parse(request_id)
            .ok_or_else(|| Failure::rejected("the request id is not a module's"))?;
        let mut answer = self.wait_for_news(&ticket).await?;
        if let Some(lines) = self.0.jobs.logs.lock().remove(&ticket.run) {
            answer.result.resource_properties.get_or_insert_default()[LOG] = json!(lines);
        }
        Ok(answer)
    }

    async fn wait_for_news(&self, ticket: &RequestId) -> Result<RunProgress, Failure> {
        let journal = self.journal()?;
        let id = &ticket.id;
        let began = Instant::now();
        let until = began + STATUS_WAIT;
        if let Some(switch) = self.0.jobs.running.lock().get(&ticket.run) {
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
                self.0.jobs.reported.lock().insert(ticket.run.clone(), id.clone());
                self.0.jobs.publish(&ticket.run, record.last_lines.clone());
                return Ok(WithPrivate::new(self.outcome(id, &record), Some(record.stored.private())));
            }
            let has_news =
                record.stored.saves > ticket.saves || self.0.jobs.logs.lock().contains_key(&ticket.run);
            let is_due = has_news && began.elapsed() >= SHORTEST_POLL || Instant::now() >= until;
            if record.outcome.is_none() && is_due || Instant::now() >= until + STATUS_WAIT {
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
                let mut properties = self.marked(&record.stored, record.stored.response(&self.0.providers));
                self.add_declared(&record.stored, &mut properties);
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
        let id = self.0.jobs.reported.lock().remove(run);
        if let (Some(id), Ok(journal)) = (id, self.journal()) {
            journal.remove(&id, run);
        }
    }
}

/// Copies the program's latest state into the record, and returns whether the record has changed.
fn catch_up(
    record: &mut Record,
    workspace: &Workspace,
    creates: &Mutex<Creates>,
    set_aside: &SetAside,
) -> bool {
    let mut creates = creates.lock();
    let mut has_news = std::mem::replace(&mut record.starts, creates.starts) != creates.starts;
    let saved = workspace.state().map(|state| set_aside.put_back(state));
    if let Some(state) = saved.filter(|state| *state != record.stored.state) {
        record.stored.state = state;
        creates.note_saved(&record.stored);
        has_news = true;
    }
    creates.update(&mut record.stored) || has_news
}

/// Fails unless a destroy has left only the objects that were set aside, or an apply has written a state.
fn check_saved(record: &Record, workspace: &Workspace, set_aside: &SetAside) -> Result<(), Failure> {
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

/// Completes the log of a run that has ended with the output that it has held back, the ends of failed scripts, and warnings.
fn end_log(log: &mut RunLog, report: &Report, root: &Root, stored: &CallState) {
    // The state of a run that was killed may lack the secrets that it has generated.
    log.release(report.is_orderly.then_some(&root.secrets));
    for (address, output) in report.failed_scripts(root) {
        log.add_failed_script(&address, &output);
    }
    for warning in report.warnings(root) {
        if stored.partial_run.is_none() || !warning.contains(INCOMPLETE) {
            log.add_warning(warning);
        }
    }
}

/// The first record of a run.
fn record(request: &Request<'_>, mut stored: CallState) -> Record {
    stored.attempted.get_or_insert_default();
    Record {
        operation: request.operation,
        continues: Vec::new(),
        stored,
        starts: 0,
        outcome: None,
        last_lines: Vec::new(),
    }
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
