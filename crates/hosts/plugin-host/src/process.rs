//! A running plugin process, and its shutdown.
//!
//! A process with receipts records the outcomes of its calls on disk, so it is left to finish them instead of being
//! killed.

use crate::launch::Client;
use crate::output::StderrTail;
use formwork_plugin::wire::{Announcement, Description, FAREWELL};
use rustix::process::{Pid, Signal, kill_process_group};
use std::fmt;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, ChildStdin};
use tokio::sync::watch;

/// A process that has completed the handshake.
pub(crate) struct Running {
    client: Client,
    pub(crate) announcement: Announcement,
    pub(crate) description: Description,
    /// Set once it has its directory for receipts.
    pub(crate) attached: tokio::sync::OnceCell<()>,
    pub(crate) handle: ProcessHandle,
    stderr_tail: StderrTail,
    pub(crate) since: Instant,
    /// Why it was killed, if this host did it.
    kill_reason: OnceLock<KillReason>,
}

/// The reason why the host killed a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KillReason {
    /// It stopped responding to keep-alive pings.
    Silence,
    /// It sent data that broke the connection.
    Garbage(String),
}

impl Running {
    pub(crate) fn new(
        client: Client,
        announcement: Announcement,
        description: Description,
        handle: ProcessHandle,
        stderr_tail: StderrTail,
    ) -> Self {
        let attached = tokio::sync::OnceCell::new();
        let since = Instant::now();
        let kill_reason = OnceLock::new();
        Self { client, announcement, description, attached, handle, stderr_tail, since, kill_reason }
    }

    /// A client for calling the process.
    pub(crate) fn client(&self) -> Client {
        self.client.clone()
    }

    /// Stops it gracefully. A process with receipts may be waiting for a create whose id would be lost, so it
    /// is left to finish.
    pub(crate) async fn stop(&self) {
        self.handle.order(if self.attached.initialized() {
            ShutdownRequest::Leave
        } else {
            ShutdownRequest::Stop
        });
        self.handle.ended().await;
    }

    /// Kills it and records the reason, which other calls report when they find the connection broken. A new
    /// process is started only after it has exited.
    pub(crate) fn kill_for(&self, fault: KillReason) {
        // Keep the first reason: later ones may be consequences of the kill.
        let _ = self.kill_reason.set(fault);
        self.handle.kill();
    }

    /// Why it was killed, if this host did it.
    pub(crate) fn kill_reason(&self) -> Option<&KillReason> {
        self.kill_reason.get()
    }

    /// Describes its exit, with the last lines of its standard error.
    pub(crate) fn exit_message(&self, how: Ended) -> String {
        format!("its process exited ({how}){}", self.stderr_tail.quoted())
    }
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ended(Option<ExitStatus>);

impl fmt::Display for Ended {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(status) => status.fmt(formatter),
            None => formatter.write_str("status unknown"),
        }
    }
}

/// A shutdown request, in order of severity. A request can be escalated but never withdrawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ShutdownRequest {
    /// Keep running.
    Live,
    /// Finish the work in progress and exit, as after the host's death. The process is not killed if that
    /// takes long.
    Leave,
    /// Stop gracefully: standard input is closed after a farewell message, then SIGTERM is sent, then
    /// SIGKILL.
    Stop,
    /// Kill immediately.
    Kill,
}

/// A handle for stopping a process and waiting for its exit. Dropping it kills the process, unless that is
/// [spared](Self::spare).
pub(crate) struct ProcessHandle {
    is_spared: Arc<AtomicBool>,
    orders: watch::Sender<ShutdownRequest>,
    ended: watch::Receiver<Option<Ended>>,
}

impl ProcessHandle {
    /// Monitors a process in a background task. `place` is removed once the process has exited.
    pub(crate) fn new(mut child: Child, place: TempDir, grace: Duration) -> Self {
        let (orders, ordered) = watch::channel(ShutdownRequest::Live);
        let (end, ended) = watch::channel(None);
        let input = child.stdin.take();
        let is_spared = Arc::new(AtomicBool::new(false));
        let watched = KillOnDrop { child: Some(child), is_spared: Arc::clone(&is_spared) };
        tokio::spawn(async move {
            let how = monitor(watched, input, ordered, grace).await;
            drop(place);
            end.send_replace(Some(how));
        });
        Self { is_spared, orders, ended }
    }

    /// Lets the process finish its work if the host exits without stopping it, as it does after a second Ctrl-C.
    pub(crate) fn spare(&self) {
        self.is_spared.store(true, Ordering::SeqCst);
    }

    /// Its exit status, if it has exited.
    pub(crate) fn has_ended(&self) -> Option<Ended> {
        *self.ended.borrow()
    }

    /// Waits for it to exit.
    pub(crate) async fn ended(&self) -> Ended {
        let mut ended = self.ended.clone();
        let how = ended.wait_for(Option::is_some).await.ok().and_then(|how| *how);
        how.unwrap_or(Ended(None))
    }

    /// Waits up to `time` for it to exit.
    pub(crate) async fn ended_within(&self, time: Duration) -> Option<Ended> {
        tokio::time::timeout(time, self.ended()).await.ok()
    }

    /// Kills it immediately.
    pub(crate) fn kill(&self) {
        self.order(ShutdownRequest::Kill);
    }

    /// Passes a shutdown request to the monitor, unless one at least as severe has been made.
    fn order(&self, order: ShutdownRequest) {
        self.orders.send_if_modified(|given| {
            let more = order > *given;
            *given = order.max(*given);
            more
        });
    }
}

/// A process that is killed when this is dropped, unless it is spared.
struct KillOnDrop {
    child: Option<Child>,
    is_spared: Arc<AtomicBool>,
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if self.is_spared.load(Ordering::SeqCst) {
            // The child was spawned with `kill_on_drop`, so it is leaked to keep it alive.
            std::mem::forget(self.child.take());
        }
    }
}

/// Runs until the process has exited or is left to finish. After an exit, kills the rest of its process group.
async fn monitor(
    mut watched: KillOnDrop,
    input: Option<ChildStdin>,
    ordered: watch::Receiver<ShutdownRequest>,
    grace: Duration,
) -> Ended {
    let Some(child) = &mut watched.child else { return Ended(None) };
    // The process id is also its group's id, and cannot be reused until the process is reaped.
    let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    let Some(how) = ended(child, group, input, ordered, &watched.is_spared, grace).await else {
        // Dropping it would kill it. The host is about to exit, and the process ends its own group.
        std::mem::forget(watched.child.take());
        return Ended(None);
    };
    watched.child = None;
    // Kill any children that it left behind, however it exited. While a member of the group is alive, the id
    // still belongs to the group; if none is, the id will not have been reused this soon.
    signal(group, Signal::KILL);
    how
}

/// Waits for the process to exit, acting on shutdown requests. Returns `None` if it was left to finish.
async fn ended(
    child: &mut Child,
    group: Option<Pid>,
    input: Option<ChildStdin>,
    mut ordered: watch::Receiver<ShutdownRequest>,
    is_spared: &AtomicBool,
    grace: Duration,
) -> Option<Ended> {
    let order = tokio::select! {
        status = child.wait() => return Some(Ended(status.ok())),
        order = escalation_beyond(ShutdownRequest::Live, &mut ordered) => order,
    };
    // If the request is still `Live`, the wait ended because the handle was dropped.
    let is_dropped = *ordered.borrow() == ShutdownRequest::Live;
    if order == ShutdownRequest::Leave || is_dropped && is_spared.load(Ordering::SeqCst) {
        // Closing standard input without a farewell looks like the host's death, so the process finishes and exits.
        drop(input);
        return tokio::time::timeout(grace, child.wait()).await.ok().map(|status| Ended(status.ok()));
    }
    // Half of the grace period follows the farewell, and the other half SIGTERM.
    if order == ShutdownRequest::Stop {
        close_input(input).await;
        if let Some(how) = wait_for_exit(child, &mut ordered, grace / 2).await {
            return Some(how);
        }
        signal(group, Signal::TERM);
        if let Some(how) = wait_for_exit(child, &mut ordered, grace / 2).await {
            return Some(how);
        }
    }
    signal(group, Signal::KILL);
    // Kill the process directly too, in case its group id is unknown.
    let _ = child.start_kill();
    Some(Ended(child.wait().await.ok()))
}

/// Closes a process's standard input, after a farewell that distinguishes a requested stop from the host's
/// death.
async fn close_input(input: Option<ChildStdin>) {
    if let Some(mut input) = input {
        // The message fits in the pipe even if the process never reads it, and an error means that it has
        // already exited.
        let _ = input.write_all(FAREWELL).await;
    }
}

/// Waits up to `time` for a process to exit. Returns `None` on timeout, or as soon as a kill is requested.
async fn wait_for_exit(
    child: &mut Child,
    ordered: &mut watch::Receiver<ShutdownRequest>,
    time: Duration,
) -> Option<Ended> {
    tokio::select! {
        status = child.wait() => Some(Ended(status.ok())),
        _ = escalation_beyond(ShutdownRequest::Stop, ordered) => None,
        () = tokio::time::sleep(time) => None,
    }
}

/// Waits for a request more severe than `order`. A dropped handle counts as a kill, since the process has no
/// callers left.
async fn escalation_beyond(
    order: ShutdownRequest,
    ordered: &mut watch::Receiver<ShutdownRequest>,
) -> ShutdownRequest {
    ordered.wait_for(|given| *given > order).await.map_or(ShutdownRequest::Kill, |given| *given)
}

/// Sends a signal to the process group, if its id is known.
fn signal(group: Option<Pid>, signal: Signal) {
    if let Some(group) = group {
        // It may be gone already.
        let _ = kill_process_group(group, signal);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Stdio;

    #[test]
    fn a_spared_process_outlives_the_runtime_and_sees_its_input_end() {
        let directory = tempfile::tempdir().expect("a directory");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let handle = runtime.block_on(async {
            let mut shell = tokio::process::Command::new("/bin/sh");
            shell.args(["-c", "read -r _; sleep 0.2; : >finished"]).current_dir(directory.path());
            let child =
                shell.stdin(Stdio::piped()).process_group(0).kill_on_drop(true).spawn().expect("it starts");
            ProcessHandle::new(child, tempfile::tempdir().expect("a directory"), Duration::from_secs(1))
        });
        handle.spare();
        drop((runtime, handle));
        let deadline = Instant::now() + Duration::from_secs(60);
        while !directory.path().join("finished").exists() {
            assert!(Instant::now() < deadline, "it was killed");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}
