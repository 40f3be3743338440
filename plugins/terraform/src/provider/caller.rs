//! The work for which a task uses providers: an operation, a request or background work.
//!
//! The caller is task-local, so that it holds for every session that a call of the host opens.

use formwork_core_model::provider_work::{DISCOVERY_ACTOR, RUNNING_OPERATIONS, SYNC_ACTOR};
use formwork_model::OperationId;
use formwork_plugin::CallContext;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often the end of an operation is checked for.
pub(crate) const END_POLL_INTERVAL: Duration = Duration::from_millis(250);

tokio::task_local! {
    static CURRENT: Caller;
}

/// The directory in which a host's plugins find each other and its operations: the parent of their receipts.
#[derive(Clone)]
pub(crate) struct CommonDirectory(PathBuf);

impl CommonDirectory {
    pub(crate) fn above(receipts: &Path) -> Self {
        Self(receipts.parent().unwrap_or(receipts).to_owned())
    }

    /// The directories of the plugins' receipts, among other entries.
    pub(crate) fn entries(&self) -> Vec<PathBuf> {
        std::fs::read_dir(&self.0).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
    }

    /// The records of the sockets at which bridges lend their processes.
    pub(crate) fn lenders(&self) -> PathBuf {
        self.0.join(".lenders")
    }

    /// The files of the locks on writes.
    pub(super) fn writers(&self) -> PathBuf {
        self.0.join(".writers")
    }

    pub(crate) fn operation(&self, id: OperationId) -> HostOperation {
        HostOperation { id, directory: self.clone() }
    }

    /// The operations that are running now.
    pub(super) fn running(&self) -> Vec<HostOperation> {
        let marks = std::fs::read_dir(self.0.join(RUNNING_OPERATIONS)).into_iter().flatten().flatten();
        marks
            .filter_map(|mark| Some(self.operation(mark.file_name().to_str()?.into())))
            .filter(HostOperation::is_running)
            .collect()
    }
}

/// An operation of the host, such as an apply.
#[derive(Clone)]
pub(crate) struct HostOperation {
    pub(crate) id: OperationId,
    pub(super) directory: CommonDirectory,
}

impl HostOperation {
    /// Whether the host still keeps its mark locked.
    pub(crate) fn is_running(&self) -> bool {
        let mark = self.directory.0.join(RUNNING_OPERATIONS).join(self.id.as_str());
        match File::open(mark) {
            Ok(file) => file.try_lock().is_err(),
            // A shortage of descriptors must not end its providers.
            Err(error) => error.kind() != std::io::ErrorKind::NotFound,
        }
    }
}

/// The origin of a call. The default is a request outside any operation.
#[derive(Clone, Default)]
pub(crate) struct Caller {
    /// `None` if the host has given the plugin no directory.
    pub(super) directory: Option<CommonDirectory>,
    operation: Option<OperationId>,
    /// Whether nobody waits for the answer.
    pub(super) is_background: bool,
}

impl Caller {
    pub(crate) fn from_context(context: &CallContext, directory: Option<CommonDirectory>) -> Self {
        let is_background = [SYNC_ACTOR, DISCOVERY_ACTOR].contains(&context.actor.as_str());
        Self { directory, operation: context.operation.clone(), is_background }
    }

    pub(crate) fn of_operation(operation: HostOperation) -> Self {
        Self { directory: Some(operation.directory), operation: Some(operation.id), is_background: false }
    }

    /// The caller of this task.
    pub(crate) fn current() -> Self {
        CURRENT.try_with(Clone::clone).unwrap_or_default()
    }

    /// Runs a future for this caller.
    pub(crate) fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, Box::pin(future))
    }

    pub(crate) fn operation(&self) -> Option<HostOperation> {
        Some(self.directory.as_ref()?.operation(self.operation.clone()?))
    }
}
