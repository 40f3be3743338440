//! Detects when a plugin's process must end: when its host, the Formwork that started it, asks it to or dies.
//!
//! The host closes the process's standard input in both cases, but writes a farewell message first only in the former.

use super::{GRACE, ServeError};
use crate::wire::FAREWELL;
use rustix::process::{Signal, getpgrp, getpid, kill_process_group};
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

/// How long the process may take beyond [`GRACE`] to end by itself once its host is gone.
const EXIT_MARGIN: Duration = Duration::from_secs(5);

/// Whether the host is gone, as far as it is known.
#[derive(Clone, Default)]
pub(super) struct Orphaned(Arc<AtomicBool>);

impl Orphaned {
    /// If the host is gone, kills this process's group, since the host cannot.
    pub(super) fn end(&self) {
        if self.0.load(Ordering::SeqCst) {
            end_group();
        }
    }
}

/// Returns a future that resolves on SIGTERM or at the end of standard input, and a flag that is set if the host has
/// died. The host holds the other end of the pipe, so the input ends however the host does.
pub(super) fn stop_signal(
    finish_within: Duration,
) -> Result<(impl Future<Output = ()>, Orphaned), ServeError> {
    let system = |action| move |source| ServeError::System { action, source };
    let mut terminate = signal(SignalKind::terminate()).map_err(system("listen to signals"))?;
    let (gone, mut left) = oneshot::channel();
    let orphaned = Orphaned::default();
    let known = orphaned.clone();
    // A thread of its own: it may wait for as long as the process lives, and nothing waits for it.
    let watch = move || {
        if is_farewell(std::io::stdin().lock()) {
            let _ = gone.send(());
            return;
        }
        // The host has died. If the shutdown hangs, only this thread is left to end the process.
        known.0.store(true, Ordering::SeqCst);
        let _ = gone.send(());
        std::thread::sleep((GRACE + EXIT_MARGIN).saturating_add(finish_within));
        end_group();
    };
    std::thread::Builder::new()
        .name("host-watch".to_owned())
        .spawn(watch)
        .map_err(system("watch standard input"))?;
    let told = async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = &mut left => {}
        }
    };
    Ok((told, orphaned))
}

/// Reads to the end of the input, and returns whether it ended with the host's farewell. A host that sent one waits
/// for the process, and kills the children that it leaves behind.
fn is_farewell(mut input: impl Read) -> bool {
    let mut last = Vec::new();
    let mut bytes = [0; 64];
    loop {
        match input.read(&mut bytes) {
            Ok(0) | Err(_) => return last.ends_with(FAREWELL),
            Ok(count) => {
                // Keep only as many of the last bytes as the farewell has.
                last.extend_from_slice(&bytes[..count]);
                let surplus = last.len().saturating_sub(FAREWELL.len());
                last.drain(..surplus);
            }
        }
    }
}

/// Kills the process's group, itself included. A process that is not the group's leader shares the group with
/// unrelated processes, and kills nothing.
fn end_group() {
    if getpgrp() == getpid() {
        let _ = kill_process_group(getpgrp(), Signal::KILL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_says_nothing_is_gone() {
        let said = [FAREWELL, &[b"x".repeat(200).as_slice(), FAREWELL].concat()].map(is_farewell);
        assert_eq!(said, [true, true]);
        let unsaid = [&b""[..], b"x", &FAREWELL[1..], &[FAREWELL, b"x"].concat()].map(is_farewell);
        assert_eq!(unsaid, [false; 4]);
    }
}
