//! The listener for the signals that ask a command to stop.

use crate::exit::Exit;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Whether the process was started with SIGHUP ignored, as `nohup` does. It is read before the first listener replaces
/// that setting.
static IGNORES_HANGUP: LazyLock<bool> = LazyLock::new(|| is_ignored(1));
/// The same for SIGINT, which a script ignores for the commands that it starts in the background.
static IGNORES_CTRL_C: LazyLock<bool> = LazyLock::new(|| is_ignored(2));

static IS_LISTENING: AtomicBool = AtomicBool::new(false);

/// Whether the command has begun to handle the signals itself.
pub(crate) fn is_listening() -> bool {
    IS_LISTENING.load(Ordering::SeqCst)
}

/// Ends the process as an uncaught Ctrl-C does. A shell stops its script or loop only for a child that the signal has killed.
pub(crate) fn die_of_ctrl_c() -> ! {
    // Only a new program gets the default action back, short of `unsafe`. This returns if there is no shell.
    let _ = Command::new("/bin/sh").args(["-c", "kill -s INT $$"]).env_clear().exec();
    std::process::exit(Exit::Interrupted.number(false).into())
}

/// Whether the process was started with SIGINT ignored. Call it before listening for that signal.
pub(crate) fn was_ctrl_c_ignored() -> bool {
    *IGNORES_CTRL_C
}

/// Whether the process ignores the signal with this number.
fn is_ignored(number: u32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // The first signal has the lowest bit.
    match mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()) {
        Some(mask) => mask & (1 << (number - 1)) != 0,
        None => child_survives(number),
    }
}

/// Whether a child survives sending itself this signal. It inherits the setting, so this works without `/proc`.
fn child_survives(number: u32) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(format!("kill -{number} $$"));
    shell.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

/// A signal that asks a command to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopSignal {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM.
    Terminate,
    /// SIGHUP.
    Hangup,
}

/// A request to stop: SIGINT, SIGTERM, or SIGHUP unless that is ignored.
pub(crate) struct StopRequest {
    interrupt: Option<Signal>,
    terminate: Option<Signal>,
    hangup: Option<Signal>,
}

impl StopRequest {
    /// Begins to listen; until then each signal ends the process.
    pub(crate) fn listen() -> Self {
        let request = Self {
            interrupt: signal(SignalKind::interrupt()).ok(),
            terminate: signal(SignalKind::terminate()).ok(),
            hangup: if *IGNORES_HANGUP { None } else { signal(SignalKind::hangup()).ok() },
        };
        IS_LISTENING.store(true, Ordering::SeqCst);
        request
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) -> StopSignal {
        tokio::select! {
            () = received(self.interrupt.as_mut()) => StopSignal::Interrupt,
            () = received(self.terminate.as_mut()) => StopSignal::Terminate,
            () = received(self.hangup.as_mut()) => StopSignal::Hangup,
        }
    }

    /// Waits for any of the signals.
    pub(crate) async fn wait(&mut self) {
        self.next().await;
    }
}

/// Waits for a signal; for ever if there is no listener.
pub(crate) async fn received(signal: Option<&mut Signal>) {
    match signal {
        Some(signal) => {
            signal.recv().await;
        }
        None => std::future::pending().await,
    }
}

/// Runs `work` until a signal asks it to stop. It is then dropped, which removes its temporary files.
pub(crate) async fn until_stopped<E>(work: impl Future<Output = Result<(), E>>) -> Result<Exit, E> {
    let mut stop = StopRequest::listen();
    tokio::select! {
        done = Box::pin(work) => done.map(|()| Exit::Done),
        () = stop.wait() => Ok(Exit::Interrupted),
    }
}
