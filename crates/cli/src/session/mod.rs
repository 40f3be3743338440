//! A command's session: the library's, with the command's way of showing progress and the handling of Ctrl-C.

pub(crate) mod lock_wait;
pub(crate) mod supervision;

use crate::args::{self, Global};
use crate::context::context;
use crate::exit::Exit;
use crate::interrupt::Interrupts;
use formwork_api::Client;
use formwork_client::error::SessionError;
use formwork_client::session::{self, Need, Planned};
use formwork_core_model::OperationId;
use lock_wait::LockWait;
use std::cell::Cell;
use supervision::Supervision;

/// A connection for one command.
pub(crate) struct Session {
    inner: session::Session,
    environment: Option<String>,
    progress: args::Progress,
    interrupts: Cell<u32>,
    lock_wait: LockWait,
    supervision: Option<Supervision>,
}

impl Session {
    /// Connects to the configured server, or else to that of the data directory.
    ///
    /// # Errors
    /// The configuration cannot be used, or this process cannot serve the data directory.
    pub(crate) async fn connect(global: &Global, need: Need) -> Result<Self, SessionError> {
        let inner = session::Session::connect(&context(), need).await?;
        Ok(Self {
            inner,
            environment: context().environment().map(str::to_owned),
            progress: global.progress,
            interrupts: Cell::new(0),
            lock_wait: LockWait::new(global.lock_timeout),
            supervision: None,
        })
    }

    /// Makes the operations that it starts record their source. `file` is the forma or the template.
    pub(crate) fn report_source(&mut self, global: &Global, file: Option<&std::path::Path>) {
        self.inner.report_source(&formwork_client::source_report::collect(file, global.message.as_deref()));
    }

    /// Like [`report_source`](Self::report_source), for the MCP client of this name.
    #[cfg(feature = "mcp")]
    pub(crate) fn report_mcp_source(&mut self, client: &str, file: Option<&std::path::Path>) {
        let mut values = formwork_client::source_report::collect(file, None);
        values.push(("mcp_client", client.to_owned()));
        self.inner.report_source(&values);
    }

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

    pub(crate) fn client(&self) -> &Client {
        self.inner.client()
    }

    /// The address of the server or the database; `None` if the state is on this machine.
    pub(crate) fn address(&self) -> Option<&str> {
        self.inner.address()
    }

    /// A query with the selected environment added, for a request that plans or changes a stack or a formation.
    pub(crate) fn in_environment<'a>(&'a self, query: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        query
            .iter()
            .copied()
            .chain(self.environment.as_deref().map(|name| ("source_environment", name)))
            .collect()
    }

    /// Fails if a plan would create again what this machine's own state has.
    pub(crate) async fn demand_nothing_left_behind(
        &self,
        planned: Planned<'_>,
        project_id: Option<&str>,
    ) -> Result<(), SessionError> {
        self.inner.demand_nothing_left_behind(&context(), planned, project_id).await
    }

    pub(crate) fn progress(&self) -> args::Progress {
        self.progress
    }

    /// The time that the command may still spend on waiting for locks.
    pub(crate) fn lock_wait(&self) -> &LockWait {
        &self.lock_wait
    }

    /// Resumes the operations whose process has died, if no other process would.
    pub(crate) async fn recover(&self) -> Result<(), SessionError> {
        self.inner.recover().await
    }

    /// Ends those of the canceled operations whose process has died, if no other process would. Returns their ids.
    pub(crate) async fn settle(
        &self,
        canceled: &[String],
        wait: bool,
    ) -> Result<Vec<OperationId>, SessionError> {
        self.inner.settle(canceled.iter().map(|id| id.as_str().into()).collect(), wait).await
    }

    /// Whether there is no store, so that a plan of this session cannot be applied by another.
    pub(crate) fn keeps_nothing(&self) -> bool {
        self.inner.keeps_nothing()
    }

    /// Whether this process runs the operations that it requests.
    pub(crate) fn is_embedded(&self) -> bool {
        self.inner.is_embedded()
    }

    /// Starts listening for Ctrl-C.
    #[expect(clippy::unused_self, reason = "interrupts belong to the command that follows something")]
    pub(crate) fn interrupts(&self) -> Interrupts {
        Interrupts::new()
    }

    pub(crate) fn was_interrupted(&self) -> bool {
        self.interrupts.get() > 0
    }

    /// Handles Ctrl-C while an operation is followed. If it runs in another process, the command detaches. If it runs
    /// in this one, the first press cancels it and returns `None` to keep following; the second exits at once and
    /// leaves the operation to be recovered.
    pub(crate) async fn interrupted(&self, operation: &str) -> Option<Exit> {
        self.interrupts.set(self.interrupts.get() + 1);
        match (self.is_embedded(), self.interrupts.get()) {
            (true, 1) => {
                // This fails if the operation has already ended, in which case its last event is about to arrive.
                let _ = self.client().cancel_operation(operation, false).await;
                None
            }
            _ => Some(Exit::Interrupted),
        }
    }

    /// Waits until this process abandons an operation. It never returns if the operation ends, or runs elsewhere.
    pub(crate) async fn given_up(&self, operation: &str) -> SessionError {
        self.inner.given_up(operation).await
    }

    /// Ends the session. A process that is its own server stays until all operations in it are done, unless Ctrl-C was
    /// pressed twice.
    pub(crate) async fn leave(self) {
        if !self.is_embedded() || self.interrupts.get() > 1 {
            return;
        }
        let mut interrupts = Interrupts::new();
        tokio::select! {
            () = self.inner.leave() => return,
            () = interrupts.next() => {}
        }
        // The first Ctrl-C waits only for the running steps, so that no outcome is unknown. The second waits for nothing.
        tokio::select! {
            () = self.inner.stop() => {}
            () = interrupts.next() => {}
        }
    }
}
