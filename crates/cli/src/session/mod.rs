//! A command's connection to a server. It wraps the client library's session, and adds progress and signal handling.
//!
//! If no server is running, the session is embedded: this process serves its own requests and runs their operations.

pub(crate) mod lock_wait;
mod signals;
pub(crate) mod supervision;

pub(crate) use signals::Stopping;

use crate::args::{self, Global};
use crate::context::context;
use crate::error::CommandError;
use crate::ui::activity::{self, Phase};
use crate::ui::say;
use formwork_api::Client;
use formwork_client::error::SessionError;
use formwork_client::session::{self, Involvement, Need, Planned, Requester};
use formwork_core_model::OperationId;
use formwork_diagnostics::clean;
use lock_wait::LockWait;
use serde_json::Value;
use signals::Signals;
use std::num::NonZeroU16;
use std::ops::Deref;
use supervision::Supervision;
use tokio::sync::watch;

/// A connection for one command.
pub(crate) struct Session {
    inner: session::Session,
    environment: Option<String>,
    progress: args::Progress,
    signals: Signals,
    lock_wait: LockWait,
    parallelism: Option<NonZeroU16>,
    review_source: Option<String>,
    supervision: Option<Supervision>,
    /// The id by which a server finds the operation of this command, until its own id is known.
    invocation: Option<String>,
}

impl Deref for Session {
    type Target = session::Session;

    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}

impl Session {
    /// Connects to the configured server, or else to that of the data directory. Without a server, a command that changes
    /// something first settles its project's interrupted operations.
    ///
    /// # Errors
    /// The configuration cannot be used, or this process cannot serve the data directory.
    pub(crate) async fn connect(global: &Global, need: Need) -> Result<Self, SessionError> {
        let _phase = activity::enter(Phase::Opening);
        let inner = session::Session::connect(&context(), need).await?;
        let mut session = Self {
            signals: Signals::new(inner.client().clone(), inner.own_work()),
            inner,
            environment: context().environment().map(str::to_owned),
            progress: global.progress,
            lock_wait: LockWait::new(global.lock_timeout),
            parallelism: global.parallelism,
            review_source: global.review_source.clone(),
            supervision: None,
            invocation: None,
        };
        if let Err(error) = session.requester().scope(session.inner.catch_up()).await {
            session.leave().await;
            return Err(error);
        }
        session.inner.set_parallelism(global.parallelism);
        session.inner.set_emergency(global.emergency.as_ref());
        if let Some(observer) = activity::observer(session.client()) {
            session.inner.observe_requests(observer);
        }
        Ok(session)
    }

    /// Makes the operations that it starts record their source. `file` is the forma or the template.
    pub(crate) fn report_source(&mut self, global: &Global, file: Option<&std::path::Path>) {
        let mut values = formwork_client::source_report::collect(file, global.message.as_deref());
        let invocation = self.invocation.insert(formwork_secret::hex(&formwork_secret::random_bytes::<16>()));
        values.push(("invocation", invocation.clone()));
        self.inner.report_source(&values);
    }

    /// Like [`report_source`](Self::report_source), for the MCP client of this name.
    #[cfg(feature = "mcp")]
    pub(crate) fn report_mcp_source(&mut self, client: &str, file: Option<&std::path::Path>) {
        let mut values = formwork_client::source_report::collect(file, None);
        values.push(("mcp_client", client.to_owned()));
        self.inner.report_source(&values);
    }

    /// Puts the command under the limits that apply to a coding assistant.
    #[cfg(feature = "mcp")]
    pub(crate) fn supervise(&mut self, supervision: Supervision) {
        self.supervision = Some(supervision);
    }

    /// The supervision of a command that runs for a coding assistant.
    pub(crate) fn supervision(&self) -> Option<&Supervision> {
        self.supervision.as_ref()
    }

    /// Makes its plans and operations pass the rules of a project.
    pub(crate) fn send_rules(&mut self, rules: &std::collections::BTreeMap<String, String>) {
        self.inner.send_rules(rules);
    }

    /// Fails if a server runs another build of a plugin than the project has pinned.
    pub(crate) async fn require_locked_plugins(&self) -> Result<(), CommandError> {
        let context = context();
        let refusal = Box::pin(self.inner.refusal_of_server(&context)).await?;
        refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// Says why a plugin is not started, if it differs from the lock.
    pub(crate) fn note_unlocked_plugin(&self) {
        self.inner.note_unlocked_plugin(&context());
    }

    /// The value of `--review-source`, unless it is empty.
    pub(crate) fn review_source(&self) -> Option<&str> {
        self.review_source.as_deref()
    }

    /// A query with the selected environment added, for a request that plans or changes a stack or a formation.
    pub(crate) fn in_environment<'a>(&'a self, query: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        query
            .iter()
            .copied()
            .chain(self.environment.as_deref().map(|name| ("source_environment", name)))
            .collect()
    }

    /// A client whose requests cover only the stacks of the selected environment; `None` if none is selected.
    pub(crate) fn client_in_environment(&self) -> Option<Client> {
        self.inner.client_in_environment(None)
    }

    /// Makes its requests cover only the stacks of the selected environment. `named` is the stack that the user has named,
    /// or an address in one.
    pub(crate) fn limit_to_environment(&mut self, named: Option<&str>) {
        self.inner.limit_to_environment(named);
    }

    /// Fails if a plan would create resources again that are only in this machine's own state, while the project keeps
    /// its state elsewhere.
    pub(crate) async fn check_nothing_left_behind(
        &self,
        planned: Planned<'_>,
        project_id: Option<&str>,
    ) -> Result<(), SessionError> {
        self.inner.check_nothing_left_behind(&context(), planned, project_id).await
    }

    /// The value of `--progress`.
    pub(crate) fn progress(&self) -> args::Progress {
        self.progress
    }

    /// The `--parallelism` for a command that repeats this one, with a leading space; empty without the flag.
    pub(crate) fn parallelism_flag(&self) -> String {
        let flag = |calls| crate::ui::hint::as_given(&format!(" --parallelism {calls}"));
        self.parallelism.map_or_default(flag)
    }

    /// The settings with which this process resumes operations. They carry `--parallelism`, since resuming sends no
    /// request that could.
    fn requester(&self) -> Requester {
        Requester::new(self.parallelism)
    }

    /// The time that the command may still spend on waiting for locks.
    pub(crate) fn lock_wait(&self) -> &LockWait {
        &self.lock_wait
    }

    /// Ends the holder of a lock if its process has died, and no server would. Returns whether it has.
    pub(crate) async fn release(&self, holder: Option<&str>) -> Result<bool, SessionError> {
        self.requester().scope(self.inner.release(holder)).await
    }

    /// The interrupted operation that applies the review with this id, or the saved plan with this hash. Following it as
    /// this command's own resumes it. While another machine holds it, this waits as for a lock.
    pub(crate) async fn repeatable(&self, name: &str) -> Result<Option<OperationId>, SessionError> {
        loop {
            let reason = match self.inner.repeatable(name).await {
                Err(reason @ SessionError::HeldElsewhere { .. }) => reason,
                other => return other,
            };
            let Some(pause) = self.lock_wait.next_pause(&reason.to_string()) else { return Err(reason) };
            tokio::time::sleep(pause).await;
        }
    }

    /// Ends those of the canceled operations whose process has died, if no other process would. Returns their ids.
    pub(crate) async fn settle(&self, canceled: &[String]) -> Result<Vec<OperationId>, SessionError> {
        self.inner.settle(canceled.iter().map(|id| id.as_str().into()).collect()).await
    }

    /// Whether an operation is running in this process.
    pub(crate) fn runs(&self, operation: &str) -> bool {
        self.inner.own_work().operations().iter().any(|running| running.as_str() == operation)
    }

    /// Reports Ctrl-C, SIGTERM and SIGHUP, which from then on cancel the operations of this process before it exits.
    pub(crate) fn listen(&self) -> watch::Receiver<Stopping> {
        self.signals.listen();
        self.signals.stopping.clone()
    }

    /// Names the operation that the command has started, which Ctrl-C and SIGTERM cancel wherever it runs.
    pub(crate) fn set_started(&self, operation: Option<&str>) {
        self.signals.set_started(operation.map(OperationId::from));
    }

    /// Awaits a request that starts an operation. On Ctrl-C or SIGTERM it hangs up, so that a server starts nothing more,
    /// and then cancels what that has started already.
    pub(crate) async fn start(
        &self,
        request: impl Future<Output = Result<Value, CommandError>>,
    ) -> Result<Value, CommandError> {
        let Some(invocation) = self.invocation.as_deref().filter(|_| !self.is_embedded()) else {
            return request.await;
        };
        self.set_started(Some(invocation));
        let mut stopping = self.listen();
        tokio::select! {
            biased;
            response = request => {
                let body = response.as_ref().unwrap_or(&Value::Null);
                self.set_started(body["command_id"].as_str().or(body["operation_id"].as_str()));
                return response;
            }
            _ = stopping.changed() => {}
        }
        if self.stopping() == Stopping::Canceling {
            match self.client().cancel_operation(invocation, false).await {
                Ok(canceled) => say(format_args!("canceling operation {}", clean(&canceled.operation.id))),
                Err(error) if error.api().is_some_and(|refusal| refusal.status == 404) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(CommandError::Unanswered)
    }

    fn stopping(&self) -> Stopping {
        *self.signals.stopping.borrow()
    }

    /// Whether a signal has asked the command to stop.
    pub(crate) fn was_interrupted(&self) -> bool {
        self.stopping() != Stopping::No
    }

    /// Resumes a followed operation if its process dies. Returns only if the operation cannot end, with the reason.
    pub(crate) async fn attend(&self, operation: &str, involvement: Involvement) -> SessionError {
        self.requester().scope(self.inner.attend(operation, involvement)).await
    }

    /// Settles an operation whose process has died, if it is this command's to settle.
    #[cfg(feature = "mcp")]
    pub(crate) async fn resume(&self, operation: &str) -> Result<(), SessionError> {
        match self.inner.resume(operation).await {
            Err(reason) if reason.is_operation_left() => Ok(()),
            resumed => resumed,
        }
    }

    /// Ends the session. A process that is its own server stays until its work is done, unless a second signal comes.
    /// Returns whether a signal has canceled work meanwhile.
    pub(crate) async fn leave(self) -> bool {
        let _phase = activity::enter(Phase::Closing);
        let before = self.stopping();
        let is_busy = self.inner.own_work().is_busy();
        if is_busy && before != Stopping::Now {
            let mut stopping = self.listen();
            let has_left = tokio::select! {
                () = self.inner.leave() => true,
                _ = stopping.wait_for(|stopping| *stopping > before) => false,
            };
            // The first signal waits for the running steps, so that no outcome is unknown. The second waits for nothing.
            if !has_left {
                tokio::select! {
                    biased;
                    _ = stopping.wait_for(|stopping| *stopping == Stopping::Now) => {}
                    () = self.inner.stop() => {}
                }
            }
        } else if !is_busy {
            self.inner.leave().await;
        }
        let was_canceled = is_busy && self.stopping() > before;
        self.signals.close().await;
        was_canceled
    }
}
